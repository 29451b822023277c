//! The page that asks who somebody is.

use crate::text::shown;
use maud::{Markup, html};

/// `back` is the page to which a successful login leads.
pub fn login(back: &str, problem: Option<&str>) -> Markup {
    html! {
        h1 { "Log in" }
        form.box method="post" action="/console/login" {
            @if let Some(problem) = problem { p.error role="alert" { (shown(problem)) } }
            input type="hidden" name="back" value=(back);
            label { "Name" input name="name" autocomplete="username" required autofocus; }
            label { "Password" input name="password" type="password" autocomplete="current-password" required; }
            button { "Log in" }
        }
    }
}

/// Answers a form of somebody whose session is over. The browser still has the page with what was typed.
pub fn logged_out() -> Markup {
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
