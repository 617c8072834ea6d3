//! A domain's panic becomes the outcome `fault` (D4): caught here, where threads and unwinding are.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use assize_shards::{DomainCall, PanicGuard};
use assize_wire::{EventKey, ShardId, Slot};

use crate::doing::Doing;
use crate::logging::DomainGuard;

/// Catches the panics of domains on one core. The engine's own panics are not caught anywhere: they end the process.
#[derive(Debug)]
pub(super) struct CatchUnwind(pub(super) Arc<Doing>);

impl PanicGuard for CatchUnwind {
    #[inline]
    fn run(&self, body: &mut dyn FnMut()) -> bool {
        let _entered = DomainGuard::enter();
        // What the body leaves half done is thrown away by the Arbiter: states are written back only when it completes.
        catch_unwind(AssertUnwindSafe(body)).is_ok()
    }

    fn call(&self, call: &DomainCall, body: &mut dyn FnMut()) -> bool {
        self.0.begin(call);
        let completed = self.run(body);
        self.0.end();
        completed
    }

    fn note_evaluated(&self, shard: ShardId, slot: Slot) {
        self.0.note_evaluated(shard, slot);
    }

    fn tell_fault(&self, slot: Slot, key: EventKey) {
        crate::faults::tell(slot, key);
    }
}
