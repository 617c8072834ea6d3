//! Runs the migrations of a module on each entity of the last states (Z46).

use std::collections::BTreeMap;
use std::fmt;

use assize_domain::EntityId;
use assize_node::agreed::Agreed;
use assize_node::retrace::{Retrace, RetraceError};
use assize_tools::shown::harmless;

use super::new_rules::NewRules;
use crate::backup::indexes::{each_entity, name_of};
use crate::print::on_one_line;

/// What they have come to, by kind. Its text has the examples and each failure.
#[derive(Default)]
pub(super) struct Migrations(BTreeMap<&'static str, OfKind>);

#[derive(Default)]
struct OfKind {
    migrated: u64,
    examples: Vec<String>,
    /// By cause, the names of the entities.
    failures: BTreeMap<String, Vec<String>>,
    /// Of each cause, the first old state.
    failed_states: BTreeMap<String, String>,
}

impl Migrations {
    pub(super) fn try_on(
        states: &mut Retrace,
        agreed: &Agreed,
        rules: &NewRules,
    ) -> Result<Migrations, RetraceError> {
        let mut all = Migrations::default();
        let domain = rules.domain();
        let Some((reach, notation)) = domain.reach().filter(|reach| reach.migrates()).zip(domain.notation())
        else {
            return Ok(all);
        };
        let old_state = |entity: EntityId, state: &[u8]| {
            rules.old_domain().notation().and_then(|old| old.state_to_json(entity, state)).unwrap_or_default()
        };
        each_entity(states, agreed, domain, |_, entity, state| {
            let Some(tried) = reach.try_migration(entity, state) else { return Ok(()) };
            let kind = all.0.entry(notation.kind_of(entity).unwrap_or_default()).or_default();
            match tried {
                Ok(_) if kind.examples.len() < EXAMPLES_MAX => {
                    let new = notation.state_to_json(entity, state).unwrap_or_default();
                    let name = name_of(domain, entity, state);
                    kind.examples.push(format!("{name}\n  old  {}\n  new  {new}", old_state(entity, state)));
                    kind.migrated += 1;
                }
                Ok(_) => kind.migrated += 1,
                Err(cause) => {
                    let cause = on_one_line(&cause).to_string();
                    kind.failed_states
                        .entry(cause.clone())
                        .or_insert_with(|| old_state(entity, state).to_string());
                    kind.failures.entry(cause).or_default().push(name_of(domain, entity, state));
                }
            }
            Ok(())
        })?;
        Ok(all)
    }

    pub(super) fn has_tried(&self) -> bool {
        !self.0.is_empty()
    }

    pub(super) fn has_failed(&self) -> bool {
        self.0.values().any(|kind| !kind.failures.is_empty())
    }

    /// A line for each kind.
    pub(super) fn write_summary(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, kind) in &self.0 {
            let failed: u64 = kind.failures.values().map(|names| names.len() as u64).sum();
            let all = kind.migrated + failed;
            match failed {
                0 => writeln!(f, "The migration of `{name}` succeeds for all {all} entities.")?,
                _ => writeln!(
                    f,
                    "The publish would fail: the migration of `{name}` fails for {failed} of {all} entities."
                )?,
            }
        }
        Ok(())
    }
}

impl fmt::Display for Migrations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for kind in self.0.values() {
            kind.examples.iter().try_for_each(|example| writeln!(f, "{}\n", harmless(example)))?;
            for ((cause, names), old) in kind.failures.iter().zip(kind.failed_states.values()) {
                writeln!(f, "{}\n  old  {}\n  new  {}\n", names.join(", "), harmless(old), harmless(cause))?;
            }
        }
        Ok(())
    }
}

const EXAMPLES_MAX: usize = 3;
