//! A setting that is compiled once, and has a value for each notification.

use super::group::Group;
use crate::markup::Markup;
use template::MarkedText;

/// Combines settings into one whose value is a struct. Fields that are not listed have their defaults.
macro_rules! setting {
    ($type:ident { $($field:ident: $setting:expr),* $(,)? }) => {{
        $(let $field = $setting;)*
        #[allow(clippy::needless_update, reason = "some uses list all fields")]
        let combined = $crate::alertmanager::setting::Setting::new(move |group| $type { $($field: $field.get(group),)* ..Default::default() });
        combined
    }};
}

/// Longer than any service accepts.
pub(super) const CHARS_MAX: usize = 40_000;

pub(super) struct Setting<T>(Box<dyn Fn(&Group<'_>) -> T + Send + Sync>);

impl<T: 'static> Setting<T> {
    pub fn new(value: impl Fn(&Group<'_>) -> T + Send + Sync + 'static) -> Setting<T> {
        Setting(Box::new(value))
    }

    pub fn fixed(value: T) -> Setting<T>
    where
        T: Clone + Send + Sync,
    {
        Setting::new(move |_| value.clone())
    }

    /// One setting whose value is the list of these.
    pub fn all(items: Vec<Setting<T>>) -> Setting<Vec<T>> {
        Setting::new(move |group| items.iter().map(|item| item.get(group)).collect())
    }

    pub fn get(&self, group: &Group<'_>) -> T {
        (self.0)(group)
    }

    pub fn map<U: 'static>(self, change: impl Fn(T) -> U + Send + Sync + 'static) -> Setting<U> {
        Setting::new(move |group| change(self.get(group)))
    }

    /// For a field that Alertmanager does not send: it has a value only for the alerts of tasks.
    pub fn for_tasks(self) -> Setting<T>
    where
        T: Default,
    {
        Setting::new(move |group| if group.has_task_alerts() { self.get(group) } else { T::default() })
    }

    /// Omits the setting from the fallback.
    pub fn unless_plain(self) -> Setting<T>
    where
        T: Default,
    {
        Setting::new(move |group| if group.is_plain() { T::default() } else { self.get(group) })
    }
}

impl<T: 'static> Setting<Vec<T>> {
    /// Leaves out the items that lack what their service requires.
    pub fn filter(self, is_complete: fn(&T) -> bool) -> Setting<Vec<T>> {
        self.map(move |items| items.into_iter().filter(is_complete).collect())
    }
}

impl Setting<MarkedText> {
    pub fn escaped(self, markup: Markup, chars_max: usize) -> Setting<String> {
        self.map(move |text| markup.escape(&text, chars_max))
    }

    /// For a field without markup.
    pub fn text(self) -> Setting<String> {
        self.escaped(Markup::Plain, CHARS_MAX)
    }
}

impl Setting<String> {
    pub fn if_filled(self) -> Setting<Option<String>> {
        self.map(|text| Some(text).filter(|text| !text.is_empty()))
    }
}
