//! Defines the demonstration task in a cluster, as soon as it accepts definitions.

use crate::arguments::Arguments;
use crate::http::Failure;
use crate::members::Members;
use crate::{say, stop};
use std::time::{Duration, Instant};

pub const TASKS: &str = "/kapacitor/v1/tasks";

pub const TASK: &str = "/kapacitor/v1/tasks/demo";

/// The script for a cluster: alerts are posted.
const SCRIPT: &str = include_str!("cluster.tick");

/// How long members may take to find each other and agree on a leader.
const TIMEOUT: Duration = Duration::from_mins(3);

const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The task with that script, as the API expects it.
pub fn task(script: &str) -> String {
    serde_json::json!({
        "id": "demo", "type": "stream", "status": "enabled", "script": script,
        "dbrps": [{"db": "demo", "rp": "autogen"}],
    })
    .to_string()
}

/// Defines the task, unless it exists.
pub fn define(flags: &Arguments) -> Result<(), String> {
    flags.only(&["url", "post"])?;
    stop::on_signals();
    let mut members = Members::of(flags.values("url"))?;
    let task = task(&script(flags.value("post").unwrap_or("http://localhost:8080/"))?);

    let begun = Instant::now();
    loop {
        match try_define(&mut members, &task) {
            Ok(done) => {
                say(&done);
                return Ok(());
            }
            Err(failure) if !failure.is_transient() || begun.elapsed() > TIMEOUT => {
                return Err(format!("the task `demo` cannot be defined: {failure}"));
            }
            Err(_) => stop::pause_until(Instant::now() + RETRY_DELAY),
        }

        if stop::is_requested() {
            return Err("stopped before the task was defined".to_owned());
        }
    }
}

/// The script, with its alerts posted to `receiver`.
fn script(receiver: &str) -> Result<String, String> {
    if receiver.contains(['\'', '\\', '\n']) {
        Err(format!("-post {receiver:?} cannot be part of a script"))
    } else {
        Ok(SCRIPT.replace("RECEIVER", receiver))
    }
}

fn try_define(members: &mut Members, task: &str) -> Result<String, Failure> {
    match members.request("GET", TASK, &[], "") {
        Ok(_) => return Ok("The task `demo` is there, with all that it remembers.".to_owned()),
        Err(Failure::Refused(404, _)) => {}
        Err(failure) => return Err(failure),
    }
    let member = members.request("POST", TASKS, &[], task)?;
    Ok(format!("The task `demo` is defined and enabled; {member} took it for all members."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_receiver_is_substituted_in_the_script() {
        let script = script("http://receiver:8080/").expect("a script");
        assert!(script.contains(".post('http://receiver:8080/')") && !script.contains("RECEIVER"));
    }

    #[test]
    fn a_receiver_cannot_end_its_string() {
        assert!(script("http://a').log('/tmp/x").is_err());
    }
}
