//! From a formatted data directory to running cores.

use std::net::SocketAddr;
use std::sync::Arc;

use assize_device::dax::Mapping;
use assize_device::journals::Drained;
use assize_device::{DataDirectory, DeviceOptions, quickest};
use assize_domain::DomainRegistry;
use assize_gate::Gate;
use assize_gate::crew::Worker;
use assize_http::{Bound, OutcomesStart, Tap};
use assize_metrics::{Board, DomainName};
use assize_node::agreed::lock_of;
use assize_node::boot::{begin_incarnation, newest_engine, recover_by};
use assize_node::{CoreMessage, Greeting, Layout, ListOrder, LogIds, ToControl};
use assize_setup::check_tables;
use assize_shards::Rehearsal;
use assize_wal::LogIdentity;
use assize_wal::formatted::{Formatted, formatted};
use assize_wal::journal::Journaled;
use assize_wal::recovery::{GapIn, Recovered};
use assize_wal::superblock::{FoundSuperblock, Superblock, SuperblockError, SuperblockStore};
use assize_wire::manifest::ChosenList;
use assize_wire::members::Member;
use assize_wire::peer::PeerPorts;
use assize_wire::{CoreId, EngineVersion, List, ReplicaId, ShardId, Slot, StreamTime};
use crossbeam_channel::{Receiver, unbounded};

use super::BootError;
use super::core_thread::{CorePlan, CoreThread, Leash, log_identity};
use super::journals;
use super::logic::{self, Logic};
use super::peers::{Peers, identity};
use super::ports::{Ports, ToPeers, check_exposed};
use super::recover::{recover, repair};
use super::replay::{ReplayPlan, Replayer};
use crate::config::{Agreed, AgreedError, Config, ConfigFile};
use crate::doctor;
use crate::file_budget::FileBudget;
use crate::founding::Founding;
use crate::hold::Hold;
use crate::purger::Purger;
use crate::reactor::{Mailbox, Notice, Parker, mailbox};
use crate::scanner::Scanner;

/// A replica whose cores run. If it is dropped they end at once, as in a crash.
pub struct Replica {
    /// One mailbox a core.
    pub mailboxes: Vec<Mailbox>,
    /// What the cores tell.
    pub notices: Receiver<Notice>,
    /// Where clients connect, by core.
    pub addresses: Vec<SocketAddr>,
    /// Where it is asked by HTTP, for whoever serves it.
    pub http: Option<Bound>,
    /// Connections that HTTP has open files for.
    pub(crate) http_connections: u32,
    /// What is agreed.
    pub agreed: Agreed,
    /// Its newest list; none before the first change.
    pub list: Option<ChosenList>,
    /// The version of the engine that its data directory was locked for at the start.
    pub lock: EngineVersion,
    /// Slots that are being replayed before it serves.
    pub replay_through: Slot,
    /// Whether the data survives a power cut.
    pub durable: bool,
    /// What its cores are at.
    pub board: Arc<Board>,
    /// The domains of the program.
    pub domains: Arc<DomainRegistry>,
    /// What was published before, and what is from now on, for whoever gives it out.
    pub outcomes: Option<(OutcomesStart, Tap)>,
    pub(crate) scanner: Arc<Scanner>,
    pub(crate) purger: Arc<Purger>,
    pub(crate) gate: Arc<Gate>,
    pub(crate) layout: Arc<Layout>,
    pub(crate) founding: Founding,
    hold: Arc<Hold>,
    control: Mailbox,
    to_peers: ToPeers,
    replayer: Replayer,
    threads: Vec<Worker>,
    _leash: Leash,
    /// Holds the lock of the data directory.
    _directory: DataDirectory,
}

impl Replica {
    /// Tells the replay thread how far the cores are.
    pub fn handle_replayed(&self, slot: Slot) {
        self.replayer.handle_published(slot);
    }

    /// Asks all cores to admit nothing more and to finish what is under way.
    pub fn stop(&self) {
        self.tell_all(&CoreMessage::Stop);
    }

