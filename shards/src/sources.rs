//! The ordered sources of one shard (K2 to K7). Like the Warden, the table changes while a stripe is examined, so it
//! depends on the log alone.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use assize_domain::SourceReason;
use assize_wire::canary::{self, Canary};
use assize_wire::checkpoint::SavedEntity;
use assize_wire::outcome::Status;
use assize_wire::source::{
    Command, NAME_BYTES_BESIDE_PLACE, Progress, SOURCES_MAX, SourceId, SourceState, SweptPlace,
};
use assize_wire::version::ENGINE;
use assize_wire::{EntityId, EventKey};

/// The table.
#[derive(Debug, Default)]
pub(crate) struct Sources(BTreeMap<SourceId, Source>);

/// One source.
#[derive(Debug, Default)]
pub(crate) struct Source {
    progress: Progress,
    origin: u64,
    /// The hash of the last event's body (K7).
    last_body: u64,
    name: Vec<u8>,
    /// Where its sweep stands (A21).
    pub(crate) place: Option<SweptPlace>,
}

/// How an event ends that no domain evaluates: its status and its reason.
pub(crate) type Ending = (Status, u16);

const DONE: Ending = (Status::Applied, 0);

impl Sources {
    /// The source whose next event this is, or how the event ends otherwise (K2, K7).
    pub(crate) fn expecting(
        &mut self,
        key: EventKey,
        number: u64,
        body: Option<u64>,
    ) -> Result<&mut Source, Ending> {
        let source = self.of_sender(key)?;
        let Progress { taken, last, .. } = source.progress;
        match number.checked_sub(1) {
            Some(_) if number == last && body.is_some_and(|body| body != source.last_body) => {
                Err((Status::Conflict, 0))
            }
            Some(before) if before < taken => Err((Status::Duplicate, 0)),
            Some(before) if before == taken || canary::armed(Canary::GapTaken) => Ok(source),
            _ => Err(invalid(SourceReason::Gap)),
        }
    }

    /// Carries a command out.
    pub(crate) fn command(&mut self, key: EventKey, number: u64, body: u64, command: Command<'_>) -> Ending {
        let ended = match command {
            Command::Open { replaces, origin, name } => Ok(self.open(key, replaces, origin, name)),
            Command::Skip { through } => self.expecting(key, number, Some(body)).map(|source| {
                source.progress.taken = through.max(number);
                DONE
            }),
            Command::Bad => self.expecting(key, number, Some(body)).map(|source| {
                source.progress.taken = number;
                (Status::Rejected, SourceReason::Bad.number())
            }),
            Command::Move { taken } => self.of_sender(key).map(|source| {
                (source.progress.taken, source.progress.last, source.origin) = (taken, 0, 0);
                DONE
            }),
            // Also a retry finds nothing.
            Command::Remove if self.progress(key).sender == 0 => Ok(DONE),
            Command::Remove => self.of_sender(key).map(drop).map(|()| {
                self.0.remove(&SourceId::in_key(key).0);
                DONE
            }),
        };
        ended.unwrap_or_else(|refused| refused)
    }

    /// Where the key's source stands; all zeros if there is none.
    pub(crate) fn progress(&self, key: EventKey) -> Progress {
        self.0.get(&SourceId::in_key(key).0).map(|source| source.progress).unwrap_or_default()
    }

    fn open(&mut self, key: EventKey, replaces: u64, origin: u64, name: &str) -> Ending {
        let (id, sender) = SourceId::in_key(key);
        let known = self.0.get(&id);
        if id != SourceId::of(name) || sender == 0 || known.is_some_and(|known| known.name != name.as_bytes())
        {
            return invalid(SourceReason::OtherName);
        }
        if known.is_some_and(|known| origin != 0 && ![0, origin].contains(&known.origin)) {
            return invalid(SourceReason::OtherOrigin);
        }
        if known.is_none() && self.0.len() >= SOURCES_MAX {
            return invalid(SourceReason::TooMany);
        }
        let present = self.progress(key).sender;
        if present == sender {
            return DONE;
        }
        if present != replaces {
            return (Status::Rejected, SourceReason::OtherSender.number());
        }
        let source = self.0.entry(id).or_insert_with(|| Source { name: name.into(), ..Source::default() });
        (source.progress.sender, source.origin) = (sender, source.origin.max(origin));
        DONE
    }

