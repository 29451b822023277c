//! Whether a task runs, warns or fails.

use catalog::Status;
use console_pages::tasks::State;
use engine::TaskView;

pub(crate) fn state(view: &TaskView) -> State {
    match view.task.status {
        Status::Disabled => State::Disabled,
        Status::Enabled if view.executing() && !view.is_failing() => State::Runs,
        Status::Enabled => State::Fails,
    }
}

/// The state in a list, and what is wrong. `diagnoses` are those of the task.
pub(crate) fn health(view: &TaskView, diagnoses: Vec<String>) -> (State, String) {
    match (state(view), diagnoses.into_iter().next()) {
        (State::Disabled, _) => (State::Disabled, String::new()),
        (State::Runs, Some(diagnosis)) => (State::Warns, diagnosis),
        (state, _) => (state, view.error()),
    }
}
