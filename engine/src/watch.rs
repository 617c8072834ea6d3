//! Names a rule that hangs (D7), a module that is slow (Z26), and a shortage of the host (H10).
//!
//! It has a thread of its own, because a shortage holds up the replica's thread, too.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use assize_gate::{LiveDomains, crew};
use assize_http::{Bound, Bulletin, Passing};
use assize_metrics::Board;
use assize_shards::{DomainCall, Purpose};
use assize_wire::ReplicaId;
use crossbeam_channel::{RecvTimeoutError, Sender, bounded};

use crate::boot::Replica;
use crate::doing::Cores;
use crate::reactor::Mailbox;
use crate::{exit, logging};

/// The thread ends when the result is dropped.
pub(crate) fn start(
    replica: &Replica,
    bulletin: &Arc<Bulletin>,
    http: Option<Bound>,
) -> io::Result<Sender<()>> {
    let cores = Cores {
        doing: replica.mailboxes.iter().map(Mailbox::doing).collect(),
        domains: Arc::clone(&replica.domains),
        shards: replica.agreed.shard_count,
        ring: crew::ring(),
    };
    let mut watch = Watch {
        calls: vec![Streak::default(); cores.doing.len()],
        turns: vec![Streak::default(); cores.doing.len()],
        looks_until_slow: 0,
        shortage: Streak::default(),
        cores,
        domains: replica.gate.live_domains.clone(),
        bulletin: Arc::clone(bulletin),
        board: Arc::clone(&replica.board),
        http,
        hand_over: Box::new(replica.hand_over()),
        has_stepped_back: false,
    };
    let gate = Arc::clone(&replica.gate);
    let (wanted, unwanted) = bounded(0);
    crew::spawn("watch", move || {
        gate.leave_pinned_cpus();
        while unwanted.recv_timeout(LOOKED_EVERY) == Err(RecvTimeoutError::Timeout) {
            watch.look();
        }
    })?;
    Ok(wanted)
}

struct Watch {
    cores: Cores,
    domains: LiveDomains,
    bulletin: Arc<Bulletin>,
    board: Arc<Board>,
    http: Option<Bound>,
    /// By core.
    calls: Vec<Streak<(u64, DomainCall)>>,
    /// By core, when it last came round. Only the looks count that find it in a module.
    turns: Vec<Streak<u64>>,
    /// Until then no further module is called slow.
    looks_until_slow: u32,
    shortage: Streak<String>,
    hand_over: Box<dyn Fn(u64, Option<ReplicaId>) + Send>,
    /// It has asked for another leader during the present shortage.
    has_stepped_back: bool,
}

impl Watch {
    fn look(&mut self) {
        let news = self.bulletin.read();
        self.cores.domains = self.domains.get();
        self.watch_modules();
        let hung_rule = self.find_hung_rule();
        let cause = self.shortage.add(assize_device::shortage::present(), SHORT_AFTER_LOOKS);
        let shortage = cause.map(|cause| format!("this replica is not ready: {cause}"));
        self.board.write_hindered(hung_rule.is_some() || shortage.is_some());
        if let Some(text) = self.post(Passing::HungRule, news.hung_rule, hung_rule) {
            tracing::error!(code = %"rule-hangs", "{text}");
        }
        if let Some(text) = self.post(Passing::Shortage, news.shortage, shortage.clone()) {
            tracing::error!(code = %"not-ready", "{text}");
        }
        self.step_back(shortage.is_some());
        if let Some((http, why)) = self.http.as_ref().zip(shortage) {
            crate::spare::tell_waiting(http.listener(), &why);
        }
    }

    /// A leader that can accept no connection keeps new clients out. It asks only once, since all may be short (H10).
    fn step_back(&mut self, is_short: bool) {
        self.has_stepped_back &= is_short;
        if is_short && !self.has_stepped_back && self.board.read().control.leads == 1 {
            self.has_stepped_back = true;
            (self.hand_over)(NOBODYS_ORDER, None);
        }
    }

    /// A module's call ends by itself, so it counts as progress. A transaction may keep its core with many short ones.
    fn watch_modules(&mut self) {
        self.looks_until_slow = self.looks_until_slow.saturating_sub(1);
        for (core, (turn, doing)) in self.turns.iter_mut().zip(&self.cores.doing).enumerate() {
            let Some((_, call)) = doing.read().filter(|(_, call)| self.cores.is_module(call)) else {
                continue;
            };
            self.board.write_in_module(core);
            let came_round_ms = self.board.read().cores[core].written_ms;
            if turn.add(Some(came_round_ms), HUNG_AFTER_LOOKS).is_some() && self.looks_until_slow == 0 {
                self.looks_until_slow = SLOW_AGAIN_AFTER_LOOKS;
                let words = self.cores.words(call);
                let text = format!("slow rules have kept core {core} for seconds while it evaluates {words}");
                self.bulletin.alarm(text.clone(), None);
                tracing::warn!(code = %"rule-slow", "{text}");
            }
        }
    }

    /// Ends the process if a restart is the cure, because no thread can be stopped alone (D8).
    fn find_hung_rule(&mut self) -> Option<String> {
        let mut first = None;
        for (core, (streak, doing)) in self.calls.iter_mut().zip(&self.cores.doing).enumerate() {
            let compiled_in = doing.read().filter(|(_, call)| !self.cores.is_module(call));
            let Some((_, call)) = streak.add(compiled_in, HUNG_AFTER_LOOKS) else { continue };
            let text = format!("a rule hangs on core {core} while it evaluates {}", self.cores.words(call));
            if matches!(call.purpose, Purpose::Query | Purpose::Entities) {
                exit::end_hung(&format_args!("{text}{}", logging::ring_field()));
            }
            first.get_or_insert(text);
        }
        first
    }

    /// Raises or ends an alarm. Returns its text if that is new.
    fn post(&self, about: Passing, before: Option<String>, now: Option<String>) -> Option<String> {
        match &now {
            _ if before == now => return None,
            Some(text) => self.bulletin.alarm(text.clone(), Some(about)),
            None => self.bulletin.over(about),
        }
        now
    }
}

/// Counts the looks in a row that have found the same. A clock would take a paused process for one that hangs.
#[derive(Clone)]
struct Streak<T> {
    last: Option<T>,
    looks: u32,
}

impl<T> Default for Streak<T> {
    fn default() -> Streak<T> {
        Streak { last: None, looks: 0 }
    }
}

impl<T: Clone + PartialEq> Streak<T> {
    /// Returns what was found, if so many further looks have found it, too.
    fn add(&mut self, found: Option<T>, looks_min: u32) -> Option<T> {
        self.looks = if found == self.last { self.looks.saturating_add(1) } else { 0 };
        self.last = found;
        self.last.clone().filter(|_| self.looks >= looks_min)
    }
}

const LOOKED_EVERY: Duration = Duration::from_millis(500);

/// Five seconds. After eight the board calls a core stuck, and that alarm would blame the disk.
const HUNG_AFTER_LOOKS: u32 = 10;

/// A minute.
const SLOW_AGAIN_AFTER_LOOKS: u32 = 120;

const SHORT_AFTER_LOOKS: u32 = 2;

/// No caller by HTTP waits for the order with this number.
const NOBODYS_ORDER: u64 = u64::MAX;
