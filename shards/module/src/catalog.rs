//! The catalog: the domain whose entities hold a cluster's modules (Z6). So checkpoints, repairs, backups and the
//! archive keep modules as they keep anything else.
//!
//! An entity is created once and never changes. All lie in partition 0, and their ids have these bytes:
//!
//! | bytes | field |
//! |---|---|
//! | 0..4 | 0 |
//! | 4..8 | the number of a piece |
//! | 8..10, 10..12 | a version, and its domain |
//! | 15 | what it is: a [`Sort`] |
//!
//! An event has [`CREATE`] or [`REMOVE`], and the first of a row of ids. Then come their states, or their number.

use assize_domain::modules::CATALOG;
use assize_domain::{
    Domain, DomainId, ENTITY_STATE_BYTES_MAX, EVENT_ENTITIES_MAX, Entities, EntityId, Event, InvalidEvent,
    LogicVersion, Placement, Response, States, StreamTime, Verdict,
};
use assize_wire::Hash;

/// What an entity of the catalog is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sort {
    /// A [`Record`]. Whoever creates it has that version.
    Record = 1,
    /// It says that all pieces of its version are stored. Only such a version is ever loaded.
    Seal,
    Code,
    Description,
}

pub(crate) fn id(sort: Sort, logic: LogicVersion) -> EntityId {
    EntityId((sort as u128) << 120 | u128::from(logic.domain.0) << 80 | u128::from(logic.version) << 64)
}

/// The id so many pieces further.
pub(crate) fn behind(first: EntityId, pieces: usize) -> EntityId {
    EntityId(first.0.wrapping_add((pieces as u128) << 32))
}

/// What one version is made of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) code: Blob,
    pub(crate) description: Blob,
    /// The code of the next rules, while its migrations give the entries of an index (Z44).
    pub(crate) next_code: Option<Blob>,
    /// The version whose code `--back` takes, or 0.
    pub(crate) previous: u16,
}

/// Bytes in pieces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Blob {
    pub(crate) sort: Sort,
    /// The version that has stored them. Later ones with the same bytes name it, too.
    pub(crate) holder: LogicVersion,
    pub(crate) bytes: u32,
    pub(crate) hash: Hash,
}

impl Blob {
    pub(crate) fn first(&self) -> EntityId {
        id(self.sort, self.holder)
    }

    pub(crate) fn pieces(&self) -> usize {
        (self.bytes as usize).div_ceil(PIECE_BYTES)
    }
}

impl Record {
    pub(crate) fn blobs(&self) -> impl Iterator<Item = Blob> + use<> {
        [self.code, self.description].into_iter().chain(self.next_code)
    }

    /// `previous` (2 bytes), and for each blob its holder (2), its length (4) and its hash (32).
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut state = self.previous.to_le_bytes().to_vec();
        for blob in self.blobs() {
            state.extend(blob.holder.version.to_le_bytes());
            state.extend(blob.bytes.to_le_bytes());
            state.extend(blob.hash.0);
        }
        state
    }

    pub(crate) fn parse(domain: DomainId, mut state: &[u8]) -> Option<Record> {
        let previous = u16::from_le_bytes(take(&mut state)?);
        let mut blob = |sort: Sort| {
            let holder = LogicVersion { domain, version: u16::from_le_bytes(take(&mut state)?) };
            Some(Blob {
                sort,
                holder,
                bytes: u32::from_le_bytes(take(&mut state)?),
                hash: Hash(take(&mut state)?),
            })
        };
        Some(Record {
            code: blob(Sort::Code)?,
            description: blob(Sort::Description)?,
            next_code: blob(Sort::Code),
            previous,
        })
    }
}

fn take<const BYTES: usize>(bytes: &mut &[u8]) -> Option<[u8; BYTES]> {
    bytes.split_off(..BYTES)?.try_into().ok()
}

