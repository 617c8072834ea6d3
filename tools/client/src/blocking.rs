//! [`Client`]: the blocking face of the client library. Every call has a time limit and a typed error.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use assize_domain::reach::{IndexScan, ReachReason};
use assize_domain::{Domain, DomainRegistry, NotationError};
use assize_tls::Identity;
use assize_wire::limits::READ_ENTITIES_MAX;
use assize_wire::message::{EntityRef, QueryAnswer, Welcome};
use assize_wire::{DomainId, EntityId, EventKey, ReplicaId, StreamTime};

use crate::clock::Tick;
use crate::core::{Core, check_lengths};
use crate::dependencies::Sequence;
use crate::error::{ClientError, SessionError};
use crate::event::{AnswerOwned, Completion, EntityRead, NewEvent, Outcome, Ticket};
use crate::finder::{FinderCounts, SiteId};
use crate::options::Options;
use crate::prepared::PreparedEvent;
use crate::roster::Roster;
use crate::shell::{Shell, Waker};
use crate::sites::Sites;

/// A client of one cluster. It reconnects by itself and submits what is unanswered again under the same keys.
#[derive(Debug)]
pub struct Client {
    pub(super) core: Core,
    pub(crate) shell: Shell,
    pub(crate) options: Options,
    keys: Keys,
    domains: Arc<DomainRegistry>,
}

impl Client {
    /// Connects to the cluster whose replicas are at `addresses` (`host:port`, names allowed; one or more of them).
    /// Done when the first welcomes us; which of them leads is found out meanwhile. It speaks TLS if the environment
    /// variable `ASSIZE_IDENTITY` names an [`Identity`].
    ///
    /// # Errors
    /// [`ClientError::Address`], [`ClientError::NotConnected`] after `options.connect_timeout`, or
    /// [`ClientError::Refused`] when the replica is not one that this client can use.
    pub fn connect<A: AsRef<str>>(addresses: &[A], options: Options) -> Result<Client, ClientError> {
        Client::connect_as(addresses, options, identity_of_environment()?)
    }

    /// The same over TLS as this identity, or without TLS, whatever the environment says.
    ///
    /// # Errors
    /// As [`Client::connect`].
    pub fn connect_as<A: AsRef<str>>(
        addresses: &[A],
        options: Options,
        identity: Option<Identity>,
    ) -> Result<Client, ClientError> {
        let names: Vec<String> = addresses.iter().map(|address| address.as_ref().to_owned()).collect();
        let mut client = Client::new(Sites::new(&names)?.with_identity(identity), options)?;
        let until = client.shell.now().after(client.options.connect_timeout);
        while client.core.welcome().is_none() {
            if let Some(error) = client.shell.refused() {
                return Err(ClientError::Refused(error.clone()));
            }
            if client.shell.now() >= until {
                return Err(ClientError::NotConnected {
                    waited: client.options.connect_timeout,
                    last: client.shell.last(),
                });
            }
            client.shell.turn(&mut client.core, until)?;
        }
        Ok(client)
    }

    /// A client of the cluster whose replicas are at these addresses, by number. Those that are not known yet are
    /// told later ([`Client::set_address`]). Nothing is waited for: it connects while [`Client::poll`] runs, and
    /// takes events and reads in once [`Client::is_welcomed`].
    ///
    /// # Errors
    /// [`ClientError::Poll`]
    pub fn of_replicas(addresses: &[Option<SocketAddr>], options: Options) -> Result<Client, ClientError> {
        Client::of_replicas_as(addresses, options, identity_of_environment()?)
    }

    /// The same over TLS as this identity, or without TLS, whatever the environment says.
    ///
    /// # Errors
    /// [`ClientError::Poll`]
    pub fn of_replicas_as(
        addresses: &[Option<SocketAddr>],
        options: Options,
        identity: Option<Identity>,
    ) -> Result<Client, ClientError> {
        Client::new(Sites::told(addresses).with_identity(identity), options)
    }

    fn new(sites: Sites, options: Options) -> Result<Client, ClientError> {
        let shell = Shell::new(sites.with_roster())?;
        Ok(Client {
            core: Core::new(shell.sites(), options.clone()).with_roster(),
            shell,
            options,
            keys: Keys::new(),
            #[cfg(feature = "bundled-domains")]
            domains: Arc::new(crate::bundled_domains()),
            #[cfg(not(feature = "bundled-domains"))]
            domains: Arc::new(DomainRegistry::new()),
        })
    }

    /// A replica of [`Client::of_replicas`] is at this address from now on.
    ///
    /// # Panics
    /// When there is no such replica.
    pub fn set_address(&mut self, replica: usize, address: SocketAddr) {
        self.shell.sites.set_address(SiteId(replica), Some(address));
    }

