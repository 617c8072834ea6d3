//! Clients that send reads and queries by the hundred without waiting, to any replica. Some stop reading for a while,
//! and some leave in the middle. Each state that they hear is held against the model (C9), and each read must end.

use std::collections::BTreeMap;

use assize_wal::memory::Random;
use assize_wire::message::{Consistency, QueryAnswer};
use assize_wire::outcome::Status;

use super::Cluster;
use crate::checkers::{Asked, Checkers, hold};
use crate::frames::{Said, hello, parse_frames, query_at, read_at};
use crate::reaching_bank::number_of;

/// The frames that a flooder has under way at most.
pub(crate) const FLOOD_FRAMES_MAX: u64 = 150;

/// The accounts of its usual reads at most, and those of a large one.
const FLOOD_ACCOUNTS_MAX: u64 = 40;
pub(crate) const LARGE_READ_ACCOUNTS: u64 = 520;

pub(super) struct Flooders {
    lines: [Option<Line>; 3],
    random: Random,
    accounts: u64,
    /// The states that they were told.
    pub(super) states: u64,
}

/// The connection of one flooder.
struct Line {
    replica: usize,
    socket: usize,
    received: Vec<u8>,
    requests: u64,
    under_way: BTreeMap<u64, UnderWay>,
}

struct UnderWay {
    is_query: bool,
    /// What a linearizable read must show at least.
    asked: Option<Asked>,
    accounts: Vec<u128>,
    untold: usize,
}

impl Flooders {
    pub(super) fn new(accounts: u64, seed: u64) -> Flooders {
        Flooders { lines: Default::default(), random: Random(seed ^ 0x00f1_00d5), accounts, states: 0 }
    }

    /// Perhaps one of them does the next thing.
    pub(super) fn act(&mut self, cluster: &mut Cluster, checkers: &Checkers) {
        let Some(place) = self.lines.get_mut(self.random.below(120) as usize) else { return };
        let Some(line) = place else {
            *place = Line::connect(&mut self.random, cluster);
            return;
        };
        let is_deaf = cluster.replicas[line.replica].sockets[line.socket].is_deaf;
        match self.random.below(10) {
            0 => {
                cluster.close_client(line.replica, line.socket);
                *place = None;
            }
            1 | 2 => cluster.set_deaf(line.replica, line.socket, !is_deaf),
            _ if line.under_way.is_empty() => {
                for _ in 0..=self.random.below(FLOOD_FRAMES_MAX) {
                    let frame = line.draw_frame(self.accounts, &mut self.random, checkers);
                    cluster.replicas[line.replica].send(line.socket, &frame);
                }
            }
            _ => {}
        }
    }

    /// They take what has come.
    pub(super) fn take(&mut self, cluster: &mut Cluster, checkers: &mut Checkers) {
        for place in &mut self.lines {
            let Some(line) = place else { continue };
            line.received.extend(cluster.replicas[line.replica].receive(line.socket));
            for said in parse_frames(&mut line.received) {
                self.states += line.hear(said, cluster, checkers);
            }
            if !cluster.replicas[line.replica].is_open(line.socket) {
                cluster.close_client(line.replica, line.socket);
                *place = None;
            }
        }
    }

    /// All of them read again.
    pub(super) fn listen(&mut self, cluster: &mut Cluster) {
        for line in self.lines.iter().flatten() {
            cluster.set_deaf(line.replica, line.socket, false);
        }
    }

    /// The replicas at which one of them waits.
    pub(super) fn waiting_at(&self) -> impl Iterator<Item = usize> {
        self.lines.iter().flatten().filter(|line| !line.under_way.is_empty()).map(|line| line.replica)
    }

    pub(super) fn hang_up(&mut self, cluster: &mut Cluster) {
        for line in self.lines.iter_mut().filter_map(Option::take) {
            cluster.close_client(line.replica, line.socket);
        }
    }
}

impl Line {
    fn connect(random: &mut Random, cluster: &mut Cluster) -> Option<Line> {
        let at = random.below(cluster.replicas.len() as u64) as usize;
        let is_frozen = cluster.is_frozen(at);
        let replica = &mut cluster.replicas[at];
        let core = random.below(replica.core_count() as u64) as usize;
        if !replica.is_up() || is_frozen || !replica.listening[core] || replica.halted[core] {
            return None;
        }
        let socket = replica.connect(core);
        replica.send(socket, &hello());
        Some(Line { replica: at, socket, received: Vec::new(), requests: 0, under_way: BTreeMap::new() })
    }

    fn draw_frame(&mut self, accounts: u64, random: &mut Random, checkers: &Checkers) -> Vec<u8> {
        let is_query = checkers.model.reaches() && random.below(3) > 0;
        let count = if is_query || random.below(8) > 0 { 1 } else { 1 + random.below(FLOOD_ACCOUNTS_MAX) };
        // Now and then a frame is so large that it needs room to be received.
        let count = if count == FLOOD_ACCOUNTS_MAX { LARGE_READ_ACCOUNTS } else { count };
        let accounts: Vec<u128> = (0..count).map(|_| random.below(accounts).into()).collect();
        let consistency = [Consistency::Local, Consistency::Linearizable][random.below(2) as usize];
        self.requests += 1;
        let frame = match is_query {
            true => query_at(consistency, self.requests, accounts[0]),
            false => read_at(consistency, self.requests, &accounts),
        };
        let asked = (consistency == Consistency::Linearizable).then(|| checkers.asked(&accounts));
        self.under_way.insert(self.requests, UnderWay { is_query, asked, untold: accounts.len(), accounts });
        frame
    }

    /// Says how many states it has checked.
    fn hear(&mut self, said: Said, cluster: &Cluster, checkers: &mut Checkers) -> u64 {
        let (request, slot, states) = match said {
            Said::States { request, slot, states } => (request, slot, states),
            Said::Refused { request, .. } => {
                self.under_way.remove(&request);
                return 0;
            }
            _ => return 0,
        };
        // Another home may have refused its part.
        let Some(read) = self.under_way.get_mut(&request) else { return 0 };
        let mut balances = Vec::new();
        for (index, mut state) in states {
            read.untold -= 1;
            if read.is_query {
                let answer = state.as_deref().and_then(QueryAnswer::parse).expect("an answer");
                // The model hears of a switch before the cores do.
                if answer.status == Status::Invalid {
                    continue;
                }
                hold!("reads", answer.status == Status::Applied, "a query ends as {:?}", answer.status);
                state = Some(answer.response).filter(|response| !response.is_empty());
            }
            balances.push((read.accounts[index as usize], state.map(|state| number_of(0, &state))));
        }
        let sender = &cluster.replicas[self.replica];
        let published = sender.sockets[self.socket].published_at_end.unwrap_or(sender.watermarks().published);
        match &read.asked {
            _ if balances.is_empty() => {}
            Some(asked) => checkers.read(published, asked, slot, &balances),
            None => checkers.read_locally(published, slot, &balances),
        }
        if read.untold == 0 {
            self.under_way.remove(&request);
        }
        balances.len() as u64
    }
}

impl Cluster {
    /// A client stops reading, or reads again.
    fn set_deaf(&mut self, replica: usize, socket: usize, is_deaf: bool) {
        if self.replicas[replica].is_up() {
            self.set_clock(replica);
            self.replicas[replica].set_deaf(socket, is_deaf);
            self.carry(replica);
        }
    }
}
