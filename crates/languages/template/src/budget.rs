//! The work and memory that one rendering may use. The evaluator and all functions draw on the same budget.
//!
//! A step is one evaluated node or operand, or 64 bytes that are read, made or kept. The evaluator charges for the strings that
//! a function takes and returns, and [`Collections`](crate::Collections) for what it keeps. A function must charge for itself
//! only if it looks into lists and maps, or if its cost is more than a small multiple of its arguments. It does so first.

use std::cell::Cell;

use crate::value::{Object, Slot, Value};

pub(crate) const BYTES_PER_STEP: usize = 64;

/// The number of nested values that can be visited for one step.
const VALUES_PER_STEP: usize = 4;

/// Neither the printer nor the JSON encoder looks deeper.
const DEPTH_MAX: usize = 64;

/// The length of a time in RFC 3339, which is its shortest form.
const TIME_BYTES: usize = 20;

/// The limits of one rendering, so that a template cannot take down the server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Bytes of output, and of any intermediate text.
    pub output_bytes: usize,
    /// See [`Budget`].
    pub steps: u64,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits { output_bytes: 8 << 20, steps: 1_000_000 }
    }
}

/// The limit that a rendering has exceeded, with its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Exceeded {
    #[error("{0} steps")]
    Steps(u64),
    #[error("{0} bytes of text")]
    Text(usize),
}

/// Lets a function use `?`. The rendering then fails with [`Error::Limit`](crate::Error::Limit), whatever the function returns.
impl From<Exceeded> for String {
    fn from(exceeded: Exceeded) -> String {
        exceeded.to_string()
    }
}

/// Counts the steps of one rendering: evaluated nodes and operands, and one for each 64 bytes that it handles.
#[derive(Debug)]
pub struct Budget {
    limits: Limits,
    steps: Cell<u64>,
    has_refused_text: Cell<bool>,
}

/// The running totals of [`Budget::charge_printing`].
#[derive(Default)]
struct Size {
    values: usize,
    bytes: usize,
}

impl Budget {
    pub(crate) fn new(limits: Limits) -> Budget {
        Budget { limits, steps: Cell::new(0), has_refused_text: Cell::new(false) }
    }

    pub(crate) fn limits(&self) -> Limits {
        self.limits
    }

    pub(crate) fn steps_used(&self) -> u64 {
        self.steps.get().min(self.limits.steps)
    }

    /// Fails if a limit has been exceeded at any time.
    pub(crate) fn check(&self) -> Result<(), Exceeded> {
        if self.has_refused_text.get() {
            return Err(Exceeded::Text(self.limits.output_bytes));
        }
        if self.steps.get() > self.limits.steps {
            return Err(Exceeded::Steps(self.limits.steps));
        }
        Ok(())
    }

    /// Counts work that is already done. The next check fails if it was too much.
    pub(crate) fn add(&self, steps: usize) {
        self.steps.set(self.steps.get().saturating_add(steps as u64));
    }

    pub fn charge(&self, steps: usize) -> Result<(), Exceeded> {
        self.add(steps);
        self.check()
    }

    pub fn charge_bytes(&self, bytes: usize) -> Result<(), Exceeded> {
        self.charge(bytes / BYTES_PER_STEP)
    }

    /// Fails if a string of this length would be larger than the whole output may be.
    pub fn check_length(&self, bytes: usize) -> Result<(), Exceeded> {
        if bytes > self.limits.output_bytes {
            self.has_refused_text.set(true);
        }
        self.check()
    }

    /// Counts an intermediate string.
    pub(crate) fn charge_text(&self, bytes: usize) -> Result<(), Exceeded> {
        self.check_length(bytes)?;
        self.charge_bytes(bytes)
    }

    /// Precedes turning values into one string, with all that they contain, and returns its least length. A list can contain
    /// another many times over, so a few steps can build one that takes years to print.
    pub fn charge_printing(&self, values: &[Value<'_>]) -> Result<usize, Exceeded> {
        let mut size = Size::default();
        for value in values {
            self.measure(value, 0, &mut size)?;
        }
        Ok(size.bytes)
    }

    fn measure(&self, value: &Value<'_>, depth: usize, size: &mut Size) -> Result<(), Exceeded> {
        let bytes = match value {
            Value::Str(text) | Value::Safe(_, text) => text.len(),
            Value::Time(_) => TIME_BYTES,
            _ => 1,
        };
        size.bytes += bytes;
        self.check_length(size.bytes)?;

        // The evaluator has charged for the arguments themselves.
        if depth > 0 {
            size.values += 1;
            self.charge(usize::from(size.values.is_multiple_of(VALUES_PER_STEP)) + bytes / BYTES_PER_STEP)?;
        }
        if depth > DEPTH_MAX {
            return Ok(());
        }

        match value {
            Value::List(span) => span.iter().try_for_each(|item| self.measure(&item, depth + 1, size)),
            Value::Map(map) => {
                for (key, item) in (0..map.len()).filter_map(|index| map.entry(index)) {
                    self.measure(&Value::from(key), depth + 1, size)?;
                    self.measure(&item, depth + 1, size)?;
                }
                Ok(())
            }
            Value::Object(object) => self.measure_fields(*object, object.shape(), depth + 1, size),
            _ => Ok(()),
        }
    }

    fn measure_fields(
        &self,
        object: &dyn Object,
        slots: &[Slot],
        depth: usize,
        size: &mut Size,
    ) -> Result<(), Exceeded> {
        for slot in slots {
            match slot {
                Slot::Embedded(_, inner) => self.measure_fields(object, inner, depth, size)?,
                Slot::Field(name) | Slot::Keyed { name, .. } => {
                    self.measure(&object.field(name).unwrap_or(Value::Nil), depth, size)?;
                }
            }
        }
        Ok(())
    }
}
