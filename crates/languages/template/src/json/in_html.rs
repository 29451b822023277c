//! Writes JSON as an html template shows it in text: escaped first for JSON, then for HTML. These
//! functions do both in one pass, and their bytes equal those of the escaper.

use super::{ESCAPES, Escapes, put_escaped};
use crate::html;
use crate::number;

/// A quotation mark, for callers that write keys themselves.
pub const QUOTE: &str = "&#34;";

/// Appends a string with its quotation marks.
pub fn put_string(out: &mut String, text: &str) {
    out.push_str(QUOTE);
    put_escaped(out, text, &IN_HTML);
    out.push_str(QUOTE);
}

/// Appends a number. For NaN and the infinities, which JSON cannot represent, it appends nothing
/// and returns false.
pub fn put_float(out: &mut String, value: f64) -> bool {
    // Smaller numbers have no exponent with a plus sign, which HTML escapes.
    if value.abs() < 1e21 {
        return number::json_float(out, value);
    }
    let mut text = String::new();
    let finite = number::json_float(&mut text, value);
    html::put_text(out, &text);
    finite
}

/// The quotation mark is the only character in JSON's escapes that HTML escapes again.
static IN_HTML: Escapes = {
    let mut table = ESCAPES;
    let mut byte = 0;
    while byte < table.len() {
        if table[byte].is_empty() {
            table[byte] = html::ESCAPES[byte];
        }
        byte += 1;
    }

    table[b'"' as usize] = "\\&#34;";
    table
};
