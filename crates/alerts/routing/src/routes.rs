//! A whole routing file, compiled.

use crate::inhibition::Rule;
use crate::intervals::Interval;
use crate::templates::RouteLabels;
use crate::tree::{DefinedNames, Route};
use crate::{Findings, Problems, Section, Severities, templates};
use alert_types::notification::{Notification, Urgency};
use model::{Name, TagSet, Time};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;
use template::Library;

/// Bytes of a tree with its templates, as JSON.
pub const BYTES_MAX: usize = 4 << 20;

/// The integrations whose `send_resolved` is false by default.
const WITHOUT_RECOVERIES: [&str; 4] = ["slack", "email", "rocketchat", "wechat"];

/// The integrations that have the setting `send_acknowledged`.
const PAGERS: [&str; 3] = ["pagerduty", "opsgenie", "victorops"];

/// Sections that concern only Alertmanager's own operation. They may hold secrets, and are not stored.
const IGNORED: [&str; 2] = ["tracing", "event_recorder"];

#[derive(Debug)]
pub struct Routes {
    /// The file with its templates and secrets inline.
    pub document: Value,
    pub root: Route,
    pub receivers: BTreeMap<Name, Vec<Integration>>,
    pub severities: Severities,
    /// `None` if the file lacks the key.
    pub urgency: Option<Urgency>,
    /// The address in links, unless the server's configuration has one. The `handler` crate checks it.
    pub external_url: Option<String>,
    pub library: Arc<Library>,
    /// How long a received alert without an end lasts, in nanoseconds.
    pub resolve_timeout: Option<i64>,
    pub inhibit_rules: Vec<Rule>,
    pub(crate) intervals: BTreeMap<Name, Vec<Interval>>,
}

/// One entry in a receiver's `slack_configs` or the like. The `handler` crate reads its settings.
#[derive(Clone, Debug)]
pub struct Integration {
    /// Unique within its receiver, such as `slack0`.
    pub id: Name,
    /// The name of the integration's list, without `_configs`.
    pub kind: String,
    pub send_resolved: bool,
    pub send_acknowledged: bool,
    /// The integration's place in [`Routes::document`].
    pub path: Vec<String>,
}

impl Integration {
    /// Whether its service opens an incident for a firing group.
    pub fn opens_incidents(&self) -> bool {
        matches!(&*self.kind, "pagerduty" | "opsgenie" | "victorops" | "incidentio" | "jira")
    }
}

impl Routes {
    /// The key of [`Self::urgency`] in the file.
    pub const URGENCY_KEY: &str = "default_urgency";

    /// The key that selects the default titles of notifications.
    pub const TITLES_KEY: &str = "default_titles";

    /// The key of [`Self::external_url`] in the file.
    pub const URL_KEY: &str = "external_url";

    /// Leaves out the parts that have problems, so that a tree that another release accepted still loads.
    pub fn read(mut document: Value) -> (Routes, Findings) {
        let problems = Problems::default();
        let file = Section::new(&document, Vec::new(), &problems);
        let receivers = named(file.sections("receivers"), integrations);
        let lists = ["time_intervals", "mute_time_intervals"].into_iter().flat_map(|key| file.sections(key));
        let intervals =
            named(lists, |entry| entry.sections("time_intervals").iter().map(Interval::read).collect());
        let library = Arc::new(library(&file));
        let known = DefinedNames {
            has_receiver: &|name| receivers.contains_key(name),
            has_interval: &|name| intervals.contains_key(name),
            library: &library,
        };
        let root = Route::read_root(&file.section("route"), &known);

        let inhibit_rules = file.sections("inhibit_rules").iter().map(Rule::read).collect();
        let severities = Severities::read(&file.section("severities"));
        let urgency = file.parsed(Routes::URGENCY_KEY, |text| match text {
            "alertmanager" => Ok(Urgency::Alertmanager),
            "level" => Ok(Urgency::Level),
            _ => Err("expected alertmanager or level".to_owned()),
        });

        // The `handler` crate reads this key.
        file.value(crate::secret_files::KEY);

        let external_url = file.filled(Routes::URL_KEY);
        for key in IGNORED.iter() {
            file.ignore(key, "it does not affect notifications");
        }

        let global = file.section("global");
        let resolve_timeout = global.duration("resolve_timeout");
        global.accept_all();
        drop((global, file));

        if let Some(sections) = document.as_object_mut() {
            sections.retain(|key, _| !IGNORED.contains(&key.as_str()));
        }

        let routes = Routes {
            document,
            root,
            receivers,
            severities,
            urgency,
            external_url,
            library,
            resolve_timeout,
            inhibit_rules,
            intervals,
        };
        (routes, problems.into_inner())
    }