    /// A replica of [`Client::of_replicas`] is no member any more.
    ///
    /// # Panics
    /// When there is no such replica.
    pub fn forget_address(&mut self, replica: usize) {
        self.shell.sites.set_address(SiteId(replica), None);
    }

    /// The members, as the replicas have told them. A client learns of changes only while one of its calls runs.
    #[must_use]
    pub fn roster(&self) -> &Roster {
        self.core.roster()
    }

    /// Takes in the members that another client of the same cluster has learnt while this one was idle.
    pub fn follow(&mut self, roster: &Roster) {
        self.core.follow(roster, self.shell.now());
    }

    /// Whether some replica has welcomed it.
    #[must_use]
    pub fn is_welcomed(&self) -> bool {
        self.core.welcome().is_some()
    }

    /// What the leader said of itself at the last handshake, or some replica if none leads yet.
    ///
    /// # Panics
    /// Never after [`Client::connect`]; else before [`Client::is_welcomed`].
    #[must_use]
    pub fn welcome(&self) -> &Welcome {
        self.core.welcome().expect("a replica has welcomed it")
    }

    /// Whether the cluster keeps a request whole and in order. Then [`Sequence::total`] is fast under any keys.
    #[must_use]
    pub fn keeps_order(&self) -> bool {
        self.core.keeps_order()
    }

    /// Who leads, as far as this client knows: it looks for the leader while [`Client::poll`] or another call runs.
    #[must_use]
    pub fn leader(&self) -> Option<ReplicaId> {
        self.core.leader()
    }

    /// Redirects and changes of leader so far.
    #[must_use]
    pub fn finder_counts(&self) -> FinderCounts {
        self.core.finder_counts()
    }

    /// Stream time now, as far as this client can know.
    #[must_use]
    pub fn stream_time(&self) -> StreamTime {
        self.core.clock().now(self.shell.now())
    }

    /// Submits events and waits for all answers, which come in the events' order. Events that share an entity or a
    /// key take effect in their order ([`Client::enqueue_in_order`]); the others are free.
    ///
    /// # Errors
    /// [`ClientError::TimedOut`] after `options.call_timeout` and [`ClientError::OutcomeUnknown`] hold what was
    /// answered; [`ClientError::Event`] before anything is sent.
    pub fn submit(&mut self, events: &[NewEvent]) -> Result<Vec<AnswerOwned>, ClientError> {
        let tickets = self.enqueue_in_order(events)?;
        self.await_answers(&tickets)
    }

    /// Fixes the key, `since` and the deadline of an event, and sends nothing. Store the result before you submit it.
    ///
    /// # Errors
    /// [`ClientError::Random`]
    ///
    /// # Panics
    /// As [`Client::welcome`].
    pub fn prepare(&mut self, event: NewEvent) -> Result<PreparedEvent, ClientError> {
        let key: EventKey = event.key.map_or_else(|| self.keys.draw(), Ok)?;
        let prepared: PreparedEvent = event.with_key(key).with_since(self.stream_time());
        Ok(prepared.dated(self.welcome().warden_ttl_ns).with_since(prepared.since))
    }

    /// As [`Client::submit`], for events that may have been sent before.
    ///
    /// # Errors
    /// As [`Client::submit`].
    pub fn submit_prepared(&mut self, events: &[PreparedEvent]) -> Result<Vec<AnswerOwned>, ClientError> {
        let tickets = self.enqueue_prepared(events)?;
        self.await_answers(&tickets)
    }

    /// The same without waiting, as [`Client::enqueue_in_order`].
    ///
    /// # Errors
    /// As [`Client::enqueue_in_order`].
    pub fn enqueue_prepared(&mut self, events: &[PreparedEvent]) -> Result<Vec<Ticket>, ClientError> {
        let Client { core, shell, keys, domains, .. } = self;
        core.enqueue_prepared(events, domains, shell.now(), || keys.draw())
    }

    /// Submits one transaction of [`NewEvent::all`], or one event, and waits for its answer.
    ///
    /// # Errors
    /// As [`Client::submit`].
    pub fn transact(&mut self, transaction: &NewEvent) -> Result<AnswerOwned, ClientError> {
        Ok(self.submit_in_any_order(std::slice::from_ref(transaction))?.remove(0))
    }

