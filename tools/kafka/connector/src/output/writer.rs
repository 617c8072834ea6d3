//! The writer (K16 to K24): outcomes, states and the position that they reach go to Kafka in one transaction.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

use super::fill::Fill;
use super::handover::{Found, Holder};
use super::position::{States, place_after};
use super::standing::Standing;
use super::stream::{self, Followed};
use super::tails::Tails;
use crate::task::Task;
use crate::{Bridge, Failure};

struct Writer<'a> {
    bridge: &'a Bridge,
    task: &'a Task,
    tails: &'a Tails,
    holder: Holder<'a>,
    fill: Fill,
    /// How long it rests after a commit. A broker refuses the next transaction until it has ended the last one, and
    /// then the library waits for [`REFUSAL_COSTS`].
    rest: Duration,
    committed: Instant,
    /// The partitions of each output topic, and the end of `positions`, as they were last seen.
    seen: (Vec<usize>, u64),
}

/// Writes until the task is over, something fails, or the topics change. No transaction is ever repeated from memory
/// (K19).
pub(crate) fn write(bridge: &Arc<Bridge>, task: &Task) -> Result<(), Failure> {
    let tails = Tails::new(bridge)?;
    // K24: a writer that may not go on must not fence the one that may, nor a `move`.
    Found::read(bridge, &tails, false)?.0.allows()?;
    let (mut holder, found) = Holder::take_over(bridge, &tails)?;
    found.allows()?;
    match &found {
        Found::Position(_, Standing::Inherited) => {
            holder.position.restored_from =
                Some(std::mem::replace(&mut holder.position.cluster, bridge.replicas.cluster()?));
        }
        Found::Position(..) => {}
        Found::Records(..) => {
            holder.begin_run(bridge.replicas.resolve("oldest")?.map_err(|refusal| refusal.to_string())?)?;
            if holder.position.after != "0" {
                holder.note_lacking();
            }
        }
    }
    // Alone, so that the next writer knows whose records follow, and to which partitions they went.
    if !matches!(&found, Found::Position(position, _) if *position == holder.position) {
        holder.begin(false)?;
        holder.commit()?;
    }
    let ((sender, followed), after, shared) =
        (sync_channel(PIECES_AHEAD), holder.position.after.clone(), Arc::clone(bridge));
    let domains = holder.domains.clone();
    // It ends when nobody receives.
    thread::spawn(move || stream::follow(&shared, &domains, after, &sender));
    let (fill, seen) = (Fill::default(), Default::default());
    Writer {
        bridge,
        task,
        tails: &tails,
        holder,
        fill,
        rest: Duration::ZERO,
        committed: Instant::now(),
        seen,
    }
    .run(&followed)
}

