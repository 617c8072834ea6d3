//! Sends a long file by the wire protocol, with many events under way. HTTP would cost two more conversions to JSON for
//! each event, and a pause after each request.
//!
//! Blocks of events pass three threads: one reads and encodes, one talks to the leader, one prints. The client library
//! keeps the order and follows the leader. This way only saves time: if anything goes wrong it stops, and HTTP takes
//! over at the first block that lacks an answer. The report learns which later events took effect here.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, TryRecvError, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

use assize_domain::notation::moment;
use assize_domain::{DomainRegistry, StreamTime};
use assize_tools::client::{
    AnswerOwned, Client, Completion, NewEvent, Options, Outcome, Sequence, Ticket, Waker,
};
use assize_tools::events::{BLOCK_EVENTS, EncodedEvent, Encoder, GivenEvent};
use assize_wire::outcome::Status;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Serialize;
use serde_json::Value;

use super::Import;
use super::check::Wire;
use super::report::{Answer, Asked, FirstTry, Report};
use crate::exit::Ended;
use crate::remote::Cluster;

/// Events that follow each other in the file. A drawn run gives them keys of one shard.
#[derive(Default)]
struct Block {
    events: Vec<NewEvent>,
    rows: Vec<Row>,
    /// The keys and entities of all rows, one after the other.
    texts: String,
    /// Of each event, once the log has decided it.
    answers: Vec<Option<(StreamTime, AnswerOwned)>>,
    first: u64,
    open: usize,
    /// One of its events was not evaluated.
    has_failed: bool,
}

impl Block {
    fn with_room(text_bytes: usize) -> Block {
        let (events, rows) =
            (Vec::with_capacity(BLOCK_EVENTS as usize), Vec::with_capacity(BLOCK_EVENTS as usize));
        Block { events, rows, texts: String::with_capacity(text_bytes + text_bytes / 8), ..Block::default() }
    }
}

/// What the report needs of an event.
struct Row {
    line: u64,
    /// Those of the rows that it was gathered from.
    lines: Vec<u64>,
    /// Where in `texts` its key and its entities end.
    ends: (usize, usize),
    expect: Option<String>,
    reason: Option<u16>,
    /// The event itself, if it has an origin.
    again: Option<Box<GivenEvent>>,
}

/// Sends as much of the file as it can, and reports those answers.
pub(super) fn send(
    import: Import<'_>,
    encoder: Encoder<'_>,
    wire: &Wire,
    cluster: &Cluster,
    report: &mut Report<'_, '_>,
) -> Result<(), Ended> {
    let Some(mut client) = connect(wire, cluster) else { return Ok(()) };
    client.set_domains(Arc::clone(import.domains));
    let Ok(waker) = client.waker() else { return Ok(()) };
    let ((to_send, read), (to_print, answered)) = (sync_channel(2), sync_channel(4));
    thread::scope(|scope| {
        scope.spawn(move || read_blocks(import, encoder, &to_send, &waker));
        let exchanging = scope.spawn(move || {
            let mut window = VecDeque::new();
            exchange(client, import, &read, &to_print, &mut window);
            window
        });
        // An error drops the receiver, which ends the other two.
        answered.into_iter().try_for_each(|block| print(&block, import.domains, report))?;
        let window = exchanging.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        let answers = window.iter().flat_map(|block| &block.answers);
        report.note_first_tries(answers.map(|it| match it {
            None => FirstTry::Unanswered,
            Some((_, answer)) if answer.status.is_recorded() => FirstTry::Recorded,
            Some(_) => FirstTry::NoEffect,
        }));
        Ok(())
    })
}

/// A client that has found the leader. A token is for HTTP alone, and another identity would have other keys.
fn connect(wire: &Wire, cluster: &Cluster) -> Option<Client> {
    if cluster.web.has_token() {
        return None;
    }
    let options = Options { cluster: wire.cluster, connect_timeout: CONNECTED_WITHIN, ..Options::default() };
    let until = Instant::now() + CONNECTED_WITHIN;
    let mut client = Client::connect_as(&wire.addresses, options, cluster.web.identity().cloned()).ok()?;
    while client.leader().is_none() {
        client.poll(until.checked_duration_since(Instant::now())?.min(Duration::from_millis(2))).ok()?;
    }
    Some(client)
}

