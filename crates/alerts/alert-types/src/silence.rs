//! Silences: while one is active, handlers are not notified of the alerts that it matches.

mod zone;

pub use zone::Zone;

use crate::labels::{Labels, Matcher};
use crate::{DefinitionError, Table};
use model::units::DAY;
use model::{Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex, PoisonError};

pub const SILENCES_MAX: usize = 1000;

/// Bytes of the matchers of all silences, compiled patterns included.
pub const MATCHER_BYTES_MAX: usize = 16 << 20;

/// Silences of an earlier version that are refused now, after which no more are compiled. Each can take half a second,
/// and a server must start.
const UNREADABLE_MAX: usize = 10;

/// Alerts whose silences are remembered.
const MATCHED_MAX: usize = 100_000;

/// Expired silences stay visible for 5 days.
const EXPIRED_KEPT: i64 = 5 * DAY;

pub const MATCHERS_MAX: usize = 100;
const AUTHOR_BYTES_MAX: usize = 200;
pub const COMMENT_BYTES_MAX: usize = 10_000;

const VERSION_3_MATCHERS_MAX: usize = 20;

/// A silence as a user defines it. Times are nanoseconds since the Unix epoch.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SilenceSpec {
    pub id: Name,
    /// All of them must match. Such as `host=db1` or `level!=CRITICAL`.
    pub matchers: Vec<String>,
    pub start: Time,
    /// The end of the first window, which is the only one unless `every` is set.
    pub end: Time,
    /// Nanoseconds from the start of one window to the start of the next one; 0 for a single window.
    pub every: i64,
    /// The silence ends at this time, whatever windows are left.
    pub until: Time,
    pub author: String,
    pub comment: String,
    /// With a zone, `every` is whole days, and the windows keep their local times.
    pub zone: Option<Arc<Zone>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SilenceState {
    Active,
    /// A window is still to come.
    Pending,
    Expired,
}

impl SilenceState {
    pub fn name(self) -> &'static str {
        match self {
            SilenceState::Pending => "pending",
            SilenceState::Active => "active",
            SilenceState::Expired => "expired",
        }
    }
}

impl SilenceSpec {
    /// Bytes of its strings.
    pub fn bytes(&self) -> usize {
        self.matchers.iter().map(String::len).sum::<usize>() + self.author.len() + self.comment.len()
    }

    /// The end of the window that `now` is in.
    pub fn active_until(&self, now: Time) -> Option<Time> {
        let (start, end) = self.window(now);
        (start..end).contains(&now).then_some(end)
    }

    /// Start and end of the window that `now` is in, else of the next one, else of the last one.
    pub fn window(&self, now: Time) -> (Time, Time) {
        let number = self.last_begun(now);
        let window = self.nth_window(number);
        if now < window.1 || number == self.last_begun(self.until) {
            return window;
        }
        self.nth_window(number + 1)
    }

    /// The last time until `now` at which it was active.
    pub fn last_active(&self, now: Time) -> Option<Time> {
        let (start, end) = self.nth_window(self.last_begun(now));
        (start <= now && start < end).then_some(end.min(now))
    }

    fn nth_window(&self, number: i64) -> (Time, Time) {
        let past = self.every.saturating_mul(number);
        let advance = |time: Time| match &self.zone {
            Some(zone) => zone.advance(time, past),
            None => time.saturating_add(past),
        };
        let start = advance(self.start);
        let end = advance(self.end);

        // A window that clocks skip follows the gap.
        let end = if end > start { end } else { start.saturating_add(self.end.saturating_sub(self.start)) };
        (start, end.min(self.until))
    }

    /// The number of the last window that begins until `now`, or of the first one.
    fn last_begun(&self, now: Time) -> i64 {
        if self.every <= 0 {
            return 0;
        }

        // The last window starts before `until`.
        let now = now.min(self.until.saturating_sub(1));
        let number = now.saturating_sub(self.start).max(0) / self.every;
        if self.zone.is_none() {
            return number;
        }

        // Changes of the zone's offset move a window by at most a day.
        let begun = [number + 1, number].into_iter().find(|number| self.nth_window(*number).0 <= now);
        begun.unwrap_or((number - 1).max(0))
    }

    /// The end of the last window, or of the silence.
    pub fn over_at(&self) -> Time {
        if self.every > 0 { self.until } else { self.end.min(self.until) }
    }

    pub fn state(&self, now: Time) -> SilenceState {
        match self.active_until(now) {
            Some(_) => SilenceState::Active,
            None if now >= self.over_at() => SilenceState::Expired,
            None => SilenceState::Pending,
        }
    }
}

