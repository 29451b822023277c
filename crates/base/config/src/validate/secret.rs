//! Checks that a secret is hard to guess. An attacker who records one packet between members can try guesses offline.

use std::collections::BTreeSet;

/// Characters of a secret: 128 bits when each is a random hexadecimal digit.
const CHARACTERS_MIN: usize = 32;

/// Distinct pairs of adjacent characters. Random digits have about 27 of 31; a repeated word has only
/// as many as it has letters.
const PAIRS_MIN: usize = 16;

/// Refuses a secret that is missing, short, or made of repetitions.
pub(super) fn strong(secret: &str) -> Result<(), String> {
    let characters: Vec<char> = secret.chars().collect();
    let pairs: BTreeSet<&[char]> = characters.windows(2).collect();
    let why = match characters.len() {
        0 => "must be set",
        length if length < CHARACTERS_MIN => "is too short",
        _ if pairs.len() < PAIRS_MIN => "repeats itself",
        _ => return Ok(()),
    };

    Err(format!(
        "{why}: use {CHARACTERS_MIN} random characters or more, the same on all members; kapacitorctl secret prints some"
    ))
}

#[cfg(test)]
mod tests {
    use super::strong;

    #[test]
    fn secrets() {
        for (secret, why) in [
            ("", "must be set"),
            ("0123456789abcdef0123456789abcde", "is too short"),
            ("passwordpasswordpasswordpassword", "repeats itself"),
            ("00000000000000000000000000000000000000000000", "repeats itself"),
            ("correct horse correct horse correct horse", "repeats itself"),
        ] {
            assert!(strong(secret).is_err_and(|error| error.starts_with(why)), "{secret}");
        }

        for secret in [
            "89415083270127460519273984561027",
            "1f6a0c4e9b7d23581f6a0c4e9b7d2358",
            "break-secret-0123456789abcdef0123456789",
            "dGhlIHNlY3JldCBvZiBhIGNsdXN0ZXI+",
        ] {
            assert_eq!(strong(secret), Ok(()), "{secret}");
        }
    }
}
