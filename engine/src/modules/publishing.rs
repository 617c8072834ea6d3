//! The thread that checks and publishes modules, one after the other.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use assize_api::PublishAnswer;
use assize_domain::modules::{CATALOG, Reply, Request};
use assize_domain::{Domain, DomainRegistry};
use assize_gate::LiveDomains;
use assize_http::{NotPublished, Passing, PublishOrder, PublishWish};
use assize_metrics::Board;
use assize_module::{
    Candidate, EventLimits, Fit, Leader, Refusal, Replica, Room, Runtime, Stage, Sweeping, Wish, at_once,
    publish,
};
use assize_wire::LogicVersion;
use crossbeam_channel::Receiver;

use super::line::Line;
use super::loading::new_loader;
use crate::sweeper::Sweeps;

pub(super) struct Publishing {
    pub(super) line: Arc<Line>,
    pub(super) runtime: Runtime,
    pub(super) machine_code: PathBuf,
    pub(super) domains: LiveDomains,
    pub(super) limits: EventLimits,
    pub(super) sweeps: Sweeps,
    pub(super) board: Arc<Board>,
}

impl Publishing {
    pub(super) fn run(&self, orders: &Receiver<PublishOrder>) {
        for order in orders {
            let end = self.carry_out(&order);
            (order.ended)(end);
        }
    }

    fn carry_out(&self, order: &PublishOrder) -> Result<PublishAnswer, NotPublished> {
        let domain = order.domain.clone();
        let began = Instant::now();
        let wish = match &order.wish {
            PublishWish::Module(file) => {
                Wish::Module(self.check(&domain, file).map_err(NotPublished::BadModule)?.into())
            }
            PublishWish::Back(from) => Wish::Back(*from),
            PublishWish::BackOnce(from) => Wish::BackOnce(*from),
        };
        let mut leader = OnePublish {
            publishing: self,
            order,
            checked_in: began.elapsed(),
            may_switch: false,
            given_up: None,
        };
        let ended = at_once(publish(&mut leader, &domain, &wish));
        let lacks_events = matches!(ended, Err(Refusal::NotStored | Refusal::Unconfirmed));
        let cause = leader.given_up.or_else(|| full_disk(order).filter(|_| lacks_events));
        match ended {
            Err(_) if let Some(cause) = cause => Err(match leader.may_switch {
                true => NotPublished::Unconfirmed(format!("the publish cannot be confirmed: {cause}")),
                false => NotPublished::Refused(format!("nothing was changed: {cause}")),
            }),
            Ok(published) => Ok(PublishAnswer {
                domain,
                version: published.version,
                slot: published.slot.map(|slot| slot.0),
                hash: published.hash.map(|hash| hash.to_string()),
                done: published.stage == Stage::InForce,
            }),
            Err(refusal @ Refusal::NotLeading) => Err(NotPublished::NotLeading(refusal.to_string())),
            Err(refusal @ Refusal::Unconfirmed) => Err(NotPublished::Unconfirmed(refusal.to_string())),
            Err(refusal) => Err(NotPublished::Refused(refusal.to_string())),
        }
    }

    fn check(&self, domain: &str, file: &[u8]) -> Result<Candidate, String> {
        // Parsers read a caller's bytes here. A fault in one of them must refuse the file, and not end the leader.
        let guard = crate::logging::DomainGuard::enter();
        let runtime = self.runtime;
        let checked = std::panic::catch_unwind(|| Candidate::of(file, runtime));
        drop(guard);
        let candidate =
            checked.map_err(|_| "the engine has failed while it checked this file: please report that")??;
        // The caller's right is that for the name in the path.
        if candidate.name() != domain {
            return Err(format!("it has the rules of `{}`, not of `{domain}`", candidate.name()));
        }
        if candidate.migrates() {
            new_loader(runtime, self.machine_code.clone()).compile_soon(&candidate);
        }
        Ok(candidate)
    }
}

struct OnePublish<'a> {
    publishing: &'a Publishing,
    order: &'a PublishOrder,
    /// A peer takes less time than this to load the module.
    checked_in: Duration,
    /// Its version has a switch that was ordered, and not withdrawn.
    may_switch: bool,
    /// Why it asks its replica no more.
    given_up: Option<String>,
}

impl OnePublish<'_> {
    /// Waits for as long as the log may get on, since slow rules delay a publish that is to replace them (Z29).
    fn ask_core(&mut self, request: Request) -> Option<Reply> {
        let order = self.order;
        let line = &self.publishing.line;
        let is_switch = matches!(request, Request::Switch { .. });
        let is_own_switch = matches!(request, Request::Switch { to, .. } if to != CATALOG);
        // Behind its switch a publish confirms that and tidies up, whoever waits.
        let needs_caller = !self.may_switch;
        let gone = || (needs_caller && order.caller.strong_count() == 0).then(|| GONE.to_owned());
        self.given_up = self.given_up.take().or_else(gone);
        if self.given_up.is_some() {
            return None;
        }
        let began = Instant::now();
        let mut withdrawn: Option<Instant> = None;
        let mut cause = None;
        let reply = line.ask_while(request, || {
            if let Some(withdrawn) = withdrawn {
                return withdrawn.elapsed() < ANSWERED_WITHIN;
            }
            cause = gone().or_else(|| full_disk(order).filter(|_| began.elapsed() > ANSWERED_WITHIN));
            if cause.is_some() && is_switch {
                line.withdraw_switch();
                withdrawn = Some(Instant::now());
            }
            cause.is_none() || is_switch
        });
        self.may_switch |= is_own_switch && !matches!(reply, Some(Reply::Busy));
        self.given_up = cause.filter(|_| !matches!(reply, Some(Reply::Switched(_))));
        reply
    }
}

/// The text of the alarm, while one stands.
fn full_disk(order: &PublishOrder) -> Option<String> {
    let mut standing = order.bulletin.read().alarms.into_iter().filter(|alarm| alarm.standing);
    standing.find(|alarm| matches!(alarm.about, Some(Passing::DiskFull(_)))).map(|alarm| alarm.text)
}

impl Replica for OnePublish<'_> {
    async fn ask(&mut self, request: Request) -> Option<Reply> {
        self.ask_core(request)
    }
}

impl Leader for OnePublish<'_> {
    fn domains(&self) -> Arc<DomainRegistry> {
        self.publishing.domains.get()
    }

    fn limits(&self) -> EventLimits {
        self.publishing.limits
    }

    fn sweeping(&mut self, logic: LogicVersion) -> Sweeping {
        self.publishing.sweeps.start(logic).unwrap_or(Sweeping::UnderWay)
    }

    async fn fit(&mut self, filling: &dyn Domain) -> Fit {
        self.publishing.sweeps.fit(filling)
    }

    fn room(&mut self) -> Option<Room> {
        let Reply::Room { entities, capacity } = self.ask_core(Request::Room)? else { return None };
        Some(Room { entities, capacity })
    }

    fn let_load(&mut self) {
        let control = self.publishing.board.read().control;
        // This replica has loaded it in the check. Peers do not say when they have, so only a pause can serve them.
        if control.connected | control.connected_64 | control.connected_128 | control.connected_192 != 0 {
            std::thread::sleep(LOADED_WITHIN.min(2 * self.checked_in));
        }
    }
}

const GONE: &str = "its caller has gone";

/// A log whose disk is full may still have space that it has prepared. Then it answers in far less.
const ANSWERED_WITHIN: Duration = Duration::from_secs(3);

/// A replica that needs longer holds its slots back until it has the module.
const LOADED_WITHIN: Duration = Duration::from_secs(1);
