//! The life of one replica: it starts, serves, starts again if it must, and ends. `rings/` runs one or several.

use std::fmt::{Arguments, Display};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use assize_consensus::HandOverRefused;
use assize_domain::DomainRegistry;
use assize_gate::crew::Crew;
use assize_http::{Bound, Bulletin};
use assize_node::boot::ReadError;
use assize_node::{CheckpointEnd, CheckpointFailure, HandOverEnd, StartAgain};
use assize_shards::{Rehearsal, StateDigest};
use assize_wal::recovery::RecoveryError;
use assize_wal::{DeviceError, Quarantine};
use assize_wire::version::ENGINE;
use assize_wire::{LogicVersion, Slot};
use crossbeam_channel::{Receiver, after, never, select, tick};

use crate::addresses;
use crate::boot::{self, BootError, Replica};
use crate::calls::{self, Calls};
use crate::config::{Agreed, ConfigFile};
use crate::edited::Edited;
use crate::exit::{Exit, complain, end_hung};
use crate::faces::{self, Asked};
use crate::file_budget::FileBudget;

use crate::alarms::{Alarms, PeerLog, security};
use crate::logging;
use crate::membership;

use crate::modules::Modules;
use crate::reactor::{Failure, Notice, StageHistograms};
use crate::rings::{Claim, RingError, Started};
use crate::standby::Standby;

/// What a replica keeps through all its starts.
pub(crate) struct Life {
    /// Its configuration. Each start reads it anew.
    pub(crate) path: PathBuf,
    pub(crate) domains: Arc<DomainRegistry>,
    pub(crate) requests: Receiver<Request>,
    pub(crate) setting: Setting,
}

/// In which kind of process a replica lives.
pub(crate) enum Setting {
    /// `assize serve` with one configuration, and its options.
    Alone { fault: Option<Rehearsal>, stages: Option<PathBuf> },
    /// `assize serve` with several.
    Supervised(Arc<Claim>),
    /// A user's program, which owns standard output and gets failures as values.
    Embedded(Claim, Started),
}

/// What a replica is asked to do.
#[derive(Clone, Copy)]
pub(crate) enum Request {
    /// Forget the latencies so far.
    Measure,
    /// Stop, for this reason.
    Stop(&'static str),
}

/// How one start ends, unless it fails.
pub(crate) enum Next {
    Stop,
    Start,
    /// It met a damaged record, and ends so unless it can wait for a peer (E14).
    Damaged(Box<Damage>),
}

/// A damaged record that a start has met.
pub(crate) struct Damage {
    file: ConfigFile,
    /// What is damaged.
    cause: String,
    /// The same with advice, for a replica that ends.
    complaint: String,
    exit: Exit,
}

/// What waits beside the cores for their notices.
struct Beside<'a> {
    asked: Option<&'a Asked>,
    modules: Modules,
    calls: Calls,
}

impl Life {
    /// Runs the replica until it stops or fails. `prepared` is the configuration of the first start, if
    /// [`Life::prepare`] has seen it already.
    pub(crate) fn live(&self, mut prepared: Option<ConfigFile>) -> Result<(), RingError> {
        let (mut standby, mut is_marked) = (None, false);
        loop {
            let (crew, end) = Crew::gather(self.claim().map(Claim::ring), || match prepared.take() {
                Some(file) => self.run(&file, &mut standby, is_marked),
                None => self.load_and_run(&mut standby, is_marked),
            });
            // A process that ends waits for no thread: a disk or a domain may hang.
            if self.claim().is_some() || matches!(end, Ok(Next::Start | Next::Damaged(..))) {
                crew.join();
            }
            match end? {
                Next::Stop => return Ok(()),
                Next::Start => {}
                Next::Damaged(damage) => {
                    let Damage { file, cause, complaint, exit } = *damage;
                    // A disk that spoils each new copy must not be filled for ever.
                    if std::mem::replace(&mut is_marked, true)
                        || !boot::mark_unreadable(&file, self.domains.speaks())
                    {
                        return Err(self.complain(&complaint, exit));
                    }
                    tracing::error!(
                        code = %"start-damaged",
                        why = cause,
                        "the start needs a damaged record, so the replica waits for a peer's checkpoint"
                    );
                }
            }
            if self.requests.try_iter().any(|request| matches!(request, Request::Stop(_))) {
                return Ok(());
            }
        }
    }

