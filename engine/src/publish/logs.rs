//! `assize logs`: follows what a module's rules print at the leader, and the causes of their faults.

use std::io::{self, Write};
use std::thread;
use std::time::Duration;

use assize_api::{DomainAnswer, LogLine, LogsAnswer};
use assize_tools::aside;
use assize_tools::shown::harmless;

use super::cluster::{Cluster, Trouble};
use super::source::Source;
use super::{Failure, LogsCommand};

pub(crate) fn logs(command: &LogsCommand) -> Result<(), Failure> {
    let domain = command.domain.clone().or_else(|| Source::here().ok()?.domain());
    let domain = domain.ok_or_else(|| Failure::usage("name the domain, as in `assize logs bank`"))?;
    let mut cluster = Cluster::of(&command.cluster).map_err(Failure::usage)?;
    cluster.meet()?;
    let leader = cluster.leader()?;
    if let Ok(DomainAnswer { module: None, .. }) = cluster.get(&leader, &format!("/v1/domains/{domain}")) {
        aside::say(format_args!(
            "assize: {domain} is compiled into the replicas, so its rules print nothing here. The replica's own log has \
             the causes of its faults"
        ));
    }
    let mut tail = Tail::new(leader, domain);
    loop {
        match tail.read(&cluster) {
            Ok(Some(lines)) => match io::stdout().write_all(lines.as_bytes()) {
                Ok(()) if command.no_follow && tail.pages == PAGES_KEPT => return Ok(()),
                Ok(()) => {}
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(()),
                Err(error) => return Err(format!("the lines cannot be written: {error}").into()),
            },
            Ok(None) if command.no_follow => return Ok(()),
            // The route answers at once, also without new lines.
            Ok(None) => thread::sleep(ASKED_EVERY),
            Err(trouble) if command.no_follow || is_refusal(&trouble) && tail.shown_through == 0 => {
                return Err(trouble.at(&tail.address).into());
            }
            Err(trouble) => {
                let why = match trouble {
                    // It has answered before, so advice about its port would mislead.
                    Trouble::Silence(_) => format!("{}: it no longer answers", tail.address),
                    Trouble::Problem(_) => trouble.at(&tail.address),
                };
                aside::say(format_args!("assize: {why}. This command looks for the leader again"));
                tail.move_to(await_leader(&mut cluster));
            }
        }
    }
}

/// A replica that starts again refuses a module's name, too, until it has loaded that.
fn is_refusal(trouble: &Trouble) -> bool {
    matches!(trouble, Trouble::Problem(problem) if problem.status < 500)
}

fn await_leader(cluster: &mut Cluster) -> String {
    loop {
        // The pause comes first, because the replica that has just failed may still lead.
        thread::sleep(SOUGHT_EVERY);
        if let Ok(leader) = cluster.leader() {
            return leader;
        }
    }
}

/// How far the lines of one domain are read.
pub(super) struct Tail {
    address: String,
    pub(super) domain: String,
    /// The number of the next line at that replica, and how many pages it has given.
    next: u64,
    pages: u64,
    /// The highest slot of any line so far.
    shown_through: u64,
    /// Another replica has given the lines through this slot.
    skips_through: u64,
}

impl Tail {
    pub(super) fn new(address: String, domain: String) -> Tail {
        Tail { address, domain, next: 0, pages: 0, shown_through: 0, skips_through: 0 }
    }

    fn move_to(&mut self, address: String) {
        self.address = address;
        self.next = 0;
        self.pages = 0;
        self.skips_through = self.shown_through;
    }

    pub(super) fn skip_kept(&mut self, cluster: &Cluster) {
        while self.pages < PAGES_KEPT && matches!(self.read(cluster), Ok(Some(_))) {}
    }

    /// The next lines for a terminal. `None` if the replica has no more now.
    pub(super) fn read(&mut self, cluster: &Cluster) -> Result<Option<String>, Trouble> {
        let LogsAnswer { first, lines } =
            cluster.get(&self.address, &format!("/v1/domains/{}/logs?from={}", self.domain, self.next))?;
        let mut shown = String::new();
        if self.pages > 0 && first > self.next {
            shown =
                format!("({} lines are gone: the rules print faster than this reads)\n", first - self.next);
        }
        self.next = first + lines.len() as u64;
        self.pages += 1;
        for LogLine { slot, key, fault, text } in &lines {
            if *slot > self.skips_through || key.is_none() {
                let mark = if *fault { "fault: " } else { "" };
                // A timer is asked outside any slot.
                if *slot > 0 {
                    shown += &format!("slot {slot}  {}  ", key.as_deref().unwrap_or("query"));
                }
                shown += &format!("{mark}{text}\n");
                self.shown_through = self.shown_through.max(*slot);
            }
        }
        Ok((!lines.is_empty()).then(|| harmless(&shown)))
    }
}

/// A replica keeps no more, and busy rules would never leave it without new ones.
const PAGES_KEPT: u64 = 10;

pub(super) const ASKED_EVERY: Duration = Duration::from_millis(100);
const SOUGHT_EVERY: Duration = Duration::from_secs(1);
