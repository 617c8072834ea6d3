//! The program's domains, and those that the cluster describes (Z14). A publish may change those at any time.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use assize_api::DomainAnswer;
use assize_domain::DomainRegistry;
use assize_tools::described;

use crate::Failure;
use crate::replicas::Replicas;

pub(crate) struct Domains {
    pub(crate) own: Arc<DomainRegistry>,
    learnt: Mutex<Learnt>,
}

struct Learnt {
    /// By name.
    answers: BTreeMap<String, DomainAnswer>,
    /// The program's own, with those. It is replaced only when a description changes.
    all: Arc<DomainRegistry>,
}

impl Domains {
    pub(crate) fn new(own: DomainRegistry) -> Domains {
        let own = Arc::new(own);
        Domains { learnt: Mutex::new(Learnt { answers: BTreeMap::new(), all: Arc::clone(&own) }), own }
    }

    fn learnt(&self) -> MutexGuard<'_, Learnt> {
        self.learnt.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// All that are known so far.
    pub(crate) fn get(&self) -> Arc<DomainRegistry> {
        Arc::clone(&self.learnt().all)
    }

    /// Asks the cluster for a domain, unless no module can take its place.
    pub(crate) fn learn(&self, name: &str, replicas: &Replicas) -> Result<(), Failure> {
        if !described::may_differ(&self.own, name) {
            return Ok(());
        }
        let Some(answer) = replicas.domain(name)?.filter(|answer| described::replaces(answer, &self.own))
        else {
            return Ok(());
        };
        let mut learnt = self.learnt();
        let is_later = |known: &DomainAnswer| {
            known.versions.last() < answer.versions.last() && known.description != answer.description
        };
        if learnt.answers.get(&answer.name).is_none_or(is_later) {
            let mut answers = learnt.answers.clone();
            answers.insert(answer.name.clone(), answer);
            let mut all = DomainRegistry::clone(&self.own);
            for answer in answers.values() {
                described::adopt(&mut all, answer)?;
            }
            *learnt = Learnt { answers, all: Arc::new(all) };
        }
        Ok(())
    }

    /// The names of the program's own.
    pub(crate) fn own_names(&self) -> Vec<String> {
        let mut names: Vec<String> = self.own.iter().map(|domain| domain.name().to_owned()).collect();
        names.dedup();
        names
    }
}
