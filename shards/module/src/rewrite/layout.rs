//! What rewritten code and its runtime agree on. Clusters store that code, so none of this may change.
//!
//! The code has a second memory, the *notes*:
//!
//! | bytes | hold |
//! |---|---|
//! | 0 | why the code has stopped itself |
//! | 8 to 4,096 | the author's globals, as `init` has left them |
//! | from 4,096 | one mark for each 256 bytes of the author's memory |

/// The one exported function. It takes the number of an export, its two arguments and the fuel. It returns the result,
/// and the fuel that is left.
pub(crate) const ENTER: &str = "enter";
pub(crate) const MEMORY: &str = "memory";
pub(crate) const NOTES: &str = "notes";
pub(crate) const FUEL: &str = "fuel";

/// The module that all imports come from.
pub(crate) const IMPORTS: &str = "assize";

pub(crate) const GLOBALS_AT: usize = 8;
pub(crate) const MARKS_AT: usize = 4096;
pub(crate) const NOTES_PAGES: u64 = 2;

pub(crate) const CHUNK_BYTES: usize = 256;

/// A store marks the sum of the chunks of its address and of its offset. It ends within so many bytes from there.
pub(crate) const MARKED_BYTES: usize = 2 * CHUNK_BYTES + 8;

pub(crate) const PAGE_BYTES: usize = 1 << 16;
pub(crate) const PAGES_MAX: u64 = 256;

/// The weights of all frames on the stack. One stands for a value, or for 32 bytes of a function.
pub(crate) const DEPTH_MAX: u32 = 1 << 17;
pub(crate) const FRAME_WEIGHT: u32 = 16;

// Why the code has stopped itself, beside its fuel.
pub(crate) const TOO_DEEP: u8 = 1;
pub(crate) const HOST_HAS_NO_MEMORY: u8 = 2;
