//! The audit log: one JSON line for each login, refusal, command and changed file (S24, S25).

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::mem;
use std::net::IpAddr;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use assize_domain::notation::moment;
use assize_node::access::Caller;
use assize_setup::config::Config;
use assize_wire::submitters::Submitter;
use serde::Serialize;

use crate::{Port, crew, locked};

/// The `event` of a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Happened {
    /// The replica starts.
    Start,
    /// A connection was let in.
    Login,
    /// A connection or a request was not.
    Refused,
    /// An operator gives an order.
    Command,
    /// How the order ended.
    Result,
    /// A changed file is in force.
    Changed,
    /// A connection lost the grounds on which it was let in.
    Cut,
}

/// One line.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Entry {
    /// What happened.
    pub event: Happened,
    /// Who did it.
    pub by: Submitter,
    /// From where.
    pub address: Option<IpAddr>,
    /// At which door.
    pub port: Option<Port>,
    /// In words. Never a payload, a key or a secret.
    pub detail: String,
}

impl Entry {
    /// Of a known caller.
    #[must_use]
    pub fn of(event: Happened, port: Port, caller: &Caller, detail: String) -> Entry {
        Entry { event, by: caller.by, address: Some(caller.from), port: Some(port), detail }
    }

    /// Of a stranger.
    #[must_use]
    pub fn refusal(port: Port, from: IpAddr, why: &str) -> Entry {
        Entry {
            address: Some(from),
            port: Some(port),
            ..Entry::of_replica(Happened::Refused, why.to_owned())
        }
    }

    /// Of the replica itself.
    #[must_use]
    pub fn of_replica(event: Happened, detail: String) -> Entry {
        Entry { event, by: Submitter::default(), address: None, port: None, detail }
    }
}

#[derive(Serialize)]
struct Line<'a> {
    time: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    ring: Option<&'a str>,
    replica: u8,
    event: Happened,
    by: Option<&'a str>,
    address: Option<IpAddr>,
    port: Option<Port>,
    detail: &'a str,
    count: u64,
}

/// What waits for the disk, each with its time and how often it happened.
#[derive(Default)]
struct Waiting {
    lines: Vec<(Entry, (SystemTime, u64))>,
    /// These wait for the end of the second, apart from the others: a flood must not push a command out.
    refusals: BTreeMap<Entry, (SystemTime, u64)>,
    refused: u64,
    lost: u64,
    failure: Option<String>,
}

impl Waiting {
    fn push(&mut self, mut entry: Entry, now: SystemTime) {
        entry.detail.truncate(entry.detail.floor_char_boundary(DETAIL_BYTES_MAX));
        if entry.event == Happened::Refused {
            self.refused += 1;
            let room = if entry.by.is_nobody() { STRANGERS_LINES_MAX } else { LINES_MAX };
            if self.refusals.len() >= room && !self.refusals.contains_key(&entry) {
                entry = Entry::of_replica(Happened::Refused, "further refusals in this second".into());
            }
            self.refusals.entry(entry).or_insert((now, 0)).1 += 1;
        } else if self.lines.len() < LINES_MAX {
            self.lines.push((entry, (now, 1)));
        } else {
            self.lost += 1;
            self.failure = Some("its disk is too slow".into());
        }
    }
}

pub(crate) struct Audit {
    ring: Option<Arc<str>>,
    replica: u8,
    /// Empty for standard error. The lock keeps two writes in order.
    path: Mutex<PathBuf>,
    waiting: Mutex<Waiting>,
    /// None if there is no audit log.
    wake: Option<SyncSender<()>>,
}

impl Audit {
    pub(crate) fn start(config: &Config) -> io::Result<Arc<Audit>> {
        let (path, (wake, woken)) = (config.logging.audit.clone(), sync_channel(1));
        let wake = (open(&path)?.is_some() || config.tls().is_some()).then_some(wake);
        let audit = Arc::new(Audit {
            ring: crew::ring(),
            replica: config.replica,
            path: Mutex::new(path),
            waiting: Mutex::default(),
            wake,
        });
        if audit.is_on() {
            let (weak, mut second) = (Arc::downgrade(&audit), Instant::now());
            crew::spawn("audit", move || {
                loop {
                    // It waits without holding the log, so the end of the log wakes it.
                    let _ = woken.recv_timeout(SECOND.saturating_sub(second.elapsed()));
                    let Some(audit) = weak.upgrade() else { return };
                    let is_over = second.elapsed() >= SECOND;
                    second = if is_over { Instant::now() } else { second };
                    audit.write(is_over);
                }
            })?;
        }
        Ok(audit)
    }

