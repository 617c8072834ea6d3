//! A domain's panic becomes the outcome `fault` (D4): caught here, where threads and unwinding are.

use std::fmt::Display;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use assize_metrics::{Board, PrintedLine};
use assize_shards::{DomainCall, PanicGuard, Purpose};
use assize_wire::outcome::Status;
use assize_wire::{DomainId, EventKey, LogicVersion, ShardId, Slot};

use crate::doing::Doing;
use crate::logging::DomainGuard;

/// Catches the panics of domains on one core. The engine's own panics are not caught anywhere: they end the process.
#[derive(Debug)]
pub(super) struct CatchUnwind {
    pub(super) doing: Arc<Doing>,
    pub(super) board: Arc<Board>,
}

impl CatchUnwind {
    #[cold]
    fn tell_failed_timer(&self, call: &DomainCall) {
        let text = format!("a timer has failed: {}", crate::faults::last());
        let line = PrintedLine { domain: call.variant.domain.0, slot: 0, key: None, is_fault: true, text };
        self.board.printed.add(std::iter::once(line));
    }
}

impl PanicGuard for CatchUnwind {
    #[inline]
    fn run(&self, body: &mut dyn FnMut()) -> bool {
        let _entered = DomainGuard::enter();
        // What the body leaves half done is thrown away by the Arbiter: states are written back only when it completes.
        catch_unwind(AssertUnwindSafe(body)).is_ok()
    }

    fn call(&self, call: &DomainCall, body: &mut dyn FnMut()) -> bool {
        self.doing.begin(call);
        let completed = self.run(body);
        self.doing.end();
        if !completed && call.purpose == Purpose::Timer {
            self.tell_failed_timer(call);
        }
        completed
    }

    fn note_evaluated(&self, shard: ShardId, slot: Slot) {
        self.doing.note_evaluated(shard, slot);
    }

    fn tell_fault(&self, slot: Slot, key: EventKey) {
        self.board.causes.add(slot.0, key.0, crate::faults::last());
        crate::faults::tell(slot, key);
    }

    fn take_cause(&self, slot: Slot, key: EventKey) -> Option<String> {
        self.board.causes.take(slot.0, key.0)
    }

    fn tell_own_fault(&self, slot: Slot, key: EventKey, module: Option<DomainId>, why: &dyn Display) {
        crate::faults::note_own(why);
        self.tell_fault(slot, key);
        let line = |domain: DomainId| PrintedLine {
            domain: domain.0,
            slot: slot.0,
            key: Some(key.0),
            is_fault: true,
            text: why.to_string(),
        };
        if let Some(module) = module {
            self.board.printed.add(std::iter::once(line(module)));
        }
    }

    fn note_kept_note(&self, slot: Slot) {
        self.doing.note_any_returned(slot);
    }

    fn begin_module_run(&self) {
        drop(assize_module::take_lines());
        crate::fuel::begin_run();
    }

    fn count_module_run(&self, call: &DomainCall, status: Status) {
        if call.purpose == Purpose::Event {
            crate::fuel::count_run(LogicVersion {
                domain: call.variant.domain,
                version: call.variant.version,
            });
        }
        let printed = assize_module::take_lines();
        let fault = (status == Status::Fault).then(crate::faults::last);
        if printed.is_empty() && fault.is_none() {
            return;
        }
        let line = |text: String, is_fault: bool| PrintedLine {
            domain: call.variant.domain.0,
            slot: call.slot.0,
            key: (call.purpose == Purpose::Event).then_some(call.key.0),
            is_fault,
            text,
        };
        let lines = printed.into_iter().map(|text| line(text, false));
        self.board.printed.add(lines.chain(fault.map(|why| line(why, true))));
    }
}
