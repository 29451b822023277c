//! The cost of routing one alert through 1,000 routes.

use criterion::{Criterion, criterion_group, criterion_main};
use model::TagSet;
use routing::Routes;
use serde_json::{Value, json};
use std::hint::black_box;

fn team(number: usize, children: usize) -> Value {
    let service = |at| json!({ "matchers": [format!("service=~\"api{at}-.*\""), "severity!=info"] });
    json!({ "matchers": [format!("team=t{number}"), "env=prod"], "routes": (0..children).map(service).collect::<Value>() })
}

fn route(criterion: &mut Criterion) {
    for (name, teams, children) in [("1000 teams", 1000, 0), ("100 teams with 9 patterns each", 100, 9)] {
        let all: Value = (0..teams).map(|number| team(number, children)).collect();
        let (routes, problems) = Routes::read(
            json!({ "route": { "receiver": "r", "routes": all }, "receivers": [{ "name": "r" }] }),
        );
        assert_eq!(problems, routing::Findings::default());

        let team = format!("t{}", teams - 1);
        let labels =
            [("alertname", "Down"), ("env", "prod"), ("service", "api8-eu"), ("severity", "critical")];
        let labels = TagSet::new(labels.into_iter().chain([("team", team.as_str())]));
        criterion.bench_function(name, |bench| bench.iter(|| routes.root.route(black_box(&labels)).len()));
    }
}

criterion_group!(benches, route);
criterion_main!(benches);
