//! The protocol between the replicas of a cluster: frames, the greeting, and the messages of both lanes.
//!
//! The greeting has one layout forever, which the crate's README has byte by byte; in it two replicas agree on the
//! version in which they say everything else. `archive/` has the layout of those messages.

mod archive;
mod checkpoint;
mod docket;
mod error;
mod fitness;
pub mod former;
mod frame;
mod generation;
mod hello;
mod meeting;
mod message;
mod refused;
mod repair;

pub use checkpoint::{CheckpointOffer, CheckpointRecord, CheckpointTold, PartItem};
pub use docket::{Chosen, DocketMessage, Promised};
pub use error::PeerMessageError;
pub use fitness::{Fitness, Unfit};
pub use frame::{
    PEER_FRAME_HEADER_BYTES, PeerFrame, PeerFrameError, PeerFrameHead, PeerKind, PeerParsed, write_peer_frame,
};
pub use generation::{Generation, Generations};
pub use hello::{Lane, PeerHello, PeerIdentity, PeerPorts, PeerProof, PeerWelcome};
pub use meeting::Meeting;
pub use message::{ControlMessage, PeerMessage, ShardMessage};
pub use refused::{PeerRedirect, PeerRefusal, PeerRefused};
pub use repair::{Datum, RecordCopy, ShardNews};
