//! Programs that send ordered sources with the library's sender. They restart without memory, lose connections, and
//! take sources from each other. The model checks each outcome; this checks what the senders were told (K2, K4, K6).

use std::collections::BTreeMap;

use assize_client::{AnswerOwned, Sender, Session, SessionEvent};
use assize_wal::memory::Random;
use assize_wire::event::Event;
use assize_wire::outcome::Status;
use assize_wire::source::SourceId;
use assize_wire::{ClusterId, EventKey, StreamTime};

use super::Cluster;
use crate::bank::{BANK, Op, VERSION};
use crate::checkers::{Checkers, hold};

/// Three programs for two sources.
pub(super) struct Senders {
    programs: [Program; 3],
    random: Random,
    /// By source, the highest number that any sender heard decided.
    heard: BTreeMap<SourceId, u64>,
}

#[derive(Default)]
struct Program {
    sender: Option<Sender>,
    /// What was heard of its source before the sender began.
    heard_before: u64,
    connection: Option<(usize, usize, Session)>,
    answers: BTreeMap<u32, AnswerOwned>,
}

const NAMES: [&str; 3] = ["till/0", "till/1", "till/1"];

impl Senders {
    pub(super) fn new(seed: u64) -> Senders {
        Senders { programs: Default::default(), random: Random(seed ^ 0x50c3), heard: BTreeMap::new() }
    }

    /// All of them close their connections.
    pub(super) fn hang_up(&mut self, cluster: &mut Cluster) {
        self.programs.iter_mut().for_each(|program| program.hang_up(cluster));
    }

    /// Perhaps one program does the next thing.
    pub(super) fn act(&mut self, cluster: &mut Cluster, checkers: &mut Checkers) {
        let Senders { programs, random, heard } = self;
        let at = random.below(60) as usize;
        let Some(program) = programs.get_mut(at) else { return };
        let heard = heard.entry(SourceId::of(NAMES[at])).or_default();
        if program.sender.is_none() || random.below(60) == 0 {
            program.hang_up(cluster);
            program.sender =
                Sender::new(NAMES[at], 0, cluster.replicas[0].shape.routing(), random.next_u64()).ok();
            program.heard_before = *heard;
        }
        if program.receive(heard, cluster, checkers).is_none() || random.below(30) == 0 {
            program.hang_up(cluster);
            let to = random.below(cluster.replicas.len() as u64) as usize;
            let (frozen, replica) = (cluster.is_frozen(to), &mut cluster.replicas[to]);
            if replica.is_up() && !frozen && replica.listening[0] && !replica.halted[0] {
                program.connection = Some((to, replica.connect(0), Session::new(ClusterId(0))));
            }
        }
        let (Some(sender), Some((replica, socket, session))) = (&mut program.sender, &mut program.connection)
        else {
            return;
        };
        if !session.is_waiting() {
            while sender.opened().is_some() && sender.undecided().len() < 4 {
                let deposit =
                    Op::Deposit { account: random.below(2).into(), amount: 1 + random.below(9), extra: 0 };
                match random.below(8) {
                    0 => sender.skip_through(sender.numbered() + 1 + random.below(3)),
                    1 => sender.push_bad(),
                    2..5 if session.keeps_order() => {
                        // Few keys, so that they meet, and many accounts, so that some find no room.
                        let (number, deadline) = (
                            random.below(ACCOUNTS),
                            StreamTime(checkers.model.time() + checkers.model.agreed.ttl_ns),
                        );
                        let key = (random.below(3) > 0)
                            .then_some((EventKey(0xca << 120 | u128::from(number)), deadline));
                        let deposit = Op::Deposit {
                            account: number.into(),
                            amount: 1 + random.below(12) / 11,
                            extra: number as u8 % 16,
                        };
                        sender
                            .push_carried(sender.numbered() + 1, key, (BANK, VERSION), &deposit.encode())
                            .unwrap();
                    }
                    _ => sender.push(sender.numbered() + 1, BANK, VERSION, &deposit.encode()).unwrap(),
                }
            }
            let mut events: Vec<&[u8]> = sender.undecided().take(session.credit() as usize).collect();
            // As if the first had found no place, and the others had.
            if events.len() > 1 && random.below(12) == 0 {
                events.remove(0);
                let (status, position) = (Status::Busy, Default::default());
                program.answers.insert(
                    0,
                    AnswerOwned { status, first_status: status, reason: 0, position, response: Vec::new() },
                );
            }
            events.iter().for_each(|event| checkers.submitted(event));
            session.submit(program.answers.len() as u64, events.len() as u32, events.into_iter());
        }
        if !session.output().is_empty() {
            cluster.replicas[*replica].send(*socket, session.output());
            session.handle_written(session.output().len());
        }
    }
}

impl Program {
    fn hang_up(&mut self, cluster: &mut Cluster) {
        self.answers.clear();
        if let Some((replica, socket, _)) = self.connection.take() {
            cluster.close_client(replica, socket);
        }
    }

    /// None if the connection is of no more use.
    fn receive(&mut self, heard: &mut u64, cluster: &mut Cluster, checkers: &Checkers) -> Option<()> {
        let (replica, socket, session) = self.connection.as_mut()?;
        for byte in cluster.replicas[*replica].receive(*socket) {
            session.space()[0] = byte;
            session.handle_received(1);
        }
        while let Some(event) = session.poll_event().ok()? {
            let (left_out, whole, answers) = match event {
                SessionEvent::Answers { tag, whole, answers } => (tag as u32, whole, answers),
                SessionEvent::Refused { .. } => return None,
                _ => continue,
            };
            self.answers.extend(
                answers.flatten().map(|answer| (left_out + answer.index, AnswerOwned::from_wire(&answer))),
            );
            let Some(mut sender) = self.sender.take_if(|_| whole) else { continue };
            let numbers: Vec<u64> =
                sender.undecided().filter_map(|event| Event::parse(event).ok()?.0.number()).collect();
            let mut decided = Vec::new();
            let goes_on = sender
                .handle_answers(std::mem::take(&mut self.answers).into_values().collect(), &mut decided);
            for (number, answer) in numbers.into_iter().zip(decided) {
                let logged =
                    checkers.model.ended.get(&answer.position).map(|ended| (ended.status, &ended.response));
                hold!(
                    "outputs",
                    logged == Some((answer.first_status, &answer.response)),
                    "{number} was told {answer:?}"
                );
                *heard = number.max(*heard);
            }
            let taken = sender.opened().map_or(u64::MAX, |opened| opened.taken);
            hold!(
                "exactly once",
                taken >= self.heard_before,
                "K4: a source went back from {} to {taken}",
                self.heard_before
            );
            self.sender = goes_on.ok().map(|()| sender);
        }
        cluster.replicas[*replica].is_open(*socket).then_some(())
    }
}

/// Carriers pay into so many.
pub(super) const ACCOUNTS: u64 = 40;
