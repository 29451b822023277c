//! `|httpPost()`: posts every point or batch to a URL. Passes the data on immediately or, with `.codeField()`,
//! when the response has come, together with its status code.

mod pending;
mod row;

use crate::args::Duration;
use crate::edge::{Batch, Flow, Mark, Message, Run};
use crate::group::Group;
use crate::node::{AnyNode, Build, Cx, Definition, Kind, Node, NodeResponse, Request, Server, TimeOrder};
use crate::properties;
use crate::reasons::NodeError;
use crate::reshard::Targets;
use crate::rowshape::{batch_row, point_row};
use crate::state::States;
use model::{Column, Name, Row, Rows, Time};
use pending::{Payload, PostQueue};
use std::collections::BTreeMap;
use std::sync::Arc;
use template::{Template, TimeZone};

pub use crate::node::Endpoint;

pub static KIND: Kind = Kind {
    name: "httpPost",
    stem: "http_post",
    go: "HTTPPostNode",
    wants: None,
    provides: None,
    joins: false,
    grouped: true,
    create: |args| Ok(Box::new(HttpPost { urls: args.rest(0)?, ..HttpPost::default() })),
    properties: properties!(HttpPost {
        "endpoint" => |node, args| node.endpoints.push(args.one()?),
        "header" => |node, args| {
            args.exactly(2)?;
            node.headers.insert(args.get(0)?, args.get(1)?)
        },
        "codeField" => |node, args| node.code_field = args.set()?,
        "captureResponse" => |node, args| node.capture = args.flag()?,
        "timeout" => |node, args| node.timeout = args.set::<Duration>()?.0,
    }),
    counters: &[],
};

/// Default timeout of a request, in nanoseconds.
pub const TIMEOUT: Time = 30_000_000_000;

/// Nanoseconds for which a point waits beyond the timeout of its request, because other requests may be
/// before it.
const GRACE: Time = 60_000_000_000;

/// Most points or batches of one node in one shard that wait for responses. More are passed on without one.
const PENDING_MAX: usize = 10_000;

/// Start of Kapacitor's log line for a post that failed.
const FAILED: &str = "failed to POST data";

#[derive(Debug, Default)]
pub struct HttpPost {
    urls: Vec<String>,
    /// Names of `[[httppost]]` sections. At most one is allowed.
    pub endpoints: Vec<String>,
    headers: BTreeMap<String, String>,
    code_field: String,
    capture: bool,
    timeout: i64,
}

impl HttpPost {
    /// Names the endpoint that the configuration lacks. No new task may need it.
    pub fn missing_endpoint(&self, server: &Server) -> Option<String> {
        let name = self.endpoints.first().filter(|name| !server.endpoints.contains_key(*name))?;
        Some(format!("endpoint '{name}' does not exist: the configuration has no such [[httppost]]"))
    }

    fn endpoint(&self, server: &Server) -> Endpoint {
        match self.endpoints.first() {
            Some(name) => server.endpoints.get(name).cloned().unwrap_or_default(),
            None => Endpoint { url: self.urls.first().cloned().unwrap_or_default(), ..Endpoint::default() },
        }
    }
}

impl Definition for HttpPost {
    fn validate(&self, _parents: usize) -> Result<(), String> {
        let urls = self.urls.len();
        let endpoints = self.endpoints.len();
        if urls >= 2 {
            return Err(format!("httpPost expects 0 or 1 arguments, got {urls}"));
        }
        if endpoints > 1 {
            return Err(format!("httpPost expects 0 or 1 endpoints, got {endpoints}"));
        }
        if urls + endpoints == 0 {
            return Err("must provide url or endpoint".into());
        }
        if urls + endpoints == 2 {
            return Err("only one endpoint and url may be specified".into());
        }

        if self.headers.keys().any(|name| name.eq_ignore_ascii_case("authenticate")) {
            Err("cannot set 'authenticate' header".into())
        } else {
            Ok(())
        }
    }

    fn time_order(&self) -> TimeOrder {
        if self.code_field.is_empty() { TimeOrder::Irrelevant } else { TimeOrder::Deferred }
    }

    fn is_stateful(&self) -> bool {
        false
    }

