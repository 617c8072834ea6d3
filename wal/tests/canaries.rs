//! Deliberate faults of recovery that only histories with damage in the right place tell.
//!
//! `cargo test --workspace --features canaries --test canaries` runs it.

#[path = "wal/acceptor.rs"]
mod acceptor;
#[path = "wal/common/mod.rs"]
mod common;
#[path = "wal/common/journaled.rs"]
mod journaled;

use std::panic::catch_unwind;

use acceptor::Acceptor;
use assize_wal::memory::Random;
use assize_wire::canary::{self, Canary};
use common::{LOGS, Replica, SEGMENT_BYTES};

/// The faults, each with the histories of which some find it out, and how many of them must pass without it.
const FAULTS: [(Canary, History, u64); 5] = [
    (Canary::MarkWithoutBallot, history, 300),
    (Canary::ZerosAfterHandOver, growth, 300),
    (Canary::SelectedBeforeFence, |seed| catch_unwind(|| journaled::crash_at_every_store(seed)), 3),
    (Canary::DurableBeforeFence, |seed| catch_unwind(|| journaled::crash_at_every_store(seed)), 3),
    (Canary::HeadMovesBeforeFlush, |seed| catch_unwind(|| _ = journaled::power_cut(seed)), 30),
];

type History = fn(u64) -> std::thread::Result<()>;

const SEEDS: u64 = 3000;

// One test, as what is armed is armed for the whole process.
#[test]
fn every_fault_is_found_and_nothing_is_found_without_one() {
    std::panic::set_hook(Box::new(|_| {}));
    canary::arm(None);
    let mut missed = Vec::new();
    for (fault, history, clean) in FAULTS {
        canary::arm(None);
        assert_eq!((0..clean).find(|seed| history(*seed).is_err()), None, "a seed fails with nothing armed");
        canary::arm(Some(fault));
        match (0..SEEDS).find(|seed| history(*seed).is_err()) {
            Some(seed) => println!("{fault:?}: seed {seed}"),
            None => missed.push(fault),
        }
    }
    canary::arm(None);
    assert!(missed.is_empty(), "no seed found {missed:?}");
}

/// A log grows from segment to segment, and all that it acknowledged is there at the next start.
fn growth(seed: u64) -> std::thread::Result<()> {
    catch_unwind(|| {
        let mut replica = Replica::format(seed);
        // On a busy disk each segment is handed over before it has its zeros.
        replica.device.set_zeros_end(false);
        for _ in 0..40 {
            replica.stripe(0, 9000);
            replica.accept();
            replica.pump(20).expect("a sound device");
        }
        replica.quiesce().expect("a sound device");
        replica.start().expect("nothing is lost");
    })
}

/// Accepts under several ballots, then damage to what was accepted last somewhere, and a start, which the model judges.
fn history(seed: u64) -> std::thread::Result<()> {
    catch_unwind(|| {
        let mut random = Random(seed);
        let mut acceptor = Acceptor::format(seed);
        acceptor.stripe_bytes_max = 500;
        acceptor.faults = true;
        for _ in 0..2 + random.below(4) {
            (0..1 + random.below(5)).for_each(|_| acceptor.accept());
            acceptor.pump(random.below(30) as usize);
            if random.below(2) == 0 {
                acceptor.quiesce();
            }
            acceptor.new_leader();
        }
        (0..1 + random.below(4)).for_each(|_| acceptor.accept());
        acceptor.quiesce();
        let recovered = acceptor.recover();
        let accepts: Vec<_> = recovered.accepted.iter().map(|slot| slot.location).collect();
        if !accepts.is_empty() {
            let accept = accepts[random.below(accepts.len() as u64) as usize];
            for copy in [0, 1] {
                let at = accept.offset + copy * u64::from(accept.bytes);
                if at < SEGMENT_BYTES {
                    acceptor.device.flip_bit(LOGS[0], accept.segment, at + 99, 1);
                }
            }
        }
        acceptor.start();
    })
}