    /// Checks what needs no data directory, and waits for the addresses.
    pub(crate) fn prepare(&self, file: &ConfigFile) -> Result<Next, RingError> {
        if let Some(fault) = self.fault() {
            if !file.config.rehearsal.allow_faults {
                let accepted = "true, where --fault may make this replica wrong on purpose";
                let error =
                    file.source.refuse("rehearsal.allow_faults", "false".to_owned(), accepted.to_owned());
                return Err(self.complain(&error, Exit::Usage));
            }
            tracing::warn!(code = %"fault-rehearsed", %fault, "this replica is going to be wrong on purpose");
        }
        calls::check_secrets(file).map_err(|error| self.complain(&error, Exit::Usage))?;
        // Before the wait for an address that would be refused anyway. The start checks late names again.
        let list = boot::list_in(&file.config.data_directory);
        let warn = |text: &String| tracing::warn!(code = %"open-to-all", "{text}");
        let warned = boot::check_exposed(file, list.as_deref())
            .map_err(|error| self.refuse(&error))?
            .inspect(warn)
            .is_some();
        let pause = |time| !matches!(self.requests.recv_timeout(time), Ok(Request::Stop(_)));
        // `Ring::start` must return: its caller hears that the address is missing.
        if !matches!(self.setting, Setting::Embedded(..))
            && !addresses::wait(&file.config, list.as_deref(), pause)
        {
            return Ok(Next::Stop);
        }
        boot::check_exposed(file, list.as_deref()).ok().flatten().filter(|_| !warned).inspect(warn);
        Ok(Next::Start)
    }

    fn load_and_run(&self, standby: &mut Option<Standby>, is_marked: bool) -> Result<Next, RingError> {
        let mut file = ConfigFile::load(&self.path).map_err(|error| self.complain(&error, Exit::Usage))?;
        if let Some(claim) = self.claim() {
            let open_files = claim.renew(&file).map_err(|error| self.refuse(&error))?;
            FileBudget::of(&file.config, crate::doctor::open_files().soft).fit(&mut file.config, open_files);
        }
        match self.prepare(&file)? {
            Next::Start => self.run(&file, standby, is_marked),
            end => Ok(end),
        }
    }

