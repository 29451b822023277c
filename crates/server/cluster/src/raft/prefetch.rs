//! Bounds the memory of applying entries. openraft reads all committed entries ahead of the machine, and a member that catches
//! up has more than fit into memory. It therefore gets proposals without their bytes, which are read again when they are applied.

use std::io;

use super::entries::Entries;
use super::types::{Entry, Payload};

/// Gives the entries of [`Entries::read_outlines`] their bytes back, in the order of the log.
pub(super) struct Restorer {
    log: Entries,
    /// The index after the last outline.
    end: u64,
    piece: std::vec::IntoIter<Entry>,
}

impl Restorer {
    pub fn new(log: Entries, end: u64) -> Restorer {
        Restorer { log, end, piece: Vec::new().into_iter() }
    }

    pub fn restore(&mut self, entry: Entry) -> io::Result<Entry> {
        let is_outline = matches!(&entry.payload, Payload::Normal(data) if data.0.bytes.is_empty());
        if !is_outline {
            return Ok(entry);
        }

        let id = entry.log_id;
        if let Some(whole) = self.piece.find(|whole| whole.log_id == id) {
            return Ok(whole);
        }

        self.piece = self.log.read_piece(id.index()..self.end)?.into_iter();
        let whole = self.piece.next().filter(|whole| whole.log_id == id);
        whole.ok_or_else(|| self.log.fault("read the log", format!("the committed entry {id} is missing")))
    }
}
