//! What two replicas tell each other of their common past, so that a disk which was set back to an older copy shows.

/// The first message on the control lane. It is said again whenever something in it changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Meeting {
    /// The pair's number, as it is durable on the sender's disk.
    pub number: u32,
    /// The number that the sender wants the pair to reach.
    pub wanted: u32,
    /// The sender takes part in agreement with the receiver, if the receiver says so, too.
    pub ready: bool,
    /// The sender knows that its own disk was set back.
    pub set_back: bool,
    /// With that disk it may have voted together with a third replica, which could not know.
    pub may_have_voted: bool,
}
