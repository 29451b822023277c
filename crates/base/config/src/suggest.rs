//! Finds the known name nearest to an unknown one, for "did you mean".

/// The candidate that differs least from `name`, if it differs little enough for a typo. Letter
/// case, `-` and `_` do not count.
pub(crate) fn nearest<'a>(name: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let wanted = fold(name);
    let limit = (wanted.len() / 3).clamp(1, 4);
    candidates
        .into_iter()
        .map(|candidate| (fold(candidate), candidate))
        // The distance takes quadratic time, and is at least the difference of the lengths.
        .filter(|(folded, _)| folded.len().abs_diff(wanted.len()) <= limit)
        .map(|(folded, candidate)| (strsim::osa_distance(&wanted, &folded), candidate))
        .filter(|(distance, _)| *distance <= limit)
        .min()
        .map(|(_, candidate)| candidate)
}

fn fold(name: &str) -> String {
    name.to_ascii_lowercase().replace('-', "_")
}

#[cfg(test)]
mod tests {
    use super::nearest;

    #[test]
    fn suggests_only_for_typos() {
        let names = ["bind-address", "enabled", "urls", "url", "https-enabled"];
        for (name, expected) in [
            ("bind_adress", Some("bind-address")),
            ("enbaled", Some("enabled")),
            ("Urls", Some("urls")),
            ("ulr", Some("url")),
            ("retention", None),
            ("x", None),
        ] {
            assert_eq!(nearest(name, names), expected, "{name}");
        }
    }
}
