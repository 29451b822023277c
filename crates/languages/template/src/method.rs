//! The methods of Go's `time.Time`, `time.Duration` and named integers.

use jiff::tz::TimeZone;

use crate::duration::{self, HOUR, MINUTE, SECOND};
use crate::time::Time;
use crate::value::{MONTH, Value, WEEKDAY};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Parameter {
    Text,
    Native,
    Duration,
    Time,
}

impl Parameter {
    pub fn type_name(self) -> &'static str {
        match self {
            Parameter::Text => "string",
            Parameter::Native => "int",
            Parameter::Duration => "time.Duration",
            Parameter::Time => "time.Time",
        }
    }
}

/// The number of results. A template can only use methods with one result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Results {
    One,
    /// Two results. The second has this type where Go requires an error.
    Two(&'static str),
    Three,
}

type Body = for<'a> fn(&Value<'a>, &[Value<'a>]) -> Option<Value<'a>>;

/// `call` returns `None` only if the result is out of range.
pub(crate) struct Method {
    name: &'static str,
    pub parameters: &'static [Parameter],
    pub results: Results,
    pub call: Body,
}

const fn of(name: &'static str, parameters: &'static [Parameter], call: Body) -> Method {
    Method { name, parameters, results: Results::One, call }
}

const fn many(name: &'static str, results: Results) -> Method {
    Method { name, parameters: &[], results, call: |_, _| None }
}

pub(crate) fn find(receiver: &Value<'_>, name: &str) -> Option<&'static Method> {
    let methods = match receiver {
        Value::Time(_) => TIME,
        Value::Duration(_) => DURATION,
        Value::Named(..) => NAMED,
        _ => return None,
    };
    methods.iter().find(|method| method.name == name)
}

/// Puts the time that the method `name` returned into its zone. A local time that moved may have another offset.
pub(crate) fn in_zone(name: &str, time: Time, zone: Option<&TimeZone>) -> Time {
    match name {
        "Local" => time.in_zone(zone),
        "UTC" => time.in_zone(None),
        _ if !time.is_local() => time,
        // The time of day stays across a change of the offset.
        "AddDate" => time.add((time.offset() - time.in_zone(zone).offset()) * 1_000_000_000).in_zone(zone),
        _ => time.in_zone(zone),
    }
}

fn order(value: &Value<'_>, args: &[Value<'_>]) -> std::cmp::Ordering {
    time(value).moment().cmp(&arg_time(args).moment())
}

fn time(value: &Value<'_>) -> Time {
    match value {
        Value::Time(time) => *time,
        _ => Time::ZERO,
    }
}

fn nanos(value: &Value<'_>) -> i64 {
    value.integer().unwrap_or(0)
}

fn arg_time(args: &[Value<'_>]) -> Time {
    args.first().map_or(Time::ZERO, time)
}

fn arg_nanos(args: &[Value<'_>]) -> i64 {
    args.first().map_or(0, nanos)
}

fn native<'a>(value: impl Into<i64>) -> Option<Value<'a>> {
    Some(Value::Native(value.into()))
}

const TIME: &[Method] = &[
    of("Add", &[Parameter::Duration], |value, args| Some(Value::Time(time(value).add(arg_nanos(args))))),
    of("AddDate", &[Parameter::Native; 3], |value, args| {
        let part = |index: usize| args.get(index).map_or(0, nanos);
        time(value).add_date(part(0), part(1), part(2)).map(Value::Time)
    }),
    of("After", &[Parameter::Time], |value, args| Some(Value::Bool(order(value, args).is_gt()))),
    of("Before", &[Parameter::Time], |value, args| Some(Value::Bool(order(value, args).is_lt()))),
    many("Clock", Results::Three),
    of("Compare", &[Parameter::Time], |value, args| native(order(value, args) as i64)),
    many("Date", Results::Three),
    of("Day", &[], |value, _| native(time(value).civil().day)),
    of("Equal", &[Parameter::Time], |value, args| Some(Value::Bool(order(value, args).is_eq()))),
    of("Format", &[Parameter::Text], |value, args| {
        Some(Value::owned(time(value).format(args.first().and_then(Value::text).unwrap_or(""))))
    }),
    of("GoString", &[], |value, _| Some(Value::owned(go_string(time(value))))),
    of("Hour", &[], |value, _| native(time(value).civil().hour)),
    many("ISOWeek", Results::Two("int")),
    of("IsDST", &[], |value, _| Some(Value::Bool(time(value).is_dst()))),
    of("IsZero", &[], |value, _| Some(Value::Bool(time(value).moment() == Time::ZERO.moment()))),
    // `in_zone` does the work of `Local` and `UTC`.
    of("Local", &[], |value, _| Some(value.clone())),
    of("Minute", &[], |value, _| native(time(value).civil().minute)),
    of("Month", &[], |value, _| Some(Value::Named(&MONTH, time(value).civil().month.into()))),
    of("Nanosecond", &[], |value, _| native(time(value).subsecond_nanos())),
    of("Round", &[Parameter::Duration], |value, args| Some(Value::Time(time(value).round(arg_nanos(args))))),
    of("Second", &[], |value, _| native(time(value).civil().second)),
    of("String", &[], |value, _| Some(Value::owned(time_string(time(value))))),
    of("Sub", &[Parameter::Time], |value, args| Some(Value::Duration(time(value).sub(arg_time(args))))),
    of("Truncate", &[Parameter::Duration], |value, args| {
        Some(Value::Time(time(value).truncate(arg_nanos(args))))
    }),
    of("UTC", &[], |value, _| Some(value.clone())),
    of("Unix", &[], |value, _| Some(Value::Int(time(value).unix()))),
    of("UnixMicro", &[], |value, _| Some(Value::Int(time(value).unix_in(1_000_000)))),
    of("UnixMilli", &[], |value, _| Some(Value::Int(time(value).unix_in(1_000)))),
    of("UnixNano", &[], |value, _| Some(Value::Int(time(value).unix_in(1_000_000_000)))),
    of("Weekday", &[], |value, _| Some(Value::Named(&WEEKDAY, time(value).weekday()))),
    of("Year", &[], |value, _| native(time(value).civil().year)),
    of("YearDay", &[], |value, _| native(time(value).year_day())),
    many("Zone", Results::Two("int")),
    many("ZoneBounds", Results::Two("time.Time")),
];

const DURATION: &[Method] = &[
    of("Abs", &[], |value, _| Some(Value::Duration(nanos(value).saturating_abs()))),
    of("Hours", &[], |value, _| Some(Value::Float(duration::in_units(nanos(value), HOUR)))),
    of("Microseconds", &[], |value, _| Some(Value::Int(nanos(value) / 1_000))),
    of("Milliseconds", &[], |value, _| Some(Value::Int(nanos(value) / 1_000_000))),
    of("Minutes", &[], |value, _| Some(Value::Float(duration::in_units(nanos(value), MINUTE)))),
    of("Nanoseconds", &[], |value, _| Some(Value::Int(nanos(value)))),
    of("Round", &[Parameter::Duration], |value, args| {
        Some(Value::Duration(duration::round(nanos(value), arg_nanos(args))))
    }),
    of("Seconds", &[], |value, _| Some(Value::Float(duration::in_units(nanos(value), SECOND)))),
    of("String", &[], |value, _| Some(Value::owned(gofmt::duration(nanos(value))))),
    of("Truncate", &[Parameter::Duration], |value, args| {
        Some(Value::Duration(duration::truncate(nanos(value), arg_nanos(args))))
    }),
];

const NAMED: &[Method] = &[of("String", &[], |value, _| match value {
    Value::Named(named, value) => Some(Value::owned(crate::format::named_text(named, *value))),
    _ => None,
})];

pub(crate) fn time_string(time: Time) -> String {
    let mut out = String::new();
    time.put_string(&mut out);
    out
}

/// `Time.GoString`, the Go expression that makes the time.
pub(crate) fn go_string(time: Time) -> String {
    let civil = time.civil();
    let month = MONTH.text(civil.month.into());
    let zone = if time.is_local() { "Local" } else { "UTC" };
    format!(
        "time.Date({}, time.{month}, {}, {}, {}, {}, {}, time.{zone})",
        civil.year, civil.day, civil.hour, civil.minute, civil.second, civil.nanos
    )
}