/// The size of a silence's compiled matchers depends on the release of a library. One member therefore measures it, and the command
/// and the record carry the result, so that all members and every replay agree.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub enum MatcherSize {
    /// Each member measures and checks the matchers itself, as in cluster version 5.
    #[default]
    Unmeasured,
    Bytes(usize),
    /// The silence is from an earlier release, and has been refused since. It matches nothing.
    Unusable,
}

/// A silence with its compiled matchers.
#[derive(Clone, Debug)]
pub struct Silence {
    pub spec: SilenceSpec,
    /// Empty if the silence is [unusable](MatcherSize::Unusable).
    matchers: Vec<Matcher>,
    /// What the matchers count against [`MATCHER_BYTES_MAX`].
    matcher_bytes: usize,
    /// False for a silence from before cluster version 4, which must match what it matched then.
    pub sees_derived_labels: bool,
}

impl Silence {
    pub fn new(spec: SilenceSpec) -> Result<Silence, DefinitionError> {
        Silence::with_size(spec, MatcherSize::Unmeasured)
    }

    /// Accepts the size that the member which proposed the silence has measured.
    pub fn with_size(spec: SilenceSpec, size: MatcherSize) -> Result<Silence, DefinitionError> {
        let wrong = |text: &str| Err(DefinitionError::Silence(text.to_owned()));
        crate::check_handler_id(&spec.id).map_err(|_| {
            DefinitionError::Silence(
                "a silence ID must contain only letters, digits, '-', '.' and '_'".into(),
            )
        })?;
        crate::check_new_name(&spec.id)?;

        if spec.matchers.len() > MATCHERS_MAX {
            return wrong(
                "a silence has at most 100 matchers: use a pattern such as host=~a|b, or several silences",
            );
        }

        if spec.author.len() > AUTHOR_BYTES_MAX || spec.comment.len() > COMMENT_BYTES_MAX {
            return wrong("the author is limited to 200 bytes and the comment to 10000");
        }
        if spec.end <= spec.start {
            return wrong("the silence ends before it starts: set a later end time");
        }
        if spec.every != 0 && spec.every < spec.end.saturating_sub(spec.start) {
            return wrong("the windows of the silence overlap: repeat it less often, or make it shorter");
        }
        if spec.zone.is_some() && (spec.every <= 0 || spec.every % DAY != 0) {
            return wrong("a silence with a time zone must repeat after whole days, such as 1d or 1w");
        }

        let parse = if size == MatcherSize::Unmeasured { Matcher::parse } else { Matcher::parse_committed };
        let matchers = spec.matchers.iter().map(|text| parse(text));
        let matchers = matchers.collect::<Result<Vec<Matcher>, DefinitionError>>()?;

        // Otherwise a mistyped tag would silence everything.
        if matchers.iter().all(Matcher::matches_empty) {
            return wrong(
                "the silence would match every alert: specify a topic, id, level or tag; id=~.+ if you mean all",
            );
        }

        let matcher_bytes = match size {
            MatcherSize::Bytes(bytes) => bytes,
            MatcherSize::Unmeasured | MatcherSize::Unusable => measure(&spec, &matchers),
        };
        Ok(Silence { spec, matchers, matcher_bytes, sees_derived_labels: true })
    }

    pub fn matcher_size(&self) -> MatcherSize {
        if self.matchers.is_empty() { MatcherSize::Unusable } else { MatcherSize::Bytes(self.matcher_bytes) }
    }

    fn has_version_3_matchers(&self) -> bool {
        self.matchers.len() <= VERSION_3_MATCHERS_MAX
            && !self.matchers.iter().any(|matcher| matcher.exceeds_version_3)
    }

    pub fn matchers(&self) -> &[Matcher] {
        &self.matchers
    }

    pub fn matches(&self, labels: &Labels<'_>) -> bool {
        let labels =
            if self.sees_derived_labels { labels } else { &Labels { task: "", severity: "", ..*labels } };
        !self.matchers.is_empty() && self.matchers.iter().all(|matcher| matcher.matches(labels))
    }
}

fn measure(spec: &SilenceSpec, matchers: &[Matcher]) -> usize {
    let sources = spec.matchers.iter().map(String::len);
    sources.chain(matchers.iter().map(Matcher::pattern_bytes)).sum()
}

#[derive(Clone, Debug, Default)]
pub struct Silences {
    by_id: Table<Name, Arc<Silence>>,
    matcher_bytes: usize,
    /// Silences that were loaded and could not be compiled.
    unreadable: usize,
    matched: MatchCache,
}

