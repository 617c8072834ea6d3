//! The production cores on pinned threads, with real channels, and without sockets or disk.
//!
//! Requests are encoded before the clock starts, and answers are checked after it stops. So two CPUs can show what two
//! cores do. The rate goes by the wall clock, because CPU time would hide the waiting.

use std::sync::Barrier;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::thread;
use std::time::{Duration, Instant};

use assize_node::{ConnectionId, Core, CoreMessage, Now, Output};
use assize_wal::{Completion, Done};
use assize_wire::StreamTime;
use crossbeam_channel::{Receiver, Sender, unbounded};

use super::requests::applied;
use super::virtual_time::{Load, REQUESTS};
use super::{Replica, Shape, TTL_NS};

/// Runs so many independent replicas at once, and returns the events a second of all together.
///
/// # Panics
/// When the process has fewer CPUs than they have cores, or an event is not applied.
#[must_use]
pub fn measure(shape: Shape, load: Load, replicas: usize) -> f64 {
    let (cpus, cores) = (core_affinity::get_core_ids().unwrap_or_default(), usize::from(shape.cores));
    assert!(cpus.len() >= replicas * cores, "{} cores need a CPU each", replicas * cores);
    let start = &Barrier::new(replicas * cores);
    thread::scope(|scope| {
        let running: Vec<_> = cpus
            .chunks(cores)
            .take(replicas)
            .map(|cpus| scope.spawn(move || run(shape, load, cpus, start)))
            .collect();
        running.into_iter().map(|replica| replica.join().expect("a replica has failed")).sum()
    })
}

/// What the threads of one replica share.
struct Course {
    load: Load,
    channels: Vec<Sender<CoreMessage>>,
    /// By core: the requests whose events are answered.
    answered: Vec<AtomicUsize>,
    begun: Instant,
    now: Now,
    /// Stream time goes by the requests, so that deadlines hold and the ring of keys is full at any rate.
    request_ns: u64,
}

fn run(shape: Shape, load: Load, cpus: &[core_affinity::CoreId], start: &Barrier) -> f64 {
    let Replica { cores, clients, mut requests, now, .. } = Replica::serving(shape, || 0);
    let (channels, inboxes): (Vec<_>, Vec<_>) = cores.iter().map(|_| unbounded()).unzip();
    let request_ns: u64 = (2 * TTL_NS * u64::from(load.events)).div_ceil(shape.keys.into());
    assert!(
        TTL_NS / request_ns >= 6 * REQUESTS as u64,
        "events would expire while they wait: give more keys"
    );
    let answered = cores.iter().map(|_| AtomicUsize::new(0)).collect();
    let course = &Course { load, channels, answered, begun: Instant::now(), now, request_ns };
    let took: Option<Duration> = thread::scope(|scope| {
        let mut running = Vec::new();
        for (at, ((core, client), inbox)) in cores.into_iter().zip(clients).zip(inboxes).enumerate() {
            let deadlines = (0..(load.warm_up + load.counted) / u64::from(load.events))
                .map(|nth| StreamTime(now.wall_ns + nth * request_ns + TTL_NS / 2));
            let frames: Vec<Vec<u8>> = deadlines
                .map(|deadline| requests.transfers(load.events, load.routed.then_some(at), deadline))
                .collect();
            running.push(scope.spawn(move || {
                assert!(core_affinity::set_for_current(cpus[at]), "core {at} cannot be pinned");
                course.drive(at, (core, client), &inbox, &frames, start)
            }));
        }
        running.into_iter().map(|core| core.join().expect("a core has failed")).max()
    });
    (load.counted * u64::from(shape.cores)) as f64 / took.unwrap_or_default().as_secs_f64()
}

impl Course {
    /// Until all cores have their answers. Returns the time since all had those of the warm-up.
    fn drive(
        &self,
        at: usize,
        (mut core, client): (Core, ConnectionId),
        inbox: &Receiver<CoreMessage>,
        frames: &[Vec<u8>],
        start: &Barrier,
    ) -> Duration {
        let events = self.load.events as usize;
        // Written once, so that no page fault falls into the measurement.
        let mut answers: Vec<u8> = vec![1; frames.len() * events * ANSWER_BYTES];
        answers.clear();
        let (mut came, mut sent, mut is_held, mut warm) = (Vec::new(), 0, false, None);
        start.wait();
        loop {
            let slowest: usize =
                self.answered.iter().map(|answered| answered.load(Relaxed)).min().unwrap_or(0);
            if (slowest * events) as u64 >= self.load.warm_up {
                let since: Instant = *warm.get_or_insert_with(Instant::now);
                if slowest == frames.len() {
                    let took: Duration = since.elapsed();
                    assert_eq!(applied(&answers), frames.len() * events, "answers at core {at}");
                    return took;
                }
            }
            assert!(self.begun.elapsed() < GIVEN_UP_AFTER, "core {at} stands still");
            let monotonic_ns: u64 = self.now.monotonic_ns + self.begun.elapsed().as_nanos() as u64;
            core.handle_now(Now {
                monotonic_ns,
                wall_ns: self.now.wall_ns + slowest as u64 * self.request_ns,
            });
            inbox.try_iter().for_each(|message| core.handle_message(message));
            let may_send: bool = sent < frames.len().min(slowest + 2 * REQUESTS)
                && core.inside() as usize <= (REQUESTS - 1) * events;
            if if is_held { core.poll_turn().is_some() } else { may_send } {
                is_held = core.handle_received(client, &frames[sent]).0 == 0;
                sent += usize::from(!is_held);
            }
            // It spins, so it need not know whether there is more to do.
            let _ = core.step();
            self.carry_out(&mut core);
            while let Some(client) = core.poll_connection() {
                core.take_bytes(client, &mut came);
                answers.append(&mut came);
                self.answered[at]
                    .fetch_max(sent.saturating_sub((core.inside() as usize).div_ceil(events)), Relaxed);
            }
        }
    }

    fn carry_out(&self, core: &mut Core) {
        while let Some(output) = core.poll_output() {
            match output {
                Output::Disk(operation) => {
                    let completion = Completion { id: operation.id(), result: Ok(Done::Complete) };
                    drop(operation);
                    core.handle_completion(completion).expect("no write fails here");
                }
                // A core that has all its answers may be gone.
                Output::Message { to, message } => drop(self.channels[usize::from(to.0)].send(message)),
                _ => {}
            }
        }
    }
}

const ANSWER_BYTES: usize = 52;

const GIVEN_UP_AFTER: Duration = Duration::from_secs(120);
