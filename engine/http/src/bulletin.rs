//! What there is to say of a replica that is no number: where the others are, and what went wrong. The replica's main
//! thread writes it as cores tell; the threads of this crate read it. No core ever waits for it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};

use arc_swap::ArcSwap;
use assize_metrics::{Readings, State};
use assize_wire::manifest::ChosenList;
use assize_wire::peer::PeerPorts;

use crate::{KafkaNews, Problem};

/// The news of one replica.
#[derive(Debug)]
pub struct Bulletin {
    news: Mutex<News>,
    /// A copy of what every event needs, which takes no lock (B35). It changes only under the lock of the news.
    pub(crate) for_events: ArcSwap<ForEvents>,
}

/// See [`Bulletin::for_events`].
#[derive(Debug, Default)]
pub(crate) struct ForEvents {
    pub(crate) places: BTreeMap<u8, Place>,
    /// That of the newest list, if there is one.
    pub(crate) ttl_ns: Option<u64>,
}

/// What a bulletin said when it was read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct News {
    /// Where each member is, this one included, by id.
    pub places: BTreeMap<u8, Place>,
    /// The newest list; none before the first change.
    pub list: Option<ChosenList>,
    /// Why the wishes of that list wait, if this replica leads.
    pub waits: Option<String>,
    /// What each replica last said of its ports. It may say so before the list has it.
    heard: BTreeMap<u8, PeerPorts>,
    /// Why this replica is quarantined, if it is.
    pub quarantine: Option<String>,
    /// Why it is not ready though it was, in words (R6).
    pub not_ready: Option<String>,
    /// Which rule of a domain hangs, in words (D7).
    pub hung_rule: Option<String>,
    /// What the process lacks, in words (H10).
    pub shortage: Option<String>,
    /// Replicas to which a connection has been missing for a while.
    pub unreached: BTreeSet<u8>,
    /// What an operator was told last, the newest last: at most [`ALARMS_MAX`].
    pub alarms: VecDeque<Alarm>,
    /// What `assize-kafka` has reported, if the replica has `[kafka]`.
    pub kafka: Option<KafkaNews>,
    /// What `backup follow` has reported, if the replica has `[backup]`.
    pub backup: Option<assize_api::BackupStatus>,
}

/// Where a replica is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// Its host, as its peers reach it.
    pub host: String,
    /// Its ports; none if nothing was heard of it yet.
    pub ports: Option<PeerPorts>,
    /// What the host's name meant at the last look-up, with any port.
    pub resolved: Option<SocketAddr>,
}

/// What an operator was told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alarm {
    /// When, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// In words.
    pub text: String,
    /// When it ended, in milliseconds since the Unix epoch, if it did and anybody can tell.
    pub ended_at_ms: Option<u64>,
    /// It holds now, and will say when it is over.
    pub standing: bool,
    /// What it is about, if that may end.
    pub about: Option<Passing>,
}

/// What an operator is told of and may hear the end of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Passing {
    /// Two replicas do not talk to each other: the number of the other one.
    Peer(u8),
    /// The clocks disagree.
    Clocks,
    /// No majority of clocks agrees.
    ClocksApart,
    /// Stream time is ahead of the clocks.
    StreamTime,
    /// This peer's disk was set back.
    SetBack(u8),
    /// A leap of the clock is held back.
    ClockLeapt,
    /// This core has damaged records.
    BadBlocks(u16),
    /// A start has cut off a slot that may have been answered.
    CutOff,
    /// The disk has no space for a log of this core.
    DiskFull(u16),
    /// Too few replicas agree on this shard's next outcomes.
    CopiesMissing(u16),
    /// The disk fills up.
    Disk,
    /// An outcome stream fills up.
    Outcomes,
    /// A table of entities fills up.
    Entities,
    /// A table of keys fills up.
    Keys,
    /// This replica cannot serve.
    NotReady,
    /// This replica does not reach the leader's client port.
    LeaderPort,
    /// A core's thread hangs.
    Stuck,
    /// A rule of a domain hangs.
    HungRule,
    /// The process lacks open files or memory.
    Shortage,
    /// A connection to this peer is missing.
    Unreached(u8),
    /// The archive does not keep up.
    Backup,
    /// The configuration would not survive the loss of the disk.
    Founders,
    /// No checkpoint becomes active.
    Checkpoint,
    /// Failed events wait for an operator.
    FailedEvents,
    /// Calls cannot leave, or fail: a hash of which.
    Calls(u64),
    /// A certificate, the access list or the audit log: the number of the alarm.
    Gate(u64),
}

