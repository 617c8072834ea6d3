//! The modules of a run, and their events. An *edition* is one file of `Tally` or of `Books`. The cluster gives it a
//! version.

use assize_module::{Candidate, Runtime};
use assize_test_modules::{DOMAIN, DOOMED, Tally};
use assize_wal::memory::Random;
use assize_wire::DomainId;

pub(crate) const TALLY: DomainId = DomainId(DOMAIN);

// The first bytes of its events.
pub(super) const ADD: u8 = 0;
pub(super) const DROP: u8 = 1;
pub(super) const COUNT: u8 = 2;
pub(super) const SPIN: u8 = 3;
pub(super) const RECUR: u8 = 4;

/// All about it follows from these fields, which its code carries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Edition {
    pub(crate) seed: u64,
    /// A later one may follow an earlier one.
    pub(crate) number: u64,
    /// Whether it is one of `Books`.
    pub(crate) sweeps: bool,
}

impl Edition {
    /// That of stored code.
    pub(super) fn in_code(code: &[u8]) -> Option<Edition> {
        let text = String::from_utf8_lossy(code);
        let mut numbers = text.split_once(LABEL)?.1.split(' ').map_while(|word| word.parse().ok());
        Some(Edition { seed: numbers.next()?, number: numbers.next()?, sweeps: numbers.next()? == 1 })
    }

    pub(super) fn label(self) -> String {
        format!("{LABEL}{} {} {} ", self.seed, self.number, u8::from(self.sweeps))
    }

    /// Neighbours differ in it, so a total shows which one has added. With 0 each `add` loops.
    pub(crate) fn factor(self) -> u64 {
        let factors = if self.sweeps { [1, 3, 9, 37, 1, 3, 9, 37] } else { [1, 2, 3, 6, 9, 18, 37, 0] };
        factors[(self.seed.wrapping_add(self.number) % 8) as usize]
    }

    pub(super) fn fuel(self) -> u64 {
        [2_000, 2_000, 50_000][self.draw(2 * self.number + 2, 3) as usize]
    }

    pub(super) fn has_timer(self) -> bool {
        self.draw(2 * self.number + 3, 2) == 0
    }

    /// All editions of a run agree on that.
    pub(super) fn is_partitioned(self) -> bool {
        self.draw(0, 3) == 0
    }

    /// So many of its first events reach. Each further one needs other homes than under the edition before.
    fn reaching_events(self) -> usize {
        self.number.saturating_sub([0, 1, 2, u64::MAX][self.draw(1, 4) as usize]).min(RECUR.into()) as usize
    }

    pub(super) fn draw(self, what: u64, below: u64) -> u64 {
        Random(Random(self.seed).next_u64() ^ what).below(below)
    }

    pub(crate) fn candidate(self) -> Candidate {
        let file = if self.sweeps { self.books_file() } else { self.tally_file() };
        Candidate::of(&file, Runtime::Interpreter).unwrap_or_else(|why| panic!("{self:?}: {why}"))
    }

    fn tally_file(self) -> Vec<u8> {
        let mut tally = Tally::times(self.factor());
        tally.items = format!("(data (i32.const 14000) \"{}\")", self.label());
        tally.description["fuel"] = self.fuel().into();
        tally.description["kinds"][0]["timer"] = self.has_timer().into();
        tally.description["kinds"][0]["partitioned"] = self.is_partitioned().into();
        for event in 0..self.reaching_events() {
            tally.description["events"][event]["reach"] = 1.into();
        }
        tally.file()
    }

    /// The payload of an event for any edition. Under this one, some make a timer due.
    pub(crate) fn draw_event(self, random: &mut Random) -> Vec<u8> {
        if self.sweeps {
            return self.draw_books_event(random);
        }
        let mut number = random.below(BUSY_COUNTERS);
        let (event, amount) = match random.below(16) {
            0 => (DROP, 0),
            1 | 2 => (COUNT, 0),
            // Without end, within any fuel, and within the larger fuel only.
            3 => (SPIN, [0, 10, 5_000][random.below(3) as usize]),
            4 if number == 0 => (RECUR, 0),
            5 | 6 => {
                number = BUSY_COUNTERS + random.below(40);
                (ADD, DOOMED / self.factor().max(1))
            }
            _ => (ADD, random.below(20)),
        };
        payload(event, counter_id(number), amount)
    }
}

pub(super) fn counter_id(number: u64) -> u128 {
    1 << 120 | u128::from(number % 5) << 32 | u128::from(number)
}

pub(super) fn payload(event: u8, id: u128, amount: u64) -> Vec<u8> {
    [&[event][..], &id.to_le_bytes(), &amount.to_le_bytes()].concat()
}

const LABEL: &str = "edition ";
const BUSY_COUNTERS: u64 = 8;
