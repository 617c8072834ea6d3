//! Pins a core's thread, and lends it the CPUs near its own while it builds its shards (G36).

use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};

use crate::doctor;

/// The calling thread runs on one CPU.
pub(super) struct Pinned {
    cpu: u32,
    /// The CPUs of the same NUMA node that it was allowed before.
    near: CpuSet,
}

impl Pinned {
    /// The near CPUs that none of the replica's cores has. None if there is no such CPU.
    pub(super) fn spare_cpus(&self, cpus_of_cores: &[u32]) -> Option<CpuSet> {
        let mut spare = self.near;
        for cpu in cpus_of_cores.iter().map(|cpu| *cpu as usize).filter(|cpu| *cpu < CpuSet::MAX_CPU) {
            spare.unset(cpu);
        }
        (spare.count() > 0).then_some(spare)
    }
}

/// Pins the calling thread, or warns that it cannot.
pub(super) fn pin(cpu: u32) -> Option<Pinned> {
    let near = allowed_near(cpu);
    if !core_affinity::set_for_current(core_affinity::CoreId { id: cpu as usize }) {
        tracing::warn!(code = %"not-pinned", cpu, "the thread cannot be pinned: it runs wherever the kernel puts it");
        return None;
    }
    Some(Pinned { cpu, near: near? })
}

/// Runs `build` on the near CPUs. The threads that it starts inherit those, so their memory is near the core, too.
pub(super) fn on_near_cpus<Built>(pinned: Option<Pinned>, build: impl FnOnce() -> Built) -> Built {
    let Some(Pinned { cpu, near }) = pinned else { return build() };
    // If the kernel refuses, the start only takes longer.
    _ = sched_setaffinity(None, &near);
    let built = build();
    pin(cpu);
    built
}

/// A host that names no nodes has one.
fn allowed_near(cpu: u32) -> Option<CpuSet> {
    let mut near = sched_getaffinity(None).ok()?;
    let far = doctor::numa_nodes().into_iter().filter(|node| node.iter().all(|member| member.0 != cpu));
    for member in far.flatten().map(|member| member.0 as usize).filter(|member| *member < CpuSet::MAX_CPU) {
        near.unset(member);
    }
    Some(near)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn g36_loaders_get_the_near_cpus_and_the_core_returns_to_its_own() {
        let cpus = || sched_getaffinity(None).unwrap();
        let core = move || {
            let cpu = (0..).find(|cpu| cpus().is_set(*cpu)).unwrap();
            let near = allowed_near(cpu as u32).unwrap();
            let of_loader = on_near_cpus(pin(cpu as u32), || std::thread::spawn(cpus).join().unwrap());
            assert!(of_loader == near && near.is_set(cpu));
            assert!(cpus().count() == 1 && cpus().is_set(cpu));
        };
        std::thread::spawn(core).join().unwrap();
    }
}