    /// Asks the control core to have another replica lead: this one, or any that could. The question has a number, with
    /// which [`Notice::HandOver`] answers it.
    pub fn hand_over(&self) -> impl Fn(u64, Option<ReplicaId>) + Send + Sync + 'static {
        let control = self.control.clone();
        move |ask, to| {
            control.post(CoreMessage::Control(ToControl::HandOver { ask, to }));
            control.wake();
        }
    }

    /// Asks the control core to switch to a version of the engine. [`Notice::Switch`] answers the question's number.
    pub fn switch(&self) -> impl Fn(u64, EngineVersion) + Send + Sync + 'static {
        let control = self.control.clone();
        move |ask, to| {
            control.post(CoreMessage::Control(ToControl::Switch { ask, to }));
            control.wake();
        }
    }

    /// Tells the control core that the indexes of a version are filled (A13).
    pub(crate) fn filled(&self) -> impl Fn(assize_wire::LogicVersion) + Send + Sync + 'static {
        let control = self.control.clone();
        move |version| {
            control.post(CoreMessage::Control(ToControl::Filled(version)));
            control.wake();
        }
    }

    /// Gives the control core an order to change the list. [`Notice::ListOrdered`] answers its number.
    pub(crate) fn order(&self, ask: u64, order: ListOrder) {
        self.control.post(CoreMessage::Control(ToControl::Order { ask, order: Arc::new(order) }));
        self.control.wake();
    }

    /// A replica that is alone in `list` checks what a start with peers checks, and opens its ports for them (M15).
    pub(crate) fn open_to_peers(&mut self, file: &ConfigFile, list: &List) -> Result<(), BootError> {
        if self.to_peers.is_open() {
            return Ok(());
        }
        let mut with_peer: List = list.clone();
        with_peer.members.push(Member { votes: false, ..list.members[0].clone() });
        file.validate_under(&doctor::allowed_cpus(), Some(&self.agreed), Some(&with_peer))?;
        check_exposed(file, Some(&with_peer))?
            .inspect(|text| tracing::warn!(code = %"open-to-all", "{text}"));
        self.gate.take_secret()?;
        self.to_peers.open(&file.config)
    }

    /// The cores go by a newer list, and so do the gate, the ports and the threads that dial.
    pub(crate) fn handle_list(&mut self, file: &ConfigFile, list: ChosenList) -> Result<(), BootError> {
        self.list = Some(list.clone());
        self.gate.handle_members(list.summary());
        let addresses = file.config.federation.addresses(Some(&list));
        self.to_peers.dialer.follow(&addresses).map_err(failed("starting a thread that dials"))?;
        // A start finds such a list in its log if the replica crashed before the superblock had it.
        if list.members.len() > 1 { self.open_to_peers(file, &list) } else { Ok(()) }
    }

    /// All outcomes after this time are kept for Kafka, whatever the TTL says.
    pub(crate) fn outcomes_held_after(&self) -> StreamTime {
        self.hold.after()
    }

    /// How long a key lives, by the newest list.
    pub(crate) fn ttl_ns(&self) -> u64 {
        self.list.as_ref().map_or(self.agreed.warden_ttl_ns, |list| list.parameters.ttl_ns)
    }

    /// Tells the control core whether new callers and peers refuse this replica's certificate (S27).
    pub(crate) fn note_certificate(&self, is_bad: bool) {
        self.control.post(CoreMessage::Control(ToControl::BadCertificate(is_bad)));
        self.control.wake();
    }

    /// Kafka has the outcomes through this time: the cores may give them up after their TTL.
    pub(crate) fn release_outcomes(&self, written: StreamTime) {
        match self.hold.advance(written, self.ttl_ns(), &self.board.read()) {
            Ok(true) => self.tell_all(&CoreMessage::HoldOutcomes(self.hold.after())),
            Ok(false) => {}
            Err(error) => {
                tracing::error!(code = %"kafka-hold-failed", %error, "cannot note which outcomes Kafka has, so all of them stay")
            }
        }
    }

    /// Forgets the latencies so far.
    pub fn measure(&self) {
        self.tell_all(&CoreMessage::Measure);
    }

    fn tell_all(&self, message: &CoreMessage) {
        for mailbox in &self.mailboxes {
            mailbox.post(message.clone());
            mailbox.wake();
        }
    }

    /// Waits for the threads of halted cores.
    pub fn join(self) {
        self.threads.into_iter().for_each(Worker::wait);
    }
}

