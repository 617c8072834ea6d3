//! Keys for events that have none. They follow from the name of a run and from the event's line: whoever sends a file
//! again under the same name sends the same events again, and each takes effect once.
//!
//! Events that depend on each other travel in one request only if one shard owns their keys. So the name of a drawn run
//! may hold the cluster's routing. Its keys are `NAME/#1`, `NAME/#2` and so on, and each block of events takes the next
//! ones that one shard owns. Blocks go round the shards, so every key that is hashed gets used. The name and the file
//! alone decide the keys: a run goes on with the same ones by the wire protocol, by HTTP, or after a restore.

use std::collections::VecDeque;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use assize_wire::EventKey;
use assize_wire::limits::SHARDS_MAX;
use assize_wire::routing::Routing;

use super::given::{GivenEvent, Group};

/// A run: once through a file, however often that takes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Run {
    name: String,
    /// Nobody else knows the name yet.
    drawn: bool,
    /// If the name holds a routing: that, and the shard of the first block.
    routed: Option<(Routing, u64)>,
}

impl Run {
    /// The run of this name, which is any text but the empty one.
    ///
    /// # Errors
    /// What is accepted.
    pub fn named(name: &str) -> Result<Run, String> {
        match name.trim().is_empty() {
            true => Err("expected any text but an empty one".to_owned()),
            false => Ok(Run { name: name.to_owned(), drawn: false, routed: routing_in(name) }),
        }
    }

    /// A run that nobody else has. Its name ends with when it began, which [`Run::age`] reads.
    ///
    /// # Errors
    /// The system's random numbers are not to be had.
    pub fn begun(now: SystemTime) -> Result<Run, getrandom::Error> {
        Run::begun_for(now, Routing { seed: 0, shards: 1 })
    }

    /// The same, with keys that keep the events of a block together in a cluster with this routing.
    ///
    /// # Errors
    /// As [`Run::begun`].
    pub fn begun_for(now: SystemTime, Routing { seed, shards }: Routing) -> Result<Run, getrandom::Error> {
        let seconds = now.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        let routing = if shards > 1 { format!("{seed:016x}{shards:02x}") } else { String::new() };
        let name = format!("run-{:016x}{routing}-{seconds}", getrandom::u64()?);
        Ok(Run { routed: routing_in(&name), name, drawn: true })
    }

    /// Whether its name was drawn, so that nothing was sent under it before.
    #[must_use]
    pub fn is_drawn(&self) -> bool {
        self.drawn
    }

    /// The command that goes on with it, after this one, which did not name it.
    pub fn goes_on_with(&self, command: impl Iterator<Item = String>) -> String {
        command.chain(["--run".to_owned(), self.name.clone()]).map(quoted).collect::<Vec<_>>().join(" ")
    }

    /// Its name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// How long ago it began, if its name says so.
    #[must_use]
    pub fn age(&self, now: SystemTime) -> Option<Duration> {
        let (drawn, seconds) = self.name.strip_prefix("run-")?.split_once('-')?;
        let began = UNIX_EPOCH.checked_add(Duration::from_secs(seconds.parse().ok()?))?;
        (drawn.len() == 16 || self.routed.is_some()).then(|| now.duration_since(began).unwrap_or_default())
    }

    /// Whether its keys follow the cluster's routing, and not the lines of the file.
    #[must_use]
    pub fn is_routed(&self) -> bool {
        self.routed.is_some()
    }

    /// The key whose text `out` has from `begin`. A routed run appends the first number that brings it to the shard of
    /// the block.
    fn key_in_block(&self, block: u64, begin: usize, out: &mut String) -> EventKey {
        let Some((routing, first)) = self.routed else { return EventKey::of_text(&out[begin..]) };
        let (stem, shard) = (out.len(), (first + block) % u64::from(routing.shards));
        let mut keys = (1..).map(|number: u64| {
            out.truncate(stem);
            push_number(out, "#", number);
            EventKey::of_text(&out[begin..])
        });
        keys.find(|key| u64::from(routing.shard_of_key(*key).0) == shard).expect("every shard owns keys")
    }

