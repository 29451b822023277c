//! Checks of the settings for links and charts in notifications.

use super::Checks;
use super::addresses::url;
use crate::tables::Config;

/// The handlers whose services accept an uploaded image.
const CHART_HANDLERS: [&str; 6] = ["discord", "ntfy", "pushover", "smtp", "telegram", "webex"];

pub(super) fn check(config: &Config, checks: &mut Checks) {
    if !config.farad.external_url.is_empty() {
        checks.accept("farad.external-url", check_external_url(&config.farad.external_url));
    }

    for kind in &config.farad.chart_handlers {
        checks.one_of("farad.chart-handlers", kind, &CHART_HANDLERS);
    }

    let is_short = config.farad.chart_timeout.as_secs_f64() <= 20.0;
    checks.require(
        is_short,
        "farad.chart-timeout",
        "must be at most 20s, since it counts towards a delivery's timeout",
    );
}

/// Checks the address to which notifications link.
pub fn check_external_url(text: &str) -> Result<(), String> {
    let rest = text.strip_prefix("https://").or(text.strip_prefix("http://"));
    let rest = rest.ok_or("must start with http:// or https://")?;
    let authority = rest.split('/').next().unwrap_or_default();
    if authority.contains('@') {
        return Err("must not contain a user or password, because it appears in notifications".to_owned());
    }
    if authority.is_empty() || authority.starts_with(':') {
        return Err("must name a host, as in https://farad.example.com".to_owned());
    }
    if let Some(c) = text.chars().find(|c| c.is_whitespace() || "?#\"'<>\\|`".contains(*c)) {
        return Err(format!("must not contain {c:?}: give only the scheme, host, port and path"));
    }

    let mut segments = rest.trim_end_matches('/').split('/').skip(1);
    let is_plain = |segment: &str| {
        !matches!(segment, "" | "." | "..")
            && segment.chars().all(|c| c.is_ascii_alphanumeric() || "-._~".contains(c))
    };

    if !segments.clone().all(is_plain) {
        return Err("must have only letters, digits and - . _ ~ between the slashes of its path".to_owned());
    }
    if segments.any(|segment| segment == "console") {
        return Err("must not contain /console, which is added to it".to_owned());
    }
    url(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problems(change: impl FnOnce(&mut crate::tables::Farad)) -> String {
        let mut config = Config::default();
        let mut checks = Checks::default();
        change(&mut config.farad);
        check(&config, &mut checks);
        checks.problems.into_iter().map(|problem| problem.message).collect()
    }

    #[test]
    fn external_urls() {
        for good in ["", "http://f:9092", "https://f.example/", "http://[::1]:80", "https://f/ops/farad/"] {
            assert_eq!(problems(|farad| farad.external_url = good.into()), "", "{good}");
        }

        for (bad, part) in [
            ("farad.example.com", "must start with"),
            ("javascript:alert(1)", "must start with"),
            ("https://", "must name a host"),
            ("https://:80/a", "must name a host"),
            ("https://ann:s3cret@f", "user or password"),
            ("https://f/?a=b", "'?'"),
            ("https://f/a b", "' '"),
            ("https://f/console", "must not contain /console"),
            ("https://f/a;b", "only letters"),
            ("https://f:port", "invalid url"),
        ] {
            let found = problems(|farad| farad.external_url = bad.into());
            assert!(found.starts_with("farad.external-url: ") && found.contains(part), "{bad}: {found}");
            assert!(!found.contains("s3cret"), "{found}");
        }
    }

    #[test]
    fn chart_settings() {
        let found = problems(|farad| farad.chart_handlers = vec!["smtp".into(), "slack".into()]);
        assert!(found.starts_with("farad.chart-handlers: \"slack\" is not one of \"discord\""), "{found}");
        let found = problems(|farad| farad.chart_timeout = std::time::Duration::from_secs(21));
        assert!(found.contains("at most 20s"), "{found}");
    }
}