/// Recovers the data directory and starts its cores. They serve once [`Notice::Serving`] has come from each. With a
/// `rehearsal` the replica commits that fault, to see what the cluster makes of it.
///
/// # Errors
/// [`BootError`]: nothing was changed but, at most, what recovery repairs.
pub fn start(
    file: &ConfigFile,
    domains: impl Into<Arc<DomainRegistry>>,
    rehearsal: Option<Rehearsal>,
) -> Result<Replica, BootError> {
    start_at(file, domains.into(), rehearsal, None)
}

/// The same at the HTTP port of the start before, if that is still open.
pub(crate) fn start_at(
    file: &ConfigFile,
    domains: Arc<DomainRegistry>,
    rehearsal: Option<Rehearsal>,
    http: Option<&Bound>,
) -> Result<Replica, BootError> {
    let mode = quickest(&file.config.data_directory);
    tracing::info!(?mode, "timed how writes become durable soonest");
    recover_and_run(file, domains, &DeviceOptions { mode, ..DeviceOptions::default() }, rehearsal, http)
}

/// The same on files that are written otherwise, or watched.
///
/// # Errors
/// As [`start`].
pub fn start_on(
    file: &ConfigFile,
    domains: impl Into<Arc<DomainRegistry>>,
    device: &DeviceOptions,
    rehearsal: Option<Rehearsal>,
) -> Result<Replica, BootError> {
    recover_and_run(file, domains.into(), device, rehearsal, None)
}

/// Refuses a host that cannot serve, and warns of what would puzzle an operator later.
pub(crate) fn check_host(file: &ConfigFile) -> Result<doctor::HostFacts, BootError> {
    let config = &file.config;
    file.check_cpus(&doctor::allowed_cpus())?;
    let host = doctor::collect(&config.data_directory, false);
    let mut fatal = doctor::fatal_findings(&host, &doctor::Needs::of(config));
    fatal.extend(
        doctor::journals(config).into_iter().filter(|finding| finding.verdict == doctor::Verdict::Fatal),
    );
    if !fatal.is_empty() {
        return Err(BootError::Host(doctor::table(&fatal)));
    }
    for finding in doctor::judge(&host, &doctor::Needs::of(config)) {
        if finding.check == "cpu quota" && finding.verdict == doctor::Verdict::Warning {
            tracing::warn!(
                code = %"cpu-quota", "the CPU quota is too low: with {}, {}; {}",
                finding.found,
                finding.wrong,
                finding.mend
            );
        }
    }
    Ok(host)
}

