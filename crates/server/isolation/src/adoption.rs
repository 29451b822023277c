//! Selects the alerts of an isolated member that the cluster takes over, because backfilled points do not reproduce them.

use crate::view;
use crate::{Engine, Isolator};
use alerting::Alert;
use catalog::Command;
use catalog::rejoin::Report;
use limits::Failure;
use member::batches::sized_parts;
use model::Name;
use pipeline::evidence::Evidence;
use std::collections::BTreeSet;

impl<E: Engine> Isolator<E> {
    pub(super) async fn adopt_alerts(&self, isolated: &Self, fork: u64) -> Result<(), Failure> {
        let reports = isolated.catalog().alerting().reports_after(fork);
        let notified = notified_alerts(&reports);
        let evidence = view::evidence(&isolated.host);

        let mut alerts = Vec::new();
        for report in reports {
            let Report::Alert { topic, alert, .. } = report else { continue };
            let source = &alert.source;
            // If an edit has taken its source away, the alert ends as an orphan.
            let is_running = self.catalog().run(&source.task).is_some();
            if !is_running || !notified.contains(&task_and_id(&alert)) {
                continue;
            }

            let level = self.catalog().alerting().topics.level(&topic, &alert.state.id);
            let is_adopted = match evidence.get(&(source.task.clone(), source.node.clone())) {
                Some(Evidence::Query) => alert.level() != level,
                // The cluster's own period may end a moment later. A lower level may only reflect this member's share.
                Some(Evidence::Period | Evidence::Count) => {
                    alert.level() > level && !isolated.catalog().alerting().has_lost_track_of(&topic, &alert)
                }
                Some(Evidence::Point) | None => false,
            };
            if is_adopted {
                alerts.push((topic, *alert));
            }
        }

        for alerts in sized_parts(alerts, |(_, alert)| alert.text_bytes() as u64) {
            self.membership.propose_until_applied(Command::AdoptAlerts { fork, alerts }).await?;
        }
        Ok(())
    }
}

/// The tasks and IDs of the alerts of which the member has notified a receiver. Adopting others could only cause new pages.
fn notified_alerts(reports: &[Report]) -> BTreeSet<(Name, Name)> {
    let mut notified = BTreeSet::new();
    for report in reports {
        match report {
            Report::Alert { entries, .. } if entries.is_empty() => {}
            Report::Alert { alert, .. } => _ = notified.insert(task_and_id(alert)),
            Report::Group(_, entry) => {
                let keys = entry.listed().iter().map(|(_, listed)| &listed.key);
                notified.extend(keys.map(|key| (key.task.clone(), key.id.clone())));
            }
        }
    }
    notified
}

fn task_and_id(alert: &Alert) -> (Name, Name) {
    (alert.source.task.clone(), alert.state.id.as_str().into())
}
