//! Finds groups in which one series keeps ending the alert, or the pending period, of another. This is only a diagnosis: it
//! is not saved, and no event depends on it.

use model::{Row, TagSet, Value};

/// A series has to raise the level again this often. Series that replace each other do not.
const ROUNDS_MIN: u8 = 3;

/// The name of the row that [`Conflict::row`] makes.
pub const CONFLICT: &str = "conflict";

#[derive(Debug)]
pub(super) struct Conflict {
    /// The series for which a condition holds.
    raising: TagSet,
    /// The last other series for which none does.
    lowering: Option<TagSet>,
    is_lowered: bool,
    rounds: u8,
}

impl Conflict {
    /// Adds a point of a group that is not calm.
    pub fn observe(conflict: &mut Option<Box<Conflict>>, series: &TagSet, holds: bool) {
        match conflict {
            None if holds => {
                let raising = series.clone();
                *conflict =
                    Some(Box::new(Conflict { raising, lowering: None, is_lowered: false, rounds: 0 }));
            }
            Some(known) if known.raising == *series && holds => {
                known.rounds = known.rounds.saturating_add(std::mem::take(&mut known.is_lowered).into());
            }
            Some(known) if known.raising == *series => *conflict = None,
            Some(known) if !holds => {
                known.lowering = Some(series.clone());
                known.is_lowered = true;
            }
            _ => {}
        }
    }

    /// A row with the tags of the raising series, and a column for each tag in which the other one differs. `None` if the
    /// conditions read such a tag: the script then means its series to have opposite levels.
    pub fn row(&self, is_read: impl Fn(&str) -> bool) -> Option<Row> {
        if self.rounds < ROUNDS_MIN {
            return None;
        }
        let other = self.lowering.as_ref()?;
        let differing: Vec<_> =
            other.iter().filter(|(tag, value)| self.raising.get(tag) != Some(value)).collect();
        if differing.is_empty() || differing.iter().any(|(tag, _)| is_read(tag)) {
            return None;
        }

        Some(Row {
            name: CONFLICT.into(),
            tags: self.raising.clone(),
            columns: differing.iter().map(|(tag, _)| (*tag).into()).collect(),
            values: vec![differing.iter().map(|(_, value)| Some(Value::str(value))).collect()],
        })
    }
}