    /// The keys for one pass over a file.
    #[must_use]
    pub fn keys(&self) -> Keys<'_> {
        let shards = self.routed.map_or(0, |(routing, _)| routing.shards);
        Keys { run: self, events: 0, hashed: 0, spare: vec![VecDeque::new(); shards.into()] }
    }
}

/// What an event's key follows from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place<'a> {
    /// The line on which it begins.
    pub line: u64,
    /// How many events begin there before it.
    pub before_on_line: u64,
    /// Its own key.
    pub key: Option<&'a str>,
    /// What it is gathered by.
    pub group: Option<&'a Group>,
}

impl<'a> From<&'a GivenEvent> for Place<'a> {
    fn from(event: &'a GivenEvent) -> Place<'a> {
        Place {
            line: event.line,
            before_on_line: event.before_on_line,
            key: event.key.as_deref(),
            group: event.group.as_ref(),
        }
    }
}

/// Gives each event of a file its key. It must be asked for all of them, in their order.
#[derive(Debug)]
pub struct Keys<'a> {
    run: &'a Run,
    events: u64,
    /// Of a routed run: how many keys were hashed, and by shard those that no event has yet.
    hashed: u64,
    spare: Vec<VecDeque<(u64, EventKey)>>,
}

impl Keys<'_> {
    /// The text of the next event's key: its own, or the one of its place.
    pub fn next(&mut self, event: &GivenEvent) -> String {
        let mut text = String::new();
        self.write_next(event.into(), &mut text);
        text
    }

    /// Appends that text, and returns the key.
    pub fn write_next(&mut self, event: Place<'_>, out: &mut String) -> EventKey {
        let (begin, block) = (out.len(), self.events / BLOCK_EVENTS);
        self.events += 1;
        if let Some(key) = event.key {
            out.push_str(key);
            return assize_api::hashed_key(key).map_or_else(|| EventKey::of_text(key), EventKey);
        }
        out.push_str(&self.run.name);
        if let Some(group) = event.group {
            out.extend(["/", &group.name]);
            return self.run.key_in_block(block, begin, out);
        }
        let Some((routing, first)) = self.run.routed else {
            push_number(out, "/", event.line);
            if event.before_on_line > 0 {
                push_number(out, ".", event.before_on_line);
            }
            return EventKey::of_text(&out[begin..]);
        };
        let shard = ((first + block) % u64::from(routing.shards)) as usize;
        loop {
            if let Some((number, key)) = self.spare[shard].pop_front() {
                push_number(out, "/#", number);
                return key;
            }
            self.hashed += 1;
            push_number(out, "/#", self.hashed);
            let key = EventKey::of_text(&out[begin..]);
            self.spare[usize::from(routing.shard_of_key(key).0)].push_back((self.hashed, key));
            out.truncate(begin + self.run.name.len());
        }
    }
}

fn push_number(out: &mut String, before: &str, number: u64) {
    out.push_str(before);
    out.push_str(itoa::Buffer::new().format(number));
}

/// The routing in a name that [`Run::begun_for`] drew, and the shard of the first block.
fn routing_in(name: &str) -> Option<(Routing, u64)> {
    let (digits, seconds) = name.strip_prefix("run-")?.split_once('-')?;
    if digits.len() != 34
        || !digits.bytes().all(|digit| digit.is_ascii_hexdigit())
        || seconds.parse::<u64>().is_err()
    {
        return None;
    }
    let number = |digits: &str| u64::from_str_radix(digits, 16).ok();
    let shards = number(&digits[32..]).filter(|shards| (2..=SHARDS_MAX as u64).contains(shards))?;
    Some((Routing { seed: number(&digits[16..32])?, shards: shards as u16 }, number(&digits[..16])? % shards))
}

/// The events in a row whose keys one shard owns, in a routed run. The keys depend on it, so it never changes.
pub const BLOCK_EVENTS: u64 = 4096;

