//! Several replicas, simulated: see `engine/docs/internals/simulator.md`.

mod archive;
mod bootstrap;
mod copies;
mod hand_over;
mod healing;
mod health;
mod leases;
mod liveness;
mod members;
mod memory;
mod purge;
mod quarantine;
mod skeleton;
mod swarm;
mod sweeps;
mod upgrade;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
