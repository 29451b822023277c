//! `kapacitorctl user`: manages the users of the API.

use super::session::{Failure, Session};
use super::text::{columns, row};
use super::{Arguments, Command};
use crate::client::{Cause, ClientError};
use api_types::{NewUser, UserChange};
use gofmt::flags::{Flag, Kind};
use reqwest::StatusCode;
use serde_json::{Value, json};

const TYPE: Flag = Flag { name: "type", kind: Kind::Text, doc: "normal, or admin for full access." };
const PERMISSIONS: Flag = Flag {
    name: "permissions",
    kind: Kind::Text,
    doc: "Comma-separated permissions of a normal user: write_points, write_alerts, read_api, on_call, api, config_api, all or none.",
};
const PASSWORD_FILE: Flag = Flag {
    name: "password-file",
    kind: Kind::Text,
    doc: "Read the password from the first line of this file.",
};

pub(super) const LIST: Command = Command {
    name: "user list",
    arguments: "",
    summary: "List the users of the API.",
    more: "",
    flags: &[],
    run: list,
};

pub(super) const ADD: Command = Command {
    name: "user add",
    arguments: "[-type TYPE] [-permissions LIST] NAME",
    summary: "Add a user of the API.",
    more: "
	Prompts for the password. Without a terminal, it is read from the first line of standard input.

		$ kapacitorctl user add -permissions write_points telegraf
",
    flags: &[TYPE, PERMISSIONS, PASSWORD_FILE],
    run: add,
};

pub(super) const SET: Command = Command {
    name: "user set",
    arguments: "[-password] [-type TYPE] [-permissions LIST] NAME",
    summary: "Change the password, type or permissions of a user.",
    more: "
	Properties that are not specified stay unchanged. The given permissions replace all existing ones.

		$ kapacitorctl user set -password admin
		$ kapacitorctl user set -permissions api,write_points ann
",
    flags: &[
        Flag {
            name: "password",
            kind: Kind::Switch,
            doc: "Prompt for a new password, or read it from standard input.",
        },
        TYPE,
        PERMISSIONS,
        PASSWORD_FILE,
    ],
    run: set,
};

pub(super) const REMOVE: Command = Command {
    name: "user remove",
    arguments: "NAME",
    summary: "Remove a user of the API.",
    more: "",
    flags: &[],
    run: remove,
};

fn list(session: &mut Session<'_>, given: &Arguments) -> Result<(), Failure> {
    given.nothing()?;
    let users = session.client.users().map_err(explained)?;
    if session.json {
        return session.print(&Value::Array(users));
    }

    let mut rows = vec![row(["Name", "Type", "Permissions"])];
    for user in &users {
        let text = |name: &str| user[name].as_str().unwrap_or_default();
        let permissions = user["permissions"].as_array().into_iter().flatten();
        let permissions: Vec<&str> = permissions.filter_map(Value::as_str).collect();
        rows.push(row([text("name"), text("type"), &permissions.join(",")]));
    }

    Ok(session.out.write_all(columns(&rows).as_bytes())?)
}

fn add(session: &mut Session<'_>, given: &Arguments) -> Result<(), Failure> {
    let name = given.only("the name of the user")?;
    let UserChange { r#type, permissions, .. } = changes(given);
    let user =
        NewUser { name: name.to_owned(), password: password(session, given, name)?, r#type, permissions };
    session.client.create_user(&user).map_err(explained)?;
    done(session, "Added", name)
}

fn set(session: &mut Session<'_>, given: &Arguments) -> Result<(), Failure> {
    let name = given.only("the name of the user")?;
    let mut user = changes(given);
    if given.flags.on("password") || !given.flags.text("password-file").is_empty() {
        user.password = password(session, given, name)?;
    }
    if user.password.is_empty() && user.r#type.is_empty() && user.permissions.is_none() {
        return Err(Failure::Usage("specify what to change: -password, -type or -permissions".to_owned()));
    }

    session.client.update_user(name, &user).map_err(explained)?;
    done(session, "Changed", name)
}

fn remove(session: &mut Session<'_>, given: &Arguments) -> Result<(), Failure> {
    let name = given.only("the name of the user")?;
    session.client.delete_user(name).map_err(explained)?;
    done(session, "Removed", name)
}

fn done(session: &mut Session<'_>, verb: &str, name: &str) -> Result<(), Failure> {
    if session.json {
        return session.print(&json!({verb.to_lowercase(): name}));
    }
    Ok(writeln!(session.out, "{verb} user {name}")?)
}

/// What `-type` and `-permissions` change.
fn changes(given: &Arguments) -> UserChange {
    let permissions = match given.flags.text("permissions") {
        "" => None,
        names => Some(names.split(',').map(|name| name.trim().to_owned()).collect()),
    };
    UserChange { r#type: given.flags.text("type").to_owned(), permissions, ..UserChange::default() }
}

/// Reads a password. It is never an argument, because other users of the machine can see those.
fn password(session: &Session<'_>, given: &Arguments, name: &str) -> Result<String, Failure> {
    let file = given.flags.text("password-file");
    let surroundings = session.surroundings;
    let failed = |error| Failure::Failed(format!("cannot read the password: {error}"));
    let text = if !file.is_empty() {
        files::read_given(file)
    } else if surroundings.is_interactive() {
        let ask = |what: &str| rpassword::prompt_password(format!("{what} for {name}: ")).map_err(failed);
        let password = ask("Password")?;
        if ask("Repeat password")? != password {
            return Err(Failure::Failed("the two passwords differ: nothing was changed".to_owned()));
        }
        Ok(password)
    } else {
        surroundings.read_line()
    };

    match text.map_err(failed)?.lines().next() {
        None | Some("") => Err(Failure::Failed("the password is empty".to_owned())),
        Some(password) => Ok(password.to_owned()),
    }
}

fn explained(error: ClientError) -> Failure {
    match &error {
        ClientError::Refused { status: StatusCode::NOT_FOUND, cause: Cause::UnknownRoute, .. } => {
            Failure::Failed(
                "authentication is disabled on the server: enable it with [http] auth-enabled = true"
                    .to_owned(),
            )
        }
        _ => Failure::Failed(error.to_string()),
    }
}
