//! Go's character classes and its conversion of floats to integers.

use std::sync::LazyLock;

use regex::Regex;

static LETTER: LazyLock<Regex> = LazyLock::new(|| constant(r"^\p{L}$"));
static DIGIT: LazyLock<Regex> = LazyLock::new(|| constant(r"^\p{Nd}$"));

fn constant(pattern: &str) -> Regex {
    Regex::new(pattern).expect("a constant pattern is valid")
}

fn is(class: &Regex, char: char) -> bool {
    class.is_match(char.encode_utf8(&mut [0; 4]))
}

/// Go's `unicode.IsLetter`: category L only, which is narrower than Rust's `is_alphabetic`.
pub(crate) fn is_letter(char: char) -> bool {
    if char.is_ascii() { char.is_ascii_alphabetic() } else { is(&LETTER, char) }
}

/// Go's `unicode.IsDigit`: category Nd.
pub(crate) fn is_digit(char: char) -> bool {
    if char.is_ascii() { char.is_ascii_digit() } else { is(&DIGIT, char) }
}

/// Converts a float to an integer as amd64 does: a value that does not fit becomes the smallest
/// integer.
pub fn float_to_int(x: f64) -> i64 {
    // 2^63 is exact as a float, so the upper bound is exclusive and the lower one inclusive.
    if (-9_223_372_036_854_775_808.0..9_223_372_036_854_775_808.0).contains(&x) { x as i64 } else { i64::MIN }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classes() {
        assert!(is_letter('é') && !is_letter('\u{2160}') && !is_letter('_'));
        assert!(is_digit('٣') && !is_digit('½'));
    }
}
