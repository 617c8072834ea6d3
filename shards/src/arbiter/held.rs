//! Runs the parcels of a held turn, one event after the other (A2 to A4). A run that misses a state is dropped, and
//! repeated when the disk or another home has brought more.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::cell::RefCell;

use assize_domain::reach::{Call, Change, Draft, Loaded, Source};
use assize_wire::event::Event;
use assize_wire::large::push_state;
use assize_wire::outcome::{Origin, Outcome, Status};
use assize_wire::{EntityId, EventKey, Position, ShardId, Slot};

use super::evaluate::{PAGE, Piece, Stock};
use super::ground::{Ground, Known, Share, store};
use super::lookahead::{Lookahead, NAMED_WITH_TRAILS};
use super::plan::{Decision, Step};
use super::transaction::{Ending, append};
use super::{Arbiter, Logic, Parcel, Records, Rules, homes_in};
use crate::exchange::Exchange;
use crate::lsm::memtable::Entities;
use crate::name::Name;
use crate::state::State;

/// The held turn of one home, if there is one.
#[derive(Default)]
pub(crate) struct Held {
    /// Whose it is.
    pub(crate) turn: Option<(Slot, ShardId)>,
    /// None between two rounds.
    parcel: Option<Box<Parcel>>,
    /// Its steps that have run, and those that were tried (A4).
    next: usize,
    tried: usize,
    /// Of a transaction that waits: how many members have run.
    transaction: Option<(Ending, u16)>,
    /// Other homes may be further, by any number of turns.
    shares: Vec<Share>,
    awaits_share: bool,
    runner: Runner,
}

#[derive(Default)]
struct Runner {
    draft: Draft,
    known: Known,
    lookahead: Lookahead,
    named: Vec<EntityId>,
    scratch: Vec<u8>,
    /// Of this step, in plain events.
    work: usize,
}

/// What a held turn works with.
struct Tools<'a> {
    rules: &'a Rules,
    logic: Logic<'a>,
    arbiter: &'a mut Arbiter,
    records: Records<'a>,
}

/// Where the changes of a run go.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Alone,
    /// Of the transaction with this key.
    Member(EventKey),
    /// Nowhere: the run only begins loads.
    Try,
}

impl Held {
    /// A turn begins, or its next round.
    pub(crate) fn take_parcel(&mut self, from: ShardId, mut parcel: Box<Parcel>) {
        let before: Option<(Slot, ShardId)> = self.turn.replace((parcel.slot, from));
        assert!(
            self.parcel.is_none() && (before.is_none() || before == self.turn),
            "A2: {parcel:?} within {before:?}"
        );
        parcel.pieces.resize(parcel.steps.len(), Piece::NONE);
        (self.parcel, self.next, self.tried) = (Some(parcel), 0, 0);
        self.runner.lookahead.restart();
    }

    pub(crate) fn take_share(&mut self, share: Share) {
        self.shares.push(share);
        self.awaits_share = false;
    }

    pub(crate) fn is_ready(&self, entities: &Entities) -> bool {
        self.parcel.is_some() && !self.awaits_share && !self.waits_for_disk(entities)
    }

    pub(crate) fn waits_for_disk(&self, entities: &Entities) -> bool {
        self.runner.known.waits_for_disk(entities)
    }

    /// Panics when the parcel is not the turn's, or the turn waits for what cannot come.
    pub(crate) fn check_invariants(&self, home: ShardId) {
        let Some(parcel) = &self.parcel else {
            assert!(self.transaction.is_none() && !self.awaits_share, "it waits without a parcel");
            return;
        };
        assert_eq!(self.turn.map(|(slot, _)| slot), Some(parcel.slot), "A2: the turn of {parcel:?}");
        assert!(parcel.spans.iter().all(|span| span >> home.0 & 1 == 1), "{parcel:?} is for other homes");
        assert!(parcel.pieces[..self.next].iter().all(|piece| piece.bytes > 0), "a step has left no piece");
        if self.transaction.is_some() {
            assert!(
                matches!(parcel.steps[self.next].decision, Decision::Begin { .. }),
                "it waits in no head"
            );
        }
        if self.awaits_share {
            assert!(parcel.spans[self.next].count_ones() > 1, "A3: no other home can send a share");
        }
    }

