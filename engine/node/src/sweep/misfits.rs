//! Looks for an entity that does not fit a new index, before a publish changes anything (A34).

use alloc::string::String;

use assize_domain::{Domain, DomainRegistry};

use super::walk::Walk;
use super::{Cluster, Halt, Place, job};
use crate::agreed::Agreed;

/// One search.
#[derive(Debug, Default)]
pub struct MisfitSearch {
    place: Place,
}

/// What a step of a search has come to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Searched {
    /// All entities fit.
    AllFit,
    /// Those so far fit.
    GoesOn,
    /// This names one that does not, and the index.
    Misfit(String),
}

impl MisfitSearch {
    /// Looks at the next entities. `filling` is the version that would fill the index.
    ///
    /// # Errors
    /// [`Halt`]
    pub async fn step(
        &mut self,
        cluster: &mut impl Cluster,
        domains: &DomainRegistry,
        agreed: &Agreed,
        filling: &dyn Domain,
    ) -> Result<Searched, Halt> {
        let end = Place::end(agreed.shard_count);
        if self.place >= end {
            return Ok(Searched::AllFit);
        }
        let walk =
            Walk { domains, domain: filling.id(), routing: agreed.routing(), shards: agreed.shard_count };
        let (found, next) = walk.step(cluster, self.place, end).await?;
        if let Some(why) = found.iter().find_map(|entity| job::misfit(filling, entity)) {
            return Ok(Searched::Misfit(why));
        }
        self.place = next;
        Ok(Searched::GoesOn)
    }
}