impl Passing {
    /// A space that is full has a sign of its own, and so has a member that is not connected. A refused peer may be a
    /// stranger, whose alarm never ends (U21). A failed event harms no other.
    pub(crate) fn is_advisory(self) -> bool {
        matches!(
            self,
            Passing::Disk
                | Passing::Outcomes
                | Passing::Entities
                | Passing::Keys
                | Passing::Peer(_)
                | Passing::FailedEvents
        )
    }
}

impl Bulletin {
    /// Nothing yet, of replicas at these hosts.
    #[must_use]
    pub fn new(hosts: Vec<String>) -> Bulletin {
        let bulletin = Bulletin { news: Mutex::default(), for_events: ArcSwap::default() };
        bulletin.set_members((0..).zip(hosts).collect(), None);
        bulletin
    }

    /// The members are at these hosts from now on. What was told of others is over.
    pub fn set_members(&self, hosts: BTreeMap<u8, String>, list: Option<ChosenList>) {
        let mut news = self.news();
        let gone: Vec<u8> = news.places.keys().copied().filter(|id| !hosts.contains_key(id)).collect();
        let place = |(id, host): (u8, String)| {
            let before =
                news.places.get(&id).filter(|place| place.host == host).and_then(|place| place.resolved);
            let resolved = host.parse().ok().map(|ip| SocketAddr::new(ip, 0)).or(before);
            (id, Place { host, ports: news.heard.get(&id).copied(), resolved })
        };
        (news.places, news.list) = (hosts.into_iter().map(place).collect(), list);
        self.copy_for_events(&news);
        drop(news);
        for id in gone {
            for about in [Passing::Peer(id), Passing::Unreached(id), Passing::SetBack(id)] {
                self.over(about);
            }
        }
    }

    /// Why the wishes of the list wait, or that they do not.
    pub fn set_waits(&self, why: Option<String>) {
        self.news().waits = why;
    }

    /// A replica was connected, and said where others than its peers reach it.
    pub fn set_ports(&self, replica: u8, ports: PeerPorts) {
        let mut news = self.news();
        news.heard.insert(replica, ports);
        news.places.get_mut(&replica).into_iter().for_each(|place| place.ports = Some(ports));
        self.copy_for_events(&news);
    }

    /// A host's name has this address now.
    pub fn set_resolved(&self, host: &str, address: SocketAddr) {
        let mut news = self.news();
        news.places
            .values_mut()
            .filter(|place| place.host == host)
            .for_each(|place| place.resolved = Some(address));
        self.copy_for_events(&news);
    }

    fn copy_for_events(&self, news: &News) {
        let ttl_ns = news.list.as_ref().map(|list| list.parameters.ttl_ns);
        self.for_events.store(Arc::new(ForEvents { places: news.places.clone(), ttl_ns }));
    }

    /// `backup follow` has reported.
    pub fn set_backup(&self, status: assize_api::BackupStatus) {
        self.news().backup = Some(status);
    }

    /// `assize-kafka` should report from now on.
    pub fn expect_kafka(&self) {
        self.news().kafka = Some(KafkaNews::new());
    }

    /// This replica is quarantined.
    pub fn set_quarantine(&self, why: String) {
        self.alarm(format!("quarantined: {why}"), None);
        self.news().quarantine = Some(why);
    }

