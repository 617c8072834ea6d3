//! A forecast for more cores than the host has. Each production core has a clock of its own, and the core whose clock
//! is lowest takes the next step. The step's cost moves that clock, and what the step says leaves at its end. A core
//! that has nothing to do waits, and that counts.
//!
//! A step costs its work at given [prices](super::prices), or else the CPU time that it takes here. The kernel, the
//! disk and the network are not there: they have the prices at the end of this file.

use std::collections::{BTreeMap, VecDeque};

use assize_node::{ConnectionId, Core, CoreMessage, Now, Output};
use assize_wal::{Completion, Done, Operation};
use assize_wire::StreamTime;

use crate::kernel::thread_cpu_time;

use super::prices::{ByKind, KINDS, cost, work_of};
use super::requests::{Requests, applied};
use super::{Replica, Shape, TTL_NS};

/// What the clients do.
#[derive(Clone, Copy, Debug)]
pub struct Load {
    /// Events of a request. Each core has [`REQUESTS`] of them under way.
    pub events: u32,
    /// Whether a client sends each core the keys that it owns.
    pub routed: bool,
    /// Events of each core that are not counted.
    pub warm_up: u64,
    /// Events of each core that are counted.
    pub counted: u64,
    /// What work costs. Without them, steps are measured.
    pub prices: Option<ByKind>,
}

/// What came of a load.
#[derive(Clone, Debug, Default)]
pub struct Forecast {
    /// Events that were answered.
    pub events: u64,
    /// The virtual time that they took.
    pub elapsed_ns: u64,
    /// How long all cores together worked in it.
    pub busy_ns: u64,
    /// Of each step, how long it took.
    pub steps_ns: Vec<u32>,
    /// Of each step, its work and the CPU time that it took here.
    pub measured: Vec<(ByKind, f64)>,
    /// Messages between cores.
    pub messages: u64,
    /// Bytes that went to the disk.
    pub written_bytes: u64,
    /// Events that ran in parcels.
    pub hosted: u64,
}

/// One core, and what surrounds it.
struct Clocked {
    core: Core,
    clock: u64,
    /// Its last step said that there is more to do.
    more: bool,
    /// Its next step follows a look at the ring.
    looks: bool,
    client: ConnectionId,
    /// By arrival, and by the order of sending.
    inbox: BTreeMap<(u64, u64), CoreMessage>,
    completions: VecDeque<(u64, Completion)>,
    /// When the disk has written all that it was given.
    disk_free: u64,
    /// When requests arrive that the client has sent.
    sent: VecDeque<u64>,
    /// A request that the core has not taken whole.
    held: Option<Vec<u8>>,
    /// Events that were answered, and that no new request has made up for.
    credit: u32,
}

struct World {
    shape: Shape,
    load: Load,
    cores: Vec<Clocked>,
    requests: Requests,
    /// Stream time goes by the events that were sent, so that the ring of keys is full at any rate.
    wall_ns: u64,
    numbered: u64,
    /// What reading the CPU time takes itself.
    reading_ns: u64,
    answers: Vec<u8>,
    forecast: Forecast,
}

/// Runs a load on a replica of this shape.
///
/// # Panics
/// When a shard has too few keys for the load, or an event is not applied.
#[must_use]
pub fn forecast(shape: Shape, load: Load) -> Forecast {
    assert!(shape.keys >= 8 * REQUESTS as u32 * load.events, "events would expire while they wait");
    let Replica { cores, clients, requests, now, .. } = Replica::serving(shape, || 0);
    let clocked = |(core, client)| Clocked {
        core,
        clock: now.monotonic_ns,
        more: true,
        looks: true,
        client,
        inbox: BTreeMap::new(),
        completions: VecDeque::new(),
        disk_free: 0,
        sent: VecDeque::from([now.monotonic_ns; REQUESTS]),
        held: None,
        credit: 0,
    };
    let cores = cores.into_iter().zip(clients).map(clocked).collect();
    let (wall_ns, answers, forecast) = (now.wall_ns + TTL_NS, Vec::new(), Forecast::default());
    let reading_ns = (0..100).map(|_| cpu_ns().abs_diff(cpu_ns())).min().unwrap_or(0);
    let mut world =
        World { shape, load, cores, requests, wall_ns, numbered: 0, reading_ns, answers, forecast };
    let begun = world.run_for(load.warm_up);
    world.forecast = Forecast::default();
    let hosted_before: u64 = world.hosted();
    let ended = world.run_for(load.counted);
    let hosted: u64 = world.hosted() - hosted_before;
    Forecast { elapsed_ns: ended - begun, hosted, ..world.forecast }
}

