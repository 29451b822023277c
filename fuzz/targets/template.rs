//! Text and HTML templates are parsed and rendered within their limits.
#![no_main]

use template::{Limits, Object, Template, TextMap, Time, Value};

const TAGS: TextMap<'static, &str, &str> = TextMap(&[("host", "db<1>"), ("path", "/a b?c=é")]);

/// A value of each type that an alert has.
struct Alert;

impl Object for Alert {
    fn type_name(&self) -> &str {
        "alert.Data"
    }

    fn field(&self, name: &str) -> Option<Value<'_>> {
        Some(match name {
            "ID" => Value::Str("cpu:host='a'".into()),
            "Tags" => Value::Map(&TAGS),
            "Time" => Value::Time(Time::from_unix_nanos(1_700_000_000_123_456_789)),
            "Duration" => Value::Duration(90_000_000_000),
            "Level" => Value::Named(&template::LEVEL, 3),
            "Int" => Value::Int(i64::MIN),
            "Float" => Value::Float(97.5),
            "Parent" => Value::Object(self),
            _ => return None,
        })
    }
}

libfuzzer_sys::fuzz_target!(|source: &str| {
    let parsed = [Template::text_with_json(source, "text"), Template::html(source, "html")];
    for template in parsed.into_iter().flatten() {
        let template = template.with_limits(Limits { output_bytes: 1 << 16, steps: 10_000 });
        let _ = (template.check(), template.render(&Alert, &mut String::new()));
    }
});
