//! Checks of the names of tasks, topics and handlers.

use crate::DefinitionError;
use regex::Regex;
use std::sync::LazyLock;

// Letters of any script but no marks: `char::is_alphabetic` would admit more than Kapacitor does.
static ID: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(r"^[-._\p{L}0-9]+$").ok());
static TOPIC: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(r"^[-:._\p{L}0-9]+$").ok());

fn fits(pattern: &Option<Regex>, name: &str) -> bool {
    pattern.as_ref().is_some_and(|pattern| pattern.is_match(name))
}

/// A topic that handlers are registered on: letters and digits of any script, `-`, `:`, `.`, `_`.
pub fn check_topic_name(name: &str) -> Result<(), DefinitionError> {
    if fits(&TOPIC, name) { Ok(()) } else { Err(DefinitionError::TopicName(name.to_owned())) }
}

/// The id of a handler: letters and digits of any script, `-`, `.`, `_`.
pub fn check_handler_id(id: &str) -> Result<(), DefinitionError> {
    if fits(&ID, id) { Ok(()) } else { Err(DefinitionError::HandlerId(id.to_owned())) }
}

/// The id of a task (and of a template): letters and digits of any script, `-`, `.`, `_`.
pub fn check_task_id(id: &str) -> Result<(), DefinitionError> {
    if fits(&ID, id) { Ok(()) } else { Err(DefinitionError::TaskId(id.to_owned())) }
}

/// Longest name that somebody may choose, in bytes.
const NAME_BYTES_MAX: usize = 512;

/// Refuses names that no URL can address. Something with such a name could be made, but neither seen nor
/// deleted. Only new names are checked, because what exists must stay.
pub fn check_new_name(name: &str) -> Result<(), DefinitionError> {
    match name {
        "." | ".." => Err(DefinitionError::NoPath(name.to_owned())),
        name if name.len() > NAME_BYTES_MAX => {
            Err(DefinitionError::LongName { len: name.len(), max: NAME_BYTES_MAX })
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names() {
        for (name, id, topic) in [
            ("cpu", true, true),
            ("cpu-1.5_x", true, true),
            ("main:cpu_alert:alert2", false, true),
            ("größe", true, true),
            ("温度", true, true),
            ("", false, false),
            ("a b", false, false),
            ("a/b", false, false),
            ("a\n", false, false),
            ("e\u{301}", false, false),
            ("٣", false, false),
        ] {
            assert_eq!(check_handler_id(name).is_ok(), id, "{name:?} as handler");
            assert_eq!(check_task_id(name).is_ok(), id, "{name:?} as task");
            assert_eq!(check_topic_name(name).is_ok(), topic, "{name:?} as topic");
        }

        for (name, part) in [(".", "part of a URL"), ("..", "part of a URL"), (&"x".repeat(513), "513 bytes")]
        {
            let error = check_new_name(name).expect_err(part).to_string();
            assert!(error.contains(part), "{error}");
        }

        assert!(["...", ".a", &"x".repeat(512)].into_iter().all(|name| check_new_name(name).is_ok()));
        assert_eq!(
            check_task_id("a b").unwrap_err().to_string(),
            "task ID must contain only letters, numbers, '-', '.' and '_'. \"a b\""
        );
    }
}