impl World {
    fn hosted(&self) -> u64 {
        let shards = self.cores.iter().flat_map(|clocked| clocked.core.shard_gauges());
        shards.map(|shard| shard.counters.events_hosted).sum()
    }

    /// Until so many events of each core are answered. Returns when that was.
    fn run_for(&mut self, events: u64) -> u64 {
        loop {
            let due = self.cores.iter().map(Clocked::due).zip(0..).min();
            let (now, at) = due.filter(|(now, _)| *now < u64::MAX).expect("X4: some core has work");
            if self.forecast.events >= events * u64::from(self.shape.cores) {
                return now;
            }
            self.step(at, now);
        }
    }

    /// One step in the reactor's order: what has arrived, the step, and what it says.
    fn step(&mut self, at: usize, now: u64) {
        let request = self.next_request(at, now);
        let it = &mut self.cores[at];
        let looks = it.looks || !it.more;
        let mut kernel_ps = if looks { LOOK_NS * 1000 } else { 0 };
        kernel_ps += request.as_ref().map_or(0, |bytes| bytes.len() as u64 * SOCKET_BYTE_PS);
        let (before, begun) = (work_of(&it.core), cpu_ns());
        it.core.handle_now(Now { monotonic_ns: now, wall_ns: self.wall_ns });
        while let Some(message) = it.inbox.first_entry().filter(|first| first.key().0 <= now) {
            it.core.handle_message(message.remove());
        }
        while let Some((_, completion)) = it.completions.pop_front_if(|(done, _)| looks && *done <= now) {
            it.core.handle_completion(completion).expect("no write fails here");
        }
        if let Some(bytes) = request.or_else(|| it.held.take_if(|_| looks && it.core.poll_turn().is_some())) {
            let (consumed, _) = it.core.handle_received(it.client, &bytes);
            it.held = (consumed == 0).then_some(bytes);
        }
        it.more = it.core.step();
        it.looks = it.core.wants_pause();
        let outputs: Vec<Output> = std::iter::from_fn(|| it.core.poll_output()).collect();
        while let Some(client) = it.core.poll_connection() {
            it.core.take_bytes(client, &mut self.answers);
        }
        let measured_ns = (cpu_ns() - begun).saturating_sub(self.reading_ns);
        kernel_ps += self.answers.len() as u64 * SOCKET_BYTE_PS;
        let written: u64 = outputs.iter().map(written).sum();
        let mut work = work_of(&it.core);
        work.iter_mut().zip(before).for_each(|(count, before)| *count -= before);
        (work[0], work[KINDS.len() - 1]) = (1.0, written as f64);
        self.forecast.measured.push((work, measured_ns as f64));
        let own_ns = self.load.prices.map_or(measured_ns, |prices| cost(&work, &prices) as u64);
        let took_ns = own_ns + (kernel_ps + written * DISK_BYTE_PS) / 1000;
        it.clock = now + took_ns;
        self.forecast.busy_ns += took_ns;
        self.forecast.steps_ns.push(took_ns as u32);
        outputs.into_iter().for_each(|output| self.carry_out(at, output));
        self.take_answers(at);
    }

    /// The request that a core finds in its socket now.
    fn next_request(&mut self, at: usize, now: u64) -> Option<Vec<u8>> {
        let it = &mut self.cores[at];
        let looks = (it.looks || !it.more) && it.held.is_none();
        it.sent.pop_front_if(|arrives| looks && *arrives <= now)?;
        let live_keys = u64::from(self.shape.keys) * u64::from(self.shape.shards) / 2;
        self.wall_ns += (TTL_NS * u64::from(self.load.events)).div_ceil(live_keys);
        let deadline = StreamTime(self.wall_ns + TTL_NS / 2);
        Some(self.requests.transfers(self.load.events, self.load.routed.then_some(at), deadline))
    }

