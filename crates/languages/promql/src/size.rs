//! Decides from its tokens whether an expression is small enough to parse.

use lrpar::{Lexeme, Lexer, NonStreamingLexer};
use promql_parser::parser::token::{
    T_EQL_REGEX, T_LEFT_BRACKET, T_LEFT_PAREN, T_NEQ, T_NEQ_REGEX, T_STRING, TokenId, TokenType,
};
use promql_parser::util::unquote_string;
use regex::RegexBuilder;

const BYTES_MAX: usize = 64 << 10;

/// The limit on operators, parentheses and ranges. Each can add a level to the tree, which is read and dropped by recursion.
const OPERATORS_MAX: usize = 1000;

/// The limit on the compiled size of all regular expressions, which the parser compiles.
const PATTERNS_BYTES_MAX: usize = 32 << 20;

/// The sizes to which that of a pattern is rounded up.
const PATTERN_SIZES: [usize; 3] = [32 << 10, 256 << 10, 1 << 20];

/// The size at which the parser refuses a pattern.
const LARGEST_PATTERN_BYTES: usize = 10 << 20;

pub(crate) fn is_too_large(expr: &str) -> bool {
    if expr.len() > BYTES_MAX {
        return true;
    }
    // The parser stops at the same error.
    let Ok(lexer) = promql_parser::parser::lexer(expr) else { return false };
    let tokens: Vec<(TokenId, &str)> =
        lexer.iter().flatten().map(|lexeme| (lexeme.tok_id(), lexer.span_str(lexeme.span()))).collect();

    let mut operators = 0;
    let mut patterns = Vec::new();
    for pair in tokens.windows(2) {
        match (pair[0].0, pair[1]) {
            (T_EQL_REGEX | T_NEQ_REGEX, (T_STRING, quoted)) => patterns.push(quoted),
            // This is a matcher.
            (T_NEQ, (T_STRING, _)) => {}
            (T_LEFT_PAREN | T_LEFT_BRACKET, _) => operators += 1,
            (token, _) => operators += usize::from(TokenType::new(token).is_operator()),
        }
    }
    operators > OPERATORS_MAX || are_too_large(&patterns)
}

fn are_too_large(quoted_patterns: &[&str]) -> bool {
    if quoted_patterns.len() * LARGEST_PATTERN_BYTES <= PATTERNS_BYTES_MAX {
        return false;
    }

    let mut bytes = 0;
    quoted_patterns.iter().any(|quoted| {
        bytes += compiled_size(&unquote_string(quoted).unwrap_or_default());
        bytes > PATTERNS_BYTES_MAX
    })
}

/// An invalid pattern counts as the largest, because the parser repairs some.
fn compiled_size(pattern: &str) -> usize {
    let fits = |size: &usize| RegexBuilder::new(pattern).size_limit(*size).build().is_ok();
    PATTERN_SIZES.into_iter().find(fits).unwrap_or(LARGEST_PATTERN_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operators_count_with_or_without_spaces() {
        for link in [r#"{"up"}or"#, r#"{"up"}UNLESS"#, "up and ", "up atan2 ", "up + ", "1^", "up!=", "-"] {
            let chain = |operators: usize| format!(r#"{}{{"up"}}"#, link.repeat(operators));
            assert!(!is_too_large(&chain(1000)) && is_too_large(&chain(1001)), "{link}");
        }

        let nested = |depth: usize| format!("{}up{}", "(".repeat(depth), ")".repeat(depth));
        assert!(!is_too_large(&nested(1000)) && is_too_large(&nested(1001)));
        assert!(is_too_large(&format!("up{}", "[1m:]".repeat(1001))));
    }

    #[test]
    fn strings_and_comments_count_only_as_bytes() {
        let selector = |bytes: usize| format!(r#"{{a="{}"}}#(("#, "-".repeat(bytes - 9));
        assert!(!is_too_large(&selector(64 << 10)) && is_too_large(&selector((64 << 10) + 1)));
    }

    #[test]
    fn patterns_count_by_their_compiled_size() {
        let selector = |pattern: &str, count| format!("up{{{}}}", format!("a=~{pattern:?},").repeat(count));
        assert!(!is_too_large(&selector("web.*", 50)));
        assert!(!is_too_large(&selector(r"\w{100}", 3)) && is_too_large(&selector(r"\w{100}", 4)));
    }
}
