//! Names what a domain was evaluating when the process aborted (D4). A stack overflow, a failed allocation and a second
//! panic cannot be caught, and all end in SIGABRT. The same event would end every replica at each start.

use std::cell::OnceCell;
use std::io::{self, Write};

use assize_shards::Purpose;
use assize_wire::CoreId;

use crate::doing::Cores;
use crate::logging::DomainGuard;

thread_local! {
    static OWN: OnceCell<(Cores, CoreId)> = const { OnceCell::new() };
}

/// This thread is that core.
pub(crate) fn note_core(cores: Cores, own: CoreId) {
    OWN.with(|cell| drop(cell.set((cores, own))));
}

/// From now on an abort within a domain names its event, unless the program handles SIGABRT itself.
pub(crate) fn tell_at_abort() {
    // SAFETY: zeros are a valid `sigaction` with an empty mask. The handler neither allocates nor locks.
    unsafe {
        let (mut before, mut action): (libc::sigaction, libc::sigaction) = std::mem::zeroed();
        libc::sigaction(libc::SIGABRT, std::ptr::null(), &raw mut before);
        if ![libc::SIG_DFL, libc::SIG_IGN].contains(&before.sa_sigaction) {
            return;
        }
        action.sa_sigaction = tell as extern "C" fn(libc::c_int) as usize;
        action.sa_flags = libc::SA_ONSTACK;
        libc::sigaction(libc::SIGABRT, &raw const action, std::ptr::null_mut());
    }
}

/// This thread's stack for signals, with room for two: that of a stack overflow, and the abort that follows.
pub(crate) struct SignalStack {
    before: libc::stack_t,
    _memory: Vec<u8>,
}

impl SignalStack {
    /// The thread has it until it is dropped.
    pub(crate) fn widen() -> SignalStack {
        let mut memory = vec![0_u8; 64 << 10];
        let stack = libc::stack_t { ss_sp: memory.as_mut_ptr().cast(), ss_flags: 0, ss_size: memory.len() };
        let mut before =
            libc::stack_t { ss_sp: std::ptr::null_mut(), ss_flags: libc::SS_DISABLE, ss_size: 0 };
        // SAFETY: nothing else uses the memory, and `drop` takes it from the kernel before it is freed.
        unsafe { libc::sigaltstack(&raw const stack, &raw mut before) };
        SignalStack { before, _memory: memory }
    }
}

impl Drop for SignalStack {
    fn drop(&mut self) {
        // SAFETY: the type is not `Send`, so this is the same thread, whose first stack lives until the thread ends.
        unsafe { libc::sigaltstack(&raw const self.before, std::ptr::null_mut()) };
    }
}

/// It stays the handler until it has spoken, because several cores may abort at once.
extern "C" fn tell(signal: libc::c_int) {
    if DomainGuard::entered() {
        name_event();
    }
    // SAFETY: both calls are allowed in a signal handler.
    unsafe {
        libc::signal(signal, libc::SIG_DFL);
        libc::raise(signal);
    }
}

/// Only a core's stack for signals has room for this frame. On another thread it would overflow that stack, and the
/// compiler's handler of that fault would begin again without end.
#[inline(never)]
fn name_event() {
    let mut line = io::Cursor::new([0; 4096 + libc::PATH_MAX as usize]);
    OWN.with(|own| {
        let Some((cores, own)) = own.get() else { return };
        let Some((_, call)) = cores.doing[usize::from(own.0)].read() else { return };
        if call.purpose == Purpose::Event && cores.doing.len() > 1 {
            // The other cores go on until they need this one. The line must cover all that they publish (D9).
            std::thread::sleep(std::time::Duration::from_millis(500));
        }
        if call.purpose == Purpose::Query {
            // Clients repeat a query whose connection breaks at once, as after any crash (U35).
            std::thread::sleep(std::time::Duration::from_secs(3));
        }
        let _fits =
            writeln!(line, "assize: a domain ended the process while it evaluated {}", cores.words(call));
    });
    // SAFETY: the call is allowed in a signal handler, and so many bytes were written to the buffer.
    unsafe { libc::write(libc::STDERR_FILENO, line.get_ref().as_ptr().cast(), line.position() as usize) };
}
