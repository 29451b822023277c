//! What an isolated member reports to its cluster when it rejoins.

use super::Alerting;
use crate::Alert;
use crate::log::LogEntry;
use crate::received::RECEIVED;
use crate::rejoin::Report;
use model::Name;
use std::collections::BTreeSet;

impl Alerting {
    /// The alerts and deliveries that have changed in this isolated member after the command at `index`.
    pub fn reports_after(&self, index: u64) -> Vec<Report> {
        let index = index.max(self.rejoins.fork.unwrap_or(0));
        let is_new = |entry: &LogEntry| entry.sent.is_some_and(|sent| sent.index > index);
        let groups = self.log.entries().iter().filter(|(_, entry)| entry.listing.is_some() && is_new(entry));
        let groups: Vec<_> = groups.collect();
        let listed = groups.iter().flat_map(|(_, entry)| entry.listed());
        let routed: BTreeSet<&Name> = listed.map(|(_, listed)| &listed.key.id).collect();

        let mut reports = Vec::new();
        for (name, topic) in self.topics.iter() {
            for (id, alert) in topic.ids().zip(topic.latest()) {
                let keys = self.log.keys(name, id).into_iter().filter(|key| is_new(self.log.get(key)));
                let entries: Vec<_> = keys.map(|key| (key.clone(), self.log.get(&key).clone())).collect();
                let is_omitted = self
                    .local
                    .partial_view
                    .as_ref()
                    .is_some_and(|view| view.omits(alert, routed.contains(id)));
                if (alert.revision > index && !is_omitted) || !entries.is_empty() {
                    let deadline = self.deadlines.get(id).filter(|_| **name == *RECEIVED);
                    let alert = Box::new(Alert { sample: None, ..alert.clone() });
                    reports.push(Report::Alert { topic: name.clone(), alert, deadline, entries });
                }
            }
        }

        reports.extend(groups.into_iter().map(|(key, entry)| Report::Group(key.clone(), entry.clone())));
        reports
    }
}
