//! The domains of a replica, for the threads beside its cores.

use std::sync::Arc;

use arc_swap::ArcSwap;
use assize_domain::DomainRegistry;

/// A registry never changes. The loader puts a new one here for each module, before any core has it.
#[derive(Clone, Debug, Default)]
pub struct LiveDomains(Arc<ArcSwap<DomainRegistry>>);

impl LiveDomains {
    /// The newest registry.
    #[must_use]
    pub fn get(&self) -> Arc<DomainRegistry> {
        self.0.load_full()
    }

    /// Replaces it.
    pub fn set(&self, domains: Arc<DomainRegistry>) {
        self.0.store(domains);
    }
}

impl From<Arc<DomainRegistry>> for LiveDomains {
    fn from(domains: Arc<DomainRegistry>) -> LiveDomains {
        LiveDomains(Arc::new(ArcSwap::new(domains)))
    }
}
