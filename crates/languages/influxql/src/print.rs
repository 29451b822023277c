//! Prints a tree with the parentheses that it needs. All names are in quotes, so none can be a keyword.

use crate::ast::{Expr, Field, Fill, Measurement, Name, Select, Source, TimeGrouping};
use std::fmt::{Display, Formatter, Result};
use tick::duration::format_influx;

/// Whole numbers below it are printed without a fraction, as people write them.
const WHOLE_MAX: f64 = 1e15;

/// Writes a name, whose quotes are `"`, or a string, whose quotes are `'`.
pub(crate) fn quote(text: &str, quote: char) -> String {
    let escaped = text.replace('\\', r"\\").replace('\n', r"\n").replace(quote, &format!("\\{quote}"));
    format!("{quote}{escaped}{quote}")
}

fn name(text: &str) -> String {
    quote(text, '"')
}

struct List<'a, T>(&'a [T]);

impl<T: Display> Display for List<'_, T> {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        for (index, item) in self.0.iter().enumerate() {
            let separator = if index == 0 { "" } else { ", " };
            write!(f, "{separator}{item}")?;
        }
        Ok(())
    }
}

impl Display for Select {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        write!(f, "{}", Head(self))?;
        if let Some(condition) = &self.condition {
            write!(f, " WHERE {condition}")?;
        }
        if let Some(time) = &self.group_by.time {
            write!(f, " GROUP BY {time}")?;
        }
        write!(f, "{}", Tail(self))
    }
}

/// The part of a statement before its condition.
pub(crate) struct Head<'a>(pub &'a Select);

impl Display for Head<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        write!(f, "SELECT {}", List(&self.0.fields))?;
        if let Some(target) = &self.0.into {
            write!(f, " INTO {target}")?;
        }
        write!(f, " FROM {}", List(&self.0.sources))
    }
}

/// The part of a statement after the time grouping.
pub(crate) struct Tail<'a>(pub &'a Select);

impl Display for Tail<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        let select = self.0;
        if !select.group_by.tags.is_empty() {
            let start = if select.group_by.time.is_some() { ", " } else { " GROUP BY " };
            write!(f, "{start}{}", List(&select.group_by.tags))?;
        }

        match select.fill {
            Fill::Null => {}
            Fill::None => f.write_str(" fill(none)")?,
            Fill::Previous => f.write_str(" fill(previous)")?,
            Fill::Linear => f.write_str(" fill(linear)")?,
            Fill::Number(value) if value.fract() == 0.0 && value.abs() < WHOLE_MAX => {
                write!(f, " fill({value:.0})")?;
            }
            Fill::Number(value) => write!(f, " fill({})", Expr::Float(value))?,
        }

        if select.descending {
            f.write_str(" ORDER BY time DESC")?;
        }

        let counts = [
            ("LIMIT", select.limit),
            ("OFFSET", select.offset),
            ("SLIMIT", select.series_limit),
            ("SOFFSET", select.series_offset),
        ];

        for (keyword, count) in counts.into_iter().filter(|(_, count)| *count > 0) {
            write!(f, " {keyword} {count}")?;
        }

        match &select.time_zone {
            Some(zone) => write!(f, " tz({})", quote(zone, '\'')),
            None => Ok(()),
        }
    }
}

impl Display for Field {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        write!(f, "{}", self.expr)?;
        match &self.alias {
            Some(alias) => write!(f, " AS {}", name(alias)),
            None => Ok(()),
        }
    }
}

impl Display for Source {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            Source::Measurement(measurement) => write!(f, "{measurement}"),
            Source::Subquery(select) => write!(f, "({select})"),
        }
    }
}

impl Display for Measurement {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match (&self.database, &self.retention_policy) {
            (Some(database), Some(policy)) => write!(f, "{}.{}.", name(database), name(policy))?,
            (Some(database), None) => write!(f, "{}..", name(database))?,
            (None, Some(policy)) => write!(f, "{}.", name(policy))?,
            (None, None) => {}
        }

        match &self.name {
            Name::Exact(exact) => f.write_str(&name(exact)),
            Name::Regex(pattern) => write!(f, "/{pattern}/"),
        }
    }
}

impl Display for TimeGrouping {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        write!(f, "time({}, {})", format_influx(self.interval), self.offset)
    }
}

impl Display for Expr {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            Expr::Column { name: column, cast } => write!(f, "{}{}", name(column), Cast(*cast)),
            Expr::Wildcard { cast } => write!(f, "*{}", Cast(*cast)),
            Expr::Call { name, args } => write!(f, "{name}({})", List(args)),
            Expr::Integer(value) => write!(f, "{value}"),
            // Without a point, a number would be an integer.
            Expr::Float(value) if value.fract() == 0.0 => write!(f, "{value}.0"),
            Expr::Float(value) => write!(f, "{value}"),
            Expr::Duration(nanoseconds) => f.write_str(&format_influx(*nanoseconds)),
            Expr::Text(text) => f.write_str(&quote(text, '\'')),
            Expr::Boolean(value) => write!(f, "{value}"),
            Expr::Regex(pattern) => write!(f, "/{pattern}/"),
            Expr::Negative(operand) => match **operand {
                Expr::Column { .. } | Expr::Call { .. } => write!(f, "-{operand}"),
                _ => write!(f, "-({operand})"),
            },
            Expr::Operation { precedence, first, rest } => {
                write!(f, "{}", Operand(first, *precedence))?;
                for (operator, operand) in rest {
                    write!(f, " {operator} {}", Operand(operand, *precedence))?;
                }
                Ok(())
            }
        }
    }
}

struct Cast(Option<&'static str>);

impl Display for Cast {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        self.0.map_or(Ok(()), |cast| write!(f, "::{cast}"))
    }
}

/// An expression next to an operator of the given row of [`OPERATORS`](crate::ast::OPERATORS).
struct Operand<'a>(&'a Expr, usize);

impl Display for Operand<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self.0 {
            Expr::Operation { precedence, .. } if *precedence <= self.1 => write!(f, "({})", self.0),
            expr => write!(f, "{expr}"),
        }
    }
}