impl Writer<'_> {
    fn run(mut self, followed: &Receiver<Followed>) -> Result<(), Failure> {
        let mut watched: Option<Instant> = None;
        while self.task.goes_on() {
            if watched.is_none_or(|watched| watched.elapsed() >= WATCHED_EVERY) {
                if self.has_changed()? {
                    // If another writer has taken over, the group says so meanwhile.
                    thread::sleep(WATCHED_EVERY);
                    return Ok(());
                }
                watched = Some(Instant::now());
            }
            let position = &self.holder.position;
            let is_stopped = {
                let mut figures = self.task.figures();
                // Other outcomes may have the same time.
                (figures.reached, figures.written_ns) =
                    (Some(place_after(&position.after)[0]), position.time_ns.checked_sub(1));
                figures.stopped
            };
            let is_filling = self.is_filling();
            match followed.recv_timeout(if is_filling { Duration::ZERO } else { Duration::from_millis(200) })
            {
                Ok(Followed::Nothing) => {}
                Ok(first) => self.transact([first].into_iter().chain(followed.try_iter()))?,
                // Only a commit ends a stop, also if there is nothing to write.
                Err(RecvTimeoutError::Timeout) if is_filling || is_stopped && self.has_nothing_to_write() => {
                    self.transact([].into_iter())?
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return Err("the outcome stream has ended".into()),
            }
        }
        Ok(())
    }

    fn is_filling(&self) -> bool {
        self.holder.position.states == States::Filling
            && self.bridge.out().is_ok_and(|out| out.states.is_some())
    }

    fn has_nothing_to_write(&self) -> bool {
        self.bridge.replicas.outcome_after(&self.holder.position.after).is_ok_and(|next| next.is_none())
    }

    /// A transaction takes what came during the one before, so there is no commit interval to choose.
    fn transact(&mut self, waiting: impl Iterator<Item = Followed>) -> Result<(), Failure> {
        // A transaction that begins too soon is refused, which costs more than this rest.
        thread::sleep(self.rest.saturating_sub(self.committed.elapsed()));
        let (began, mut bytes, mut outcomes) = (Instant::now(), 0, 0);
        self.holder.begin(true)?;
        for next in waiting {
            match next {
                Followed::Nothing => {}
                Followed::Failed(failure) => return Err(failure),
                Followed::Gone(oldest) => {
                    let after = std::mem::replace(&mut self.holder.position.after, oldest.clone());
                    self.holder.send_missing(&after, &oldest)?;
                    // The lost outcomes may have changed what it has written.
                    self.fill = Fill::default();
                    self.task.note_bad(
                        1,
                        format!("no replica has the outcomes after {after} through slot {oldest} any more"),
                    );
                }
                Followed::Records(piece) => {
                    self.holder
                        .send(&piece, |topic, key, place| !self.fill.is_overtaken(topic, key, place))?;
                    if piece.lacks_states {
                        self.holder.note_lacking();
                        self.task.note_bad(
                            1,
                            format!(
                                "states before {} were not kept: a replica ran without `states`",
                                piece.after
                            ),
                        );
                    }
                    (bytes, outcomes) = (bytes + piece.text.len(), outcomes + piece.outcomes);
                    (self.holder.position.after, self.holder.position.time_ns) = (piece.after, piece.time_ns);
                }
            }
            if bytes >= TRANSACTION_BYTES {
                break;
            }
        }
        self.fill.passed(&self.holder.position.after);
        if self.is_filling() {
            self.fill.step(self.bridge, &mut self.holder)?;
        }
        self.holder.deliver()?;
        self.rest = match began.elapsed() >= REFUSAL_COSTS && bytes < SMALL_BYTES {
            true => (self.rest + Duration::from_micros(500)).min(REFUSAL_COSTS / 2),
            false => self.rest.saturating_sub(Duration::from_micros(25)),
        };
        self.holder.commit()?;
        self.committed = Instant::now();
        let mut figures = self.task.figures();
        (figures.records, figures.stopped) = (figures.records + outcomes, false);
        Ok(())
    }

    /// Whether an output topic is another one or wider, or a command has written a position. An idle writer would not
    /// notice that it is fenced.
    fn has_changed(&mut self) -> Result<bool, Failure> {
        self.holder.tend();
        let (position, positions) = (&self.holder.position, &self.bridge.out()?.positions);
        let (mut widths, mut narrow) = (Vec::new(), None);
        for (topic, layout) in &position.topics {
            let described = self.tails.topics.described(topic)?;
            if format!("{:032x}", described.id) != layout.id {
                let note = format!(
                    "{topic} was created anew. The outcomes through {} went to the old one",
                    position.after
                );
                self.task.note_bad(1, note);
                return Ok(true);
            }
            widths.push(described.in_sync.len());
            narrow = narrow
                .or((described.in_sync.len() > layout.partitions).then_some((topic, layout.partitions)));
        }
        let lacking = (position.states == States::Lacking)
            .then(|| format!("{REMARK} `states` lacks entities: run `assize kafka fill`"));
        let narrow = narrow.map(|(topic, count)| {
            format!("{REMARK} {topic} has grown, and the writer keeps to its first {count} partitions")
        });
        self.task.remark(REMARK, lacking.or(narrow));
        let before = std::mem::replace(&mut self.seen.0, widths);
        if !before.is_empty() && before != self.seen.0 {
            return Ok(true);
        }
        if self.committed.elapsed() < WATCHED_EVERY {
            return Ok(false);
        }
        let end = self.tails.topics.ends(positions, &[0])?.values().map(|ends| ends.stable).sum();
        let is_new = std::mem::replace(&mut self.seen.1, end) != end;
        Ok(is_new && self.tails.position(positions, false)?.is_none_or(|(stored, _)| stored != *position))
    }
}

const TRANSACTION_BYTES: usize = 8 << 20;
const PIECES_AHEAD: usize = 64;
/// librdkafka's fixed wait after a broker has answered `CONCURRENT_TRANSACTIONS`.
const REFUSAL_COSTS: Duration = Duration::from_millis(20);
/// A transaction of this size takes much less than that.
const SMALL_BYTES: usize = 256 << 10;
const WATCHED_EVERY: Duration = Duration::from_secs(1);
const REMARK: &str = "it goes on, but";
