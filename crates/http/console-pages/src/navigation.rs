//! The four sections of the console, and the pages of each.

use maud::{Html, html};

/// The pages that the navigation shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    Alerts,
    Silences,
    History,
    Noisy,
    Tasks,
    Tables,
    Why,
    Start,
    Receivers,
    Routes,
    Cluster,
    Targets,
    /// A page that belongs to none of them.
    Other,
}

struct Section {
    name: &'static str,
    /// Each with its address and its name. The section leads to the first.
    pages: &'static [(Place, &'static str, &'static str)],
}

const SECTIONS: [Section; 4] = [
    Section {
        name: "Alerts",
        pages: &[
            (Place::Alerts, "/console", "Firing"),
            (Place::Silences, "/console/silences", "Silences"),
            (Place::History, "/console/history", "History"),
            (Place::Noisy, "/console/noisy", "Noisy"),
        ],
    },
    Section {
        name: "Rules",
        pages: &[
            (Place::Tasks, "/console/tasks", "Tasks"),
            (Place::Tables, "/console/tables", "Tables"),
            (Place::Why, "/console/why", "Why not?"),
            (Place::Start, "/console/start", "New rule"),
        ],
    },
    Section {
        name: "Notifications",
        pages: &[
            (Place::Receivers, "/console/receivers", "Receivers"),
            (Place::Routes, "/console/routes", "Routes"),
        ],
    },
    Section {
        name: "System",
        pages: &[
            (Place::Cluster, "/console/cluster", "Cluster"),
            (Place::Targets, "/console/targets", "Targets"),
        ],
    },
];

impl Section {
    fn has(&self, place: Place) -> bool {
        self.pages.iter().any(|(other, ..)| *other == place)
    }
}

pub(crate) fn sections(place: Place) -> Html {
    html! {
        nav aria-label="Console" {
            @for section in &SECTIONS {
                a href=(section.pages[0].1) aria-current=[section.has(place).then_some("true")] { (section.name) }
            }
        }
    }
}

/// The pages of the current section.
pub(crate) fn tabs(place: Place) -> Html {
    html! {
        @if let Some(section) = SECTIONS.iter().find(|section| section.has(place)) {
            nav.tabs aria-label=(section.name) {
                @for (other, href, name) in section.pages {
                    a href=(href) aria-current=[(*other == place).then_some("page")] { (name) }
                }
            }
        }
    }
}
