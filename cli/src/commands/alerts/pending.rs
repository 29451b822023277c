//! `kapacitor alerts -pending`: the alerts that wait for the end of `.for()`.

use super::super::list::widest;
use crate::client::BASE;
use crate::go;
use crate::session::{Failure, Session};
use api_types::PendingAlerts;
use gofmt::flags::ParsedFlags;

pub(super) fn run(session: &mut Session<'_>, given: &ParsedFlags) -> Result<(), Failure> {
    if given.on("history") || !given.rest.is_empty() || !given.text("level").is_empty() {
        return Err(Failure::Arguments("-pending takes only -limit and -json".to_owned()));
    }

    let path = format!("{BASE}/alerts/pending");
    let query = [("limit", given.text("limit"))];
    if session.json {
        let found = session.client.json(&path, &query)?;
        return session.print(&found);
    }

    let PendingAlerts { total, alerts, missing } = session.client.get(&path, &query)?;
    let id = 1 + widest(2, alerts.iter().map(|alert| alert.id.as_str()));
    writeln!(session.out, "{:<9}{:<id$}{:<21}{:<21}Task", "Level", "ID", "Since", "Due")?;
    for alert in &alerts {
        let [since, due] =
            [&alert.since, &alert.due].map(|time| go::rfc822_in(time, &session.surroundings.zone));
        writeln!(session.out, "{:<9}{:<id$}{since:<21}{due:<21}{}", alert.level, alert.id, alert.task)?;
    }

    if total > alerts.len() {
        writeln!(session.err, "{} of {total} are listed; see -limit", alerts.len())?;
    }

    for member in &missing {
        writeln!(session.err, "warning: member {member} did not respond")?;
    }
    Ok(())
}
