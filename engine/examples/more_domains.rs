//! A program with two typed domains beside the bundled ones: what a running cluster is restarted with when a second
//! application joins it. One is a bank. The other asks for wide states and wide events (D6),
//! and has a timer that never ends.

#[path = "../../shards/kit/tests/typed/bank.rs"]
mod bank;

use assize_domain::DomainRegistry;
use assize_typed::{Data, Entity, Id, List, Logic, Reason, Result, Text, Time, Tx, Typed, TypedError};

#[derive(Entity)]
#[entity(kind = 1, id = u64, wide)]
struct Parcel {
    scans: u8,
    address: Text<230>,
}

/// Its timer is broken on purpose: it panics, or its event leaves it due.
#[derive(Entity)]
#[entity(kind = 2, id = u64, timer = remind)]
struct Reminder {
    panics: bool,
}

fn remind(id: Id<Reminder>, reminder: &Reminder) -> Option<(Time, Post)> {
    assert!(!reminder.panics, "as it was asked to");
    Some((Time::default(), Post::Remind { reminder: id, panics: false }))
}

#[derive(Data)]
#[allow(clippy::large_enum_variant, reason = "a typed event allocates nothing")]
enum Post {
    Remind { reminder: Id<Reminder>, panics: bool },
    Label { parcel: Id<Parcel>, address: Text<230> },
    Scan { parcels: List<Id<Parcel>, 64>, times: u8 },
}

#[derive(Reason)]
enum Never {}

impl Logic for Post {
    const NAME: &str = "post";
    const WIDE_EVENTS: bool = true;
    type Response = ();
    type Reason = Never;

    fn apply(self, tx: &mut Tx<'_>) -> Result<(), Never> {
        match self {
            Post::Remind { reminder, panics } => tx.create(reminder, Reminder { panics }).map(drop),
            Post::Label { parcel, address } => tx.create(parcel, Parcel { scans: 0, address }).map(drop),
            Post::Scan { parcels, times } => parcels.iter().try_for_each(|parcel| {
                tx.update(*parcel, |it| it.scans = it.scans.checked_add(times).expect("at most 255 scans"))
                    .map(drop)
            }),
        }
    }
}

/// Tests also build this without overflow checks, which `assize::register` would refuse.
fn register(domains: &mut DomainRegistry) -> core::result::Result<(), TypedError> {
    *domains = assize_client::bundled_domains();
    domains.register(Typed::<bank::Bank>::of_version(1)?).map_err(TypedError::Registry)?;
    domains.register(Typed::<Post>::of_version(1)?).map_err(TypedError::Registry)
}

fn main() -> std::process::ExitCode {
    assize::program::main("more_domains", &[register], None)
}
