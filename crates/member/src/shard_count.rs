//! The number of shards, which is stored in the data directory. All members of a cluster have the same.

use crate::error::Error;
use crate::options;
use store::{Batch, Family, State};

/// It is in the checkpoint family, where it matches no shard's prefix.
pub const KEY: &[u8] = b"shards";

/// Joining members read the number after these words, which every release sends.
const REFUSAL: &str = "the cluster has ";

/// The stored number, or else that of a new data directory. `wanted` is 0 unless it is configured.
pub(crate) fn open(state: &State, wanted: u32, is_clustered: bool) -> Result<u32, Error> {
    if let Some(found) = state.get(Family::Checkpoints, KEY)? {
        let found = found.try_into().map_or(0, u32::from_be_bytes);
        let is_valid = found > 0 && (wanted == 0 || found == wanted);
        return if is_valid { Ok(found) } else { Err(Error::Shards { found, wanted }) };
    }
    let shards = match wanted {
        // The members that bootstrap a cluster need not restart if they agree, regardless of hardware.
        0 if is_clustered => options::cluster::SHARDS,
        0 => (2 * options::cores()).clamp(4, 16) as u32,
        wanted => wanted,
    };
    save(state, shards)?;
    Ok(shards)
}

pub(crate) fn save(state: &State, shards: u32) -> store::Result<()> {
    let mut batch = Batch::new();
    batch.put(Family::Checkpoints, KEY, shards.to_be_bytes());
    state.write(&batch, true)
}

/// Why a member with `own` shards cannot join.
pub(crate) fn refusal(cluster: u32, own: u32) -> String {
    format!(
        "{REFUSAL}{cluster} shards, this member's data directory {own}: remove [cluster] shards from its configuration"
    )
}

/// The cluster's number, if that is why it has refused a member.
pub(crate) fn of_refusal(why: &str) -> Option<u32> {
    why.strip_prefix(REFUSAL)?.split_once(" shards,")?.0.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_is_read_from_the_refusals_of_all_releases() {
        let released = "the cluster has 12 shards, this member's data directory 6: set [cluster] shards = 12 and empty the \
                        data directory";
        let found = [released, &refusal(4, 6), "the cluster has no room"].map(of_refusal);
        assert_eq!(found, [Some(12), Some(4), None]);
    }
}
