//! Bounds of one core's composition.

use assize_domain::DomainRegistry;
use assize_domain::reach::Reach;
use assize_shards::limits::CHECKPOINT_STEP_KEYS;
use assize_wal::BLOCK_BYTES;
use assize_wal::limits::{PAYLOAD_BYTES_MAX, RECORD_HEADER_BYTES};
use assize_wire::accept::ACCEPT_HEADER_BYTES;
use assize_wire::annex::Detail;
use assize_wire::large::LARGE_RESPONSE_BYTES_MAX;
use assize_wire::limits::{
    ENTITY_STATE_BYTES_MAX, PEER_COPIES_MAX, PEER_PART_BYTES_MAX, PEER_PAYLOAD_BYTES_MAX, RESPONSE_BYTES_MAX,
    SHARDS_MAX, STRIPE_EVENTS_MAX, WIDE_EVENT_ENTITIES_MAX, padded,
};
use assize_wire::outcome::OUTCOME_HEADER_BYTES;
use assize_wire::peer::PEER_FRAME_HEADER_BYTES;
use assize_wire::published_stripe::PUBLISHED_HEADER_BYTES;
use assize_wire::stripe::STRIPE_HEADER_BYTES;

/// Bounds of a core's Usher, none above the agreed one of the same name.
#[derive(Clone, Copy, Debug)]
pub struct UsherLimits {
    /// A stripe is full at this many bytes.
    pub stripe_bytes: usize,
    /// A stripe is full at this many events.
    pub stripe_events: u32,
    /// Stripes of one shard that may be sealed and not published, and as many that may wait to be sealed.
    pub window: usize,
    /// Events of clients that a core lets in, however slow it is: [`crate::INSIDE_EVENTS_MIN`].
    pub inside_events_min: u32,
    /// Events that one connection may have unanswered.
    pub credit_events: u32,
    /// Connections of one core.
    pub connections_max: usize,
    /// Payload bytes of one event.
    pub event_payload_bytes_max: usize,
    /// Entities of one event.
    pub event_entities_max: usize,
    /// The agreed bytes and events of a stripe, which alone bound a transaction.
    pub agreed_stripe_bytes: u64,
    /// See there.
    pub agreed_stripe_events: u32,
    /// What each event may take in the outcome stream beside its outcome.
    pub annex_bytes: u64,
}

impl UsherLimits {
    /// The same where wide domains make the changes of an event larger (D6). A stripe then has fewer events, so its
    /// outcomes need no more room than the configuration was checked for.
    pub(crate) fn widened_for(self, domains: &DomainRegistry) -> UsherLimits {
        let usual: u64 = Detail::States.bytes_max();
        // Large responses need their room without changes, too.
        if self.annex_bytes < usual && scan_outcome_bytes_max(domains) == OUTCOME_BYTES_MAX {
            return self;
        }
        let beside: u64 = self.annex_bytes.checked_sub(usual).unwrap_or(self.annex_bytes);
        let annex_bytes: u64 = beside + changes_bytes_max(domains);
        let stripe_bytes: u64 = u64::from(self.stripe_events) * (OUTCOME_BYTES_MAX + self.annex_bytes);
        let stripe_events = (stripe_bytes / (OUTCOME_BYTES_MAX + annex_bytes)).max(1) as u32;
        UsherLimits { annex_bytes, stripe_events, ..self }
    }
}

/// Bounds of the reads and queries that a core takes from its clients (B26, B27). Only a test has others.
#[derive(Clone, Copy, Debug)]
pub struct ReadLimits {
    /// What all reads that are inside may reserve.
    pub core_bytes: usize,
    /// What those of one connection may.
    pub connection_bytes: usize,
    /// The answers that may wait to be sent, on all connections together, before each gets only `least_bytes`.
    pub unsent_bytes: usize,
    /// What a connection may always have, in reads that are inside and in answers that wait to be sent.
    pub least_bytes: usize,
    /// The work that a core takes between two looks at its sockets and its disk, in entities.
    pub round_work: usize,
}

impl ReadLimits {
    /// Above this no read is taken beyond `least_bytes`.
    #[must_use]
    pub fn unsent_bytes_max(&self) -> usize {
        3 * self.unsent_bytes
    }
}