    /// One start. When it returns, it has told all its threads to end.
    fn run(
        &self,
        file: &ConfigFile,
        standby: &mut Option<Standby>,
        is_marked: bool,
    ) -> Result<Next, RingError> {
        let started = Instant::now();
        // Recovery takes as long as the logs are. A day, in microseconds.
        self.notify("EXTEND_TIMEOUT_USEC=86400000000");
        standby.take_if(|standby| standby.port_for(&file.config).is_none());
        if standby.is_none() {
            *standby = Standby::open(file, &self.domains);
        }
        if crate::bootstrap::is_due(&file.config) {
            return self.bootstrap(file, standby.as_ref());
        }
        let file = &crate::bootstrap::without_newcomers(file);
        let kept = standby.as_ref().and_then(|standby| standby.port_for(&file.config));
        if !is_marked {
            boot::unmark_unreadable(file, self.domains.speaks()).map_err(|error| self.refuse(&error))?;
        }
        boot::declare_configured(file, &self.domains).map_err(|error| self.refuse(&error))?;
        let edited =
            Edited::before_start(file, self.domains.speaks()).map_err(|error| self.refuse(&error))?;
        let replica = boot::start_at(file, Arc::clone(&self.domains), self.fault(), kept);
        if let Err(error @ BootError::Recovery(RecoveryError::Rebuild { losses })) = &replica {
            let losses: Vec<String> = losses.iter().map(ToString::to_string).collect();
            return Ok(Next::Damaged(Box::new(Damage {
                file: file.clone(),
                cause: losses.join("; "),
                complaint: error.to_string(),
                exit: error.exit(),
            })));
        }
        let mut replica = replica.map_err(|error| self.refuse(&error))?;
        log_recovered(file, &replica);
        crate::bootstrap::answer_inquiries(file, &replica);
        if let Some(claim) = self.claim() {
            claim.add_memory(assize_setup::full_bytes(
                &replica.agreed.under(replica.list.as_deref()),
                &file.config.memory,
                self.domains.state_bytes_max(),
            ));
        }
        let bulletin = faces::bulletin(file, &replica);
        replica.founding.announce(&bulletin);
        crate::alarms::cut_off::look(&file.config.data_directory, &bulletin);
        // It starts all the same, since the peers that it dials itself can work with it.
        for finding in crate::doctor::address_findings(&file.config, replica.list.as_deref()) {
            let text = format!("{}: {}; {}", finding.found, finding.wrong, finding.mend);
            tracing::error!(code = %"listens-on-loopback", "{text}");
            bulletin.alarm(text, None);
        }
        let no_http = |error| self.complain(&format!("serving HTTP: {error}"), Exit::Host);
        let port = replica.http.as_ref().map(Bound::try_clone).transpose().map_err(no_http)?;
        let no_thread = |error| self.complain(&format!("starting a thread: {error}"), Exit::Host);
        let (sweeps, _sweeping) = crate::sweeper::start(&file.config, &replica).map_err(no_thread)?;
        let modules = Modules::new(&file.config, &replica, sweeps.clone());
        let asked = faces::serve(file, &mut replica, &bulletin, started, modules.publish(), sweeps.clone())
            .map_err(no_http)?;
        *standby = None;
        asked.iter().for_each(|asked| self.print(format_args!("http {}", asked.address)));
        let watched = port.as_ref().map(Bound::try_clone).transpose().map_err(no_http)?;
        let _watch = crate::watch::start(&replica, &bulletin, watched).map_err(no_thread)?;
        // Not only once it serves: the first replica of a cluster waits for the others.
        self.notify("READY=1");
        if let Setting::Embedded(_, tell) = &self.setting {
            tell.set(replica.addresses[0]);
        }
        let (scanner, members) =
            (Arc::clone(&replica.scanner), replica.agreed.members(replica.list.as_deref()));
        let end = self.listen(
            file,
            replica,
            &bulletin,
            Beside { asked: asked.as_ref(), modules, calls: Calls::new(&file.config, sweeps) },
            started,
            &edited,
        );
        scanner.questions.close();
        scanner.of_failed.close();
        if matches!(end, Ok(Next::Start)) {
            *standby = port.map(|port| Standby::start(port, file, members, &self.domains));
        }
        end
    }

    /// Waits until the empty directory is formatted, or the configuration has changed.
    fn bootstrap(&self, file: &ConfigFile, standby: Option<&Standby>) -> Result<Next, RingError> {
        let (mut next, mut said, mut pause) = (Next::Start, String::new(), Duration::ZERO);
        let wait = |why: &str| {
            if std::mem::replace(&mut said, why.to_owned()) != why {
                tracing::warn!(code = %"disk-empty", "{why}");
                standby.inspect(|standby| standby.explain(Some(why)));
                // The next host may be started only once this start has returned.
                self.notify("READY=1");
                pause = Duration::ZERO;
            }
            pause = Duration::from_secs(5).min(pause + Duration::from_millis(100));
            if let Ok(Request::Stop(_)) = self.requests.recv_timeout(pause) {
                next = Next::Stop;
            }
            matches!(next, Next::Start) && file.source.is_unchanged()
        };
        crate::bootstrap::run(file, &self.domains, wait).map_err(|error| self.refuse(&error))?;
        standby.inspect(|standby| standby.explain(None));
        Ok(next)
    }

