//! Optimisations must be unobservable. Random tasks run together, with random edits, write sizes and shard counts. Each must
//! give the same results as when it runs alone in one shard, row by row, and is saved and loaded after every step. That
//! reference shares nothing, keeps no cache and never evaluates a write by columns.
//!
//! `PIPELINE_SEEDS=100..2000` selects other seeds.

mod scripts;

use model::units::SECOND;
use pipeline_cases::server::Error;
use pipeline_cases::{Observation, Server};
use scripts::{Script, pick};
use std::fmt::Write;
use std::ops::Range;
use test_support::chance::Chance;

const SEEDS: Range<u64> = 0..60;
const STEPS: usize = 16;

/// Shards run tasks in the order of their IDs. These are on both sides of the observed task's.
const NEIGHBORS: [&str; 4] = ["A", "Z", "B", "Y"];

#[derive(Debug)]
struct Scenario {
    scripts: Vec<String>,
    shards: u32,
    locality: Option<&'static str>,
    steps: Vec<Step>,
}

#[derive(Debug)]
enum Step {
    Write(String),
    Edit {
        task: usize,
        script: String,
    },
    /// Nanoseconds since the start.
    Tick(i64),
    FreeSeries,
    Restart,
}

impl Scenario {
    fn draw(seed: u64) -> Scenario {
        let chance = &Chance::new(seed);
        let base = Script::draw(chance);
        let mut tasks: Vec<Script> =
            (0..pick(chance, &[2, 3, 4])).map(|_| base.draw_similar(chance)).collect();
        let scripts = tasks.iter().map(Script::to_string).collect();
        let mut time = 100;
        let mut clock = 0;

        let steps = (0..STEPS).map(|_| match chance.below(20) {
            0 => Step::FreeSeries,
            1 => Step::Restart,
            2..4 => {
                clock += pick(chance, &[1, 5, 30]) * SECOND;
                Step::Tick(clock)
            }
            4..10 => {
                let task = chance.below(tasks.len() as u64) as usize;
                tasks[task].edit(chance);
                Step::Edit { task, script: tasks[task].to_string() }
            }
            _ => Step::Write(draw_lines(chance, &mut time)),
        });

        Scenario {
            scripts,
            steps: steps.collect(),
            shards: pick(chance, &[1, 2, 3, 7]),
            locality: pick(chance, &[None, Some("host")]),
        }
    }

    fn run_together(&self, observed: usize) -> Result<Observation, Error> {
        let mut server = Server::start_local(&self.scripts[observed], self.shards, self.locality)
            .map_err(Error::Script)?;
        for (task, script) in self.scripts.iter().enumerate().filter(|(task, _)| *task != observed) {
            server.set_neighbor(NEIGHBORS[task], script)?;
        }

        // What tasks share belongs to the one that started first, which must not always be the observed one.
        server.start_again();
        for step in &self.steps {
            match step {
                Step::Write(lines) => server.write(lines.as_bytes())?,
                Step::Edit { task, script } if *task == observed => server.edit(script)?,
                Step::Edit { task, script } => server.set_neighbor(NEIGHBORS[*task], script)?,
                Step::Tick(after) => server.tick(*after)?,
                Step::FreeSeries => server.free_series(),
                Step::Restart => server.restart()?,
            }
        }

        server.stop()?;
        Ok(server.observe())
    }

    fn run_alone(&self, observed: usize) -> Result<Observation, Error> {
        let mut server = Server::start(&self.scripts[observed], 1).map_err(Error::Script)?;
        for step in &self.steps {
            match step {
                Step::Write(lines) => {
                    for line in lines.lines() {
                        server.write(line.as_bytes())?;
                        server.save_and_load()?;
                    }
                }
                Step::Edit { task, script } if *task == observed => server.edit(script)?,
                Step::Tick(after) => server.tick(*after)?,
                Step::Edit { .. } | Step::FreeSeries | Step::Restart => continue,
            }
            server.restart()?;
        }

        server.stop()?;
        Ok(server.observe())
    }
}

/// One write. A few points are late, lack a tag or the field, or have another type. `time` is in seconds.
fn draw_lines(chance: &Chance, time: &mut i64) -> String {
    let mut lines = String::new();
    for _ in 0..pick(chance, &[1, 2, 5, 12, 20, 40]) {
        *time += pick(chance, &[0, 0, 0, 1, 1, 2, -1]);
        let name = pick(chance, &["m", "m", "m", "n"]);
        let dc = pick(chance, &["x", "y"]);
        let host = if chance.one_in(15) { "" } else { pick(chance, &[",host=a", ",host=b", ",host=c"]) };
        let value = chance.below(10);

        let field = match chance.below(20) {
            0 => format!("v={value}i"),
            1 => format!("w={value}"),
            _ => format!("v={value}"),
        };
        let _ = writeln!(lines, "{name},dc={dc}{host} {field} {}", *time * SECOND);
    }
    lines
}

/// The results as lines, with only the promised order: of the events of each alert ID, and of the points of each group.
fn comparable(observed: Observation) -> Vec<String> {
    let Observation { mut events, mut logs, outputs, kept, errors, traffic, .. } = observed;
    events.sort_by_cached_key(|event| {
        serde_json::from_str::<serde_json::Value>(event).expect("JSON")["id"].to_string()
    });
    logs.sort_by_cached_key(|line| {
        line.split(' ').find(|word| word.starts_with("group=")).map(str::to_owned)
    });
    let errors = errors.iter().map(|errors| format!("{}: {} errors", errors.node, errors.count)).collect();
    [kept, logs, events, errors, vec![format!("{outputs:?}"), format!("{traffic:?}")]].concat()
}

fn seeds() -> Range<u64> {
    let Ok(range) = std::env::var("PIPELINE_SEEDS") else { return SEEDS };
    let parsed = range.split_once("..").and_then(|(start, end)| Some(start.parse().ok()?..end.parse().ok()?));
    parsed.expect("PIPELINE_SEEDS is a range such as 0..100")
}

#[test]
fn tasks_give_the_same_results_together_as_alone() {
    let mut tasks = 0;
    let mut alerting = 0;
    for seed in seeds() {
        let scenario = Scenario::draw(seed);
        for (task, script) in scenario.scripts.iter().enumerate() {
            let context = format!("seed {seed}, task {task}:\n{script}\n{scenario:#?}");
            let alone = scenario.run_alone(task).expect(&context);
            let together = scenario.run_together(task).expect(&context);
            tasks += 1;
            alerting += usize::from(!alone.events.is_empty());

            let alone = comparable(alone);
            let together = comparable(together);
            for line in 0..alone.len().max(together.len()) {
                assert_eq!(together.get(line), alone.get(line), "{context}");
            }
        }
    }

    assert!(alerting * 2 > tasks, "only {alerting} of {tasks} tasks had events to compare");
}
