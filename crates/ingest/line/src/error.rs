//! The errors of a write, with Kapacitor's messages.

/// Bounds on one write.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub line_bytes_max: usize,
    /// One more sentence may follow, with the number of omitted lines.
    pub message_bytes_max: usize,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits { line_bytes_max: 16 << 20, message_bytes_max: 64 << 10 }
    }
}

/// A write was refused. Nothing of it is kept, except with [`Error::Partial`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("{message}")]
    BadLines {
        /// `unable to parse '<line>': <reason>`, one a line.
        message: String,
        count: u64,
        listed: Vec<BadLine>,
    },
    /// The valid lines are kept. Telegraf and other clients of InfluxDB recognize the wording.
    #[error("partial write: {message} dropped={count}")]
    Partial { message: String, count: u64, listed: Vec<BadLine> },
    #[error("line {line} is longer than {max} bytes; write shorter lines")]
    LineTooLong {
        /// Counted from 1.
        line: u64,
        max: usize,
    },
    /// More points than an ordinal can number.
    #[error("more than {max} points in one write; split it")]
    TooManyPoints { max: u64 },
}

/// A line that the message of an [`Error`] lists.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BadLine {
    /// Counted from 1.
    pub number: u64,
    /// A long line is cut.
    pub text: String,
    pub message: String,
}

/// Why a line was rejected. The messages are Kapacitor's.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Reason {
    #[error("missing measurement")]
    MissingMeasurement,
    #[error("missing fields")]
    MissingFields,
    #[error("missing tag key")]
    MissingTagKey,
    #[error("missing tag value")]
    MissingTagValue,
    #[error("invalid tag format")]
    InvalidTagFormat,
    #[error("duplicate tags")]
    DuplicateTags,
    #[error("max key length exceeded: {0} > 65535")]
    KeyTooLong(usize),
    #[error("missing field key")]
    MissingFieldKey,
    #[error("missing field value")]
    MissingFieldValue,
    #[error("invalid number")]
    InvalidNumber,
    #[error("unable to parse integer {0}: strconv.ParseInt: parsing \"{0}\": value out of range")]
    IntegerRange(String),
    #[error("invalid float")]
    InvalidFloat,
    #[error("invalid boolean")]
    InvalidBoolean,
    #[error("unbalanced quotes")]
    UnbalancedQuotes,
    #[error("invalid field format")]
    InvalidFieldFormat,
    #[error("bad timestamp")]
    BadTimestamp,
    #[error("strconv.ParseInt: parsing \"{0}\": invalid syntax")]
    TimestampSyntax(String),
    #[error("strconv.ParseInt: parsing \"{0}\": value out of range")]
    TimestampRange(String),
    #[error("time outside range -9223372036854775806 - 9223372036854775806")]
    TimeOutOfRange,
    #[error("point is invalid")]
    InvalidPoint,
}

/// Collects the bad lines in one message of bounded length.
#[derive(Debug, Default)]
pub(crate) struct BadLines {
    listed: Vec<BadLine>,
    /// Of the message.
    bytes: usize,
    count: u64,
}

impl BadLines {
    pub(crate) fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Adds a line; what does not fit into `max` bytes is cut or only counted.
    pub(crate) fn push(&mut self, number: u64, line: &[u8], reason: &Reason, max: usize) {
        self.count += 1;
        if self.bytes >= max {
            return;
        }

        self.bytes += usize::from(!self.listed.is_empty());
        let text = match line.get(..max - self.bytes) {
            Some(head) if head.len() < line.len() => format!("{}...", String::from_utf8_lossy(head)),
            _ => String::from_utf8_lossy(line).into_owned(),
        };
        let mut message = format!("unable to parse '{text}': {reason}");

        if line.contains(&b'\r') && !line.contains(&b'\n') {
            message.push_str(" (a carriage return alone does not end a line: use LF or CRLF)");
        }

        self.bytes += message.len();
        self.listed.push(BadLine { number, text, message });
    }

    pub(crate) fn into_error(self) -> Error {
        Error::BadLines { count: self.count, message: self.message(), listed: self.listed }
    }

    pub(crate) fn into_partial(self) -> Error {
        Error::Partial { count: self.count, message: self.message(), listed: self.listed }
    }

    fn message(&self) -> String {
        let mut lines: Vec<String> = self.listed.iter().map(|line| line.message.clone()).collect();
        let left_out = self.count - self.listed.len() as u64;
        if left_out > 0 {
            lines.push(format!("and {left_out} more lines that could not be parsed"));
        }
        lines.join("\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_is_bounded() {
        let mut bad = BadLines::default();
        for number in 1..=1000 {
            bad.push(number, &[b'x'; 300], &Reason::MissingFields, 1000);
        }
        let Error::BadLines { message, count, .. } = bad.into_error() else { panic!("other error") };
        assert_eq!(count, 1000);
        assert!(message.len() < 1300, "{} bytes", message.len());
        assert!(message.ends_with("and 997 more lines that could not be parsed"), "{message}");
    }
}
