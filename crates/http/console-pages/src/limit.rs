//! Parses the threshold that a user has typed, according to the type of the field.

use model::Value;

/// The threshold as a value of the field's type, because comparing an integer with a float can surprise. `field` is a
/// sample value of the field. The error is a sentence for the user.
pub fn parse(typed: &str, field: &Value) -> Result<Value, String> {
    let typed = typed.trim();
    match field {
        _ if typed.is_empty() => Err("Set a threshold.".to_owned()),
        Value::Str(_) => Ok(Value::str(typed)),
        Value::Bool(_) => typed
            .to_lowercase()
            .parse()
            .map(Value::Bool)
            .map_err(|_| "This field is a boolean: enter true or false.".to_owned()),
        Value::Int(_) => typed.parse().map(Value::Int).map_err(|_| match number(typed) {
            Ok(_) => "This field is an integer: enter a whole number, such as 90.".to_owned(),
            Err(_) => format!("{typed} is not a number: enter a value such as 90, without a unit."),
        }),
        _ => number(typed).map(Value::Float),
    }
}

pub fn number(typed: &str) -> Result<f64, String> {
    let number = typed.parse::<f64>().ok().filter(|number| number.is_finite());
    number.ok_or_else(|| format!("{typed} is not a number: enter a value such as 90 or 7.5, without a unit."))
}

/// The value in a script.
pub fn in_script(value: &Value) -> String {
    match value {
        // A number without a point would be an integer.
        Value::Float(number) if number.fract() == 0.0 => format!("{number:.1}"),
        Value::Float(number) => number.to_string(),
        Value::Int(number) => number.to_string(),
        Value::Str(text) => quote(text),
        Value::Bool(truth) => if *truth { "TRUE" } else { "FALSE" }.to_owned(),
        other => crate::text::value(other),
    }
}

/// A TICKscript string literal. A backslash could escape the closing quote, so strings that have one are triple-quoted.
pub fn quote(text: &str) -> String {
    if text.contains('\\') && !text.contains("'''") && !text.ends_with('\'') {
        return format!("'''{text}'''");
    }
    format!("'{}'", text.replace('\'', "\\'"))
}

/// The value of a field in line protocol.
pub fn in_line(value: &Value) -> String {
    match value {
        Value::Float(number) => number.to_string(),
        Value::Int(number) => format!("{number}i"),
        Value::Str(text) => format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"")),
        other => crate::text::value(other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_threshold_must_match_the_type_of_the_field() {
        let float = Value::Float(1.0);
        let int = Value::Int(1);
        let truth = Value::Bool(true);
        let text = Value::str("x");

        for (typed, field, expected) in [
            ("90", &float, "90.0"),
            (" 7.5 ", &float, "7.5"),
            ("1e3", &float, "1000.0"),
            ("-5", &float, "-5.0"),
            ("90%", &float, "90% is not a number: enter a value such as 90 or 7.5, without a unit."),
            ("7,5", &float, "7,5 is not a number: enter a value such as 90 or 7.5, without a unit."),
            ("true", &float, "true is not a number: enter a value such as 90 or 7.5, without a unit."),
            ("inf", &float, "inf is not a number: enter a value such as 90 or 7.5, without a unit."),
            (" ", &float, "Set a threshold."),
            ("-90", &int, "-90"),
            ("7.5", &int, "This field is an integer: enter a whole number, such as 90."),
            ("5 GB", &int, "5 GB is not a number: enter a value such as 90, without a unit."),
            ("True", &truth, "TRUE"),
            ("1", &truth, "This field is a boolean: enter true or false."),
            ("it's 90%", &text, "'it\\'s 90%'"),
        ] {
            let read = parse(typed, field).map_or_else(|why| why, |value| in_script(&value));
            assert_eq!(read, expected, "{typed:?}");
        }
    }
}
