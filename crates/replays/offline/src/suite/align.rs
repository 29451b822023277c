//! Aligns the expected facts with the actual ones, as a diff does.

use super::file::Subject;
use super::test::List;
use crate::Fact;
use crate::fact::after;
use model::Time;

/// How many facts ahead a match is searched for.
const AHEAD: usize = 1000;

/// Characters of a column.
const CELL_MAX: usize = 64;

/// Rows without a difference that are shown around the others.
const CONTEXT: usize = 2;

/// Differences that are shown.
const DIFFERENCES_MAX: usize = 50;

/// The indexes of an expected and an actual fact. Both are set if the two match.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Row {
    pub expected: Option<usize>,
    pub actual: Option<usize>,
}

impl Row {
    pub fn matches(&self) -> bool {
        self.expected.is_some() && self.actual.is_some()
    }
}

/// Pairs the matching facts, preserving their order.
pub(super) fn align(expected: &[Fact], actual: &[Fact]) -> Vec<Row> {
    let mut rows = Vec::new();
    let mut at = 0;
    let mut to = 0;
    while at < expected.len() || to < actual.len() {
        let of_expected = expected
            .get(at)
            .and_then(|wanted| actual[to..].iter().take(AHEAD).position(|other| wanted.matches(other)));
        let of_actual = actual
            .get(to)
            .and_then(|other| expected[at..].iter().take(AHEAD).position(|wanted| wanted.matches(other)));

        let (takes_expected, takes_actual) = match (of_expected, of_actual) {
            (Some(0), _) => (true, true),
            // Keep the nearer match.
            (Some(skipped), Some(left_out)) => (left_out < skipped, left_out >= skipped),
            (Some(_), None) => (false, true),
            (None, Some(_)) => (true, false),
            (None, None) => {
                let is_earlier = match (expected.get(at), actual.get(to)) {
                    (Some(wanted), Some(other)) => wanted.time.is_none_or(|time| Some(time) <= other.time),
                    (wanted, _) => wanted.is_some(),
                };
                (is_earlier, !is_earlier)
            }
        };
        rows.push(Row { expected: takes_expected.then_some(at), actual: takes_actual.then_some(to) });
        at += usize::from(takes_expected);
        to += usize::from(takes_actual);
    }
    rows
}

struct Line {
    time: String,
    expected: String,
    actual: String,
    matches: bool,
}

impl List {
    /// The differences as a table on the time line.
    pub(super) fn show(&self, start: Time) -> String {
        let name = match &self.subject {
            Subject::Events => "events".to_owned(),
            Subject::Changes => "changes".to_owned(),
            Subject::Deliveries => "deliveries".to_owned(),
            Subject::Results(node) => format!("results of {node}"),
            Subject::Written(place) => format!("written to {place}"),
        };

        let (lines, not_shown) = self.lines(start);
        let head = Line { time: name, expected: "expected".into(), actual: "actual".into(), matches: true };
        let width = |cell: fn(&Line) -> &String| {
            lines.iter().chain([&head]).map(|line| cell(line).chars().count()).max().unwrap_or_default()
        };
        let times = width(|line| &line.time);
        let left = width(|line| &line.expected);

        let row = |line: &Line| {
            let mark = if line.matches { ' ' } else { '!' };
            let text = format!("  {mark} {:<times$}  {:<left$}  {}", line.time, line.expected, line.actual);
            text.trim_end().to_owned() + "\n"
        };

        let is_near = |at: usize| {
            let near = at.saturating_sub(CONTEXT)..(at + CONTEXT + 1).min(lines.len());
            lines[near].iter().any(|line| !line.matches)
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

    /// The lines up to the last difference that is shown, and the number of rows after it.
    fn lines(&self, start: Time) -> (Vec<Line>, usize) {
        let mut lines: Vec<Line> = Vec::new();
        let mut differences: usize = 0;
        let mut rows = self.rows.iter().copied().peekable();
        while differences < DIFFERENCES_MAX
            && let Some(mut row) = rows.next()
        {
            let matches = row.matches();
            differences += usize::from(!matches);
            let time = |row: &Row| {
                let wanted = row.expected.and_then(|at| self.expected[at].time);
                wanted.or_else(|| row.actual.and_then(|at| self.actual[at].time))
            };

            // A missing and an unexpected fact with the same time share a line.
            let is_other = |next: &Row| {
                !matches
                    && !next.matches()
                    && next.expected.is_some() != row.expected.is_some()
                    && time(next) == time(&row)
            };

            if let Some(next) = rows.next_if(is_other) {
                row = Row { expected: row.expected.or(next.expected), actual: row.actual.or(next.actual) };
            }

            let expected = row.expected.map_or_default(|at| cell(&self.expected[at].to_string()));
            let actual =
                row.actual.map_or_default(|at| cell(&self.actual[at].like(&self.expected).to_string()));
            let (expected, actual) = clip(expected, actual);
            let time = time(&row).map_or_default(|time| after(start, time));
            lines.push(Line { time, expected, actual, matches });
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

/// Escapes control characters, so that a cell stays on one line and cannot control the terminal.
fn cell(text: &str) -> String {
    let shown =
        |char: char| if char.is_control() { char.escape_default().to_string() } else { char.to_string() };
    text.chars().map(shown).collect()
}

/// Truncates long strings around their first difference.
fn clip(expected: String, actual: String) -> (String, String) {
    let same = expected.chars().zip(actual.chars()).take_while(|(a, b)| a == b).count();
    let from = if expected.is_empty() || actual.is_empty() { 0 } else { same.saturating_sub(CELL_MAX / 2) };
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
    (cut(expected), cut(actual))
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

    fn shown(expected: &str, actual: &str) -> String {
        let expected = facts(expected);
        let actual = facts(actual);
        List { subject: Subject::Events, rows: align(&expected, &actual), expected, actual }.show(0)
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
    fn long_strings_show_where_they_differ() {
        let long = |end: &str| format!("{}{end}", "x".repeat(200));
        let (expected, actual) = clip(long("a"), long("b"));
        assert!(expected.ends_with('a') && actual.ends_with('b') && actual.chars().count() <= CELL_MAX + 2);
    }
}
