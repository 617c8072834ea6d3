//! Compares indexes with their entities in bounded memory (A12). All replicas would agree on a wrong index, so no
//! digest shows one.

use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;

use assize_domain::reach::Reach;
use assize_wire::DomainId;

use super::{Retrace, RetraceError};
use crate::agreed::Agreed;

impl Retrace {
    /// What differs, if anything does. A domain that is filling an index is left out.
    ///
    /// # Errors
    /// [`RetraceError`]: an entity cannot be read.
    pub fn compare_indexes(&mut self, agreed: &Agreed) -> Result<Option<String>, RetraceError> {
        let (domains, versions) = (Arc::clone(&self.domains), self.logic);
        for logic in versions.iter() {
            let reach = domains.get(logic).and_then(|domain| domain.reach());
            if let Some(reach) = reach.filter(|reach| !reach.fills() && !reach.indexes().is_empty())
                && let Some(why) = self.compare_domain(agreed, logic.domain, reach)?
            {
                return Ok(Some(format!("an index of domain {} {why}", logic.domain.0)));
            }
        }
        Ok(None)
    }

    fn compare_domain(
        &mut self,
        agreed: &Agreed,
        domain: DomainId,
        reach: &dyn Reach,
    ) -> Result<Option<String>, RetraceError> {
        let mut balance: i64 = 0;
        for shard in 0..self.shards.len() {
            let mut next: Option<u32> = Some(0);
            while let Some(from) = next {
                self.shards[shard].handle_scan(0, domain, from);
                while self.serve_disk()? {}
                let (_, step) = self.shards[shard].store.poll_scanned().expect("the disk has answered");
                next = step.next;
                for (entity, state) in step.entities {
                    let mut read: Result<(), RetraceError> = Ok(());
                    let mut page =
                        |page| self.state(agreed, domain, page).map_err(|error| read = Err(error)).ok()?;
                    let bytes: Option<i64> = reach.tally(entity, &state.expect("no event runs"), &mut page);
                    read?;
                    let Some(bytes) = bytes else { return Ok(Some(format!("lacks the entity {entity}"))) };
                    balance += bytes;
                }
            }
        }
        Ok((balance != 0).then(|| "has entries that belong to no entity".into()))
    }
}
