//! Finds suggestions for "did you mean".

/// Returns the candidate nearest to `name`, if it is near enough for `name` to be a typo.
pub fn did_you_mean<'a>(name: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let wanted = fold(name);
    let length = wanted.chars().count();
    let allowed = match length {
        0 => return None,
        1..=2 => 1,
        3..=7 => 2,
        _ => 3,
    };

    let mut best = None;
    for candidate in candidates {
        if candidate == name {
            continue;
        }

        let folded = fold(candidate);
        let distance = strsim::osa_distance(&wanted, &folded);

        // A name that shares nothing with the candidate is not a typo, however short both are.
        let near = distance <= allowed && distance < length.max(folded.chars().count());
        if near && best.is_none_or(|(least, _)| distance < least) {
            best = Some((distance, candidate));
        }
    }

    best.map(|(_, candidate)| candidate)
}

/// Only this many characters of a name are compared, because the cost is quadratic.
const MAX_CHARS: usize = 64;

fn fold(name: &str) -> String {
    name.chars().take(MAX_CHARS).flat_map(char::to_lowercase).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nearest() {
        let names = ["window", "where", "period", "every", "groupBy", "stream"];
        for (name, expected) in [
            ("widnow", Some("window")),
            ("groupby", Some("groupBy")),
            ("perid", Some("period")),
            ("strem", Some("stream")),
            ("everything", None),
            ("x", None),
            ("", None),
            ("where", None),
        ] {
            assert_eq!(did_you_mean(name, names), expected, "{name}");
        }
    }
}
