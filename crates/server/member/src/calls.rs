//! Typed calls between members. The module that owns a feature defines its [`Call`] and registers the handler in [`Calls`].

use crate::version_5::{self, Message};
use bytes::Bytes;
use cluster::Topic;
pub use cluster::carrier::kind;
use futures::FutureExt;
use futures::future::BoxFuture;
use limits::{Failure, transient};
use parking_lot::RwLock;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::sync::Arc;
pub use stored::Encoding;

/// A request to another member. A new call must wait for the cluster version that introduces it.
pub trait Call: Serialize + DeserializeOwned + Send + Sync + 'static {
    type Response: Serialize + DeserializeOwned + Send;
    /// The call's number in [`kind`].
    const KIND: u32;
}

pub fn topic<C: Call>(encoding: Encoding) -> Topic {
    let kind = match encoding {
        Encoding::Version5 => version_5::envelope_kind(C::KIND),
        Encoding::Current => C::KIND,
    };
    Topic { kind, group: 0 }
}

pub fn encode_request<C: Call>(call: &C, encoding: Encoding) -> Bytes {
    Message::Request(C::KIND).encode(call, encoding)
}

pub fn decode_request<C: Call>(bytes: &[u8]) -> Result<C, Failure> {
    Message::Request(C::KIND).decode(bytes)
}

pub fn encode_response<C: Call>(response: &C::Response, encoding: Encoding) -> Bytes {
    Message::Response(C::KIND).encode(response, encoding)
}

pub fn decode_response<C: Call>(bytes: &[u8]) -> Result<C::Response, Failure> {
    Message::Response(C::KIND).decode(bytes)
}

type Handler = Arc<dyn Fn(Bytes) -> BoxFuture<'static, Result<Bytes, Failure>> + Send + Sync>;

/// The handlers of the calls that this member serves.
#[derive(Default)]
pub struct Calls(RwLock<BTreeMap<u32, Handler>>);

impl Calls {
    /// Serves a call for as long as `owner` exists, without keeping it alive.
    pub fn serve<T, C, F>(&self, owner: &Arc<T>, handle: fn(Arc<T>, C) -> F)
    where
        T: Send + Sync + ?Sized + 'static,
        C: Call,
        F: Future<Output = C::Response> + Send + 'static,
    {
        let owner = Arc::downgrade(owner);
        let handler = move |request: Bytes| {
            let owner = owner.upgrade();
            async move {
                let owner = owner.ok_or_else(|| transient!("the member is stopping"))?;
                let response = handle(owner, decode_request(&request)?).await;
                Ok(encode_response::<C>(&response, Encoding::of(&request)))
            }
            .boxed()
        };
        self.0.write().insert(C::KIND, Arc::new(handler));
    }

    pub(crate) async fn dispatch(&self, kind: u32, request: Bytes) -> Result<Bytes, Failure> {
        let kind = version_5::call_kind(kind, &request);
        let handler = self.0.read().get(&kind).cloned();
        let missing = || {
            transient!(
                "this member does not serve calls of kind {kind}: it is starting, or has another version"
            )
        };
        handler.ok_or_else(missing)?(request).await
    }
}