/// A word as a shell takes it.
pub(super) fn quoted(word: String) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_./:,=@%+".contains(c);
    match !word.is_empty() && word.chars().all(plain) {
        true => word,
        false => format!("'{}'", word.replace('\'', "'\\''")),
    }
}

#[cfg(test)]
mod tests {
    use super::super::{EventFile, TableFlags};
    use super::*;

    /// KeysFollow.
    #[test]
    fn an_event_without_a_key_has_the_same_one_whenever_its_run_is_sent() {
        let text = "[{\"domain\": 1, \"event\": 1}, {\"domain\": 1, \"event\": 1}]\n\
            {\"domain\": 1, \"event\": 1, \"key\": \"mine\"}\n{\"domain\": 1, \"event\": 1}";
        let file = EventFile::of("f", text.into(), &TableFlags::default()).expect("text");
        let keys = |run: &Run| -> Vec<String> {
            let mut keys = run.keys();
            file.events().map(|event| keys.next(&event.expect("an event"))).collect()
        };
        assert_eq!(
            keys(&Run::named("monday").expect("a name")),
            ["monday/1", "monday/1.1", "mine", "monday/3"]
        );
        let now = UNIX_EPOCH + Duration::from_secs(1_795_786_486);
        let begun = Run::begun(now).expect("random numbers");
        assert_eq!(keys(&begun), keys(&Run::named(begun.name()).expect("a name")));
        assert_ne!(keys(&begun), keys(&Run::begun(now).expect("random numbers")));
    }

    /// KeysFollow. A run that goes on must find the keys that it had, so they are pinned.
    #[test]
    fn a_block_of_a_routed_run_has_keys_of_one_shard_and_older_names_keep_theirs() {
        let file = EventFile::of(
            "f",
            "{\"domain\": 1, \"event\": 1}\n".repeat(12_287).into(),
            &TableFlags::default(),
        );
        let events: Vec<GivenEvent> = file.unwrap().events().map(Result::unwrap).collect();
        let routing = Routing { seed: 7, shards: 3 };
        let run = Run::begun_for(UNIX_EPOCH, routing).unwrap();
        let again = Run::named(run.name()).unwrap();
        let all = |run: &Run| {
            events.iter().scan(run.keys(), |keys, event| Some(keys.next(event))).collect::<Vec<_>>()
        };
        let mut shards: Vec<u16> =
            all(&again).iter().map(|key| routing.shard_of_key(EventKey::of_text(key)).0).collect();
        shards.dedup();
        shards.sort_unstable();
        assert_eq!((shards, again.age(UNIX_EPOCH)), (vec![0, 1, 2], Some(Duration::ZERO)));
        assert_eq!(all(&run).into_iter().collect::<std::collections::BTreeSet<_>>().len(), events.len());
        let ends =
            |name: &str| [0, 1, 2, 5000].map(|at| all(&Run::named(name).unwrap())[at].replace(name, ""));
        assert_eq!(ends("run-0123456789abcdef-1795786486"), ["/1", "/2", "/3", "/5001"]);
        assert_eq!(
            ends("run-0123456789abcdef000000000000000703-1795786486"),
            ["/#2", "/#3", "/#5", "/#2719"]
        );
    }

    #[test]
    fn a_drawn_name_says_when_the_run_began() {
        let now = UNIX_EPOCH + Duration::from_secs(1_795_786_486);
        let run = Run::begun(now).expect("random numbers");
        assert_eq!(run.age(now + Duration::from_secs(90)), Some(Duration::from_secs(90)));
        for other in ["monday", "run-5", "run-7-5", "run-0123456789abcdef-x"] {
            assert_eq!(Run::named(other).expect("a name").age(now), None, "{other}");
        }
        assert!(Run::named(" ").is_err());
    }

    #[test]
    fn the_command_that_goes_on_is_one_that_a_shell_takes() {
        let command = ["assizectl", "submit", "John's list.csv"].map(str::to_owned);
        let said = Run::named("monday").expect("a name").goes_on_with(command.into_iter());
        assert_eq!(said, "assizectl submit 'John'\\''s list.csv' --run monday");
    }
}