    /// Listens to the cores until all have halted, or until the replica cannot go on.
    fn listen(
        &self,
        file: &ConfigFile,
        mut replica: Replica,
        bulletin: &Arc<Bulletin>,
        Beside { asked, modules, mut calls }: Beside<'_>,
        started: Instant,
        edited: &Edited,
    ) -> Result<Next, RingError> {
        let (mut alarms, seconds) = (Alarms::new(file, &replica), tick(Duration::from_secs(1)));
        // `end` is set once the cores were asked to stop.
        let (mut end, mut serving, mut halted) = (None, 0, 0);
        let mut stages = StageHistograms::default();
        let mut digests = Vec::new();
        let mut peers = PeerLog::new(&replica.agreed);
        let (orders, mut removed) = (asked.map_or_else(never, |asked| asked.orders.clone()), never());
        while halted < replica.mailboxes.len() {
            select! {
                recv(seconds) -> _ => alarms.look(&replica, bulletin),
                recv(modules.failures) -> why => return Err(self.complain(&why.unwrap_or_default(), Exit::DataDirectory)),
                recv(removed) -> _ => return Err(self.refuse(&BootError::Removed(file.config.data_directory.clone()))),
                recv(orders) -> order => order.into_iter().zip(asked).for_each(|((ask, wanted), asked)| {
                    match membership::order(file, &mut replica, wanted) {
                        Ok(order) => replica.order(ask, order),
                        Err(problem) => asked.changing.answer(ask, Err(problem)),
                    }
                }),
                recv(self.requests) -> request => match request {
                    Ok(Request::Measure) => replica.measure(),
                    Ok(Request::Stop(_)) if self.claim().is_none() && bulletin.read().hung_rule.is_some() => {
                        end_hung(&"a rule hangs, so the stop cannot finish and the process ends now. Nothing that was answered is lost")
                    }
                    Ok(Request::Stop(signal)) => {
                        calls.finish();
                        tracing::info!(signal, "stopping: no more events are admitted");
                        replica.stop();
                        end.get_or_insert(Ok(Next::Stop));
                    }
                    Err(_) => return Err(self.complain(&"the signal thread has ended without a word", Exit::Internal)),
                },
                recv(replica.notices) -> notice => match notice.inspect(|it| post(it, &mut replica, bulletin, asked, &mut alarms)) {
                    Ok(Notice::Serving(_)) => {
                        serving += 1;
                        if serving == replica.mailboxes.len() {
                            edited.note_served();
                            self.announce(&replica, started.elapsed());
                        }
                    }
                    Ok(Notice::Scanned(ask, step)) => replica.scanner.questions.answer(ask, step),
                    Ok(Notice::FailedWork(ask, work)) => replica.scanner.of_failed.answer(ask, *work),
                    Ok(Notice::CallsDue(due)) => calls.handle_due(due, &replica, bulletin),
                    Ok(Notice::Module(output)) => modules.handle_output(output).map_err(|error| self.complain(&error, Exit::Host))?,
                    Ok(Notice::Purged(discarded, through)) => replica.purger.handle_purged(&discarded, through),
                    Ok(Notice::Replayed(slot)) => replica.handle_replayed(slot),
                    Ok(Notice::Checkpoint(end)) => log_checkpoint(&end),
                    Ok(Notice::StartAgain(why)) => return end.unwrap_or_else(|| Ok(start_again(why))),
                    Ok(Notice::LogicMissing(slot, logic)) => {
                        log_missing(slot, logic, &replica.agreed);
                        replica.stop();
                        end = Some(Err(RingError::new(&LOGIC_MISSING, Exit::DataDirectory)));
                    }
                    Ok(Notice::List(list)) => {
                        membership::follow(file, &mut replica, bulletin, list);
                        alarms.follow(&file.config, &replica);
                    }
                    Ok(Notice::ListOrdered(ask, end)) => asked.iter().for_each(|at| at.changing.answer(ask, membership::answer(&end))),
                    Ok(Notice::ListWaits(waits)) => waits.iter().for_each(|why| tracing::info!("the members wait to change: {why}")),
                    Ok(Notice::Removed) => removed = after(LAST_WORDS),
                    Ok(Notice::Peer(notice)) => peers.log(&notice, &replica.agreed.members(replica.list.as_deref())),
                    Ok(Notice::Told(notice)) => crate::alarms::notices::log(&notice),
                    Ok(Notice::Denied(_) | Notice::PeerTls(_) | Notice::DialFailed(_)) => {}
                    Ok(Notice::ClockContradicted(contradicted)) => log_clock(contradicted),
                    Ok(Notice::Quarantined(quarantine)) => log_quarantine(&quarantine, edited, bulletin),
                    Ok(Notice::Switch(ask, end)) => faces::switched(asked, ask, &end),
                    Ok(Notice::HandOver(ask, end)) => {
                        log_hand_over(end);
                        if let (Some(asked), Some(ask)) = (asked, ask) {
                            asked.leadership.answer(ask, faces::handed_over(end, file.config.replica));
                        }
                    }
                    Ok(Notice::Halted { stages: of_core, digests: of_shards }) => {
                        halted += 1;
                        stages.add(&of_core);
                        digests.extend(of_shards);
                    }
                    Ok(Notice::Failed(core, failure)) => return self.fail(file, core.0, &failure),
                    Err(_) => return Err(self.complain(&"every core's thread has ended without a word", Exit::Internal)),
                }
            }
        }
        alarms.note_switch(&replica);
        replica.gate.flush();
        replica.join();
        self.tell_digest(&digests);
        tracing::info!("stopped: what was answered is durable");
        if let Setting::Alone { stages: Some(path), .. } = &self.setting {
            write_stages(path, &stages).map_err(|error| self.complain(&error, Exit::Internal))?;
        }
        end.unwrap_or(Ok(Next::Stop))
    }

