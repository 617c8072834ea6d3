//! From a line of the outcome stream to records (K20, K21). The same line always gives the same records.

use std::collections::HashMap;
use std::ops::Range;

use assize_domain::SourceReason;
use assize_setup::config::{KafkaOutput, OutcomeForm};
use assize_wire::source::SourceId;

use super::outcome::{InTransaction, Line, State};
use super::position::Place;
use crate::input::record::{partition_named, source_name};
use crate::{Bridge, Failure};

/// Records in one buffer.
#[derive(Default)]
pub(super) struct Piece {
    pub(super) text: String,
    pub(super) records: Vec<Record>,
    /// The position of the last line, and its time.
    pub(super) after: String,
    pub(super) time_ns: u64,
    pub(super) outcomes: u64,
    /// An event may have changed entities, and the replica has not kept how.
    pub(super) lacks_states: bool,
    /// While it ends within a transaction: what it was before the head, without the text and the records (O17).
    pub(super) before_head: Option<(Box<Piece>, usize, usize)>,
}

pub(super) struct Record {
    /// Its place in [`Bridge::output_topics`].
    pub(super) topic: usize,
    pub(super) key: Range<usize>,
    /// None is a tombstone.
    pub(super) value: Option<Range<usize>>,
    pub(super) place: Place,
}

/// Knows which topics there are.
pub(super) struct Output<'a> {
    bridge: &'a Bridge,
    out: &'a KafkaOutput,
    /// By domain: its topics for outcomes and for states.
    routes: Vec<(&'a str, usize, Option<usize>)>,
    /// The topic and the partition of each source that was met. None for a source that is not Kafka's.
    sources: HashMap<u64, Option<(String, u32)>>,
}

