//! The alerts in the routing tree and their groups. A group is flushed `group_wait` after its first alert, and then at every
//! `group_interval`. A flush computes the notification from the current state, so holds need no bookkeeping.

use super::*;

/// A group that was scheduled by a clock this far ahead is flushed immediately.
const SKEW_MAX: i64 = 60_000_000_000;

/// Memory of an entry beside its labels and annotations, including the indexes.
const TRACKED_BYTES: usize = 320;

/// An alert with one set of labels. A change of level usually changes the labels, so one id can have several, of which at
/// most one is firing. A resolved one stays until all its groups are flushed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tracked {
    pub alert: Alert,
    /// For inhibition by alert nodes.
    pub category: Name,
    pub memberships: Vec<Membership>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    pub group: u64,
    /// The group's last notification had the alert as firing.
    pub listed: bool,
    /// Some notification had it as firing, so the receiver needs its recovery.
    pub open: bool,
    /// A new tree sends the alert elsewhere. The group gets only its recovery.
    retired: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    pub receiver: Name,
    /// Alertmanager's `groupKey`.
    pub key: String,
    labels: TagSet,
    pub timing: Timing,
    /// The next flush.
    pub due: Time,
    pub was_flushed: bool,
}

impl Group {
    /// The earliest time at which `due` can have been set.
    fn scheduled_at(&self) -> Time {
        self.due.saturating_sub(self.timing.wait.max(self.timing.interval))
    }
}

/// What its topic says about an alert.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    Firing,
    /// Silenced, acknowledged or the like.
    Held,
    /// The topic no longer has it as firing.
    Over,
}

#[derive(Debug)]
pub struct Flush {
    pub notification: Notification,
    /// A firing alert was not in the last notification.
    pub has_new: bool,
    /// There are recoveries that the receiver should get.
    pub has_resolved: bool,
    /// The group has no alerts left.
    pub is_last: bool,
    /// The time between reminders, in nanoseconds.
    pub repeat: i64,
    /// Alerts that were looked at.
    pub cost: usize,
}

/// What must be stored again.
#[derive(Clone, Debug, Default)]
pub struct Changed {
    pub alerts: BTreeSet<AlertKey>,
    pub groups: BTreeSet<u64>,
}

#[derive(Clone, Debug, Default)]
pub struct Dispatcher {
    routes: Option<Arc<Routes>>,
    alerts: BTreeMap<AlertKey, Vec<Tracked>>,
    groups: BTreeMap<u64, Group>,
    pub members: BTreeMap<u64, BTreeSet<AlertKey>>,
    schedule: BTreeSet<(Time, u64)>,
    scheduled_at: BTreeSet<(Time, u64)>,
    bytes: usize,
    sources: Sources,
    changed: Changed,
}

pub fn group_id(receiver: &str, key: &str) -> u64 {
    xxhash_rust::xxh3::xxh3_64_with_seed(key.as_bytes(), xxhash_rust::xxh3::xxh3_64(receiver.as_bytes()))
}

impl Dispatcher {
    pub fn routes(&self) -> Option<&Arc<Routes>> {
        self.routes.as_ref()
    }

    pub fn alerts(&self) -> &BTreeMap<AlertKey, Vec<Tracked>> {
        &self.alerts
    }

    pub fn groups(&self) -> &BTreeMap<u64, Group> {
        &self.groups
    }

    pub fn firing(&self, key: &AlertKey) -> Option<&Tracked> {
        self.alerts.get(key)?.iter().find(|one| one.alert.ends.is_none())
    }

    /// The time and id of the next flush.
    pub fn next(&self, now: Time) -> Option<(Time, u64)> {
        let skewed = self.scheduled_at.last().filter(|(at, _)| *at > now.saturating_add(SKEW_MAX));
        skewed.map(|(_, id)| (now, *id)).or(self.schedule.first().copied())
    }

