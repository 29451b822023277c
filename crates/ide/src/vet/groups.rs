//! Groups that are not what they seem.

use super::{Flow, Found};
use pipeline::group::GroupBy;
use std::collections::BTreeSet;

pub fn never_meet(flow: &Flow<'_>, found: &mut Found) {
    for (_, step) in flow.steps().filter(|(_, step)| step.kind == "join") {
        let groups: Option<Vec<&GroupBy>> =
            step.parents.iter().map(|&parent| flow.script.groups[parent].as_ref()).collect();
        let Some(groups) = groups.filter(|groups| groups.iter().all(|by| !by.all)) else { continue };
        let on: Vec<&str> = step.property("on").into_iter().flat_map(|call| call.texts()).collect();
        // With `on`, only those tags must be the same.
        let tags = |by: &GroupBy| -> BTreeSet<String> {
            let tags = by.tags.iter().map(|tag| tag.to_string());
            tags.filter(|tag| on.is_empty() || on.contains(&tag.as_str())).collect()
        };
        let first = tags(groups[0]);
        if let Some(other) = groups.iter().map(|by| tags(by)).find(|other| *other != first) {
            let list = |tags: &BTreeSet<String>| match tags.is_empty() {
                true => "no tag".to_owned(),
                false => tags.iter().cloned().collect::<Vec<_>>().join(", "),
            };
            found.at(
                &step.call,
                format!(
                    "One side is grouped by {}, the other by {}: their points never match.",
                    list(&first),
                    list(&other)
                ),
                "Group all sides by the same tags, or name those that all have with .on().",
            );
        }
    }
}

pub fn star(flow: &Flow<'_>, found: &mut Found) {
    for call in flow.steps().flat_map(|(_, step)| step.calls()).filter(|call| call.is("groupBy")) {
        if call.texts().any(|tag| tag == "*") {
            found.at(
                call,
                "This groups by a tag that is named *. No point has it, so all are in one group.",
                "Leave out the quotes to group by all tags: groupBy(*).",
            );
        }
    }
}