    /// As [`Client::submit`], for events that may take effect in any order, also where they share something.
    ///
    /// # Errors
    /// As [`Client::submit`].
    pub fn submit_in_any_order(&mut self, events: &[NewEvent]) -> Result<Vec<AnswerOwned>, ClientError> {
        check_lengths(events)?;
        let tickets: Result<Vec<Ticket>, ClientError> =
            events.iter().map(|event| self.enqueue(event)).collect();
        self.await_answers(&tickets?)
    }

    /// What is known of the domains that events are of: which entities an event touches. At first these are the bundled
    /// ones. Events of any other domain count as if they touched everything, so that each waits for the one before it.
    pub fn set_domains(&mut self, domains: Arc<DomainRegistry>) {
        self.domains = domains;
    }

    /// Takes events in without waiting, as [`Client::enqueue`] does. Those that share an entity or a key take effect
    /// in their order: a later one is sent when the earlier one is decided, or right behind it where one shard owns
    /// both keys. Give no keys, or keys of one shard, to events that share something, and none of them waits.
    ///
    /// If an earlier one ends without a decision (expired, no room for its key, nobody answers) the later ones are
    /// not sent and end as [`Outcome::Unknown`]: submit all of them again. Those with drawn keys that shared a request
    /// with a `full` one end as `full`, too.
    ///
    /// # Errors
    /// [`ClientError::Event`], [`ClientError::Random`], before anything is taken in
    pub fn enqueue_in_order(&mut self, events: &[NewEvent]) -> Result<Vec<Ticket>, ClientError> {
        let Client { core, shell, keys, domains, .. } = self;
        core.enqueue_in_order(events, domains, shell.now(), || keys.draw())
    }

    /// The same for a stream of any length: these events also come after those that `sequence` has had before. So a
    /// program can enqueue the next events while earlier ones are under way, and keep their number bounded.
    ///
    /// Once an event of the sequence has ended without a decision, all that are enqueued later end as
    /// [`Outcome::Unknown`].
    ///
    /// # Errors
    /// As [`Client::enqueue_in_order`].
    pub fn enqueue_in_sequence(
        &mut self,
        sequence: &mut Sequence,
        events: &[NewEvent],
    ) -> Result<Vec<Ticket>, ClientError> {
        let Client { core, shell, keys, domains, .. } = self;
        core.enqueue_in_sequence(sequence, events, domains, shell.now(), || keys.draw())
    }

    fn await_answers(&mut self, tickets: &[Ticket]) -> Result<Vec<AnswerOwned>, ClientError> {
        let Some(first) = tickets.first().copied() else {
            return Ok(Vec::new());
        };
        let until = self.shell.now().after(self.options.call_timeout);
        let mut done: Vec<Option<Completion>> = vec![None; tickets.len()];
        let (mut missing, mut others) = (tickets.len(), Vec::new());
        while missing > 0 && self.shell.now() < until {
            if let Err(error) = self.shell.turn(&mut self.core, until) {
                tickets.iter().for_each(|ticket| self.core.forget(*ticket));
                others.extend(
                    std::iter::from_fn(|| self.core.poll_completion()).filter(|done| done.ticket < first),
                );
                self.core.return_completions(others);
                return Err(error);
            }
            while let Some(completion) = self.core.poll_completion() {
                // Tickets of one call are consecutive; earlier ones belong to `enqueue` and wait for `poll`.
                match completion.ticket.0.checked_sub(first.0).map(|at| at as usize) {
                    Some(at) if at < done.len() => {
                        done[at] = Some(completion);
                        missing -= 1;
                    }
                    _ => others.push(completion),
                }
            }
        }
        self.core.return_completions(others);
        if missing > 0 {
            tickets.iter().for_each(|ticket| self.core.forget(*ticket));
            return Err(self.timed_out(missing, done.into_iter().flatten().collect()));
        }
        let completions: Vec<Completion> = done.into_iter().flatten().collect();
        let unknown = completions.iter().filter(|done| done.outcome == Outcome::Unknown).count();
        if unknown > 0 {
            return Err(ClientError::OutcomeUnknown { unknown, completions });
        }
        let answers = completions.into_iter().filter_map(|done| match done.outcome {
            Outcome::Answered(answer) => Some(answer),
            Outcome::Unknown => None,
        });
        Ok(answers.collect())
    }

    /// Takes an event in without waiting; it is sent at the next [`Client::poll`]. Many may be under way.
    ///
    /// # Errors
    /// [`ClientError::Event`], [`ClientError::Random`]
    pub fn enqueue(&mut self, event: &NewEvent) -> Result<Ticket, ClientError> {
        let key = match event.key {
            Some(key) => key,
            None => self.keys.draw()?,
        };
        let now = self.shell.now();
        self.core.enqueue(event, key, now).map_err(ClientError::Event)
    }

