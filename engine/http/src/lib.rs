//! What people and other systems see of a replica by HTTP.
//!
//! | file | is |
//! |---|---|
//! | `routes.rs` | which path is what |
//! | `needs.rs` | what each path asks of its caller |
//! | `../api/` | the types of the answers, which the tools share |
//! | `events.rs` | `POST /v1/events`, `POST /v1/events/check` |
//! | `entities.rs` | `GET /v1/entities/{domain}/{entity}` |
//! | `listing.rs`, `cursor.rs` | `GET /v1/entities/{domain}` |
//! | `kafka.rs` | `POST /v1/kafka` |
//! | `backup.rs` | the metrics of the archive |
//! | `sources.rs` | `GET /v1/sources` |
//! | `whole.rs` | objects whose members have names |
//! | `notation.rs` | domains, entities, events and states as JSON names them |
//! | `gateway.rs` | the way from there into the engine, wherever it is led |
//! | `read_window.rs` | how few reads it sends at a time |
//! | `local.rs` | reads of this replica, leading or not |
//! | `outcomes/` | `GET /v1/outcomes`: what was published, in order, from any place that is kept |
//! | `after.rs` | positions among the outcomes, as text |
//! | `status.rs` | `GET /v1/status`: what the replica is at, as JSON |
//! | `cluster.rs` | `GET /v1/cluster`: all replicas, as this one sees them |
//! | `leadership.rs` | `POST /v1/leadership`: has the leader hand over |
//! | `upgrade.rs` | `POST /v1/engine`: has the cluster switch to another version |
//! | `calls.rs` | `POST /v1/calls/resume`: lets the calls of a restored cluster leave |
//! | `failed/` | `/v1/failed`: the events that have ended as `fault`, their reruns and their drops |
//! | `purge.rs` | `POST /v1/purge`: has this replica delete the files that hold old events |
//! | `members.rs` | `/v1/members`: the list of members, and orders to change it |
//! | `bulletin.rs` | where the others are, and what went wrong |
//! | `process.rs` | what the system says of the process, for `GET /metrics` |
//! | `domains.rs` | `GET /v1/domains/{domain}`: a domain's JSON Schema and description |
//! | `logs.rs` | `/v1/domains/{domain}/logs`: what rules have printed |
//! | `publish.rs` | `/v1/domains/{domain}/module` and `/back`: an author changes a domain's rules |
//! | `lagging.rs` | 503 in the place of an answer that may be wrong, while this replica may lack a module |
//! | `openapi.rs` | `GET /v1/openapi.json`: all of this, for programs, in `openapi.json` |
//! | `dashboard.rs` | `GET /`: the live dashboard, whose files are in `assets/` |
//! | `problem.rs` | errors, as RFC 9457 has them |
//! | `order_problems.rs` | why an order was not carried out |
//! | `limits.rs`, `bounded.rs`, `silence.rs` | how much of anybody's asking is put up with |
//! | `kinds.rs`, `shares.rs`, `room.rs`, `quota.rs` | how requests share places, turns and memory |
//! | `bounds.allium` | the rules for that |
//! | `front.rs` | what every request passes before its route |
//! | `guard.rs` | who calls and whether it may; `GET /v1/whoami` |
//! | `hosts.rs` | whom a request is for |
//! | `sites.rs` | whether a page of another site has sent it |
//! | `negotiation.rs` | what a caller would rather have |
//! | `server.rs`, `threads.rs` | the threads that serve them |
//!
//! Everything here runs on threads of its own. What is read is what the cores wrote on their [`Board`]: nothing is
//! asked of a core. What is submitted goes the way of any client's events. To hand leadership over takes one message to
//! the control core.
//!
//! This crate is internal, and may change in any commit. `engine/docs/reference/stable.md` lists what does not.

mod after;
mod answer;
mod asking;
mod backup;
mod bounded;
mod bulletin;
mod calls;
mod check;
mod cluster;
mod cursor;
mod dashboard;
mod domains;
mod entities;
mod events;
mod expiry;
mod failed;
mod front;
mod gateway;
mod guard;
mod hosts;
mod kafka;
mod kinds;
mod lagging;
mod leadership;
mod limits;
mod listing;
mod local;
mod logs;
mod members;
mod needs;
mod negotiation;
mod notation;
mod openapi;
mod order_problems;
mod outcomes;
mod problem;
mod process;
mod publish;
mod purge;
mod queries;
mod quota;
mod read_window;
mod room;
mod routes;
mod scan_request;
mod server;
mod shares;
mod silence;
mod sites;
mod sources;
mod stamps;
mod status;
mod threads;
mod upgrade;
mod whole;

