//! Why an operator's order was not carried out, and which status and title say so.

/// Why leadership was not handed over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeadershipProblem {
    /// There is no such replica.
    NoSuchReplica,
    /// Another replica leads, or none.
    NotLeading {
        /// Who does.
        leader: Option<u8>,
    },
    /// The one that is to lead does.
    LeadsAlready {
        /// Which one.
        leader: u8,
    },
    /// There is no connection to the one that is to lead.
    NotConnected,
    /// It does not answer the leader.
    NotAnswering,
    /// It lacks too much.
    TooFarBehind,
    /// It says that it could not lead.
    NotAble,
    /// None was named, and none could.
    NobodyAble,
    /// It is being handed over already.
    UnderWay,
    /// This replica stops.
    Stopping,
    /// The one that was to lead was not ready in time.
    Kept {
        /// This replica.
        leader: u8,
    },
    /// This replica lost leadership before.
    Lost,
    /// Another one leads than was told to.
    AnotherLeads {
        /// Which one.
        leader: u8,
    },
    /// Nobody is heard to lead yet.
    NobodyLeads,
}

impl LeadershipProblem {
    /// Its status, its title, and who leads.
    pub(crate) fn parts(self) -> (u16, &'static str, Option<u8>) {
        match self {
            LeadershipProblem::NoSuchReplica => (400, "No such replica", None),
            LeadershipProblem::NotLeading { leader } => (409, "Not leading", leader),
            LeadershipProblem::LeadsAlready { leader } => (409, "Leads already", Some(leader)),
            LeadershipProblem::NotConnected => (409, "Not connected", None),
            LeadershipProblem::NotAnswering => (409, "Not answering", None),
            LeadershipProblem::TooFarBehind => (409, "Too far behind", None),
            LeadershipProblem::NotAble => (409, "Not able to lead", None),
            LeadershipProblem::NobodyAble => (409, "Nobody able to lead", None),
            LeadershipProblem::UnderWay => (409, "Under way already", None),
            LeadershipProblem::Stopping => (409, "Stopping", None),
            LeadershipProblem::Kept { leader } => (503, "Leadership kept", Some(leader)),
            LeadershipProblem::Lost => (503, "Leadership lost", None),
            LeadershipProblem::AnotherLeads { leader } => (503, "Another one leads", Some(leader)),
            LeadershipProblem::NobodyLeads => (504, "Nobody leads yet", None),
        }
    }
}

/// Why the members were not changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MembersProblem {
    /// Another replica leads, or none.
    NotLeading {
        /// Who does.
        leader: Option<u8>,
    },
    /// The list is no longer the one that the operator saw.
    Changed,
    /// The operator has to confirm it.
    Unconfirmed,
    /// It cannot be done, or not now.
    Refused,
    /// It is not known whether it was decided.
    Undecided,
}

impl MembersProblem {
    /// Its status, its title, and who leads.
    pub(crate) fn parts(self) -> (u16, &'static str, Option<u8>) {
        match self {
            MembersProblem::NotLeading { leader } => (409, "Not leading", leader),
            MembersProblem::Changed => (409, "List changed", None),
            MembersProblem::Unconfirmed => (409, "Not confirmed", None),
            MembersProblem::Refused => (409, "Change refused", None),
            MembersProblem::Undecided => (504, "Not decided", None),
        }
    }
}

/// Why the cluster did not switch to a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpgradeProblem {
    /// Another replica leads, or none.
    NotLeading {
        /// Who does.
        leader: Option<u8>,
    },
    /// Replicas are not there, or do not have the version.
    Lacking,
    /// Another order is under way.
    UnderWay,
    /// It is not known whether it was decided.
    Undecided,
}

impl UpgradeProblem {
    /// Its status, its title, and who leads.
    pub(crate) fn parts(self) -> (u16, &'static str, Option<u8>) {
        match self {
            UpgradeProblem::NotLeading { leader } => (409, "Not leading", leader),
            UpgradeProblem::Lacking => (409, "Version missing", None),
            UpgradeProblem::UnderWay => (409, "Under way already", None),
            UpgradeProblem::Undecided => (504, "Not decided", None),
        }
    }
}
