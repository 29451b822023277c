//! Isolation and rejoining. An isolated member keeps a journal of the alerts that change in its copy of the catalog. When it
//! rejoins, the cluster merges that journal and the member's notification log, takes its points, and then reconciles.

use super::*;

#[derive(Clone, Debug, Default)]
pub struct Journal {
    /// The last command that an isolated member shares with its cluster. `None` in any other catalog.
    pub fork: Option<u64>,
    /// The index of the last change of each alert, and its latest event.
    pub alerts: BTreeMap<AlertKey, (u64, Arc<Event>)>,
}

impl Machine<'_> {
    /// Starts the journal, and raises the alert about the isolation. That alert ends in the merge, because the cluster
    /// does not have it.
    pub(crate) fn isolate(&mut self, member: &Name, terms: Terms<'_>) -> Outcome {
        self.journal.fork = Some(self.applied - 1);
        self.topics.rejoining.clear();
        let state = EventState {
            id: format!("isolated:member={member}"),
            message: format!("Farad member {member} is isolated from its cluster"),
            details: "It alerts only on the points that it receives itself. It raises no deadman alerts for groups that \
                      have not written to it since it became isolated. Run kapacitorctl status, and restore quorum."
                .to_owned(),
            time: terms.0,
            duration: 0,
            level: Level::Critical,
        };
        let tags = TagSet::new([("alertname", "isolated"), ("member", &**member)]);
        let event =
            Event { topics: vec![BUILT_IN.into()], ..received_event(state, Level::Ok, tags, Vec::new()) };
        self.publish_received([event].into_iter(), terms)
    }

    /// Ends the journal of a member that becomes a new cluster.
    pub(crate) fn end_isolation(&mut self) {
        let journal = take(&mut self.journal);
        for ((topic, id), (_, event)) in journal.alerts {
            if is_built_in(&event) && self.topics.level(&topic, &id) != Level::Ok {
                self.topics.unsettle(&topic, &event, |unsettled| unsettled.wakes.extend([Wake::NOW]));
                let (message, details) = (format!("{id} is OK"), String::new());
                self.set_event_state(
                    &topic,
                    &EventState { message, details, level: Level::Ok, ..event.state.clone() },
                );
            }
            self.prune_log(&topic, &id);
            self.dirty.insert(Key::Journal(topic, id));
        }
    }

    /// Enters a new event in the journal, if there is one.
    pub(crate) fn write_journal(&mut self, topic: &Name, event: &Arc<Event>) {
        if self.journal.fork.is_none() {
            return;
        }
        // The cluster makes the events of tasks again, from the points.
        let is_whole = event.identity.shard == NO_SHARD && event.via.is_empty();
        let event = if is_whole {
            alert_types::proposable(event)
        } else {
            Arc::new(alert_types::without_data(event))
        };
        let id: Name = event.state.id.as_str().into();
        self.dirty.insert(Key::Journal(topic.clone(), id.clone()));
        self.journal.alerts.insert((topic.clone(), id), (self.applied, event));
    }

    /// Notes that an event was passed on. A later event of the alert stays in the journal.
    pub(crate) fn touch_journal(&mut self, topic: &Name, event: &Arc<Event>) {
        if self.journal.fork.is_some() {
            let latest = self.journal.alerts.get(&(topic.clone(), event.state.id.as_str().into()));
            // Several deliveries from before the isolation may be pending.
            let is_later = |latest: &Event| {
                latest.identity.shard != event.identity.shard || latest.identity >= event.identity
            };
            let latest =
                latest.map(|(_, latest)| latest).filter(|latest| is_later(latest)).unwrap_or(event).clone();
            self.write_journal(topic, &latest);
        }
    }

    pub(crate) fn merge(&mut self, member: MemberId, fork: u64, alerts: &[Merged]) -> Outcome {
        self.topics.rejoining.insert(member, None);
        for Merged { topic, event, sent, deadline } in alerts {
            let topic = &self.renames.present_name(topic, fork);
            // Backfilled points reproduce the events of tasks, but not those that the catalog made itself.
            let Identity { shard, index, .. } = event.identity;
            let is_derived = shard == NO_SHARD && index > fork && !is_built_in(event);
            if !is_derived && self.topics.get(topic).is_none() {
                continue;
            }
            self.topics.unsettle(topic, event, |unsettled| unsettled.wakes.extend([Wake::Rejoined]));
            for sent in sent {
                self.merge_sent(topic, event, Sent { member, isolated: true, ..sent.clone() }, fork);
            }
            if is_derived {
                self.adopt(topic, event, *deadline);
            }
        }
        Outcome::Done
    }

    /// Merges a report that has only levels.
    pub(crate) fn merge_heard(&mut self, heard: &[(Name, Name, Heard)]) -> Outcome {
        for (topic, id, heard) in heard {
            self.merge(heard.member, u64::MAX, &[self.report_of_level(topic, id, heard.level, heard.time)]);
        }
        Outcome::Done
    }

    /// A report that all receivers of a topic have one level of an alert.
    pub fn report_of_level(&self, topic: &Name, id: &Name, level: Level, time: Time) -> Merged {
        let handlers = self.topics.get(topic).map_or_default(Topic::handlers);
        let receivers = handlers.iter().filter(|handler| matches!(handler.role, Role::Deliver));
        let sent = receivers.map(|handler| Sent::assumed(handler.spec.id.clone(), level, time)).collect();
        let message = format!("{id} is {level}");
        let state =
            EventState { id: id.to_string(), message, details: String::new(), time, duration: 0, level };
        let event = Arc::new(received_event(state, Level::Ok, TagSet::empty(), Vec::new()));
        Merged { topic: topic.clone(), event, sent, deadline: None }
    }

    /// Merges one log entry, and withdraws the pending deliveries that it supersedes.
    fn merge_sent(&mut self, name: &Name, event: &Arc<Event>, mut sent: Sent, fork: u64) {
        let id = event.state.id.as_str();
        let Some(topic) = self.topics.get(name) else { return };
        let Some(handler) = topic.handler(&sent.handler) else { return };
        // If two members have notified the receiver since the fork, their clocks do not tell which was last.
        let is_earlier = |ours: &Sent| ours.index <= fork || ours.member == sent.member && ours.at <= sent.at;
        let concurrent = topic.log.get(id, &sent.handler).filter(|ours| !is_earlier(ours));
        // A receiver that drops repeated idempotency keys may have dropped the last notification of either side, if events went
        // back in time or the sides have sent different sequences.
        let may_be_dropped = sent.time > event.state.time
            || concurrent.is_some_and(|ours| ours.level == sent.level && ours.history != sent.history);
        // Each side has grouped only the alerts that it saw, so a group is always computed again.
        let is_uncertain = may_be_dropped || is_group(handler);
        let may_be_pruned = topic.log.pruned > fork && topic.log.get(id, &sent.handler).is_none();
        let other = concurrent.map_or(if may_be_pruned { Level::Ok } else { sent.level }, |ours| ours.level);
        let time = concurrent.map_or(sent.time, |ours| ours.time.max(sent.time));
        let pending: Vec<Delivery> = self.outbox.pending(name, &sent.handler, id).collect();
        let last = pending.iter().rposition(|one| one.event.state.time <= sent.time);
        let (superseded, later) = pending.split_at(last.map_or(0, |last| last + 1));
        // One that is in flight is reported as late.
        superseded.iter().for_each(|delivery| self.outbox.withdraw(delivery.id));
        if later.is_empty() {
            self.topics.unsettle(name, event, |unsettled| {
                // Two other members may already disagree, and the log has only one of their entries.
                let [first, second] = unsettled.known.candidates(&sent.handler);
                let other =
                    if first == second { other } else { unsettled.known.of(&sent.handler, sent.level) };
                unsettled
                    .known
                    .set(&sent.handler, if is_uncertain { Known::UNCERTAIN } else { [sent.level, other] });
            });
        }
        (sent.time, sent.index) = (time, self.applied);
        self.record(name, id, sent);
    }

    /// Takes the state of a group, an escalation or a received alert, unless the topic has a later one.
    fn adopt(&mut self, name: &Name, event: &Arc<Event>, deadline: Option<Time>) {
        let id: Name = event.state.id.as_str().into();
        let ours = self.topics.get(name).and_then(|topic| topic.event(&id));
        if ours.is_some_and(|ours| ours.time >= event.state.time) {
            return;
        }
        self.topics.unsettle(name, event, |unsettled| unsettled.event = Some(event.clone()));
        self.set_event_state(name, &event.state);
        self.route_adopted(name, event);
        if self.topics.entry(name).set_tags(&id, &event.tags) {
            self.dirty.insert(Key::EventTags(name.clone(), id.clone()));
        }
        if **name == *RECEIVED {
            self.set_deadline(&id, deadline);
        }
    }

    /// The points of a member are processed, or it is given up on. Once no member is rejoining, the merged alerts are due.
    /// Those that feed groups and escalations go first, so that these are current when their own receivers are compared.
    pub(crate) fn end_rejoin(&mut self, member: MemberId, terms: Terms<'_>) -> Outcome {
        let mut published = Published::default();
        if self.topics.rejoining.remove(&member).is_none() || !self.topics.rejoining.is_empty() {
            return Outcome::Published(published);
        }
        let handlers = |name: &Name| self.topics.get(name).map_or_default(Topic::handlers);
        let feeds = |(topic, _): &&AlertKey| {
            handlers(topic)
                .iter()
                .any(|handler| is_group(handler) || matches!(handler.role, Role::Escalate(_)))
        };
        let feeding: Vec<AlertKey> =
            self.unsettled().waiting_for(&Wake::Rejoined).filter(feeds).cloned().collect();
        // The groups that an isolated member has sent do not wait for their interval.
        let mut groups = BTreeSet::new();
        for (name, id) in &feeding {
            let Some(topic) = self.topics.get(name) else { continue };
            let sent = topic.log.of(id).iter().filter(|sent| sent.isolated);
            let sent = sent.filter(|sent| topic.handler(&sent.handler).is_some_and(is_group));
            groups.extend(sent.map(|sent| (name.clone(), sent.handler.clone())));
        }
        feeding.iter().for_each(|alert| self.reconcile(alert, terms, &mut published));
        for (topic, handler) in groups {
            published.append(published_by(self.close_window(&topic, &handler, terms)));
        }
        Outcome::Published(published)
    }
}

fn is_built_in(event: &Event) -> bool {
    event.task.is_empty()
        && event.via.is_empty()
        && event.topics.first().is_some_and(|topic| **topic == *BUILT_IN)
}

fn is_group(handler: &Handler) -> bool {
    matches!(&handler.role, Role::Aggregate(aggregate) if aggregate.follows_alerts())
}