impl Default for ReadLimits {
    fn default() -> ReadLimits {
        ReadLimits {
            core_bytes: 8 << 20,
            connection_bytes: 2 << 20,
            unsent_bytes: 16 << 20,
            least_bytes: 128 << 10,
            round_work: 2048,
        }
    }
}

/// The most that an outcome of these domains takes, unless it is that of a scan.
pub(crate) fn outcome_bytes_max(domains: &DomainRegistry) -> u64 {
    let responses = domains.reaches().map(|reach| reach.response_bytes_max());
    (OUTCOME_HEADER_BYTES + padded(responses.fold(RESPONSE_BYTES_MAX, usize::max))) as u64
}

/// The same with scans (A18).
pub(crate) fn scan_outcome_bytes_max(domains: &DomainRegistry) -> u64 {
    if domains.reaches().any(Reach::has_scans) { SCAN_OUTCOME_BYTES } else { outcome_bytes_max(domains) }
}

/// The most that any event takes in the outcome stream beyond [`OUTCOME_BYTES_MAX`].
pub(crate) fn changes_bytes_max(domains: &DomainRegistry) -> u64 {
    let widths = domains.reaches().map(|reach| width_of(reach, reach.changed_bytes_max()));
    let widths = widths.chain(domains.reaches().any(Reach::has_scans).then_some(SCAN_WIDTH));
    changes_bytes(
        widths.fold(domains.entities_max(), usize::max),
        domains.state_bytes_max().max(ENTITY_STATE_BYTES_MAX),
    )
}

/// An event that reaches counts as one with so many entities (A9).
pub(crate) fn width_of(reach: &dyn Reach, changed_bytes: usize) -> usize {
    (changed_bytes + padded(reach.response_bytes_max()).saturating_sub(RESPONSE_BYTES_MAX))
        .div_ceil(ENTITY_STATE_BYTES_MAX)
}

/// No event names more entities than a wide one, so the others stand for bytes.
pub(crate) fn changes_bytes(width: usize, state_bytes: usize) -> u64 {
    Detail::states_bytes_max(width.min(WIDE_EVENT_ENTITIES_MAX), state_bytes).max(declared_bytes(width))
}

/// What the changes of an event that reaches take at most. Its declared bytes include the head of each change.
pub(crate) fn declared_bytes(width: usize) -> u64 {
    Detail::states_bytes_max(1, width * ENTITY_STATE_BYTES_MAX)
}

/// The outcome stream is appended to its log in chunks of about this many bytes; fewer where segments are small, or
/// when it falls idle.
pub(crate) const OUTCOME_CHUNK_BYTES: u64 = 1 << 20;

/// Bytes of a core's outcome stream that may wait to be durable. Answers do not wait for them, so without a bound a
/// slow disk would let them fill the memory.
pub(crate) const OUTCOMES_BACKLOG_BYTES: u64 = 64 << 20;

/// The most bytes that the outcome of one event takes.
pub(crate) const OUTCOME_BYTES_MAX: u64 = (OUTCOME_HEADER_BYTES + padded(RESPONSE_BYTES_MAX)) as u64;

/// The same of a scan.
pub(crate) const SCAN_OUTCOME_BYTES: u64 = (OUTCOME_HEADER_BYTES + LARGE_RESPONSE_BYTES_MAX) as u64;

/// A scan changes nothing, and counts as an event with so many entities for the sake of its response.
pub(crate) const SCAN_WIDTH: usize =
    (LARGE_RESPONSE_BYTES_MAX - RESPONSE_BYTES_MAX).div_ceil(ENTITY_STATE_BYTES_MAX);

/// The most that the outcomes of a transaction take with all their states: 2,049 outcomes and 8,192 changes.
pub(crate) const TRANSACTION_OUTCOME_BYTES_MAX: u64 = 2816 << 10;

/// The most that a record of a stripe, or of its outcomes, takes beside the events or outcomes: headers and padding.
pub(crate) const RECORD_OVERHEAD_BYTES: u64 =
    (RECORD_HEADER_BYTES + PUBLISHED_HEADER_BYTES + BLOCK_BYTES) as u64;

