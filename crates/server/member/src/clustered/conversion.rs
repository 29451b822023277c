//! Ends the wait of an outdated cluster: once all members run this release, one of them proposes its converted catalog
//! (`docs/internals/formats.md`).

use super::Member;
use crate::calls::{Call, kind};
use crate::membership::CALL_TIMEOUT;
use catalog::Command;
use catalog::version::SUPPORTED;
use limits::Failure;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::block_in_place;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

const PART_BYTES: usize = 1 << 20;

/// The index of the checkpoint from which a member has converted its catalog.
#[derive(Serialize, Deserialize)]
pub(crate) struct GetConvertedIndex;

impl Call for GetConvertedIndex {
    type Response = u64;
    const KIND: u32 = kind::CONVERTED_INDEX;
}

pub(super) fn serve(member: &Arc<Member>) {
    member.host.calls.serve(member, |member, GetConvertedIndex| async move { member.converted_index() });
}

/// Runs until the catalog has a current version.
pub(super) async fn run(member: Arc<Member>) {
    while member.catalog().is_outdated() {
        if member.is_due_to_convert().await {
            match member.propose_catalog().await {
                Ok(()) => tracing::info!(version = SUPPORTED, "converted the cluster's catalog"),
                Err(why) => tracing::info!(%why, "cannot convert the cluster's catalog yet; retrying"),
            }
        }
        limits::pulse(POLL_INTERVAL).await;
    }
}

impl Member {
    /// Nothing is saved while the catalog awaits its conversion, so this is the old release's last checkpoint.
    fn converted_index(&self) -> u64 {
        self.replicated().store.positions().saved.map_or(0, |position| position.id.index)
    }

    /// The member with the latest checkpoint proposes. It has applied the fewest old commands, whose notifications may repeat.
    async fn is_due_to_convert(&self) -> bool {
        let all_are_upgraded = crate::version::current(&self.host, self).attainable() == SUPPORTED;
        if !self.catalog().awaits_conversion() || !all_are_upgraded || self.no_quorum().is_some() {
            return false;
        }

        let own = (self.converted_index(), self.me());
        let others: Vec<_> =
            self.catalog().members().map(|member| member.id).filter(|id| *id != self.me()).collect();
        for id in others {
            match self.membership().call(id, &GetConvertedIndex, CALL_TIMEOUT).await {
                Ok(index) if (index, id) < own => {}
                _ => return false,
            }
        }
        true
    }

    async fn propose_catalog(&self) -> Result<(), Failure> {
        self.membership().linearizable().await.map_err(Failure::transient)?;
        let (mut after, bytes) = block_in_place(|| {
            let catalog = self.catalog();
            (catalog.applied(), catalog.encode_for_replacement())
        });

        let parts = bytes.chunks(PART_BYTES);
        let count = parts.len();
        for (number, part) in (1..).zip(parts) {
            let version = (number == count).then_some(SUPPORTED);
            let command =
                Command::ReplaceCatalog { after, is_first: number == 1, bytes: part.to_vec(), version };
            after = self.change(&command).await?.index;
        }
        Ok(())
    }
}
