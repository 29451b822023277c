//! The query of lists: `pattern`, `offset`, `limit` and `fields`.

use crate::call::{Call, number};
use crate::query;
use crate::reply::Reply;
use gofmt::glob::Glob;
use serde::Serialize;
use serde_json::{Map, Value, json};

/// The length of a list, unless the request gives another.
const LIMIT: i64 = 100;

/// The items that `pattern`, `offset` and `limit` select.
pub fn page<T>(
    call: &Call,
    items: impl IntoIterator<Item = T>,
    id: impl Fn(&T) -> &str,
) -> Result<impl Iterator<Item = T>, Reply> {
    let offset = number(call, "offset", 0)?;
    let limit = number(call, "limit", LIMIT)?;
    let pattern = call.param("pattern");
    let selects_all = pattern.is_empty();
    let glob = Glob::parse(&pattern);
    // As in Kapacitor, an invalid pattern matches nothing, and negative numbers are ignored.
    let wanted = move |item: &T| selects_all || glob.as_ref().is_ok_and(|glob| glob.matches(id(item)));
    let wanted = items.into_iter().filter(wanted).skip(usize::try_from(offset).unwrap_or(0));
    Ok(wanted.take(usize::try_from(limit).unwrap_or(usize::MAX)))
}

/// The requested fields, sorted as Go sorts them; `id` and `link` are always there. `usual` names the default fields and
/// `more` those that a list has only on request, with spaces between them.
pub fn fields(call: &Call, usual: &'static str, more: &'static str) -> Result<Vec<&'static str>, Reply> {
    let requested: Vec<_> = query::all(call.query(), "fields").collect();
    let mut fields =
        if requested.is_empty() { usual.split_whitespace().collect() } else { vec!["id", "link"] };
    for name in requested {
        let known = usual.split_whitespace().chain(more.split_whitespace()).find(|field| *field == name);
        let unknown = || Reply::bad_request(&format!("unsupported field {}", tick::quote(&name)));
        fields.push(known.ok_or_else(unknown)?);
    }

    fields.sort_unstable();
    fields.dedup();
    Ok(fields)
}

/// Responds with the list `name`, in which each item has only `fields`, in that order.
pub fn reply(name: &str, fields: &[&str], items: impl Iterator<Item: Serialize>) -> Reply {
    let select = |mut item: Value| -> Map<String, Value> {
        fields.iter().filter_map(|field| item.as_object_mut()?.swap_remove_entry(*field)).collect()
    };
    Reply::json(&Value::from_iter([(name, items.map(|item| select(json!(item))).collect::<Value>())]))
}
