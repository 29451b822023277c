//! What a load directory can define, in one form, whether it comes from a file or from a server. Two definitions are the same
//! when their `text` fields are equal.

pub mod files;
pub mod flux;
pub mod rules;
pub mod server;
pub mod silence;

use crate::dbrp;
use crate::vars::{self, Format};
use api_types::Dbrp;
use config::load_dir::{self, File, Kind};
use config::task_file::KEYS as TASK_KEYS;
use handler::Secrets;
use handler::definition::KEYS as HANDLER_KEYS;
use routing::secrets::{self, HIDDEN};
use serde_json::{Map, Value, json};
use std::path::Path;

pub struct Definition {
    pub kind: Kind,
    /// That of a handler is `TOPIC/ID`, that of a Flux task the name in its script.
    pub id: String,
    /// Its file. Of a definition on a server, the file that `export` makes.
    pub path: String,
    /// As `export` writes it.
    pub text: String,
    /// The body of the request that defines it, without the ID.
    pub request: Map<String, Value>,
    /// For a handler, the request without the secrets that its file refers to, and without those that the server hides.
    shown: Option<Box<Value>>,
    /// Why a task does not run.
    pub failure: String,
    /// The server would run it differently if it were stored again.
    pub is_outdated: bool,
}

impl Definition {
    /// Reads a file by the rules of the load directory, and warns about settings that have no effect.
    pub fn read(file: &File, warnings: &mut Vec<String>) -> Result<Definition, String> {
        let (id, request) = match (file.kind, file.format) {
            (Kind::Template | Kind::Task, load_dir::Format::Tick) => {
                let program = tick::parse(&file.text).map_err(|wrong| wrong.one_line(&file.text))?;
                if file.kind == Kind::Task && tick::dbrps(&program).is_empty() {
                    let missing =
                        r#"it declares no database: begin it with dbrp "telegraf"."autogen", for example"#;
                    return Err(missing.to_owned());
                }
                (file.stem.clone(), Map::from_iter([("script".to_owned(), json!(file.text))]))
            }
            (Kind::Routes, _) => {
                let document = handler::alertmanager::read(&file.text, Path::new(&file.path), warnings)?;
                (server::TREE.to_owned(), document.as_object().cloned().unwrap_or_default())
            }
            (Kind::Handler, _) => {
                let (id, request) =
                    read_handler(&file.text, Secrets::ReadFor(Path::new(&file.path)), warnings)?;
                let (_, shown) = read_handler(&file.text, Secrets::Hidden, &mut Vec::new())?;
                let shown = Definition::new(file.kind, String::new(), String::new(), shown).shown;
                return Ok(Definition {
                    shown,
                    ..Definition::new(file.kind, id, file.path.clone(), request)
                });
            }
            (Kind::Table, _) => {
                let rows = offline::rows::read(Path::new(&file.path), &file.text, warnings)?;
                (file.stem.clone(), Map::from_iter([("rows".to_owned(), rows.into())]))
            }
            (Kind::Rules, _) => (file.stem.clone(), rules::read(&file.text, warnings)?),
            (Kind::Silence, _) => (
                file.stem.clone(),
                silence::of_file(&file.stem, config::silence_file::read(&file.text, warnings)?)?,
            ),
            (Kind::Flux, _) | (_, load_dir::Format::Flux) => {
                let options = ::flux::Options::read(&file.text);
                let options = options.map_err(|why| format!("invalid options: {why}"))?;
                (options.name, Map::from_iter([("flux".to_owned(), json!(file.text))]))
            }
            (_, load_dir::Format::Yaml | load_dir::Format::Csv) => {
                let task = vars::read_task_file(&file.text, Format::Yaml)?;
                check_keys(&file.text, &TASK_KEYS)?;
                warnings.extend(task.warnings);
                if !task.settings.contains_key("template-id") {
                    return Err(
                        "template-id is missing: a task with a script of its own is a .tick file".to_owned()
                    );
                }
                (if task.id.is_empty() { file.stem.clone() } else { task.id }, task.settings)
            }
        };
        Ok(Definition::new(file.kind, id, file.path.clone(), request))
    }

