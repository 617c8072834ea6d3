//! Encodes the events of a file, and remembers the latest rows of a table. A shop sells the same few quantities of the
//! same items again and again, so most rows cost one look-up.

use std::collections::HashMap;

use assize_domain::{DomainId, DomainRegistry};

use super::given::GivenEvent;
use super::run_keys::Place;
use super::spellings::Mentions;

/// An event of a file in its bytes, with what the file says of it.
#[derive(Debug)]
pub struct EncodedEvent<'a> {
    /// Where it stands, and its key.
    pub place: Place<'a>,
    /// As [`GivenEvent::deadline_ns`].
    pub deadline_ns: Option<u64>,
    /// What is expected to become of it, and for which reason.
    pub expect: (Option<&'a str>, Option<u16>),
    /// Its domain, the version of its layout, and its bytes. None if this program cannot encode it.
    pub payload: Option<(DomainId, u16, &'a [u8])>,
    /// What it names, as [`Mentions::joined`] writes it.
    pub entities: &'a str,
    /// The lines of the rows that it was gathered from.
    pub lines: &'a [u64],
    /// The event itself, unless an equal one has come up lately.
    pub unseen: Option<&'a GivenEvent>,
}

/// For any number of passes over one file.
pub struct Encoder<'a> {
    domains: &'a DomainRegistry,
    mentions: Mentions<'a>,
    /// By the hash of the cells that make an event.
    known: HashMap<u64, Entry, ahash::RandomState>,
    /// The cells, the payload and the entities of each entry. Side by side they cost one miss of the cache.
    bytes: Vec<u8>,
}

/// Where in the encoder's bytes an event lies.
#[derive(Clone, Copy)]
pub(super) struct Entry {
    layout: Option<(DomainId, u16)>,
    /// Where its three parts begin, and where the last ends.
    bounds: [u32; 4],
}

impl<'a> Encoder<'a> {
    /// For events of these domains.
    #[must_use]
    pub fn new(domains: &'a DomainRegistry) -> Encoder<'a> {
        Encoder { domains, mentions: Mentions::new(domains), known: HashMap::default(), bytes: Vec::new() }
    }

    /// The entry of a row with these cells.
    pub(super) fn find(&self, cells: &[u8]) -> Option<Entry> {
        self.known
            .get(&self.known.hasher().hash_one(cells))
            .copied()
            .filter(|entry| self.part(entry, 0) == cells)
    }

    /// An event of which only the place and the expectation are up to date, with the bytes that were found for it.
    pub(super) fn recall<'e>(&'e self, event: &'e GivenEvent, entry: Entry) -> EncodedEvent<'e> {
        EncodedEvent {
            place: event.into(),
            deadline_ns: event.deadline_ns,
            expect: (event.expect.as_deref(), event.reason),
            payload: entry.layout.map(|(domain, version)| (domain, version, self.part(&entry, 1))),
            entities: str::from_utf8(self.part(&entry, 2)).expect("a text was put there"),
            lines: &[],
            unseen: None,
        }
    }

    /// Encodes an event, and remembers it if it is a row with these cells.
    pub(super) fn encode<'e>(&'e mut self, event: &'e GivenEvent, cells: Option<&[u8]>) -> EncodedEvent<'e> {
        if self.bytes.len() > BYTES_MAX || self.known.len() == ENTRIES_MAX || cells.is_none() {
            self.known.clear();
            self.bytes.clear();
        }
        let encoded = event.encode_any(self.domains);
        let (payload, entities) =
            (encoded.as_ref().map_or(&[][..], |(_, payload)| &payload.bytes), self.mentions.joined(event));
        let bounds = [&[], cells.unwrap_or_default(), payload, entities.as_bytes()].map(|part| {
            self.bytes.extend_from_slice(part);
            self.bytes.len() as u32
        });
        let entry = Entry { layout: encoded.map(|(domain, payload)| (domain, payload.version)), bounds };
        if let Some(cells) = cells {
            self.known.insert(self.known.hasher().hash_one(cells), entry);
        }
        EncodedEvent { unseen: Some(event), ..self.recall(event, entry) }
    }

    fn part(&self, entry: &Entry, at: usize) -> &[u8] {
        &self.bytes[entry.bounds[at] as usize..entry.bounds[at + 1] as usize]
    }
}

const BYTES_MAX: usize = 16 << 20;

/// What a table of 2^17 places holds without growing.
const ENTRIES_MAX: usize = 7 << 14;

#[cfg(test)]
mod tests {
    use super::super::{EventFile, RowEvent, TableFlags};
    use super::*;

    #[test]
    fn only_a_row_with_equal_cells_is_remembered_and_it_keeps_its_own_key() {
        let text = "item,quantity,key\nsku:1:a,11,k1\nsku:1:a1,1,k2\nsku:1:a,1,k3\nsku:1:a,11,k4\n";
        let each_row = Some(RowEvent { domain: "inventory".to_owned(), event: "count".to_owned() });
        let file =
            EventFile::of("f", text.into(), &TableFlags { each_row, ..TableFlags::default() }).unwrap();
        let domains = assize_client::bundled_domains();
        let (mut encoder, mut reader) = (Encoder::new(&domains), file.reader().unwrap());
        for (event, is_unseen) in file.events().map(Result::unwrap).zip([true, true, true, false]) {
            let read = reader.read_encoded(&mut encoder).unwrap().unwrap();
            let (domain, payload) = event.encode(&domains).unwrap();
            assert_eq!(
                (read.payload, read.place),
                (Some((domain, payload.version, &payload.bytes[..])), Place::from(&event))
            );
            assert_eq!(read.unseen.is_some(), is_unseen);
        }
    }
}
