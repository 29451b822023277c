//! Creates, lists, shows, changes and deletes users.

use crate::call::{Call, named};
use crate::json::{link, strings};
use crate::listing;
use crate::reply::Reply;
use crate::state::Server;
use api_types::{BASE, NewUser, UserChange};
use auth::PASSWORD_BYTES_MAX;
use auth::permissions::{ALL, NAMES, parse};
use catalog::{Permission, User, UserPatch};
use http::StatusCode;
use std::collections::BTreeSet;
use std::sync::Arc;

const PREFIX: &str = "/kapacitor/v1/users/";

/// The fields of lists.
const FIELDS: &str = "link name permissions type";

const NAME_BYTES_MAX: usize = 256;

/// GET /users
pub async fn list(call: Call) -> Result<Reply, Reply> {
    let users: Vec<Arc<User>> = users(&call)?.users().cloned().collect();
    let users = listing::page(&call, users, |user| &user.name)?;
    let mut fields = listing::fields(&call, FIELDS, "")?;
    if !fields.contains(&"name") {
        fields.push("name");
        fields.sort_unstable();
    }
    Ok(listing::reply("users", &fields, users.map(|user| view(&user))))
}

/// The catalog. Without `[auth] enabled` there are no routes for users.
fn users(call: &Call) -> Result<impl std::ops::Deref<Target = catalog::Catalog> + '_, Reply> {
    if call.server.settings.auth.users { Ok(call.server.engine.catalog()) } else { Err(Reply::not_found()) }
}

/// GET /users/NAME
pub async fn show(call: Call) -> Result<Reply, Reply> {
    shown(&call, named(call.rest(PREFIX), "username")?)
}

fn shown(call: &Call, name: &str) -> Result<Reply, Reply> {
    let user = users(call)?.user(name).cloned().ok_or_else(no_user)?;
    Ok(Reply::object(view(&user)))
}

fn view(user: &User) -> api_types::User {
    let has = |permission| user.permissions.contains(permission);
    let names = NAMES.iter().filter(|(_, permission)| user.permissions.contains(permission));
    api_types::User {
        link: link("self", &format!("{BASE}/users/{}", user.name)),
        name: user.name.to_string(),
        r#type: if user.admin { "admin" } else { "normal" }.into(),
        permissions: if ALL.iter().all(has) {
            strings(["all"])
        } else {
            strings(names.map(|(name, _)| name))
        },
    }
}

/// POST /users
pub async fn create(mut call: Call) -> Result<Reply, Reply> {
    users(&call).map(drop)?;
    let request: NewUser = call.read().await?;
    let name = request.name;
    if name.is_empty() {
        return Err(Reply::bad_request("username is required"));
    }

    // A path cannot name these.
    if matches!(&*name, "." | "..") || name.len() > NAME_BYTES_MAX {
        return Err(Reply::bad_request(&format!(
            "a username has up to {NAME_BYTES_MAX} letters, and not only dots"
        )));
    }

    if !name.chars().all(|c| c.is_alphabetic() || c.is_ascii_digit() || "-._@".contains(c)) {
        return Err(Reply::bad_request(&format!(
            "username must contain only letters, numbers, '-', '.', '@' and '_'. {}",
            tick::quote(&name)
        )));
    }

    let Some(hash) = hash(&call.server, &request.password).await? else {
        return Err(Reply::bad_request("password is required"));
    };
    let admin = is_admin(&request.r#type)?.unwrap_or(false);
    let permissions = permissions(request.permissions)?.unwrap_or_default();
    let user = User { name: name.as_str().into(), hash, admin, permissions };
    call.server.engine.create_user(user).await?;
    shown(&call, &name)
}

/// PATCH /users/NAME
pub async fn update(mut call: Call) -> Result<Reply, Reply> {
    let name = named(call.rest(PREFIX), "username")?.to_owned();
    if users(&call)?.user(&name).is_none() {
        return Err(no_user());
    }

    let request: UserChange = call.read().await?;
    let admin = is_admin(&request.r#type)?;
    if admin == Some(false) {
        keep_one_admin(&call, &name)?;
    }

    let hash = hash(&call.server, &request.password).await?;
    let patch = UserPatch { hash, admin, permissions: permissions(request.permissions)? };
    call.server.engine.update_user(&name, patch).await?;
    shown(&call, &name)
}

/// DELETE /users/NAME
pub async fn delete(call: Call) -> Result<Reply, Reply> {
    let name = named(call.rest(PREFIX), "username")?;
    keep_one_admin(&call, name)?;
    call.server.engine.delete_user(name).await?;
    Ok(Reply::no_content())
}

/// Refuses to demote or delete the only administrator, because nobody could undo that.
fn keep_one_admin(call: &Call, name: &str) -> Result<(), Reply> {
    let users = users(call)?;
    let mut admins = users.users().filter(|user| user.admin);
    match (admins.next(), admins.next()) {
        (Some(only), None) if &*only.name == name => {
            Err(Reply::bad_request(&format!("{name} is the only administrator: create another one first")))
        }
        _ => Ok(()),
    }
}

fn no_user() -> Reply {
    Reply::error(StatusCode::NOT_FOUND, "no user exists")
}

/// The hash of the password, if there is one.
async fn hash(server: &Server, password: &str) -> Result<Option<String>, Reply> {
    if password.len() > PASSWORD_BYTES_MAX {
        return Err(Reply::bad_request(&format!("the password is longer than {PASSWORD_BYTES_MAX} bytes")));
    }
    Ok(if password.is_empty() { None } else { Some(server.auth.passwords.hash(password).await) })
}

fn is_admin(kind: &str) -> Result<Option<bool>, Reply> {
    match kind {
        "" => Ok(None),
        "normal" => Ok(Some(false)),
        "admin" => Ok(Some(true)),
        other => Err(Reply::bad_request(&format!("unknown user type {other}: expected normal or admin"))),
    }
}

fn permissions(names: Option<Vec<String>>) -> Result<Option<BTreeSet<Permission>>, Reply> {
    let permissions = names.map(|names| parse(names.iter().map(String::as_str))).transpose();
    permissions.map_err(|error| Reply::bad_request(&format!("invalid permissions: {error}")))
}
