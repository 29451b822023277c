//! The ways of running a case. A script must give the same results however a server cuts its input,
//! spreads it over shards or is interrupted.

use crate::observed::Observation;
use crate::server::{Error, Server};
use crate::steps::{Step, steps};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Way {
    /// Shown in failures.
    pub name: &'static str,
    pub shards: u32,
    /// All lines are one write. Otherwise each line is one.
    pub whole: bool,
    /// The shards are saved, and loaded into new ones, before every write.
    pub saved: bool,
    /// The task is started again with the same script before every write, and keeps its state.
    pub reloaded: bool,
    /// The shards free their series before every write.
    pub freed: bool,
    /// The number of shards changes before every write.
    pub resharded: bool,
    /// The tag that the placement prefers.
    pub locality: Option<&'static str>,
}

/// The first is the plain way, whose results become the expectations.
pub const WAYS: [Way; 11] = [
    STRAIGHT,
    Way { name: "saved and loaded before every line", saved: true, ..STRAIGHT },
    Way { name: "all lines in one write", whole: true, ..STRAIGHT },
    Way { name: "over 2 shards", shards: 2, ..STRAIGHT },
    Way { name: "over 7 shards", shards: 7, ..STRAIGHT },
    Way { name: "over 7 shards, preferring the tag h", shards: 7, locality: Some("h"), ..STRAIGHT },
    Way { name: "reloaded before every line", reloaded: true, ..STRAIGHT },
    Way { name: "reloaded, saved and loaded before every line", reloaded: true, saved: true, ..STRAIGHT },
    Way { name: "series freed before every line", freed: true, shards: 2, ..STRAIGHT },
    Way { name: "series freed, saved and loaded before every line", freed: true, saved: true, ..STRAIGHT },
    Way { name: "resharded before every line", resharded: true, shards: 2, ..STRAIGHT },
];

const STRAIGHT: Way = Way {
    name: "straight",
    shards: 1,
    whole: false,
    saved: false,
    reloaded: false,
    freed: false,
    resharded: false,
    locality: None,
};

impl Way {
    /// Runs a script over an input (see [`crate::steps`]). A script that is refused is a result too.
    pub fn run(self, script: &str, input: &str) -> Result<Observation, Error> {
        let mut server = match Server::start_local(script, self.shards, self.locality) {
            Ok(server) => server,
            Err(why) => return Ok(Observation::refused(why)),
        };

        for step in steps(input, self.whole)? {
            self.interrupt(&mut server)?;
            match step {
                Step::Lines(lines) => server.write(lines.as_bytes())?,
                Step::Tick(after) => server.tick(after)?,
                Step::Response { node, status, body } => server.respond(node, status, body.as_bytes())?,
                Step::Source { node, json } => server.source(node, json)?,
                Step::Reload(script) => server.edit(script)?,
                Step::Stop => server.stop()?,
            }
        }

        self.interrupt(&mut server)?;
        Ok(server.observe())
    }

    fn interrupt(self, server: &mut Server) -> Result<(), Error> {
        if self.reloaded {
            server.reload()?;
        }
        if self.freed {
            server.free_series();
        }
        if self.resharded {
            server.reshard(server.shards() % 5 + 1)?;
        }
        if self.saved {
            server.restart()?;
        }
        Ok(())
    }

    /// The part of a result that must be equal to that of the plain way.
    pub fn comparable(self, observed: &Observation) -> Observation {
        let observed = observed.clone();
        if self.whole {
            observed.without_order_between_nodes()
        } else if self.shards > 1 {
            observed.without_order_in_moments()
        } else {
            observed.without_moments()
        }
    }
}

#[derive(Clone, Debug)]
pub struct Outcome {
    /// The result of the plain way.
    pub plain: Observation,
    /// The ways with another result, and that result.
    pub others: Vec<(Way, Observation)>,
}

/// Runs a script in all ways. An error comes with the way in which it happened.
pub fn run(script: &str, input: &str) -> Result<Outcome, (Way, Error)> {
    let plain = WAYS[0].run(script, input).map_err(|error| (WAYS[0], error))?;
    let mut others = Vec::new();
    for &way in &WAYS[1..] {
        let other = way.run(script, input).map_err(|error| (way, error))?;
        if way.comparable(&plain) != way.comparable(&other) {
            others.push((way, other));
        }
    }
    Ok(Outcome { plain, others })
}
