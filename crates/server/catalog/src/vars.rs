//! Variables: from the API's JSON to the values of a script.

use crate::{Var, VarKind};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use tick::Value;

/// Length of all lambda expressions in the variables of one task. Parsed they take up to 160 times as much memory.
const LAMBDA_BYTES_MAX: usize = 256 << 10;

/// The limits that are left for further variables of a task.
struct Budget {
    lambda_bytes: usize,
    /// See [`tick::MAX_PATTERN_COST`].
    patterns: usize,
}

/// The values of all variables.
pub fn values(vars: &BTreeMap<String, Var>) -> Result<BTreeMap<String, Value>, String> {
    let mut budget = Budget { lambda_bytes: LAMBDA_BYTES_MAX, patterns: tick::MAX_PATTERN_COST };
    vars.iter().map(|(name, var)| Ok((name.clone(), value(name, var, &mut budget)?))).collect()
}

/// Warns about each variable that is given a value, but that the script does not declare.
pub fn undeclared<'n>(script: &str, names: impl IntoIterator<Item = &'n String>) -> Vec<String> {
    let mut names = names.into_iter().peekable();
    let Some(Ok(program)) = names.peek().map(|_| tick::parse(script)) else { return Vec::new() };
    let declared = tick::declared_vars(&program);
    let declared = || declared.iter().map(|var| var.name.name.as_str());
    let warning = |name: &String| match tick::did_you_mean(name, declared()) {
        Some(meant) => format!("the script has no variable {name:?}; did you mean {meant:?}?"),
        None => format!("the script has no variable {name:?}: remove its value"),
    };
    names.filter(|name| declared().all(|known| known != *name)).map(warning).collect()
}

fn value(name: &str, var: &Var, budget: &mut Budget) -> Result<Value, String> {
    let type_error = || {
        let kind = var.kind.name();
        let value = &var.value;
        format!("invalid var {name}: value {value} is not of type {kind}")
    };
    let text = || var.value.as_str().ok_or_else(type_error);

    Ok(match var.kind {
        VarKind::Bool => Value::Bool(var.value.as_bool().ok_or_else(type_error)?),
        VarKind::Int => Value::Int(whole(&var.value).ok_or_else(type_error)?),
        VarKind::Float => Value::Float(var.value.as_f64().ok_or_else(type_error)?),
        VarKind::String => Value::String(text()?.to_owned()),
        VarKind::Regex => {
            let pattern = text()?;
            let cost = tick::re2::check(pattern)
                .map_err(|error| compile_error(name, &format!("invalid regex pattern: {error}")))?;
            let left = budget.patterns.checked_sub(cost);
            budget.patterns = left.ok_or_else(|| {
                compile_error(name, "too many or too large regular expressions in the variables")
            })?;
            Value::Regex(pattern.to_owned())
        }
        VarKind::Duration => Value::Duration(match &var.value {
            Json::String(text) => {
                tick::duration::parse_influx(text).map_err(|error| format!("invalid var {name}: {error}"))?
            }
            number => whole(number).ok_or_else(type_error)?,
        }),
        VarKind::Lambda => {
            let source = text()?;
            let left = budget.lambda_bytes.checked_sub(source.len());
            budget.lambda_bytes = left.ok_or_else(|| {
                let why = format!(
                    "the lambda expressions of all variables are longer than {LAMBDA_BYTES_MAX} bytes together"
                );
                compile_error(name, &why)
            })?;

            let parsed = tick::parse_lambda_within(source, &mut budget.patterns);
            Value::Lambda(parsed.map_err(|d| {
                compile_error(name, &format!("invalid lambda expression: {}", d.one_line(source)))
            })?)
        }
        VarKind::List => {
            let items = var.value.as_array().ok_or_else(type_error)?;
            let item = |(item, number): (&Json, u32)| {
                list_item(item).ok_or_else(|| {
                    let kind = item["type"].as_str().unwrap_or("unknown");
                    let advice = match kind {
                        "duration" => "; to group by time, use a variable of its own: groupBy(time(interval), tags)",
                        _ => "",
                    };
                    format!("invalid var {name}: item {number} has the type {kind}, but a list holds only strings and stars{advice}")
                })
            };
            Value::List(items.iter().zip(1..).map(item).collect::<Result<_, _>>()?)
        }
        VarKind::Star => Value::Star,
    })
}

/// Kapacitor reports these as errors of the script, because it finds them while compiling.
fn compile_error(name: &str, why: &str) -> String {
    format!("invalid TICKscript: invalid var {name}: {why}")
}

/// A JSON number without a fraction, also when it is written with one (`10.0`).
fn whole(value: &Json) -> Option<i64> {
    value.as_i64().or_else(|| {
        let float = value.as_f64().filter(|f| f.fract() == 0.0 && f.abs() < 9.0e15)?;
        Some(float as i64)
    })
}

/// `{"type": "string", "value": "host"}` or `{"type": "star"}`.
fn list_item(item: &Json) -> Option<Value> {
    match item.get("type")?.as_str()? {
        "string" => Some(Value::String(item.get("value")?.as_str()?.to_owned())),
        "star" => Some(Value::Star),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// The expected errors are those of Kapacitor 1.5.7.
    #[test]
    fn values_that_do_not_compile_are_refused_in_the_words_of_kapacitor() {
        let cases = [
            (
                VarKind::Regex,
                json!("("),
                "invalid TICKscript: invalid var v: invalid regex pattern: error parsing regexp: missing closing ): `(`",
            ),
            (
                VarKind::Lambda,
                json!("\"v\" >"),
                "invalid TICKscript: invalid var v: invalid lambda expression: parser: unexpected EOF line 1 char 6 \
                 in \"\"v\" >\". expected: \"number\",\"string\",\"duration\",\"identifier\",\"TRUE\",\"FALSE\",\"==\",\
                 \"(\",\"-\",\"!\"",
            ),
        ];

        for (kind, value, expected) in cases {
            let var = Var { kind, value, description: String::new() };
            let error = values(&BTreeMap::from([("v".to_owned(), var)])).expect_err("it does not compile");
            assert_eq!(error.to_string(), expected);
        }
    }

    #[test]
    fn the_error_names_the_wrong_item_of_a_list() {
        let value = json!([{"type": "string", "value": "host"}, {"type": "duration", "value": 1}]);
        let var = Var { kind: VarKind::List, value, description: String::new() };
        let error = values(&BTreeMap::from([("by".to_owned(), var)])).expect_err("a duration");
        assert!(
            error.starts_with("invalid var by: item 2 has the type duration") && error.contains("time("),
            "{error}"
        );
    }

    #[test]
    fn the_variables_of_a_task_are_bounded_together() {
        let many = |kind: VarKind, value: &str, count: usize| {
            let var = || Var { kind, value: json!(value), description: String::new() };
            values(&(0..count).map(|number| (number.to_string(), var())).collect()).map(|values| values.len())
        };
        let large = r"\pL{10}";
        assert_eq!(many(VarKind::Regex, large, 30), Ok(30));

        for (kind, value, count, expected) in [
            (VarKind::Regex, large, 31, "too many or too large regular expressions"),
            (
                VarKind::Lambda,
                &format!("\"a\" =~ /{large}/"),
                31,
                "too many or too large regular expressions",
            ),
            (VarKind::Lambda, &("1 + ".repeat(900) + "1"), 80, "longer than 262144 bytes together"),
        ] {
            let error = many(kind, value, count).expect_err("too much");
            assert!(error.contains(expected), "{error}");
        }
    }
}