    /// Does about the work of so many plain events, and says how much it was. Its messages go to `out`.
    pub(crate) fn run(
        &mut self,
        work: usize,
        (rules, arbiter): (&Rules, &mut Arbiter),
        records: Records<'_>,
        out: &mut Vec<(ShardId, Exchange)>,
    ) -> usize {
        let (mut parcel, (slot, shard)) = self.parcel.take().zip(self.turn).expect("it is ready");
        let (versions, loads) =
            (parcel.stripe.as_ref().expect("it has not run").2, records.entities.cache.wanted.len());
        let tools = &mut Tools { rules, logic: Logic::new(rules, &versions), arbiter, records };
        self.runner.work = 0;
        while self.next < parcel.steps.len() && self.runner.work < work {
            let position = Position { slot, shard, index: parcel.indexes[self.next].into() };
            let others: u64 = parcel.spans[self.next] & !(1 << rules.shard.0);
            let shares = self
                .shares
                .extract_if(.., |share| share.position <= position)
                .take(if others == 0 { 0 } else { usize::MAX });
            shares
                .filter(|share| share.position == position)
                .for_each(|share| self.runner.known.take_share(share));
            let steps: Option<usize> = self.run_next(&mut parcel, tools);
            if let Some(share) = self.runner.known.poll_share(position, tools.records.room) {
                let homes = homes_in(others, rules.routing.shards);
                out.extend(
                    homes.map(|home| (ShardId(home as u16), Exchange::Share(Box::new(share.clone())))),
                );
            }
            let Some(steps) = steps else {
                self.runner.known.wait(tools.records.entities);
                self.awaits_share = !self.waits_for_disk(tools.records.entities);
                self.try_ahead(&mut parcel, tools);
                break;
            };
            self.runner.known.end(tools.records.entities);
            self.next += steps;
        }
        let cache = &mut tools.records.entities.cache;
        cache.counts.claimed_loads += (cache.wanted.len() - loads) as u64;
        if self.next < parcel.steps.len() {
            self.parcel = Some(parcel);
        } else {
            let round = parcel.round.as_mut().expect("it is of a held turn");
            (round.has_room, parcel.stripe) = (tools.records.room, None);
            self.turn.take_if(|_| round.is_last);
            out.push((shard, Exchange::Pieces(parcel)));
        }
        self.runner.work
    }

    /// Runs the next event or transaction, and says how many steps that was. `None` after a miss.
    fn run_next(&mut self, parcel: &mut Parcel, tools: &mut Tools<'_>) -> Option<usize> {
        let at: usize = self.next;
        self.runner.lookahead.advance(at, parcel, tools.records.entities);
        let Decision::Begin { count, .. } = parcel.steps[at].decision else {
            parcel.pieces[at] = self.runner.run(parcel, at, Role::Alone, tools)?;
            return Some(1);
        };
        let (ending, member) = self.transaction.get_or_insert_with(|| {
            let key: EventKey =
                event_of(&parcel.stripe.as_ref().expect("it has not run").1, &parcel.steps[at]).key();
            (
                Ending::begin(
                    key,
                    count,
                    (parcel.slot, parcel.indexes[at].into()),
                    &mut parcel.ran,
                    &mut parcel.pieces[at..],
                ),
                0,
            )
        });
        while *member < count && ending.status == Status::Applied {
            let step: usize = at + 1 + usize::from(*member);
            parcel.pieces[step] = self.runner.run(parcel, step, Role::Member(ending.key), tools)?;
            if parcel.pieces[step].status != Status::Applied {
                ending.fail(
                    *member,
                    &parcel.steps[at + 1..][..count.into()],
                    &mut parcel.ran,
                    &mut parcel.pieces[at..],
                );
            }
            *member += 1;
        }
        if ending.status == Status::Applied {
            self.runner.known.commit(parcel.slot, tools.records.entities);
        }
        ending.finish(&mut self.runner.scratch, &mut parcel.ran, &mut parcel.pieces[at..]);
        self.transaction = None;
        Some(1 + usize::from(count))
    }

