//! Points in transit to a recording, as line protocol.

use model::{Name, SeriesTable, SourceRun, TagSet, Time, Value};
use pipeline::lines;
use serde::{Deserialize, Serialize};

/// Maximum bytes of text in one message. The last line may exceed it.
const TEXT_BYTES_MAX: usize = 1 << 20;

/// A batch of points for one database and retention policy.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Points {
    pub db: Name,
    pub rp: Name,
    text: Vec<u8>,
    /// The end offset of each line. Strings may contain newlines.
    ends: Vec<u32>,
}

impl Points {
    pub fn lines(&self) -> impl Iterator<Item = &[u8]> {
        let mut from = 0;
        self.ends.iter().map(move |&end| {
            let line = &self.text[from..end as usize];
            from = end as usize;
            line.strip_suffix(b"\n").unwrap_or(line)
        })
    }

    pub fn len(&self) -> u64 {
        self.ends.len() as u64
    }

    /// Adds a point. Returns false if line protocol cannot represent it.
    pub fn push<'v>(
        &mut self,
        name: &str,
        tags: &TagSet,
        fields: impl Iterator<Item = (&'v Name, Value)>,
        time: Time,
    ) -> bool {
        let before = self.text.len();
        let is_put = lines::put(&mut self.text, name, tags, fields, time).is_ok();
        if is_put {
            self.ends.push(self.text.len() as u32);
        } else {
            self.text.truncate(before);
        }
        is_put
    }

    fn is_full(&self) -> bool {
        self.text.len() >= TEXT_BYTES_MAX
    }
}

/// Ordinal, run and row of all points, in the order of the write.
pub fn in_order(runs: &[SourceRun]) -> Vec<(u32, usize, usize)> {
    let rows = |(run, source): (usize, &SourceRun)| {
        source.ordinals.iter().enumerate().map(move |(row, ordinal)| (*ordinal, run, row)).collect::<Vec<_>>()
    };
    let mut order: Vec<_> = runs.iter().enumerate().flat_map(rows).collect();
    order.sort_unstable();
    order
}

/// The points of a write, in its order. Also returns the number of those that cannot be recorded.
pub fn of_write(runs: &[SourceRun], series: &SeriesTable) -> (Vec<Points>, u64) {
    let Some(first) = runs.first() else { return (Vec::new(), 0) };
    let new_part =
        || Points { db: first.origin.db.clone(), rp: first.origin.rp.clone(), ..Points::default() };
    let mut parts = vec![new_part()];
    let mut missed = 0;
    for (_, run, row) in in_order(runs) {
        let run = &runs[run];
        let fields = run.fields.iter().filter_map(|(name, column)| Some((name, column.get(row)?)));

        // A write that began before this recording may refer to another recording's series.
        let known =
            series.since(run.series[row]).first().filter(|known| known.origin.name == run.origin.name);
        if parts.last().is_some_and(Points::is_full) {
            parts.push(new_part());
        }

        let part = parts.last_mut().expect("there is one");
        let is_put =
            known.is_some_and(|known| part.push(&run.origin.name, &known.tags, fields, run.times[row]));
        missed += u64::from(!is_put);
    }
    (parts, missed)
}
