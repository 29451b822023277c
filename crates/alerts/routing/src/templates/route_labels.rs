//! The `labels` of a route: templates that are rendered once for a notification, and that its other templates can use.

use super::{Data, Labels};
use crate::{Notification, Problem, Section};
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use template::{Library, Limits, MarkedText, Template};

/// The most labels of a route, with the inherited ones.
const LABELS_MAX: usize = 100;

/// The longest rendered value.
const VALUE_BYTES_MAX: usize = 64 << 10;

/// The labels of a route, by name. Routes that add none share those of their parent.
#[derive(Clone, Debug, Default)]
pub struct LabelTemplates(Arc<BTreeMap<Arc<str>, Arc<Label>>>);

#[derive(Debug)]
struct Label {
    template: Template,
    /// The label's place in the file.
    path: Vec<String>,
}

/// The labels of a route as they are for one notification.
#[derive(Clone, Debug, Default)]
pub struct RouteLabels {
    values: BTreeMap<String, MarkedText>,
    /// The labels that are left out, because their templates have failed.
    pub failures: Vec<Problem>,
}

impl RouteLabels {
    /// Sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.values.iter().map(|(name, value)| (name.as_str(), value.text()))
    }
}

impl LabelTemplates {
    /// The labels of a child route, whose own are in `section`.
    pub(crate) fn extended(&self, section: &Section<'_>, library: &Arc<Library>) -> LabelTemplates {
        let mut labels = self.clone();
        for name in section.keys() {
            if labels.0.len() == LABELS_MAX && !labels.0.contains_key(name) {
                section.report(
                    &[],
                    format_args!("a route can have {LABELS_MAX} labels, with the inherited ones"),
                );
                section.accept_all();
                break;
            }

            let source = section.text(name).unwrap_or_default();
            match Template::with_library(&source, name, library) {
                Ok(template) => {
                    let template =
                        template.with_limits(Limits { output_bytes: VALUE_BYTES_MAX, ..Limits::default() });
                    let path = [section.path(), &[name.to_owned()]].concat();
                    Arc::make_mut(&mut labels.0).insert(name.into(), Arc::new(Label { template, path }));
                }
                Err(error) => section.report(&[name], error),
            }
        }
        labels
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn render(&self, notification: &Notification, external_url: &str) -> RouteLabels {
        if self.is_empty() {
            return RouteLabels::default();
        }

        // As in Alertmanager, labels do not know the reason for a notification, and their `.RouteLabels` are the sources.
        let sources = self.0.iter().map(|(name, label)| (&**name, label.template.source()));
        let mut data = Data {
            reason: "unknown",
            route_labels: Labels::of(sources),
            ..Data::new(notification, external_url)
        };
        data.resolver.unavailable = self.0.keys().cloned().collect();

        let mut started = BTreeSet::new();
        for name in self.0.keys() {
            if started.insert(name.clone()) {
                self.render_with_dependencies(name, &mut data, &mut started);
            }
        }
        data.resolver.labels
    }

    /// A label that needs another is rendered again after that one, so that a long chain cannot exhaust the call stack.
    fn render_with_dependencies(&self, first: &Arc<str>, data: &mut Data, started: &mut BTreeSet<Arc<str>>) {
        let mut waiting = vec![first.clone()];
        while let Some(name) = waiting.pop() {
            let label = &self.0[&name];
            let result = label.template.render_marked(&*data);
            if let Some(needed) = data.resolver.needed.take()
                && started.insert(needed.clone())
            {
                waiting.extend([name, needed]);
                continue;
            }

            let Resolver { labels, unavailable, .. } = &mut data.resolver;
            match result {
                Ok(text) => {
                    unavailable.remove(&name);
                    labels.values.insert(name.to_string(), text.to_inserted());
                }
                Err(error) => {
                    labels.failures.push(Problem { path: label.path.clone(), message: error.to_string() })
                }
            }
        }
    }
}

/// The state of the function `routeLabels`.
#[derive(Default)]
pub(super) struct Resolver {
    labels: RouteLabels,
    /// While the labels themselves are rendered: those that have no value yet, or have failed.
    unavailable: BTreeSet<Arc<str>>,
    /// The unavailable label that has stopped the last rendering.
    needed: Cell<Option<Arc<str>>>,
}

impl Resolver {
    pub fn new(labels: RouteLabels) -> Resolver {
        Resolver { labels, ..Resolver::default() }
    }

    pub fn rendered(&self, name: &str) -> Option<&MarkedText> {
        self.labels.values.get(name)
    }

    /// Empty for a label that the route does not have.
    pub fn resolve(&self, name: &str) -> Result<&str, String> {
        if let Some(needed) = self.unavailable.get(name) {
            self.needed.set(Some(needed.clone()));
            return Err(format!("the route label {name:?} fails, or depends on itself"));
        }
        Ok(self.rendered(name).map_or("", MarkedText::text))
    }
}
