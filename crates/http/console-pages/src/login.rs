//! The login and logout pages.

use crate::text::shown;
use maud::{Html, html};

#[derive(Default)]
pub struct Login<'a> {
    /// The page to which a successful login leads.
    pub back: &'a str,
    /// The name of a failed attempt.
    pub name: &'a str,
    pub problem: Option<&'a str>,
    /// An OpenID Connect provider is configured.
    pub has_sso: bool,
}

pub fn form(&Login { back, name, problem, has_sso }: &Login<'_>) -> Html {
    html! {
        h1 { "Log in" }
        @if let Some(problem) = problem { p.error role="alert" { (shown(problem)) } }
        @if has_sso {
            // A link, because the content security policy does not let a form redirect to the provider.
            p { a.button.primary href=(crate::url::page(&["login", "sso"], &[("back", back)])) { "Log in with single sign-on" } }
            p.meta { "Or use a local account:" }
        }
        form.box.narrow method="post" action="/console/login" {
            input type="hidden" name="back" value=(back);
            label {
                "Name"
                input name="name" value=(name) autocomplete="username" autocapitalize="none" required
                    autofocus[name.is_empty() && !has_sso];
            }
            label {
                "Password"
                input name="password" type="password" autocomplete="current-password" required autofocus[!name.is_empty()];
            }
            button.primary[!has_sso] { "Log in" }
        }
    }
}

/// Farad has no session for a user whom a proxy names with each request.
pub fn log_out_at_proxy() -> Html {
    html! {
        h1 { "You are still logged in" }
        p { "Your organization's proxy logs you in to Farad. To end the session, log out of that proxy or its identity provider." }
        p { a href="/console" { "Back to alerts" } }
    }
}

/// The response to a form whose session has ended. The browser still has the previous page with the input.
pub fn logged_out() -> Html {
    html! {
        h1 { "You are logged out" }
        p.error role="alert" { "Nothing was changed." }
        p {
            "Your input is still on the previous page. "
            a href="/console/login" target="_blank" { "Log in in a new tab" }
            ", go back to that page with your browser's Back button, and submit it again."
        }
    }
}
