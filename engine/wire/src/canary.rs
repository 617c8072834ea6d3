//! Deliberate faults, each of which a test must find out, so that the tests are known to be able to fail.
//!
//! A build with the feature `canaries` has them, and arms at most one at a time; any other build has none: there
//! [`armed`] is `false` at compile time, and the code behind it is gone. Each stands where it does harm:
//! `if canary::armed(Canary::...)`.

/// A fault that can be armed. The comment says which rule it breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Canary {
    /// X1: a home lends to whoever claims first, not in (slot, shard) order.
    GrantOutOfOrder = 1,
    /// X1: a home grants an entity that is away.
    LendTwice = 2,
    /// X10: an event runs though an earlier one of its stripe that shares an entity has not.
    SkipUseOrder = 3,
    /// X10: an entity is returned before its last use in the stripe.
    ReturnTooEarly = 4,
    /// X9: a return says unchanged of an entity that was changed.
    LoseChange = 5,
    /// D4: what an event changed before its domain panicked is kept.
    PanicKeepsChanges = 6,
    /// D5: room for new entities is judged by how many there are now, not by how many there were a window ago.
    RoomFromNow = 7,
    /// X6: an event may reach outside of its stripe's mask.
    MaskIgnored = 8,
    /// O11: what a transaction changed before a member failed is kept.
    HalfTransactionKept = 9,
    /// O11: a member does not see what its predecessors changed.
    MemberSeesNoChange = 10,
    /// O10: a transaction's key is recorded with the body of its head alone.
    OnlyHeadHashed = 11,
    /// L3: a record is durable when its write completes, flush or not.
    AnswerBeforeFlush = 32,
    /// L5: records of earlier incarnations beyond the cut are taken.
    IgnoreCut,
    /// L5: recovery does not flush before it reports.
    SkipRecoveryFlush,
    /// L5: a record's mark names a slot that is only about to be accepted.
    MarkTooHigh,
    /// W1: a key is live while its age is at most the TTL.
    TtlOffByOne,
    /// W1: a duplicate renews its key.
    RenewOnDuplicate,
    /// W1: the deadline is not looked at.
    DeadlineIgnored,
    /// W2: a key is a duplicate whatever its body.
    ConflictAsDuplicate,
    /// W2: a long first response is read one event off.
    WrongFirstResponse,
    /// W3: at capacity the oldest live key goes.
    EvictLive,
    /// C3: a shard publishes the last slot that it ran first.
    PublishOutOfOrder,
    /// C8: a read is answered before its slot is published.
    ReadBeforePublished,
    /// X5: a checkpoint takes the state that it finds, whatever slots above it have done.
    NoPreImage = 50,
    /// D5: a start takes every home to have room, whatever the checkpoint says.
    RoomNotRestored = 51,
    /// C7: memory decays between a shard's part and the record that is made of it.
    PartGarbled = 52,
    /// L6: a checkpoint becomes active while its records are on their way.
    ActivateUnflushed = 53,
    /// L6: a checkpoint becomes active while outcomes of its slots are on their way.
    OutcomesNotAwaited = 54,
    /// P8: segments are recycled that have stripes of slots above the checkpoint.
    StripesGivenUp = 55,
    /// W2: segments are recycled that have outcomes younger than the TTL.
    OutcomesGivenUp = 56,
    /// W5: segments are recycled that have live keys.
    KeysGivenUp = 57,
    /// C7: a checkpoint becomes active that no other replica reported.
    ActivateUncompared = 58,
    /// L6, R5: a start from a checkpoint evaluates with the logic that the cluster began with.
    LogicNotRestored = 59,
    /// C1: a stripe is published with one equal digest too few.
    CopyTooFew = 60,
    /// R2: a new leader admits events and reads before it has executed what it took over.
    ServeUnready = 61,
    /// C8: a read is told without asking a majority whether this replica still leads.
    ReadUnconfirmed = 62,
    /// P8: a stripe is found by its place among those that no slot names, not by its identity.
    StripeByPosition = 63,
    /// P8: stripes that no chosen slot names go when their replica gives up leading.
    StripesDroppedEarly = 64,
    /// P13: a leader forms slots with its own clock, whatever those of others say.
    OwnClock = 65,
    /// W1: keys expire by the wall clock of whoever evaluates.
    KeysByWallClock = 66,
    /// L4: a start begins in the block where the last record ends.
    TailRewritten = 67,
    /// L5: a mark tells of its slot, and not under which ballot that was accepted.
    MarkWithoutBallot = 68,
    /// B4: a piece of zeros lands in a segment after its log has taken it.
    ZerosAfterHandOver = 100,
    /// B12: a connection whose request waits is not put into the ring.
    TurnForgotten = 101,
    /// L7: an update counts with the first copy, and of two copies the older one is used.
    OlderSuperblock = 69,
    /// P11: a leader counts its lease from when an answer arrives.
    LeaseFromArrival = 70,
    /// P11: a replica promises whatever lease it gave.
    LeaseBroken = 71,
    /// P11: a leader that told its successor to take over goes on reading by its lease.
    LeadsAfterHandover = 72,
    /// V3: what the next version digests otherwise is digested so by every program that has it, in force or not.
    CorrectedAtOnce = 73,
    /// V6: the engine switches to a version that not every voter has.
    SwitchAlone = 74,
    /// P1: who gave up leading, or led before its last start, prepares again under the ballot that it led under.
    BallotAgain = 80,
    /// P1: a promise is answered before it is durable.
    PromiseUnwritten,
    /// P2: an accept counts when its write begins.
    AcceptUnwritten,
    /// P3: a slot that is held is accepted again under a higher ballot without a record.
    AcceptAgainUnwritten,
    /// P4: what is held counts as accepted under a new ballot.
    AcceptAbove,
    /// P2: stripes take the room of accept records that the Docket was told of before.
    RoomToldOnce,
    /// P5: of the promised values of a slot the one with the lowest ballot is taken.
    LowestBallot,
    /// P5: a promise does not report damaged slots.
    DamageHidden,
    /// P7: a slot is taken as chosen whatever value is held there.
    ChosenWithoutHash,
    /// P5: a candidate does not look at what it accepted itself.
    VoteUncounted,
    /// P5: a candidate takes slot by slot what has the highest ballot, whether it chains or not.
    ChainIgnored,
    /// P5: what a replica lacks or cannot read is repaired from what a peer has accepted, chosen or not.
    RepairedByAccept,
    /// R3: a replica with an empty disk has its vote at once.
    VoteAfterEmptyDisk,
    /// K2: a source takes a number that is not its next.
    GapTaken,
    /// K4: a source takes events of a sender that was replaced.
    OldSenderTaken,
    /// K2: a start forgets how far the sources are.
    TakenNotRestored,
    /// S8: a private key is answered to every identity.
    NameNotHashed,
    /// S9: an identity's retry of a key that is not private reads `conflict`.
    SharedKeyMissed,
    /// M4: a replica goes by a list when it executes its slot, and ignores what peers tell.
    AdoptedWhenExecuted = 110,
    /// M4: a replica goes by a list as soon as it has accepted it.
    AdoptedUnchosen,
    /// M3: a leader forms slots above a list that is not chosen.
    FormedAboveList,
    /// M5: nobody tells a peer of a list.
    ListUntold,
    /// M6: a voter stands for election though it lacks the log through its list.
    StandsBelowList,
    /// M5: a replica goes by every list that it executes, also by an older one.
    OlderListReplayed,
    /// M17: a replica refuses a peer that its own list does not have.
    StrangerRefused,
    /// M8: one list takes a voter's vote and drops it.
    VoterDroppedAtOnce,
    /// M9: any disk of a promoted learner has the vote.
    VoteByIdAlone,
    /// M11: a learner is promoted whatever its clock says.
    UnfitPromoted,
    /// M13: outcomes are compared among the voters that a start's checkpoint had.
    OldVotersCompare,
    /// M13: a learner's digest counts.
    LearnerCounted,
    /// M14: a replica that began alone answers reads without asking.
    AloneForEver,
    /// V12: a longer TTL makes keys live again that had expired unseen.
    LongerTtlRevives,
    /// V12: a shorter TTL ends older keys at once.
    ShorterTtlAtOnce,
    /// G4: a shard waits for room in its cache although none of its writes will make any.
    WaitsForRoomInVain,
    /// G5: an entry leaves the ring although a stripe that has not run refers to it.
    HeldKeyCooled,
    /// G7: keys turn cold after the keys of the stripe were looked up.
    CooledWhileExamined,
    /// G8: cold keys expire by whole groups.
    ColdExpiresByGroup,
    /// G10: a turn does not wait for a load that a hint began.
    LoadNotAwaited,
    /// G12: a record leaves the cache before its row is in a run.
    EvictedUnwritten,
    /// G13: a checkpoint that is given up marks records as unchanged.
    GivenUpClears,
    /// G14: a spill goes on while a checkpoint is taken.
    SpillInCheckpoint,
    /// G15: every merge drops tombstones.
    TombstoneDropped,
    /// G16: segments are recycled that have the oldest run.
    RunsGivenUp,
    /// G17: a change of a later slot leaves the checkpoint's sum, too.
    SumBookedEarly,
    /// J2: the selector is stored without a fence behind the entries and the cell.
    SelectedBeforeFence,
    /// J2: an append completes without a fence behind the selector.
    DurableBeforeFence,
    /// J4: the journal's head moves when the disk gets the write.
    HeadMovesBeforeFlush,
    /// W6: a key is written although its check does not match.
    KeyWrittenUnchecked,
    /// C7: a checkpoint counts once enough replicas have reported any digest.
    UnequalReportsCounted,
    /// T1: a start does not look for the timers of its checkpoint.
    TimersNotRebuilt,
    /// T2: a core fires only the timers of its first shard.
    OneShardFired,
    /// T3: the event of a timer does not check that its entity is due.
    FiredUnchecked,
    /// E1: a newer checkpoint replaces the one that is being copied.
    CopyReplaced,
    /// E6: a damaged record is reported, and not repaired.
    NothingRepaired,
    /// E10: a leap of the wall clock counts at once.
    LeapBelieved,
    /// E12: an entity with a timer stays in the cache.
    TimersStayCached,
    /// E15: finished reads are no progress.
    ReadsUncounted,
    /// T4: a timer that stays due is fired again at once.
    TimerNotPaused,
    /// T5: no alarm names a timer that stays due.
    StuckTimerUntold,
    /// X15: a parcel runs while an earlier turn has one of its rows.
    ParcelRunsEarly,
    /// A2: a checkpoint begins while a turn of its slot is held.
    CheckpointInHeldTurn,
    /// A3: a run that has missed a row counts.
    MissLooksAbsent,
    /// X15: a parcel runs by the logic that its home has in force by then.
    ParcelByLaterLogic,
    /// W9: a slice judges the asks of a slot as they arrive.
    AsksAsTheyCome,
    /// W10: a verdict leaves before the first submissions that it names have ended.
    UndecidedTold,
    /// W12: a duplicate names its own shard as the first.
    FirstShardForgotten,
    /// W13: a new key passes behind one that met a full slice.
    FullOvertaken,
    /// Y9: a base names a piece that it has not read back.
    PieceTrustedByName,
    /// Y10: the scrub believes what it once read of an object.
    ScrubTrustsMemory,
    /// Y12: a restore takes the last object for the last slot.
    LaterSlotsIgnored,
    /// A16: a note sees what earlier members of its transaction have changed.
    NoteSeesTransaction,
    /// A16: the note of a transaction's member goes with the rest.
    NoteUndone,
    /// Z3: a module's memory keeps what a call has written.
    MemoryNotReset,
    /// Z7: the cores hear of a switch before they have its module.
    SwitchBeforeLoad,
    /// Z8: the leader orders a switch while events are under way.
    AdmittedAcrossSwitch,
    /// C9: a read or a query is served between two turns of one slot.
    ReadInMidSlot,
    /// B26: a core takes every read that comes.
    ReadsUnbounded,
    /// B29: a core runs all its queries without a pause.
    QueriesWithoutPause,
    /// G26: a checkpoint lists history of later slots.
    LaterHistoryListed,
    /// G27: a merge drops a tombstone although history has the row that it hides.
    HistoryReturns,
}

/// Whether this fault is to be committed now.
#[cfg(not(feature = "canaries"))]
#[inline(always)]
#[must_use]
pub const fn armed(_: Canary) -> bool {
    false
}

/// Whether this fault is to be committed now.
#[cfg(feature = "canaries")]
#[must_use]
pub fn armed(canary: Canary) -> bool {
    ARMED.load(core::sync::atomic::Ordering::Relaxed) == canary as u8
}

/// Arms one fault for the whole process, or none.
#[cfg(feature = "canaries")]
pub fn arm(canary: Option<Canary>) {
    let number = canary.map_or(0, |canary| canary as u8);
    ARMED.store(number, core::sync::atomic::Ordering::Relaxed);
}

#[cfg(feature = "canaries")]
static ARMED: core::sync::atomic::AtomicU8 = core::sync::atomic::AtomicU8::new(0);
