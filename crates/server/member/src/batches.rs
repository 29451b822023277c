//! Splits lists of events into parts that each fit into one catalog command.

use effects::outlet::EVENTS_MAX;
use model::Event;

/// Maximum size of the events in one command. Raft rejects commands above 32 MiB.
const COMMAND_BYTES_MAX: u64 = 8 << 20;

pub fn command_parts<T>(list: Vec<T>, event: impl Fn(&T) -> &Event) -> Vec<Vec<T>> {
    sized_parts(list, |item| alert_types::event_bytes(event(item)))
}

pub fn sized_parts<T>(list: Vec<T>, size: impl Fn(&T) -> u64) -> Vec<Vec<T>> {
    let mut parts: Vec<Vec<T>> = Vec::new();
    let mut bytes = 0;
    for item in list {
        let more = size(&item);
        bytes += more;
        match parts.last_mut() {
            Some(part) if part.len() < EVENTS_MAX && bytes <= COMMAND_BYTES_MAX => part.push(item),
            _ => {
                parts.push(vec![item]);
                bytes = more;
            }
        }
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{EventState, Level, TagSet};

    #[test]
    fn events_are_split_into_commands() {
        let event = |bytes: u64| {
            let details = "x".repeat(bytes as usize);
            let message = String::new();
            let state =
                EventState { id: "e".into(), message, details, time: 0, duration: 0, level: Level::Critical };
            catalog::received::event(state, Level::Ok, TagSet::empty(), Vec::new())
        };

        let third = COMMAND_BYTES_MAX / 3 - 1000;
        for (sizes, expected) in [
            (vec![], vec![]),
            (vec![third; 7], vec![3, 3, 1]),
            (vec![1, 2 * COMMAND_BYTES_MAX, 1, 1], vec![1, 1, 2]),
            (vec![0; EVENTS_MAX + 1], vec![EVENTS_MAX, 1]),
        ] {
            let parts = command_parts(sizes.into_iter().map(event).collect(), |event| event);
            assert_eq!(parts.iter().map(Vec::len).collect::<Vec<_>>(), expected);
        }
    }
}
