//! What is excused from the style, each with what it may have. These lists may only become shorter, except that a
//! file which must call the kernel may join `UNSAFE_FILES`.

/// Files with unsafe code: system calls that no safe crate offers.
pub(crate) const UNSAFE_FILES: &[&str] = &[
    // A module calls the engine, and the engine lends an event to a runtime.
    "shards/typed/imports/src/lib.rs",
    "shards/module/src/runtime/context.rs",
    // The compiler's process begins before `main`, and its parent loads the machine code.
    "shards/module/src/runtime/child.rs",
    "shards/module/src/runtime/machine.rs",
    "shards/module/src/runtime/shared.rs",
    "bench/src/echo/ring.rs",
    "bench/src/kernel.rs",
    // Counts allocations: a global allocator is an unsafe trait.
    "bench/tests/allocations/counting.rs",
    "engine/src/doctor/syscalls.rs",
    // Advises them: a global allocator, too.
    "engine/src/huge_pages.rs",
    "engine/src/last_event.rs",
    // They call functions for AVX2 and AVX-512, once the processor has said that it has those.
    "shards/lanes/src/avx2.rs",
    "shards/lanes/src/avx512.rs",
    "shards/lanes/src/differences.rs",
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
    "engine/src/spare.rs",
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

/// Circles of imports that have more than eight files, each with exactly its files.
pub(crate) const LARGE_CIRCLES: &[&[&str]] = &[
    // Typed domains. The traits that authors implement name each other: data holds ids, an id names a kind of entity,
    // and an entity is data.
    &[
        "shards/typed/src/data.rs",
        "shards/typed/src/decimal.rs",
        "shards/typed/src/entity.rs",
        "shards/typed/src/id.rs",
        "shards/typed/src/index/mod.rs",
        "shards/typed/src/index/tree.rs",
        "shards/typed/src/json.rs",
        "shards/typed/src/key.rs",
        "shards/typed/src/shape.rs",
        "shards/typed/src/text.rs",
        "shards/typed/src/time.rs",
        "shards/typed/src/uuid.rs",
    ],
];
