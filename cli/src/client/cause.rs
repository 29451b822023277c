//! Classifies the server's error messages. The API has no error codes, and the server may be Kapacitor or another release,
//! so the message is the only evidence. Commands match on [`Cause`] instead of reading it.

/// The rejections that some command handles specially.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The server lacks the route, as opposed to the object that the path names.
    UnknownRoute,
    /// A configuration override adds an element that already exists.
    DuplicateElement,
    /// A new member is restarting in order to join, and must then be added again.
    MemberRestarting,
    /// A task refers to this template, which the server does not have.
    UnknownTemplate(String),
    Other,
}

impl Cause {
    pub fn classify(message: &str) -> Cause {
        if message == "Not Found" {
            Cause::UnknownRoute
        } else if let Some(rest) = message.strip_prefix("unknown template ") {
            let name = rest.split_once(':').map_or(rest, |(name, _)| name);
            Cause::UnknownTemplate(name.to_owned())
        } else if message.contains("has duplicate elements") {
            Cause::DuplicateElement
        } else if message.ends_with("add it again") {
            Cause::MemberRestarting
        } else {
            Cause::Other
        }
    }
}
