//! The clauses of a statement.

use super::Parser;
use super::expression::{CONDITION, TOO_LARGE};
use crate::Error;
use crate::ast::{Expr, Field, Fill, GroupBy, Measurement, Name, Select, Source, TimeGrouping};
use crate::lex::Token;
use crate::print::quote;
use std::mem;

impl Parser<'_> {
    /// Parses a statement after its `SELECT`.
    pub(super) fn select(&mut self) -> Result<Select, Error> {
        let fields = self.list(Self::field)?;
        let into = if self.clause("INTO")? { Some(self.target()?) } else { None };
        self.expect("FROM")?;
        Ok(Select {
            fields,
            into,
            sources: self.list(Self::source)?,
            condition: if self.clause("WHERE")? { Some(self.expression(CONDITION)?) } else { None },
            group_by: self.group_by()?,
            fill: self.fill()?,
            descending: self.descending()?,
            limit: self.count("LIMIT")?,
            offset: self.count("OFFSET")?,
            series_limit: self.count("SLIMIT")?,
            series_offset: self.count("SOFFSET")?,
            time_zone: self.time_zone()?,
        })
    }

    fn field(&mut self) -> Result<Field, Error> {
        let expr = self.value()?;
        let alias = if self.clause("AS")? { Some(self.identifier("an alias")?) } else { None };
        Ok(Field { expr, alias })
    }

    fn target(&mut self) -> Result<String, Error> {
        let mut target = quote(&self.identifier("a measurement")?, '"');
        while self.accept(".")? {
            target.push('.');
            if self.accept(":")? {
                self.expect("MEASUREMENT")?;
                target.push_str(":MEASUREMENT");
                break;
            }
            if !self.is(".") {
                target.push_str(&quote(&self.identifier("a measurement")?, '"'));
            }
        }
        Ok(target)
    }

    fn source(&mut self) -> Result<Source, Error> {
        if self.accept("(")? {
            self.expect("SELECT")?;
            let select = self.nested(Self::select)?;
            self.expect(")")?;
            return Ok(Source::Subquery(Box::new(select)));
        }
        self.measurement().map(Source::Measurement)
    }

    /// Parses `name`, `policy.name`, `database.policy.name` or `database..name`.
    fn measurement(&mut self) -> Result<Measurement, Error> {
        let start = self.start;
        let mut qualifiers = Vec::new();
        let name = loop {
            if self.is("/") {
                break Name::Regex(self.regex()?);
            }
            let segment = if self.is(".") { String::new() } else { self.identifier("a measurement")? };
            if !self.accept(".")? {
                break Name::Exact(segment);
            }
            qualifiers.push(segment);
        };

        if qualifiers.len() > 2 {
            return Err(
                self.error(start, "a source has at most a database, a retention policy and a measurement")
            );
        }

        let mut qualifier = || qualifiers.pop().filter(|name| !name.is_empty());
        Ok(Measurement { retention_policy: qualifier(), database: qualifier(), name })
    }

    fn group_by(&mut self) -> Result<GroupBy, Error> {
        let mut group_by = GroupBy::default();
        if !self.clause("GROUP")? {
            return Ok(group_by);
        }

        self.expect("BY")?;
        loop {
            let start = self.start;
            let dimension = self.value()?;
            add_dimension(&mut group_by, dimension).map_err(|message| self.error(start, message))?;
            if !self.accept(",")? {
                return Ok(group_by);
            }
        }
    }

    fn fill(&mut self) -> Result<Fill, Error> {
        if !self.clause("fill")? {
            return Ok(Fill::Null);
        }
        self.expect("(")?;
        let fill = self.fill_value()?;
        self.expect(")")?;
        Ok(fill)
    }

    fn fill_value(&mut self) -> Result<Fill, Error> {
        let words = [
            ("null", Fill::Null),
            ("none", Fill::None),
            ("previous", Fill::Previous),
            ("linear", Fill::Linear),
        ];

        for (word, fill) in words {
            if self.accept(word)? {
                return Ok(fill);
            }
        }

        let start = self.start;
        match self.value()? {
            Expr::Integer(value) => Ok(Fill::Number(value as f64)),
            Expr::Float(value) => Ok(Fill::Number(value)),
            _ => Err(self.error(start, "fill() takes null, none, previous, linear or a number")),
        }
    }

    /// Parses `ORDER BY`. Only the order of time can be chosen.
    fn descending(&mut self) -> Result<bool, Error> {
        if !self.clause("ORDER")? {
            return Ok(false);
        }

        self.expect("BY")?;
        let start = self.start;
        if !self.is("ASC") && !self.is("DESC") && self.identifier("time")? != "time" {
            return Err(self.error(start, "InfluxDB can only ORDER BY time"));
        }

        let descending = self.clause("DESC")?;
        if !descending {
            self.clause("ASC")?;
        }
        Ok(descending)
    }

    fn count(&mut self, keyword: &'static str) -> Result<u64, Error> {
        if !self.clause(keyword)? {
            return Ok(0);
        }
        let Token::Integer(digits) = self.token else {
            return Err(self.unexpected("an integer"));
        };
        let count = digits.parse().map_err(|_| self.error(self.start, TOO_LARGE))?;
        self.advance()?;
        Ok(count)
    }

    fn time_zone(&mut self) -> Result<Option<String>, Error> {
        if !self.clause("tz")? {
            return Ok(None);
        }

        self.expect("(")?;
        let Token::Text(name) = &mut self.token else {
            return Err(self.unexpected("a time zone in single quotes"));
        };

        let name = mem::take(name);
        self.advance()?;
        self.expect(")")?;
        Ok(Some(name))
    }
}

fn add_dimension(group_by: &mut GroupBy, dimension: Expr) -> Result<(), &'static str> {
    match dimension {
        Expr::Call { name, args } if name == "time" => {
            if group_by.time.replace(time_grouping(args)?).is_some() {
                return Err("GROUP BY has more than one time()");
            }
        }
        Expr::Column { .. } | Expr::Wildcard { .. } | Expr::Regex(_) => group_by.tags.push(dimension),
        _ => return Err("GROUP BY takes only tags, patterns, * and time(interval, offset)"),
    }
    Ok(())
}

fn time_grouping(args: Vec<Expr>) -> Result<TimeGrouping, &'static str> {
    let mut args = args.into_iter();
    match (args.next(), args.next(), args.next()) {
        (Some(Expr::Duration(interval)), offset, None) => {
            TimeGrouping::with_offset(interval, offset.unwrap_or(Expr::Duration(0)))
        }
        _ => Err("time() takes an interval, such as 5m, and an optional offset"),
    }
}