    /// Estimates the memory of the alerts.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn take_changed(&mut self) -> Changed {
        take(&mut self.changed)
    }

    /// Takes a stored tree. It, the groups and the alerts may be loaded in any order.
    pub fn load_routes(&mut self, routes: Option<Arc<Routes>>) {
        self.sources = Sources::default();
        let rules = routes.as_ref().map_or(&[][..], |routes| &routes.inhibit_rules);
        for one in self.alerts.values().flatten().filter(|one| one.alert.ends.is_none()) {
            self.sources.count(rules, &one.alert.labels, 1);
        }
        self.routes = routes;
    }

    pub fn load_group(&mut self, id: u64, group: Group) {
        self.schedule.insert((group.due, id));
        self.scheduled_at.insert((group.scheduled_at(), id));
        self.groups.insert(id, group);
    }

    pub fn load_alert(&mut self, key: &AlertKey, tracked: Vec<Tracked>) {
        self.index(key, &tracked, true);
        self.alerts.insert(key.clone(), tracked);
    }

    fn index(&mut self, key: &AlertKey, tracked: &[Tracked], is_added: bool) {
        for one in tracked {
            let pairs = one.alert.labels.iter().chain(one.alert.annotations.iter());
            let bytes = TRACKED_BYTES + pairs.map(|(name, value)| name.len() + value.len()).sum::<usize>();
            self.bytes = if is_added { self.bytes + bytes } else { self.bytes - bytes };
            if let Some(routes) = self.routes.as_ref().filter(|_| one.alert.ends.is_none()) {
                self.sources.count(&routes.inhibit_rules, &one.alert.labels, if is_added { 1 } else { -1 });
            }
            for id in one.memberships.iter().map(|membership| &membership.group) {
                let members = self.members.entry(*id).or_default();
                let _ = if is_added { members.insert(key.clone()) } else { members.remove(key) };
                if members.is_empty() {
                    self.members.remove(id);
                }
            }
        }
    }

    /// Changes the entries of an alert, and drops those that are in no group.
    fn edit(&mut self, key: &AlertKey, change: impl FnOnce(&mut Vec<Tracked>)) {
        let before = self.alerts.get(key).map_or_default(Vec::as_slice);
        let mut after = before.to_vec();
        change(&mut after);
        after.retain(|one| !one.memberships.is_empty());
        if after != before {
            let before = self.alerts.remove(key).unwrap_or_default();
            self.index(key, &before, false);
            self.changed.alerts.insert(key.clone());
            if !after.is_empty() {
                after.shrink_to_fit();
                self.load_alert(key, after);
            }
        }
    }

    fn put_group(&mut self, id: u64, group: Option<Group>) {
        if self.groups.get(&id) != group.as_ref() {
            if let Some(before) = self.groups.remove(&id) {
                self.schedule.remove(&(before.due, id));
                self.scheduled_at.remove(&(before.scheduled_at(), id));
            }
            self.changed.groups.insert(id);
            group.into_iter().for_each(|group| self.load_group(id, group));
        }
    }

    /// Creates or updates the groups for an alert that has waited since `since`, and returns their ids.
    fn open_groups(&mut self, labels: &TagSet, since: Time, now: Time) -> Vec<u64> {
        let (routes, mut ids) = (self.routes.clone(), Vec::new());
        for route in routes.iter().flat_map(|routes| routes.root.route(labels)) {
            let (labels, key) = route.group(labels);
            let (id, timing) = (group_id(&route.receiver, &key), route.timing.clone());
            if ids.contains(&id) {
                continue;
            }
            let first =
                if since.saturating_add(timing.wait) < now { now } else { now.saturating_add(timing.wait) };
            let (due, was_flushed) = match self.groups.get(&id) {
                Some(group) if group.was_flushed => {
                    (group.due.min(now.saturating_add(timing.interval)), true)
                }
                Some(group) => (group.due.min(first), false),
                None => (first, false),
            };
            self.put_group(
                id,
                Some(Group { receiver: route.receiver.clone(), key, labels, timing, due, was_flushed }),
            );
            ids.push(id);
        }
        ids
    }

    /// Replaces the tree, and routes the firing alerts again. Groups with the same key and receiver continue.
    pub fn set_routes(&mut self, routes: Option<Arc<Routes>>, now: Time) {
        self.load_routes(routes.clone());
        let is_gone = |group: &Group| {
            routes.as_ref().is_none_or(|routes| !routes.receivers.contains_key(&group.receiver))
        };
        let gone: BTreeSet<u64> =
            self.groups.iter().filter(|(_, group)| is_gone(group)).map(|(id, _)| *id).collect();
        gone.iter().for_each(|id| self.put_group(*id, None));
        // A group that only awaits its recoveries keeps the timing of the old tree.
        let is_defined = |name: &Name| routes.as_ref().is_some_and(|routes| routes.has_interval(name));
        for (id, mut group) in self.groups.clone() {
            group.timing.muted_in.retain(is_defined);
            group.timing.active_in.retain(is_defined);
            self.put_group(id, Some(group));
        }
        for key in self.alerts.keys().cloned().collect::<Vec<_>>() {
            let labels = self.firing(&key).map(|one| one.alert.labels.clone());
            let ids = labels.map_or_default(|labels| self.open_groups(&labels, now, now));
            self.edit(&key, |all| {
                for one in all {
                    one.memberships.retain(|membership| !gone.contains(&membership.group));
                    if one.alert.ends.is_none() {
                        one.join(&ids);
                    }
                }
            });
        }
    }

    /// Adds a firing alert, or updates it. A group whose `group_wait` has passed since `since` is flushed immediately.
    pub fn fire(&mut self, key: &AlertKey, mut alert: Alert, category: &Name, since: Time, now: Time) {
        // An alert that was routed without its event has its id as its name.
        let is_unnamed = |alert: &Alert| alert.labels.get("alertname") == Some(&key.1);
        let is_same =
            |known: &Alert| known.level == alert.level && (!is_unnamed(known) || is_unnamed(&alert));
        if let Some(known) = self.firing(key).filter(|known| is_same(&known.alert)) {
            // Tags outside of a task's grouping may change with each point.
            alert.labels = known.alert.labels.clone();
            return self.edit(key, |all| {
                let one = Tracked::of(all, &alert, category);
                one.alert.annotations = alert.annotations.clone();
                if !category.is_empty() {
                    one.category = category.clone();
                }
            });
        }
        let ids = self.open_groups(&alert.labels, since, now);
        self.resolve(key, now);
        self.edit(key, |all| {
            let one = Tracked::of(all, &alert, category);
            one.alert = alert;
            one.join(&ids);
        });
    }

    pub fn resolve(&mut self, key: &AlertKey, time: Time) {
        self.edit(key, |all| all.iter_mut().for_each(|one| one.alert.ends = one.alert.ends.or(Some(time))));
    }

    /// Removes a firing alert without a recovery.
    pub fn forget(&mut self, key: &AlertKey) {
        self.edit(key, |all| all.retain(|one| one.alert.ends.is_some()));
    }

    /// Computes a group's notification, and schedules its next flush. `intervals` are the current time intervals.
    /// Recoveries wait while `is_merging`, because backfilled points may revive their alerts.
    pub fn flush(
        &mut self,
        id: u64,
        (now, intervals, is_merging): (Time, &[Name], bool),
        standing: impl Fn(&AlertKey, &Tracked) -> Standing,
    ) -> Option<Flush> {
        let group = self.groups.get(&id)?.clone();
        let members: Vec<AlertKey> = self.members.get(&id).into_iter().flatten().cloned().collect();
        for key in &members {
            if self.firing(key).is_some_and(|one| standing(key, one) == Standing::Over) {
                self.resolve(key, now);
            }
        }
        let is_muted = group.timing.is_muted(intervals);
        let rules = self.routes.as_ref().map_or(&[][..], |routes| &routes.inhibit_rules);
        let (mut alerts, mut ended) = (Vec::new(), BTreeSet::new());
        let (mut has_new, mut has_open, mut has_ended) = (false, false, false);
        for key in &members {
            let is_held = |one: &Tracked| {
                standing(key, one) == Standing::Held || self.sources.inhibit(rules, &one.alert.labels)
            };
            // The end of the previous level would look like a recovery.
            let hides_new_level =
                self.firing(key).is_some_and(|one| one.membership(id).is_some() && is_held(one));
            for one in self.alerts.get(key).into_iter().flatten() {
                let Some(membership) = one.membership(id) else { continue };
                let is_held = is_muted || membership.retired || is_held(one);
                let is_firing = one.alert.ends.is_none();
                if !is_firing && (is_merging || (is_muted || hides_new_level) && membership.open) {
                    continue;
                }
                if !is_held || !is_firing && membership.open {
                    alerts.push((key.clone(), one.alert.clone()));
                    has_new |= is_firing && !membership.listed;
                    has_open |= membership.open;
                    has_ended |= !is_firing;
                }
                if !is_firing {
                    ended.insert((key.clone(), one.alert.labels.clone()));
                }
            }
        }
        for (key, labels) in ended {
            self.edit(&key, |all| {
                all.iter_mut().filter(|one| one.alert.labels == labels).for_each(|one| {
                    one.memberships.retain(|membership| membership.group != id);
                });
            });
        }
        let is_last = !self.members.contains_key(&id);
        let due = now.saturating_add(group.timing.interval);
        self.put_group(id, (!is_last).then(|| Group { due, was_flushed: true, ..group.clone() }));
        let Group { receiver, key, labels, timing, .. } = group;
        let notification = Notification {
            receiver,
            key,
            labels,
            alerts: ordered(&alerts),
            time: now,
            ..Notification::default()
        };
        let has_resolved = has_ended && (has_open || has_new);
        Some(Flush {
            notification,
            has_new,
            has_resolved,
            is_last,
            repeat: timing.repeat,
            cost: members.len(),
        })
    }

    /// Records that a notification is the last one of its group.
    pub fn notified(&mut self, notification: &Notification) {
        let id = group_id(&notification.receiver, &notification.key);
        // By id, because a notification lists an alert once even if several topics have it.
        let is_firing: BTreeMap<(&Name, &TagSet), bool> = notification
            .alerts
            .iter()
            .map(|((_, id), alert)| ((id, &alert.labels), alert.ends.is_none()))
            .collect();
        for key in self.members.get(&id).cloned().unwrap_or_default() {
            self.edit(&key, |all| {
                for Tracked { alert, memberships, .. } in all {
                    let is_firing = is_firing.get(&(&key.1, &alert.labels)).copied();
                    if let Some(membership) = memberships.iter_mut().find(|one| one.group == id) {
                        membership.listed = is_firing == Some(true);
                        membership.open = is_firing.unwrap_or(membership.open);
                    }
                }
            });
        }
    }

    /// Records a notification that an isolated member has made. Its alerts count as resolved unless they fire here too.
    pub fn adopt(&mut self, notification: &Notification) {
        let (id, time) = (group_id(&notification.receiver, &notification.key), notification.time);
        for (key, alert) in notification.alerts.iter().filter(|(_, alert)| alert.ends.is_none()) {
            if self.open_groups(&alert.labels, time, time).contains(&id) {
                let resolved = Alert { ends: Some(time), ..alert.clone() };
                self.edit(key, |all| Tracked::of(all, &resolved, &Name::default()).add(id));
            }
        }
        self.notified(notification);
    }
}