    /// Tells people and programs where clients connect: the line on standard output is for those that started this
    /// process and gave it port 0.
    fn announce(&self, replica: &Replica, after: Duration) {
        let address = replica.addresses[0];
        tracing::info!(%address, after_ms = after.as_millis() as u64, "serving");
        self.print(format_args!("serving {address}"));
    }

    /// Tells what this replica's entities come to, for whoever compares replicas: `digest SLOT HEX`. Replicas that
    /// executed the same slots have the same.
    fn tell_digest(&self, digests: &[StateDigest]) {
        // A quarantined replica's state is not to be compared.
        if let Some((slot, digest)) = StateDigest::of_all(digests) {
            self.print(format_args!("digest {slot} {digest}"));
        }
    }

    fn notify(&self, state: &str) {
        if !matches!(self.setting, Setting::Embedded(..)) {
            assize_tools::host::notify_service_manager(state);
        }
    }

    fn print(&self, line: Arguments<'_>) {
        if !matches!(self.setting, Setting::Embedded(..)) {
            // Whoever closed standard output does not need to be told.
            let _ = writeln!(std::io::stdout(), "{line}{}", logging::ring_field());
        }
    }

    /// Says why the replica ends, before it waits for its threads.
    fn complain(&self, error: &dyn Display, exit: Exit) -> RingError {
        if !matches!(self.setting, Setting::Embedded(..)) {
            complain(&format_args!("{error}{}", logging::ring_field()), exit);
        }
        RingError::new(error, exit)
    }

    fn refuse(&self, error: &BootError) -> RingError {
        self.complain(error, error.exit())
    }

