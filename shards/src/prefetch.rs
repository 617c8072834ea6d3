//! Tables are read at random, and no cache holds them. A look-up is announced some events before it is made, so that
//! memory answers while the core works on those.

/// Asks for the cache line of a value, and does not wait for it where the processor can do that.
#[inline]
pub(crate) fn prefetch<T: Copy>(value: &T) {
    #[cfg(target_arch = "x86_64")]
    safe_arch::prefetch_t0(value);
    #[cfg(not(target_arch = "x86_64"))]
    core::hint::black_box(*value);
}

/// By how many look-ups an announcement is ahead.
pub(crate) const AHEAD: usize = 32;