    pub(crate) fn is_on(&self) -> bool {
        self.wake.is_some()
    }

    pub(crate) fn note(&self, entry: Entry) {
        let Some(wake) = &self.wake else { return };
        let is_due = entry.event != Happened::Refused;
        locked(&self.waiting).push(entry, SystemTime::now());
        if is_due {
            // If the channel is full, the thread is woken already.
            let _ = wake.try_send(());
        }
    }

    pub(crate) fn write(&self, with_refusals: bool) {
        let (path, mut waiting) = (locked(&self.path), locked(&self.waiting));
        let mut lines = mem::take(&mut waiting.lines);
        if with_refusals {
            lines.extend(mem::take(&mut waiting.refusals));
        }
        drop(waiting);
        if lines.is_empty() {
            return;
        }
        let mut text = Vec::new();
        for &(Entry { event, ref by, address, port, ref detail }, (at, count)) in &lines {
            let time = moment::to_text(at.duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos() as u64);
            let ring = self.ring.as_deref();
            let line = Line {
                time,
                ring,
                replica: self.replica,
                event,
                by: by.name(),
                address,
                port,
                detail,
                count,
            };
            serde_json::to_writer(&mut text, &line).expect("a line is JSON");
            text.push(b'\n');
        }
        let failure = append(&path, &text).err().map(|error| error.to_string());
        let mut waiting = locked(&self.waiting);
        waiting.lost += failure.as_ref().map_or(0, |_| lines.len() as u64);
        waiting.failure = failure;
    }

    pub(crate) fn failure(&self) -> Option<String> {
        locked(&self.waiting).failure.as_ref().map(|why| format!("the audit log loses lines: {why}"))
    }

    /// Refusals, and lost lines.
    pub(crate) fn counts(&self) -> [u64; 2] {
        let waiting = locked(&self.waiting);
        [waiting.refused, waiting.lost]
    }
}

impl Drop for Audit {
    fn drop(&mut self) {
        self.write(true);
    }
}

fn open(path: &Path) -> io::Result<Option<File>> {
    let open = || OpenOptions::new().append(true).create(true).mode(0o640).open(path);
    (!path.as_os_str().is_empty()).then(open).transpose()
}

/// Opens the file for each write, so that logrotate needs no signal.
fn append(path: &Path, text: &[u8]) -> io::Result<()> {
    let Some(mut file) = open(path)? else { return io::stderr().write_all(text) };
    let before = file.metadata()?.len();
    // Half a line on a full disk would spoil the next one, too.
    file.write_all(text).inspect_err(|_| drop(file.set_len(before)))
}

const SECOND: Duration = Duration::from_secs(1);
const DETAIL_BYTES_MAX: usize = 700;
const LINES_MAX: usize = 20_000;
const STRANGERS_LINES_MAX: usize = 16;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn s24_a_flood_takes_few_lines_and_pushes_nothing_out() {
        let mut waiting = Waiting::default();
        let refusal = |n: u32| Entry::refusal(Port::Client, n.to_be_bytes().into(), "no");
        (0..50_000).for_each(|n| waiting.push(refusal(n / 2), UNIX_EPOCH));
        assert_eq!((waiting.refusals.len(), waiting.refusals[&refusal(0)].1), (STRANGERS_LINES_MAX + 1, 2));
        assert_eq!(waiting.refusals.values().map(|(_, count)| count).sum::<u64>(), 50_000);
        let known = Entry { by: Submitter::named("orders").unwrap(), ..refusal(0) };
        waiting.push(known.clone(), UNIX_EPOCH);
        waiting.push(Entry::of_replica(Happened::Command, String::new()), UNIX_EPOCH);
        assert_eq!((waiting.refusals[&known].1, waiting.lines.len(), waiting.lost), (1, 1, 0));
    }
}