/// The most blocks that a slot takes of the Docket's log for each stripe it names: two copies of its accept record.
pub(crate) const SLOT_BLOCKS: u64 = 2;

/// Blocks kept back in each log beside what is counted: what one step appends before the room is measured again, and
/// empty records with the mark.
pub(crate) const SPARE_BLOCKS: u64 = 64;

/// An open chunk of outcomes that fills its blocks is appended after this long, in nanoseconds.
pub(crate) const OUTCOME_CHUNK_AGE_NS: u64 = 50_000_000;

/// One that does not waits for more outcomes, for at least this long and at most that long, in nanoseconds.
pub(crate) const OUTCOME_CHUNK_WAIT_NS: [u64; 2] = [250_000_000, 1_000_000_000];

/// A log that was silent this long writes one empty record with its mark (L5), in nanoseconds.
pub(crate) const IDLE_MARK_NS: u64 = 5_000_000;

/// A peer that was behind and is not connected any more is likely to be back within this time, in nanoseconds: it
/// starts again.
pub(crate) const CATCHING_UP_NS: u64 = 10_000_000_000;

/// While a peer is behind, a checkpoint is flagged only after so many times as many log bytes: `log.bytes_max` is at
/// least four times those.
pub(crate) const FLAG_PUT_OFF: u64 = 3;

/// So often at most that is doubled, one checkpoint after the other: the room of the log is the bound that counts.
pub(crate) const FLAG_DOUBLED_MAX: u32 = 20;

/// A flagged slot waits this long at most for the checkpoint before it, in nanoseconds (E18). The replica stays ready
/// meanwhile (R6).
pub(crate) const CHECKPOINT_AWAITED_NS: u64 = 5_000_000_000;

/// A core that refuses events for want of room says so to the control core this often at most, in nanoseconds: each
/// time a checkpoint is taken for it.
pub(crate) const SHORT_OF_ROOM_NS: u64 = 5_000_000_000;

/// The operator is told this often, in nanoseconds, while the disk has no space for another segment, or a shard none
/// for another key.
pub(crate) const FULL_AGAIN_NS: u64 = 60_000_000_000;

/// A connection that sent part of a frame and nothing more for this long is closed, in nanoseconds.
pub(crate) const PARTIAL_FRAME_NS: u64 = 10_000_000_000;

/// A connection that did not say `Hello` for this long is closed, in nanoseconds.
pub(crate) const HELLO_NS: u64 = 10_000_000_000;

/// What a client that asks the wrong replica, or more than its credit, is asked to wait, in microseconds.
pub(crate) const RETRY_AFTER_US: u32 = 2_000;

/// Events that a core takes from its clients before it has answered any, at least.
pub const INSIDE_EVENTS_MIN: u32 = 1024;

/// Keys that are written together, ahead of the next checkpoint: a record of 112 KiB.
pub const KEYS_TOGETHER: u64 = CHECKPOINT_STEP_KEYS;

/// Events for which a shard has had no place for this long, in nanoseconds, are told `busy`.
pub(crate) const PLACELESS_NS: u64 = 1_000_000_000;

/// What their clients are asked to wait, in microseconds: something is in the way that ends by itself at best.
pub(crate) const BUSY_RETRY_AFTER_US: u32 = 250_000;

/// Answer bytes that may wait for one slow reader before its connection is closed.
pub(crate) const UNSENT_BYTES_MAX: usize = 64 << 20;

/// The same for each of a core's connections, once twice as many wait on all of them together.
pub(crate) const CROWDED_UNSENT_BYTES_MAX: usize = 1 << 20;

/// While a core has too many unsent answers, a client that takes none for so many seconds gets its reads refused.
pub(crate) const UNREAD_SECONDS: u32 = 3;

/// After so many its connection is closed.
pub(crate) const UNREAD_SECONDS_MAX: u32 = 30;

/// A connection that has nothing to send keeps no larger buffer.
pub(crate) const IDLE_BUFFER_BYTES_MAX: usize = 16 << 10;

/// The same if it brings events, whose next answers come in a moment.
pub(crate) const EVENTS_BUFFER_BYTES_MAX: usize = 4 << 20;

/// A core runs at most so many queries before it looks at its sockets and its disk again (B29).
pub const QUERIES_WITHOUT_PAUSE_MAX: u32 = 32;

