//! The text of a sample file: a comment, then one paragraph per sample.
//!
//! ```text
//! sample: command / DeleteTask
//! value: DeleteTask {id: "id"}
//! bytes: 0102026964
//! ```

use std::fmt;

pub(crate) const HEADER: &str = "# Golden samples. This file is append-only: never change or remove bytes. See docs/internals/formats.md.\n";

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Sample {
    pub name: String,
    /// What the bytes mean. Empty if the test has the value.
    pub value: String,
    pub bytes: Vec<u8>,
}

impl fmt::Display for Sample {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "\nsample: {}", self.name)?;
        for (label, text) in [("value", &self.value), ("bytes", &hex(&self.bytes))] {
            if !text.is_empty() {
                writeln!(f, "{label}: {text}")?;
            }
        }
        Ok(())
    }
}

pub(crate) fn parse(text: &str) -> Result<Vec<Sample>, String> {
    let mut samples: Vec<Sample> = Vec::new();
    for (line, number) in text.lines().zip(1..).filter(|(line, _)| !line.is_empty() && !line.starts_with('#'))
    {
        let invalid = || format!("line {number} is not part of a sample");
        match line.split_once(": ").ok_or_else(invalid)? {
            ("sample", name) => {
                samples.push(Sample { name: name.into(), value: String::new(), bytes: Vec::new() })
            }
            ("value", value) => samples.last_mut().ok_or_else(invalid)?.value = value.into(),
            ("bytes", digits) => {
                samples.last_mut().ok_or_else(invalid)?.bytes = unhex(digits).ok_or_else(invalid)?
            }
            _ => return Err(invalid()),
        }
    }
    Ok(samples)
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn unhex(digits: &str) -> Option<Vec<u8>> {
    (0..digits.len()).step_by(2).map(|at| u8::from_str_radix(digits.get(at..at + 2)?, 16).ok()).collect()
}