impl<'a> Output<'a> {
    pub(super) fn new(bridge: &'a Bridge, out: &'a KafkaOutput, domains: &'a [String]) -> Output<'a> {
        let topics = bridge.output_topics(domains);
        let find = |pattern: &str, domain: &str| {
            topics.iter().position(|topic| *topic == pattern.replace("{domain}", domain))
        };
        let routes = domains.iter().map(String::as_str).filter_map(|name| {
            Some((
                name,
                find(&out.outcomes, name)?,
                out.states.as_ref().and_then(|states| find(states, name)),
            ))
        });
        Output { bridge, out, routes: routes.collect(), sources: HashMap::new() }
    }

    /// Appends the outcome's record, then its states. Nothing for a duplicate, a refusal or a skip.
    pub(super) fn push(&mut self, text: &str, line: &Line<'_>, piece: &mut Piece) -> Result<(), Failure> {
        piece.note_part(line.transaction);
        line.position.clone_into(&mut piece.after);
        piece.time_ns = line.time_ns;
        let is_bad = line.domain.is_none() && line.reason == Some(SourceReason::Bad.number());
        if !matches!(line.status, "applied" | "rejected" | "fault") || line.domain.is_none() && !is_bad {
            return Ok(());
        }
        let id = line.number.and_then(|_| u64::from_str_radix(line.key.get(..16)?, 16).ok());
        if let Some(id) = id.filter(|id| !self.sources.contains_key(id)) {
            self.learn(id, line.slot)?;
        }
        let source = id.and_then(|id| self.sources[&id].as_ref()).zip(line.number);
        let source = source.map(|((topic, partition), number)| (topic.as_str(), *partition, number - 1));
        let domain = match (line.domain, source) {
            (Some(domain), _) => domain,
            (None, Some((topic, ..))) => self.domain_of(topic)?,
            (None, None) => return Ok(()),
        };
        let (outcomes, states) = self.route(domain)?;
        let key = piece.append(&[line.entity.as_ref().map_or(line.key, |entity| &entity.0)]);
        let from = piece.text.len();
        match self.out.form {
            OutcomeForm::Full if is_bad => {
                piece.text += &text.replacen(r#""status":"rejected""#, r#""status":"invalid""#, 1)
            }
            OutcomeForm::Full => piece.text += text,
            OutcomeForm::Compact => {
                compact(line, if is_bad { "invalid" } else { line.status }, source.is_none(), piece)
            }
        }
        if let Some((topic, partition, offset)) = source {
            piece.text.pop();
            let (mut one, mut other) = (itoa::Buffer::new(), itoa::Buffer::new());
            // The name of a topic needs no escaping.
            piece.append(&[r#","source":{"topic":""#, topic, r#"","partition":"#, one.format(partition)]);
            piece.append(&[r#","offset":"#, other.format(offset), "}}"]);
        }
        let place = |change| [line.slot, line.shard, line.index, change];
        piece.records.push(Record {
            topic: outcomes,
            key,
            value: Some(from..piece.text.len()),
            place: place(0),
        });
        piece.outcomes += 1;
        if states.is_some() {
            piece.lacks_states |= line.may_change() && line.changes.is_none();
            for (at, state) in (1..).zip(line.changes.iter().flatten()) {
                self.push_state(domain, state, (line.position, place(at)), piece)?;
            }
        }
        Ok(())
    }

    /// Appends a record for `states`.
    pub(super) fn push_state(
        &self,
        domain: &str,
        state: &State<'_>,
        (position, place): (&str, Place),
        piece: &mut Piece,
    ) -> Result<(), Failure> {
        let (Some(pattern), (_, Some(topic))) = (&self.out.states, self.route(domain)?) else {
            return Ok(());
        };
        // Two domains may name entities alike, and compaction would keep one of them.
        let key = match pattern.contains("{domain}") {
            true => piece.append(&[&state.entity.0]),
            false => piece.append(&[domain, "/", &state.entity.0]),
        };
        let json = state.state.map_or("null", |json| json.0);
        let value = state.state_bytes.map(|bytes| {
            piece.append(&[
                r#"{"position":""#,
                position,
                r#"","state":"#,
                json,
                r#","state_bytes":""#,
                bytes,
                "\"}",
            ])
        });
        piece.records.push(Record { topic, key, value, place });
        Ok(())
    }

    /// A new domain can go to topics that all domains share. For topics of its own the writer must begin again.
    fn route(&self, domain: &str) -> Result<(usize, Option<usize>), Failure> {
        let are_shared =
            || !self.out.states.iter().chain([&self.out.outcomes]).any(|topic| topic.contains("{domain}"));
        let route = self
            .routes
            .iter()
            .find(|(name, ..)| *name == domain)
            .or_else(|| self.routes.first().filter(|_| are_shared()));
        route
            .map(|(_, outcomes, states)| (*outcomes, *states))
            .ok_or_else(|| format!("the domain {domain} is new: the writer looks for its topics").into())
    }

    /// The log does not say which domain a bad record was meant for. That matters only if each has its own topic.
    fn domain_of(&self, topic: &str) -> Result<&'a str, Failure> {
        let input = self
            .bridge
            .config
            .inputs
            .iter()
            .find(|input| input.topic == topic)
            .map(|input| input.domain.as_str());
        let any =
            self.routes.first().filter(|_| !self.out.outcomes.contains("{domain}")).map(|(name, ..)| *name);
        any.or(input).ok_or_else(|| unknown_input(topic))
    }

    /// K31: another program may read a topic that this one's configuration lacks.
    fn learn(&mut self, id: u64, slot: u64) -> Result<(), Failure> {
        let configured = self.bridge.config.inputs.iter().find_map(|input| {
            Some((
                input.topic.clone(),
                id.wrapping_sub(SourceId::of(&source_name(&input.topic, 0)).0).try_into().ok()?,
            ))
        });
        let mut found = configured;
        if found.is_none() {
            for source in
                self.bridge.replicas.sources(slot)?.iter().filter(|source| SourceId::of(&source.name).0 == id)
            {
                found = partition_named(&source.name)
                    .transpose()
                    .map_err(unknown_input)?
                    .map(|(topic, at)| (topic.to_owned(), at));
            }
        }
        self.sources.insert(id, found);
        Ok(())
    }
}

fn unknown_input(topic: &str) -> Failure {
    format!("another assize-kafka reads {topic}: add that [[kafka.in]] to this one, and restart it").into()
}

/// Each fact once. The key of an event from Kafka only repeats its source.
fn compact(line: &Line<'_>, status: &str, with_key: bool, piece: &mut Piece) {
    piece.append(&[r#"{"position":""#, line.position, r#"","time":""#, line.time, "\""]);
    let (mut reason, has_bytes) =
        (itoa::Buffer::new(), line.response.is_none() && !line.response_bytes.is_empty());
    for (name, quote, value) in [
        ("key", "\"", Some(line.key).filter(|_| with_key)),
        ("domain", "\"", line.domain),
        ("kind", "\"", line.kind),
        ("by", "", line.by.map(|json| json.0)),
        ("status", "\"", Some(status)),
        ("reason", "", line.reason.map(|number| reason.format(number))),
        ("reason_text", "", line.reason_text.map(|json| json.0)),
        ("response", "", line.response.map(|json| json.0)),
        ("response_bytes", "\"", Some(line.response_bytes).filter(|_| has_bytes)),
    ] {
        if let Some(value) = value {
            piece.append(&[",\"", name, "\":", quote, value, quote]);
        }
    }
    if let Some(InTransaction { event: Some(event), of }) = line.transaction {
        let (mut one, mut other) = (itoa::Buffer::new(), itoa::Buffer::new());
        piece.append(&[r#","transaction":{"event":"#, one.format(event), r#","of":"#, other.format(of), "}"]);
    }
    piece.text.push('}');
}

impl Piece {
    /// The next outcome has this place in a transaction.
    fn note_part(&mut self, part: Option<InTransaction>) {
        match part {
            Some(InTransaction { event: None, .. }) => {
                let Piece { time_ns, outcomes, lacks_states, .. } = *self;
                let before =
                    Piece { after: self.after.clone(), time_ns, outcomes, lacks_states, ..Piece::default() };
                self.before_head = Some((Box::new(before), self.text.len(), self.records.len()));
            }
            Some(InTransaction { event: Some(event), of }) if event + 1 < of => {}
            _ => self.before_head = None,
        }
    }

    /// Whether it may be committed: it ends with no half of a transaction.
    pub(super) fn is_whole(&self) -> bool {
        self.before_head.is_none()
    }

    /// Drops the half of a transaction with which it ends.
    pub(super) fn make_whole(&mut self) {
        if let Some((before, text, records)) = self.before_head.take() {
            self.text.truncate(text);
            self.records.truncate(records);
            *self = Piece {
                text: std::mem::take(&mut self.text),
                records: std::mem::take(&mut self.records),
                ..*before
            };
        }
    }

    #[inline]
    pub(super) fn append(&mut self, parts: &[&str]) -> Range<usize> {
        let from = self.text.len();
        parts.iter().for_each(|part| self.text += part);
        from..self.text.len()
    }
}

/// The partition that Kafka's Java clients choose for a key, so that joins work: Austin Appleby's MurmurHash2.
pub(super) fn partition_of(key: &[u8], partitions: usize) -> usize {
    let mix = |word: u32| word.wrapping_mul(0x5bd1_e995);
    let (words, rest) = key.as_chunks::<4>();
    let words = words.iter().map(|word| mix(u32::from_le_bytes(*word)));
    let mut hash =
        words.fold(0x9747_b28c ^ key.len() as u32, |hash, word| mix(hash) ^ mix(word ^ word >> 24));
    if !rest.is_empty() {
        hash = mix(hash ^ rest.iter().rev().fold(0, |word, byte| word << 8 | u32::from(*byte)));
    }
    hash = mix(hash ^ hash >> 13);
    ((hash ^ hash >> 15) & 0x7fff_ffff) as usize % partitions
}

#[cfg(test)]
mod tests {
    use super::*;

    fn push(piece: &mut Piece, position: &str, part: Option<(Option<u16>, u16)>) {
        piece.note_part(part.map(|(event, of)| InTransaction { event, of }));
        piece.after = position.to_owned();
        piece.outcomes += 1;
        piece.append(&[position]);
    }

    /// What a connector with `states` makes of a rejected event with these further members. It connects to nothing.
    fn piece_of(form: &str, members: &str) -> Piece {
        let file = tempfile::NamedTempFile::new().unwrap();
        let config = format!(
            "listen.http = '127.0.0.1:2'\n[kafka]\nbrokers = ['127.0.0.1:1']\n\
             [kafka.out]\noutcomes = 'o'\nstates = 's'\npositions = 'p'\nform = '{form}'"
        );
        std::fs::write(&file, config).unwrap();
        let bridge =
            Bridge::new(file.path(), assize_client::bundled_domains()).unwrap_or_else(|why| panic!("{why}"));
        let text = [
            r#"{"position":"1.0.0","slot":1,"shard":0,"index":0,"time_ns":0,"time":"","key":"k","#,
            r#""domain":"inventory","status":"rejected","response":{"left":7},"response_bytes":"Bw==","#,
            members,
            "}",
        ]
        .concat();
        let mut piece = Piece::default();
        let domains = bridge.domains.own_names();
        let mut output = Output::new(&bridge, bridge.config.out.as_ref().unwrap(), &domains);
        assert!(output.push(&text, &serde_json::from_str(&text).unwrap(), &mut piece).is_ok());
        piece
    }

    #[test]
    fn u34_a_rejected_event_has_its_response_and_its_states_in_the_records() {
        let members = r#""reason":3,"changes":[{"entity":"note:1","state":5,"state_bytes":"BQ=="}]"#;
        for form in ["full", "compact"] {
            let piece = piece_of(form, members);
            let value = |at: usize| &piece.text[piece.records[at].value.clone().unwrap()];
            assert!(value(0).contains(r#""response":{"left":7}"#), "{}", value(0));
            assert_eq!(value(1), r#"{"position":"1.0.0","state":5,"state_bytes":"BQ=="}"#);
            assert!(!piece.lacks_states);
        }
    }

    #[test]
    fn u34_states_are_lacking_if_the_changes_of_a_rejection_were_not_kept() {
        assert!(piece_of("full", r#""reason":3"#).lacks_states);
        assert!(!piece_of("full", r#""reason":3,"changes":[]"#).lacks_states);
        assert!(!piece_of("full", r#""reason":65312"#).lacks_states, "another event has failed");
    }

    #[test]
    fn o17_no_piece_ends_within_a_transaction() {
        let mut piece = Piece::default();
        let parts = [
            None,
            Some((None, 2)),
            Some((Some(0), 2)),
            Some((Some(1), 2)),
            Some((None, 2)),
            Some((Some(0), 2)),
        ];
        for ((position, part), is_whole) in ["a", "b", "c", "d", "e", "f"]
            .into_iter()
            .zip(parts)
            .zip([true, false, false, true, false, false])
        {
            push(&mut piece, position, part);
            assert_eq!(piece.is_whole(), is_whole, "{position}");
        }
        piece.make_whole();
        assert_eq!(
            (&piece.text[..], &piece.after[..], piece.outcomes, piece.is_whole()),
            ("abcd", "d", 4, true)
        );
    }
}
