//! Reads the keys of an integration. The method that reads a template decides what the fallback does with it.

use super::group::Group;
use super::setting::Setting;
use crate::markup::{Markup, text_to_html};
use reqwest::Url;
use routing::Section;
use routing::secrets::HIDDEN;
use std::sync::Arc;
use std::time::Duration;
use template::{Error, Library, MarkedText, Origin, Template};

pub(super) struct Settings<'a> {
    pub own: Section<'a>,
    pub global: &'a Section<'a>,
    pub library: &'a Arc<Library>,
    /// Templates that fail for it are reported.
    pub sample: Option<&'a Group<'a>>,
}

impl<'a> Settings<'a> {
    /// The settings of a nested section.
    pub fn with(&self, own: Section<'a>) -> Settings<'a> {
        Settings { own, ..*self }
    }

    /// A list of mappings.
    pub fn each<T: 'static>(&self, key: &str, read: impl Fn(&Settings<'_>) -> Setting<T>) -> Setting<Vec<T>> {
        Setting::all(self.own.sections(key).into_iter().map(|item| read(&self.with(item))).collect())
    }

    /// A setting, or else the one of `global`. `global` is empty if there is none.
    pub fn inherited(&self, key: &str, global: &str) -> Option<String> {
        self.own.filled(key).or_else(|| self.global.filled(global))
    }

    pub fn required(&self, key: &str, global: &str) -> String {
        self.inherited(key, global).unwrap_or_else(|| self.own.required(key))
    }

    /// Required if `default` is empty. The error does not quote it, because it may be a secret.
    pub fn url(&self, key: &str, global: &str, default: &str) -> String {
        let url = match default {
            "" => self.required(key, global),
            _ => self.inherited(key, global).unwrap_or_else(|| default.to_owned()),
        };

        if !url.is_empty() && url != HIDDEN && (!is_http_url(&url) || url.contains("{{")) {
            let (section, key) =
                if self.own.filled(key).is_some() { (&self.own, key) } else { (self.global, global) };
            section.report(&[key], "expected an http or https URL without templates");
        }
        url
    }

    /// For the key of a link, image or field. Alertmanager accepts some of these without it, and the entry is left out.
    pub fn warn_if_missing(&self, key: &str) {
        if self.own.filled(key).is_none() {
            self.own.warn(&[], format_args!("{key} is missing"));
        }
    }

    /// Warns if the service at `url` has ended, or is about to.
    pub fn warn_if_ended(&self, url: &str) {
        if let Some(warning) = crate::deprecation::of_url(url) {
            self.own.warn(&[], warning);
        }
    }

    /// In Go's or in Prometheus' notation. Zero counts as absent.
    pub fn duration(&self, key: &str) -> Option<Duration> {
        let duration = self.own.parsed(key, |text| {
            let whole = routing::duration(text).map(|nanos| Duration::from_nanos(nanos.unsigned_abs()));
            whole
                .or_else(|| config::parse_duration(text).ok())
                .ok_or_else(|| format!("{text:?} is not a duration such as 30s or 2.5s"))
        });
        duration.filter(|duration| !duration.is_zero())
    }

    pub fn switch(&self, key: &str) -> bool {
        self.own.flag(key).unwrap_or(false)
    }

    /// The setting, or a call of the definition `default`, or nothing.
    fn source(&self, key: &str, default: &str) -> String {
        let call = (!default.is_empty()).then(|| format!("{{{{ template {default:?} . }}}}"));
        self.own.text(key).or(call).unwrap_or_default()
    }

    /// A template that does not parse is an error of the file. One that fails for a notification yields `None`.
    fn compile<T: 'static>(
        &self,
        key: &str,
        source: &str,
        prepare: fn(Template) -> Template,
        render: fn(&Template, &Group<'_>) -> Result<T, Error>,
    ) -> Setting<Option<T>> {
        let parsed =
            Template::with_library(source, key, self.library).map_err(|error| self.own.report(&[key], error));
        let template = parsed.ok().map(prepare);
        if let Some((template, sample)) = template.as_ref().zip(self.sample)
            && let Err(error) = render(template, sample)
        {
            self.own.warn(&[key], error);
        }

        Setting::new(move |group| {
            let receiver = &*group.notification.receiver;
            let log = |error: &Error| tracing::warn!(receiver, err = %error, "a template has failed; sending the notification without its text");
            render(template.as_ref()?, group).inspect_err(log).ok()
        })
    }

    pub fn template(&self, key: &str, source: &str) -> Setting<Option<MarkedText>> {
        if !source.contains("{{") {
            return Setting::fixed(Some(MarkedText::new(Origin::Author, source)));
        }
        self.compile(key, source, |template| template, |template, group| group.data().render(template))
    }

    /// A setting that decides who is notified, or how urgently. The fallback keeps it.
    pub fn kept(&self, key: &str, default: &str) -> Setting<String> {
        self.rendered(key, &self.source(key, default))
    }

    /// [`Self::kept`] for a source that does not come from `key` alone.
    pub fn rendered(&self, key: &str, source: &str) -> Setting<String> {
        self.template(key, source).map(|text| text.unwrap_or_default().text().to_owned())
    }

    /// [`Self::kept`] for a key with a fixed set of values. `None` replaces any other, which the service would refuse.
    pub fn choice(&self, key: &str, allowed: &'static [&'static str]) -> Setting<Option<&'static str>> {
        let find = move |text: String| {
            allowed.iter().copied().find(|choice| choice.eq_ignore_ascii_case(text.trim()))
        };
        let source = self.source(key, "");
        if !source.is_empty() && !source.contains("{{") && find(source.clone()).is_none() {
            self.own
                .warn(&[key], format_args!("{source:?} is ignored: expected one of {}", allowed.join(", ")));
        }
        self.rendered(key, &source).map(find)
    }

    /// Text that the fallback leaves out.
    pub fn optional(&self, key: &str, default: &str) -> Setting<MarkedText> {
        self.template(key, &self.source(key, default)).map(Option::unwrap_or_default).unless_plain()
    }

    /// [`Self::optional`] for a field without markup.
    pub fn text(&self, key: &str, default: &str) -> Setting<String> {
        self.optional(key, default).text()
    }

    /// The main text, which the fallback replaces.
    pub fn body(&self, key: &str, default: &str) -> Setting<MarkedText> {
        let text = self.template(key, &self.source(key, default)).unless_plain();
        Setting::new(move |group| text.get(group).unwrap_or_else(|| group.plain_message()))
    }

    /// [`Self::body`] for a service that refuses an empty one.
    pub fn summary(&self, key: &str, default: &str, markup: Markup, chars_max: usize) -> Setting<String> {
        let body = self.body(key, default);
        Setting::new(move |group| {
            let text = Some(body.get(group)).filter(|text| !text.text().trim().is_empty());
            markup.escape(&text.unwrap_or_else(|| group.plain_message()), chars_max)
        })
    }

    /// [`Self::body`] as a page, whose values are escaped for their places in it.
    pub fn html(&self, key: &str, default: &str) -> Setting<String> {
        let render = |template: &Template, group: &Group<'_>| {
            let mut html = String::new();
            template.render(group.data(), &mut html).map(|()| html)
        };
        let html = self.compile(key, &self.source(key, default), Template::into_html, render).unless_plain();
        Setting::new(move |group| {
            html.get(group).unwrap_or_else(|| text_to_html(group.plain_message().text()))
        })
    }

    /// A mapping whose values are templates. Those that render empty are left out.
    pub fn pairs(&self, key: &str) -> Setting<Vec<(String, String)>> {
        let pairs = self.with(self.own.section(key));
        let pair = |name: &'a str| {
            let owned = name.to_owned();
            pairs.kept(name, "").map(move |value| (owned.clone(), value))
        };
        Setting::all(pairs.own.keys().map(pair).collect()).filter(|(_, value)| !value.is_empty())
    }
}

pub(super) fn is_http_url(url: &str) -> bool {
    Url::parse(url).is_ok_and(|url| ["http", "https"].contains(&url.scheme()))
}
