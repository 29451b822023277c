//! SNMP messages in the Basic Encoding Rules: a tag, a length, the content.

const INTEGER: u8 = 0x02;
const OCTET_STRING: u8 = 0x04;
const NULL: u8 = 0x05;
const OBJECT_ID: u8 = 0x06;
const SEQUENCE: u8 = 0x30;
const TIME_TICKS: u8 = 0x43;
const COUNTER_64: u8 = 0x46;
const TRAP: u8 = 0xA7;

const VERSION_2C: i64 = 1;
/// Hundredths of a second that the sender has run. Kapacitor always sends this.
const UPTIME: u32 = 1000;
const SYS_UPTIME: &str = "1.3.6.1.2.1.1.3.0";
const SNMP_TRAP: &str = "1.3.6.1.6.3.1.1.4.1.0";

/// An object identifier, encoded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Oid(Vec<u8>);

impl Oid {
    pub fn parse(text: &str) -> Option<Oid> {
        let numbers = text.trim_prefix('.').split('.');
        let numbers: Vec<u32> = numbers.map(|number| number.parse().ok()).collect::<Option<_>>()?;
        let [first, second, rest @ ..] = &numbers[..] else { return None };
        if *first > 2 || (*first < 2 && *second > 39) {
            return None;
        }

        let mut bytes = Vec::new();
        put_base_128(&mut bytes, u64::from(*first) * 40 + u64::from(*second));
        for number in rest.iter() {
            put_base_128(&mut bytes, u64::from(*number));
        }
        Some(Oid(bytes))
    }
}

/// Seven bits a byte, the highest first. All bytes but the last have the eighth bit.
fn put_base_128(bytes: &mut Vec<u8>, number: u64) {
    let groups = (64 - number.leading_zeros()).div_ceil(7).max(1);
    for group in (0..groups).rev() {
        let bits = (number >> (7 * group)) as u8 & 0x7F;
        bytes.push(if group == 0 { bits } else { bits | 0x80 });
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Value {
    Counter(u64),
    Integer(i32),
    Null,
    Text(String),
    TimeTicks(u32),
}

impl Value {
    /// `kind` is the letter of a script.
    pub fn parse(kind: &str, text: &str) -> Option<Value> {
        match kind {
            "c" => text.parse().ok().map(Value::Counter),
            "i" => text.parse().ok().map(Value::Integer),
            "n" => Some(Value::Null),
            "s" => Some(Value::Text(text.to_owned())),
            "t" => text.parse().ok().map(Value::TimeTicks),
            _ => None,
        }
    }

    fn encode(&self) -> Vec<u8> {
        match self {
            Value::Counter(number) => item(COUNTER_64, &number_bytes(i128::from(*number))),
            Value::Integer(number) => item(INTEGER, &number_bytes(i128::from(*number))),
            Value::Null => item(NULL, &[]),
            Value::Text(text) => item(OCTET_STRING, text.as_bytes()),
            Value::TimeTicks(number) => item(TIME_TICKS, &number_bytes(i128::from(*number))),
        }
    }
}

/// The shortest two's complement.
fn number_bytes(number: i128) -> Vec<u8> {
    let bytes = number.to_be_bytes();
    let spare = |pair: &[u8]| (pair[0] == 0 && pair[1] < 0x80) || (pair[0] == 0xFF && pair[1] >= 0x80);
    let start = bytes.windows(2).take_while(|pair| spare(pair)).count();
    bytes[start..].to_vec()
}

fn item(tag: u8, content: &[u8]) -> Vec<u8> {
    let mut bytes = vec![tag];
    match u8::try_from(content.len()) {
        Ok(length) if length < 0x80 => bytes.push(length),
        _ => {
            let length = content.len().to_be_bytes();
            let length = &length[length.iter().take_while(|byte| **byte == 0).count()..];
            bytes.push(0x80 | length.len() as u8);
            bytes.extend_from_slice(length);
        }
    }

    bytes.extend_from_slice(content);
    bytes
}

fn integer(number: i64) -> Vec<u8> {
    item(INTEGER, &number_bytes(i128::from(number)))
}

fn binding(name: &Oid, value: &[u8]) -> Vec<u8> {
    item(SEQUENCE, &[&item(OBJECT_ID, &name.0), value].concat())
}

/// A trap with these data.
pub(super) fn trap(community: &str, request: i64, trap: &Oid, values: &[(&Oid, Value)]) -> Vec<u8> {
    let known = |text| Oid::parse(text).expect("a valid OID");
    let mut bindings = binding(&known(SYS_UPTIME), &Value::TimeTicks(UPTIME).encode());
    bindings.extend(binding(&known(SNMP_TRAP), &item(OBJECT_ID, &trap.0)));
    for (name, value) in values {
        bindings.extend(binding(name, &value.encode()));
    }

    // Two zeros: no error.
    let fields = [integer(request), integer(0), integer(0), item(SEQUENCE, &bindings)].concat();
    let message = [integer(VERSION_2C), item(OCTET_STRING, community.as_bytes()), item(TRAP, &fields)];
    item(SEQUENCE, &message.concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_as_the_standard_encodes_them() {
        for (kind, text, expected) in [
            ("i", "0", &[2, 1, 0][..]),
            ("i", "127", &[2, 1, 127]),
            ("i", "128", &[2, 2, 0, 128]),
            ("i", "-129", &[2, 2, 0xFF, 0x7F]),
            ("c", "18446744073709551615", &[0x46, 9, 0, 255, 255, 255, 255, 255, 255, 255, 255]),
            ("t", "1000", &[0x43, 2, 3, 232]),
            ("n", "", &[5, 0]),
            ("s", "ab", &[4, 2, 97, 98]),
        ] {
            assert_eq!(
                Value::parse(kind, text).map(|value| value.encode()).as_deref(),
                Some(expected),
                "{kind} {text}"
            );
        }

        assert_eq!(Value::parse("i", "15.5"), None);
        assert_eq!(item(OCTET_STRING, &[0; 300])[..4], [4, 0x82, 1, 44]);
    }

    #[test]
    fn object_ids() {
        for (text, expected) in [
            ("1.3.6.1.4.1.8072", Some(&[43, 6, 1, 4, 1, 0xBF, 8][..])),
            (".2.100.3", Some(&[0x81, 0x34, 3])),
            ("1", None),
            ("3.1", None),
            ("1.40", None),
            ("1.x", None),
        ] {
            assert_eq!(Oid::parse(text), expected.map(|bytes| Oid(bytes.to_vec())), "{text}");
        }
    }
}
