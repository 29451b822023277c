//! Shortens a message without breaking its markup.

use http_client::clip;
use template::{MarkedText, Origin};

pub(super) struct Shortened {
    pub message: MarkedText,
    /// Spans may be left open, and there is room for an ellipsis.
    pub lost_its_end: bool,
}

/// Cuts the longest value if that suffices, so that the author's markup stays balanced. Otherwise cuts the end.
pub(super) fn shorten(message: &MarkedText, chars_max: usize) -> Shortened {
    let excess = message.text().chars().count().saturating_sub(chars_max);
    if excess == 0 {
        return Shortened { message: message.clone(), lost_its_end: false };
    }

    match cut_longest_value(message, excess) {
        Some(message) => Shortened { message, lost_its_end: false },
        None => Shortened { message: cut_end(message, chars_max - 1), lost_its_end: true },
    }
}

fn cut_longest_value(message: &MarkedText, excess: usize) -> Option<MarkedText> {
    let parts = message.parts();
    let values = parts.iter().enumerate().filter(|(_, (origin, _))| *origin != Origin::Author);
    let (chars, longest) = values.map(|(index, (_, text))| (text.chars().count(), index)).max()?;
    if chars <= excess {
        return None;
    }

    let mut cut = MarkedText::default();
    for (index, (origin, text)) in parts.into_iter().enumerate() {
        if index == longest {
            cut.push(origin, &clip(text, chars - excess));
        } else {
            cut.push(origin, text);
        }
    }
    Some(cut)
}

/// Cuts at the end of a line, where most markup is closed, unless that loses more than half.
fn cut_end(message: &MarkedText, chars_max: usize) -> MarkedText {
    let fitting: String = message.text().chars().take(chars_max).collect();
    let line_end = fitting.rfind('\n').map(|at| at + 1).filter(|end| *end > fitting.len() / 2);
    let mut bytes_left = line_end.unwrap_or(fitting.len());

    let mut cut = MarkedText::default();
    for (origin, text) in message.parts() {
        let kept = &text[..text.len().min(bytes_left)];
        cut.push(origin, kept);
        bytes_left -= kept.len();
    }
    cut
}

/// Elements without an end tag.
const VOID_ELEMENTS: [&str; 3] = ["br", "hr", "img"];

/// Whether the text after a `<` makes it a tag, and not a comparison.
fn is_tag(rest: &str) -> bool {
    rest.starts_with(|first: char| first.is_ascii_alphabetic() || first == '/')
}

/// Removes an incomplete tag or entity from the end of HTML, and closes the elements that are open.
pub(super) fn close_html(mut html: String) -> String {
    if let Some((before, rest)) = html.rsplit_once('<')
        && (rest.is_empty() || is_tag(rest))
        && !rest.contains('>')
    {
        html.truncate(before.len());
    }

    let without_name = html.trim_end_matches(|c: char| c.is_ascii_alphanumeric() || c == '#');
    if let Some(before) = without_name.strip_suffix('&') {
        html.truncate(before.len());
    }

    let mut open = Vec::new();
    for tag in html.split('<').skip(1).filter(|rest| is_tag(rest)) {
        if tag.starts_with('/') {
            open.pop();
        } else {
            let name = tag.split([' ', '\n', '/', '>']).next();
            open.extend(
                name.filter(|name| !VOID_ELEMENTS.iter().any(|void| void.eq_ignore_ascii_case(name))),
            );
        }
    }

    let closers: String = open.iter().rev().map(|name| format!("</{name}>")).collect();
    html + &closers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_elements_that_are_open_get_an_end_tag() {
        for (cut, closed) in [
            ("<b>x<br>y</b><i>z<br/><a hr", "<b>x<br>y</b><i>z<br/></i>"),
            ("<b>free < 10 % &am", "<b>free < 10 % </b>"),
        ] {
            assert_eq!(close_html(cut.to_owned()), closed);
        }
    }
}