    /// While the disk reads, the next events run on the states of now, so that their loads begin, too (A4). A try
    /// costs as much as a run, so they stop where misses are rare, such as those of a filter's false matches.
    fn try_ahead(&mut self, parcel: &mut Parcel, tools: &mut Tools<'_>) {
        let waiting: usize = self.next + self.transaction.map_or(0, |(_, member)| 1 + usize::from(member));
        let known: Known = core::mem::take(&mut self.runner.known);
        self.tried = self.tried.max(waiting + 1);
        let mut in_vain: usize = 0;
        while !self.awaits_share
            && in_vain < TRIES_IN_VAIN_MAX
            && self.tried < parcel.steps.len().min(waiting + TRIES_MAX)
            && tools.records.entities.takes_hints()
        {
            if !matches!(parcel.steps[self.tried].decision, Decision::Begin { .. }) {
                let loads: usize = tools.records.entities.cache.wanted.len();
                self.runner.run(parcel, self.tried, Role::Try, tools);
                in_vain = if tools.records.entities.cache.wanted.len() > loads { 0 } else { in_vain + 1 };
            }
            self.tried += 1;
        }
        self.runner.known = known;
    }
}

impl Runner {
    /// Runs one event, and appends its piece. `None` after a miss, and after a try.
    fn run(&mut self, parcel: &mut Parcel, at: usize, role: Role, tools: &mut Tools<'_>) -> Option<Piece> {
        let (
            Tools { rules, logic, arbiter, records },
            Runner { draft, known, lookahead, named, scratch, work },
        ) = (tools, self);
        let (ordered, bytes, versions) = parcel.stripe.as_ref().expect("it has not run");
        let (step, index, slot, out) =
            (&parcel.steps[at], u32::from(parcel.indexes[at]), parcel.slot, &mut parcel.ran);
        let count: usize =
            if let Decision::Member { uses } = step.decision { uses.into() } else { step.entities.into() };
        let (event, names) = (event_of(bytes, step), &parcel.names[step.entities_from as usize..][..count]);
        let (key, domain) = (if let Role::Member(key) = role { key } else { event.key() }, event.domain());
        if rules.dictated.has(key, index) {
            return (role != Role::Try).then(|| rules.dictated.piece(&event, key, slot, index, out));
        }
        logic.of(domain);
        let homes = (parcel.spans[at].count_ones() > 1).then_some(logic.homes);
        let ground = Ground {
            rules,
            domain,
            homes,
            has_room: records.room,
            states: RefCell::new((&mut *records.entities, &mut *known)),
        };
        let keep = |name: &Name, state: Option<&[u8]>, loaded: Loaded| {
            let (entities, known) = &mut *ground.states.borrow_mut();
            if role == Role::Alone {
                store(name, state, loaded, slot, entities)
            } else {
                known.change(*name, state, loaded)
            }
        };
        *work += 4;
        let Some(reach) = logic.reach else {
            let mut stock: Named<'_, _> =
                Named::load(names, &ground, scratch, keep).filter(|_| role != Role::Try)?;
            let places: Vec<u32> = (0..count as u32).collect();
            let mut bench = arbiter.bench(rules, (ordered, (**bytes).as_ref(), versions), (names, &places));
            return Some(bench.run_event((&event, key), 0..count, index, &mut stock, out));
        };
        named.clear();
        named.extend(names.iter().map(Name::id));
        // One message brings what the event names, and one wait for the disk.
        if homes.is_some() && role != Role::Try {
            Named::load(names, &ground, scratch, ())?;
        } else if ground.is_cold() {
            named.iter().for_each(|entity| ground.expect(*entity));
        }
        let (now, response_bytes_max, number) =
            (ordered.manifest.time, reach.response_bytes_max(), event.number().unwrap_or(0));
        let call = Call { reach, homes: logic.homes, event, named, now, source: &ground, response_bytes_max };
        let ended =
            draft.run(&call, |body| rules.guard.evaluate(slot, EventKey(key.0 ^ u128::from(number)), body));
        *work += draft.used().len();
        let (status, reason) = ended.filter(|_| role != Role::Try)?;
        let (first, present) = (&named[..named.len().min(NAMED_WITH_TRAILS)], draft.present());
        lookahead.learn(
            present.clone().filter_map(|(entity, record)| first.contains(&entity).then_some(record)),
            present.filter_map(|(entity, record)| reach.is_page(entity).then_some(record)),
        );
        let (response, changes) = draft.result();
        if status == Status::Fault && parcel.spans[at].trailing_zeros() == u32::from(rules.shard.0) {
            rules.guard.tell_fault(slot, key);
        }
        let (first_status, original_slot, original_index, origin) = (status, slot, index, Origin::HERE);
        let piece: Piece = append(
            &Outcome {
                key,
                domain,
                status,
                first_status,
                reason,
                index,
                original_slot,
                original_index,
                origin,
                number,
                response,
            },
            out,
        );
        let count_at: usize = out.len() - 1;
        for Change { entity, state, loaded } in changes {
            out[count_at] += 1;
            out.extend_from_slice(&domain.0.to_le_bytes());
            out.extend_from_slice(&entity.0.to_le_bytes());
            out.push(u8::from(state.is_some()) + if reach.is_page(entity) { PAGE } else { 0 });
            push_state(state.unwrap_or_default(), out);
            keep(&Name::new(domain, entity), state, loaded);
        }
        Some(Piece { bytes: (out.len() - piece.from as usize) as u16, ..piece })
    }
}

