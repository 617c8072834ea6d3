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

/// The same for the pointer and the length of a vector.
#[inline]
pub(crate) fn prefetch_header<T>(vector: &alloc::vec::Vec<T>) {
    #[cfg(target_arch = "x86_64")]
    safe_arch::prefetch_t0(vector);
    #[cfg(not(target_arch = "x86_64"))]
    core::hint::black_box(vector.len());
}

/// Asks for the line that a walk through `all` reaches a little later than this place. A processor that does so by
/// itself stops at the end of each page, and loses track of many walks at once.
#[inline]
pub(crate) fn prefetch_stream<T: Copy>(all: &[T], at: usize) {
    if let Some(later) = all.get(at + STREAM_BYTES / size_of::<T>()) {
        prefetch(later);
    }
}

/// The same for a walk that takes all these bytes at once.
#[inline(always)]
pub(crate) fn prefetch_behind(all: &[u8], taken: core::ops::Range<usize>) {
    prefetch_lines(all.get(taken.start + STREAM_BYTES..taken.end + STREAM_BYTES).unwrap_or_default());
}

/// The same for the unused end of a buffer that has just got so many bytes, and will get more.
#[inline]
pub(crate) fn prefetch_spare(buffer: &mut alloc::vec::Vec<u8>, bytes: usize) {
    if let Some(later) = buffer.spare_capacity_mut().get(STREAM_BYTES..STREAM_BYTES + bytes) {
        prefetch_lines(later);
    }
}

/// Asks for every 64th of these bytes.
#[inline(always)]
pub(crate) fn prefetch_lines<Byte: Copy>(bytes: &[Byte]) {
    let mut at = 0;
    while let Some(byte) = bytes.get(at) {
        prefetch(byte);
        at += 64;
    }
}

/// Reads these values, only so that their lines come into the cache. In a loop that does nothing else many misses
/// overlap. Prefetches would not do there, because some processors drop those while they are busy with others.
#[inline(always)]
pub(crate) fn fetch_all(values: impl Iterator<Item = impl Into<u64>>) {
    core::hint::black_box(values.fold(0, |all, value| all ^ value.into()));
}

const STREAM_BYTES: usize = 2048;

/// By how many look-ups an announcement is ahead.
pub(crate) const AHEAD: usize = 32;

/// So many look-ups in a large table are announced together. A prefetch that misses the TLB holds the processor up
/// until it has walked the page tables, and in a virtual machine those of the host, too. The walks overlap only if the
/// prefetches follow each other closely.
pub(crate) const BURST: usize = 16;

const _: () = assert!(AHEAD.is_multiple_of(BURST), "the hashes of a burst lie side by side");