/// Sorts alerts, and lists those that several topics have only once.
fn ordered(alerts: &[(AlertKey, Alert)]) -> Vec<(AlertKey, Alert)> {
    let unique: BTreeMap<_, _> = alerts.iter().map(|one| ((one.1.order(), &one.0.1), one)).collect();
    unique.into_values().cloned().collect()
}

impl Tracked {
    /// The entry with the labels of `alert`. Adds it if there is none.
    fn of<'a>(all: &'a mut Vec<Tracked>, alert: &Alert, category: &Name) -> &'a mut Tracked {
        let at = all.iter().position(|one| one.alert.labels == alert.labels).unwrap_or_else(|| {
            all.push(Tracked { alert: alert.clone(), category: category.clone(), memberships: Vec::new() });
            all.len() - 1
        });
        &mut all[at]
    }

    /// Makes these its groups. It stays in others only for the recovery that they need.
    fn join(&mut self, ids: &[u64]) {
        self.memberships.retain_mut(|membership| {
            membership.retired = !ids.contains(&membership.group);
            membership.open || !membership.retired
        });
        ids.iter().for_each(|id| self.add(*id));
    }

    pub fn membership(&self, group: u64) -> Option<&Membership> {
        self.memberships.iter().find(|membership| membership.group == group)
    }

    fn add(&mut self, group: u64) {
        if self.membership(group).is_none() {
            self.memberships.push(Membership { group, ..Membership::default() });
        }
    }
}