use std::sync::Arc;
use std::time::{Duration, Instant};

use assize_domain::DomainRegistry;
use assize_metrics::Board;
use assize_wire::manifest::ChosenList;

pub use after::{After, NoPosition};
pub use assize_domain::notation::DomainName;
pub use bulletin::{ALARMS_MAX, Alarm, Bulletin, News, Passing, Place};
pub use calls::ResumeCalls;
pub use cluster::Neighbours;
#[doc(hidden)]
pub use cursor::Cursor;
pub use entities::ReadQuery;
#[doc(hidden)]
pub use events::probe_body;
pub use events::{SubmitQuery, Wait};
pub use failed::AskFailed;
pub use gateway::{Accepted, Gateway, GatewayError, Order, Submitted};
pub use hosts::Hosts;
pub use kafka::KafkaNews;
pub use leadership::{Leadership, LeadershipBody};
pub use limits::HttpLimits;
pub use listing::Walk;
pub use local::{LocalError, LocalReader};
pub use members::{Changing, Wanted};
pub use needs::{Needs, ROUTES};
pub use order_problems::{LeadershipProblem, MembersProblem, UpgradeProblem};
pub use outcomes::{OUTCOME_SUBSCRIBERS_MAX, Outcomes, OutcomesStart, Tap};
pub use problem::Problem;
pub use publish::{NotPublished, Publish, PublishOrder, PublishWish};
pub use purge::Purge;
pub use server::{Bound, Serving};
pub use upgrade::{Upgrade, UpgradeBody};

/// What is served.
#[derive(Clone)]
pub struct Faces {
    /// What the cores are at.
    pub board: Arc<Board>,
    /// Who they are.
    pub about: Arc<About>,
    /// What there is to say that is no number.
    pub bulletin: Arc<Bulletin>,
    /// What is known of the others.
    pub neighbours: Neighbours,
    /// Where a module is published.
    pub publish: Publish,
    /// Where events and linearizable reads go.
    pub gateway: Gateway,
    /// Where the control core is asked to hand over.
    pub leadership: Leadership,
    /// Where it is asked to switch to another version of the engine.
    pub upgrade: Upgrade,
    /// Where a purge is ordered.
    pub purge: Purge,
    /// Where the calls of a restored cluster are resumed.
    pub resume_calls: ResumeCalls,
    /// Where the failed events are found.
    pub ask_failed: AskFailed,
    /// Where it is asked to change the members or the parameters.
    pub changing: Changing,
    /// List 0, as this replica is configured.
    pub first_list: Arc<assize_wire::List>,
    /// Walks over this replica's entities.
    pub walk: Walk,
    /// Where local reads go.
    pub local: LocalReader,
    /// Where what was published is read; none if it is not given out.
    pub outcomes: Option<Outcomes>,
    /// Who may call.
    pub gate: Arc<assize_gate::Gate>,
    /// Whom requests may be for.
    pub hosts: Arc<Hosts>,
    /// How much is put up with.
    pub limits: HttpLimits,
}

impl About {
    /// The same with what a list says.
    pub(crate) fn under(&self, list: Option<&ChosenList>) -> About {
        let Some(list) = list else { return self.clone() };
        let (members, keys_live) = (list.summary(), Duration::from_nanos(list.parameters.ttl_ns));
        About { replicas: members.voters.count() as u8, copies: members.copies, keys_live, ..self.clone() }
    }
}

impl Faces {
    /// Those of the program, and the modules.
    pub(crate) fn domains(&self) -> Arc<DomainRegistry> {
        self.gate.live_domains.get()
    }

    /// Who this replica is, by its newest list.
    pub(crate) fn about_now(&self) -> About {
        self.about.under(self.bulletin.news().list.as_ref())
    }
}

/// Who a replica is. A list may have changed `replicas`, `copies` and `keys_live` since.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct About {
    /// The cluster, in hexadecimal.
    pub cluster: String,
    /// Which of its replicas this is, from 0.
    pub replica: u8,
    /// How many of them vote.
    pub replicas: u8,
    /// How many must have computed the same before it is published.
    pub copies: u8,
    /// The program's version.
    pub version: &'static str,
    /// The versions of the engine that the program has: the lowest and the highest.
    pub engine: [u16; 2],
    /// The version that its data directory was locked for at the start.
    pub lock: u16,
    /// The port of its `listen.federation`.
    pub federation_port: u16,
    /// How long a key is known after its event.
    pub keys_live: Duration,
    /// Which shard owns a key.
    pub routing: assize_wire::routing::Routing,
    /// When this start of the replica began.
    pub began: Instant,
}
