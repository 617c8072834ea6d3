//! No core hears of a switch before all cores have its module (Z7).
//!
//! Such a slot is held until all earlier ones are published. So every replica reads the catalog as it stood at that
//! slot, and nothing is under way while its cores change their registry. A start does the same at its checkpoint.

use alloc::sync::Arc;

use assize_domain::DomainRegistry;
use assize_wire::canary::{self, Canary};
use assize_wire::manifest::Ordered;
use assize_wire::version::ENGINE;
use assize_wire::{LogicVersions, Slot};

use crate::messages::CoreMessage;
use crate::module_messages::{ModuleMessage, ModuleOutput};
use crate::outbox::Outbox;
use crate::output::Output;
use crate::standing::Standing;

pub(crate) struct Loading {
    domains: Arc<DomainRegistry>,
    stage: Stage,
    /// The slot that waits. None at a start.
    held: Option<Arc<Ordered>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Done,
    /// These versions are needed once the earlier slots are published.
    Needed(LogicVersions),
    /// The shell loads them.
    Asked,
    /// So many cores lack the new registry.
    Adopting(usize),
}

impl Loading {
    pub(crate) fn new(domains: Arc<DomainRegistry>, in_force: LogicVersions) -> Loading {
        let stage = if domains.meets_modules(&in_force) { Stage::Needed(in_force) } else { Stage::Done };
        Loading { domains, stage, held: None }
    }

    /// Whether the cores have all that the Docket has handed out.
    pub(super) fn is_done(&self) -> bool {
        self.stage == Stage::Done && self.held.is_none()
    }

    /// The next slot that the cores may hear of. `chosen` gives one more, before which these versions are in force.
    #[inline(always)]
    pub(super) fn poll_slot(
        &mut self,
        in_force: &LogicVersions,
        chosen: impl FnOnce() -> Option<Arc<Ordered>>,
    ) -> Option<Arc<Ordered>> {
        if !self.is_done() {
            return self.held.take_if(|_| self.stage == Stage::Done);
        }
        let ordered = chosen()?;
        if ordered.manifest.switches().all(|version| version.domain == ENGINE) {
            return Some(ordered);
        }
        let mut next = *in_force;
        ordered.manifest.switches().for_each(|version| next.set(version));
        if !self.domains.meets_modules(&next) || canary::armed(Canary::SwitchBeforeLoad) {
            return Some(ordered);
        }
        self.stage = Stage::Needed(next);
        self.held = Some(ordered);
        None
    }

    /// The replica has published through this slot.
    #[inline]
    pub(super) fn step(&mut self, published: Slot, out: &mut Outbox) {
        if let Stage::Needed(versions) = self.stage
            && self.held.as_ref().is_none_or(|held| published.next() >= held.manifest.slot)
        {
            self.stage = Stage::Asked;
            out.tell(Output::Module(ModuleOutput::Wanted(versions)));
        }
    }

    pub(super) fn handle_loaded(&mut self, domains: Arc<DomainRegistry>, at: &Standing, out: &mut Outbox) {
        assert!(self.stage == Stage::Asked, "Z7: nobody has asked for these modules");
        out.send_all(at, || CoreMessage::Module(ModuleMessage::Adopt(Arc::clone(&domains))));
        self.stage = Stage::Adopting(at.layout.cores().count());
        self.domains = domains;
    }

    pub(super) fn handle_adopted(&mut self) {
        self.stage = match self.stage {
            Stage::Adopting(1) => Stage::Done,
            Stage::Adopting(cores) => Stage::Adopting(cores - 1),
            _ => panic!("Z7: a core has adopted a registry that nobody sent"),
        };
    }
}
