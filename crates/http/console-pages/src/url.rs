//! Addresses of pages.

use gofmt::url::escape;

/// The address of the first page. All others are below it.
pub const ROOT: &str = "/console";

/// The address of a page with parameters.
pub fn page(path: &[&str], query: &[(&str, &str)]) -> String {
    let mut url = ROOT.to_owned();
    for part in path {
        url.push('/');
        url.push_str(&escape(part));
    }
    with_query(url, query)
}

/// Adds parameters to an address. Empty ones are left out.
pub fn with_query(mut url: String, query: &[(&str, &str)]) -> String {
    for (at, (name, value)) in query.iter().filter(|(_, value)| !value.is_empty()).enumerate() {
        url.push(if at == 0 { '?' } else { '&' });
        url.push_str(&escape(name));
        url.push('=');
        url.push_str(&escape(value));
    }
    url
}

/// Parameters of an address that a page changes for its links.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Query(pub Vec<(String, String)>);

impl Query {
    /// The same with other values for a parameter, on the first page of a list.
    pub fn with(&self, name: &str, value: &str) -> Query {
        let others = self.0.iter().filter(|(other, _)| other != name && other != "page").cloned();
        Query(others.chain([(name.to_owned(), value.to_owned())]).collect())
    }

    /// The same with one more value of a parameter.
    pub fn and(&self, name: &str, value: &str) -> Query {
        let all = self.without(name, value).0.into_iter();
        Query(all.chain([(name.to_owned(), value.to_owned())]).collect())
    }

    pub fn without(&self, name: &str, value: &str) -> Query {
        let others = self
            .0
            .iter()
            .filter(|(other, other_value)| (other != name || other_value != value) && other != "page");
        Query(others.cloned().collect())
    }

    pub fn on(&self, path: &[&str]) -> String {
        let pairs: Vec<(&str, &str)> = self.0.iter().map(|(name, value)| (&**name, &**value)).collect();
        page(path, &pairs)
    }

    pub fn get(&self, name: &str) -> &str {
        self.0.iter().find(|(other, _)| other == name).map_or("", |(_, value)| value)
    }

    pub fn all(&self, name: &str) -> impl Iterator<Item = &str> {
        self.0.iter().filter(move |(other, _)| other == name).map(|(_, value)| &**value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses() {
        assert_eq!(page(&[], &[]), "/console");
        assert_eq!(
            page(&["tasks", "a/b?\"ö"], &[("q", ""), ("match", "a=b&c")]),
            "/console/tasks/a%2Fb%3F%22%C3%B6?match=a%3Db%26c"
        );

        let query = Query(vec![
            ("match".into(), "a=1".into()),
            ("page".into(), "3".into()),
            ("level".into(), "x".into()),
        ]);
        assert_eq!(query.with("level", "").on(&[]), "/console?match=a%3D1");
        assert_eq!(query.and("match", "b=2").on(&[]), "/console?match=a%3D1&level=x&match=b%3D2");
        assert_eq!(query.without("match", "a=1").on(&["history"]), "/console/history?level=x");
    }
}
