//! Permissions of users. Kapacitor decides by the path below its base and by the method.

use api_types::BASE;
use catalog::{Permission, User};
use http::Method;
use std::collections::BTreeSet;

/// The names of permissions in the API and the configuration.
pub const NAMES: [(&str, Permission); 6] = [
    ("api", Permission::Api),
    ("config_api", Permission::ConfigApi),
    ("write_points", Permission::WritePoints),
    ("read_api", Permission::ReadApi),
    ("on_call", Permission::OnCall),
    ("write_alerts", Permission::WriteAlerts),
];

/// Together these three are called `all`.
pub const ALL: [Permission; 3] = [Permission::Api, Permission::ConfigApi, Permission::WritePoints];

/// The resource of all routes that write points.
pub const WRITE: &str = "/write";

/// Routes for points outside of Kapacitor's API.
const WRITES: [&str; 5] =
    ["/write", "/api/v2/write", "/api/v3/write_lp", "/api/v1/prom/write", "/v1/metrics"];

pub fn parse<'n>(names: impl IntoIterator<Item = &'n str>) -> Result<BTreeSet<Permission>, String> {
    let mut permissions = BTreeSet::new();
    for name in names {
        match NAMES.iter().find(|(known, _)| *known == name) {
            Some((_, permission)) => drop(permissions.insert(*permission)),
            None if name == "all" => permissions.extend(ALL),
            None if name == "none" => {}
            None => {
                let name = tick::quote(name);
                let known = NAMES.map(|(known, _)| tick::quote(known)).join(", ");
                return Err(format!("unknown permission {name}; there are \"none\", {known} and \"all\""));
            }
        }
    }
    Ok(permissions)
}

pub fn resource(path: &str) -> &str {
    if WRITES.contains(&path) { WRITE } else { path.trim_prefix(BASE) }
}

/// Whether a request only reads although its method is POST, which clients of Prometheus use for queries.
pub fn is_posted_query(method: &Method, path: &str) -> bool {
    method == Method::POST && path == "/api/v1/query"
}

/// The privilege that a method needs; `None` if it needs none.
fn privilege(method: &Method) -> Option<&'static str> {
    match method.as_str() {
        "HEAD" | "OPTIONS" => None,
        "GET" => Some("read"),
        "DELETE" => Some("delete"),
        _ => Some("write"),
    }
}

/// Whether the path is about silences, or acknowledges or resolves alerts.
pub fn is_on_call(path: &str) -> bool {
    let of_alerts =
        path.strip_prefix(BASE).and_then(|path| path.strip_prefix("/alerts/")).unwrap_or_default();
    matches!(of_alerts, "acknowledge" | "resolve" | "silences")
        || of_alerts.starts_with("silences/")
        || path == "/api/v2/silences"
        || path.starts_with("/api/v2/silence/")
}

/// The permission that allows a change without `api`, if there is one.
fn narrow_permission(method: &Method, path: &str) -> Option<Permission> {
    if method == Method::POST && path == "/api/v2/alerts" {
        Some(Permission::WriteAlerts)
    } else {
        is_on_call(path).then_some(Permission::OnCall)
    }
}

/// The error has Kapacitor's text.
pub fn check(user: &User, method: &Method, path: &str) -> Result<(), String> {
    if user.admin {
        return Ok(());
    }

    let method = if is_posted_query(method, path) { &Method::GET } else { method };
    let Some(privilege) = privilege(method) else { return Ok(()) };
    let resource = resource(path);
    let has = |permission| user.permissions.contains(&permission);
    let allowed = match resource.split('/').nth(1).unwrap_or_default() {
        // InfluxDB clients ping and create a database before they write.
        "ping" | "query" => !user.permissions.is_empty(),
        "write" => has(Permission::WritePoints),
        "config" => has(Permission::ConfigApi),
        // A user who can create users could create an administrator. Backups contain the secrets of handlers.
        "users" | "storage" => false,
        _ if privilege == "read" => {
            has(Permission::Api) || has(Permission::ReadApi) || has(Permission::OnCall)
        }
        _ => has(Permission::Api) || narrow_permission(method, path).is_some_and(has),
    };

    if allowed {
        return Ok(());
    }

    let resource = tick::quote(&format!("/api{resource}"));
    Err(format!("user {} does not have \"{privilege}\" privilege for resource {resource}", user.name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use Permission::{Api, ConfigApi, OnCall, ReadApi, WriteAlerts, WritePoints};

    #[test]
    fn by_path_and_method() {
        let every = NAMES.map(|(_, permission)| permission);
        for (method, path, allowed) in [
            ("GET", "/kapacitor/v1/tasks", vec![Api, ReadApi, OnCall]),
            ("POST", "/kapacitor/v1/tasks", vec![Api]),
            ("DELETE", "/kapacitor/v1/tasks/a", vec![Api]),
            ("GET", "/metrics", vec![Api, ReadApi, OnCall]),
            ("GET", "/kapacitor/v1/api/v2/tasks", vec![Api, ReadApi, OnCall]),
            ("POST", "/kapacitor/v1/api/v2/tasks/0000000000000001/runs", vec![Api]),
            ("POST", "/api/v2/silences", vec![Api, OnCall]),
            ("DELETE", "/api/v2/silence/a", vec![Api, OnCall]),
            ("POST", "/kapacitor/v1/alerts/acknowledge", vec![Api, OnCall]),
            ("POST", "/kapacitor/v1/alerts/resolve", vec![Api, OnCall]),
            ("POST", "/kapacitor/v1/alerts/silences", vec![Api, OnCall]),
            ("PUT", "/kapacitor/v1/alerts/silences/a", vec![Api, OnCall]),
            ("PUT", "/kapacitor/v1/alerts/routes", vec![Api]),
            ("POST", "/kapacitor/v1/alerts/topics/silences/handlers", vec![Api]),
            ("POST", "/api/v2/alerts", vec![Api, WriteAlerts]),
            ("GET", "/api/v2/alerts", vec![Api, ReadApi, OnCall]),
            ("POST", "/api/v1/query", vec![Api, ReadApi, OnCall]),
            ("GET", "/kapacitor/v1/ping", every.to_vec()),
            ("POST", "/kapacitor/v1/write", vec![WritePoints]),
            ("POST", "/write", vec![WritePoints]),
            ("POST", "/api/v2/write", vec![WritePoints]),
            ("POST", "/api/v3/write_lp", vec![WritePoints]),
            ("POST", "/v1/metrics", vec![WritePoints]),
            ("GET", "/kapacitor/v1/config/slack", vec![ConfigApi]),
            ("GET", "/kapacitor/v1/users", vec![]),
            ("GET", "/kapacitor/v1/storage/backup", vec![]),
            ("POST", "/query", every.to_vec()),
            ("PATCH", "/kapacitor/v1/users/ann", vec![]),
            ("HEAD", "/kapacitor/v1/users", every.to_vec()),
        ] {
            let method = Method::from_bytes(method.as_bytes()).expect("a method");
            let mut user =
                User { name: "ann".into(), hash: String::new(), admin: true, permissions: [].into() };
            assert_eq!(check(&user, &method, path), Ok(()), "an administrator may do everything");

            user.admin = false;
            for permission in every {
                user.permissions = [permission].into();
                let expected = allowed.contains(&permission);
                assert_eq!(check(&user, &method, path).is_ok(), expected, "{permission:?} {method} {path}");
            }
        }
    }
}
