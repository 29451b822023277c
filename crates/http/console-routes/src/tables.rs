//! Lists, creates, edits and deletes the tables that `sideload` nodes read.

mod cell;
mod edits;

use super::form::Submission;
use super::{Page, PageRequest};
use api::Server;
use api::reply::Reply;
use catalog::tables::Table;
use console_pages::Place;
use console_pages::tables::{Cell, LENGTH, Row, Summary};
use console_pages::url::page;
use edits::Edits;
use http::{Method, StatusCode};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// With up to this many keys on a page, every row has a field for each of them.
const COLUMNS_MAX: usize = 8;

/// Values that are shown of one row.
const CELLS_MAX: usize = 100;

/// Lines of the form that add a value.
const ADDITIONS: usize = 3;

pub async fn show(server: &Arc<Server>, request: &PageRequest) -> Result<Page, Reply> {
    match &request.path[1..] {
        [] => Ok(list(server, request, None)),
        [name] => Ok(editor(server, request, name, &*find(server, name)?, Edits::default())),
        _ => Err(Reply::not_found()),
    }
}

pub async fn act(submission: &Submission) -> Result<Reply, Reply> {
    match &submission.request.path[1..] {
        [] => create(submission).await,
        [name] if submission.form.get("do") == "delete" => {
            submission.actor.delete_table(name).await?;
            Ok(Reply::see_other(&page(&["tables"], &[])))
        }
        [name] => save(submission, name).await,
        _ => Err(Reply::not_found()),
    }
}

fn find(server: &Server, name: &str) -> Result<Arc<Table>, Reply> {
    let unknown =
        || Reply::error(StatusCode::NOT_FOUND, &format!("There is no table {}.", tick::quote(name)));
    server.engine.catalog().tables().get(name).cloned().ok_or_else(unknown)
}

async fn create(submission: &Submission) -> Result<Reply, Reply> {
    let name = submission.form.get("name").trim();
    let why = match find(&submission.server, name) {
        Ok(_) => format!("The table {name} already exists."),
        Err(_) => match submission.actor.merge_table(name, &Table::new()).await {
            Ok(()) => return Ok(Reply::see_other(&page(&["tables", name], &[]))),
            Err(refusal) => refusal.into_notice()?,
        },
    };
    Ok(list(&submission.server, &submission.request, Some((name.to_owned(), why))).reply(&submission.request))
}

async fn save(submission: &Submission, name: &str) -> Result<Reply, Reply> {
    let table = find(&submission.server, name)?;
    let permit = submission.server.cpu.acquire().await;
    let mut edits = permit.run(|| Edits::read(&submission.form, &table))?;
    if edits.errors.is_empty() {
        let Err(refusal) = submission.actor.merge_table(name, &edits.patch).await else {
            let query = &submission.request.query;
            let query = [("q", query.get("q")), ("page", query.get("page")), ("saved", "yes")];
            return Ok(Reply::see_other(&page(&["tables", name], &query)));
        };
        edits.errors.push(refusal.into_notice()?);
    }

    Ok(editor(&submission.server, &submission.request, name, &table, edits).reply(&submission.request))
}

/// The running tasks that read each table.
fn readers(server: &Server) -> BTreeMap<String, Vec<String>> {
    let ids: Vec<_> = server.engine.catalog().tasks().map(|task| task.id.clone()).collect();
    let mut readers: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for task in ids.iter().filter_map(|id| server.engine.running_task(id)) {
        for name in task.sideloads.iter().filter_map(|node| node.table()).collect::<BTreeSet<_>>() {
            readers.entry(name.to_owned()).or_default().push(task.id.to_string());
        }
    }
    readers
}

fn list(server: &Server, request: &PageRequest, refused: Option<(String, String)>) -> Page {
    let tables = server.engine.catalog().tables().clone();
    let mut readers = readers(server);
    let summary = |(name, rows): (&model::Name, &Arc<Table>)| Summary {
        name: name.to_string(),
        rows: Some(rows.len()),
        readers: readers.remove(&**name).unwrap_or_default(),
    };
    let mut all: Vec<Summary> = tables.iter().map(summary).collect();
    all.extend(readers.into_iter().map(|(name, readers)| Summary { name, rows: None, readers }));

    let may_change = request.may(server, &Method::PATCH, "/tables/");
    let content = console_pages::tables::tables(&console_pages::tables::Tables { all, refused, may_change });
    Page::new(Place::Tables, "Tables", content)
}

/// A page of the stored rows, with the edits of a form that was not saved.
fn editor(server: &Server, request: &PageRequest, name: &str, table: &Table, edits: Edits) -> Page {
    let filter = request.query.get("q").to_lowercase();
    let found: Vec<&str> =
        table.keys().map(String::as_str).filter(|row| row.to_lowercase().contains(&filter)).collect();

    // Deleting rows may have removed the last page.
    let number = request.page().min(found.len().div_ceil(LENGTH).max(1));
    let on_page = found.iter().copied().skip((number - 1) * LENGTH).take(LENGTH);
    let names: BTreeSet<&str> = on_page.chain(edits.typed.keys().map(String::as_str)).collect();
    let keys = |row: &str| {
        table.get(row).and_then(Value::as_object).into_iter().flatten().map(|(key, _)| key.as_str())
    };
    let columns: BTreeSet<&str> = names.iter().flat_map(|row| keys(row).take(CELLS_MAX)).collect();

    let row = |row: &str| {
        let typed = edits.typed.get(row);
        let mut shown =
            if columns.len() <= COLUMNS_MAX { columns.clone() } else { keys(row).take(CELLS_MAX).collect() };
        shown.extend(typed.into_iter().flatten().map(|(key, _)| key.as_str()));

        let cell = |key: &str| {
            let stored = edits::stored(table, row, key);
            let typed = typed.and_then(|typed| typed.get(key));
            Cell {
                key: key.to_owned(),
                text: typed.map_or_else(|| cell::text(stored), |typed| typed.text.clone()),
                token: edits::cell_token(row, key, stored),
                is_invalid: typed.is_some_and(|typed| typed.is_invalid),
            }
        };

        Row {
            name: row.to_owned(),
            cells: shown.into_iter().map(cell).collect(),
            omitted: keys(row).count().saturating_sub(CELLS_MAX),
            token: edits::row_token(table, row),
            is_deleted: edits.deleted.contains(row),
        }
    };
    let rows = names.into_iter().map(row).collect();

    let mut additions = edits.additions;
    additions.resize(additions.len().max(ADDITIONS), Default::default());
    let content = console_pages::tables::table(&console_pages::tables::Table {
        name: name.to_owned(),
        readers: readers(server).remove(name).unwrap_or_default(),
        query: request.query.clone(),
        total: found.len(),
        page: number,
        rows,
        additions,
        errors: edits.errors,
        warnings: server.engine.table_warnings(name),
        may_change: request.may(server, &Method::PATCH, &format!("/tables/{name}")),
    });
    Page::new(Place::Tables, &format!("Table {name}"), content)
}
