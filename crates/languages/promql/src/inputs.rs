//! What an expression reads: which series, and how far back.

use crate::parse;
use promql_parser::label::{METRIC_NAME, Matcher};
use promql_parser::parser::{Expr, VectorSelector};
use promql_parser::util::{ExprVisitor, walk_expr};
use std::convert::Infallible;
use std::time::Duration;

/// Functions whose result says nothing about the labels of their input.
const RELABELING: [&str; 3] = ["label_join", "label_replace", "scalar"];

pub struct Inputs {
    selectors: Vec<Selector>,
    /// Whether a label of the result has the same value in each input series that has that label.
    pub keeps_labels: bool,
    /// The longest range of a selector or subquery. `Duration::MAX` if that is not known.
    pub longest_range: Duration,
}

struct Selector {
    metric: Option<String>,
    matchers: Vec<Matcher>,
}

impl Inputs {
    /// In an expression that cannot be parsed, each word counts as a metric.
    pub fn of(expr: &str) -> Inputs {
        let Some(Ok(parsed)) = parse(expr) else {
            let selector = |word: &str| Selector { metric: Some(word.to_owned()), matchers: Vec::new() };
            let selectors = words(expr).map(selector).collect();
            return Inputs { selectors, keeps_labels: false, longest_range: Duration::MAX };
        };

        let mut inputs = Inputs { selectors: Vec::new(), keeps_labels: true, longest_range: Duration::ZERO };
        let Ok(_) = walk_expr(&mut inputs, &parsed);
        inputs
    }

    /// Whether it may read a series of a metric. `label` returns those of the series' labels that are known.
    pub fn reads<'a>(&self, metric: &'a str, label: impl Fn(&str) -> Option<&'a str>) -> bool {
        let admits = |matcher: &Matcher| {
            let value = if matcher.name == METRIC_NAME { Some(metric) } else { label(&matcher.name) };
            value.is_none_or(|value| matcher.is_match(value))
        };
        self.selectors.iter().any(|selector| {
            selector.metric.as_ref().is_none_or(|name| name == metric) && selector.matchers.iter().all(admits)
        })
    }

    fn add(&mut self, selector: &VectorSelector) {
        self.selectors
            .push(Selector { metric: selector.name.clone(), matchers: selector.matchers.matchers.clone() });
    }
}

impl ExprVisitor for Inputs {
    type Error = Infallible;

    fn pre_visit(&mut self, expr: &Expr) -> Result<bool, Infallible> {
        match expr {
            Expr::VectorSelector(selector) => self.add(selector),
            Expr::MatrixSelector(matrix) => {
                self.add(&matrix.vs);
                self.longest_range = self.longest_range.max(matrix.range);
            }
            Expr::Subquery(subquery) => self.longest_range = self.longest_range.max(subquery.range),
            Expr::Call(call) if RELABELING.contains(&call.func.name) => self.keeps_labels = false,
            Expr::Binary(binary) => {
                let matches_some_labels =
                    binary.modifier.as_ref().is_some_and(|modifier| modifier.matching.is_some());
                self.keeps_labels &= !matches_some_labels;
            }
            _ => {}
        }
        Ok(true)
    }
}

/// The words of an expression that could be the names of metrics. This is much faster than parsing it.
pub fn words(expr: &str) -> impl Iterator<Item = &str> {
    let ends_name = |char: char| !char.is_alphanumeric() && char != '_' && char != ':';
    expr.split(ends_name).filter(|word| !word.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_series_is_read_unless_a_known_label_excludes_it() {
        let inputs = Inputs::of(r#"rate(errors{service="shop"}[5m]) > 1 or {__name__=~"slo:.*"}"#);
        let of_service = |service: &'static str| move |name: &str| (name == "service").then_some(service);

        assert!(inputs.reads("errors", of_service("shop")) && inputs.reads("errors", |_| None));
        assert!(!inputs.reads("errors", of_service("mail")) && !inputs.reads("other", |_| None));
        assert!(inputs.reads("slo:burn", |_| None));
        assert_eq!(inputs.longest_range, Duration::from_mins(5));
    }

    #[test]
    fn joins_and_relabeling_hide_the_labels_of_inputs() {
        for (expr, keeps_labels) in [
            ("sum by (host) (a) / b > 1", true),
            ("a * on (host) group_left b", false),
            (r#"label_replace(a, "host", "$1", "node", "(.*)")"#, false),
        ] {
            assert_eq!(Inputs::of(expr).keeps_labels, keeps_labels, "{expr}");
        }
    }

    #[test]
    fn another_dialect_reads_each_of_its_words() {
        let inputs = Inputs::of("host:load default 0");
        assert!(inputs.reads("host:load", |_| None) && !inputs.reads("load", |_| None));
        assert!(!inputs.keeps_labels);
    }
}
