//! Looks for an entity that does not fit a new index or a migration, before a publish changes anything (A34, Z46).

use alloc::collections::BTreeSet;
use alloc::string::String;

use assize_domain::modules::IndexName;
use assize_domain::{Domain, DomainRegistry, text_id};

use super::walk::Walk;
use super::{Cluster, Halt, Place, job};
use crate::agreed::Agreed;

/// One search.
#[derive(Debug, Default)]
pub struct MisfitSearch {
    place: Place,
    moved: BTreeSet<IndexName>,
}

/// What a step of a search has come to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Searched {
    /// All entities fit. Their migrations would move some in these indexes.
    AllFit(BTreeSet<IndexName>),
    /// Those so far fit.
    GoesOn,
    /// This names one that does not, and the index.
    Misfit(String),
    /// This names one whose migration fails, and the cause.
    Fails(String),
}

impl MisfitSearch {
    /// Looks at the next entities. `filling` has the new types and the new code.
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
            return Ok(Searched::AllFit(self.moved.clone()));
        }
        let walk =
            Walk { domains, domain: filling.id(), routing: agreed.routing(), shards: agreed.shard_count };
        let (found, next) = walk.step(cluster, self.place, end).await?;
        for entity in &found {
            let kind = text_id::tag_of(entity.id) & KIND_BITS;
            match job::try_migration(filling, entity) {
                Ok(indexes) => self.moved.extend(indexes.into_iter().map(|name| IndexName { kind, name })),
                Err(why) => return Ok(Searched::Fails(why)),
            }
            if let Some(why) = job::misfit(filling, entity) {
                return Ok(Searched::Misfit(why));
            }
        }
        self.place = next;
        Ok(Searched::GoesOn)
    }
}

/// The highest bit of an id says whether the others are a hash.
const KIND_BITS: u8 = 0x7f;
