//! The domains of a replica, for the threads beside its cores.

use std::sync::{Arc, Mutex};

use assize_domain::DomainRegistry;

use crate::locked;

/// A registry never changes. The loader puts a new one here for each module, before any core has it.
#[derive(Clone, Debug, Default)]
pub struct LiveDomains(Arc<Mutex<Arc<DomainRegistry>>>);

impl LiveDomains {
    /// The newest registry.
    #[must_use]
    pub fn get(&self) -> Arc<DomainRegistry> {
        Arc::clone(&locked(&self.0))
    }

    /// Replaces it.
    pub fn set(&self, domains: Arc<DomainRegistry>) {
        *locked(&self.0) = domains;
    }
}

impl From<Arc<DomainRegistry>> for LiveDomains {
    fn from(domains: Arc<DomainRegistry>) -> LiveDomains {
        LiveDomains(Arc::new(Mutex::new(domains)))
    }
}