    fn fail(&self, file: &ConfigFile, core: u16, failure: &Failure) -> Result<Next, RingError> {
        let exit: Exit = fail(core, failure);
        match failure {
            Failure::Read(
                ReadError::Changed(_) | ReadError::Device(DeviceError::Io { code: libc::EIO, .. }),
            ) => Ok(Next::Damaged(Box::new(Damage {
                file: file.clone(),
                cause: failure.to_string(),
                complaint: failure.to_string(),
                exit,
            }))),
            _ => Err(self.complain(failure, exit)),
        }
    }

    fn claim(&self) -> Option<&Claim> {
        match &self.setting {
            Setting::Alone { .. } => None,
            Setting::Supervised(claim) => Some(claim),
            Setting::Embedded(claim, _) => Some(claim),
        }
    }

    fn fault(&self) -> Option<Rehearsal> {
        if let Setting::Alone { fault, .. } = self.setting { fault } else { None }
    }
}

/// Gives what a core told to all who keep track of such things.
fn post(
    notice: &Notice,
    replica: &mut Replica,
    bulletin: &Bulletin,
    asked: Option<&Asked>,
    alarms: &mut Alarms,
) {
    replica.founding.take(notice, bulletin);
    faces::post(bulletin, notice);
    asked.inspect(|asked| asked.probe.take(notice));
    security::post(&replica.gate, notice);
    alarms.lanes.take(notice, bulletin);
}

fn log_recovered(file: &ConfigFile, replica: &Replica) {
    if let Some(advice) = file.source.gone_keys() {
        tracing::warn!(code = %"keys-gone", "the configuration has keys without effect: {advice}");
    }
    tracing::info!(
        replica = file.config.replica,
        cluster = %replica.agreed.cluster,
        shards = replica.agreed.shard_count,
        cores = replica.mailboxes.len(),
        copies = replica.agreed.copies,
        durable = replica.durable,
        replaying = replica.replay_through.0,
        "recovered"
    );
}

/// A checkpoint that failed leaves the one before it active: the log grows until one succeeds.
fn log_checkpoint(end: &CheckpointEnd) {
    let slot = end.slot.0;
    match &end.result {
        Ok((entities, keys)) => tracing::info!(slot, entities, keys, "a checkpoint is active"),
        Err(reason @ CheckpointFailure::Unreported { .. }) => {
            tracing::warn!(code = %"checkpoint-dropped", slot, %reason, "a checkpoint came to nothing; the one before it stays active");
        }
        Err(reason) => {
            tracing::error!(code = %"checkpoint-failed", slot, %reason, "a checkpoint failed; the one before it stays active")
        }
    }
}

fn log_clock(contradicted: bool) {
    if contradicted {
        tracing::error!(code = %"clock-contradicted", "the clocks of a majority contradict this host's: check time synchronisation");
    } else {
        tracing::warn!(code = %"clock-agrees", "this host's clock agrees with a majority again");
    }
}

/// Who asked is told, too; a replica without space for its log asks itself.
fn log_hand_over(end: HandOverEnd) {
    match end {
        HandOverEnd::Led { to, by } if to == by => tracing::info!(to = to.0, "leadership was handed over"),
        // Whoever wanted this replica to lead has what was wanted.
        HandOverEnd::Refused(HandOverRefused::LeadsAlready) => {
            tracing::info!("leadership was not handed over: the replica that was named leads already");
        }
        // Whoever asked goes on to the leader.
        HandOverEnd::Refused(HandOverRefused::NotLeading { leader: Some(leader) }) => {
            tracing::info!(leader = leader.0, "leadership was not handed over: another replica leads");
        }
        end => {
            tracing::warn!(code = %"hand-over-failed", reason = %end, "leadership was not handed over as it was to be")
        }
    }
}

