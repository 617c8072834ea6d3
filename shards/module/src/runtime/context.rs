//! What an instance has beside its memories, and how an import reaches the entities of the event that runs.

use std::any::Any;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::ptr::NonNull;

use assize_typed::modules::{Host, Import, Memory};

#[derive(Default)]
pub(super) struct Context {
    /// A runtime's store outlives every event, so it cannot hold a reference. Only [`with_host`] sets this.
    host: Option<NonNull<dyn Host>>,
    /// What the engine has written into the memory during this call.
    pub(super) written: Vec<Range<usize>>,
    /// The fuel of the call, and what its imports have cost. The code counts its own.
    pub(super) fuel: usize,
    pub(super) spent: usize,
    pub(super) stopped: Option<Stopped>,
}

/// Why an import has ended the call.
pub(super) enum Stopped {
    Failed(String),
    OutOfFuel,
    /// A panic must not unwind through a runtime. It goes on once the call is over.
    Panicked(Box<dyn Any + Send>),
}

impl Context {
    /// `None` ends the call.
    #[inline]
    pub(super) fn import(&mut self, import: Import, arguments: [u32; 4], bytes: &mut [u8]) -> Option<i32> {
        if import == Import::Log {
            return self.log(arguments, bytes);
        }
        let Some(mut host) = self.host.filter(|_| import != Import::Fail) else {
            return self.stop(Stopped::Failed(cause(import, arguments, bytes)));
        };
        // SAFETY: `with_host` holds the only other reference, and does not use it until it has taken this one away.
        // An import calls only another instance, which has no host, so two imports never overlap.
        let host = unsafe { host.as_mut() };
        let mut memory = Memory { bytes, written: &mut self.written, price: IMPORT_PRICE };
        let result = catch_unwind(AssertUnwindSafe(|| host.import(import, arguments, &mut memory)));
        self.spent += memory.price;
        match result {
            Ok(result) if self.spent <= self.fuel => Some(result),
            Ok(_) => self.stop(Stopped::OutOfFuel),
            Err(panic) => self.stop(Stopped::Panicked(panic)),
        }
    }

    /// The price is the same whether or not the line is kept (Z19).
    #[cold]
    fn log(&mut self, arguments: [u32; 4], memory: &[u8]) -> Option<i32> {
        if self.host.is_some() {
            super::lines::add(|| text(arguments, memory));
        }
        self.spent += LOG_PRICE;
        if self.spent <= self.fuel { Some(0) } else { self.stop(Stopped::OutOfFuel) }
    }

    #[cold]
    fn stop(&mut self, why: Stopped) -> Option<i32> {
        self.stopped = Some(why);
        None
    }
}

#[cold]
fn cause(import: Import, arguments: [u32; 4], memory: &[u8]) -> String {
    match import {
        Import::Fail => text(arguments, memory),
        _ => format!("the module has called `{}` outside an event", import.name()),
    }
}

/// The author's text, on one line and of a bounded length.
fn text([address, length, ..]: [u32; 4], memory: &[u8]) -> String {
    let text = memory.get(address as usize..).unwrap_or_default();
    String::from_utf8_lossy(&text[..text.len().min(length as usize).min(1000)]).replace(char::is_control, " ")
}

/// Lends the host to the imports of `owner` while `call` runs.
#[inline]
pub(super) fn with_host<Owner: AsMut<Context> + ?Sized, R>(
    owner: &mut Owner,
    host: Option<&mut dyn Host>,
    call: impl FnOnce(&mut Owner) -> R,
) -> R {
    /// Takes the host away, also if `call` unwinds.
    struct Loan<'a, Owner: AsMut<Context> + ?Sized>(&'a mut Owner);

    impl<Owner: AsMut<Context> + ?Sized> Drop for Loan<'_, Owner> {
        fn drop(&mut self) {
            self.0.as_mut().host = None;
        }
    }

    // SAFETY: this changes only the lifetime. The loan ends before that of `host` does.
    let erased = |host| unsafe { std::mem::transmute::<NonNull<dyn Host + '_>, NonNull<dyn Host>>(host) };
    owner.as_mut().host = host.map(NonNull::from).map(erased);
    let loan = Loan(owner);
    call(loan.0)
}

/// The size of this thread's stack, or 0 if the system does not say.
pub(super) fn stack_bytes() -> usize {
    let mut attributes = std::mem::MaybeUninit::uninit();
    let mut bytes = 0;
    // SAFETY: the attributes are read and destroyed only after the first call has filled them.
    unsafe {
        if libc::pthread_getattr_np(libc::pthread_self(), attributes.as_mut_ptr()) == 0 {
            libc::pthread_attr_getstacksize(attributes.as_ptr(), &raw mut bytes);
            libc::pthread_attr_destroy(attributes.as_mut_ptr());
        }
    }
    bytes
}

/// Of any import.
const IMPORT_PRICE: usize = 8;
const LOG_PRICE: usize = IMPORT_PRICE + 256;