fn event_of<'a>(bytes: &'a crate::StripeBytes, step: &Step) -> Event<'a> {
    Event::parse(&(**bytes).as_ref()[step.offset as usize..]).expect("it was read before").0
}

/// The entities that an event names. Events of other domains, which share a stripe with one that reaches, run on this.
struct Named<'a, K> {
    names: &'a [Name],
    rows: Vec<(usize, Loaded, usize)>,
    bytes: &'a [u8],
    keep: K,
}

impl<'a, K> Named<'a, K> {
    /// It asks for all, also after a miss.
    fn load(names: &'a [Name], ground: &Ground<'_>, bytes: &'a mut Vec<u8>, keep: K) -> Option<Named<'a, K>> {
        bytes.clear();
        let rows: Vec<_> = names
            .iter()
            .filter_map(|name| Some((bytes.len(), ground.load(name.id(), bytes)?, bytes.len())))
            .collect();
        (rows.len() == names.len()).then_some(Named { names, rows, bytes, keep })
    }
}

impl<K: Fn(&Name, Option<&[u8]>, Loaded)> Stock for Named<'_, K> {
    fn load(&self, at: u32) -> State<'_> {
        let (from, loaded, end) = self.rows[at as usize];
        State::of(loaded.is_present.then(|| &self.bytes[from..end]))
    }

    fn store(&mut self, at: u32, state: State<'_>) {
        (self.keep)(&self.names[at as usize], state.get(), self.rows[at as usize].1);
    }

    fn has_room(&self, at: u32) -> bool {
        self.rows[at as usize].1.has_room
    }
}

const TRIES_MAX: usize = 128;
/// So many take about as long as a read.
const TRIES_IN_VAIN_MAX: usize = 8;
