//! The pages of the console, made of plain data. The crate `api_console` gathers the data and serves the pages.
//!
//! A page is HTML that reads well without JavaScript. Where it says `data-live`, `assets/live.js` keeps the content up
//! to date: the page's own address sends the new content. Texts of users go through [`text::shown`] and maud, so that
//! they are texts whatever is in them.

pub mod alert;
pub mod alerts;
pub mod chart;
pub mod cluster;
pub mod editor;
pub mod frame;
pub mod graph;
pub mod history;
mod limit;
pub mod login;
pub mod node;
pub mod noisy;
pub mod receivers;
pub mod routing;
pub mod rule;
pub mod setup;
pub mod silences;
pub mod start;
pub mod tables;
pub mod targets;
pub mod task;
pub mod tasks;
pub mod template;
pub mod text;
pub mod trial;
pub mod url;
pub mod variable;
pub mod why;

pub use frame::{Asset, Frame, Place, asset, page};
pub use maud::Markup;
