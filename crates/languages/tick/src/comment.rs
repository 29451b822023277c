//! Converts comment tokens to lines, and joins comments where one would otherwise be lost.

use crate::ast::Comment;

/// Represents an empty line between two blocks of comments, as in Kapacitor.
pub(crate) const GAP: &str = "\n";

pub(crate) fn from_token(text: &str) -> Comment {
    let lines = text.split('\n').map(str::trim).filter(|line| !line.is_empty());
    let lines = lines.map(|line| {
        let line = line.trim_prefix("//");
        line.trim_prefix(' ').to_owned()
    });
    Comment { lines: lines.collect() }
}

/// Appends `second` to the comment in `slot`, with an empty line between.
pub(crate) fn append(slot: &mut Option<Comment>, second: Option<Comment>) {
    let Some(second) = second else { return };
    match slot {
        Some(first) => {
            first.lines.push(GAP.to_owned());
            first.lines.extend(second.lines);
        }
        None => *slot = Some(second),
    }
}

/// Puts `first` before the comment in `slot`, with an empty line between.
pub(crate) fn prepend(slot: &mut Option<Comment>, first: Option<Comment>) {
    let second = slot.take();
    *slot = first;
    append(slot, second);
}

/// Joins the lines as the API and the documentation show them.
pub(crate) fn text(comment: Option<&Comment>) -> String {
    comment.map_or_else(String::new, |comment| comment.lines.join("\n"))
}