fn recover_and_run(
    file: &ConfigFile,
    domains: Arc<DomainRegistry>,
    device: &DeviceOptions,
    rehearsal: Option<Rehearsal>,
    http: Option<&Bound>,
) -> Result<Replica, BootError> {
    let (config, host) = (&file.config, check_host(file)?);
    let opened = DataDirectory::open(&config.data_directory, false);
    if opened.is_err() {
        // What cannot be in any directory comes first; else it is said together with what this one was formatted with.
        file.validate(&doctor::allowed_cpus(), None)?;
    }
    let mut directory = opened?;
    directory.trace(device.tracer.clone());
    let refuse = |error| BootError::Superblock(config.data_directory.clone(), error);
    let found = match formatted(&mut directory)? {
        Formatted::Yes(found) => *found,
        Formatted::No => return Err(refuse(SuperblockError::NotFormatted)),
        Formatted::Unfinished => return Err(BootError::FormatUnfinished(config.data_directory.clone())),
        Formatted::Corrupt(error) => return Err(refuse(error)),
    };
    let has = domains.speaks();
    let agreed = Agreed::decode_for(has, &found.superblock.parameters).map_err(BootError::Agreed)?;
    let list = found.superblock.list.as_deref();
    let (members, in_effect) = (agreed.members(list), agreed.under(list));
    if members.has_dropped(found.superblock.replica) {
        return Err(BootError::Removed(config.data_directory.clone()));
    }
    check(file, &found.superblock, &agreed)?;
    match check_tables(&in_effect, &config.memory, domains.state_bytes_max()) {
        Err(tables) if tables.at_once => return Err(BootError::Tables(tables)),
        Err(tables) => {
            tracing::warn!(code = %"memory-short", "the memory runs out before the tables are full: {tables}")
        }
        Ok(()) => {}
    }
    tracing::info!("{}", assize_setup::carried(&in_effect, config, domains.state_bytes_max()));
    let wanted = logic::wanted_logic(file, &domains)?;
    logic::warn_of_held_timers(file);
    check_exposed(file, list)?;
    let gate = Gate::open(file, members, Arc::clone(&domains))?;
    give_up_pins(&directory);
    let drained: Vec<Drained> = journals::drain(&directory, &found.superblock)?;

    let read = |peers| recover(&directory, &found.superblock, peers);
    let recovered = recover_by(agreed.replicas, &found.superblock, read).map_err(BootError::Recovery)?;
    let in_force = logic::in_force(&agreed, &recovered);
    let needs = newest_engine(&recovered, in_force);
    if needs > has.highest {
        return Err(BootError::Agreed(AgreedError::Newer { needs, has }));
    }
    let logic = Logic { in_force, wanted, logged: needs };
    if !logic::awaits_checkpoint(&found.superblock, &recovered) {
        logic::check(&agreed, in_force, &domains)?;
        logic::tell_of_others(&logic, &recovered, &domains);
    }
    for log in recovered.logs.iter().filter(|log| log.records > 0) {
        let (records, end, segments_skipped) = (log.records, log.end.offset, log.segments_skipped);
        tracing::info!(log = log.log.0, records, end, decision = ?log.decision, segments_skipped, "log read");
    }
    warn_of_damage(&recovered, &found.superblock);
    repair(&directory, &recovered)?;
    if let Some(checkpoint) = &recovered.checkpoint {
        tracing::info!(slot = checkpoint.at.slot.0, "starting from the checkpoint after this slot");
    }
    // Older data keeps its lock until this replica meets a peer with this program, or switches (V4, V15).
    let locked = agreed.locked(needs.max(EngineVersion::OF_LOCKS).max(lock_of(&found.superblock.parameters)));
    let begun = begin(&directory, found, &recovered, config, locked, drained)?;
    let mut config = config.clone();
    let files = FileBudget::of(&config, host.open_files.soft);
    files.fit(&mut config, host.open_files.soft);
    let device = &DeviceOptions { more_files: files.more_segments, ..device.clone() };
    run(&config, agreed, gate, domains, directory, recovered, begun, device, rehearsal, logic, http)
}

/// A backup that was killed leaves segments pinned, which take space for as long as nobody takes another one.
fn give_up_pins(directory: &DataDirectory) {
    match directory.remove_pins() {
        Ok(true) => {
            tracing::warn!(code = %"backup-interrupted", "segments that an interrupted backup kept are given up")
        }
        Ok(false) => {}
        Err(error) => {
            tracing::warn!(code = %"backup-pins-stay", %error, "what an interrupted backup kept cannot be removed")
        }
    }
}

