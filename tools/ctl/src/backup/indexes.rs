//! Compares indexes with their entities in bounded memory (Y30). All replicas would agree on a wrong index, so no
//! digest shows one.

use std::sync::Arc;

use assize_domain::notation::entity_in_words;
use assize_domain::reach::Reach;
use assize_domain::{Domain, EntityId};
use assize_node::agreed::Agreed;
use assize_node::retrace::{Retrace, RetraceError};
use assize_node::sweep::Job;
use assize_tools::shown::harmless;
use assize_wire::ShardId;

use super::sweeps::unfinished;
use crate::exit::Ended;

/// What is wrong, a sentence for each index.
pub(crate) fn check_indexes(states: &mut Retrace, agreed: &Agreed) -> Result<Vec<String>, Ended> {
    let domains = Arc::clone(states.domains());
    let in_force = states.logic();
    let mut findings = Vec::new();
    for logic in in_force.iter() {
        if let Some(domain) = domains.get(logic)
            && let Some(reach) = domain.reach().filter(|reach| !reach.indexes().is_empty())
        {
            let is_filling = unfinished(states, agreed, logic)?.contains(&Job::Fill);
            findings.extend(check_domain(states, agreed, domain, reach, is_filling)?);
        }
    }
    Ok(findings)
}

/// The entities that one index lacks for one cause.
struct Lack {
    index: &'static str,
    is_misfit: bool,
    first: String,
    others: u64,
}

fn check_domain(
    states: &mut Retrace,
    agreed: &Agreed,
    domain: &dyn Domain,
    reach: &dyn Reach,
    is_filling: bool,
) -> Result<Vec<String>, RetraceError> {
    let mut lacks: Vec<Lack> = Vec::new();
    let mut balance: i64 = 0;
    each_entity(states, agreed, domain, |states, entity, state| {
        // The sweep may still come to it.
        if is_filling && reach.fill(entity).is_some() {
            return Ok(());
        }
        let mut read = Ok(());
        let mut page =
            |page| states.state(agreed, domain.id(), page).map_err(|error| read = Err(error)).ok()?;
        let tally = reach.tally(entity, state, &mut page);
        read?;
        balance += tally.unwrap_or(0);
        for (index, is_misfit) in [(tally.err(), false), (reach.misfit(entity, state), true)] {
            let Some(index) = index else { continue };
            match lacks.iter_mut().find(|lack| (lack.index, lack.is_misfit) == (index, is_misfit)) {
                Some(lack) => lack.others += 1,
                None => {
                    lacks.push(Lack { index, is_misfit, first: name_of(domain, entity, state), others: 0 })
                }
            }
        }
        Ok(())
    })?;
    let mut findings: Vec<String> = lacks.iter().map(|lack| lack.in_words(domain.name())).collect();
    if balance != 0 && !is_filling && lacks.iter().all(|lack| lack.is_misfit) {
        findings.push(format!("an index of {} has entries that belong to no entity", domain.name()));
    }
    Ok(findings)
}

impl Lack {
    fn in_words(&self, domain: &str) -> String {
        let Lack { index, first, others, .. } = self;
        let others = if *others > 0 { format!(" and {others} more") } else { String::new() };
        let advice = match self.is_misfit {
            true => {
                "The first id of `equal` is in another partition than the entity: change or remove each such entity"
            }
            false => {
                "Add another index to that kind, because its backfill enters each entity into all of them"
            }
        };
        format!("the index `{index}` of {domain} lacks {first}{others}. {advice}")
    }
}

/// Gives each entity and each page of a domain with its state.
pub(super) fn each_entity(
    states: &mut Retrace,
    agreed: &Agreed,
    domain: &dyn Domain,
    mut take: impl FnMut(&mut Retrace, EntityId, &[u8]) -> Result<(), RetraceError>,
) -> Result<(), RetraceError> {
    for shard in 0..agreed.shard_count {
        let mut next: Option<u32> = Some(0);
        while let Some(from) = next {
            let step = states.scan(ShardId(shard), domain.id(), from)?;
            next = step.next;
            for (entity, state) in step.entities {
                take(states, entity, &state.expect("no event runs"))?;
            }
        }
    }
    Ok(())
}

/// The name by which an operator can look an entity up.
pub(super) fn name_of(domain: &dyn Domain, entity: EntityId, state: &[u8]) -> String {
    harmless(&entity_in_words(domain, entity, state)).to_string()
}
