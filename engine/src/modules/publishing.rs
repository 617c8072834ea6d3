//! The thread that checks and publishes modules, one after the other.

use std::sync::Arc;
use std::time::{Duration, Instant};

use assize_api::PublishAnswer;
use assize_domain::modules::{Reply, Request};
use assize_domain::{Domain, DomainRegistry};
use assize_gate::LiveDomains;
use assize_http::{NotPublished, PublishOrder, PublishWish};
use assize_metrics::Board;
use assize_module::{
    Candidate, EventLimits, Fit, Leader, Refusal, Replica, Runtime, Stage, Sweeping, Wish, at_once, publish,
};
use assize_wire::LogicVersion;
use crossbeam_channel::Receiver;

use super::line::Line;
use crate::sweeper::Sweeps;

pub(super) struct Publishing {
    pub(super) line: Arc<Line>,
    pub(super) runtime: Runtime,
    pub(super) domains: LiveDomains,
    pub(super) limits: EventLimits,
    pub(super) sweeps: Sweeps,
    pub(super) board: Arc<Board>,
}

impl Publishing {
    pub(super) fn run(&self, orders: &Receiver<PublishOrder>) {
        for PublishOrder { domain, wish, ended } in orders {
            ended(self.carry_out(domain, &wish));
        }
    }

    fn carry_out(&self, domain: String, wish: &PublishWish) -> Result<PublishAnswer, NotPublished> {
        let began = Instant::now();
        let wish = match wish {
            PublishWish::Module(file) => {
                Wish::Module(self.check(&domain, file).map_err(NotPublished::BadModule)?)
            }
            PublishWish::Back(from) => Wish::Back(*from),
        };
        let mut leader = OnePublish { publishing: self, checked_in: began.elapsed() };
        match at_once(publish(&mut leader, &domain, &wish)) {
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
        Ok(candidate)
    }
}

struct OnePublish<'a> {
    publishing: &'a Publishing,
    /// A peer takes less time than this to load the module.
    checked_in: Duration,
}

impl Replica for OnePublish<'_> {
    async fn ask(&mut self, request: Request) -> Option<Reply> {
        (&*self.publishing.line).ask(request).await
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

    fn let_load(&mut self) {
        let control = self.publishing.board.read().control;
        // This replica has loaded it in the check. Peers do not say when they have, so only a pause can serve them.
        if control.connected | control.connected_64 | control.connected_128 | control.connected_192 != 0 {
            std::thread::sleep(LOADED_WITHIN.min(2 * self.checked_in));
        }
    }
}

/// A replica that needs longer holds its slots back until it has the module.
const LOADED_WITHIN: Duration = Duration::from_secs(1);
