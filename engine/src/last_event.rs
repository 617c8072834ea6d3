//! Names the event that a domain was evaluating when the process aborted (D4). A stack overflow, a failed allocation
//! and a second panic cannot be caught, and all end in SIGABRT. The same event would end every replica at each start.

use std::cell::Cell;
use std::io::{self, Write};

use assize_wire::{EventKey, Slot};

use crate::logging::DomainGuard;

thread_local! {
    static LAST: Cell<Option<(Slot, EventKey)>> = const { Cell::new(None) };
}

/// This thread evaluates this event from now on, or none.
pub(crate) fn note(event: Option<(Slot, EventKey)>) {
    LAST.set(event);
}

/// From now on an abort within a domain names its event.
pub(crate) fn tell_at_abort() {
    // SAFETY: zeros are a valid `sigaction` with an empty mask. The handler neither allocates nor locks.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        action.sa_sigaction = tell as extern "C" fn(libc::c_int) as usize;
        action.sa_flags = libc::SA_RESETHAND | libc::SA_ONSTACK;
        libc::sigaction(libc::SIGABRT, &raw const action, std::ptr::null_mut());
    }
}

/// Gives this thread a stack for signals with room for two: that of a stack overflow, and the abort that follows.
pub(crate) fn widen_signal_stack() {
    let memory = Vec::leak(vec![0_u8; 64 << 10]);
    let stack = libc::stack_t { ss_sp: memory.as_mut_ptr().cast(), ss_flags: 0, ss_size: memory.len() };
    // SAFETY: the memory is never freed, and nothing else uses it.
    unsafe { libc::sigaltstack(&raw const stack, std::ptr::null_mut()) };
}

extern "C" fn tell(signal: libc::c_int) {
    let mut line = io::Cursor::new([0; 256]);
    if let Some((slot, key)) = LAST.get().filter(|_| DomainGuard::entered()) {
        let _fits = writeln!(
            line,
            "assize: a domain ended the process while it evaluated an event. If it does so on every replica, run on each: \
             assize declare-fault --config FILE --slot {slot} --key {key}"
        );
    }
    // SAFETY: both calls are allowed in a signal handler, and so many bytes were written to the buffer.
    unsafe {
        libc::write(libc::STDERR_FILENO, line.get_ref().as_ptr().cast(), line.position() as usize);
        libc::raise(signal);
    }
}