/// Names what is damaged: it is repaired from the peers, but the disk wants looking at.
fn warn_of_damage(recovered: &Recovered, superblock: &Superblock) {
    for log in &recovered.logs {
        let identity = LogIdentity { log: log.log, ..log_identity(superblock) };
        log.gaps.iter().for_each(|gap| tracing::warn!(code = %"log-gap", "{}", GapIn(gap, identity)));
    }
    if let (Some(first), Some(last)) = (recovered.damaged.first(), recovered.damaged.last()) {
        let (first, last) = (first.slot.0, last.slot.0);
        tracing::warn!(
            code = %"slots-damaged", first,
            last,
            "slots are damaged and repaired from peers: check the disk (dmesg, SMART)"
        );
    }
    if let (Some(first), Some(last)) = (recovered.doubtful.first(), recovered.doubtful.last()) {
        let (first, last) = (first.slot.0, last.slot.0);
        tracing::warn!(
            code = %"slots-in-doubt", first,
            last,
            "slots may be missing that a power cut tore: nobody leads without this replica or with it alone until all \
             replicas were asked"
        );
    }
}

fn check(file: &ConfigFile, superblock: &Superblock, agreed: &Agreed) -> Result<(), BootError> {
    file.validate_under(&doctor::allowed_cpus(), Some(agreed), superblock.list.as_deref())?;
    let refuse = |key, found: String, accepted: String| {
        Err(BootError::Config(file.source.refuse(key, found, accepted)))
    };
    if superblock.replica != file.config.replica_id() {
        let accepted = format!("{}, as the data directory was formatted", superblock.replica);
        return refuse("replica", file.config.replica.to_string(), accepted);
    }
    if superblock.segment_bytes != file.config.log.segment_bytes {
        let accepted = format!("{} bytes, as the data directory was formatted", superblock.segment_bytes);
        return refuse("log.segment_bytes", file.config.log.segment_bytes.to_string(), accepted);
    }
    Ok(())
}

/// Makes the new incarnation, its cuts and the highest ballot seen durable, before anything is appended or promised
/// (L5, P3).
fn begin(
    directory: &DataDirectory,
    found: FoundSuperblock,
    recovered: &Recovered,
    config: &Config,
    locked: Vec<u8>,
    mut drained: Vec<Drained>,
) -> Result<(Superblock, Vec<Journaled<Mapping>>), BootError> {
    let mut next: Superblock = found.superblock.clone();
    let mut store = SuperblockStore::new(found);
    let cores = (0..config.cores.thread_count()).map(|index| CoreId(index as u16));
    begin_incarnation(&mut next, recovered, cores);
    next.parameters = journals::named(config, locked);
    let journals: Vec<Journaled<Mapping>> = journals::begin(config, &next, &mut drained)?;
    store.handle_update(|superblock| *superblock = next);
    store.drive(|copy, blocks| directory.write_superblock(copy, blocks))?;
    journals::remove_others(directory, store.current(), drained);
    Ok((store.current().clone(), journals))
}

/// The shards of each thread, its CPU, and which thread has the control role.
fn core_map(config: &Config) -> (Vec<Vec<ShardId>>, Vec<u32>, CoreId) {
    let assignments = &config.cores.assignments;
    let mut cores: Vec<Vec<ShardId>> =
        assignments.iter().map(|assignment| assignment.shards.clone()).collect();
    let mut cpus: Vec<u32> = assignments.iter().map(|assignment| assignment.cpu.0).collect();
    let control = config.cores.control_core().unwrap_or_else(|| {
        cores.push(Vec::new());
        cpus.push(config.cores.control.0);
        CoreId(cores.len() as u16 - 1)
    });
    (cores, cpus, control)
}

