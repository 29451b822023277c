//! The layout that all pages share, and the files that they load.

use crate::navigation::{self, Place};
use crate::text::shown;
use maud::{DOCTYPE, Html, html};

pub struct Frame<'a> {
    pub title: &'a str,
    pub place: Place,
    /// `None` if authentication is disabled.
    pub user: Option<&'a str>,
    /// The page's address also streams updates of its content.
    pub is_live: bool,
}

/// A file that pages load. Its address changes with its content, so that browsers may keep it.
pub struct Asset {
    pub name: &'static str,
    pub kind: AssetKind,
    pub content: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AssetKind {
    Style,
    Script,
    Image,
}

const STYLE: Asset = Asset {
    name: "console.css",
    kind: AssetKind::Style,
    content: concat!(
        include_str!("../assets/console.css"),
        include_str!("../assets/alerts.css"),
        include_str!("../assets/builder.css"),
        include_str!("../assets/notifications.css"),
        include_str!("../assets/rule.css"),
        include_str!("../assets/phone.css")
    ),
};
const ICON: Asset =
    Asset { name: "icon.svg", kind: AssetKind::Image, content: include_str!("../assets/icon.svg") };
const SCRIPTS: [Asset; 8] = [
    Asset { name: "console.js", kind: AssetKind::Script, content: include_str!("../assets/console.js") },
    Asset { name: "live.js", kind: AssetKind::Script, content: include_str!("../assets/live.js") },
    Asset { name: "editor.js", kind: AssetKind::Script, content: include_str!("../assets/editor.js") },
    Asset { name: "complete.js", kind: AssetKind::Script, content: include_str!("../assets/complete.js") },
    Asset { name: "banner.js", kind: AssetKind::Script, content: include_str!("../assets/banner.js") },
    Asset { name: "silence.js", kind: AssetKind::Script, content: include_str!("../assets/silence.js") },
    Asset { name: "trial.js", kind: AssetKind::Script, content: include_str!("../assets/trial.js") },
    Asset {
        name: "alertmanager.js",
        kind: AssetKind::Script,
        content: include_str!("../assets/alertmanager.js"),
    },
];

fn assets() -> impl Iterator<Item = &'static Asset> {
    [&STYLE, &ICON].into_iter().chain(&SCRIPTS)
}

/// A number for the content of all assets: FNV-1a.
const VERSION: u32 = {
    let mut hash = 0x811c_9dc5_u32;
    let mut file = 0;
    while file < SCRIPTS.len() + 2 {
        let content = match file {
            0 => STYLE.content,
            1 => ICON.content,
            _ => SCRIPTS[file - 2].content,
        };
        let bytes = content.as_bytes();

        let mut at = 0;
        while at < bytes.len() {
            hash = (hash ^ bytes[at] as u32).wrapping_mul(0x0100_0193);
            at += 1;
        }
        file += 1;
    }
    hash
};

/// The asset at an address, and whether the address is the current one.
pub fn asset(version: &str, name: &str) -> Option<(&'static Asset, bool)> {
    let asset = assets().find(|asset| asset.name == name)?;
    Some((asset, version == format!("{VERSION:08x}")))
}

fn address(asset: &Asset) -> String {
    format!("/console/assets/{VERSION:08x}/{}", asset.name)
}

/// A problem that every page shows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    pub is_critical: bool,
    pub text: String,
    /// The page with the details.
    pub page: &'static str,
}

/// One indicator, which names the first of the most serious problems and leads to its page.
pub fn banner(notices: &[Notice]) -> Html {
    let Some(worst) = notices.iter().min_by_key(|notice| !notice.is_critical) else { return html! {} };
    let others: Vec<&str> =
        notices.iter().filter(|notice| *notice != worst).map(|notice| &*notice.text).collect();
    let all = [&[&*worst.text], &others[..]].concat().join(". ");

    html! {
        a.indicator.critical[worst.is_critical] href=(worst.page) title=(shown(&all)) {
            b { (notices.len()) span.hidden { @if others.is_empty() { " problem:" } @else { " problems:" } } }
            span.what { (shown(&worst.text)) }
            span.hidden { @for text in others { ". " (shown(text)) } }
        }
    }
}

/// A page without a banner, for a reader who may not be logged in.
pub fn page(frame: &Frame<'_>, content: &Html) -> String {
    page_with_banner(frame, None, content)
}

pub fn page_with_banner(frame: &Frame<'_>, notices: Option<&[Notice]>, content: &Html) -> String {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (shown(frame.title)) " · Farad" }
                link rel="icon" href=(address(&ICON));
                link rel="stylesheet" href=(address(&STYLE));
                script type="module" src=(address(&SCRIPTS[0])) {}
            }
            body {
                a.skip href="#main" { "Skip to content" }
                header {
                    a.brand href="/console" { img src=(address(&ICON)) alt="" width="20" height="20"; "Farad" }
                    (navigation::sections(frame.place))
                    div #banner role="status" data-poll[notices.is_some()] { (banner(notices.unwrap_or_default())) }
                    @if let Some(user) = frame.user {
                        form.system[frame.place == Place::Cluster] method="post" action="/console/logout" {
                            span { (shown(user)) }
                            button { "Log out" }
                        }
                    }
                }
                (navigation::tabs(frame.place))
                main #main tabindex="-1" data-live[frame.is_live] { (content) }
            }
        }
    };
    page.into_string()
}

/// Links to the pages of a long list, by the parameter `page`, counted from 1.
pub fn pages(query: &crate::url::Query, path: &[&str], number: usize, total: usize, length: usize) -> Html {
    let last = total.div_ceil(length).max(1);
    let to = |number: usize| query.with("page", &number.to_string()).on(path);
    html! {
        @if last > 1 {
            nav.pages aria-label="Pages" {
                @if number > 1 { a rel="prev" href=(to(number - 1)) { "Previous" } }
                span { "Page " (number) " of " (last) }
                @if number < last { a rel="next" href=(to(number + 1)) { "Next" } }
            }
        }
    }
}

/// Links that choose among the values of a parameter, each with its name.
pub fn choices(query: &crate::url::Query, path: &[&str], parameter: &str, values: &[(&str, &str)]) -> Html {
    html! {
        span.segments {
            @for (value, name) in values {
                a href=(query.with(parameter, value).on(path))
                    aria-current=[(query.get(parameter) == *value).then_some("true")] { (shown(name)) }
            }
        }
    }
}

/// An error page.
pub fn failed(status: &str, text: &str) -> Html {
    html! {
        h1 { (shown(status)) }
        p.error role="alert" { (shown(text)) }
        p { a href="/console" { "Back to alerts" } }
    }
}

/// A notice for users with read-only access.
pub(crate) fn permission(may_change: bool) -> Html {
    html! {
        @if !may_change { p.notice { "Your user has read-only access." } }
    }
}
