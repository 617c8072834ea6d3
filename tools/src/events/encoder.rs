//! Encodes the events of a file, and remembers the latest rows of a table. A shop sells the same few quantities of the
//! same items again and again, so most rows cost one look-up.

use std::collections::HashMap;

use assize_domain::{DomainId, DomainRegistry, Payload};

use super::given::GivenEvent;
use super::run_keys::Place;
use super::spellings::Mentions;

/// An event as this program would submit it.
#[derive(Debug)]
pub struct Encoded {
    /// Its domain and its bytes, or what is wrong with it.
    pub bytes: Result<(DomainId, Payload), String>,
    /// What it names, as [`Mentions::joined`] writes it.
    pub entities: String,
}

/// An event of a file in its bytes, with what the file says of it.
#[derive(Debug)]
pub struct EncodedEvent<'a> {
    /// Where it stands, and its key.
    pub place: Place<'a>,
    /// As [`GivenEvent::deadline_ns`].
    pub deadline_ns: Option<u64>,
    /// What is expected to become of it, and for which reason.
    pub expect: (Option<&'a str>, Option<u16>),
    /// Its bytes.
    pub encoded: &'a Encoded,
    /// The event itself, unless an equal one has come up lately.
    pub unseen: Option<&'a GivenEvent>,
}

/// For any number of passes over one file.
pub struct Encoder<'a> {
    domains: &'a DomainRegistry,
    mentions: Mentions<'a>,
    /// By the cells that make an event.
    places: HashMap<Box<[u8]>, usize, ahash::RandomState>,
    known: Vec<Encoded>,
    /// About what both hold.
    bytes: usize,
}

impl<'a> Encoder<'a> {
    /// For events of these domains.
    #[must_use]
    pub fn new(domains: &'a DomainRegistry) -> Encoder<'a> {
        Encoder {
            domains,
            mentions: Mentions::new(domains),
            places: HashMap::default(),
            known: Vec::new(),
            bytes: 0,
        }
    }

    /// Where a row with these cells is remembered.
    pub(super) fn find(&self, cells: &[u8]) -> Option<usize> {
        self.places.get(cells).copied()
    }

    /// An event of which only the place and the expectation are up to date, with the bytes that were found for it.
    pub(super) fn recall<'e>(&'e self, event: &'e GivenEvent, found: usize) -> EncodedEvent<'e> {
        let expect = (event.expect.as_deref(), event.reason);
        EncodedEvent {
            place: event.into(),
            deadline_ns: event.deadline_ns,
            expect,
            encoded: &self.known[found],
            unseen: None,
        }
    }

    /// Encodes an event, and remembers it if it is a row with these cells.
    pub(super) fn encode<'e>(&'e mut self, event: &'e GivenEvent, cells: Option<&[u8]>) -> EncodedEvent<'e> {
        if self.bytes > BYTES_MAX || cells.is_none() {
            self.places.clear();
            self.known.clear();
            self.bytes = 0;
        }
        self.places.extend(cells.map(|cells| (cells.into(), self.known.len())));
        self.bytes += 3 * cells.map_or(0, <[u8]>::len) + ENTRY_BYTES;
        self.known.push(Encoded { bytes: event.encode(self.domains), entities: self.mentions.joined(event) });
        EncodedEvent { unseen: Some(event), ..self.recall(event, self.known.len() - 1) }
    }
}

const ENTRY_BYTES: usize = 192;
const BYTES_MAX: usize = 24 << 20;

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
            assert_eq!((&read.encoded.bytes, read.place), (&event.encode(&domains), Place::from(&event)));
            assert_eq!(read.unseen.is_some(), is_unseen);
        }
    }
}
