//! Which core owns which shard, and which one has the control role: a replica's own choice, invisible to outcomes.

use alloc::vec::Vec;

use assize_wire::{CoreId, ShardId};

/// The core map of one replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Layout {
    /// The owner of each shard. Every shard has exactly one.
    owners: Vec<CoreId>,
    cores: u16,
    /// The core that runs the Docket.
    pub control: CoreId,
}

impl Layout {
    /// The map in which `cores[c]` owns the listed shards.
    ///
    /// # Panics
    /// When a shard has two owners or none: configuration is validated before it gets here.
    #[must_use]
    pub fn new(cores: &[Vec<ShardId>], control: CoreId) -> Layout {
        let shards = cores.iter().map(Vec::len).sum();
        let mut owners: Vec<Option<CoreId>> = (0..shards).map(|_| None).collect();
        for (core, owned) in cores.iter().enumerate() {
            for shard in owned {
                let before = owners[usize::from(shard.0)].replace(CoreId(core as u16));
                assert_eq!(before, None, "shard {shard} has two owners");
            }
        }
        assert!(usize::from(control.0) < cores.len(), "control core {control} of {}", cores.len());
        let owners = owners.into_iter().map(|owner| owner.expect("each shard is owned")).collect();
        Layout { owners, cores: cores.len() as u16, control }
    }

    /// The core that owns `shard`.
    #[must_use]
    pub fn owner(&self, shard: ShardId) -> CoreId {
        self.owners[usize::from(shard.0)]
    }

    /// The shard whose core keeps the outcomes of this one, which a restore may have given up (X20).
    #[must_use]
    pub fn keeper(&self, shard: ShardId) -> ShardId {
        ShardId(shard.0 % self.shards())
    }

    /// The shards that `core` owns, ascending.
    #[must_use]
    pub fn owned_by(&self, core: CoreId) -> Vec<ShardId> {
        (0..self.shards()).map(ShardId).filter(|shard| self.owner(*shard) == core).collect()
    }

    /// How many shards there are.
    #[must_use]
    pub fn shards(&self) -> u16 {
        self.owners.len() as u16
    }

    /// Every core.
    pub fn cores(&self) -> impl Iterator<Item = CoreId> + use<> {
        (0..self.cores).map(CoreId)
    }

    /// How many cores have a shard.
    fn owners(&self) -> u32 {
        self.cores().filter(|core| self.owners.contains(core)).count() as u32
    }

    /// Events at which a stripe is sealed at the latest. Large stripes on few entities can only run one after the
    /// other, and small ones fall into groups (X10). So more cores share a slot of about the same size.
    pub(crate) fn stripe_events(&self) -> u32 {
        (16_384 / self.owners()).max(1024)
    }

    /// The size of a step, where few cores take so many events in one. Many cores wait for each other more often.
    pub(crate) fn step_events(&self, of_few: u32) -> u32 {
        if self.owners() > 2 { of_few.div_ceil(2) } else { of_few }
    }
}
