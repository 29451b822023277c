//! A route: its handler, and the operations by which OpenAPI describes it.

use crate::call::Call;
use crate::reply::Reply;
use futures::FutureExt;
use futures::future::BoxFuture;
use http::Method;
use schemars::generate::SchemaGenerator;
use schemars::{JsonSchema, Schema};
use std::sync::Arc;

#[derive(Clone)]
pub struct Route {
    pub(crate) method: Method,
    /// A pattern that ends in a slash also matches all paths below it.
    pub(crate) pattern: &'static str,
    pub(crate) handler: Arc<dyn Fn(Call) -> BoxFuture<'static, Reply> + Send + Sync>,
    pub(crate) operations: Vec<Operation>,
}

#[derive(Clone)]
pub(crate) struct Operation {
    /// Parts in braces are parameters.
    pub path: &'static str,
    pub summary: &'static str,
    /// The names of its parameters in [`api_types::Parameters`], with spaces between them.
    pub query: &'static str,
    pub request: Content,
    /// By status.
    pub responses: Vec<(u16, Content)>,
    pub error: Content,
}

#[derive(Clone)]
pub(crate) enum Content {
    Nothing,
    Json(fn(&mut SchemaGenerator) -> Schema),
    /// A content type.
    Other(&'static str),
}

fn json<T: JsonSchema>() -> Content {
    Content::Json(SchemaGenerator::subschema_for::<T>)
}

/// The part of a path before its first parameter.
fn pattern_of(path: &'static str) -> &'static str {
    path.split_once('{').map_or(path, |(pattern, _)| pattern)
}

/// A route of the API, with its first operation.
pub(crate) fn api<F>(
    method: Method,
    path: &'static str,
    handler: fn(Call) -> F,
    summary: &'static str,
) -> Route
where
    F: Future<Output: Into<Reply>> + Send + 'static,
{
    Route::new(method, pattern_of(path), handler).also(path, summary)
}

impl Route {
    /// A route that OpenAPI does not describe.
    pub fn new<F>(
        method: Method,
        pattern: &'static str,
        handler: impl Fn(Call) -> F + Send + Sync + 'static,
    ) -> Route
    where
        F: Future<Output: Into<Reply>> + Send + 'static,
    {
        let handler = Arc::new(move |call| handler(call).map(Into::into).boxed());
        Route { method, pattern, handler, operations: Vec::new() }
    }

    /// Adds an operation of the same handler. The methods below describe the last one.
    pub(crate) fn also(mut self, path: &'static str, summary: &'static str) -> Route {
        assert_eq!(pattern_of(path), self.pattern, "{path} would not reach this route");
        let request = Content::Nothing;
        let error = json::<api_types::Error>();
        self.operations.push(Operation { path, summary, query: "", request, responses: Vec::new(), error });
        self
    }

    fn describe(mut self, change: impl FnOnce(&mut Operation)) -> Route {
        change(self.operations.last_mut().expect("a route of the API"));
        self
    }

    fn response(self, status: u16, content: Content) -> Route {
        self.describe(|operation| operation.responses.push((status, content)))
    }

    pub(crate) fn query(self, query: &'static str) -> Route {
        self.describe(|operation| operation.query = query)
    }

    pub(crate) fn takes<T: JsonSchema>(self) -> Route {
        self.describe(|operation| operation.request = json::<T>())
    }

    pub(crate) fn takes_other(self, content_type: &'static str) -> Route {
        self.describe(|operation| operation.request = Content::Other(content_type))
    }

    pub(crate) fn gives<T: JsonSchema>(self) -> Route {
        self.status::<T>(200)
    }

    pub(crate) fn gives_other(self, content_type: &'static str) -> Route {
        self.response(200, Content::Other(content_type))
    }

    pub(crate) fn status<T: JsonSchema>(self, status: u16) -> Route {
        self.response(status, json::<T>())
    }

    pub(crate) fn empty(self, status: u16) -> Route {
        self.response(status, Content::Nothing)
    }

    pub(crate) fn done(self) -> Route {
        self.empty(204)
    }

    pub(crate) fn errors<T: JsonSchema>(self) -> Route {
        self.describe(|operation| operation.error = json::<T>())
    }

    /// Its errors are not JSON.
    pub(crate) fn plain_errors(self) -> Route {
        self.describe(|operation| operation.error = Content::Nothing)
    }
}
