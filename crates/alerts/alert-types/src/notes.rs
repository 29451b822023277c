//! The events in the life of an alert while it had one level. The changes of an occurrence and their notes
//! make up its timeline.

use crate::DropReason;
use model::{Name, Time};
use serde::{Deserialize, Serialize};

/// Notes of one change. Repeated deliveries share one, so only holds that come and go for weeks reach this.
pub const NOTES_MAX: usize = 64;

/// Bytes of an error or a comment that a note keeps.
const TEXT_BYTES_MAX: usize = 300;

/// The topic and ID of a handler. See [`crate::ReceiverKind`] for the integrations of the routing tree.
pub type Recipient = (Name, Name);

/// The notes of one change. Their times are those of the cluster's clock, not of events.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notes {
    /// When the change was committed.
    pub since: Time,
    /// The earliest first.
    all: Vec<Note>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Note {
    pub at: Time,
    /// The number of later occasions with this fact, and the time of the last one.
    pub repeats: Option<(u32, Time)>,
    pub fact: Fact,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fact {
    /// A route leads to this receiver. The durations are its `group_wait` and `group_interval`.
    Routed {
        receiver: Name,
        wait: i64,
        interval: i64,
        has_integrations: bool,
    },
    Delivered(Recipient),
    /// A trial has kept the notification from its receiver.
    Withheld(Recipient),
    /// An `aggregate` handler has put it in a summary.
    Summarized(Recipient),
    /// The integration takes no recoveries.
    Skipped(Recipient),
    /// With the latest error. The delivery is retried.
    Failed(Recipient, String),
    Dropped(Recipient, String),
    /// A hold has begun or, with `None`, ended for the recipients with this topic.
    Hold(Name, Option<HoldReason>),
    Acknowledged {
        author: String,
        comment: String,
    },
    Unacknowledged,
    /// The change is an escalated copy of an alert in another topic.
    Escalated,
    /// An isolated member had the alert too. Its notifications have no notes.
    Merged,
    /// The change is a recovery that is unlike others.
    Ended(Ending),
}

/// A hold with the details that may be gone when somebody reads it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HoldReason {
    Silenced {
        id: Name,
        matchers: String,
        author: String,
        comment: String,
    },
    /// By an alert node, in this category.
    Inhibited(Name),
    /// By a position in `inhibit_rules`, and the alert with this ID.
    InhibitedByRule {
        rule: usize,
        source: Name,
    },
    /// By these time intervals.
    Muted(Vec<Name>),
    Stopped,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ending {
    /// The alert's source has stopped reporting it.
    Expired,
    ByUser,
    SourceGone,
    /// The alert's rule sends no recoveries.
    Silent,
}

/// The beginning of an error or a comment, for a note.
pub fn clipped(text: &str) -> String {
    crate::clip(text, TEXT_BYTES_MAX).to_owned()
}

impl Fact {
    pub fn dropped(to: Recipient, reason: DropReason, error: &str) -> Fact {
        Fact::Dropped(to, clipped(if error.is_empty() { reason.name() } else { error }))
    }

    pub fn recipient(&self) -> Option<&Recipient> {
        use Fact::*;
        match self {
            Delivered(to) | Withheld(to) | Summarized(to) | Skipped(to) => Some(to),
            Failed(to, _) | Dropped(to, _) => Some(to),
            Routed { .. }
            | Hold(..)
            | Acknowledged { .. }
            | Unacknowledged
            | Escalated
            | Merged
            | Ended(_) => None,
        }
    }

    /// Whether it updates the note of an earlier fact instead of getting its own.
    fn updates(&self, earlier: &Fact) -> bool {
        let is_single = self.recipient().is_some() || matches!(self, Fact::Merged | Fact::Ended(_));
        is_single
            && std::mem::discriminant(self) == std::mem::discriminant(earlier)
            && self.recipient() == earlier.recipient()
    }

    fn bytes(&self) -> usize {
        match self {
            Fact::Failed(_, error) | Fact::Dropped(_, error) => error.len(),
            Fact::Acknowledged { author, comment } => author.len() + comment.len(),
            Fact::Hold(_, Some(HoldReason::Silenced { matchers, author, comment, .. })) => {
                matchers.len() + author.len() + comment.len()
            }
            _ => 0,
        }
    }
}

impl Note {
    /// How often it happened.
    pub fn count(&self) -> u32 {
        self.repeats.map_or(1, |(repeats, _)| repeats.saturating_add(1))
    }

    /// When it last happened.
    pub fn last(&self) -> Time {
        self.repeats.map_or(self.at, |(_, last)| last)
    }
}

impl Notes {
    pub fn new(since: Time) -> Notes {
        Notes { since, all: Vec::new() }
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Note> {
        self.all.iter()
    }

    pub fn facts(&self) -> impl DoubleEndedIterator<Item = &Fact> {
        self.all.iter().map(|note| &note.fact)
    }

    /// Whether further facts are left out.
    pub fn is_full(&self) -> bool {
        self.all.len() >= NOTES_MAX
    }

    /// The hold that was last noted for the recipients with a topic.
    pub fn hold(&self, topic: &str) -> Option<&HoldReason> {
        let last = self.facts().rev().find_map(|fact| match fact {
            Fact::Hold(other, reason) if **other == *topic => Some(reason),
            _ => None,
        });
        last?.as_ref()
    }

    pub(crate) fn add(&mut self, at: Time, fact: Fact) {
        if let Some(note) = self.all.iter_mut().find(|note| fact.updates(&note.fact)) {
            note.repeats = Some((note.count(), at));
            note.fact = fact;
        } else if !self.is_full() && !self.is_known(at, &fact) {
            self.all.reserve_exact(1);
            self.all.push(Note { at, repeats: None, fact });
        }
    }

    /// A command reaches a change through each of its topics, and two owners may report one hold.
    fn is_known(&self, at: Time, fact: &Fact) -> bool {
        match fact {
            Fact::Hold(topic, reason) => self.hold(topic) == reason.as_ref(),
            _ => self.all.last().is_some_and(|last| last.at == at && last.fact == *fact),
        }
    }

    /// The topics of its recipients.
    pub(crate) fn topics_mut(&mut self) -> impl Iterator<Item = &mut Name> {
        use Fact::*;
        self.all.iter_mut().filter_map(|note| match &mut note.fact {
            Delivered((topic, _)) | Withheld((topic, _)) | Summarized((topic, _)) | Skipped((topic, _)) => {
                Some(topic)
            }
            Failed((topic, _), _) | Dropped((topic, _), _) | Hold(topic, _) => Some(topic),
            Routed { .. } | Acknowledged { .. } | Unacknowledged | Escalated | Merged | Ended(_) => None,
        })
    }

    pub(crate) fn bytes(&self) -> usize {
        size_of_val(&self.all[..]) + self.facts().map(Fact::bytes).sum::<usize>()
    }
}