/// The first pass has read the same bytes. Should this one fail, it just ends, and HTTP's pass says why.
fn read_blocks(
    import: Import<'_>,
    mut encoder: Encoder<'_>,
    out: &SyncSender<Block>,
    waker: &Waker,
) -> Option<()> {
    let (mut reader, mut keys) = (import.file.reader().ok()?, import.run.keys());
    let (mut block, mut count, mut bytes) = (Block::with_room(0), 0u64, 0);
    while let Some(event) = reader.read_encoded(&mut encoder).ok()? {
        if count > 0 && (count.is_multiple_of(BLOCK_EVENTS) || bytes + block.texts.len() > BLOCK_BYTES_MAX) {
            let next = Block::with_room(block.texts.len());
            out.send(std::mem::replace(&mut block, next)).ok()?;
            waker.wake();
            bytes = 0;
        }
        let EncodedEvent { place, deadline_ns, expect: (expect, reason), payload, entities, lines, unseen } =
            event;
        let (domain, version, payload) =
            payload.map(|(domain, version, bytes)| (domain, version, bytes.to_vec()))?;
        (count, bytes) = (count + 1, bytes + payload.len());
        let key = Some(keys.write_next(place, &mut block.texts));
        let key_end = block.texts.len();
        block.texts.push_str(entities);
        block.events.push(NewEvent { key, deadline: deadline_ns.map(StreamTime), domain, version, payload });
        let expect = expect.map(str::to_owned);
        block.rows.push(Row {
            line: place.line,
            lines: lines.to_vec(),
            ends: (key_end, block.texts.len()),
            expect,
            reason,
            again: unseen.filter(|event| event.origin.is_some()).cloned().map(Box::new),
        });
    }
    out.send(block).ok()?;
    waker.wake();
    Some(())
}

/// Keeps a window of blocks under way, and passes each on when all its events are decided. After an event that
/// was not evaluated it sends no further block, and leaves the rest in `window` with the answers that came.
fn exchange(
    mut client: Client,
    Import { survey, .. }: Import<'_>,
    read: &Receiver<Block>,
    out: &SyncSender<Block>,
    window: &mut VecDeque<Block>,
) -> Option<()> {
    let (mut sequence, blocks_max) = match !survey.has_deadlines {
        // Each block is one request anyway. The next one is made ready meanwhile.
        true => (Sequence::total(), 2),
        false => (Sequence::default(), WINDOW_BLOCKS),
    };
    let (mut has_failed, mut heard_at) = (false, Instant::now());
    loop {
        let next = match window.len() {
            0 => Ok(read.recv().ok()?),
            _ if has_failed && window.iter().all(|block| block.open == 0) => return None,
            blocks if blocks < blocks_max && !has_failed => read.try_recv(),
            _ => Err(TryRecvError::Empty),
        };
        let wait = if next.is_ok() { Duration::ZERO } else { SILENT_MAX / 10 };
        if let Ok(mut block) = next {
            block.first = client.enqueue_in_sequence(&mut sequence, &block.events).ok()?.first()?.0;
            block.open = block.events.len();
            block.answers.resize(block.open, None);
            window.push_back(block);
        }
        let done = client.poll(wait).ok()?;
        let has_heard = !done.is_empty();
        for Completion { ticket: Ticket(ticket), deadline, outcome, .. } in done {
            let at = window.partition_point(|block| block.first <= ticket) - 1;
            let block = &mut window[at];
            match outcome {
                Outcome::Answered(answer) if !matches!(answer.status, Status::Full | Status::Expired) => {
                    block.answers[(ticket - block.first) as usize] = Some((deadline, answer));
                }
                _ => (has_failed, block.has_failed) = (true, true),
            }
            block.open -= 1;
        }
        while let Some(block) = window.pop_front_if(|block| block.open == 0 && !block.has_failed) {
            out.send(block).ok()?;
        }
        if has_heard {
            heard_at = Instant::now();
        } else if heard_at.elapsed() > SILENT_MAX {
            return None;
        }
    }
}

