//! Puts what was expected beside what came.

use super::file::Of;
use super::test::List;
use crate::Fact;
use crate::fact::after;
use model::Time;

/// Facts that are looked ahead for a partner.
const AHEAD: usize = 1000;

/// Characters of a column.
const CELL_MAX: usize = 64;

/// Rows without a difference that are shown around the others.
const CONTEXT: usize = 2;

/// Differences that are shown.
const DIFFERENCES_MAX: usize = 50;

/// Indexes of an expected fact and of one that came. Both are there if the two fit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Row {
    pub expected: Option<usize>,
    pub came: Option<usize>,
}

impl Row {
    pub fn fits(&self) -> bool {
        self.expected.is_some() && self.came.is_some()
    }
}

/// Finds the facts that fit, in their order.
pub(super) fn align(expected: &[Fact], came: &[Fact]) -> Vec<Row> {
    let mut rows = Vec::new();
    let mut at = 0;
    let mut to = 0;
    while at < expected.len() || to < came.len() {
        let of_expected = expected
            .get(at)
            .and_then(|wanted| came[to..].iter().take(AHEAD).position(|other| wanted.fits(other)));
        let of_came = came
            .get(to)
            .and_then(|other| expected[at..].iter().take(AHEAD).position(|wanted| wanted.fits(other)));

        let (one, other) = match (of_expected, of_came) {
            (Some(0), _) => (true, true),
            // The partner that is nearer stays one.
            (Some(skipped), Some(left_out)) => (left_out < skipped, left_out >= skipped),
            (Some(_), None) => (false, true),
            (None, Some(_)) => (true, false),
            (None, None) => {
                let is_earlier = match (expected.get(at), came.get(to)) {
                    (Some(wanted), Some(other)) => wanted.time.is_none_or(|time| Some(time) <= other.time),
                    (wanted, _) => wanted.is_some(),
                };
                (is_earlier, !is_earlier)
            }
        };
        rows.push(Row { expected: one.then_some(at), came: other.then_some(to) });
        at += usize::from(one);
        to += usize::from(other);
    }
    rows
}

struct Line {
    time: String,
    expected: String,
    came: String,
    fits: bool,
}

impl List {
    /// The differences as a table on the time line.
    pub(super) fn show(&self, start: Time) -> String {
        let name = match &self.of {
            Of::Events => "events".to_owned(),
            Of::Changes => "changes".to_owned(),
            Of::Deliveries => "deliveries".to_owned(),
            Of::Results(node) => format!("results of {node}"),
            Of::Written(place) => format!("written to {place}"),
        };

        let (lines, not_shown) = self.lines(start);
        let head = Line { time: name, expected: "expected".into(), came: "actual".into(), fits: true };
        let width = |cell: fn(&Line) -> &String| {
            lines.iter().chain([&head]).map(|line| cell(line).chars().count()).max().unwrap_or_default()
        };
        let times = width(|line| &line.time);
        let left = width(|line| &line.expected);

        let row = |line: &Line| {
            let mark = if line.fits { ' ' } else { '!' };
            let text = format!("  {mark} {:<times$}  {:<left$}  {}", line.time, line.expected, line.came);
            text.trim_end().to_owned() + "\n"
        };

        let is_near = |at: usize| {
            let near = at.saturating_sub(CONTEXT)..(at + CONTEXT + 1).min(lines.len());
            lines[near].iter().any(|line| !line.fits)
        };
        let mut text = row(&head);
        let mut alike = 0;

        for (at, line) in lines.iter().enumerate() {
            if is_near(at) {
                text += &left_out(&mut alike);
                text += &row(line);
            } else {
                alike += 1;
            }
        }

        text += &left_out(&mut alike);
        if not_shown > 0 {
            text += &format!("    … {not_shown} more are not shown\n");
        }
        text
    }