/// The ids of the silences that match an alert, at whatever time. Keys are hashes of the alert's labels.
#[derive(Debug, Default)]
struct MatchCache(Mutex<BTreeMap<[u64; 2], Arc<[Name]>>>);

impl Clone for MatchCache {
    /// A copy finds the silences again.
    fn clone(&self) -> MatchCache {
        MatchCache::default()
    }
}

impl MatchCache {
    fn get_or(&self, labels: &Labels<'_>, find: impl FnOnce() -> Arc<[Name]>) -> Arc<[Name]> {
        let key = [0, 1].map(|half: u8| {
            let mut hasher = DefaultHasher::new();
            (
                half,
                labels.topic,
                labels.id,
                labels.level as u8,
                labels.tags.as_bytes(),
                labels.task,
                labels.severity,
            )
                .hash(&mut hasher);
            hasher.finish()
        });

        let lock = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let known = lock().get(&key).cloned();
        known.unwrap_or_else(|| {
            let found = find();
            let mut matched = lock();
            if matched.len() >= MATCHED_MAX {
                matched.clear();
            }
            matched.insert(key, found.clone());
            found
        })
    }
}

impl Silences {
    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    pub fn take_changed(&mut self) -> impl Iterator<Item = Name> + use<> {
        self.by_id.take_changed()
    }

