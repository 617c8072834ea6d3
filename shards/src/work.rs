//! The kinds of step that a shard takes. A core asks its shards which is due, and takes the most urgent.

/// What a step of a shard does, the most urgent first (X12).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Work {
    /// It runs a parcel, or events on borrowed entities, for which later stripes may wait.
    Run,
    /// It runs a query, for which the next slot waits.
    Query,
    /// It answers a claim.
    Turn,
    /// It answers an ask.
    Judge,
    /// It puts outcomes and digest together.
    Compose,
    /// It examines events. The only shard of a replica also runs and composes them.
    Examine,
    /// It divides a stripe that waits into groups. That costs time, so it comes after the rest of the events' work.
    Divide,
    /// It runs a query for which no slot waits.
    LateQuery,
}

impl Work {
    /// Whether it is one run of a query.
    #[must_use]
    pub fn is_query(self) -> bool {
        matches!(self, Work::Query | Work::LateQuery)
    }

    /// Which of two things that may be due comes first.
    #[inline]
    pub(crate) fn most_urgent(one: Option<Work>, other: Option<Work>) -> Option<Work> {
        match (one, other) {
            (Some(one), Some(other)) => Some(one.min(other)),
            _ => one.or(other),
        }
    }
}
