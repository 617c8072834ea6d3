//! The part of libibverbs that a link needs.
//!
//! The program loads the library at run time, so one package serves hosts with it and without. The binding is our own:
//! it is 27 functions of a stable interface, and the crate `sideway`, which also loads them at run time, needs cmake
//! and libclang to build.
//!
//! | file | holds |
//! |---|---|
//! | `layouts.rs` | the structures and numbers of `verbs.h` |
//! | `library.rs` | its functions |
//! | `device.rs` | an open device, and its port |
//! | `queue.rs` | a core's completion queue |
//! | `pair.rs` | a queue pair with its buffers |

mod device;
mod layouts;
mod library;
mod pair;
mod queue;

pub(crate) use device::{Device, Missing, Port};
pub(crate) use pair::{PAIR_BYTES, Pair};
pub(crate) use queue::CompletionQueue;
