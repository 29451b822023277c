//! Profiles in the credentials and configuration files that the AWS tools share.

use super::signature::Keys;
use std::collections::BTreeMap;

/// Settings that select a source of credentials that is not implemented.
const UNSUPPORTED: [&str; 4] = ["role_arn", "sso_session", "sso_start_url", "credential_process"];

/// The settings of a profile.
pub struct Profile(BTreeMap<String, String>);

impl Profile {
    /// Finds a profile in the contents of the two files. The credentials file takes precedence.
    pub fn find(name: &str, credentials: &str, config: &str) -> Option<Profile> {
        let in_config = if name == "default" { name.to_owned() } else { format!("profile {name}") };
        let sections = [section(config, &in_config), section(credentials, name)];
        if sections.iter().all(Option::is_none) {
            return None;
        }
        Some(Profile(sections.into_iter().flatten().flatten().collect()))
    }

    pub fn keys(&self) -> Option<Keys> {
        let get = |name: &str| self.0.get(name).filter(|value| !value.is_empty()).cloned();
        Some(Keys {
            access_key: get("aws_access_key_id")?,
            secret_key: get("aws_secret_access_key")?,
            session_token: get("aws_session_token").unwrap_or_default(),
        })
    }

    /// The setting through which the AWS tools would get this profile's credentials, and Farad cannot.
    pub fn unsupported(&self) -> Option<&'static str> {
        UNSUPPORTED.into_iter().find(|name| self.0.contains_key(*name))
    }
}

fn section(text: &str, name: &str) -> Option<Vec<(String, String)>> {
    let mut lines = text.lines().map(str::trim);
    lines
        .find(|line| line.strip_prefix('[').is_some_and(|rest| rest.trim_end_matches(']').trim() == name))?;
    let settings = lines.take_while(|line| !line.starts_with('[')).filter_map(|line| line.split_once('='));
    Some(settings.map(|(name, value)| (name.trim().to_owned(), value.trim().to_owned())).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn profiles() {
        let text = "[default]\naws_access_key_id = A\naws_secret_access_key = B=\n# x\n\n[ other ]\naws_access_key_id=C\naws_secret_access_key=D\naws_session_token=E\n[half]\naws_access_key_id=F";
        let config = "[profile other]\naws_access_key_id=X\n[profile third]\naws_access_key_id=G\naws_secret_access_key=H";
        let found = |name: &str| Profile::find(name, text, config).and_then(|profile| profile.keys());
        let keys = |access: &str, secret: &str, token: &str| {
            Some(Keys { access_key: access.into(), secret_key: secret.into(), session_token: token.into() })
        };
        assert_eq!(found("default"), keys("A", "B=", ""));
        assert_eq!(found("other"), keys("C", "D", "E"));
        assert_eq!(found("third"), keys("G", "H", ""));
        assert_eq!(found("half"), None);
        assert_eq!(found("none"), None);
    }
}