    /// The lines up to the last difference that is shown, and the number of rows behind it.
    fn lines(&self, start: Time) -> (Vec<Line>, usize) {
        let mut lines: Vec<Line> = Vec::new();
        let mut differences: usize = 0;
        let mut rows = self.rows.iter().copied().peekable();
        while differences < DIFFERENCES_MAX
            && let Some(mut row) = rows.next()
        {
            let fits = row.fits();
            differences += usize::from(!fits);
            let time = |row: &Row| {
                let wanted = row.expected.and_then(|at| self.expected[at].time);
                wanted.or_else(|| row.came.and_then(|at| self.came[at].time))
            };

            // Something else than what was expected at the same time.
            let is_other = |next: &Row| {
                !fits
                    && !next.fits()
                    && next.expected.is_some() != row.expected.is_some()
                    && time(next) == time(&row)
            };

            if let Some(next) = rows.next_if(is_other) {
                row = Row { expected: row.expected.or(next.expected), came: row.came.or(next.came) };
            }

            let expected = row.expected.map(|at| cell(&self.expected[at].to_string())).unwrap_or_default();
            let came =
                row.came.map(|at| cell(&self.came[at].like(&self.expected).to_string())).unwrap_or_default();
            let (expected, came) = clip(expected, came);
            let time = time(&row).map(|time| after(start, time)).unwrap_or_default();
            lines.push(Line { time, expected, came, fits });
        }
        (lines, rows.count())
    }
}

fn left_out(alike: &mut usize) -> String {
    match std::mem::take(alike) {
        0 => String::new(),
        1 => "    … one more is as expected\n".to_owned(),
        count => format!("    … {count} more are as expected\n"),
    }
}

/// A text in one line, which cannot change what else a terminal shows.
fn cell(text: &str) -> String {
    let shown =
        |char: char| if char.is_control() { char.escape_default().to_string() } else { char.to_string() };
    text.chars().map(shown).collect()
}

/// Cuts long texts so that their first difference can be seen.
fn clip(expected: String, came: String) -> (String, String) {
    let same = expected.chars().zip(came.chars()).take_while(|(one, other)| one == other).count();
    let from = if expected.is_empty() || came.is_empty() { 0 } else { same.saturating_sub(CELL_MAX / 2) };
    let cut = |text: String| {
        let count = text.chars().count();
        if count <= CELL_MAX {
            return text;
        }
        let from = from.min(count - CELL_MAX);
        let begin = if from > 0 { "…" } else { "" };
        let end = if from + CELL_MAX < count { "…" } else { "" };
        format!("{begin}{}{end}", text.chars().skip(from).take(CELL_MAX).collect::<String>())
    };
    (cut(expected), cut(came))
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Value;

    fn facts(text: &str) -> Vec<Fact> {
        let fact = |word: &str| {
            let (time, id) = word.split_at(1);
            let id = ("id".to_owned(), Value::str(id));
            Fact { time: time.parse::<i64>().ok().map(|time| time * 1_000_000_000), values: [id].into() }
        };
        text.split_whitespace().map(fact).collect()
    }

    fn shown(expected: &str, came: &str) -> String {
        let expected = facts(expected);
        let came = facts(came);
        List { of: Of::Events, rows: align(&expected, &came), expected, came }.show(0)
    }

    #[test]
    fn differences_stand_side_by_side() {
        let table = "    events  expected  actual
  ! 1s      a
    2s      b         b
  ! 3s      c         x
  ! 4s                d
    5s      e         e
";
        assert_eq!(shown("1a 2b 3c 5e", "2b 3x 4d 5e"), table);

        let alike = shown("1a 2a 3a 4a 5a", "1a 2a 3a 4a");
        assert!(alike.contains("… 2 more are as expected\n") && alike.ends_with("! 5s      a\n"), "{alike}");

        let many = shown("", &"1a ".repeat(DIFFERENCES_MAX + 7));
        assert!(many.ends_with("    … 7 more are not shown\n"), "{many}");
    }

    #[test]
    fn long_texts_show_where_they_differ() {
        let long = |end: &str| format!("{}{end}", "x".repeat(200));
        let (expected, came) = clip(long("a"), long("b"));
        assert!(expected.ends_with('a') && came.ends_with('b') && came.chars().count() <= CELL_MAX + 2);
    }
}