    /// Responses are addressed to the node by name.
    fn is_known_by_name(&self) -> bool {
        !self.code_field.is_empty()
    }

    fn build(&self, cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        // An endpoint may be removed while tasks need it. They continue, and each post fails until it is back.
        let missing = self.missing_endpoint(cx.server);
        let endpoint = self.endpoint(cx.server);
        if endpoint.url.is_empty() && missing.is_none() {
            return Err("must provide url or endpoint: the url is empty".into());
        }

        let of_script = self.endpoints.is_empty();
        let url = parse(&endpoint.url)
            .map_err(|error| if of_script { format!("error in url templating: {error}") } else { error })?;
        let mut headers: BTreeMap<String, String> = endpoint.headers.clone();
        let body = endpoint.row_template.as_deref().map(parse).transpose()?;
        let mut set = |name: &str, value: &str| {
            headers.retain(|known, _| !known.eq_ignore_ascii_case(name));
            headers.insert(name.to_owned(), value.to_owned());
        };

        if body.is_none() {
            set("Content-Type", "application/json");
        }

        for (name, value) in self.headers.iter() {
            set(name, value);
        }

        let post = Post {
            missing,
            url,
            body,
            headers: headers.into_iter().collect(),
            basic: endpoint.basic(),
            timeout: self.timeout.max(0),
            capture: self.capture,
            wants_response: !self.code_field.is_empty(),
        };

        if self.code_field.is_empty() {
            return Ok(Box::new(post));
        }
        Ok(Box::new(PostWithCode { post, field: self.code_field.as_str().into() }))
    }
}

fn parse(source: &str) -> Result<Template, String> {
    Template::text_with_json(source, "body").map_err(|error| format!("failed to parse template: {error}"))
}

/// Encodes the response to a call of this node. The status 0 means that there was no response.
pub fn encode_response(status: u16, body: &[u8]) -> Vec<u8> {
    postcard::to_vec(&(status, body)).expect("plain values always encode")
}

fn status_of(bytes: &[u8]) -> u16 {
    postcard::take_from_bytes::<u16>(bytes).map_or(0, |(status, _)| status)
}

/// Posts, and does not wait for responses.
struct Post {
    /// Why nothing can be posted.
    missing: Option<String>,
    url: Template,
    body: Option<Template>,
    headers: Vec<(String, String)>,
    basic: Option<(String, String)>,
    timeout: Time,
    capture: bool,
    wants_response: bool,
}

impl Post {
    fn request(&self, row: &Row, zone: &TimeZone) -> Result<Request, String> {
        if let Some(why) = &self.missing {
            return Err(why.clone());
        }

        let view = row::View::new(row, zone);
        let mut body = String::new();
        match &self.body {
            Some(template) => template
                .render(&view, &mut body)
                .map_err(|error| format!("failed to execute template: {error}"))?,
            None => row::json(row, &mut body)
                .map_err(|error| format!("failed to marshal row data json: {error}"))?,
        }

        let url = self.url.render_marked(&view).map(|url| url.to_url()).map_err(|error| {
            format!("failed to marshal row data json: failed to execute url template: {error}")
        })?;
        let headers = self.headers.clone();
        let basic = self.basic.clone();
        let timeout = self.timeout;
        Ok(Request::Post { url, headers, basic, body: body.into_bytes(), timeout, capture: self.capture })
    }

    /// Requests the post of a row. Returns the index and sequence of the call, or `None` if there is nothing
    /// that could be posted, which counts as an error.
    fn call(&self, cx: &mut Cx<'_>, row: &Row) -> Option<(u64, u32)> {
        let request = match self.request(row, &cx.env.zone) {
            Ok(request) => request,
            Err(why) => {
                cx.error(1, NodeError::new(FAILED, why));
                return None;
            }
        };

        Some(cx.call(request, self.wants_response))
    }
}

impl Node for Post {
    type State = ();

