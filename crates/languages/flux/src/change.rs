//! Changes options in a script, and leaves the rest as it is.

use crate::lex::{quote, tokens};
use crate::options::record;
use crate::schedule::duration;

/// New values of options. `None` leaves one as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Changes {
    pub name: Option<String>,
    /// Replaces a cron expression, and vice versa.
    pub every: Option<String>,
    pub cron: Option<String>,
    /// Zero removes it.
    pub offset: Option<String>,
    pub concurrency: Option<u32>,
    pub retry: Option<u32>,
}

impl Changes {
    /// The script with the changes.
    pub fn apply(&self, script: &str) -> Result<String, String> {
        if *self == Changes::default() {
            return Ok(script.to_owned());
        }
        if self.every.is_some() && self.cron.is_some() {
            return Err("cannot specify both every and cron".to_owned());
        }

        let tokens = tokens(script)?;
        let (option, members) = record(&tokens)?;

        let mut new: Vec<(&str, Option<String>)> = Vec::new();
        if let Some(name) = &self.name {
            new.push(("name", Some(quote(name))));
        }

        if let Some(every) = &self.every {
            duration(every).map_err(|why| format!("every: {why}"))?;
            new.extend([("every", Some(every.clone())), ("cron", None)]);
        }

        if let Some(cron) = &self.cron {
            new.extend([("cron", Some(quote(cron))), ("every", None)]);
        }

        if let Some(offset) = &self.offset {
            let zero =
                duration(offset.trim_start_matches('-')).map_err(|why| format!("offset: {why}"))? == (0, 0);
            new.push(("offset", if zero { None } else { Some(offset.clone()) }));
        }

        for (name, number) in [("concurrency", self.concurrency), ("retry", self.retry)] {
            if let Some(number) = number {
                new.push((name, Some(number.to_string())));
            }
        }

        let mut kept: Vec<(&str, String)> =
            members.iter().map(|member| (member.name, script[member.value_range()].to_owned())).collect();
        for (name, value) in new {
            let place = kept.iter().position(|(known, _)| *known == name);
            match (place, value) {
                (Some(place), Some(value)) => kept[place].1 = value,
                (Some(place), None) => drop(kept.remove(place)),
                (None, Some(value)) => kept.push((name, value)),
                (None, None) => {}
            }
        }

        let open = tokens[option + 3];
        let close = tokens[option + 4..].iter().find(|token| token.depth == open.depth);
        let close = close.map_or(script.len(), |close| close.start);
        let kept: Vec<String> = kept.into_iter().map(|(name, value)| format!("{name}: {value}")).collect();
        Ok(format!("{}{}{}", &script[..open.end()], kept.join(", "), &script[close..]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_options_change() {
        let script = "// a\noption task = {name: \"a\", every: 1h, offset: 5m}\n\nfrom( bucket:\"b\" )";
        let given = |text: &str| Some(text.to_owned());
        for (changes, expected) in [
            (
                Changes { name: given("b\"c"), ..Changes::default() },
                "{name: \"b\\\"c\", every: 1h, offset: 5m}",
            ),
            (
                Changes { cron: given("0 * * * *"), ..Changes::default() },
                "{name: \"a\", offset: 5m, cron: \"0 * * * *\"}",
            ),
            (
                Changes { every: given("2h"), offset: given("0s"), retry: Some(3), ..Changes::default() },
                "{name: \"a\", every: 2h, retry: 3}",
            ),
        ] {
            let changed = changes.apply(script).expect("valid");
            assert_eq!(changed, format!("// a\noption task = {expected}\n\nfrom( bucket:\"b\" )"));
        }

        let both = Changes { every: given("1h"), cron: given("* * * * *"), ..Changes::default() };
        assert_eq!(both.apply(script), Err("cannot specify both every and cron".to_owned()));

        let wrong = Changes { every: given("1h} x"), ..Changes::default() };
        assert!(wrong.apply(script).is_err(), "a value cannot leave its place");
    }
}
