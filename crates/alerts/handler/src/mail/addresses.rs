//! Reads addresses, and lists of them, as people type them into a mail program.

use lettre::address::{Address, AddressError};
use lettre::message::Mailbox;
use template::{MarkedText, Origin};

const SEPARATORS: [char; 3] = [',', ';', '\n'];

/// Parses an address, which may end in a comment. As in Go, the comment in `a@example.com (Ann)` is the name.
pub(crate) fn mailbox(text: &str) -> Result<Mailbox, AddressError> {
    let comment = text.trim_end().strip_suffix(')').and_then(|text| text.rsplit_once('('));
    let Some((address, comment)) = comment else { return parse(text) };

    let Mailbox { name, email } = parse(address.trim_end())?;
    Ok(Mailbox { name: name.or_else(|| Some(comment.replace(char::is_control, " "))), email })
}

/// Unlike lettre, accepts underscores in the domain, which the names of internal hosts may have.
fn parse(text: &str) -> Result<Mailbox, AddressError> {
    let Some((before, after)) = text.rsplit_once('@') else { return text.parse() };
    let without_underscores = after.replace('_', "x");
    let Mailbox { name, email } = format!("{before}@{without_underscores}").parse()?;

    let start = without_underscores.find(email.domain()).ok_or(AddressError::InvalidDomain)?;
    let domain = &after[start..start + email.domain().len()];
    Ok(Mailbox { name, email: Address::new_dangerous(email.user(), domain) })
}

/// Splits at commas, semicolons and line breaks outside of quotes and brackets, and between bare addresses.
pub(crate) fn split(list: &str) -> Vec<String> {
    let mut closer = None;
    let mut escaped = false;
    let entries = list.split(|c: char| {
        match (closer, c) {
            _ if std::mem::take(&mut escaped) => {}
            (Some(_), '\\') => escaped = true,
            (Some(expected), c) if c == expected => closer = None,
            (None, '"') => closer = Some('"'),
            (None, '<') => closer = Some('>'),
            (None, '(') => closer = Some(')'),
            _ => {}
        }

        closer.is_none() && SEPARATORS.contains(&c)
    });

    let is_bare = |word: &str| word.contains('@') && !word.contains(['<', '"']);
    let addresses = entries.flat_map(|entry| {
        if entry.split_whitespace().all(is_bare) {
            entry.split_whitespace().collect()
        } else {
            vec![entry.trim()]
        }
    });
    addresses.map(str::to_owned).collect()
}

/// Like [`split`], but a value that is only a part of an address, as in `{{ .Tags.user }}@example.com`, adds no
/// recipients.
pub(crate) fn split_rendered(list: &MarkedText) -> Vec<String> {
    let separates = |c: char| SEPARATORS.contains(&c) || c.is_whitespace();
    let is_partial = |pair: &[(Origin, &str)]| {
        pair[0].0 != Origin::Author
            && pair[0].1.contains('@')
            && pair[0].1.contains(separates)
            && !pair[1].1.starts_with(separates)
    };
    if list.parts().windows(2).any(is_partial) { vec![list.text().to_owned()] } else { split(list.text()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_are_split() {
        for (list, expected) in [
            ("a@x, b@x; c@x,\nd@x e@x;", &["a@x", "b@x", "c@x", "d@x", "e@x"][..]),
            (r#""Doe, \"A;\" Ann" <a@x>, Bob <b@x>"#, &[r#""Doe, \"A;\" Ann" <a@x>"#, "Bob <b@x>"]),
            ("no address", &["no address"]),
            (" ", &[]),
        ] {
            assert_eq!(split(list), expected);
        }
    }

    #[test]
    fn an_address_may_end_in_a_comment() {
        for (text, name) in
            [("a@x", None), ("a@x (On call)", Some("On call")), ("Ann <a@x> (ops) ", Some("Ann"))]
        {
            let parsed = mailbox(text).expect(text);
            assert_eq!((parsed.email.to_string().as_str(), parsed.name.as_deref()), ("a@x", name));
        }
        assert!(mailbox("(a@x)").is_err());
    }

    #[test]
    fn a_domain_may_have_an_underscore() {
        for text in ["on_call@mail_relay.internal", "Ops <on_call@mail_relay.internal> (night)"] {
            assert_eq!(mailbox(text).expect(text).email.to_string(), "on_call@mail_relay.internal");
        }
        assert!(mailbox("ops@mail_relay\r\nBcc: other").is_err());
    }

    #[test]
    fn a_part_of_an_address_adds_no_recipient() {
        let mut list = MarkedText::new(Origin::Value, "a@other, b");
        assert_eq!(split_rendered(&list), ["a@other", "b"]);
        list.push(Origin::Author, "@x");
        assert_eq!(split_rendered(&list), ["a@other, b@x"]);
    }
}