    fn feed(&self, cx: &mut Cx<'_>, _states: &mut States<()>, inputs: &mut [Message]) -> Message {
        match &inputs[0] {
            Message::None => {}
            Message::Stream(run) => {
                for row in 0..run.rows.len() {
                    let row = point_row(&run.rows, row, cx.series);
                    self.call(cx, &row);
                }
            }
            Message::Batches(batches) => {
                for batch in batches {
                    let row = batch_row(batch, cx.series);
                    self.call(cx, &row);
                }
            }
        }

        std::mem::take(&mut inputs[0])
    }
}

/// Posts, and waits for the responses. Passes the data on in its original order, with the status codes.
struct PostWithCode {
    post: Post,
    field: Name,
}

impl Node for PostWithCode {
    /// One state for all groups, because there is one order for all.
    type State = PostQueue;

    const BY_GROUP: bool = false;

    /// For data that gets no response, which must not wait forever.
    const TIMED: bool = true;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<PostQueue>, inputs: &mut [Message]) -> Message {
        match std::mem::take(&mut inputs[0]) {
            Message::None => Message::None,
            Message::Stream(run) => self.points(cx, states, &run),
            Message::Batches(batches) => self.batches(cx, states, batches),
        }
    }

    fn mark(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<PostQueue>,
        _input: usize,
        marks: Vec<Mark>,
    ) -> Vec<Flow> {
        self.forget_marked(cx, states, &marks);
        let has_pending = states.peek(0).is_some_and(|pending| !pending.is_empty());
        if cx.space_in != cx.space_out {
            return Vec::new();
        }
        if !has_pending {
            return vec![Flow::Marks(marks)];
        }

        for mark in marks {
            let barrier = match mark {
                Mark::Barrier { time, .. } => Some(time),
                Mark::Delete { .. } => None,
            };
            let group = cx.group(mark.group());
            states.get(0).push(None, Time::MAX, Payload::Mark { group, barrier });
        }
        Vec::new()
    }

    fn tick(&self, cx: &mut Cx<'_>, states: &mut States<PostQueue>) -> Vec<Flow> {
        let has_pending = states.peek(0).is_some_and(|pending| !pending.is_empty());
        if !has_pending {
            states.set_due(Time::MAX);
            return Vec::new();
        }

        let late = states.get(0).expire_overdue(cx.now);
        if late > 0 {
            let why = "there was no response in time, or the server was restarted";
            cx.error(late, NodeError::new(FAILED, why));
        }

        let flows = self.release(cx, states);
        let due = states.peek(0).map_or(Time::MAX, PostQueue::due);
        states.set_due(due);
        flows
    }

    fn on_response(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<PostQueue>,
        response: &NodeResponse,
    ) -> Vec<Flow> {
        // The response is ignored if its deadline has passed.
        if !states.get(0).set_status(response.call, i64::from(status_of(&response.bytes))) {
            return Vec::new();
        }
        self.release(cx, states)
    }

    fn reshard(&self, states: &mut States<PostQueue>, to: &mut Targets<'_, PostQueue>) {
        let pending = states.get(0);
        pending.expire_overdue(Time::MAX);
        while let Some((code, what)) = pending.pop() {
            let states = to.of(&what.tags());
            states.get(0).push_completed(code, what);
            states.wake_by(Time::MIN);
        }
    }

    fn finish(&self, cx: &mut Cx<'_>, states: &mut States<PostQueue>) -> Vec<Flow> {
        if states.peek(0).is_none_or(PostQueue::is_empty) {
            return Vec::new();
        }
        let unanswered = states.get(0).expire_overdue(Time::MAX);
        if unanswered > 0 {
            cx.error(unanswered, NodeError::new(FAILED, "the task ended before there was a response"));
        }
        self.release(cx, states)
    }
}

impl PostWithCode {
    fn deadline(&self, now: Time) -> Time {
        let limit = if self.post.timeout > 0 { self.post.timeout } else { TIMEOUT };
        now.saturating_add(limit).saturating_add(GRACE)
    }

    /// Requests the post of a row. Returns `None` if the row is passed on immediately. Otherwise returns the call
    /// that the row waits for, which is `None` if it waits only for earlier data.
    fn start_post(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<PostQueue>,
        row: &Row,
    ) -> Option<Option<(u64, u32)>> {
        let waiting = states.peek(0).map_or(0, PostQueue::len);
        if waiting >= PENDING_MAX {
            let why = format!("{PENDING_MAX} other requests are pending: the receiver is too slow");
            cx.error(1, NodeError::new(FAILED, why));
            return None;
        }
        let call = self.post.call(cx, row);
        (call.is_some() || waiting > 0).then_some(call)
    }

