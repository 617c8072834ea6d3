//! Every bound of the byte layouts, each relation between them checked at compile time.

/// Shards that a cluster may have: a stripe's homes are a mask of 64 bits.
pub const SHARDS_MAX: usize = 64;

/// Domains of a cluster, and control events of one manifest.
pub const DOMAINS_MAX: usize = 8;

/// Voting replicas of a cluster. Released messages and superblocks have room for so many, so it never changes.
pub const REPLICAS_MAX: usize = 5;

/// Voters and learners of a cluster.
pub const MEMBERS_MAX: usize = 9;

/// Lists that a cluster may go through: a ballot has 24 bits for the number (M2).
pub const LISTS_MAX: u32 = (1 << 24) - 1;

/// Bytes of a member's host, as of any DNS name.
pub const HOST_BYTES_MAX: usize = 253;

/// Bytes of a list. Its accept record is one block.
pub const LIST_BYTES_MAX: usize = 3 << 10;

/// Entities that one event may touch (X6).
pub const EVENT_ENTITIES_MAX: usize = 16;

/// The same in a domain that asks for more (D7).
pub const WIDE_EVENT_ENTITIES_MAX: usize = 64;

/// Payload bytes of one event, before padding.
pub const EVENT_PAYLOAD_BYTES_MAX: usize = 4096;

/// Events in one stripe, and in one request.
pub const STRIPE_EVENTS_MAX: usize = 8190;

/// Events of one transaction, beside its head (O9).
pub const TRANSACTION_EVENTS_MAX: usize = 2048;

/// Uses of entities by one transaction: an entity counts once for each event that names it.
pub const TRANSACTION_USES_MAX: usize = 8192;

/// Bytes of one transaction, headers and padding included.
pub const TRANSACTION_BYTES_MAX: usize = 1 << 20;

/// Bytes of one stripe, header included.
pub const STRIPE_BYTES_MAX: usize = 4 << 20;

/// Response bytes that a domain may return for one event.
pub const RESPONSE_BYTES_MAX: usize = 256;

/// A response up to this size is kept in the Warden's entry; a longer one is found in the outcome stream (W2).
pub const RESPONSE_INLINE_BYTES_MAX: usize = 16;

/// State bytes of one entity.
pub const ENTITY_STATE_BYTES_MAX: usize = 128;

/// The same in a domain that asks for more (D7). A record then has four cache lines, and a length still fits a byte.
pub const WIDE_STATE_BYTES_MAX: usize = 232;

/// Entities in one read request.
pub const READ_ENTITIES_MAX: usize = 8190;

/// Payload bytes of one client frame.
pub const FRAME_PAYLOAD_BYTES_MAX: usize = 4 << 20;

/// Payload bytes of one frame between replicas: the largest stripe, and what is said of it.
pub const PEER_PAYLOAD_BYTES_MAX: usize = (4 << 20) + 256;

/// Payload bytes of a frame between replicas that have not proved themselves to each other, and of any short one.
pub const PEER_HANDSHAKE_BYTES_MAX: usize = 640;

/// Bytes of the text that names the domains in a handshake, cut there.
pub const PEER_DOMAINS_BYTES_MAX: usize = 256;

/// Bytes of the sentence with which a replica refuses another.
pub const PEER_REFUSED_TEXT_BYTES_MAX: usize = 384;

/// Versions of domains' logic that a replica tells of in a handshake.
pub const PEER_LOGIC_MAX: usize = 32;

/// Slots that one message of the Docket holds.
pub const PEER_SLOTS_MAX: usize = 512;

/// Bytes of one record of a checkpoint in a message.
pub const PEER_PART_BYTES_MAX: usize = STRIPE_BYTES_MAX - 48;

/// Digests in one message of copies.
pub const PEER_COPIES_MAX: usize = 4096;

/// Bytes of one event's outcome and of the entities that it changed, as digests cover them.
pub const EVENT_PIECE_BYTES_MAX: usize =
    48 + padded(RESPONSE_BYTES_MAX) + 1 + WIDE_EVENT_ENTITIES_MAX * (20 + WIDE_STATE_BYTES_MAX);

/// Every header and every padded body is a multiple of this, so that what follows can be read in place.
pub const ALIGN_BYTES: usize = 16;

/// `bytes` rounded up to [`ALIGN_BYTES`].
#[must_use]
pub const fn padded(bytes: usize) -> usize {
    (bytes + ALIGN_BYTES - 1) & !(ALIGN_BYTES - 1)
}

/// Appends `bytes`, and zeros up to a multiple of [`ALIGN_BYTES`].
#[inline(always)]
pub(crate) fn append_padded(bytes: &[u8], out: &mut alloc::vec::Vec<u8>) {
    match bytes.len() {
        0 => {}
        // The usual response is copied without a call.
        ALIGN_BYTES => out.extend_from_slice(&bytes[..ALIGN_BYTES]),
        length => {
            let end = out.len() + padded(length);
            out.extend_from_slice(bytes);
            if out.len() < end {
                out.extend_from_slice(&[0; ALIGN_BYTES]);
                out.truncate(end);
            }
        }
    }
}

const _: () = assert!(SHARDS_MAX <= 64, "the home mask of a stripe is a u64");
const _: () = assert!(STRIPE_EVENTS_MAX < 1 << 13, "the Warden's entry keeps an event's index in 13 bits");
const _: () = assert!(
    RESPONSE_INLINE_BYTES_MAX < 31,
    "the Warden's entry keeps a response's length in 5 bits, 31 meaning: in the outcome stream"
);
const _: () =
    assert!(STRIPE_BYTES_MAX >= 64 + 32 + EVENT_PAYLOAD_BYTES_MAX, "the largest event must fit a stripe");
const _: () = assert!(
    READ_ENTITIES_MAX * (16 + padded(WIDE_STATE_BYTES_MAX)) + 32 <= FRAME_PAYLOAD_BYTES_MAX,
    "the answer to the largest read must fit a frame"
);
const _: () = assert!(
    STRIPE_EVENTS_MAX * (32 + padded(RESPONSE_BYTES_MAX)) + 16 <= FRAME_PAYLOAD_BYTES_MAX,
    "the answer to the largest request must fit a frame"
);
const _: () = assert!(
    256 + padded(STRIPE_BYTES_MAX) <= PEER_PAYLOAD_BYTES_MAX,
    "the largest stripe and what is said of it fit a frame between replicas"
);
const _: () = assert!(
    16 + padded(PEER_REFUSED_TEXT_BYTES_MAX) <= PEER_HANDSHAKE_BYTES_MAX,
    "a refusal fits a frame before anything is proved"
);

/// A restored cluster skips at least so many slots. No other history has such a run of slots without outcomes.
pub const RESTORE_GAP_SLOTS_MIN: u64 = 1 << 24;