#[expect(clippy::too_many_arguments, reason = "each is made by another step of the start")]
fn run(
    config: &Config,
    agreed: Agreed,
    gate: Arc<Gate>,
    domains: Arc<DomainRegistry>,
    directory: DataDirectory,
    recovered: Recovered,
    (superblock, journals): (Superblock, Vec<Journaled<Mapping>>),
    device: &DeviceOptions,
    rehearsal: Option<Rehearsal>,
    logic: Logic,
    http: Option<&Bound>,
) -> Result<Replica, BootError> {
    let (cores, cpus, control) = core_map(config);
    let layout = Arc::new(Layout::new(&cores, control));
    let (mailboxes, ends) = mailboxes(cores.len()).map_err(failed("creating an eventfd"))?;
    let _leash = Leash(mailboxes.clone());
    let Ports { networks, addresses, http, to_peers } =
        Ports::bind(config, superblock.list.as_deref(), &gate, &mailboxes, http)?;
    let peers = Peers::draw(gate.secret())?;
    let (durable, mut journals) = (is_durable(config), journals.into_iter());
    let greeting = greeting(config, &agreed, &layout, &addresses, durable);
    let identity = identity(&agreed, &superblock, config, &domains, peer_ports(addresses[0], http.as_ref()));
    let mut outcomes =
        stored_outcomes(mailboxes.clone(), config, &directory, &superblock, &recovered, (&agreed, &gate));
    let hold = hold(config, &mut outcomes)?;
    let founding = Founding::of(config, &superblock).map_err(failed("reading the data directory"))?;
    let (recovered, (notices, inbox)) = (Arc::new(recovered), unbounded());
    let (board, tap, mut threads) = (board(&agreed, &domains, cores.len()), Tap::default(), Vec::new());
    let memory = Arc::default();
    for (id, ((receiver, parker), network)) in (0..).map(CoreId).zip(ends.into_iter().zip(networks)) {
        let plan = CorePlan {
            id,
            owned: layout.owned_by(id),
            config: config.clone(),
            agreed: agreed.clone(),
            layout: Arc::clone(&layout),
            domains: Arc::clone(&domains),
            memory: Arc::clone(&memory),
            greeting: greeting.clone(),
            recovered: Arc::clone(&recovered),
            directory: directory.clone(),
            superblock: superblock.clone(),
            federation: peers.of_core(id, &layout, &superblock, &identity, logic.logged),
            peers_wait_ns: founding.peers_wait_ns(),
            rehearsal,
            logic,
        };
        let thread = CoreThread {
            cpus_of_cores: cpus.clone(),
            data: directory.root().to_owned(),
            device: device.clone(),
            journal: journals.next(),
            inbox: receiver,
            parker,
            peers: mailboxes.clone(),
            network,
            notices: notices.clone(),
            board: Arc::clone(&board),
            hold: Arc::clone(&hold),
            tap: tap.clone(),
        };
        threads.push(thread.start(plan).map_err(failed("starting a core's thread"))?);
    }
    let replayer = Replayer::start(ReplayPlan {
        directory: directory.clone(),
        identity: log_identity(&superblock),
        recovered: Arc::clone(&recovered),
        control: mailboxes[usize::from(control.0)].clone(),
        window: u64::from(config.limits.window),
        notices,
    })?;
    Ok(Replica {
        purger: Arc::new(Purger::new(directory.root().to_owned(), mailboxes.clone())),
        scanner: Arc::new(Scanner::new(owners(&layout, &mailboxes))),
        control: mailboxes[usize::from(control.0)].clone(),
        mailboxes,
        notices: inbox,
        addresses,
        http,
        http_connections: config.http.connections_max,
        agreed,
        lock: lock_of(&superblock.parameters),
        list: superblock.list,
        to_peers,
        replay_through: recovered.accepted_through,
        durable,
        board,
        domains,
        outcomes: outcomes.map(|stored| (stored, tap)),
        replayer,
        founding,
        hold,
        gate,
        layout,
        threads,
        _leash,
        _directory: directory,
    })
}

fn peer_ports(client: SocketAddr, http: Option<&Bound>) -> PeerPorts {
    PeerPorts { client: client.port(), http: http.map_or(0, Bound::port) }
}

/// By shard.
fn owners(layout: &Layout, cores: &[Mailbox]) -> Vec<Mailbox> {
    (0..layout.shards()).map(|shard| cores[usize::from(layout.owner(ShardId(shard)).0)].clone()).collect()
}

/// Where a core takes its messages, and where it sleeps.
type Inbox = (Receiver<CoreMessage>, Parker);