    /// An operator is told something. What is told again and again takes the place of one.
    pub fn alarm(&self, text: String, about: Option<Passing>) {
        let mut news = self.news();
        // These are told again with other figures.
        let replaces = matches!(
            about,
            Some(
                Passing::ClocksApart
                    | Passing::StreamTime
                    | Passing::Entities
                    | Passing::Keys
                    | Passing::Disk
                    | Passing::Outcomes
                    | Passing::NotReady
                    | Passing::HungRule
                    | Passing::Shortage
                    | Passing::LeaderPort
                    | Passing::Founders
                    | Passing::Backup
                    | Passing::Calls(_)
                    | Passing::Unreached(_)
            )
        );
        match about {
            Some(Passing::NotReady) => news.not_ready = Some(text.clone()),
            Some(Passing::HungRule) => news.hung_rule = Some(text.clone()),
            Some(Passing::Shortage) => news.shortage = Some(text.clone()),
            Some(Passing::Unreached(peer)) => drop(news.unreached.insert(peer)),
            _ => {}
        }
        news.alarms.retain(|alarm| alarm.text != text && !(replaces && alarm.about == about));
        news.alarms.push_back(Alarm {
            at_ms: now_ms(),
            text,
            ended_at_ms: None,
            standing: about.is_some(),
            about,
        });
        if news.alarms.len() > ALARMS_MAX {
            // Most alarms are raised once, so one that went would leave the status well (U21).
            let may_go = |alarm: &Alarm| !alarm.standing || alarm.about.is_some_and(Passing::is_advisory);
            let oldest: usize = news.alarms.iter().position(may_go).unwrap_or(0);
            news.alarms.remove(oldest);
        }
    }

    /// This is over: what was told of it stays, with its end.
    pub fn over(&self, about: Passing) {
        let mut news = self.news();
        match about {
            Passing::NotReady => news.not_ready = None,
            Passing::HungRule => news.hung_rule = None,
            Passing::Shortage => news.shortage = None,
            Passing::Unreached(peer) => drop(news.unreached.remove(&peer)),
            _ => {}
        }
        for alarm in news.alarms.iter_mut().filter(|alarm| alarm.about == Some(about)) {
            (alarm.ended_at_ms, alarm.standing) = (alarm.ended_at_ms.or(Some(now_ms())), false);
        }
    }

    /// All of it.
    #[must_use]
    pub fn read(&self) -> News {
        self.news().clone()
    }

    /// What is kept is whole whatever thread ended in between.
    pub(crate) fn news(&self) -> MutexGuard<'_, News> {
        self.news.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl News {
    /// Why the replica is not ready, in words, if it is not.
    #[must_use]
    pub fn why_not_ready(&self, readings: &Readings) -> Option<String> {
        Some(match (readings.state(), readings.stuck_core, &self.not_ready) {
            _ if readings.is_ready() => return None,
            _ if let Some(cause) = self.hung_rule.as_ref().or(self.shortage.as_ref()) => cause.clone(),
            (State::Quarantined, ..) => Problem::not_ready(true).detail.clone(),
            (State::Stopping, ..) => "this replica is stopping; ask another one".to_owned(),
            (_, Some(core), _) => format!(
                "this replica is not ready: the thread of core {core} hangs. Check the device of `data_directory` \
                 (dmesg, iostat), and whether the thread gets CPU time"
            ),
            (.., Some(why)) => self.with_filling_disk(why),
            _ if let Some(text) = self.standing_alarm(Passing::LeaderPort) => text.to_owned(),
            _ => self.with_filling_disk(&Problem::not_ready(false).detail),
        })
    }

    /// A shard that waits for space looks only slow, so the reason alone would not lead to the disk.
    fn with_filling_disk(&self, why: &str) -> String {
        let is_full = |alarm: &&Alarm| alarm.standing && matches!(alarm.about, Some(Passing::DiskFull(_)));
        let full = self.alarms.iter().find(is_full).map(|alarm| alarm.text.as_str());
        match self.standing_alarm(Passing::Disk).or(full) {
            Some(disk) => format!("{why}. Besides, {disk}"),
            None => why.to_owned(),
        }
    }

    pub(crate) fn standing_alarm(&self, about: Passing) -> Option<&str> {
        let alarm = self.alarms.iter().find(|alarm| alarm.standing && alarm.about == Some(about))?;
        Some(&alarm.text)
    }
}

impl Place {
    /// Where clients connect, if it is known.
    #[must_use]
    pub fn client(&self) -> Option<SocketAddr> {
        let mut address = self.resolved?;
        address.set_port(self.ports?.client);
        Some(address)
    }

    /// Where it is asked by HTTP, if it is known to be.
    #[must_use]
    pub fn http(&self) -> Option<(String, u16)> {
        self.ports.filter(|ports| ports.http > 0).map(|ports| (self.host.clone(), ports.http))
    }
}

fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64
}