    /// The receivers of an alert, once for each route in which it ends.
    pub fn receivers_of(&self, labels: &TagSet) -> Vec<&str> {
        self.root.route(labels).into_iter().map(|route| &*route.receiver).collect()
    }

    /// Whether any route has labels.
    pub fn has_labels(&self) -> bool {
        self.root.all().any(|route| !route.labels.is_empty())
    }

    /// The rendered labels of the route that a notification belongs to. If the tree has no such group, as for a test or after an
    /// edit, they are those of the receiver's first route.
    pub fn labels_of(&self, notification: &Notification, external_url: &str) -> RouteLabels {
        let Notification { receiver, key, labels, .. } = notification;
        let routes = || self.root.all().filter(|route| route.receiver == *receiver);
        let route = routes().find(|route| route.has_group(labels, key)).or_else(|| routes().next());
        route.map_or_default(|route| route.labels.render(notification, external_url))
    }

    pub fn has_interval(&self, name: &str) -> bool {
        self.intervals.contains_key(name)
    }

    /// The time intervals that contain a moment. The result depends on this machine's zone data.
    pub fn intervals_at(&self, time: Time) -> Vec<Name> {
        let current =
            self.intervals.iter().filter(|(_, all)| all.iter().any(|interval| interval.contains(time)));
        current.map(|(name, _)| name.clone()).collect()
    }

    pub fn settings(&self, integration: &Integration) -> &Value {
        self.document.pointer(&format!("/{}", integration.path.join("/"))).unwrap_or(&Value::Null)
    }
}

/// The built-in templates, and those of the file.
fn library(file: &Section<'_>) -> Library {
    let has_message_titles = file.parsed(Routes::TITLES_KEY, |text| match text {
        "labels" => Ok(false),
        "message" => Ok(true),
        _ => Err("expected labels or message".to_owned()),
    });

    let mut library = templates::library();
    if has_message_titles.unwrap_or(true) {
        templates::add_message_titles(&mut library);
    }

    let mut bytes = 0;
    for template in file.sections("templates") {
        let name = template.required("file");
        let source = template.text("text").unwrap_or_default();
        // This precedes parsing, which can take a hundred times the memory of the source.
        bytes += source.len();
        if bytes > BYTES_MAX {
            template.report(
                &[],
                format_args!("with {name}, the templates have more than {} MiB", BYTES_MAX >> 20),
            );
        } else if let Err(error) = library.add(&name, &source) {
            template.report(&[], error);
        }
    }
    library
}

/// Reads sections that have a unique `name`.
fn named<'a, T>(
    sections: impl IntoIterator<Item = Section<'a>>,
    read: impl Fn(&Section<'_>) -> Vec<T>,
) -> BTreeMap<Name, Vec<T>> {
    let mut all = BTreeMap::new();
    for section in sections {
        let name = section.required("name");
        if all.insert(name.as_str().into(), read(&section)).is_some() {
            section.report(&["name"], format_args!("{name:?} is defined twice"));
        }
    }
    all
}

fn check_acknowledgements(settings: &Section<'_>, kind: &str, send_resolved: bool) {
    let key = &["send_acknowledged"];
    if !PAGERS.contains(&kind) {
        settings.report(key, "only PagerDuty, Opsgenie and VictorOps take acknowledgements");
    } else if !send_resolved {
        settings.report(
            key,
            "it needs send_resolved: an acknowledged incident that stays open would hide the next alert",
        );
    }
}

fn integrations(receiver: &Section<'_>) -> Vec<Integration> {
    // These keys let the error for `slack_config` suggest `slack_configs`.
    receiver
        .keys()
        .filter(|key| key.ends_with("_config"))
        .for_each(|key| _ = receiver.value(&format!("{key}s")));
    receiver.ignore("labels", "the API cannot select receivers by label");

    let mut all = Vec::new();
    for (key, kind) in receiver.keys().filter_map(|key| Some((key, key.strip_suffix("_configs")?))) {
        for (at, settings) in receiver.sections(key).into_iter().enumerate() {
            let send_resolved = settings.flag("send_resolved").unwrap_or(!WITHOUT_RECOVERIES.contains(&kind));
            let send_acknowledged = settings.flag("send_acknowledged").unwrap_or(false);
            if send_acknowledged {
                check_acknowledgements(&settings, kind, send_resolved);
            }
            settings.accept_all();
            let id = format!("{kind}{at}").into();
            let path = settings.path().to_vec();
            all.push(Integration { id, kind: kind.to_owned(), send_resolved, send_acknowledged, path });
        }
    }
    all
}
