//! A whole replica in one thread, with virtual time: what one core does is checked by what clients see, by the log that
//! is left, and by a plain serial model.

mod boundaries;
mod checkpoint;
mod contents;
mod crash;
mod duplicates;
mod flips;
mod former_cores;
mod load;
mod log_end;
mod memory;
mod one_request;
mod readers;
mod refusals;
mod room;
mod stop;
mod swarm;
mod turns;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