/// It begins no further one after so many nanoseconds.
pub(crate) const QUERIES_WITHOUT_PAUSE_NS: u64 = 100_000;

/// Bytes that may wait for one slow peer on one lane: two stripes of the largest kind. As many may be in the kernel's
/// hands.
pub(crate) const LINK_UNSENT_BYTES_MAX: usize = 9 << 20;

/// Connections from peers, on one core, that have proved nothing yet.
pub(crate) const LINKS_UNPROVED_MAX: usize = 64;

/// A handshake between replicas that is not over after this long is refused, in nanoseconds.
pub(crate) const LINK_HANDSHAKE_NS: u64 = 5_000_000_000;

/// A connection to a peer on which nothing was sent this long carries a sign of life, in nanoseconds.
pub(crate) const LINK_QUIET_NS: u64 = 500_000_000;

/// A connection to a peer on which nothing came this long is closed, in nanoseconds. A large frame counts when it is
/// there.
pub(crate) const LINK_SILENCE_NS: u64 = 5_000_000_000;

/// A refused peer has this long to read why, in nanoseconds.
pub(crate) const LINK_FAREWELL_NS: u64 = 1_000_000_000;

/// The pause before a peer is dialed again: at least, and, doubling, at most this, in nanoseconds.
pub(crate) const DIAL_PAUSE_NS_MIN: u64 = 50_000_000;
pub(crate) const DIAL_PAUSE_NS_MAX: u64 = 1_000_000_000;

/// A peer with an older program that runs is met again within this time (V15).
pub(crate) const OLDER_PEER_NS: u64 = 3 * DIAL_PAUSE_NS_MAX;

/// Redirects in a row, from core to core of one peer, before the lane is dialed anew.
pub(crate) const REDIRECTS_MAX: u32 = 4;

/// An operator is told the same reason again after this long, in nanoseconds, while it lasts.
pub(crate) const REFUSAL_AGAIN_NS: u64 = 60_000_000_000;

/// An operator is told of refusals of one peer this often at most, in nanoseconds.
pub(crate) const REFUSAL_PAUSE_NS: u64 = 1_000_000_000;

/// A stripe that a manifest names and that is not here is asked for after this long, in nanoseconds: its leader has
/// pushed it, and mostly it is on its way.
pub(crate) const STRIPE_PUSH_NS: u64 = 5_000_000;

/// Of what a peer says of its clock within this long, in nanoseconds, the latest counts: it was under way for the least
/// time (P13).
pub(crate) const CLOCK_PERIOD_NS: u64 = 1_000_000_000;

/// A stripe that was asked for and did not come is asked for again, of the next peer, after this long, in nanoseconds.
pub(crate) const STRIPE_ASK_AGAIN_NS: u64 = 40_000_000;

/// Stripes that one core has asked its peers for and that have not come: so many, with so many bytes, at most. What a
/// lane holds for a slow peer has room for them beside what is new.
pub(crate) const STRIPES_ASKED_MAX: usize = 64;
pub(crate) const STRIPES_ASKED_BYTES_MAX: u64 = 4 << 20;

/// Stripes of one shard that no chosen slot names and that a replica takes from its peers unasked. What it does not
/// take it asks for when a manifest names it.
pub(crate) const UNNAMED_STRIPES_MAX: usize = 64;

/// Copies that are missing for a stripe that has run here are asked for after this long, and again after as long, in
/// nanoseconds.
pub(crate) const COPIES_ASK_NS: u64 = 20_000_000;

/// Digests of slots published long ago that peers may wait for at once, of one shard.
pub(crate) const OLD_DIGESTS_WANTED_MAX: usize = 2048;

/// Replicas that have not reported their checkpoint are asked for it again after this long, in nanoseconds.
pub(crate) const CHECKPOINT_ASK_NS: u64 = 50_000_000;

/// A replica whose published slot stands still for this long below the checkpoint of a peer takes it over, in
/// nanoseconds. It may lack stripes or digests that nobody has any more.
pub(crate) const STANDING_STILL_NS: u64 = 10_000_000_000;

/// A control core that has not looked for this long was paused, in nanoseconds. Its links wake it more often.
pub(crate) const PAUSED_NS: u64 = 4 * LINK_QUIET_NS;

