//! The labels of routes.

use crate::{labels, routes};
use model::Level;
use routing::templates::RouteLabels;
use routing::{Notification, RoutedAlert, Routes};
use serde_json::{Map, Value, json};

fn file(route: Value) -> Value {
    let mut file = json!({ "route": route, "receivers": [{ "name": "a" }] });
    file["route"]["receiver"] = "a".into();
    file
}

/// The notification of one alert, in the first group that it is routed to.
fn notification(tree: &Routes, alert: &str) -> Notification {
    let all = labels(alert);
    let route = tree.root.route(&all)[0];
    let (shared, key) = route.group(&all);
    let alert =
        RoutedAlert { labels: all, annotations: labels(""), level: Level::Critical, starts: 0, ends: None };
    let alerts = vec![(Default::default(), alert)];
    Notification { receiver: route.receiver.clone(), key, labels: shared, alerts, ..Notification::default() }
}

fn rendered(tree: &Routes, alert: &str) -> RouteLabels {
    tree.labels_of(&notification(tree, alert), "")
}

fn values(labels: &RouteLabels) -> Value {
    labels.iter().collect()
}

#[test]
fn an_inherited_label_uses_the_values_of_the_route_that_matched() {
    let tree = routes(file(json!({
        "labels": { "about": "{{ routeLabels `cause` }}: {{ .NotificationReason }}", "cause": "any", "tier": 1 },
        "routes": [{ "match": { "team": "db" }, "group_by": ["db"], "labels": { "cause": "db {{ .GroupLabels.db }}" } }],
    })));

    let of_root = json!({ "about": "any: unknown", "cause": "any", "tier": "1" });
    assert_eq!(values(&rendered(&tree, "team=web")), of_root);
    assert_eq!(
        values(&rendered(&tree, "team=db db={{.Status}}")),
        json!({ "about": "db {{.Status}}: unknown", "cause": "db {{.Status}}", "tier": "1" })
    );

    let of_removed_route = Notification { key: "{}/{a=\"b\"}:{}".into(), ..notification(&tree, "team=db") };
    assert_eq!(values(&tree.labels_of(&of_removed_route, "")), of_root);
}

#[test]
fn a_failure_or_a_cycle_costs_only_the_labels_that_depend_on_it() {
    let tree = routes(file(json!({ "labels": {
        "a": "{{ routeLabels `b` }}", "b": "{{ routeLabels `a` }}",
        "c": "{{ routeLabels `d` }}", "d": "{{ index .Alerts 7 }}",
        "e": "[{{ routeLabels `absent` }}]",
    } })));

    let labels = rendered(&tree, "");
    assert_eq!(values(&labels), json!({ "e": "[]" }));
    let failed: Vec<String> = labels.failures.iter().map(|problem| problem.path.join(".")).collect();
    assert_eq!(failed, ["route.labels.b", "route.labels.a", "route.labels.d", "route.labels.c"]);
}

#[test]
fn labels_are_limited_in_number_and_size() {
    let chain = |count: usize, calls: usize| {
        let link = |index| {
            (format!("l{index}"), format!("{{{{ routeLabels `l{}` }}}}", index + 1).repeat(calls).into())
        };
        let mut labels: Map<String, Value> = (1..count).map(link).collect();
        labels.insert(format!("l{count}"), "x".into());
        file(json!({ "labels": labels }))
    };

    let long = rendered(&routes(chain(100, 1)), "");
    assert_eq!(long.iter().filter(|(_, value)| *value == "x").count(), 100);

    let doubling = rendered(&routes(chain(100, 2)), "");
    assert!(doubling.iter().all(|(_, value)| value.len() <= 64 << 10) && !doubling.failures.is_empty());

    let errors = Routes::read(chain(101, 1)).1.errors;
    assert!(errors.len() == 1 && errors[0].message.contains("100 labels"), "{errors:?}");
}
