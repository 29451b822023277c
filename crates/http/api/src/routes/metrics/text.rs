//! Writes Prometheus' text format.

use std::fmt::Write;

#[derive(Clone, Copy, Debug)]
pub enum Kind {
    Counter,
    Gauge,
}

#[derive(Default)]
pub struct Text {
    out: String,
    name: &'static str,
    /// The offset in `out` of the last family's samples.
    samples_start: usize,
}

impl Text {
    /// Begins a family; its samples follow.
    pub fn family(&mut self, name: &'static str, kind: Kind, help: &str) {
        self.name = name;
        let kind = match kind {
            Kind::Counter => "counter",
            Kind::Gauge => "gauge",
        };
        // Writing to a String cannot fail, here and below.
        let _ = writeln!(self.out, "# HELP {name} {help}\n# TYPE {name} {kind}");
        self.samples_start = self.out.len();
    }

    pub fn sample(&mut self, labels: &[(&str, &str)], value: f64) {
        self.out.push_str(self.name);
        for (number, (name, text)) in labels.iter().enumerate() {
            self.out.push(if number == 0 { '{' } else { ',' });
            let _ = write!(self.out, "{name}=\"");
            for c in text.chars() {
                match c {
                    '\\' => self.out.push_str("\\\\"),
                    '"' => self.out.push_str("\\\""),
                    '\n' => self.out.push_str("\\n"),
                    c => self.out.push(c),
                }
            }
            self.out.push('"');
        }

        self.out.push_str(if labels.is_empty() { " " } else { "} " });
        let _ = writeln!(self.out, "{value}");
    }

    /// A family of one sample without labels.
    pub fn single(&mut self, name: &'static str, kind: Kind, help: &str, value: f64) {
        self.family(name, kind, help);
        self.sample(&[], value);
    }

    /// Repeats the last family under its deprecated name, which breaks Prometheus' naming conventions.
    pub fn deprecated_alias(&mut self, name: &'static str, kind: Kind) {
        let current = self.name;
        let samples = self.out[self.samples_start..].to_owned();
        self.family(name, kind, &format!("Deprecated: use {current}."));
        for sample in samples.split_inclusive('\n') {
            self.out.push_str(name);
            self.out.push_str(&sample[current.len()..]);
        }
    }

    pub fn finish(self) -> String {
        self.out
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_are_escaped() {
        let mut text = Text::default();
        text.family("a_total", Kind::Counter, "What it is.");
        text.sample(&[("x", "q\"\\\n"), ("y", "")], 3.0);
        text.single("b", Kind::Gauge, "B.", 0.5);
        let expected = "# HELP a_total What it is.\n# TYPE a_total counter\na_total{x=\"q\\\"\\\\\\n\",y=\"\"} 3\n# HELP b B.\n# TYPE b gauge\nb 0.5\n";
        assert_eq!(text.finish(), expected);
    }

    #[test]
    fn an_alias_repeats_only_the_last_family() {
        let mut text = Text::default();
        text.single("a", Kind::Gauge, "A.", 1.0);
        text.family("new", Kind::Gauge, "B.");
        text.sample(&[("x", "new\n")], 2.0);
        text.sample(&[("x", "")], 3.0);
        text.deprecated_alias("older", Kind::Counter);
        let alias = "# HELP older Deprecated: use new.\n# TYPE older counter\nolder{x=\"new\\n\"} 2\nolder{x=\"\"} 3\n";
        assert_eq!(text.finish().split_once("new{x=\"\"} 3\n").map(|(_, rest)| rest), Some(alias));
    }
}