    /// Key and deadline of an event that is not done with.
    #[must_use]
    pub fn pending(&self, ticket: Ticket) -> Option<(EventKey, StreamTime)> {
        self.core.pending(ticket)
    }

    /// Gives an event of [`Client::enqueue`] up without learning its fate.
    pub fn forget(&mut self, ticket: Ticket) {
        self.core.forget(ticket);
    }

    /// Takes a linearizable read of an entity in without waiting; its number comes back from [`Client::poll_read`].
    pub fn enqueue_read(&mut self, domain: DomainId, entity: EntityId) -> u64 {
        self.core.enqueue_read(Vec::from([EntityRef::new(domain, entity)]))
    }

    /// The same for several entities in one request. Each state has its own slot.
    ///
    /// # Panics
    /// When they are none, or more than [`READ_ENTITIES_MAX`].
    pub fn enqueue_reads(&mut self, entities: impl IntoIterator<Item = (DomainId, EntityId)>) -> u64 {
        let refs: Vec<EntityRef> =
            entities.into_iter().map(|(domain, entity)| EntityRef::new(domain, entity)).collect();
        assert!((1..=READ_ENTITIES_MAX).contains(&refs.len()), "a read of {} entities", refs.len());
        self.core.enqueue_read(refs)
    }

    /// Takes a query in. [`QueryAnswer::parse`] reads the one state that [`Client::poll_read`] brings for it.
    ///
    /// # Errors
    /// [`ClientError::Event`] when it is too long.
    pub fn enqueue_query(&mut self, query: &NewEvent) -> Result<u64, ClientError> {
        self.core.enqueue_query(query).map_err(ClientError::Event)
    }

    /// Runs a `#[query]`, which sees every event that was answered. One that needs several shards goes through the log.
    ///
    /// If the replica that has it never answers, it ends as `fault` with the reason [`crate::QUERY_LOST`]. Send it
    /// again only if you know that the query has not stopped that replica.
    ///
    /// # Errors
    /// As [`Client::read`].
    pub fn query(&mut self, query: &NewEvent) -> Result<QueryAnswer, ClientError> {
        let (number, until) = (self.enqueue_query(query)?, self.shell.now().after(self.options.call_timeout));
        let answer: Option<QueryAnswer> =
            self.await_read(number, until, 1)?.remove(0).and_then(|bytes| QueryAnswer::parse(&bytes));
        if let Some(answer) = answer.filter(|answer| answer.reason != ReachReason::SeveralHomes.number()) {
            return Ok(answer);
        }
        let AnswerOwned { first_status, reason, response, .. } =
            self.submit(std::slice::from_ref(query))?.remove(0);
        Ok(QueryAnswer { status: first_status, reason, response })
    }

    /// Reads a page of an index, whose entities go to `each` with their states. `scan` then stands behind them. True
    /// if more follow.
    ///
    /// # Errors
    /// As [`Client::read`]. The inner error says why there is no such page.
    pub fn scan(
        &mut self,
        domain: &dyn Domain,
        scan: &mut IndexScan,
        mut each: impl FnMut(EntityId, &[u8]),
    ) -> Result<Result<bool, NotationError>, ClientError> {
        let reach = domain.reach().ok_or_else(|| NotationError::new("this domain has no indexes"));
        let (reach, query) = match reach.and_then(|reach| Ok((reach, reach.scan(scan)?))) {
            Ok((reach, query)) => (reach, NewEvent::new(domain.id(), query.version, query.bytes)),
            Err(error) => return Ok(Err(error)),
        };
        // A scan runs no rule of the domain, so another replica can have it.
        let until = self.shell.now().after(self.options.call_timeout);
        let mut answer = self.query(&query)?;
        while answer.reason == crate::QUERY_LOST && self.shell.now() < until {
            answer = self.query(&query)?;
        }
        let QueryAnswer { status, reason, response } = answer;
        let why = || {
            NotationError::new(format!(
                "the scan ended as {status} with the reason {reason}: is the index in force?"
            ))
        };
        Ok(reach.page(&response).ok_or_else(why).map(|page| {
            page.entities.into_iter().for_each(|(entity, state)| each(entity, state));
            scan.from = page.next.to_vec();
            !scan.from.is_empty()
        }))
    }

    /// Gives a read of [`Client::enqueue_read`] up.
    pub fn forget_read(&mut self, number: u64) {
        self.core.forget_read(number);
    }

    /// The next read that is done: its number, and what was read.
    pub fn poll_read(&mut self) -> Option<(u64, Vec<EntityRead>)> {
        self.core.poll_read()
    }

