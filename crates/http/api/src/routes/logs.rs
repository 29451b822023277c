//! The log as a stream.

use crate::call::Call;
use crate::logs::{Filter, Format, LogLine, tags};
use crate::reply::{Content, Reply};
use engine::cluster_log::LogQuery;
use http::StatusCode;
use http::header::ACCEPT;

/// GET /logs: Kapacitor has it below its preview path only.
pub async fn follow(call: Call) -> Reply {
    let tags = match tags(call.query()) {
        Ok(tags) => tags,
        Err(why) => return Reply::bad_request(why),
    };
    let json = call.header(ACCEPT) == "application/json";
    let (content, format): (_, Format) =
        if json { (Content::Json, LogLine::json) } else { (Content::Logfmt, ToString::to_string) };
    let lines = match call.server.log.streams().open(call.address(), Filter::new(tags.clone()), format) {
        Ok(lines) => lines,
        Err(why) => return Reply::error(StatusCode::SERVICE_UNAVAILABLE, why),
    };

    let engine = &call.server.engine;
    if engine.is_clustered() {
        let reader = uuid::Uuid::new_v4().as_u64_pair().0;
        lines.add_others(engine, LogQuery { reader, tags, json });
    }
    Reply::stream(content, lines)
}