    /// Sorted by id.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Silence>> {
        self.by_id.values()
    }

    pub fn get(&self, id: &str) -> Option<&Arc<Silence>> {
        self.by_id.get(id)
    }

    pub fn put(&mut self, silence: Silence) {
        self.remove(&silence.spec.id);
        self.matcher_bytes += silence.matcher_bytes;
        self.by_id.insert(silence.spec.id.clone(), Arc::new(silence));
    }

    /// Puts a silence that was accepted before, perhaps by another version. One that is refused now matches nothing, and so
    /// does one without capacity for its patterns.
    pub fn load(&mut self, spec: SilenceSpec, sees_derived_labels: bool, size: MatcherSize) {
        let matcher_bytes = measure(&spec, &[]);
        let inert = Silence { spec, matchers: Vec::new(), matcher_bytes, sees_derived_labels };
        if size == MatcherSize::Unusable || self.unreadable >= UNREADABLE_MAX {
            return self.put(inert);
        }

        let is_usable = |silence: &Silence| {
            size != MatcherSize::Unmeasured
                || (sees_derived_labels || silence.has_version_3_matchers())
                    && self.check_capacity(silence).is_ok()
        };
        if let Some(silence) = Silence::with_size(inert.spec.clone(), size).ok().filter(is_usable) {
            self.put(Silence { sees_derived_labels, ..silence });
        } else {
            self.unreadable += 1;
            self.put(inert);
        }
    }

    /// Ends a silence.
    pub fn end(&mut self, id: &str, now: Time) {
        if let Some(silence) = self.by_id.get(id).cloned() {
            let spec = SilenceSpec { until: now, ..silence.spec.clone() };
            self.put(Silence { spec, ..Silence::clone(&silence) });
        }
    }

    pub fn remove(&mut self, id: &str) {
        self.matched = MatchCache::default();
        if let Some(silence) = self.by_id.remove(id) {
            self.matcher_bytes -= silence.matcher_bytes;
        }
    }

    /// The active, matching silence whose window lasts longest, and the end of that window.
    pub fn covering(&self, labels: &Labels<'_>, now: Time) -> Option<(&Name, Time)> {
        let active = self.matching(labels).into_iter();
        let active = active.filter_map(|silence| Some((&silence.spec.id, silence.spec.active_until(now)?)));
        active.max_by_key(|(_, end)| *end)
    }

    /// The last time until `now` at which a silence covered the alert, as far as that silence is still in the list.
    pub fn last_covered(&self, labels: &Labels<'_>, now: Time) -> Option<Time> {
        self.matching(labels).into_iter().filter_map(|silence| silence.spec.last_active(now)).max()
    }

    fn matching(&self, labels: &Labels<'_>) -> Vec<&Silence> {
        // A routed group leaves out its silenced alerts, and is not silenced itself.
        if self.is_empty() || crate::ReceiverKind::of(labels.topic).is_routed() {
            return Vec::new();
        }
        let matching = self.matched.get_or(labels, || {
            let matching = self.by_id.iter().filter(|(_, silence)| silence.matches(labels));
            matching.map(|(id, _)| id.clone()).collect()
        });
        matching.iter().filter_map(|id| self.by_id.get(id).map(|silence| &**silence)).collect()
    }

    /// Removes silences that expired long ago, and the oldest expired ones while there is no capacity for another.
    /// Returns their ids.
    pub fn prune(&mut self, now: Time, another: &Silence) -> Vec<Name> {
        let expired = self.by_id.values().map(|silence| &silence.spec);
        let expired = expired.filter(|spec| spec.state(now) == SilenceState::Expired);
        let mut expired: Vec<(Time, Name)> = expired.map(|spec| (spec.over_at(), spec.id.clone())).collect();
        expired.sort();

        let mut pruned = Vec::new();
        for (end, id) in expired {
            if now.saturating_sub(end) <= EXPIRED_KEPT && self.check_capacity(another).is_ok() {
                break;
            }
            self.remove(&id);
            pruned.push(id);
        }
        pruned
    }

    /// Fails if another silence would exceed a limit. One with the same id would be replaced.
    pub fn check_capacity(&self, another: &Silence) -> Result<(), DefinitionError> {
        let replaced = self.get(&another.spec.id);
        if replaced.is_none() && self.by_id.len() >= SILENCES_MAX {
            return Err(DefinitionError::Silence(format!(
                "there are {SILENCES_MAX} silences: end some of them"
            )));
        }

        let others = self.matcher_bytes - replaced.map_or(0, |silence| silence.matcher_bytes);
        if others + another.matcher_bytes > MATCHER_BYTES_MAX {
            return Err(DefinitionError::Silence(
                "the matchers of all silences are too large together: end some silences, or list values, such as host=~db1|db2"
                    .into(),
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use model::{Level, TagSet};

    pub(crate) fn spec(id: &str, matchers: &[&str], start: Time, end: Time) -> SilenceSpec {
        SilenceSpec {
            id: id.into(),
            matchers: matchers.iter().map(|text| (*text).to_owned()).collect(),
            start,
            end,
            every: 0,
            until: Time::MAX,
            author: String::new(),
            comment: String::new(),
            zone: None,
        }
    }

    #[test]
    fn windows() {
        let once = spec("s", &["a=b"], 10, 20);
        let again = SilenceSpec { every: 100, until: 315, ..once.clone() };
        for (silence, now, end, state) in [
            (&once, 9, None, "pending"),
            (&once, 10, Some(20), "active"),
            (&once, 19, Some(20), "active"),
            (&once, 20, None, "expired"),
            (&once, 110, None, "expired"),
            (&again, 20, None, "pending"),
            (&again, 110, Some(120), "active"),
            (&again, 219, Some(220), "active"),
            (&again, 312, Some(315), "active"),
            (&again, 315, None, "expired"),
        ] {
            assert_eq!((silence.active_until(now), silence.state(now).name()), (end, state), "{now}");
        }

        for (now, start) in [(0, 10), (19, 10), (20, 110), (220, 310), (1000, 310)] {
            assert_eq!(again.window(now).0, start, "{now}");
        }
        for (now, last) in [(9, None), (10, Some(10)), (15, Some(15)), (109, Some(20)), (1000, Some(315))] {
            assert_eq!(again.last_active(now), last, "{now}");
        }

        assert_eq!(SilenceSpec { until: 5, ..once.clone() }.last_active(30), None, "it never began");
        let ended = SilenceSpec { until: 15, ..once };
        assert_eq!((ended.state(14), ended.state(15)), (SilenceState::Active, SilenceState::Expired));
    }

    #[test]
    fn the_longest_silence_counts() {
        let mut silences = Silences::default();
        for (id, host, end) in [("a", "host=x", 20), ("b", "host=~x|y", 30), ("c", "host=z", 40)] {
            silences.put(Silence::new(spec(id, &[host], 10, end)).expect("valid"));
        }
        let tags = TagSet::new([("host", "x")]);
        let labels = Labels::new("t", "e", Level::Critical, &tags);
        assert_eq!(silences.covering(&labels, 10), Some((&"b".into(), 30)));
        assert_eq!(silences.covering(&labels, 30), None);
    }

    #[test]
    fn what_cannot_be_a_silence() {
        let many = vec!["a=b"; 101];
        let long = SilenceSpec { comment: "x".repeat(10_001), ..spec("s", &["a=b"], 1, 2) };
        let dense = SilenceSpec { every: 5, ..spec("s", &["a=b"], 0, 10) };
        for (spec, part) in [
            (spec("", &["a=b"], 1, 2), "silence ID"),
            (spec("s", &[], 1, 2), "every alert"),
            (spec("s", &["a!=b", "id=~.*"], 1, 2), "id=~.+"),
            (spec("s", &["a"], 1, 2), "matcher"),
            (spec("s", &many, 1, 2), "at most 100"),
            (spec("s", &["a=b"], 2, 2), "before it starts"),
            (long, "10000"),
            (dense, "overlap"),
        ] {
            let error = Silence::new(spec).expect_err(part).to_string();
            assert!(error.contains(part), "{error}");
        }

        for matchers in [&many[..21], &["a=~.*dev.*|.*test.*|.*staging.*|.*qa.*"]] {
            let spec = spec("s", matchers, 1, 2);
            assert!(!Silence::new(spec).expect("valid").has_version_3_matchers());
        }

        let mut silences = Silences::default();
        silences.load(spec("s", &["a"], 1, 3), true, MatcherSize::Unmeasured);
        let no_tags = TagSet::empty();
        let labels = Labels::new("t", "e", Level::Ok, &no_tags);
        assert_eq!(silences.covering(&labels, 2), None, "one that cannot be read silences nothing");
        assert!(silences.get("s").is_some(), "it stays visible");
    }

    #[test]
    fn old_silences_are_evicted() {
        let mut silences = Silences::default();
        let silence = |id: &str, end| Silence::new(spec(id, &["a=b"], 0, end)).expect("valid");
        for at in 0..SILENCES_MAX as i64 {
            silences.put(silence(&format!("s{at:04}"), at + 1));
        }

        let another = silence("another", 1);
        assert!(silences.check_capacity(&another).is_err() && silences.prune(0, &another).is_empty());
        assert!(silences.check_capacity(&silence("s0000", 1)).is_ok(), "it is replaced");
        assert_eq!(silences.prune(10, &another), ["s0000".into()], "only one is evicted");
        assert_eq!(silences.prune(EXPIRED_KEPT + 11, &another).len(), 9);
    }

    #[test]
    fn patterns_are_bounded_together() {
        let mut silences = Silences::default();
        // Each matcher has an automaton of its own.
        let large = |number: usize| {
            let matchers: Vec<String> =
                (0..20).map(|tag| format!("t{tag}=~{number:04}[ab]*a[ab]{{9}}")).collect();
            let matchers: Vec<&str> = matchers.iter().map(String::as_str).collect();
            Silence::new(spec(&format!("s{number:04}"), &matchers, 0, 10)).expect("valid")
        };

        let mut number = 0;
        let mut next = large(0);
        while silences.check_capacity(&next).is_ok() {
            silences.put(next);
            number += 1;
            next = large(number);
        }

        assert!((10..SILENCES_MAX).contains(&number), "{number}");
        assert!(silences.matcher_bytes <= MATCHER_BYTES_MAX);
        assert!(silences.check_capacity(&large(0)).is_ok(), "it is replaced");

        silences.load(next.spec.clone(), true, MatcherSize::Unmeasured);
        assert_eq!(silences.get(&format!("s{number:04}")).map(|silence| silence.matchers.len()), Some(0));

        silences.remove(&format!("s{number:04}"));
        assert_eq!(silences.prune(10, &next), ["s0000".into()], "expired ones are evicted");

        for number in 0..number {
            silences.remove(&format!("s{number:04}"));
        }
        assert_eq!(silences.matcher_bytes, 0);
    }

    #[test]
    fn changes_of_silences_count_for_known_alerts() {
        let mut silences = Silences::default();
        let tags = TagSet::new([("host", "x")]);
        let labels = Labels::new("t", "e", Level::Critical, &tags);
        for (matcher, expected) in [("host=y", None), ("host=x", Some(20)), ("host=z", None)] {
            silences.put(Silence::new(spec("s", &[matcher], 10, 20)).expect("valid"));
            for _ in 0..2 {
                assert_eq!(silences.covering(&labels, 10).map(|(_, end)| end), expected);
            }
            let other = Labels { level: Level::Ok, id: "other", ..labels };
            assert_eq!(silences.covering(&other, 10).map(|(_, end)| end), expected);
        }
    }

    #[test]
    fn a_measured_silence_is_accepted_and_counted_as_its_proposer_found() {
        let repeated = |count: usize| spec("s", &[&format!(r"host=~\pL{{{count}}}")], 0, 10);
        let too_large = (20..200).step_by(20).map(repeated).find(|spec| Silence::new(spec.clone()).is_err());
        let too_large = too_large.expect("a pattern exceeds the limit");

        let mut silences = Silences::default();
        silences.load(too_large, true, MatcherSize::Bytes(MATCHER_BYTES_MAX));
        assert_eq!(silences.get("s").expect("loaded").matcher_size(), MatcherSize::Bytes(MATCHER_BYTES_MAX));
        assert!(silences.check_capacity(&Silence::new(spec("t", &["a=b"], 0, 10)).expect("valid")).is_err());
    }
}
