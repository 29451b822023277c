//! Random scripts. They are made of few parts, so that tasks often share, or almost share, a filter or a grouping.

use std::fmt::{self, Display, Formatter};
use test_support::chance::Chance;

/// The literals of a script, as variables with their possible values.
const LITERALS: [(&str, &[&str]); 7] = [
    ("theHost", &["'a'", "'c'"]),
    ("theFloor", &["2.0", "5.0"]),
    ("theThreshold", &["1.0", "4.0", "7.0"]),
    ("theFactor", &["0.5", "2.0"]),
    ("thePeriod", &["3s", "8s"]),
    ("thePattern", &["/a|b/", "/[b-d]/"]),
    ("theText", &["'{{ .Level }}'", "'{{ .ID }}'"]),
];

const LAMBDAS: &str = r#"var one = lambda: "host" == theHost
var either = lambda: "host" == theHost OR "host" == 'b'"#;

/// Each pair differs in one detail, such as precedence or a type.
const FILTERS: &[[&str; 2]] = &[
    ["", r#".where(lambda: "v" > theFloor)"#],
    [
        r#".where(lambda: either AND "v" > theFloor)"#,
        r#".where(lambda: one OR "host" == 'b' AND "v" > theFloor)"#,
    ],
    [
        r#".where(lambda: "host" == theHost OR "dc" == 'x').where(lambda: "v" > theFloor)"#,
        r#".where(lambda: ("host" == theHost OR "dc" == 'x' AND "v" > theFloor))"#,
    ],
    [".where(lambda: !either)", r#".where(lambda: !one OR "host" == 'b')"#],
    [r#".where(lambda: "host" == theHost)"#, r#".where(lambda: "host" == theHost AND "v" > theFloor)"#],
    [r#".where(lambda: "host" =~ thePattern)"#, r#".where(lambda: "host" !~ thePattern)"#],
    [r#".where(lambda: "v" / 2.0 > 1)"#, r#".where(lambda: "v" / 2 > 1)"#],
    [".where(lambda: count() % 2 == 0)", ".where(lambda: count() % 3 == 0)"],
];

const MEASUREMENTS: &[&str] = &["", ".measurement('m')"];
const GROUPINGS: &[&str] = &["", ".groupBy('host')", ".groupBy('dc', 'host')", ".groupBy(*)"];

/// No scenario lasts an hour, but tasks with a TTL have their own group tables.
const LIFETIMES: &[&str] = &["", ".groupTTL(1h)"];

/// Each emits the field `v`.
const TRANSFORMS: &[&str] = &[
    "",
    r#"|where(lambda: "v" * theFactor > 1.0)"#,
    r#"|eval(lambda: "v" * theFactor + float(count() % 2)).as('v')"#,
    r#"|stateCount(lambda: "v" > theFloor)"#,
    "|default().field('v', theFloor)|derivative('v').unit(thePeriod)",
    "|window().period(thePeriod).every(thePeriod).align()|mean('v').as('v')",
    "|window().period(thePeriod).every(2s)",
    "|barrier().idle(thePeriod).delete(TRUE)|window().period(4s).every(4s)|max('v').as('v')",
    // An idle parent resumes with a whole write, which is merged in time order. Row by row, that order is lost.
    "|union(stream|from().measurement('n').groupBy('host')).idleTimeout(0s)",
    r#"|join(stream|from().measurement('n').groupBy('host')).as('a', 'b').on('host').tolerance(thePeriod).fill(theFloor)
        |eval(lambda: "a.v" + "b.v").as('v')"#,
];

const ALERTS: &[&str] = &[
    r#".crit(lambda: "v" > theThreshold)"#,
    r#".warn(lambda: "v" > 3.0).crit(lambda: "v" > theThreshold).stateChangesOnly()"#,
    r#".crit(lambda: "v" > 6.0).critReset(lambda: "v" < theThreshold)"#,
    r#".crit(lambda: "v" > theThreshold).id('{{ index .Tags "dc" }}')"#,
    r#".crit(lambda: spread("v") > theThreshold)"#,
];

#[derive(Clone)]
pub struct Script {
    /// For each of `LITERALS`, the index of its value.
    values: [usize; LITERALS.len()],
    filters: [&'static str; 2],
    measurement: &'static str,
    grouping: &'static str,
    lifetime: &'static str,
    transform: &'static str,
    alert: &'static str,
}

pub fn pick<T: Copy>(chance: &Chance, choices: &[T]) -> T {
    chance.pick(choices).expect("there are choices")
}

impl Script {
    pub fn draw(chance: &Chance) -> Script {
        Script {
            values: LITERALS.map(|(_, values)| chance.below(values.len() as u64) as usize),
            filters: pick(chance, FILTERS),
            measurement: pick(chance, MEASUREMENTS),
            grouping: pick(chance, GROUPINGS),
            lifetime: pick(chance, LIFETIMES),
            transform: pick(chance, TRANSFORMS),
            alert: pick(chance, ALERTS),
        }
    }

    /// A script with the same literals and a similar filter.
    pub fn draw_similar(&self, chance: &Chance) -> Script {
        let other = Script::draw(chance);
        let mut similar = match chance.below(3) {
            0 => Script { alert: other.alert, ..self.clone() },
            1 => Script { transform: other.transform, lifetime: other.lifetime, ..self.clone() },
            _ => Script { values: self.values, filters: self.filters, ..other },
        };

        if chance.one_in(2) {
            similar.filters.reverse();
        }
        similar
    }

    /// Changes one of the literals that the script uses.
    pub fn edit(&mut self, chance: &Chance) {
        let text = self.to_string();
        let used: Vec<usize> =
            (0..LITERALS.len()).filter(|&at| text.matches(LITERALS[at].0).count() > 1).collect();
        let at = pick(chance, &used);
        self.values[at] = (self.values[at] + 1) % LITERALS[at].1.len();
    }
}

impl Display for Script {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Script { values, filters: [filter, _], measurement, grouping, lifetime, transform, alert } = self;
        for ((name, choices), &value) in LITERALS.iter().zip(values) {
            writeln!(f, "var {name} = {}", choices[value])?;
        }
        writeln!(f, "{LAMBDAS}")?;
        writeln!(f, "var data = stream|from(){measurement}{filter}{grouping}{lifetime}{transform}")?;
        writeln!(f, "data|log()|httpOut('out')")?;
        writeln!(f, "data|alert(){alert}.message(theText).details('').topic('t')")
    }
}
