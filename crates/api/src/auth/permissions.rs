//! Permissions of users. Kapacitor decides by the path below its base and by the method.

use crate::path::BASE;
use catalog::{Permission, User};
use http::Method;

/// The resource of all routes that write points.
pub const WRITE: &str = "/write";

/// Routes for points outside of Kapacitor's API.
const WRITES: [&str; 5] =
    ["/write", "/api/v2/write", "/api/v3/write_lp", "/api/v1/prom/write", "/v1/metrics"];

pub fn resource(path: &str) -> &str {
    if WRITES.contains(&path) { WRITE } else { path.strip_prefix(BASE).unwrap_or(path) }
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

/// The error has Kapacitor's text.
pub fn check(user: &User, method: &Method, path: &str) -> Result<(), String> {
    let Some(privilege) = privilege(method).filter(|_| !user.admin) else { return Ok(()) };
    let resource = resource(path);
    let has = |permission| user.permissions.contains(&permission);
    let allowed = match resource.split('/').nth(1).unwrap_or_default() {
        // Senders for InfluxDB ask for a database before they write.
        "ping" | "query" => !user.permissions.is_empty(),
        "write" => has(Permission::WritePoints),
        "config" => has(Permission::ConfigApi),
        // Who makes users can make an administrator. Backups hold the secrets of handlers.
        "users" | "storage" => false,
        _ => has(Permission::Api) || (privilege == "read" && has(Permission::ReadApi)),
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
    use Permission::{Api, ConfigApi, ReadApi, WritePoints};

    #[test]
    fn by_path_and_method() {
        for (method, path, allowed) in [
            ("GET", "/kapacitor/v1/tasks", vec![Api, ReadApi]),
            ("POST", "/kapacitor/v1/tasks", vec![Api]),
            ("DELETE", "/kapacitor/v1/tasks/a", vec![Api]),
            ("GET", "/metrics", vec![Api, ReadApi]),
            ("GET", "/kapacitor/v1/api/v2/tasks", vec![Api, ReadApi]),
            ("POST", "/kapacitor/v1/api/v2/tasks/0000000000000001/runs", vec![Api]),
            ("POST", "/api/v2/silences", vec![Api]),
            ("GET", "/kapacitor/v1/ping", vec![Api, ConfigApi, WritePoints, ReadApi]),
            ("POST", "/kapacitor/v1/write", vec![WritePoints]),
            ("POST", "/write", vec![WritePoints]),
            ("POST", "/api/v2/write", vec![WritePoints]),
            ("POST", "/api/v3/write_lp", vec![WritePoints]),
            ("POST", "/v1/metrics", vec![WritePoints]),
            ("GET", "/kapacitor/v1/config/slack", vec![ConfigApi]),
            ("GET", "/kapacitor/v1/users", vec![]),
            ("GET", "/kapacitor/v1/storage/backup", vec![]),
            ("POST", "/query", vec![Api, ConfigApi, WritePoints, ReadApi]),
            ("PATCH", "/kapacitor/v1/users/ann", vec![]),
            ("HEAD", "/kapacitor/v1/users", vec![Api, ConfigApi, WritePoints, ReadApi]),
        ] {
            let method = Method::from_bytes(method.as_bytes()).expect("a method");
            let mut user =
                User { name: "ann".into(), hash: String::new(), admin: true, permissions: [].into() };
            assert_eq!(check(&user, &method, path), Ok(()), "an administrator may do everything");
            user.admin = false;
            for permission in [Api, ConfigApi, WritePoints, ReadApi] {
                user.permissions = [permission].into();
                let expected = allowed.contains(&permission);
                assert_eq!(check(&user, &method, path).is_ok(), expected, "{permission:?} {method} {path}");
            }
        }
    }
}
