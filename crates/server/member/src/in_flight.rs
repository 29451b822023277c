//! What members may have had in flight when they lost their duties. Every member keeps this for `clustered::late`.

use alerting::log::GroupKey;
use alerting::results::{Content, Outcome};
use catalog::{Catalog, Command, Duty, MemberId, MemberStatus};
use model::Time;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use tokio::sync::mpsc;
use tokio::time::Instant;

pub type Notifications = BTreeMap<GroupKey, Content>;

/// One loss of duties.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Loss {
    pub member: MemberId,
    /// The index of its command.
    index: u64,
}

struct Watched {
    notifications: Notifications,
    /// When the catalog last put a group in doubt for the member.
    doubted_at: BTreeMap<GroupKey, Instant>,
}

pub struct InFlightElsewhere {
    me: MemberId,
    by_loss: Mutex<BTreeMap<Loss, Watched>>,
    /// This channel gets one item when a member loses its duties, and its receiver never blocks.
    losses: OnceLock<mpsc::UnboundedSender<Loss>>,
}

impl InFlightElsewhere {
    pub fn new(me: MemberId) -> Self {
        InFlightElsewhere { me, by_loss: Mutex::default(), losses: OnceLock::new() }
    }

    /// The losses from now on in which something was in flight. The caller must [`Self::end`] each. There is one subscriber.
    pub fn subscribe(&self) -> mpsc::UnboundedReceiver<Loss> {
        let (sender, receiver) = mpsc::unbounded_channel();
        self.losses.get_or_init(|| sender);
        receiver
    }

    /// Call this before a command is applied, while a member that it relieves still owns its receivers.
    pub fn follow(&self, catalog: &Catalog, index: u64, command: &Command, now: Time) {
        match command {
            Command::SetMemberStatus { id, status: MemberStatus::Down, .. } => {
                self.begin(catalog, Loss { member: *id, index }, now);
            }
            Command::SetStalled { members } => {
                for &member in members.difference(catalog.stalled()) {
                    self.begin(catalog, Loss { member, index }, now);
                }
            }
            Command::RecordPlans { member, results, .. } => {
                let doubts = results.iter().filter(|result| matches!(result.outcome, Outcome::Uncertain(_)));
                let mut by_loss = self.by_loss.lock();
                for (_, watched) in by_loss.iter_mut().filter(|(loss, _)| loss.member == *member) {
                    watched
                        .doubted_at
                        .extend(doubts.clone().map(|doubt| (doubt.key.clone(), Instant::now())));
                }
            }
            _ => {}
        }
    }

    fn begin(&self, catalog: &Catalog, loss: Loss, now: Time) {
        let Some(losses) = self.losses.get().filter(|_| loss.member != self.me) else { return };
        let is_owned = |topic: &str| catalog.is_owner(loss.member, Duty::Topic(topic));
        let notifications = catalog.alerting().possibly_in_flight(now, is_owned);
        if !notifications.is_empty() {
            self.by_loss.lock().insert(loss, Watched { notifications, doubted_at: BTreeMap::new() });
            // The subscriber ends only with the member.
            let _ = losses.send(loss);
        }
    }

    pub fn groups(&self, loss: Loss) -> Vec<GroupKey> {
        let by_loss = self.by_loss.lock();
        by_loss.get(&loss).into_iter().flat_map(|watched| watched.notifications.keys().cloned()).collect()
    }

    /// The notifications that nobody has doubted since `since`.
    pub fn undoubted(&self, loss: Loss, since: Instant) -> Notifications {
        let by_loss = self.by_loss.lock();
        let Some(watched) = by_loss.get(&loss) else { return Notifications::new() };

        let mut notifications = watched.notifications.clone();
        notifications.retain(|key, _| watched.doubted_at.get(key).is_none_or(|doubted| *doubted < since));
        notifications
    }

    pub fn end(&self, loss: Loss) {
        self.by_loss.lock().remove(&loss);
    }
}
