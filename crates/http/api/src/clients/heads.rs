//! Limits the memory that the heads of requests take on all connections together. A client may send a long one slowly, or
//! never to its end, and a request keeps its head until it is answered. An idle connection keeps the buffer that was read into.

use limits::budget::{MemoryBudget, Reservation};
use parking_lot::Mutex;
use std::sync::Arc;

/// Bytes of each connection that do not count. Nearly all heads are shorter.
const FREE_BYTES: usize = 8 << 10;

/// The memory for the heads of one connection.
#[derive(Clone)]
pub struct HeadMemory(Arc<Mutex<Heads>>);

struct Heads {
    /// Reserved from what the client's address may have, and from what all may have.
    reserved: [Reservation; 2],
    /// Reserved for the buffer while the connection is idle. Half of the memory stays free of such buffers.
    idle: [Reservation; 2],
    /// Room in hyper's buffer at the last read.
    buffer: usize,
    /// Bytes of the running request's head, or of the next one so far.
    head: usize,
    /// Bytes that the last read brought while a request ran. They may belong to the next head.
    ahead: usize,
    is_in_request: bool,
}

/// The head of a request that runs until this is dropped.
pub struct RunningHead(HeadMemory);

impl HeadMemory {
    pub fn new(of_client: &Arc<MemoryBudget>, of_all: &Arc<MemoryBudget>) -> HeadMemory {
        HeadMemory(Arc::new(Mutex::new(Heads {
            reserved: [of_client.reserve(), of_all.reserve()],
            idle: [of_client.reserve_half(), of_all.reserve_half()],
            buffer: 0,
            head: 0,
            ahead: 0,
            is_in_request: false,
        })))
    }

    /// The number of bytes that may be read now, of those that are wanted. 0: there is no memory for the rest of a head.
    pub fn room(&self, wanted: usize) -> usize {
        let mut heads = self.0.lock();
        heads.buffer = wanted;
        if heads.is_in_request {
            // hyper reads on when it has passed on what it read before.
            heads.ahead = 0;
            let bytes = counted(heads.head) + counted(wanted);
            return if resize(&mut heads.reserved, bytes) { wanted } else { wanted.min(FREE_BYTES) };
        }

        let wanted = wanted.min(FREE_BYTES);
        let head = heads.head;
        if resize(&mut heads.reserved, counted(head + wanted)) {
            wanted
        } else {
            wanted.min((FREE_BYTES + heads.reserved[0].bytes() as usize).saturating_sub(head))
        }
    }

    /// Counts what a read has brought.
    pub fn add(&self, bytes: usize) {
        let mut heads = self.0.lock();
        if heads.is_in_request {
            heads.ahead = bytes;
        } else {
            heads.head += bytes;
        }
        heads.give_back();
    }

    /// Frees all memory of a connection that will serve no further request.
    pub fn release(&self) {
        let mut heads = self.0.lock();
        (heads.head, heads.ahead) = (0, 0);
        heads.give_back();
        resize(&mut heads.idle, 0);
    }

    /// The head has been read, and its request begins.
    pub fn begin(&self) -> RunningHead {
        let mut heads = self.0.lock();
        heads.is_in_request = true;
        resize(&mut heads.idle, 0);
        RunningHead(self.clone())
    }
}

impl RunningHead {
    /// Returns true if the connection may wait for another request. There must be memory for its buffer.
    pub fn may_stay_open(&self) -> bool {
        let mut heads = self.0.0.lock();
        // Below TLS the buffer that is read into is another one, but heads are as long.
        let bytes = counted(heads.buffer.max(heads.head));
        resize(&mut heads.idle, bytes)
    }
}

impl Drop for RunningHead {
    fn drop(&mut self) {
        let mut heads = self.0.0.lock();
        heads.is_in_request = false;
        heads.head = std::mem::take(&mut heads.ahead);
        heads.give_back();
    }
}

impl Heads {
    fn give_back(&mut self) {
        resize(&mut self.reserved, counted(self.head) + counted(self.ahead));
    }
}

/// Has so many bytes reserved in all. Returns false and changes nothing when there is no room.
fn resize(reserved: &mut [Reservation; 2], bytes: usize) -> bool {
    let before = reserved[0].bytes() as usize;
    if bytes <= before {
        if bytes < before {
            for reserved in reserved.iter_mut() {
                reserved.shrink(bytes);
            }
        }
        return true;
    }

    let [of_client, of_all] = reserved;
    let fits = of_client.grow(bytes - before);
    if fits && !of_all.grow(bytes - before) {
        of_client.shrink(before);
        return false;
    }
    fits
}

fn counted(bytes: usize) -> usize {
    bytes.saturating_sub(FREE_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAX: usize = 2 * FREE_BYTES;

    fn budget(bytes: usize) -> Arc<MemoryBudget> {
        MemoryBudget::new(bytes as u64)
    }

    /// Reads as much as there is room for.
    fn read(heads: &HeadMemory, wanted: usize) -> usize {
        let room = heads.room(wanted);
        heads.add(room);
        room
    }

    #[test]
    fn long_heads_share_a_budget_and_short_ones_need_none() {
        let client = budget(MAX);
        let all = budget(MAX);
        let long = HeadMemory::new(&client, &all);
        let short = HeadMemory::new(&client, &all);
        assert_eq!([(); 4].map(|()| read(&long, 1 << 20)), [FREE_BYTES, FREE_BYTES, FREE_BYTES, 0]);
        assert_eq!([100, 100, MAX, 1].map(|wanted| read(&short, wanted)), [100, 100, FREE_BYTES - 200, 0]);

        // The head stays until its request is answered. Bodies are read all the same.
        let request = long.begin();
        assert_eq!([(); 2].map(|()| read(&long, 1 << 20)), [FREE_BYTES; 2]);
        assert_eq!(read(&short, 1), 0);
        long.room(1);
        long.add(0);
        drop(request);
        assert_eq!(read(&short, MAX), FREE_BYTES, "the connection is idle and takes nothing");
    }

    #[test]
    fn a_client_leaves_room_for_others() {
        let all = budget(2 * MAX);
        let one = budget(MAX);
        let connections = [(); 8].map(|()| HeadMemory::new(&one, &all));
        for heads in &connections {
            while read(heads, MAX) > 0 {}
        }
        let other = HeadMemory::new(&budget(MAX), &all);
        assert_eq!([(); 3].map(|()| read(&other, MAX)), [FREE_BYTES; 3]);
    }

    #[test]
    fn idle_connections_stay_open_while_there_is_room_for_their_buffers() {
        let client = budget(1 << 20);
        let all = budget(2 * MAX);
        let connections = [(); 3].map(|()| HeadMemory::new(&client, &all));
        let answer = |heads: &HeadMemory| {
            let request = heads.begin();
            heads.room(MAX);
            heads.add(0);
            request.may_stay_open()
        };
        assert_eq!(connections.each_ref().map(answer), [true, true, false]);

        let _busy = connections[0].begin();
        assert!(answer(&connections[2]));
    }

    #[test]
    fn what_is_read_ahead_may_be_the_next_head() {
        let all = budget(MAX);
        let heads = HeadMemory::new(&all, &budget(1 << 20));
        let request = heads.begin();
        assert_eq!(read(&heads, MAX + FREE_BYTES), MAX + FREE_BYTES);
        drop(request);
        assert_eq!(read(&heads, 1), 0);
    }
}
