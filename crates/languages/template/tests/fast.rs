//! Checks that the fast path of common templates prints the same as the evaluator, for any data.

use std::borrow::Cow;

use proptest::prelude::*;
use template::{AnyMap, JsonOutcome, Object, Slot, TextMap, Time, Value, json};

#[derive(Clone, Debug)]
enum Datum {
    Nil,
    Bool(bool),
    Int(i64),
    Float(f64),
    Text(String),
    Time(i64),
    Duration(i64),
}

impl Datum {
    fn value(&self) -> Value<'_> {
        match self {
            Datum::Nil => Value::Nil,
            Datum::Bool(flag) => Value::Bool(*flag),
            Datum::Int(number) => Value::Int(*number),
            Datum::Float(number) => Value::Float(*number),
            Datum::Text(text) => Value::Str(Cow::Borrowed(text)),
            Datum::Time(nanos) => Value::time(*nanos),
            Datum::Duration(nanos) => Value::Duration(*nanos),
        }
    }
}

fn strings() -> impl Strategy<Value = String> {
    prop_oneof!["[a-z<>&'\"+=\\\\\\x00-\\x1f]{0,8}", "\\PC{0,8}", Just(String::new())]
}

fn datum() -> impl Strategy<Value = Datum> {
    prop_oneof![
        Just(Datum::Nil),
        any::<bool>().prop_map(Datum::Bool),
        any::<i64>().prop_map(Datum::Int),
        any::<f64>().prop_map(Datum::Float),
        (-1_000_000i64..1_000_000).prop_map(|number| Datum::Float(number as f64 / 1000.0)),
        Just(Datum::Float(f64::NAN)),
        Just(Datum::Float(f64::INFINITY)),
        strings().prop_map(Datum::Text),
        any::<i64>().prop_map(Datum::Time),
        any::<i64>().prop_map(Datum::Duration),
    ]
}

/// An event, with or without its own JSON encoder.
struct Event<'e> {
    name: &'e str,
    scalar: &'e Datum,
    tags: TextMap<'e, &'e str, &'e str>,
    fields: AnyMap<'e, &'e str>,
    own_json: bool,
}

const SHAPE: &[Slot] =
    &[Slot::Field("Name"), Slot::Field("One"), Slot::Field("Tags"), Slot::Field("Fields"), Slot::Field("At")];

impl Event<'_> {
    fn encode(&self, out: &mut String) -> JsonOutcome {
        let finite = !matches!(self.scalar, Datum::Float(number) if !number.is_finite());
        if !self.own_json || !finite {
            return JsonOutcome::FromShape;
        }

        let start = out.len();
        out.push('{');
        for (index, slot) in SHAPE.iter().enumerate() {
            let Slot::Field(name) = slot else { continue };
            if index > 0 {
                out.push(',');
            }

            json::put_string(out, name);
            out.push(':');
            if json::encode(out, &self.field(name).unwrap_or(Value::Nil)).is_err() {
                out.truncate(start);
                return JsonOutcome::FromShape;
            }
        }

        out.push('}');
        JsonOutcome::Written
    }
}

impl Object for Event<'_> {
    fn type_name(&self) -> &str {
        "main.event"
    }

    fn field(&self, name: &str) -> Option<Value<'_>> {
        Some(match name {
            "Name" => Value::from(self.name),
            "One" => self.scalar.value(),
            "Tags" => Value::Map(&self.tags),
            "Fields" => Value::Map(&self.fields),
            "At" => Value::Time(Time::ZERO),
            _ => return None,
        })
    }

    fn shape(&self) -> &'static [Slot] {
        SHAPE
    }

    fn json(&self, out: &mut String) -> JsonOutcome {
        self.encode(out)
    }

    fn json_in_html(&self, out: &mut String) -> JsonOutcome {
        let mut plain = String::new();
        let encoded = self.encode(&mut plain);
        if encoded == JsonOutcome::Written {
            for c in plain.chars() {
                match c {
                    '"' => out.push_str("&#34;"),
                    '\'' => out.push_str("&#39;"),
                    '+' => out.push_str("&#43;"),
                    c => out.push(c),
                }
            }
        }
        encoded
    }
}

/// Templates that the fast path accepts, and similar ones that it must not accept.
const PIECES: &[&str] = &[
    "{{ .Name }}",
    "{{.One}}",
    "{{ .Fields }}",
    "{{ .Tags.host }}",
    "{{ .Tags.none }}",
    "{{ .Fields.value }}",
    "{{ .Fields.none }}",
    "{{ index .Tags \"host\" }}",
    "{{ index .Tags \"none\" }}",
    "{{ index .Fields \"value\" }}",
    "{{ index .Fields \"none\" }}",
    "{{ index .One \"x\" }}",
    "{{ json . }}",
    "{{ jsonCompact . }}",
    "{{ .At }}",
    "{{ .Nope }}",
    "{{ .One.x }}",
    " is ",
    ":",
    "<b>",
    "</b>",
    "é\n",
    "<p title=\"",
    "\">",
];

proptest! {
    #![proptest_config(ProptestConfig::with_cases(600))]

    #[test]
    fn fast_and_general_path_agree(
        pieces in proptest::collection::vec(proptest::sample::select(PIECES), 1..6),
        name in strings(),
        host in strings(),
        scalar in datum(),
        value in datum(),
        own_json in any::<bool>(),
    ) {
        let tags = [("host", host.as_str())];
        let fields = [("value", value.value())];
        let event =
            Event { name: &name, scalar: &scalar, tags: TextMap(&tags), fields: AnyMap(&fields), own_json };
        let source = pieces.concat();
        for template in [
            template::Template::text(&source, "message"),
            template::Template::text_with_json(&source, "body"),
            template::Template::html(&source, "details"),
        ] {
            let Ok(template) = template else { continue };
            let mut fast = String::from("kept");
            let mut general = String::from("kept");
            let fast_result = template.render(&event, &mut fast);
            let general_result = template.render_value(Value::Object(&event), &mut general);
            prop_assert_eq!(fast_result, general_result, "{}", source);
            prop_assert_eq!(fast, general, "{}", source);
        }
    }
}
