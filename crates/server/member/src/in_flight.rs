//! What members may have had in flight when they lost their duties. Every member keeps this for `clustered::late`.

use alerting::log::GroupKey;
use alerting::results::{Content, Outcome};
use catalog::{Catalog, Command, Duty, MemberId, MemberStatus};
use model::Time;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use tokio::sync::mpsc;

pub type Notifications = BTreeMap<GroupKey, Content>;

/// One loss of duties.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Loss {
    pub member: MemberId,
    /// The index of its command.
    index: u64,
}

#[derive(Default)]
pub struct InFlightElsewhere {
    by_loss: Mutex<BTreeMap<Loss, Notifications>>,
    losses: OnceLock<mpsc::UnboundedSender<Loss>>,
}

impl InFlightElsewhere {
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
                // A notification that the catalog has in doubt needs no second correction.
                let doubts = results.iter().filter(|result| matches!(result.outcome, Outcome::Uncertain(_)));
                let mut by_loss = self.by_loss.lock();
                for (_, notifications) in by_loss.iter_mut().filter(|(loss, _)| loss.member == *member) {
                    for doubt in doubts.clone() {
                        notifications.remove(&doubt.key);
                    }
                }
            }
            _ => {}
        }
    }

    fn begin(&self, catalog: &Catalog, loss: Loss, now: Time) {
        let Some(losses) = self.losses.get() else { return };
        let is_owned = |topic: &str| catalog.is_owner(loss.member, Duty::Topic(topic));
        let notifications = catalog.alerting().possibly_in_flight(now, is_owned);
        if !notifications.is_empty() {
            self.by_loss.lock().insert(loss, notifications);
            // The subscriber ends only with the member.
            let _ = losses.send(loss);
        }
    }

    /// The notifications that nobody has doubted yet.
    pub fn get(&self, loss: Loss) -> Notifications {
        self.by_loss.lock().get(&loss).cloned().unwrap_or_default()
    }

    pub fn end(&self, loss: Loss) {
        self.by_loss.lock().remove(&loss);
    }
}
