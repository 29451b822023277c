//! Recognises the statements with which clients prepare an InfluxDB before they write to it.

use crate::lex::{Lexer, Token};

/// Counts the statements of a query if each of them creates a database or a retention policy. Returns `None` if one does
/// something else. Only the first two words of a statement are checked.
pub fn count_creations(query: &str) -> Option<usize> {
    let mut lexer = Lexer { source: query, offset: 0 };
    let mut count = 0;
    let mut words = Vec::new();
    loop {
        let (_, token) = lexer.next().ok()?;
        let is_last = matches!(token, Token::End);
        match token {
            Token::End | Token::Symbol(";") if words.is_empty() => {}
            Token::End | Token::Symbol(";") => {
                let [create, what] = words[..] else { return None };
                let is_creation =
                    ["DATABASE", "RETENTION"].iter().any(|word| word.eq_ignore_ascii_case(what));
                if !is_creation || !"CREATE".eq_ignore_ascii_case(create) {
                    return None;
                }
                count += 1;
                words.clear();
            }
            Token::Word(word) if words.len() < 2 => words.push(word),
            // A statement begins with two keywords.
            _ if words.len() < 2 => return None,
            _ => {}
        }

        if is_last {
            return Some(count);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::count_creations;

    #[test]
    fn creations() {
        for (query, expected) in [
            (r#"CREATE DATABASE "telegraf""#, Some(1)),
            ("create database a with duration 1d name b", Some(1)),
            (
                r#"CREATE DATABASE "a;b \" c"; CREATE RETENTION POLICY x ON a DURATION 7d REPLICATION 1;"#,
                Some(2),
            ),
            ("", Some(0)),
            (" ; ", Some(0)),
            ("CREATE", None),
            ("CREATE USER a WITH PASSWORD 'b'", None),
            ("CREATE DATABASE a; DROP DATABASE b", None),
            ("SHOW DATABASES", None),
            (r#""CREATE" DATABASE a"#, None),
            (r#"CREATE DATABASE "a"#, None),
        ] {
            assert_eq!(count_creations(query), expected, "{query}");
        }
    }
}
