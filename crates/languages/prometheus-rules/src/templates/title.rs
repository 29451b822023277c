//! The function `title` of Prometheus and Alertmanager, which finds words by Unicode's rules for word boundaries.

/// What becomes of the letters after the first of a word.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Rest {
    Kept,
    Lowered,
}

/// One of these continues a word, as in `db1.example.com` and `isn't`. Two in a row end it.
const JOINERS: [char; 6] = ['.', ':', '\'', '‘', '’', '·'];

/// Capitalizes the first letter of each word, even if digits precede it.
pub fn title(text: &str, rest: Rest) -> String {
    let mut titled = String::with_capacity(text.len());
    let mut has_capital = false;
    let mut follows_joiner = false;
    for char in text.chars() {
        let is_cased = char.is_lowercase() || char.is_uppercase();
        if is_cased && !has_capital {
            // `ß` becomes `Ss`.
            let mut capitals = char.to_uppercase();
            titled.extend(capitals.next());
            titled.extend(capitals.flat_map(char::to_lowercase));
        } else if rest == Rest::Lowered {
            titled.extend(char.to_lowercase());
        } else {
            titled.push(char);
        }

        let is_joiner = JOINERS.contains(&char);
        let continues_word = if is_joiner { !follows_joiner } else { is_in_word(char) };
        has_capital = is_cased || (has_capital && continues_word);
        follows_joiner = is_joiner;
    }
    titled
}

/// Whether a character without case belongs to the word before it.
fn is_in_word(char: char) -> bool {
    match char {
        // The underscore, the soft hyphen and combining accents.
        '_' | '\u{ad}' | '\u{300}'..='\u{36f}' => true,
        // Chinese and Japanese characters are words of their own.
        '\u{2e80}'..='\u{9fff}' => false,
        _ => char.is_alphanumeric(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected texts are those of `amtool template render`.
    #[test]
    fn words_end_where_they_do_in_go() {
        for (text, expected) in [
            ("a:b a..b a.'b 5xx _id a_b a-b a/b 1.b", "A:b A..B A.'B 5Xx _Id A_b A-B A/B 1.B"),
            ("a,b don’t a·b x1y 'q' a.1.b a@b", "A,B Don’t A·b X1y 'Q' A.1.b A@B"),
            ("ßa éa a中b aアb a\u{301}b HELLO wORLD", "Ssa Éa A中B AアB A\u{301}b Hello World"),
        ] {
            assert_eq!(title(text, Rest::Lowered), expected);
        }
    }
}