    fn carry_out(&mut self, at: usize, output: Output) {
        let (bytes, it) = (written(&output), &mut self.cores[at]);
        match output {
            Output::Disk(operation) => {
                self.forecast.written_bytes += bytes;
                it.disk_free = it.disk_free.max(it.clock) + bytes / DISK_BYTES_A_NS;
                let completion = Completion { id: operation.id(), result: Ok(Done::Complete) };
                it.completions.push_back((it.disk_free + DISK_NS, completion));
            }
            Output::Message { to, message } => {
                let arrives = it.clock + MESSAGE_NS;
                self.numbered += 1;
                self.forecast.messages += 1;
                self.cores[usize::from(to.0)].inbox.insert((arrives, self.numbered), message);
            }
            Output::Stages(_) | Output::Notice(_) => {}
            _ => panic!("core {at} says something that has no place in a steady load"),
        }
    }

    fn take_answers(&mut self, at: usize) {
        let (answered, it) = (applied(&self.answers), &mut self.cores[at]);
        self.answers.clear();
        self.forecast.events += answered as u64;
        it.credit += answered as u32;
        while it.credit >= self.load.events {
            it.credit -= self.load.events;
            it.sent.push_back(it.clock + CLIENT_NS);
        }
        // The next step looks whether the rest of a request may come in.
        it.more |= it.held.is_some() && answered > 0;
    }
}

impl Clocked {
    /// When it takes its next step.
    fn due(&self) -> u64 {
        let message = self.inbox.first_key_value().map(|((arrives, _), _)| *arrives);
        let completion = self.completions.front().map(|(done, _)| *done);
        let request = self.sent.front().copied().filter(|_| self.held.is_none());
        let all = [self.more.then_some(0), message, completion, request, self.core.next_deadline()];
        all.into_iter().flatten().min().map_or(u64::MAX, |due| due.max(self.clock))
    }
}

fn cpu_ns() -> u64 {
    thread_cpu_time().expect("the thread has a clock").as_nanos() as u64
}

fn written(output: &Output) -> u64 {
    let Output::Disk(Operation::Write { buffers, .. }) = output else { return 0 };
    buffers.iter().map(|buffer| buffer.as_blocks_bytes().len() as u64).sum()
}

/// Requests that the client of each core has under way.
pub const REQUESTS: usize = 4;

/// CPU time of a look at the ring.
const LOOK_NS: u64 = 1_000;
/// CPU time for a byte through a socket, and for one to the disk, in picoseconds. Fitted to a real replica's.
const SOCKET_BYTE_PS: u64 = 150;
const DISK_BYTE_PS: u64 = 50;
/// From the end of a step until another core, which spins, can read its message.
const MESSAGE_NS: u64 = 1_000;
/// Each core has a disk that takes this long for an operation, and writes 2 GB/s.
const DISK_NS: u64 = 100_000;
const DISK_BYTES_A_NS: u64 = 2;
/// From an answer to the next request.
const CLIENT_NS: u64 = 100_000;

#[cfg(test)]
mod tests {
    use super::*;

    /// Events in a virtual millisecond, where evaluating is all that takes time.
    fn rate(cores: u16, items: u64) -> u64 {
        let prices = KINDS.map(|kind| if matches!(kind, "alone" | "ran") { 20_000.0 } else { 1.0 });
        let shape = Shape { items, keys: 1 << 14, stripe_events: 64, ..Shape::new(cores, cores) };
        let run = forecast(
            shape,
            Load { events: 64, routed: true, warm_up: 256, counted: 2048, prices: Some(prices) },
        );
        run.events * 1_000_000 / run.elapsed_ns
    }

    #[test]
    fn x17_a_few_cross_events_leave_the_other_stripes_shipping() {
        let shipped = |cross_percent, is_ordered| {
            let shape = Shape {
                partitions: 4,
                cross_percent,
                is_ordered,
                keys: 1 << 17,
                stripe_events: 256,
                ..Shape::new(4, 4)
            };
            let prices = Some(KINDS.map(|_| 100.0));
            let run =
                forecast(shape, Load { events: 2048, routed: true, warm_up: 0, counted: 1 << 16, prices });
            100 * run.hosted / run.events
        };
        let [few, many, ordered] = [shipped(10, false), shipped(50, false), shipped(10, true)];
        assert!(few > 75 && many < 20 && ordered < 20, "{few}, {many} and {ordered} % were shipped");
    }

    #[test]
    fn x10_more_cores_gain_where_events_are_independent_and_nothing_where_all_share_an_entity() {
        let (one, spread, hot) = (rate(1, 20_000), rate(4, 20_000), rate(4, 2));
        // One event after the other would be 50.
        assert!(spread >= 2 * one && one.max(hot) <= 50, "{one} on one core; {spread} and {hot} on four");
    }
}
