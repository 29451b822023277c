//! The limit on the IDs of alerts.

/// Bytes of the id of an event. Topics, the history and the store keep it as a key.
const ID_BYTES_MAX: usize = 500;

/// Shortens a long id of an event. A hash of the whole takes the place of its end, so that different ids stay different.
pub fn short_id(mut id: String) -> String {
    if id.len() > ID_BYTES_MAX {
        let hash = format!("~{:032x}", xxhash_rust::xxh3::xxh3_128(id.as_bytes()));
        id.truncate(id.floor_char_boundary(ID_BYTES_MAX - hash.len()));
        id.push_str(&hash);
        id.shrink_to_fit();
    }
    id
}

#[cfg(test)]
mod tests {
    #[test]
    fn long_ids_get_a_hash() {
        let long = "é".repeat(400);
        let short = super::short_id(long.clone());
        assert!((490..=500).contains(&short.len()) && short.starts_with("éé"), "{short}");
        assert_ne!(super::short_id(long + "x"), short);
        assert_eq!(super::short_id("e".repeat(500)), "e".repeat(500));
    }
}
