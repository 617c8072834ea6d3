//! What passes between a described domain and the runtime of its code.
//!
//! `engine/docs/reference/module-interface.md` has the forms. Logs depend on them and on the prices, so neither changes
//! under one number of the interface.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::Range;

use assize_domain::modules::ModuleFacts;

use crate::description::Description;

/// What a domain has that was made from a description.
pub(crate) struct Module {
    /// Its number in the log.
    pub(crate) version: u16,
    pub(crate) description: Arc<Description>,
    /// A tool that only reads and writes JSON has none.
    pub(crate) code: Option<Arc<dyn Code>>,
}

/// The code of a module. Each call starts from the same memory.
pub trait Code: Send + Sync {
    /// Calls an export, and returns its code. `output` gets its output, if it has one.
    ///
    /// # Errors
    /// The cause of a fault. A panic of the host passes through.
    fn call(
        &self,
        call: &Invocation<'_>,
        host: Option<&mut dyn Host>,
        output: &mut dyn FnMut(&[u8]),
    ) -> Result<u16, String>;

    /// What an operator sees of it.
    fn facts(&self) -> ModuleFacts;
}

/// One call of an export.
pub struct Invocation<'a> {
    /// Which.
    pub export: Export,
    /// The pieces of its input.
    pub input: &'a [&'a [u8]],
    /// The stream time, or the number of a sweep.
    pub number: u64,
    /// What it may spend.
    pub fuel: u32,
}

/// The entities of one event, as the imports see them.
pub trait Host {
    /// Does what an import asks. It panics if the module may not ask that.
    fn import(&mut self, import: Import, arguments: [u32; 4], memory: &mut Memory<'_>) -> i32;
}

/// A module's memory during an import, and the fuel of that.
pub struct Memory<'a> {
    /// All of it.
    pub bytes: &'a mut [u8],
    /// What the engine has written there, which the reset must cover.
    pub written: &'a mut Vec<Range<usize>>,
    /// What the import has cost.
    pub price: usize,
}

impl Memory<'_> {
    /// All bytes from an address on.
    #[inline]
    pub(crate) fn tail(&self, address: u32) -> &[u8] {
        self.bytes.get(address as usize..).expect(OUTSIDE)
    }

    #[inline]
    pub(crate) fn read(&self, address: u32, length: u32) -> &[u8] {
        self.tail(address).get(..length as usize).expect(OUTSIDE)
    }

    #[inline]
    pub(crate) fn write(&mut self, address: u32, bytes: &[u8]) {
        let range = address as usize..address as usize + bytes.len();
        self.bytes.get_mut(range.clone()).expect(OUTSIDE).copy_from_slice(bytes);
        match self.written.last_mut() {
            Some(last) if last.start == range.start => last.end = last.end.max(range.end),
            _ => self.written.push(range),
        }
    }
}

const OUTSIDE: &str = "the module has passed an address outside its memory";

/// An enum whose variants have names in a module.
macro_rules! named {
    ($(#[$doc:meta])* $type:ident { $($variant:ident = $name:literal,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum $type {
            $(#[doc = concat!("`", $name, "`")] $variant,)*
        }

        impl $type {
            /// All of them, in the order of their numbers.
            pub const ALL: &[$type] = &[$($type::$variant),*];

            /// What a module calls it.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self {
                    $($type::$variant => $name,)*
                }
            }
        }
    };
}

named! {
    /// A function of a module. Stored code has their numbers.
    Export {
        Init = "init",
        Describe = "describe",
        Apply = "apply",
        Note = "note",
        Due = "due",
        Sweep = "sweep",
        Effect = "effect",
        Overflow = "overflow",
    }
}

named! {
    /// A function of the engine.
    Import {
        Get = "get",
        Create = "create",
        Put = "put",
        Remove = "remove",
        Existed = "existed",
        Expect = "expect",
        Fits = "fits",
        Scan = "scan",
        Next = "next",
        Mark = "mark",
        Undo = "undo",
        Fail = "fail",
    }
}

/// The input of a note has an event and a response.
pub const INPUT_BYTES_MAX: usize = 8200;
