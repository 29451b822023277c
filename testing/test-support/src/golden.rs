//! Golden bytes of everything that Farad stores or sends to other members.
//!
//! The `golden` module of a crate declares its formats to [`check`], which compares them with the samples in
//! `testing/test-support/golden/`. Samples of serde types are generated, so a new variant needs no new test code.
//! With `UPDATE=1` in the environment, missing samples are appended. Recorded samples are never rewritten.

mod describe;
mod file;
mod generate;
mod samples;
mod source;
#[cfg(test)]
mod tests;
mod versioned;

pub use generate::Hint;
pub use samples::Samples;
pub use stored::Encoding;

use serde::Deserialize;
use std::fs;
use std::io::{self, Write};
use std::path::Path;

const HOW_TO_EVOLVE: &str = "\
Released builds have stored and sent these bytes. To evolve a format (see docs/internals/formats.md):
  - A type in the encoding of the crate `stored` may gain variants, and fields with `#[serde(default)]`.
    After a rename, keep the stored name with `#[serde(rename)]`.
  - A type in plain postcard may only gain variants at its end.
  - Gate new commands and messages on the cluster version.
  - Add the new samples with `UPDATE=1 cargo test --workspace --lib golden`, and run `make upgrade-test`.
Never change the `bytes:` line of a sample.";

/// One inserted variant breaks all samples after it. The first few show the cause.
const SHOWN_MAX: usize = 10;

/// Checks the formats that `declare` declares against `testing/test-support/golden/NAME.txt`.
///
/// # Panics
/// If a format has changed or a sample is missing.
#[track_caller]
pub fn check(name: &str, declare: impl FnOnce(&mut Samples)) {
    let path = crate::checkout::root().join(format!("testing/test-support/golden/{name}.txt"));
    if let Err(problems) = check_file(&path, std::env::var_os("UPDATE").is_some(), declare) {
        panic!("{problems}");
    }
}

/// One value for each variant of each enum in `T`.
pub fn values<T: Deserialize<'static>>() -> Vec<T> {
    let values = generate::Generator::default().values().expect("the type needs no hints");
    values.into_iter().map(|(_, value)| value).collect()
}

fn check_file(path: &Path, update: bool, declare: impl FnOnce(&mut Samples)) -> Result<(), String> {
    let failed = |error: String| format!("{}: {error}", path.display());
    let text = match fs::read_to_string(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        read => read.map_err(|error| failed(error.to_string()))?,
    };
    let mut samples = Samples::new(file::parse(&text).map_err(failed)?);
    declare(&mut samples);

    let (mut problems, mut missing) = samples.finish();
    // While there are problems, the new samples may be those of a broken format.
    if update && problems.is_empty() && !missing.is_empty() {
        let header = if text.is_empty() { file::HEADER } else { "" };
        let added: String = missing.drain(..).map(|sample| sample.to_string()).collect();
        let file = fs::OpenOptions::new().create(true).append(true).open(path);
        file.and_then(|mut file| write!(file, "{header}{added}"))
            .map_err(|error| failed(error.to_string()))?;
    }

    problems.extend(missing.iter().map(|sample| format!("`{}` has no golden sample yet", sample.name)));
    if problems.is_empty() {
        return Ok(());
    }

    let shown: String = problems.iter().take(SHOWN_MAX).flat_map(|problem| ["  ", problem, "\n"]).collect();
    Err(failed(format!("{} problem(s)\n\n{shown}\n{HOW_TO_EVOLVE}", problems.len())))
}