    /// What ends a [`Client::poll`] from another thread.
    ///
    /// # Errors
    /// None; earlier versions returned [`ClientError::Poll`].
    pub fn waker(&self) -> Result<Waker, ClientError> {
        Ok(self.shell.waker())
    }

    /// Sends and receives until something is done with, or somebody wakes it, at most for `timeout`; returns
    /// everything that is done with; reads have [`Client::poll_read`]. Nothing after that is no error: what is
    /// enqueued stays so until its answer or its deadline.
    ///
    /// # Errors
    /// [`ClientError::Poll`]; [`ClientError::Refused`] while something is enqueued for which the right is missing.
    pub fn poll(&mut self, timeout: Duration) -> Result<Vec<Completion>, ClientError> {
        let mut until = self.shell.now().after(timeout);
        loop {
            let done: Vec<Completion> = std::iter::from_fn(|| self.core.poll_completion()).collect();
            if !done.is_empty() || self.core.has_read() {
                return Ok(done);
            }
            if self.shell.woken {
                // The wake-up came while another call waited.
                until = self.shell.now();
            }
            self.shell.turn(&mut self.core, until)?;
            if std::mem::take(&mut self.shell.woken) || self.shell.now() >= until {
                return Ok(std::iter::from_fn(|| self.core.poll_completion()).collect());
            }
        }
    }

    /// Events enqueued and not done with.
    #[must_use]
    pub fn unanswered(&self) -> usize {
        self.core.unanswered()
    }

    /// Reads entities of a domain, linearizably; `None` where one is absent. States of one call may hold at several
    /// slots if there are more than 8,190.
    ///
    /// # Errors
    /// [`ClientError::TimedOut`] after `options.call_timeout`.
    pub fn read(
        &mut self,
        domain: DomainId,
        entities: &[EntityId],
    ) -> Result<Vec<Option<Vec<u8>>>, ClientError> {
        let until = self.shell.now().after(self.options.call_timeout);
        let mut states = Vec::with_capacity(entities.len());
        for chunk in entities.chunks(READ_ENTITIES_MAX) {
            let refs = chunk.iter().map(|entity| EntityRef::new(domain, *entity)).collect();
            let number = self.core.enqueue_read(refs);
            states.extend(self.await_read(number, until, entities.len() - states.len())?);
        }
        Ok(states)
    }

    fn await_read(
        &mut self,
        number: u64,
        until: Tick,
        missing: usize,
    ) -> Result<Vec<Option<Vec<u8>>>, ClientError> {
        loop {
            while let Some((done, states)) = self.core.poll_read() {
                if done == number {
                    return Ok(states.into_iter().map(|read| read.state).collect());
                }
            }
            if self.shell.now() >= until {
                self.core.forget_read(number);
                return Err(self.timed_out(missing, Vec::new()));
            }
            self.shell.turn(&mut self.core, until).inspect_err(|_| self.core.forget_read(number))?;
        }
    }

    fn timed_out(&self, unanswered: usize, completions: Vec<Completion>) -> ClientError {
        let mut causes: Vec<String> = vec![self.shell.last()];
        causes.extend(self.core.leader_out_of_reach().map(|leader| {
            format!(
                "replica {leader} leads, but it answers at none of the given addresses; name every replica"
            )
        }));
        causes.retain(|cause| !cause.is_empty());
        ClientError::TimedOut {
            waited: self.options.call_timeout,
            unanswered,
            last: causes.join("; "),
            completions,
        }
    }
}

fn identity_of_environment() -> Result<Option<Identity>, ClientError> {
    Identity::chosen(None)
        .map_err(|error| ClientError::Refused(SessionError::denied(format!("ASSIZE_IDENTITY: {error}"))))
}

/// Random keys, drawn from the system in pages: a call for each would cost more than the rest of sending an event.
#[derive(Debug)]
struct Keys {
    page: Vec<u8>,
    at: usize,
}

impl Keys {
    fn new() -> Keys {
        Keys { page: vec![0; KEYS_PAGE_BYTES], at: KEYS_PAGE_BYTES }
    }

    /// A key that no one else has.
    fn draw(&mut self) -> Result<EventKey, ClientError> {
        if self.at == self.page.len() {
            getrandom::fill(&mut self.page).map_err(ClientError::Random)?;
            self.at = 0;
        }
        let (key, _) = self.page[self.at..].split_first_chunk().expect("a page is whole keys");
        self.at += KEY_BYTES;
        Ok(EventKey(u128::from_le_bytes(*key)))
    }
}

const KEY_BYTES: usize = 16;
const KEYS_PAGE_BYTES: usize = 256 * KEY_BYTES;
