//! A submitted console form, and the API calls that are made on its behalf.

use super::Asked;
use crate::call::Call;
use crate::guard::may_call;
use crate::reply::Reply;
use crate::state::Server;
use axum::body::Body;
use console::url::Query;
use http::{Method, Request};
use serde_json::Value;
use std::net::IpAddr;
use std::sync::Arc;

/// A form that somebody has sent.
pub struct Sent {
    pub server: Arc<Server>,
    pub asked: Asked,
    pub form: Query,
    pub client: IpAddr,
    pub is_secure: bool,
}

impl Sent {
    /// Has the API answer a call, with the permission that the user needs for it. An error of the API is one here.
    pub async fn ask<F: Future<Output = Result<Reply, Reply>>>(
        &self,
        method: Method,
        path: &str,
        body: Value,
        handler: fn(Call) -> F,
    ) -> Result<(), Reply> {
        may_call(&self.server, self.asked.user.as_deref(), &method, path)?;
        let (mut parts, ()) = Request::new(()).into_parts();
        parts.method = method;
        let client = crate::auth::Client::new((self.client, 0).into());
        self.asked.user.iter().for_each(|user| client.set_user(user.clone()));
        parts.extensions.insert(client);
        let answer = handler(Call {
            server: self.server.clone(),
            parts,
            path: path.to_owned(),
            body: Body::from(body.to_string()),
            memory: self.server.body_memory.reserve(),
        });
        let reply = answer.await?;
        if reply.status.is_success() { Ok(()) } else { Err(reply) }
    }
}

/// Browsers end the lines of a form with `\r\n`.
pub fn lines(text: &str) -> String {
    text.replace("\r\n", "\n")
}

pub fn changed_meanwhile(what: &str) -> String {
    format!(
        "Someone has changed this {what} since you opened it. Your script is below: save it again to overwrite their version."
    )
}

/// The page that a form names. Others are not ours.
pub fn back(form: &Query) -> &str {
    crate::pages::own_page(form.get("back"))
}
