//! What the cores need for talking to the other replicas: the secret, random bytes, who this one is.

use std::io;
use std::sync::Arc;

use assize_domain::DomainRegistry;
use assize_node::Layout;
use assize_node::{FederationConfig, Secret};
use assize_wal::superblock::Superblock;
use assize_wire::peer::{PeerIdentity, PeerPorts};
use assize_wire::{CoreId, EngineVersion};

use super::BootError;
use crate::config::{Agreed, Config};

/// What one start draws or reads for it, also in a cluster of one, which may get peers at any time.
pub(super) struct Peers {
    secret: Secret,
    entropy: [u8; 32],
}

impl Peers {
    /// Draws random bytes.
    pub(super) fn draw(secret: Secret) -> Result<Peers, BootError> {
        let mut entropy = [0; 32];
        getrandom::fill(&mut entropy)
            .map_err(|error| BootError::Io("drawing nonces", io::Error::other(error.to_string())))?;
        Ok(Peers { secret, entropy })
    }

    /// What one core's Federation is told.
    pub(super) fn of_core(
        &self,
        core: CoreId,
        layout: &Arc<Layout>,
        superblock: &Superblock,
        identity: &PeerIdentity,
        logged: EngineVersion,
    ) -> FederationConfig {
        let layout = Arc::clone(layout);
        let Peers { secret, entropy } = self;
        FederationConfig {
            core,
            layout,
            identity: identity.clone(),
            logged,
            incarnation: superblock.incarnation,
            generations: superblock.generations,
            list: superblock.list.clone(),
            secret: secret.clone(),
            entropy: *entropy,
        }
    }
}

/// What this replica says of itself.
pub(super) fn identity(
    agreed: &Agreed,
    superblock: &Superblock,
    config: &Config,
    registry: &DomainRegistry,
    ports: PeerPorts,
) -> PeerIdentity {
    let domains: Vec<String> =
        agreed.domains.iter().map(|domain| format!("{} v{}", domain.name, domain.version)).collect();
    PeerIdentity {
        cluster: agreed.cluster,
        replica: superblock.replica,
        replicas: agreed.replicas,
        shards: agreed.shard_count,
        agreed: agreed.hash(),
        generation: superblock.generation(),
        failure_domain: PeerIdentity::failure_domain_of(&config.failure_domain_name()),
        ports,
        domains: domains.join(", "),
        speaks: registry.speaks(),
        later: Default::default(),
        logic: registry.versions().collect(),
    }
}
