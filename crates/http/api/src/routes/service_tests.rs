//! Lists the tests of services, and runs them.

use crate::call::Call;
use crate::json::link;
use crate::reply::Reply;
use api_types::BASE;
use gofmt::glob::Glob;
use http::StatusCode;
use serde_json::{Map, Value, json};

const PREFIX: &str = "/kapacitor/v1/service-tests/";

/// GET /service-tests
pub async fn list(call: Call) -> Reply {
    let pattern = call.param("pattern");
    let Ok(glob) = Glob::parse(if pattern.is_empty() { "*" } else { &pattern }) else {
        return Reply::bad_request("bad pattern: syntax error in pattern");
    };
    let tests = call.server.engine.service_tests().into_iter().filter(|test| glob.matches(test.name));
    let services: Vec<_> = tests.map(|test| item(test.name, &test.options)).collect();

    Reply::compact(&json!({ "link": link("self", &format!("{BASE}/service-tests")), "services": services }))
}

/// GET /service-tests/NAME
pub async fn show(call: Call) -> Reply {
    let name = call.rest(PREFIX);
    match call.server.engine.service_tests().iter().find(|test| test.name == name) {
        Some(test) => Reply::compact(&item(test.name, &test.options)),
        None => unknown(name),
    }
}

/// POST /service-tests/NAME
pub async fn run(mut call: Call) -> Reply {
    let options = match call.read_json().await {
        Ok(Ok(Value::Object(options))) => options,
        Ok(Ok(Value::Null)) => Map::new(),
        Ok(Ok(_)) => return Reply::bad_request("failed to decode JSON body: it must be an object"),
        Ok(Err(error)) => return Reply::bad_request(&format!("failed to decode JSON body: {error}")),
        Err(reply) => return reply,
    };

    let name = call.rest(PREFIX);
    let Some(result) = call.server.engine.test_service(name, &options).await else { return unknown(name) };
    let message = result.as_ref().err().map_or_default(ToString::to_string);
    Reply::compact(&json!(api_types::TestResult { success: result.is_ok(), message }))
}

fn item(name: &str, options: &Map<String, Value>) -> Value {
    json!({ "link": link("self", &format!("{PREFIX}{name}")), "name": name, "options": options })
}

fn unknown(name: &str) -> Reply {
    match name {
        "" => Reply::bad_request("must provide service name"),
        name => Reply::error(StatusCode::NOT_FOUND, &format!("service {} not found", tick::quote(name))),
    }
}
