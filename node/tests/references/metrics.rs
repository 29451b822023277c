//! `metrics.md`: every metric, with the help text that it is exposed with.

use super::{check, code_list, descriptions, table};
use crate::surface::metrics::{exporter, server};

#[test]
fn the_page_is_current() {
    let mut unlisted = server();
    // Some families have samples only after a fault, or with several members.
    let unsampled: Vec<String> =
        unlisted.iter().filter(|family| family.labels.is_none()).map(|family| family.name.clone()).collect();
    let labels = descriptions("labels", &unsampled);
    for (family, labels) in unlisted.iter_mut().filter(|family| family.labels.is_none()).zip(labels) {
        family.labels = Some(labels.split(' ').map(str::to_owned).collect());
    }

    check("metrics", |directive, prefixes| {
        if directive == "exporter" {
            let rows =
                exporter().into_iter().map(|family| [format!("`{}`", family.name), family.kind, family.help]);
            return table(["Metric", "Type", "Description"], rows);
        }

        let families = unlisted
            .extract_if(.., |family| prefixes.split(' ').any(|prefix| family.name.starts_with(prefix)));
        let rows = families.map(|family| {
            [
                format!("`{}`", family.name),
                family.kind,
                code_list(family.labels.unwrap_or_default()),
                family.help,
            ]
        });
        table(["Metric", "Type", "Labels", "Description"], rows)
    });

    let names: Vec<&String> = unlisted.iter().map(|family| &family.name).collect();
    assert!(names.is_empty(), "metrics.md.in has no section for {names:?}");
}
