//! Limits the total memory of request headers. A client may send long headers slowly or never finish them, and a request
//! keeps its headers until it has been served. An idle connection keeps its read buffer.

use limits::budget::{MemoryBudget, Reservation};
use parking_lot::Mutex;
use std::sync::Arc;

/// Bytes per connection that are not counted. Nearly all requests have shorter headers.
const FREE_BYTES: usize = 8 << 10;

/// The memory for the request headers of one connection.
#[derive(Clone)]
pub struct HeaderMemory(Arc<Mutex<Usage>>);

struct Usage {
    /// Reservations from the budget of the client's address, and from that of the server.
    reserved: [Reservation; 2],
    /// Reserved for the buffer while the connection is idle. Half of the memory stays free of such buffers.
    idle: [Reservation; 2],
    /// Free capacity of hyper's buffer at the last read.
    buffer: usize,
    /// Header bytes of the running request, or of the next one so far.
    header_bytes: usize,
    /// Bytes of the last read during a request. They may belong to the next request's headers.
    ahead: usize,
    is_in_request: bool,
}

/// Marks a request as running, and its headers as in use, until it is dropped.
pub struct RunningRequest(HeaderMemory);

impl HeaderMemory {
    pub fn new(of_client: &Arc<MemoryBudget>, of_all: &Arc<MemoryBudget>) -> HeaderMemory {
        HeaderMemory(Arc::new(Mutex::new(Usage {
            reserved: [of_client.reserve(), of_all.reserve()],
            idle: [of_client.reserve_half(), of_all.reserve_half()],
            buffer: 0,
            header_bytes: 0,
            ahead: 0,
            is_in_request: false,
        })))
    }

    /// Returns how many of the `wanted` bytes may be read now; 0 if there is no memory for the rest of the headers.
    pub fn allowance(&self, wanted: usize) -> usize {
        let mut usage = self.0.lock();
        usage.buffer = wanted;
        if usage.is_in_request {
            // hyper reads again only after it has passed on what it read before.
            usage.ahead = 0;
            let bytes = counted(usage.header_bytes) + counted(wanted);
            return if resize(&mut usage.reserved, bytes) { wanted } else { wanted.min(FREE_BYTES) };
        }

        let wanted = wanted.min(FREE_BYTES);
        let header_bytes = usage.header_bytes;
        if resize(&mut usage.reserved, counted(header_bytes + wanted)) {
            wanted
        } else {
            wanted.min((FREE_BYTES + usage.reserved[0].bytes() as usize).saturating_sub(header_bytes))
        }
    }

    /// Counts the bytes of a completed read.
    pub fn add(&self, bytes: usize) {
        let mut usage = self.0.lock();
        if usage.is_in_request {
            usage.ahead = bytes;
        } else {
            usage.header_bytes += bytes;
        }
        usage.release_unused();
    }

    /// Frees all memory of a connection that will serve no further request.
    pub fn release(&self) {
        let mut usage = self.0.lock();
        usage.header_bytes = 0;
        usage.ahead = 0;
        usage.release_unused();
        resize(&mut usage.idle, 0);
    }

    /// The headers are complete, and their request begins.
    pub fn begin(&self) -> RunningRequest {
        let mut usage = self.0.lock();
        usage.is_in_request = true;
        resize(&mut usage.idle, 0);
        RunningRequest(self.clone())
    }
}

impl RunningRequest {
    /// Returns true if the connection may wait for another request. There must be memory for its buffer.
    pub fn may_stay_open(&self) -> bool {
        let mut usage = self.0.0.lock();
        // With TLS the read goes into another buffer, but hyper's has still held the headers.
        let bytes = counted(usage.buffer.max(usage.header_bytes));
        resize(&mut usage.idle, bytes)
    }
}

impl Drop for RunningRequest {
    fn drop(&mut self) {
        let mut usage = self.0.0.lock();
        usage.is_in_request = false;
        usage.header_bytes = std::mem::take(&mut usage.ahead);
        usage.release_unused();
    }
}

impl Usage {
    fn release_unused(&mut self) {
        resize(&mut self.reserved, counted(self.header_bytes) + counted(self.ahead));
    }
}

/// Resizes both reservations. Returns false and changes nothing if either budget is exhausted.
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
    if !of_client.grow(bytes - before) {
        return false;
    }
    if !of_all.grow(bytes - before) {
        of_client.shrink(before);
        return false;
    }
    true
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

    /// Reads as much as the budget allows.
    fn read(memory: &HeaderMemory, wanted: usize) -> usize {
        let allowed = memory.allowance(wanted);
        memory.add(allowed);
        allowed
    }

    #[test]
    fn long_headers_share_a_budget_and_short_ones_need_none() {
        let client = budget(MAX);
        let all = budget(MAX);
        let long = HeaderMemory::new(&client, &all);
        let short = HeaderMemory::new(&client, &all);
        assert_eq!([(); 4].map(|()| read(&long, 1 << 20)), [FREE_BYTES, FREE_BYTES, FREE_BYTES, 0]);
        assert_eq!([100, 100, MAX, 1].map(|wanted| read(&short, wanted)), [100, 100, FREE_BYTES - 200, 0]);

        // The headers count until their request ends. Bodies can still be read.
        let request = long.begin();
        assert_eq!([(); 2].map(|()| read(&long, 1 << 20)), [FREE_BYTES; 2]);
        assert_eq!(read(&short, 1), 0);
        long.allowance(1);
        long.add(0);
        drop(request);
        assert_eq!(read(&short, MAX), FREE_BYTES, "the connection is idle and takes nothing");
    }

    #[test]
    fn a_client_leaves_memory_for_others() {
        let all = budget(2 * MAX);
        let client = budget(MAX);
        let connections = [(); 8].map(|()| HeaderMemory::new(&client, &all));
        for memory in &connections {
            while read(memory, MAX) > 0 {}
        }
        let other = HeaderMemory::new(&budget(MAX), &all);
        assert_eq!([(); 3].map(|()| read(&other, MAX)), [FREE_BYTES; 3]);
    }

    #[test]
    fn idle_connections_stay_open_while_there_is_memory_for_their_buffers() {
        let client = budget(1 << 20);
        let all = budget(2 * MAX);
        let connections = [(); 3].map(|()| HeaderMemory::new(&client, &all));
        let serve = |memory: &HeaderMemory| {
            let request = memory.begin();
            memory.allowance(MAX);
            memory.add(0);
            request.may_stay_open()
        };
        assert_eq!(connections.each_ref().map(serve), [true, true, false]);

        let _busy = connections[0].begin();
        assert!(serve(&connections[2]));
    }

    #[test]
    fn bytes_read_ahead_count_toward_the_next_headers() {
        let all = budget(MAX);
        let memory = HeaderMemory::new(&all, &budget(1 << 20));
        let request = memory.begin();
        assert_eq!(read(&memory, MAX + FREE_BYTES), MAX + FREE_BYTES);
        drop(request);
        assert_eq!(read(&memory, 1), 0);
    }
}
