//! Work that a start hands to other threads (G36).

use alloc::boxed::Box;

/// Any thread may run it, beside other jobs.
pub type Job<'a> = Box<dyn FnOnce() + Send + 'a>;