/// Alarms that are kept.
pub const ALARMS_MAX: usize = 32;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_is_where_it_said_last_and_unknown_before() {
        let bulletin = Bulletin::new(vec!["127.0.0.1".to_owned(), "127.0.0.2".to_owned()]);
        assert!(
            bulletin.read().places.values().all(|place| place.client().is_none() && place.http().is_none())
        );
        bulletin.set_ports(1, PeerPorts { client: 7400, http: 0 });
        let place = bulletin.read().places[&1].clone();
        assert_eq!(place.client().unwrap().to_string(), "127.0.0.2:7400");
        assert_eq!(place.http(), None);
        bulletin.set_ports(1, PeerPorts { client: 7401, http: 7600 });
        assert_eq!(bulletin.read().places[&1].http(), Some(("127.0.0.2".to_owned(), 7600)));
    }

    #[test]
    fn a_replica_that_is_not_ready_names_its_disk_while_that_fills_up() {
        let bulletin = Bulletin::new(Vec::new());
        let readings = Readings { hindered: true, ..Readings::default() };
        let why = || bulletin.read().why_not_ready(&readings).unwrap();
        bulletin.alarm("the disk fills up".to_owned(), Some(Passing::Disk));
        assert!(why().ends_with(". Besides, the disk fills up"), "during a start: {}", why());
        bulletin.alarm("it is behind".to_owned(), Some(Passing::NotReady));
        assert_eq!(why(), "it is behind. Besides, the disk fills up");
        bulletin.over(Passing::Disk);
        assert_eq!(why(), "it is behind");
        bulletin.alarm("the disk has no space".to_owned(), Some(Passing::DiskFull(1)));
        assert_eq!(why(), "it is behind. Besides, the disk has no space");
    }

    #[test]
    fn the_newest_alarms_are_kept() {
        let bulletin = Bulletin::new(Vec::new());
        (0..ALARMS_MAX).for_each(|number| bulletin.alarm(number.to_string(), None));
        bulletin.set_quarantine("it differs".to_owned());
        let news = bulletin.read();
        assert_eq!((news.alarms.len(), news.alarms[0].text.as_str()), (ALARMS_MAX, "1"));
        assert_eq!(news.alarms[ALARMS_MAX - 1].text, "quarantined: it differs");
        assert_eq!(news.quarantine.as_deref(), Some("it differs"));
    }

    #[test]
    fn u21_later_alarms_push_out_none_that_stands() {
        let bulletin = Bulletin::new(Vec::new());
        bulletin.alarm("the access list is refused".to_owned(), Some(Passing::Gate(1)));
        (0..2 * ALARMS_MAX).for_each(|number| bulletin.alarm(number.to_string(), None));
        let alarms = bulletin.read().alarms;
        assert_eq!((alarms.len(), alarms[0].standing), (ALARMS_MAX, true));
    }

    #[test]
    fn u21_the_alarms_about_a_member_end_with_its_removal() {
        let bulletin = Bulletin::new(vec!["a".to_owned(), "b".to_owned()]);
        bulletin.alarm("its disk was set back".to_owned(), Some(Passing::SetBack(1)));
        bulletin.set_members([(0, "a".to_owned())].into(), None);
        assert!(!bulletin.read().alarms[0].standing);
    }

    #[test]
    fn what_is_told_again_and_again_leaves_room_for_the_rest() {
        let bulletin = Bulletin::new(Vec::new());
        bulletin.alarm("once".to_owned(), None);
        (0..2 * ALARMS_MAX).for_each(|_| bulletin.alarm("again".to_owned(), None));
        let texts: Vec<String> = bulletin.read().alarms.into_iter().map(|alarm| alarm.text).collect();
        assert_eq!(texts, ["once", "again"]);
    }

    #[test]
    fn what_is_over_says_when_it_ended_until_it_comes_again() {
        let bulletin = Bulletin::new(Vec::new());
        bulletin.alarm("replica 1 has another secret".to_owned(), Some(Passing::Peer(1)));
        bulletin.alarm("replica 2 has another secret".to_owned(), Some(Passing::Peer(2)));
        bulletin.over(Passing::Peer(1));
        let ended = || -> Vec<bool> {
            bulletin.read().alarms.iter().map(|alarm| alarm.ended_at_ms.is_some()).collect()
        };
        assert_eq!(ended(), [true, false]);
        bulletin.alarm("replica 1 has another secret".to_owned(), Some(Passing::Peer(1)));
        assert_eq!(ended(), [false, false]);
    }
}
