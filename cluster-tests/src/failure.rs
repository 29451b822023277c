//! The ways in which a scenario can fail.

pub type Outcome<T = ()> = Result<T, Failure>;

#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// A promise is broken, or something did not come in time.
    #[error("{0}")]
    Broken(String),
    /// This machine lacks something that the scenario needs.
    #[error("{0}")]
    Skipped(String),
    /// The machine refused something that the harness does.
    #[error("cannot {what}: {source}")]
    Machine { what: String, source: std::io::Error },
}

impl Failure {
    pub fn broken(text: impl Into<String>) -> Failure {
        Failure::Broken(text.into())
    }
}

/// Adds the attempted operation to an I/O error.
pub trait IoContext<T> {
    /// `what` completes "cannot ...".
    fn trying(self, what: &str) -> Outcome<T>;
}

impl<T> IoContext<T> for std::io::Result<T> {
    fn trying(self, what: &str) -> Outcome<T> {
        self.map_err(|source| Failure::Machine { what: what.to_owned(), source })
    }
}
