//! Typed calls between members. The module that owns a feature defines its [`Call`] and registers the handler in [`Calls`].

use crate::wire;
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

/// The number of fields in a `GATHER` response.
const GATHER_FIELDS: usize = 13;

/// A request to another member. A new call must wait for the cluster version that introduces it.
pub trait Call: Serialize + DeserializeOwned + Send + Sync + 'static {
    type Response: Serialize + DeserializeOwned + Send;
    const ENVELOPE: Envelope;
}

#[derive(Clone, Copy, Debug)]
pub enum Envelope {
    /// The call has its own number in [`kind`]. Use this for new calls.
    Own(u32),
    /// The call is variant `variant` of the released `GATHER` request, and its response is field `field` of the released
    /// response. Each other field is empty, which encodes as one zero byte.
    Gather { variant: u8, field: usize },
}

/// Declares calls in the `GATHER` envelope: `Request => Response, variant, field;`.
#[macro_export]
macro_rules! gather_calls {
    ($($call:ty => $response:ty, $variant:literal, $field:literal;)*) => {$(
        impl $crate::calls::Call for $call {
            type Response = $response;
            const ENVELOPE: $crate::calls::Envelope =
                $crate::calls::Envelope::Gather { variant: $variant, field: $field };
        }
    )*};
}

impl Envelope {
    /// The kind of message, and the variant within it.
    fn key(self) -> (u32, Option<u8>) {
        match self {
            Envelope::Own(kind) => (kind, None),
            Envelope::Gather { variant, .. } => (kind::GATHER, Some(variant)),
        }
    }

    pub fn topic(self) -> Topic {
        Topic { kind: self.key().0, group: 0 }
    }
}

pub fn encode_request<C: Call>(call: &C) -> Bytes {
    match C::ENVELOPE {
        Envelope::Own(_) => wire::encode(call),
        Envelope::Gather { variant, .. } => wire::encode(&(variant, call)),
    }
}

pub fn decode_request<C: Call>(bytes: &[u8]) -> Result<C, Failure> {
    match C::ENVELOPE {
        Envelope::Own(_) => wire::decode(bytes),
        Envelope::Gather { .. } => wire::decode::<(u8, C)>(bytes).map(|(_, call)| call),
    }
}

pub fn encode_response<C: Call>(response: &C::Response) -> Bytes {
    let Envelope::Gather { field, .. } = C::ENVELOPE else { return wire::encode(response) };
    let mut bytes = vec![0; 1 + field];
    bytes[0] = wire::VERSION;
    postcard::to_extend(response, &mut bytes).expect("plain values always encode");
    bytes.resize(bytes.len() + GATHER_FIELDS - 1 - field, 0);
    bytes.into()
}

pub fn decode_response<C: Call>(bytes: &[u8]) -> Result<C::Response, Failure> {
    let empty_fields = if let Envelope::Gather { field, .. } = C::ENVELOPE { field } else { 0 };
    wire::decode_after(bytes, empty_fields)
}

type Handler = Arc<dyn Fn(Bytes) -> BoxFuture<'static, Result<Bytes, Failure>> + Send + Sync>;

/// The handlers of the calls that this member serves.
#[derive(Default)]
pub struct Calls(RwLock<BTreeMap<(u32, Option<u8>), Handler>>);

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
                Ok(encode_response::<C>(&response))
            }
            .boxed()
        };
        self.0.write().insert(C::ENVELOPE.key(), Arc::new(handler));
    }

    pub(crate) async fn dispatch(&self, kind: u32, request: Bytes) -> Result<Bytes, Failure> {
        let variant = (kind == kind::GATHER).then(|| wire::decode::<u8>(&request)).transpose()?;
        let handler = self.0.read().get(&(kind, variant)).cloned();
        let missing = || {
            transient!(
                "this member does not serve calls of kind {kind}: it is starting, or has another version"
            )
        };
        handler.ok_or_else(missing)?(request).await
    }
}
