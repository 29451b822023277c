//! The identity by which foca distinguishes members. Each datagram repeats it several times, so it is
//! small. Everything else about a member is in its card (see `packet`).

use crate::carrier::MemberId;
use serde::{Deserialize, Deserializer, Serialize};
use std::time::{SystemTime, UNIX_EPOCH};

/// Longest address accepted in a datagram, in bytes.
const ADDRESS_BYTES_MAX: usize = 263;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Identity {
    /// Host and port as advertised, never a resolved IP address: a container that comes back with
    /// another one is the same member.
    #[serde(deserialize_with = "bounded")]
    pub address: String,
    pub id: MemberId,
    /// Grows with each start, and each time the member finds itself wrongly declared down.
    pub generation: u64,
}

fn bounded<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    let text: &str = Deserialize::deserialize(deserializer)?;
    if text.len() > ADDRESS_BYTES_MAX {
        return Err(serde::de::Error::custom("address too long"));
    }
    Ok(text.to_owned())
}

impl Identity {
    /// Returns the same member with a generation above its own and the given one.
    pub fn after(&self, generation: u64) -> Self {
        let next = self.generation.max(generation).saturating_add(1);
        Self { generation: next.max(unix_ms().unsigned_abs()), ..self.clone() }
    }
}

impl foca::Identity for Identity {
    type Addr = String;

    fn renew(&self) -> Option<Self> {
        Some(self.after(0))
    }

    fn addr(&self) -> String {
        self.address.clone()
    }

    fn win_addr_conflict(&self, adversary: &Self) -> bool {
        (self.generation, self.id) > (adversary.generation, adversary.id)
    }
}

/// The current time in Unix milliseconds; 0 before 1970.
pub(super) fn unix_ms() -> i64 {
    let passed = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(passed.as_millis()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use foca::Identity as _;

    #[test]
    fn a_renewed_identity_wins_even_when_the_clock_went_back() {
        let future = Identity { address: "a:1".to_owned(), id: 1, generation: u64::MAX / 2 };
        let renewed = future.renew().unwrap();
        assert!(renewed.win_addr_conflict(&future));
        assert!(!future.win_addr_conflict(&renewed));
        assert_eq!(renewed.addr(), future.addr());
        assert_eq!(future.after(u64::MAX).generation, u64::MAX);
    }

    #[test]
    fn an_address_that_is_too_long_is_not_read() {
        let long = Identity { address: "a".repeat(264), id: 1, generation: 1 };
        let bytes = postcard::to_vec(&long).unwrap();
        assert!(postcard::from_bytes::<Identity>(&bytes).is_err());
    }
}
