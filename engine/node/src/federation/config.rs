//! What one core's Federation is told at start.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use assize_wire::manifest::ChosenList;
use assize_wire::peer::{Generation, Generations, PeerIdentity, PeerPorts};
use assize_wire::{ClusterId, CoreId, EngineVersion, Hash, Incarnation, ReplicaId, Speaks};

use crate::layout::Layout;

/// What one core's Federation is made of. Its lanes are those that the layout gives the core: the control lane on the
/// control core, and one for each of its shards.
#[derive(Clone, Debug)]
pub struct FederationConfig {
    /// This core.
    pub core: CoreId,
    /// Which core owns which lane.
    pub layout: Arc<Layout>,
    /// What this replica says of itself.
    pub identity: PeerIdentity,
    /// The newest version of the engine that this replica's log or checkpoint has switched to (V15).
    pub logged: EngineVersion,
    /// Raised at every start.
    pub incarnation: Incarnation,
    /// The disks of all replicas, as far as they were met (R3).
    pub generations: Generations,
    /// The newest list, if the cluster has had a change.
    pub list: Option<ChosenList>,
    /// What every replica of the cluster has and nobody else.
    pub secret: Secret,
    /// Random bytes, drawn for this start: nonces and the jitter of pauses come from them.
    pub entropy: [u8; 32],
}

impl FederationConfig {
    /// That of a cluster of one that never gets peers, so that nothing here is ever used.
    #[must_use]
    pub fn alone(core: CoreId, layout: Arc<Layout>, cluster: ClusterId) -> FederationConfig {
        let identity = PeerIdentity {
            cluster,
            replica: ReplicaId(0),
            replicas: 1,
            shards: layout.shards(),
            agreed: Hash::ZERO,
            generation: Generation::NONE,
            failure_domain: 0,
            ports: PeerPorts::default(),
            domains: String::new(),
            logic: Vec::new(),
            speaks: Speaks::THIS,
            later: Default::default(),
        };
        let (secret, entropy) = (Secret([0; 32]), [0; 32]);
        let (incarnation, generations) = (Incarnation(0), Generations::default());
        FederationConfig {
            core,
            layout,
            identity,
            logged: EngineVersion::FIRST,
            incarnation,
            generations,
            list: None,
            secret,
            entropy,
        }
    }
}

/// What the two ends of one connection must prove to each other (S3).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkProofs {
    /// This replica proves the first, and accepts any. Over TLS they are derived for this connection alone.
    pub secrets: Vec<Secret>,
    /// The replica whose certificate the other end showed.
    pub certified: Option<ReplicaId>,
}

/// The secret of a cluster. It is never shown.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(pub [u8; 32]);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(hidden)")
    }
}