fn print(block: &Block, domains: &DomainRegistry, report: &mut Report<'_, '_>) -> Result<(), Ended> {
    let (mut begin, mut status) = (0, (Status::Applied, Status::Applied.to_string()));
    let mut deadline_text = (StreamTime(0), moment::to_text(0));
    for ((event, row), (deadline, answered)) in
        block.events.iter().zip(&block.rows).zip(block.answers.iter().flatten())
    {
        let (key, entities) = (&block.texts[begin..row.ends.0], &block.texts[row.ends.0..row.ends.1]);
        begin = row.ends.1;
        let asked = Asked {
            line: row.line,
            lines: &row.lines,
            key,
            entities,
            expect: row.expect.as_deref(),
            reason: row.reason,
            again: row.again.as_deref(),
        };
        let telling = event.telling(answered);
        if status.0 != answered.first_status {
            status = (answered.first_status, answered.first_status.to_string());
        }
        let explanation = telling.explanation(domains);
        let answer = Answer {
            status: Some(&status.1),
            duplicate: answered.status == Status::Duplicate,
            slot: Some(answered.position.slot.0).filter(|slot| *slot > 0),
            reason: Some(answered.reason.into()).filter(|reason| *reason > 0),
            failed: telling.failed,
            reason_text: explanation.as_deref(),
            response: &telling.response_json(domains).unwrap_or_default(),
            deadline_ns: Some(deadline.0),
            responses: match (asked.again, event.is_transaction()) {
                (None, _) => Vec::new(),
                (Some(_), false) => vec![telling.response.to_vec()],
                (Some(_), true) => event.tellings(answered).map(|member| member.response.to_vec()).collect(),
            },
        };
        if deadline_text.0 != *deadline {
            deadline_text = (*deadline, moment::to_text(deadline.0));
        }
        let each = || (event.is_transaction() && answered.took_effect()).then(|| event.tellings(answered));
        report.tell(&asked, &answer, || Document {
            deadline: &deadline_text.1,
            deadline_ns: deadline.0,
            duplicate: answer.duplicate,
            entities: asked.entities().collect(),
            key: format!("{:032x}", event.key.map_or(0, |key| key.0)),
            key_text: key,
            failed: answer.failed,
            line: asked.line_of(&answer),
            reason: answer.reason,
            reason_name: telling.reason_name(domains),
            reason_text: answer.reason_text,
            response: answer.response,
            response_bytes: STANDARD.encode(telling.response),
            responses: each()
                .map(|each| each.map(|one| one.response_json(domains).unwrap_or_default()).collect()),
            responses_bytes: each().map(|each| each.map(|one| STANDARD.encode(one.response)).collect()),
            slot: answer.slot,
            status: &status.1,
        })?;
    }
    report.flush()
}

/// An answer for programs, with the members that HTTP gives it.
#[derive(Serialize)]
struct Document<'a> {
    deadline: &'a str,
    deadline_ns: u64,
    duplicate: bool,
    entities: Vec<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    failed: Option<usize>,
    key: String,
    key_text: &'a str,
    line: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason_text: Option<&'a str>,
    response: &'a Value,
    response_bytes: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    responses: Option<Vec<Value>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    responses_bytes: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    slot: Option<u64>,
    status: &'a str,
}

/// Under the caller's keys, an item that many rows touch needs a round trip for most of them. All other rows of the
/// window travel meanwhile, so a wider one saves round trips, until that item alone sets the pace.
const WINDOW_BLOCKS: usize = 6;

const BLOCK_BYTES_MAX: usize = 2 << 20;

/// A firewall may drop what goes to the client ports.
const CONNECTED_WITHIN: Duration = Duration::from_secs(1);

/// Far longer than an election.
const SILENT_MAX: Duration = Duration::from_secs(10);