    /// Empty members of the request count as missing.
    fn new(kind: Kind, id: String, path: String, mut request: Map<String, Value>) -> Definition {
        request.retain(|_, value| {
            matches!(kind, Kind::Routes | Kind::Table | Kind::Rules)
                || ![json!(null), json!(""), json!([]), json!({})].contains(value)
        });
        let shown = (kind == Kind::Handler).then(|| Box::new(request.clone().into()));
        Definition {
            kind,
            id,
            path,
            text: text(kind, &request),
            request,
            shown,
            failure: String::new(),
            is_outdated: false,
        }
    }

    /// Its text for a terminal or the log of a build.
    pub fn shown_text(&self) -> String {
        self.shown
            .as_deref()
            .and_then(Value::as_object)
            .map_or_else(|| self.text.clone(), |shown| text(self.kind, shown))
    }

    /// Takes secrets out of the text where the server hides them. Returns true if there were any: only the server can compare them.
    pub fn hide_secrets(&mut self, on_server: &Definition) -> bool {
        let mut request = Value::Object(self.request.clone());
        let on_server = on_server.request.clone().into();
        hide(&mut request, &on_server);
        if let Some(shown) = &mut self.shown {
            hide(shown, &on_server);
        }
        let Value::Object(request) = request else { return false };
        self.text = text(self.kind, &request);
        request != self.request
    }

    /// The text of a server's definition for a terminal, without the values that its file has as secrets.
    pub fn shown_beside(&self, in_file: &Definition) -> String {
        let (Some(own), Some(of_file)) = (&self.shown, &in_file.shown) else { return self.shown_text() };
        let mut shown = Value::clone(own);
        hide(&mut shown, of_file);
        shown.as_object().map_or_else(String::new, |shown| text(self.kind, shown))
    }

    /// The file was exported from a server that hides its secrets.
    pub fn lacks_secrets(&self) -> bool {
        self.kind == Kind::Handler && self.text.contains(HIDDEN)
    }

    /// The script of a template or a task, unless it comes from a template.
    pub fn script(&self) -> Option<&str> {
        self.request.get("script").and_then(Value::as_str)
    }

    /// Why no file of a load directory can express this definition.
    pub fn left_out(&self) -> Option<&'static str> {
        if File::new(&self.path, String::new()).is_none() {
            return Some("servers do not load files with this name");
        }
        let has_both = self.script().is_some() && self.request.contains_key("vars");
        has_both.then_some("it has a script of its own and variables: make the script a template")
    }
}

fn read_handler(
    text: &str,
    secrets: Secrets<'_>,
    warnings: &mut Vec<String>,
) -> Result<(String, Map<String, Value>), String> {
    check_keys(text, &HANDLER_KEYS)?;
    let mut file = handler::definition::read(vars::read_document(text, Format::Yaml)?);
    handler::definition::resolve_secrets(&mut file, secrets)?;
    warnings.extend(file.warnings.iter().cloned());

    let (topic, spec) = handler::definition::spec(&file)?;
    // As in Go, the case of the names does not matter.
    let member = |name: &&str| file.values.iter().find(|(key, _)| key.eq_ignore_ascii_case(name));
    let request: Map<String, Value> = HANDLER_KEYS
        .iter()
        .filter_map(|name| member(name).map(|(_, value)| ((*name).to_owned(), value.clone())))
        .collect();
    Ok((format!("{topic}/{}", spec.id), request))
}

/// Rejects unknown keys that look misspelt. Others only get a warning.
fn check_keys(text: &str, known: &[&str]) -> Result<(), String> {
    for key in vars::read_document(text, Format::Yaml)?.values.keys() {
        let is_known = known.iter().any(|known| known.eq_ignore_ascii_case(key));
        if let Some(meant) = tick::did_you_mean(key, known.iter().copied())
            && !is_known
        {
            return Err(format!("unknown key {key}: did you mean {meant}?"));
        }
    }
    Ok(())
}

