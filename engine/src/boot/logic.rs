//! Which logic evaluates: what was agreed at `format`, what the cluster switched to since (R5), and what this program
//! has.

use assize_domain::{DomainRegistry, LogicVersion, LogicVersions};
use assize_node::{LogicStart, Program};
use assize_wal::Superblock;
use assize_wal::recovery::Recovered;
use assize_wire::EngineVersion;
use assize_wire::accept::Accept;
use assize_wire::version::ENGINE;

use super::BootError;
use crate::config::{Agreed, ConfigFile};

/// What a start found out about it.
#[derive(Clone, Copy)]
pub(super) struct Logic {
    /// What evaluates the first slot above the checkpoint.
    pub(super) in_force: LogicVersions,
    /// What the operator wants, as far as it is above that.
    pub(super) wanted: LogicVersions,
    /// The newest version of the engine that the log or the checkpoint has switched to.
    pub(super) logged: EngineVersion,
}

/// What evaluates the first slot above the checkpoint: the checkpoint says so. Without one it is what the cluster began
/// with; switches above it are in the log.
pub(super) fn in_force(agreed: &Agreed, recovered: &Recovered) -> LogicVersions {
    // A checkpoint of which nothing is used has no parts: then nothing is evaluated before another is taken over (R3).
    let part = recovered.checkpoint.as_ref().and_then(|checkpoint| checkpoint.parts.first());
    part.map_or_else(|| agreed.logic(), |part| part.head.logic)
}

/// What the control core may order.
pub(super) fn logic_start(
    recovered: &Recovered,
    domains: &DomainRegistry,
    wanted: LogicVersions,
) -> LogicStart {
    LogicStart { program: Program::of(domains).beginning_with(first_logic(recovered, domains)), wanted }
}

/// What this program begins a new cluster with, where `[logic]` has no entry (V13). Nothing beside a checkpoint.
///
/// The agreed parameters keep the first versions of the bundled domains. So `format` with the same options gives the
/// same cluster in every release, and the first slot switches.
fn first_logic(recovered: &Recovered, domains: &DomainRegistry) -> LogicVersions {
    let mut first = LogicVersions::NONE;
    if recovered.checkpoint.is_none() {
        first.set(LogicVersion { domain: ENGINE, version: EngineVersion::NEWEST.0 });
        for bundled in assize_client::bundled_domains().iter() {
            let logic = LogicVersion { domain: bundled.id(), version: bundled.version() };
            if domains.get(logic).is_some_and(|own| own.name() == bundled.name()) {
                first.set(logic);
            }
        }
    }
    first
}

/// Whether this start evaluates nothing, and only waits for a peer's checkpoint. It needs no logic then: the versions
/// that the cluster began with may have left the program long ago.
pub(super) fn awaits_checkpoint(superblock: &Superblock, recovered: &Recovered) -> bool {
    superblock.quarantine.is_some_and(|quarantine| quarantine.ends_by_take_over())
        && recovered.checkpoint.as_ref().is_none_or(|checkpoint| checkpoint.parts.is_empty())
}

/// Whether this program can evaluate the cluster's first slot.
pub(crate) fn has_first_logic(agreed: &Agreed, domains: &DomainRegistry) -> bool {
    check(agreed, agreed.logic(), domains).is_ok()
}

/// Whether this program has the cluster's domains, and those versions of them. It may have more.
pub(super) fn check(
    agreed: &Agreed,
    in_force: LogicVersions,
    domains: &DomainRegistry,
) -> Result<(), BootError> {
    // Of a domain that joined after `format` the cluster knows only the number.
    let agreed_name = |logic: LogicVersion| {
        agreed.domains.iter().find(|domain| domain.id == logic.domain).map(|domain| domain.name.as_str())
    };
    let name_of = |logic: LogicVersion| {
        agreed_name(logic).map_or_else(|| format!("domain {}", logic.domain), str::to_owned)
    };
    let has = |logic: LogicVersion| {
        domains.get(logic).is_some_and(|domain| agreed_name(logic).is_none_or(|name| name == domain.name()))
    };
    // Only the entities say which versions are modules. The loader looks there, and the replica stops for any other.
    let may_be_module =
        |logic: LogicVersion| domains.meets_modules(&in_force) && domains.get(logic).is_none();
    let has_own_255 = agreed_name(assize_domain::modules::CATALOG).is_some();
    if in_force.iter().all(|logic| has(logic) || may_be_module(logic) && !has_own_255) {
        return Ok(());
    }
    let needed: Vec<String> =
        in_force.iter().map(|logic| format!("{} v{}", name_of(logic), logic.version)).collect();
    let registered: Vec<String> =
        domains.iter().map(|domain| format!("{} v{}", domain.name(), domain.version())).collect();
    Err(BootError::Domains { needed: needed.join(", "), registered: registered.join(", ") })
}

/// Says which domains of this program the cluster lacks, as far as this disk knows, and how each joins it.
pub(super) fn tell_of_others(logic: &Logic, recovered: &Recovered, domains: &DomainRegistry) {
    let (mut known, newest): (LogicVersions, LogicVersions) = (logic.in_force, domains.newest());
    if newest.iter().all(|of_program| known.get(of_program.domain).is_some()) {
        return;
    }
    for accept in recovered.accepted.iter().filter_map(|slot| Accept::parse(&slot.payload).ok()) {
        let switches = accept.manifest.switches();
        switches.filter(|version| domains.get(*version).is_some()).for_each(|version| known.set(version));
    }
    for domain in
        newest.iter().filter(|other| known.get(other.domain).is_none()).filter_map(|other| domains.get(other))
    {
        let (name, version) = (domain.name(), domain.version());
        let step = match logic.wanted.get(domain.id()) {
            None => format!("set `[logic] {name} = {version}` on each replica to add it"),
            Some(_) => "it joins once every replica has it".to_owned(),
        };
        tracing::info!("the cluster has no domain {name} yet, so its events are invalid: {step}");
    }
}

/// What `[logic]` asks for. It refuses a configuration that names logic which this program lacks.
pub(crate) fn wanted_logic(file: &ConfigFile, domains: &DomainRegistry) -> Result<LogicVersions, BootError> {
    check_held_timers(file, domains)?;
    let mut wanted = LogicVersions::NONE;
    for (name, version) in &file.config.logic {
        let found = domains.iter().find(|domain| domain.name() == name && domain.version() == *version);
        let Some(domain) = found else {
            let all: Vec<String> =
                domains.iter().map(|domain| format!("{} = {}", domain.name(), domain.version())).collect();
            let accepted = format!("what this program has: {}. A module needs no entry here", all.join(", "));
            return Err(BootError::Config(file.source.refuse(
                "logic",
                format!("{name} = {version}"),
                accepted,
            )));
        };
        wanted.set(LogicVersion { domain: domain.id(), version: *version });
    }
    Ok(wanted)
}

/// Checks the domains that `[time] hold_timers` names.
fn check_held_timers(file: &ConfigFile, domains: &DomainRegistry) -> Result<(), BootError> {
    for name in &file.config.time.hold_timers {
        if !domains.iter().any(|domain| domain.name() == name) {
            let accepted = "names of this program's domains. A module's timers cannot be held".to_owned();
            return Err(BootError::Config(file.source.refuse("time.hold_timers", name.clone(), accepted)));
        }
    }
    Ok(())
}

pub(super) fn warn_of_held_timers(file: &ConfigFile) {
    for name in &file.config.time.hold_timers {
        tracing::warn!(code = %"timers-held", domain = name, "this replica fires no timer of that domain");
    }
}
