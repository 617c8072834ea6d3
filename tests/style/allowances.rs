//! What is excused from the style, each with what it may have. These lists may only become shorter, except that a
//! file which must call the kernel may join `UNSAFE_FILES`.

/// Files with unsafe code: system calls that no safe crate offers.
pub(crate) const UNSAFE_FILES: &[&str] = &[
    "bench/src/echo/ring.rs",
    "bench/src/kernel.rs",
    // Counts allocations: a global allocator is an unsafe trait.
    "bench/tests/allocations/counting.rs",
    "engine/src/doctor/syscalls.rs",
    // Advises them: a global allocator, too.
    "engine/src/huge_pages.rs",
    "engine/src/last_event.rs",
    // The handler of SIGBUS.
    "engine/src/boot/journals.rs",
    // libibverbs, which is loaded at run time.
    "engine/src/rdma/verbs/device.rs",
    "engine/src/rdma/verbs/layouts.rs",
    "engine/src/rdma/verbs/library.rs",
    "engine/src/rdma/verbs/pair.rs",
    "engine/src/rdma/verbs/queue.rs",
    "engine/src/reactor/ring.rs",
    "engine/src/reactor/wake.rs",
    "engine/src/signals.rs",
    // What the wrapper of librdkafka lacks.
    "tools/kafka/connector/src/native.rs",
    "wal/device/src/dax.rs",
    "wal/device/src/preparer.rs",
    "wal/device/src/quickest.rs",
    "wal/device/src/ring.rs",
    // Forbids a child all system calls.
    "wal/device/tests/journal.rs",
];

/// Tests that sleep, and why.
pub(crate) const SLEEPING_TESTS: &[(&str, &str)] =
    &[("tests/support/src/wait.rs", "the one pause between two questions")];