fn mailboxes(cores: usize) -> std::io::Result<(Vec<Mailbox>, Vec<Inbox>)> {
    (0..cores).map(|_| mailbox().map(|(sender, receiver, parker)| (sender, (receiver, parker)))).collect()
}

/// Whether what is answered survives a power cut.
fn is_durable(config: &Config) -> bool {
    let is_volatile: bool = config.rehearsal.volatile_journals && config.log.journal_directory().is_some();
    !doctor::filesystem(&config.data_directory).is_memory && !is_volatile
}

fn failed(doing: &'static str) -> impl Fn(std::io::Error) -> BootError {
    move |error| BootError::Io(doing, error)
}

/// It has every domain of the program, for any of them may join the cluster.
fn board(agreed: &Agreed, domains: &DomainRegistry, cores: usize) -> Arc<Board> {
    let newest = domains.newest();
    let names = newest.iter().filter_map(|logic| domains.get(logic));
    let names = names.map(|domain| DomainName { id: domain.id().0, name: domain.name().to_owned() });
    Arc::new(Board::new(cores, agreed.shard_count.into()).with_domains(names.collect()))
}

/// Opens the hold on outcomes, and tells `stored` what that has kept.
fn hold(config: &Config, stored: &mut Option<OutcomesStart>) -> Result<Arc<Hold>, BootError> {
    let mut nothing = StreamTime(0);
    let old =
        stored.as_mut().and_then(|stored| stored.checkpoint.as_mut()).map_or(&mut nothing, |(_, old)| old);
    let hold = Hold::open(
        &config.data_directory,
        config.kafka.as_ref().is_some_and(|kafka| kafka.out.is_some()),
        *old,
    );
    let hold = hold.map_err(|error| BootError::Io("noting which outcomes are kept", error))?;
    *old = hold.after().min(*old);
    Ok(Arc::new(hold))
}

/// What clients are told who connect.
fn greeting(
    config: &Config,
    agreed: &Agreed,
    layout: &Layout,
    addresses: &[SocketAddr],
    durable: bool,
) -> Greeting {
    let port_of = |shard| addresses[usize::from(layout.owner(ShardId(shard)).0)].port();
    Greeting {
        cluster: agreed.cluster,
        replica: config.replica_id(),
        warden_ttl_ns: agreed.warden_ttl_ns,
        replicas: agreed.replicas,
        copies: agreed.copies,
        durable,
        ports: (0..layout.shards()).map(port_of).collect(),
    }
}

/// For whoever gives them out by HTTP: what recovery knows of the stored outcomes, and where each core's go from now
/// on.
fn stored_outcomes(
    cores: Vec<Mailbox>,
    config: &Config,
    directory: &DataDirectory,
    superblock: &Superblock,
    recovered: &Recovered,
    (agreed, gate): (&Agreed, &Gate),
) -> Option<OutcomesStart> {
    config.listen.http.as_ref()?;
    let logs = (0..config.cores.thread_count() as u16).map(|core| LogIds::of(CoreId(core)).outcomes);
    // Its outcomes that were no younger than the TTL may have been given up (W2).
    let list = superblock.list.as_deref();
    let (ttl_ns, raised_at) =
        (agreed.under(list).warden_ttl_ns, list.map_or(StreamTime(0), |list| list.keys_known_from));
    let old = |time: StreamTime| StreamTime(time.0.saturating_sub(ttl_ns)).max(raised_at.min(time));
    Some(OutcomesStart {
        suspect: Box::new(move |record| {
            for core in &cores {
                core.post(CoreMessage::Suspect(record));
                core.wake();
            }
        }),
        reader: Box::new(directory.clone()),
        routing: agreed.routing(),
        identity: log_identity(superblock),
        incarnation: recovered.incarnation,
        shards: agreed.shard_count,
        logs: logs.map(|log| (log, recovered.start(log).end)).collect(),
        index: recovered.outcomes.clone(),
        domains: gate.live_domains.clone(),
        checkpoint: recovered.checkpoint.as_ref().map(|found| (found.at.slot, old(found.at.time))),
    })
}