fn hide(value: &mut Value, shown: &Value) {
    match (value, shown) {
        (Value::Object(members), Value::Object(shown)) => {
            for (name, value) in members {
                hide(value, shown.get(name).unwrap_or(&Value::Null));
            }
        }
        (Value::String(text), Value::String(shown)) => {
            // Of a URL only parts are hidden. If other parts are hidden already, it is another URL.
            if (shown == HIDDEN || !text.contains(HIDDEN))
                && let Some((begin, _)) = shown.split_once(HIDDEN)
                && let Some((_, end)) = shown.rsplit_once(HIDDEN)
                && text.starts_with(begin)
                && text.ends_with(end)
            {
                text.clone_from(shown);
            }
        }
        _ => {}
    }
}

fn text(kind: Kind, request: &Map<String, Value>) -> String {
    let script = request.get("script").and_then(Value::as_str).unwrap_or_default();
    match kind {
        Kind::Template => formatted(script),
        Kind::Task if !request.contains_key("template-id") && !request.contains_key("vars") => {
            let named: String =
                dbrps(request).iter().map(|pair| format!("dbrp {}\n", dbrp::show(pair))).collect();
            formatted(&format!("{named}{script}"))
        }
        Kind::Task => {
            let mut task = request.clone();
            if let Some(Value::Object(vars)) = task.get_mut("vars") {
                for var in vars.values_mut() {
                    *var = plain(var);
                }
            }
            yaml(&["template-id", "script", "dbrps", "vars"], &task)
        }
        Kind::Handler => yaml(&HANDLER_KEYS, request),
        Kind::Routes => write_yaml(&secrets::hidden(&Value::Object(request.clone()))),
        Kind::Table => write_yaml(request.get("rows").unwrap_or(&json!({}))),
        Kind::Rules => rules::text_of_request(request),
        Kind::Silence => yaml(&config::silence_file::KEYS, request),
        Kind::Flux => {
            let script = request.get("flux").and_then(Value::as_str).unwrap_or_default();
            format!("{}\n", script.trim_end())
        }
    }
}

/// As the server shows scripts: files may have them in another form.
fn formatted(script: &str) -> String {
    tick::parse(script).map_or_else(|_| script.to_owned(), |program| tick::format(&program))
}

fn dbrps(request: &Map<String, Value>) -> Vec<Dbrp> {
    request.get("dbrps").and_then(|pairs| serde_json::from_value(pairs.clone()).ok()).unwrap_or_default()
}

/// A variable as people write it. Servers show durations in nanoseconds, and add an empty description.
pub fn plain(var: &Value) -> Value {
    let value = &var["value"];
    let value = match var["type"].as_str() {
        Some("duration") => {
            let nanos = value.as_i64().or_else(|| tick::duration::parse_influx(value.as_str()?).ok());
            nanos.map_or_else(|| value.clone(), |nanos| json!(tick::duration::format_influx(nanos)))
        }
        Some("float") => json!(value.as_f64()),
        Some("star") => json!(""),
        Some("list") => value.as_array().into_iter().flatten().map(plain).collect(),
        _ => value.clone(),
    };
    json!({"type": var["type"], "value": value})
}

/// Writes the members that have these names, in this order.
fn yaml(names: &[&str], members: &Map<String, Value>) -> String {
    let chosen = names.iter().filter_map(|name| Some(((*name).to_owned(), members.get(*name)?.clone())));
    let mut chosen: Map<String, Value> = chosen.collect();
    for value in chosen.values_mut() {
        value.sort_all_objects();
    }
    write_yaml(&Value::Object(chosen))
}

pub fn write_yaml(value: &Value) -> String {
    // JSON is YAML as well.
    serde_saphyr::to_string(value).unwrap_or_else(|_| format!("{value:#}\n"))
}