/// In place of [`STANDING_STILL_NS`] once a peer has said that a slot is gone from its log, in nanoseconds (E20).
pub(crate) const STRANDED_NS: u64 = 500_000_000;

/// One that could not take over a checkpoint tries again after so long, in nanoseconds, and after twice as long each
/// time that it cannot again: for lack of space as a rule.
pub(crate) const TAKE_OVER_AGAIN_NS: u64 = 2_000_000_000;

/// It is doubled so often at most.
pub(crate) const TAKE_OVER_DOUBLED_MAX: u32 = 5;

/// A record of a checkpoint that was asked for and did not come is asked for again after this long, in nanoseconds.
pub(crate) const PART_ASK_AGAIN_NS: u64 = 200_000_000;

/// A peer that asks for no record of a checkpoint for this long is sent it no more, and what only it needed is given
/// up, in nanoseconds.
pub(crate) const SENDING_IDLE_NS: u64 = 5_000_000_000;

/// How long a leader that stops waits for another replica to take over, in nanoseconds.
pub(crate) const HAND_OVER_NS: u64 = 1_000_000_000;

/// A replica that was told to take over is expected to be heard as the leader within so many election timeouts: one
/// passes before others stand for election in its place, and an election may fail.
pub(crate) const TAKEN_OVER_TIMEOUTS: u64 = 8;

/// How often an operator is told that stream time is ahead of the clocks, for the first time after so long.
pub(crate) const TIME_AHEAD_TOLD_NS: u64 = 60_000_000_000;

/// How long a start waits for all peers before it votes (N10): longer than a peer pauses between two dials.
pub const PEERS_WAIT_NS: u64 = 1_500_000_000;

/// How often an operator is told that no majority of clocks agrees.
pub(crate) const CLOCKS_APART_TOLD_NS: u64 = 60_000_000_000;

/// How often an operator is told that a peer's log does not reach back to what is missing here.
pub(crate) const CHECKPOINT_NEEDED_TOLD_NS: u64 = 60_000_000_000;

const _: () =
    assert!(CHECKPOINT_AWAITED_NS < STANDING_STILL_NS, "E18: a slot that waits causes no take-over");
const _: () = assert!(2 * STRIPES_ASKED_BYTES_MAX <= LINK_UNSENT_BYTES_MAX as u64, "asked for, and new");
const _: () =
    assert!(OLD_DIGESTS_WANTED_MAX <= PEER_COPIES_MAX, "one message answers all that one peer asked");
const _: () =
    assert!(STRIPE_HEADER_BYTES <= PUBLISHED_HEADER_BYTES, "one overhead serves both kinds of record");
const _: () = assert!(
    OUTCOME_CHUNK_BYTES + STRIPE_EVENTS_MAX as u64 * OUTCOME_BYTES_MAX + RECORD_OVERHEAD_BYTES
        <= PAYLOAD_BYTES_MAX as u64,
    "a chunk that lacks one byte, and then the outcomes of the largest stripe, fit a record"
);
const _: () = assert!(
    OUTCOME_CHUNK_BYTES + STRIPE_EVENTS_MAX as u64 * OUTCOME_BYTES_MAX + RECORD_OVERHEAD_BYTES
        <= PEER_PART_BYTES_MAX as u64,
    "the largest chunk of outcomes fits a message to a peer"
);
const _: () = assert!(
    RECORD_HEADER_BYTES + ACCEPT_HEADER_BYTES + 64 + 64 * 32 <= BLOCK_BYTES && SHARDS_MAX <= 64,
    "an accept record that names n stripes takes at most n blocks"
);
const _: () = assert!(
    LINK_UNSENT_BYTES_MAX >= 2 * (PEER_FRAME_HEADER_BYTES + PEER_PAYLOAD_BYTES_MAX),
    "while one message of the largest kind waits for a peer there is room for another"
);
const _: () = assert!(
    LINK_SILENCE_NS >= 4 * LINK_QUIET_NS,
    "a peer that is alive and has nothing to say is heard in time, even if it is held up"
);

/// So much fuel of modules takes a millisecond or more.
pub(crate) const NOTABLE_FUEL: u64 = 1_000_000;
