//! The measurements of scenarios, and their tables.

use serde_json::{Value, json};
use std::fmt::Write;
use std::time::Duration;

/// A fault or a repair, and what it cost.
#[derive(Clone, Debug)]
pub struct Mark {
    pub what: String,
    /// Longest time without an acknowledged write, until the next mark.
    pub gap: Duration,
    /// The most that `gap` should be.
    pub goal: Option<Duration>,
}

impl Mark {
    pub fn missed(&self) -> bool {
        self.goal.is_some_and(|goal| self.gap > goal)
    }
}

#[derive(Clone, Debug, Default)]
pub struct Statistics {
    /// Acknowledged points.
    pub points: u64,
    /// Writes that may have been accepted more than once.
    pub doubtful: u64,
    /// Points that were accepted more than once.
    pub duplicates: u64,
    /// Differences that the duplicates explain.
    pub excused: usize,
    /// Different events.
    pub events: usize,
    /// Deliveries that repeat another one under its key.
    pub repeats: u64,
    /// Faults and repairs.
    pub marks: Vec<Mark>,
}

impl Statistics {
    /// For the runner, which reads them from the scenario's process.
    pub fn to_json(&self) -> Value {
        let milliseconds = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let mark = |mark: &Mark| {
            let gap = milliseconds(mark.gap);
            let goal = mark.goal.map(milliseconds);
            json!({"what": mark.what, "gap": gap, "goal": goal})
        };

        json!({
            "points": self.points, "doubtful": self.doubtful, "duplicates": self.duplicates,
            "excused": self.excused, "events": self.events, "repeats": self.repeats,
            "marks": self.marks.iter().map(mark).collect::<Vec<_>>(),
        })
    }

    /// Missing statistics count as zero.
    pub fn from_json(value: &Value) -> Statistics {
        let number = |name: &str| value[name].as_u64().unwrap_or(0);
        let mark = |mark: &Value| Mark {
            what: mark["what"].as_str().unwrap_or_default().to_owned(),
            gap: Duration::from_millis(mark["gap"].as_u64().unwrap_or(0)),
            goal: mark["goal"].as_u64().map(Duration::from_millis),
        };

        Statistics {
            points: number("points"),
            doubtful: number("doubtful"),
            duplicates: number("duplicates"),
            excused: number("excused") as usize,
            events: number("events") as usize,
            repeats: number("repeats"),
            marks: value["marks"].as_array().into_iter().flatten().map(mark).collect(),
        }
    }
}

#[derive(Clone, Debug)]
pub struct Row {
    pub name: String,
    /// `ok`, `FAILED`, `skipped`.
    pub result: String,
    pub seconds: f64,
    pub statistics: Statistics,
}

/// Two Markdown tables: scenarios, and what each fault cost.
pub fn tables(rows: &[Row]) -> String {
    let mut text = String::from(
        "| scenario | result | seconds | points acknowledged | doubtful writes | points taken twice | events | repeats by key | longest without progress |\n|---|---|---|---|---|---|---|---|---|\n",
    );
    for Row { name, result, seconds, statistics } in rows {
        let longest = statistics.marks.iter().map(|mark| mark.gap).max().unwrap_or_default().as_secs_f64();
        let Statistics { points, doubtful, duplicates, events, repeats, .. } = statistics;
        // Writing to a string cannot fail.
        let _ = writeln!(
            text,
            "| {name} | {result} | {seconds:.0} | {points} | {doubtful} | {duplicates} | {events} | {repeats} | {longest:.2} s |"
        );
    }

    text.push_str("\n| scenario | what was done | longest without progress | goal |\n|---|---|---|---|\n");
    for Row { name, statistics, .. } in rows {
        for mark in &statistics.marks {
            let goal = match mark.goal {
                Some(goal) if mark.missed() => format!("{:.1} s, MISSED", goal.as_secs_f64()),
                Some(goal) => format!("{:.1} s", goal.as_secs_f64()),
                None => "–".to_owned(),
            };
            let _ = writeln!(text, "| {name} | {} | {:.2} s | {goal} |", mark.what, mark.gap.as_secs_f64());
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statistics_survive_a_json_round_trip() {
        let goal = Some(Duration::from_secs(3));
        let mark = Mark { what: "kill".to_owned(), gap: Duration::from_millis(3200), goal };
        let statistics = Statistics { points: 7, repeats: 2, marks: vec![mark], ..Statistics::default() };
        let read = Statistics::from_json(&statistics.to_json());
        assert_eq!((read.points, read.repeats, read.marks.len()), (7, 2, 1));
        let row = Row { name: "x".to_owned(), result: "ok".to_owned(), seconds: 1.0, statistics: read };
        let text = tables(&[row]);
        assert!(text.contains("| x | ok | 1 | 7 | 0 | 0 | 0 | 2 | 3.20 s |"), "{text}");
        assert!(text.contains("| x | kill | 3.20 s | 3.0 s, MISSED |"), "{text}");
    }
}
