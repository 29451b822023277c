//! Why a change of the alert state is rejected.

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Invalid(#[from] alert_types::DefinitionError),
    #[error("cannot register handler, handler with ID {0:?} already exists")]
    HandlerExists(String),
    #[error("unknown handler: {0:?}")]
    NoHandler(String),
    #[error("more than {0} alerts would be acknowledged: silence them")]
    TooManyAcks(usize),
    #[error(
        "{0} received alerts are firing: send fewer alerts, such as one per service instead of one per request"
    )]
    TooManyAlerts(usize),
}