    fn points(&self, cx: &mut Cx<'_>, states: &mut States<PostQueue>, run: &Run) -> Message {
        let mut immediate = Vec::new();
        let deadline = self.deadline(cx.now);
        for at in 0..run.rows.len() {
            let row = point_row(&run.rows, at, cx.series);
            match self.start_post(cx, states, &row) {
                None => immediate.push(at as u32),
                Some(call) => {
                    let what = Payload::point(&run.rows, at, cx.group(run.groups[at]), cx.series);
                    states.get(0).push(call, deadline, what);
                    states.wake_by(deadline);
                }
            }
        }

        if immediate.is_empty() {
            return Message::None;
        }

        let mut run = run.gather(&immediate);
        if cx.space_in != cx.space_out {
            let groups: Vec<u32> = run.groups.iter().map(|&group| self.regroup(cx, group)).collect();
            run.groups_end = groups.iter().max().map_or(0, |max| max + 1);
            run.groups = Arc::new(groups);
        }

        self.set_code(&mut run.rows, 0);
        Message::Stream(run)
    }

    fn batches(&self, cx: &mut Cx<'_>, states: &mut States<PostQueue>, batches: Vec<Batch>) -> Message {
        let mut immediate = Vec::new();
        let deadline = self.deadline(cx.now);
        for mut batch in batches {
            let row = batch_row(&batch, cx.series);
            match self.start_post(cx, states, &row) {
                None => {
                    batch.group = self.regroup(cx, batch.group);
                    self.set_code(&mut batch.rows, 0);
                    immediate.push(batch);
                }
                Some(call) => {
                    let what = Payload::batch(&batch, cx.group(batch.group), cx.series);
                    states.get(0).push(call, deadline, what);
                    states.wake_by(deadline);
                }
            }
        }

        if immediate.is_empty() { Message::None } else { Message::Batches(immediate) }
    }

    fn regroup(&self, cx: &mut Cx<'_>, group: u32) -> u32 {
        if cx.space_in == cx.space_out { group } else { self.intern(cx, cx.group(group)) }
    }

    fn intern(&self, cx: &mut Cx<'_>, group: Group) -> u32 {
        cx.spaces[cx.space_out].intern(group)
    }

    fn set_code(&self, rows: &mut Rows, code: i64) {
        if !rows.is_empty() {
            rows.set_field(self.field.clone(), Arc::new(Column::from(vec![code; rows.len()])));
        }
    }

    /// Emits everything before the first item that still waits for a response.
    fn release(&self, cx: &mut Cx<'_>, states: &mut States<PostQueue>) -> Vec<Flow> {
        let mut flows = Vec::new();
        while let Some((code, what)) = states.get(0).pop() {
            flows.push(match what {
                Payload::Point(kept) => {
                    let group = self.intern(cx, kept.group.clone());
                    let mut rows = kept.rows();
                    rows.ordinals = Arc::new(vec![flows.len() as u32; rows.len()]);
                    self.set_code(&mut rows, code);
                    let groups = Arc::new(vec![group; rows.len()]);
                    Flow::Data(Message::Stream(Run { rows, groups, groups_end: group + 1 }))
                }
                Payload::Batch { kept, tags, time } => {
                    let group = self.intern(cx, kept.group.clone());
                    let mut rows = kept.rows();
                    self.set_code(&mut rows, code);
                    let origin = kept.origin();
                    let ordinal = flows.len() as u32;
                    Flow::Data(Message::Batches(vec![Batch { group, ordinal, origin, tags, time, rows }]))
                }
                Payload::Mark { group, barrier } => {
                    let group = self.intern(cx, group);
                    Flow::Marks(vec![match barrier {
                        Some(time) => Mark::Barrier { group, time },
                        None => Mark::Delete { group },
                    }])
                }
            });
        }
        flows
    }
}
