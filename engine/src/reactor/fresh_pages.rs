//! A helper thread takes fresh pages from the kernel before its core writes to them (G41).
//!
//! The kernel clears each page at its first use, and a hypervisor may have to find it first. That takes up to 3 ms for
//! a huge page, in which no event runs. Most fresh pages belong to the rings of keys, until those have been full once.
//! The heap grows in the same time, so the helper keeps some of that ready, too.
//!
//! Nothing depends on the helper. A core that is quicker takes its pages by itself.

use std::hint::black_box;
use std::ops::Range;

use assize_gate::crew;
use assize_shards::RingUse;
use crossbeam_channel::{Receiver, Sender, bounded};
use rustix::thread::{CpuSet, sched_setaffinity};

use crate::huge_pages::{HUGE_PAGE_BYTES, PAGE_BYTES, populate};

/// A core's way to its helper. The helper ends when this is dropped.
pub struct FreshPages {
    requests: Sender<Request>,
    /// By the core's shard: the helper has been asked for the pages of its ring below this address.
    asked_ends: Vec<usize>,
    looked_ns: u64,
}

struct Request {
    ring_addresses: Range<usize>,
    /// So many bytes of the heap are to be free, and to have their pages.
    heap_bytes: usize,
}

impl FreshPages {
    /// Starts a helper on these CPUs. None if the host has no thread left for it.
    #[must_use]
    pub fn start(cpus: CpuSet) -> Option<FreshPages> {
        let (requests, inbox) = bounded(REQUESTS_MAX);
        crew::spawn("fresh-pages", move || serve(&cpus, &inbox)).ok()?;
        Some(FreshPages { requests, asked_ends: Vec::new(), looked_ns: 0 })
    }

    /// Asks for the pages that the next keys of the core's shards will need.
    pub(super) fn ask_now_and_then(&mut self, rings: impl ExactSizeIterator<Item = RingUse>, now_ns: u64) {
        if now_ns < self.looked_ns + LOOK_EVERY_NS {
            return;
        }
        self.looked_ns = now_ns;
        let shards = rings.len();
        self.asked_ends.resize(shards, 0);
        for (ring, asked_end) in rings.zip(&mut self.asked_ends) {
            let wanted = wanted_addresses(&ring);
            let ring_addresses = wanted.start.max(*asked_end)..wanted.end;
            // A small budget for keys speaks of a host without memory to spare.
            let heap_bytes = (ring.addresses.len() * shards / 8).min(HEAP_BYTES_MAX);
            if !ring_addresses.is_empty()
                && self.requests.try_send(Request { ring_addresses, heap_bytes }).is_ok()
            {
                *asked_end = wanted.end;
            }
        }
    }
}

/// Whole huge pages ahead of the next key. They are no more than the keys have taken, so a quiet replica stays small.
fn wanted_addresses(ring: &RingUse) -> Range<usize> {
    let next = ring.addresses.start + ring.used_bytes;
    let end = (next + ring.used_bytes.min(AHEAD_BYTES_MAX)).min(ring.addresses.end);
    next.next_multiple_of(HUGE_PAGE_BYTES)..end / HUGE_PAGE_BYTES * HUGE_PAGE_BYTES
}

fn serve(cpus: &CpuSet, inbox: &Receiver<Request>) {
    // It has inherited its core's CPU, where it would gain nothing.
    if sched_setaffinity(None, cpus).is_err() {
        return;
    }
    for Request { ring_addresses, heap_bytes } in inbox {
        // The kernel lets no thread map memory meanwhile, so each call is short.
        ring_addresses.step_by(HUGE_PAGE_BYTES).for_each(populate);
        use_heap(heap_bytes);
    }
}

/// The allocator keeps freed memory with its pages for a while, and gives that out before any fresh memory.
fn use_heap(bytes: usize) {
    let mut blocks: Vec<Vec<u8>> = Vec::new();
    for _ in 0..bytes / HEAP_BLOCK_BYTES {
        let mut block = Vec::with_capacity(HEAP_BLOCK_BYTES);
        for byte in block.spare_capacity_mut().iter_mut().step_by(PAGE_BYTES) {
            byte.write(0);
        }
        blocks.push(block);
    }
    black_box(blocks);
}

const LOOK_EVERY_NS: u64 = 10_000_000;
/// The keys of a tenth of a second at the highest rate.
const AHEAD_BYTES_MAX: usize = 8 << 20;
/// The allocator gives stretches of 32 MiB to one class of sizes, so this frees at least one for any class.
const HEAP_BYTES_MAX: usize = 64 << 20;
const HEAP_BLOCK_BYTES: usize = 4 << 20;
const REQUESTS_MAX: usize = 64;

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::os::unix::fs::FileExt;

    use rustix::thread::sched_getaffinity;

    use super::*;

    const MIB: usize = 1 << 20;

    #[test]
    fn g41_the_helper_takes_the_pages_that_it_is_asked_for_and_changes_no_byte() {
        // The system's allocator maps so much anew.
        let mut ring = vec![0_u8; 64 * MIB];
        let start = ring.as_ptr().addr();
        let from = start.next_multiple_of(HUGE_PAGE_BYTES) + 8 * MIB;
        ring[from - start + 5] = 7;
        let is_resident = |address: usize| {
            let mut entry = [0; 8];
            let pagemap = File::open("/proc/self/pagemap").unwrap();
            pagemap.read_exact_at(&mut entry, (address / PAGE_BYTES * 8) as u64).unwrap();
            u64::from_le_bytes(entry) >> 63 == 1
        };
        let (requests, inbox) = bounded(1);
        requests.send(Request { ring_addresses: from..from + 6 * MIB, heap_bytes: 0 }).unwrap();
        drop(requests);
        serve(&sched_getaffinity(None).unwrap(), &inbox);
        let resident = [2 * MIB, 6 * MIB - 1, 6 * MIB].map(|at| is_resident(from + at));
        assert_eq!(resident, [true, true, false]);
        assert_eq!(black_box(ring)[from - start + 5], 7);
    }

    #[test]
    fn g41_each_page_of_a_ring_is_asked_for_once_and_only_shortly_before_its_keys() {
        let (requests, inbox) = bounded(REQUESTS_MAX);
        let mut pages = FreshPages { requests, asked_ends: Vec::new(), looked_ns: 0 };
        let addresses = 1000 * MIB + 16..1100 * MIB + 16;
        let mut asked = Vec::new();
        let two_laps = (0..100 * MIB).step_by(300_000).chain((0..100 * MIB).step_by(300_000));
        for (look, used_bytes) in (1..).zip(two_laps) {
            let ring = RingUse { addresses: addresses.clone(), used_bytes };
            pages.ask_now_and_then([ring].into_iter(), look * LOOK_EVERY_NS);
            for request in inbox.try_iter() {
                let next = addresses.start + used_bytes;
                assert!(request.ring_addresses.start >= next);
                assert!(request.ring_addresses.end <= next + used_bytes.min(8 * MIB));
                assert_eq!(request.heap_bytes, 100 * MIB / 8);
                asked.extend(request.ring_addresses.step_by(2 * MIB).map(|address| address / MIB));
            }
        }
        assert_eq!(asked, (1004..1100).step_by(2).collect::<Vec<_>>());
    }
}