/// What an operator is to do about a quarantined replica (C5).
fn log_quarantine(quarantine: &Quarantine, edited: &Edited, bulletin: &Bulletin) {
    if quarantine.ends_by_take_over() {
        tracing::warn!(code = %"rebuilding", "{quarantine}. Until a checkpoint has come this replica publishes nothing and answers nobody");
        return;
    }
    tracing::error!(code = %"quarantined", "quarantined: {quarantine}");
    if quarantine.keeps_disk() {
        return;
    }
    if edited.explains(quarantine) {
        let text = "the program or its `[faults]` has changed since this slot was evaluated. Check the rules first: \
            a rule that gives another outcome needs a new version. Start the former or a fixed program, and the \
            replica comes back by itself. If no rule has changed, test this machine's memory, CPU and disk, then \
            rebuild the replica";
        tracing::error!(code = %"quarantined", "{text}");
        return bulletin.alarm(text.to_owned(), None);
    }
    tracing::error!(
        code = %"quarantined",
        "this replica publishes nothing and answers nobody any more; it still accepts, so that the others go on. If its \
         program is newly built, check first whether a rule was changed without a new version. Else test this machine's \
         memory, CPU and disk, and replace what is broken. Copy the data directory away, then rebuild the replica"
    );
}

/// The cluster has switched to logic that this program does not have (R5).
fn log_missing(slot: Slot, logic: LogicVersion, agreed: &Agreed) {
    let domain = agreed.domains.iter().find(|domain| domain.id == logic.domain);
    let name = match logic.domain {
        ENGINE => Some("the engine itself"),
        _ => domain.map(|domain| domain.name.as_str()),
    };
    tracing::error!(
        code = %"logic-missing", slot = slot.0,
        domain = name.map_or_else(|| logic.domain.to_string(), str::to_owned),
        version = logic.version,
        "the cluster has switched to logic that this program does not have; the replica stops there. Start a program that \
         has it: it goes on from this slot"
    );
}

/// A checkpoint of a peer was taken over, or what came of one is wrong: the replica begins from what is on its disk
/// now. Nothing of what it had in memory may go on, and nothing under way is of use to anybody.
fn start_again(why: StartAgain) -> Next {
    match why {
        StartAgain::From(Slot(slot)) => {
            tracing::warn!(
                code = %"taken-over",
                slot,
                "starting again from the checkpoint that the state transfer brought"
            );
        }
        StartAgain::ToTake(Slot(slot)) => {
            tracing::warn!(code = %"replaying-for-peers", slot, "starting again, to take the checkpoint that damaged peers need");
        }
        StartAgain::Rebuild => {
            tracing::error!(code = %"starting-over", "starting again, to be rebuilt: nothing that is stored here counts any more");
        }
    }
    Next::Start
}

fn fail(core: u16, failure: &Failure) -> Exit {
    let exit = match failure {
        Failure::Read(ReadError::NoPart { .. } | ReadError::Restore { .. }) => Exit::DataDirectory,
        Failure::Log(failure) if failure.error.is_shortage() => Exit::Host,
        Failure::Behind(error) if error.is_shortage() => Exit::Host,
        Failure::Log(_) | Failure::Behind(_) | Failure::Read(_) | Failure::OutcomesFull { .. } => {
            Exit::Device
        }
        Failure::Diverged { .. } | Failure::Damaged(..) => Exit::DataDirectory,
        Failure::Io(_) => Exit::Host,
    };
    tracing::error!(code = %"replica-stops", core, %failure, "the replica stops");
    exit
}

fn write_stages(path: &Path, stages: &StageHistograms) -> Result<(), String> {
    let json = serde_json::to_vec_pretty(&stages.lines()).map_err(|error| error.to_string())?;
    std::fs::write(path, json).map_err(|error| format!("{}: {error}", path.display()))
}

/// For so long a replica that was removed still tells clients where the members are.
const LAST_WORDS: Duration = Duration::from_secs(2);

const LOGIC_MISSING: &str = "the cluster has switched to logic that this program does not have";
