//! The settings of an integration, rendered for one notification.

use crate::markup::Markup;
use crate::overlay::Overlay;
use crate::secrets::HIDDEN;
use crate::web::basic;
use http_client::Tls;
use reqwest::Url;
use reqwest::header::{HeaderName, HeaderValue};
use routing::templates::Data;
use routing::{Integration, Problem, Problems, Routes, Section};
use serde_json::Value;
use std::cell::Cell;
use template::{Error, Marked, Template};

/// Longer than any service accepts. The handlers shorten their own fields.
const TEXT_CHARS_MAX: usize = 40_000;

pub(super) struct Settings<'a> {
    pub own: Section<'a>,
    pub global: Section<'a>,
    routes: &'a Routes,
    data: &'a Data,
    warnings: Problems,
    /// A template has failed while it was rendered.
    pub has_failed: Cell<bool>,
}

impl<'a> Settings<'a> {
    pub fn new(
        routes: &'a Routes,
        integration: &Integration,
        data: &'a Data,
        errors: &'a Problems,
    ) -> Settings<'a> {
        let own = Section::new(routes.settings(integration), integration.path.clone(), errors);
        own.value("send_resolved");
        let global = Section::new(&routes.document["global"], vec!["global".to_owned()], errors);
        global.accept_all();
        Settings { own, global, routes, data, warnings: Problems::default(), has_failed: Cell::new(false) }
    }

    pub fn into_warnings(self) -> Vec<Problem> {
        self.warnings.into_inner()
    }

    pub fn warn(&self, key: &str, message: impl ToString) {
        let path = self.own.path().iter().cloned().chain([key.to_owned()]).collect();
        self.warnings.borrow_mut().push(Problem { path, message: message.to_string() });
    }

    /// A setting, or else the one of `global`. `global` is empty if there is none.
    pub fn inherited(&self, key: &str, global: &str) -> Option<String> {
        let filled = |text: &String| !text.is_empty();
        self.own.text(key).filter(filled).or_else(|| self.global.text(global).filter(filled))
    }

    pub fn required(&self, key: &str, global: &str) -> String {
        self.inherited(key, global).unwrap_or_else(|| self.own.required(key))
    }

    /// Required if `default` is empty. The error does not quote it, because it may be a secret.
    pub fn url(&self, key: &str, global: &str, default: &str) -> String {
        let url = if default.is_empty() {
            self.required(key, global)
        } else {
            self.inherited(key, global).unwrap_or_else(|| default.to_owned())
        };
        let is_valid = Url::parse(&url).is_ok_and(|url| ["http", "https"].contains(&url.scheme()))
            && !url.contains("{{");
        if !is_valid && !url.is_empty() && url != HIDDEN {
            self.own.report(&[key], "expected an http or https URL without templates");
        }
        url
    }

    /// A template that does not parse is an error of the file. One that fails for this notification renders nothing.
    fn with_template<T: Default>(
        &self,
        key: &str,
        source: &str,
        render: impl FnOnce(Template) -> Result<T, Error>,
    ) -> T {
        let parsed = Template::with_library(source, key, &self.routes.library)
            .map_err(|error| self.own.report(&[key], error));
        let rendered = parsed.ok().map(render).transpose().map_err(|error| {
            self.has_failed.set(true);
            self.warn(key, error);
        });
        rendered.ok().flatten().unwrap_or_default()
    }

    pub fn render(&self, key: &str, source: &str) -> Marked {
        self.with_template(key, source, |template| template.render_marked(self.data))
    }

    /// The setting, or a call of the definition `default`, or nothing.
    fn source(&self, key: &str, default: &str) -> String {
        let call = (!default.is_empty()).then(|| format!("{{{{ template {default:?} . }}}}"));
        self.own.text(key).or(call).unwrap_or_default()
    }

    pub fn marked(&self, key: &str, default: &str) -> Marked {
        self.render(key, &self.source(key, default))
    }

    pub fn text(&self, key: &str, default: &str) -> String {
        self.marked(key, default).text().to_owned()
    }

    pub fn html(&self, key: &str, default: &str) -> String {
        self.with_template(key, &self.source(key, default), |template| {
            let mut html = String::new();
            template.into_html().render(self.data, &mut html).map(|()| html)
        })
    }

    pub fn escaped(&self, key: &str, default: &str, markup: Markup) -> String {
        markup.escape(&self.marked(key, default), TEXT_CHARS_MAX)
    }

    /// A list or mapping with all its strings rendered. Null if it is absent.
    pub fn nested(&self, key: &str, markup: Markup) -> Value {
        self.own.value(key).map_or(Value::Null, |value| self.render_all(key, value, markup))
    }

    fn render_all(&self, key: &str, value: &Value, markup: Markup) -> Value {
        match value {
            Value::String(source) => markup.escape(&self.render(key, source), TEXT_CHARS_MAX).into(),
            Value::Array(items) => items.iter().map(|item| self.render_all(key, item, markup)).collect(),
            Value::Object(members) => {
                members.iter().map(|(name, one)| (name.clone(), self.render_all(key, one, markup))).collect()
            }
            other => other.clone(),
        }
    }

    /// The integration's `http_config`, or else the global one.
    pub fn http(&self) -> Overlay {
        let http = if self.own.value("http_config").is_some() { &self.own } else { &self.global }
            .section("http_config");
        let mut headers = Vec::new();
        let (login, authorization) = (http.section("basic_auth"), http.section("authorization"));
        let (user, password) = (login.text("username"), login.text("password").unwrap_or_default());
        let scheme = authorization.text("type").unwrap_or_else(|| "Bearer".to_owned());
        let token = authorization.text("credentials").or(http.text("bearer_token"));
        let credentials =
            user.map(|user| basic(&user, &password)).or(token.map(|token| format!("{scheme} {token}")));
        headers.extend(credentials.map(|value| ("Authorization".to_owned(), value)));
        let named = http.section("http_headers");
        for name in named.keys() {
            let header = named.section(name);
            let values = ["values", "secrets"].into_iter().filter_map(|key| header.texts(key)).flatten();
            headers.extend(values.map(|value| (name.to_owned(), value)));
        }
        for (name, value) in &headers {
            if HeaderName::from_bytes(name.as_bytes()).is_err()
                || HeaderValue::from_bytes(value.as_bytes()).is_err()
            {
                http.report(&[], format_args!("the header {name:?} has an invalid name or value"));
            }
        }
        for key in ["follow_redirects", "proxy_from_environment"] {
            if http.flag(key) == Some(false) {
                http.report(&[key], "only true is supported");
            }
        }
        // It only permits a protocol.
        http.flag("enable_http2");
        let files = http.section("tls_config");
        let [ca, cert, key, server_name] = ["ca_file", "cert_file", "key_file", "server_name"]
            .map(|key| files.text(key).unwrap_or_default());
        let insecure_skip_verify = files.flag("insecure_skip_verify").unwrap_or(false);
        let timeout = self
            .own
            .duration("timeout")
            .filter(|nanos| *nanos > 0)
            .map(|nanos| std::time::Duration::from_nanos(nanos.unsigned_abs()));
        Overlay {
            headers,
            timeout,
            tls: Some(Tls { ca, cert, key, insecure_skip_verify, server_name }),
            ..Overlay::default()
        }
    }
}
