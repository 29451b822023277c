//! The pages of the console, made of plain data. The crate `console-routes` gathers the data and serves the pages.
//!
//! A page is HTML that reads well without JavaScript. If it has `data-live`, `assets/live.js` updates the content from
//! the page's own address. User-supplied strings pass through [`text::shown`] and maud, so they are never interpreted as
//! markup.

pub mod alert;
pub mod alerts;
pub mod chart;
pub mod cluster;
pub mod editor;
pub mod frame;
pub mod graph;
pub mod history;
pub mod host;
mod limit;
pub mod login;
mod navigation;
pub mod node;
pub mod noisy;
pub mod receivers;
pub mod routing;
pub mod rule;
pub mod rule_group;
pub mod setup;
pub mod silences;
pub mod start;
pub mod tables;
pub mod targets;
pub mod task;
pub mod tasks;
pub mod template;
pub mod text;
pub mod threshold;
mod timeline;
pub mod trial;
pub mod url;
pub mod variable;
pub mod why;

pub use frame::{Asset, Frame, asset, page};
pub use maud::Html;
pub use navigation::Place;
