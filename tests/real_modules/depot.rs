//! A domain that uses all that the bank and the ledger do not. The test has it compiled in, and as a module.

use assize_typed::*;

#[derive(Data, Clone, Copy, PartialEq)]
pub(crate) enum Grade {
    Plain,
    Fragile,
}

#[derive(Entity)]
#[entity(kind = 1, id = Text<30>, large)]
#[index(by_rent, order(desc(rent), sign))]
pub(crate) struct Shelf {
    rent: Decimal<2>,
    sign: Text<12>,
    visits: List<Time, 40>,
}

#[derive(Entity)]
#[entity(kind = 2, id = (lot: u8, code: Label<20>), compact, wide, timer = expiry)]
#[index(on_shelf, equal(shelf), order(desc(weight), lot))]
#[index(by_grade, equal(r#type), order(code), sparse)]
#[index(by_worth, equal(lot), order(worth), appends)]
pub(crate) struct Parcel {
    #[owner]
    shelf: Id<Shelf>,
    weight: i128,
    r#type: Option<Grade>,
    until: Time,
    #[added]
    worth: Option<(u128, [i8; 2])>,
}

#[derive(Entity)]
#[entity(kind = 3, id = u64)]
pub(crate) struct Tries {
    count: u32,
}

#[derive(Data)]
#[reach(Tries, kib = 1)]
pub(crate) enum Depot {
    Build {
        shelf: Id<Shelf>,
        rent: Decimal<2>,
        sign: Text<12>,
    },
    Store {
        parcel: Id<Parcel>,
        shelf: Id<Shelf>,
        weight: i16,
        grade: Option<Grade>,
    },
    Value {
        parcel: Id<Parcel>,
        #[added]
        worth: Option<(u128, [i8; 2])>,
    },
    Take {
        parcel: Id<Parcel>,
    },
    Clear {
        from: Id<Shelf>,
        to: Id<Shelf>,
    },
    Churn {
        parcel: Id<Parcel>,
        more: u8,
    },
    #[query]
    Count {
        shelf: Id<Shelf>,
        below: i8,
    },
}

#[derive(Reason)]
pub(crate) enum Refusal {
    Fragile,
    Known,
}

impl Logic for Depot {
    const NAME: &str = "depot";
    const FUEL: u32 = 10_000_000;
    type Response = (u32, Option<Id<Parcel>>);
    type Reason = Refusal;

    fn apply(self, tx: &mut Tx) -> Result<Self::Response, Refusal> {
        let now = tx.now();
        match self {
            Depot::Build { shelf, rent, sign } => {
                _ = tx.create(shelf, Shelf { rent, sign, visits: List::new() })?
            }
            Depot::Store { parcel, .. } if tx.existed(parcel) => {
                return Self::reject_with(tx, Refusal::Known, (1, Some(parcel)));
            }
            Depot::Store { parcel, shelf, weight, grade } => {
                tx.expect(shelf);
                let weight = i128::from(weight) - 40;
                tx.create(
                    parcel,
                    Parcel { shelf, weight, r#type: grade, until: now.plus_seconds(9), worth: None },
                )?;
                tx.try_update(shelf, |shelf| shelf.visits.push(now))?;
            }
            Depot::Value { parcel, worth } => _ = tx.update(parcel, |parcel| parcel.worth = worth)?,
            Depot::Take { parcel } => _ = tx.remove(parcel)?,
            Depot::Clear { from, to } => return Ok((clear(tx, from, to), None)),
            // Some of these pass the limit on steps, which both forms must count alike.
            Depot::Churn { parcel, more } => {
                for _ in 0..if (40..44).contains(&more) { 16_384 + u32::from(more % 2) } else { 1 } {
                    tx.update(parcel, |parcel| parcel.until = now)?;
                }
            }
            Depot::Count { shelf, below } => {
                let lighter = tx.scan(Parcel::on_shelf(shelf), (below.into(), 0)..=(-20, 1)).count();
                let shelves: Vec<_> = tx.scan(Shelf::by_rent(), ..).take(5).collect();
                return Ok((
                    (lighter + shelves.len()) as u32,
                    tx.scan(Parcel::by_grade(Some(Grade::Plain)), ..).next_back(),
                ));
            }
        }
        Ok((0, None))
    }

    fn tells_effect(response: &Self::Response) -> bool {
        response.0 > 0
    }

    fn keep_note(
        self,
        tx: &mut Tx,
        _: Rejection<Refusal>,
        (count, _): Self::Response,
    ) -> Result<(), Refusal> {
        let counted: Result<Tries, Refusal> = tx.update(Id::new(0), |tries: &mut Tries| tries.count += count);
        counted.or_else(|_| tx.create(Id::new(0), Tries { count })).map(drop)
    }
}

fn clear(tx: &mut Tx, from: Id<Shelf>, to: Id<Shelf>) -> u32 {
    let mut moved = 0;
    for parcel in tx.scan(Parcel::on_shelf(from), ..) {
        let carry = |tx: &mut Tx| {
            let parcel = tx.update(parcel, |parcel| parcel.shelf = to)?;
            require(parcel.r#type != Some(Grade::Fragile), Refusal::Fragile)
        };
        moved += u32::from(tx.fits::<[Parcel; 5]>() && tx.attempt(carry).is_ok());
    }
    moved
}

fn expiry(parcel: Id<Parcel>, state: &Parcel) -> Option<(Time, Depot)> {
    state.r#type.map(|_| (state.until, Depot::Take { parcel }))
}
