//! `kapacitor service-tests`: sends a test alert to services.

use super::{Command, JSON};
use crate::session::{Failure, Session};
use serde_json::json;

pub(super) const SERVICE_TESTS: Command = Command {
    name: "service-tests",
    summary: "Test a service.",
    usage: "Usage: kapacitor service-tests <service name or pattern>...

	Send a test alert to services, using the server's configuration.

	Test Slack and all PagerDuty services:

		$ kapacitor service-tests slack
		$ kapacitor service-tests 'pagerduty*'
",
    flags: &[JSON],
    run,
};

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    if args.is_empty() {
        return Err(Failure::Failed(
            "must provide at least one service name or pattern: see kapacitor list service-tests".to_owned(),
        ));
    }

    let mut results = Vec::new();
    for pattern in args {
        let tests = session.client.service_tests(pattern)?;
        if tests.is_empty() {
            writeln!(session.err, "no service matches {pattern}")?;
        }
        for test in tests {
            let result = session.client.test_service(&test.link.href)?;
            results.push((test.name, result));
        }
    }

    let all = results.len();
    let failed = results.iter().filter(|(_, result)| !result.success).count();
    if session.json {
        let rows = results.iter().map(
            |(name, result)| json!({"service": name, "success": result.success, "message": result.message}),
        );
        session.print(&rows.collect())?;
    } else {
        writeln!(session.out, "{:<20}{:<10}Message", "Service", "Success")?;
        for (name, result) in results {
            writeln!(session.out, "{name:<20}{:<10}{}", result.success, result.message)?;
        }
    }

    match failed {
        0 if all == 0 => Err(Failure::Failed("no service was tested".to_owned())),
        0 => Ok(()),
        failed => Err(Failure::Failed(format!("{failed} of {all} tests failed"))),
    }
}
