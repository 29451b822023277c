//! Groups that are not what they seem.

use super::{Findings, Flow};
use pipeline::group::GroupBy;
use std::collections::BTreeSet;

pub fn mismatched_join(flow: &Flow<'_>, found: &mut Findings) {
    for (_, step) in flow.steps().filter(|(_, step)| step.kind == "join") {
        let groups: Option<Vec<&GroupBy>> =
            step.parents.iter().map(|&parent| flow.script.groups[parent].as_ref()).collect();
        let Some(groups) = groups.filter(|groups| groups.iter().all(|by| !by.all)) else { continue };
        let on: Vec<&str> = step.property("on").into_iter().flat_map(|call| call.strings()).collect();

        // With `on`, only those tags must be the same.
        let tags = |by: &GroupBy| -> BTreeSet<String> {
            let tags = by.tags.iter().map(|tag| tag.to_string());
            tags.filter(|tag| on.is_empty() || on.contains(&tag.as_str())).collect()
        };
        let first = tags(groups[0]);

        if let Some(other) = groups.iter().map(|by| tags(by)).find(|other| *other != first) {
            let list = |tags: &BTreeSet<String>| {
                if tags.is_empty() {
                    "no tag".to_owned()
                } else {
                    tags.iter().cloned().collect::<Vec<_>>().join(", ")
                }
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

/// Prometheus' conventions for the ends of metric names.
const METRIC_SUFFIXES: [&str; 6] = ["_total", "_bytes", "_seconds", "_count", "_sum", "_bucket"];

pub fn metric_names(flow: &Flow<'_>, found: &mut Findings) {
    let metric = |parent: &usize| {
        let by = flow.script.groups[*parent].as_ref()?;
        let mut steps = std::iter::once(&flow.script.steps[*parent]).chain(flow.above(*parent));
        let name = steps.find_map(|step| step.text("measurement"))?;
        let is_metric = METRIC_SUFFIXES.iter().any(|suffix| name.ends_with(suffix));
        (by.all && is_metric).then_some(name)
    };

    // Scraped points have this one field. A script that names the tag deals with it.
    if !flow.script.text.contains(".value\"") || flow.script.text.contains("__name__") {
        return;
    }

    for (_, step) in flow.steps().filter(|(_, step)| step.kind == "join" && step.property("on").is_none()) {
        if step.parents.iter().filter_map(metric).collect::<BTreeSet<_>>().len() > 1 {
            found.at(
                &step.call,
                "Scraped metrics have their name in the tag __name__, so these groups never match.",
                "Group each side with |groupBy(*).exclude('__name__').",
            );
        }
    }
}

pub fn star(flow: &Flow<'_>, found: &mut Findings) {
    for call in flow.steps().flat_map(|(_, step)| step.calls()).filter(|call| call.is("groupBy")) {
        if call.strings().any(|tag| tag == "*") {
            found.at(
                call,
                "This groups by a tag that is named *. No point has it, so all are in one group.",
                "Leave out the quotes to group by all tags: groupBy(*).",
            );
        }
    }
}
