//! The syntax tree. Parentheses are not part of it: the printer writes those that are needed.

/// The operators by precedence, the weakest first. Those of one row apply from left to right.
pub const OPERATORS: [&[&str]; 5] = [
    &["OR"],
    &["AND"],
    &["=", "!=", "=~", "!~", "<", "<=", ">", ">="],
    &["+", "-", "|", "^"],
    &["*", "/", "%", "&"],
];

/// The type that follows `::` after a column. After `*` only the last two are valid.
pub const CASTS: [&str; 7] = ["float", "integer", "unsigned", "string", "boolean", "field", "tag"];

#[derive(Clone, Debug, PartialEq)]
pub struct Select {
    pub fields: Vec<Field>,
    /// The target of `INTO`, as InfluxQL writes it.
    pub into: Option<String>,
    pub sources: Vec<Source>,
    pub condition: Option<Expr>,
    pub group_by: GroupBy,
    pub fill: Fill,
    pub descending: bool,
    /// The maximum number of rows of each series. Zero means no limit.
    pub limit: u64,
    pub offset: u64,
    /// The maximum number of series. Zero means no limit.
    pub series_limit: u64,
    pub series_offset: u64,
    pub time_zone: Option<String>,
}

impl Select {
    /// Returns the measurements that the statement reads, also those of its subqueries.
    pub fn measurements(&self) -> Vec<&Measurement> {
        let mut measurements = Vec::new();
        for source in &self.sources {
            match source {
                Source::Measurement(measurement) => measurements.push(measurement),
                Source::Subquery(select) => measurements.extend(select.measurements()),
            }
        }
        measurements
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct Field {
    pub expr: Expr,
    pub alias: Option<String>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Source {
    Measurement(Measurement),
    Subquery(Box<Select>),
}

/// A measurement as the statement names it. InfluxDB has defaults for the database and the retention
/// policy if they are missing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Measurement {
    pub database: Option<String>,
    pub retention_policy: Option<String>,
    pub name: Name,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Name {
    Exact(String),
    /// All measurements that match a pattern, which is written as in [`Expr::Regex`].
    Regex(String),
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct GroupBy {
    pub time: Option<TimeGrouping>,
    /// Columns, wildcards and patterns.
    pub tags: Vec<Expr>,
}

/// `time(interval, offset)`
#[derive(Clone, Debug, PartialEq)]
pub struct TimeGrouping {
    pub(crate) interval: i64,
    /// A duration, `now()`, or a time in quotes.
    pub(crate) offset: Expr,
}

impl TimeGrouping {
    /// Takes nanoseconds.
    ///
    /// # Errors
    /// The interval is not positive.
    pub fn new(interval: i64, offset: i64) -> Result<TimeGrouping, &'static str> {
        TimeGrouping::with_offset(interval, Expr::Duration(offset))
    }

    pub(crate) fn with_offset(interval: i64, offset: Expr) -> Result<TimeGrouping, &'static str> {
        if interval <= 0 {
            return Err("the interval of time() must be positive");
        }
        Ok(TimeGrouping { interval, offset })
    }

    pub(crate) fn starting_at(&self, start: i64) -> TimeGrouping {
        let offset = Expr::Duration(start.rem_euclid(self.interval));
        TimeGrouping { interval: self.interval, offset }
    }

    /// Returns nanoseconds.
    pub fn interval(&self) -> i64 {
        self.interval
    }
}

/// The values of intervals without data.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum Fill {
    #[default]
    Null,
    /// Such intervals are left out.
    None,
    Previous,
    Linear,
    /// A finite number.
    Number(f64),
}

#[derive(Clone, Debug, PartialEq)]
pub enum Expr {
    /// A field, a tag or `time`.
    Column {
        name: String,
        /// One of [`CASTS`].
        cast: Option<&'static str>,
    },
    Wildcard {
        cast: Option<&'static str>,
    },
    Call {
        name: String,
        args: Vec<Expr>,
    },
    /// Between the least `i64` and the greatest `u64`.
    Integer(i128),
    Float(f64),
    /// Nanoseconds.
    Duration(i64),
    Text(String),
    Boolean(bool),
    /// A pattern as it stands between the slashes, with `\/` for a slash.
    Regex(String),
    /// The negative of anything but a number or a duration, which have their own sign.
    Negative(Box<Expr>),
    /// Operands between operators of one precedence. This is a list and no tree of pairs, because
    /// conditions may name thousands of hosts.
    Operation {
        /// The index in [`OPERATORS`] of the row that all the operators are from.
        precedence: usize,
        first: Box<Expr>,
        rest: Vec<(&'static str, Expr)>,
    },
}