    fn of_sender(&mut self, key: EventKey) -> Result<&mut Source, Ending> {
        let (id, sender) = SourceId::in_key(key);
        let is_its =
            |source: &&mut Source| source.progress.sender == sender || canary::armed(Canary::OldSenderTaken);
        self.0.get_mut(&id).filter(is_its).ok_or(invalid(SourceReason::OtherSender))
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    /// Each source as an entity of domain 0.
    pub(crate) fn states(&self) -> impl Iterator<Item = (EntityId, Vec<u8>)> {
        self.0.iter().map(|(id, &Source { progress, origin, last_body, ref name, place })| {
            (EntityId(id.0.into()), SourceState { progress, origin, last_body, name, place }.encode())
        })
    }

    /// The same as a checkpoint stores them.
    pub(crate) fn saved(&self) -> Vec<Vec<u8>> {
        let saved = self.states().map(|(id, state)| {
            let mut bytes = Vec::new();
            SavedEntity { domain: ENGINE, id, state: &state }.encode(&mut bytes);
            bytes
        });
        saved.collect()
    }

    /// Takes one of [`Sources::saved`] back. False if it is none, or is there already.
    pub(crate) fn restore(&mut self, id: EntityId, state: &[u8]) -> bool {
        let Some(SourceState { mut progress, origin, last_body, name, place }) = SourceState::parse(state)
        else {
            return false;
        };
        if canary::armed(Canary::TakenNotRestored) {
            progress.taken = 0;
        }
        let source = Source { progress, origin, last_body, name: name.into(), place };
        self.0.insert(SourceId(id.0 as u64), source).is_none()
    }
}

impl Source {
    /// A checkpoint must have room for the place behind the name.
    pub(crate) fn check_keeps_place(&self) -> Result<(), Ending> {
        if self.name.len() <= NAME_BYTES_BESIDE_PLACE {
            Ok(())
        } else {
            Err(invalid(SourceReason::OtherName))
        }
    }

    /// The event that it expected has ended for good, or will. One with a key of its own has no `body` here.
    pub(crate) fn take(&mut self, number: u64, body: Option<u64>) {
        self.progress.taken = number;
        if let Some(body) = body {
            (self.progress.last, self.last_body) = (number, body);
        }
    }
}

fn invalid(reason: SourceReason) -> Ending {
    (Status::Invalid, reason.number())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(sender: u64) -> EventKey {
        SourceId::of("till").key(sender)
    }

    fn open(sources: &mut Sources, sender: u64, replaces: u64, origin: u64) -> Ending {
        sources.command(key(sender), 0, 0, Command::Open { replaces, origin, name: "till" })
    }

    #[test]
    fn k4_a_late_open_does_not_take_a_source_back() {
        let mut sources = Sources::default();
        assert_eq!([(1, 0), (1, 0), (2, 1)].map(|(new, old)| open(&mut sources, new, old, 7)), [DONE; 3]);
        assert_eq!(open(&mut sources, 1, 0, 7).0, Status::Rejected);
        assert_eq!(sources.expecting(key(1), 1, Some(0)).err(), Some(invalid(SourceReason::OtherSender)));
        assert_eq!(sources.command(key(1), 0, 0, Command::Remove), invalid(SourceReason::OtherSender));
        assert_eq!([(); 2].map(|()| sources.command(key(2), 0, 0, Command::Remove)), [DONE; 2]);
        assert_eq!(sources.len(), 0);
    }

    #[test]
    fn k7_another_history_is_noticed_until_the_source_is_moved() {
        let mut sources = Sources::default();
        open(&mut sources, 1, 0, 7);
        sources.expecting(key(1), 1, Some(5)).unwrap().take(1, Some(5));
        assert_eq!(sources.expecting(key(1), 1, Some(5)).err(), Some((Status::Duplicate, 0)));
        assert_eq!(sources.expecting(key(1), 1, Some(6)).err(), Some((Status::Conflict, 0)));
        assert_eq!(open(&mut sources, 2, 1, 8), invalid(SourceReason::OtherOrigin));
        sources.command(key(1), 0, 0, Command::Move { taken: 0 });
        assert_eq!(open(&mut sources, 2, 1, 8), DONE);
        assert!(sources.expecting(key(2), 1, Some(6)).is_ok());
    }

    #[test]
    fn the_table_is_bounded() {
        let mut sources = Sources::default();
        for count in 0..=SOURCES_MAX {
            let name = &alloc::format!("till/{count}");
            let ended = sources.command(
                SourceId::of(name).key(1),
                0,
                0,
                Command::Open { replaces: 0, origin: 0, name },
            );
            assert_eq!(ended, if count < SOURCES_MAX { DONE } else { invalid(SourceReason::TooMany) });
        }
    }

    #[test]
    fn k5_the_partitions_of_a_topic_spread_over_the_shards() {
        let mut shards = ["till/0", "till/1", "till/2"].map(|name| SourceId::of(name).shard(3).0);
        shards.sort_unstable();
        assert_eq!(shards, [0, 1, 2]);
    }
}
