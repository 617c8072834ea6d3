//! What a replica is doing, in a word.

use crate::Readings;

/// What a replica is doing. The first one in this order that is true.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// It publishes and answers nothing until it is rebuilt (C5).
    Quarantined,
    /// It was told to stop, and finishes what it took.
    Stopping,
    /// Its disk was lost, and it has no vote yet (R3).
    Rejoining,
    /// It leads, and admits events.
    Leading,
    /// It stands where the cluster does (R2).
    Following,
    /// It has not caught up with what was agreed, or cannot serve just now (R6).
    Recovering,
}

impl State {
    /// Each of them.
    pub const ALL: [State; 6] = [
        State::Quarantined,
        State::Stopping,
        State::Rejoining,
        State::Leading,
        State::Following,
        State::Recovering,
    ];

    /// Its name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            State::Quarantined => "quarantined",
            State::Stopping => "stopping",
            State::Rejoining => "rejoining",
            State::Leading => "leading",
            State::Following => "following",
            State::Recovering => "recovering",
        }
    }
}

impl Readings {
    /// Whether every core stands where the cluster does, and none is quarantined (R2, C5).
    #[must_use]
    pub fn is_ready(&self) -> bool {
        !self.leader_unreached
            && !self.hindered
            && self.cores.iter().all(|core| core.ready == 1 && core.quarantined == 0)
    }

    /// Whether what the replica has may be read. Without a leader nothing newer exists, as far as it knows.
    #[must_use]
    pub fn is_readable(&self) -> bool {
        self.cores.iter().all(|core| core.ready + core.readable_unready > 0 && core.quarantined == 0)
    }

    /// Whether a core is quarantined (C5).
    #[must_use]
    pub fn is_quarantined(&self) -> bool {
        self.cores.iter().any(|core| core.quarantined == 1)
    }

    /// What the replica is doing.
    #[must_use]
    pub fn state(&self) -> State {
        match self {
            _ if self.is_quarantined() => State::Quarantined,
            _ if self.cores.iter().any(|core| core.stopping == 1) => State::Stopping,
            _ if self.control.rejoins == 1 => State::Rejoining,
            _ if self.control.leads == 1 => State::Leading,
            _ if self.is_ready() => State::Following,
            _ => State::Recovering,
        }
    }

    /// The last published slot that a backup needs: it has events or a switch. The checkpoint may hold a switch, too.
    #[must_use]
    pub fn last_change(&self) -> u64 {
        let switch = Some(self.control.switch_slot).filter(|slot| *slot <= self.control.published);
        let events = self.shards.iter().map(|shard| shard.outcomes_last);
        events.chain(switch).fold(self.control.checkpoint, u64::max)
    }

    /// The highest published stream time that a core knows, in nanoseconds.
    #[must_use]
    pub fn stream_time_ns(&self) -> u64 {
        self.cores.iter().map(|core| core.stream_time_ns).max().unwrap_or_default()
    }

    /// Results found to differ, over all cores.
    #[must_use]
    pub fn divergences(&self) -> u64 {
        self.cores.iter().map(|core| core.divergences).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ControlNumbers, CoreNumbers};

    #[test]
    fn r6_a_core_that_does_not_come_round_is_not_ready() {
        let board = crate::Board::new(2, 0);
        board.write_core(0, &CoreNumbers { ready: 1, written_ms: 9_000, ..CoreNumbers::default() });
        board.write_core(1, &CoreNumbers { ready: 1, written_ms: 1_000, ..CoreNumbers::default() });
        assert!(board.read_at(9_000).is_ready());
        let later = board.read_at(9_001);
        assert_eq!((later.is_ready(), later.is_readable(), later.stuck_core), (false, false, Some(1)));
    }

    #[test]
    fn the_gravest_word_is_said() {
        let ready = CoreNumbers { ready: 1, ..CoreNumbers::default() };
        let leads = ControlNumbers { leads: 1, ..ControlNumbers::default() };
        let said = |control: ControlNumbers, cores: [CoreNumbers; 2]| {
            Readings { control, cores: cores.into(), ..Readings::default() }.state().name()
        };
        let unready = CoreNumbers::default();
        assert_eq!(said(ControlNumbers::default(), [ready, unready]), "recovering");
        assert_eq!(said(ControlNumbers::default(), [ready, ready]), "following");
        assert_eq!(said(leads, [ready, ready]), "leading");
        assert_eq!(said(ControlNumbers { rejoins: 1, ..leads }, [unready, unready]), "rejoining");
        assert_eq!(said(leads, [ready, CoreNumbers { stopping: 1, ..unready }]), "stopping");
        let quarantined = CoreNumbers { quarantined: 1, stopping: 1, ..unready };
        assert_eq!(said(leads, [ready, quarantined]), "quarantined");
        assert!(State::ALL.iter().all(|state| !state.name().is_empty()));
    }
}