/// The events that store bytes from this id on, with so many pieces in each.
pub(crate) fn creating(first: EntityId, bytes: &[u8], together: usize) -> impl Iterator<Item = Vec<u8>> {
    let rows = bytes.chunks(together * PIECE_BYTES).enumerate();
    rows.map(move |(row, bytes)| event(CREATE, behind(first, row * together), bytes))
}

/// The events that remove so many pieces.
pub(crate) fn removing(first: EntityId, pieces: usize, together: usize) -> impl Iterator<Item = Vec<u8>> {
    (0..pieces)
        .step_by(together)
        .map(move |from| event(REMOVE, behind(first, from), &[together.min(pieces - from) as u8]))
}

fn event(what: u8, first: EntityId, rest: &[u8]) -> Vec<u8> {
    [&[what][..], &first.0.to_le_bytes(), rest].concat()
}

/// An event, as it is read.
struct Row<'a> {
    first: EntityId,
    count: usize,
    /// None for a removal.
    states: Option<&'a [u8]>,
}

impl Row<'_> {
    fn parse(mut payload: &[u8]) -> Option<Row<'_>> {
        let [what] = take(&mut payload)?;
        let first = EntityId(u128::from_le_bytes(take(&mut payload)?));
        let row = match (what, payload) {
            (CREATE, states) => {
                Row { first, count: states.len().div_ceil(PIECE_BYTES), states: Some(states) }
            }
            (REMOVE, [count]) => Row { first, count: (*count).into(), states: None },
            _ => return None,
        };
        (1..=EVENT_ENTITIES_MAX).contains(&row.count).then_some(row)
    }
}

/// The domain. Admission takes its events only from the leader's own publisher.
pub(crate) struct Catalog;

impl Domain for Catalog {
    fn id(&self) -> DomainId {
        CATALOG.domain
    }

    fn name(&self) -> &'static str {
        NAME
    }

    fn version(&self) -> u16 {
        CATALOG.version
    }

    fn state_bytes_max(&self) -> usize {
        PIECE_BYTES
    }

    fn placement(&self, _: u8) -> Placement {
        Placement::Number { shift: 0 }
    }

    fn entities(&self, event: &Event<'_>, entities: &mut Entities) -> Result<(), InvalidEvent> {
        let row = Row::parse(event.payload()).ok_or(InvalidEvent { reason: MALFORMED })?;
        (0..row.count).for_each(|piece| entities.push(behind(row.first, piece)));
        Ok(())
    }

    /// A seal returns its version and its domain, so that each replica can load it before the switch.
    fn evaluate(
        &self,
        event: &Event<'_>,
        _: StreamTime,
        states: &mut States<'_>,
        response: &mut Response,
    ) -> Verdict {
        let row = Row::parse(event.payload()).expect("its entities were read from these bytes");
        let Some(new) = row.states else {
            (0..row.count).for_each(|at| states.remove(at));
            return Verdict::Applied;
        };
        for (at, state) in new.chunks(PIECE_BYTES).enumerate() {
            if states.get(at).is_some() {
                return Verdict::Rejected(EXISTS);
            }
            states.set(at, state);
        }
        if row.first.0 >> 120 == Sort::Seal as u128 {
            response.extend_from_slice(&row.first.0.to_le_bytes()[8..12]);
        }
        Verdict::Applied
    }

    fn reason(&self, reason: u16) -> Option<&'static str> {
        match reason {
            MALFORMED => Some("malformed"),
            EXISTS => Some("exists"),
            _ => None,
        }
    }
}

pub(crate) const NAME: &str = "modules";
pub(crate) const PIECE_BYTES: usize = ENTITY_STATE_BYTES_MAX;
pub(crate) const EVENT_HEAD_BYTES: usize = 1 + size_of::<EntityId>();

const CREATE: u8 = 1;
const REMOVE: u8 = 2;

const MALFORMED: u16 = 1;
const EXISTS: u16 = 2;
