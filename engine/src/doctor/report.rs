//! The report of `assize doctor`: a table for people, an object for machines.

use super::facts::HostFacts;
use super::judge::{Finding, Needs, Verdict, capacities, configuration, judge};
use super::suggest::{cores_section, suggest_cores};
use super::{collect, facts::CpuFacts};
use crate::cli::DoctorCommand;
use crate::config::{Agreed, Config, ConfigError, ConfigFile, Entropy, FormatArgs};
use crate::exit::Exit;
use assize_domain::DomainRegistry;
use assize_gate::Gate;
use assize_tools::aside;
use serde_json::json;
use std::fmt::Write as _;
use std::io::{self, Write};
use std::path::PathBuf;

/// Runs `assize doctor` and prints its report: [`Exit::Host`] if this host cannot serve, [`Exit::Usage`] if the
/// configuration given is refused, otherwise [`Exit::Success`], warnings or not.
///
/// # Errors
/// The report cannot be written.
pub(crate) fn run_for(
    command: &DoctorCommand,
    domains: &DomainRegistry,
    out: &mut dyn Write,
) -> io::Result<Exit> {
    let (file, directory) = match target(command) {
        Ok(target) => target,
        Err(error) => {
            aside::say(error);
            return Ok(Exit::Usage);
        }
    };
    let facts = collect(&directory, true);
    let formatted = super::disk::agreed_in(&directory);
    let refused = file.as_ref().map(|file| refusal(file, &facts, formatted.as_ref(), domains));
    let config = file.map(|file| file.config);
    // Without a configuration the host is judged for the one suggested.
    let config = config.unwrap_or_else(|| Config {
        cores: suggest_cores(&facts.cpus, None),
        data_directory: directory,
        ..Config::default()
    });
    let mut findings = judge(&facts, &Needs::of(&config));
    findings.extend(super::judge::processor(std::env::consts::ARCH));
    findings.extend(super::journals(&config));
    findings.extend(super::leases::leases_finding(&config));
    findings.extend(super::rdma_findings(&config, facts.memlock));
    let list = crate::boot::list_in(&config.data_directory);
    findings.extend(super::address_findings(&config, list.as_deref()));
    findings.extend(super::founders_finding(&config, list.as_deref()));
    findings.extend(tables(formatted.map(|agreed| agreed.under(list.as_deref())), &config, domains));
    let fatal = findings.iter().any(|finding| finding.verdict == Verdict::Fatal);
    findings.extend(refused.as_ref().map(|refused| configuration(refused.as_ref())));
    let refused = refused.flatten();
    if command.json {
        writeln!(out, "{}", json(&facts, &findings))?;
    } else {
        write!(out, "{}\n{}", table(&findings), suggestion(&facts.cpus))?;
    }
    if let Some(refused) = &refused {
        aside::say(refused);
    }
    Ok(match (fatal, refused) {
        (true, _) => Exit::Host,
        (false, Some(_)) => Exit::Usage,
        (false, None) => Exit::Success,
    })
}

/// Why `serve` would refuse the configuration, or a file that it names.
fn refusal(
    file: &ConfigFile,
    facts: &HostFacts,
    agreed: Option<&Agreed>,
    domains: &DomainRegistry,
) -> Option<ConfigError> {
    let list = crate::boot::list_in(&file.config.data_directory);
    let configured = assize_wire::Members::first(file.config.federation.replicas.len().max(1) as u8, 1);
    let members = agreed.map_or(configured, |agreed| agreed.members(list.as_deref()));
    let valid = file.validate_under(&facts.cpus.allowed, agreed, list.as_deref());
    valid.and_then(|()| Gate::check(file, members, domains)).err().or_else(|| {
        let exposed = crate::boot::check_exposed(file, list.as_deref()).err();
        match exposed.or_else(|| crate::boot::wanted_logic(file, domains).err())? {
            crate::boot::BootError::Config(refused) => Some(refused),
            _ => None,
        }
    })
}

/// Of what the directory was formatted with, or of what `format` would choose.
fn tables(formatted: Option<Agreed>, config: &Config, domains: &DomainRegistry) -> Option<Finding> {
    let state_bytes_max = domains.state_bytes_max();
    let defaults = || {
        let args =
            FormatArgs { replicas: config.federation.replicas.len().max(1) as u8, ..FormatArgs::default() };
        let mut agreed =
            args.agreed(config.cores.shard_count() as u16, Vec::new(), &Entropy::draw().ok()?).ok()?;
        if let Some(memory) = assize_setup::memory().filter(|_| agreed.replicas == 1) {
            (agreed.warden_capacity, agreed.entity_capacity) =
                assize_setup::capacities_for(memory, &agreed, &config.memory, state_bytes_max);
        }
        if domains.have_history() {
            agreed.entity_capacity = FormatArgs::UNLIMITED;
        }
        Some(agreed)
    };
    let of = if formatted.is_some() { "the tables" } else { "the default tables" };
    let (is_formatted, agreed) = (formatted.is_some(), formatted.or_else(defaults)?);
    let carried = assize_setup::carried(&agreed, config, state_bytes_max);
    let mut finding =
        capacities(of, assize_setup::check_tables(&agreed, &config.memory, state_bytes_max), &carried);
    if !is_formatted && finding.verdict != Verdict::Good {
        (finding.verdict, finding.mend) = (Verdict::Warning, "format with smaller capacities".to_owned());
    }
    Some(finding)
}

/// The findings as a table, each that is not good with what is wrong and what mends it, and a closing line.
#[must_use]
pub fn table(findings: &[Finding]) -> String {
    let width = findings.iter().map(|finding| finding.check.len()).max().unwrap_or(0);
    let mut text = String::new();
    for finding in findings {
        let mark = match finding.verdict {
            Verdict::Good => '✓',
            Verdict::Warning => '!',
            Verdict::Fatal => '✗',
        };
        let _ = writeln!(text, "{mark} {:width$}  {}", finding.check, finding.found);
        if finding.verdict != Verdict::Good {
            let _ = writeln!(text, "  {:width$}    wrong: {}", "", finding.wrong);
            let _ = writeln!(text, "  {:width$}    fix:   {}", "", finding.mend);
        }
    }
    let count = |verdict| findings.iter().filter(|finding| finding.verdict == verdict).count();
    let _ = match (count(Verdict::Fatal), count(Verdict::Warning)) {
        (0, 0) => writeln!(text, "\nA replica can serve here."),
        (0, warnings) => writeln!(text, "\nA replica can serve here, with {warnings} warning(s)."),
        (fatal, _) => writeln!(text, "\nA replica cannot serve here: {fatal} finding(s) marked ✗."),
    };
    text
}

/// Facts, findings and the suggestion as one JSON object.
#[must_use]
pub fn json(facts: &HostFacts, findings: &[Finding]) -> serde_json::Value {
    let fatal = findings.iter().any(|finding| finding.verdict == Verdict::Fatal);
    json!({
        "can_serve": !fatal,
        "durable": !facts.disk.filesystem.is_memory,
        "findings": findings,
        "facts": facts,
        "suggested_cores": suggest_cores(&facts.cpus, None),
    })
}

fn suggestion(cpus: &CpuFacts) -> String {
    let cores = suggest_cores(cpus, None);
    let left = cpus.allowed.len().saturating_sub(cores.assignments.len());
    format!(
        "A [cores] section for this host, which leaves {left} of its CPUs to clients and the system:\n\n{}",
        cores_section(&cores)
    )
}

fn target(command: &DoctorCommand) -> Result<(Option<ConfigFile>, PathBuf), ConfigError> {
    match (&command.config, &command.dir) {
        (Some(path), _) => {
            let file = ConfigFile::load(path)?;
            let directory = file.config.data_directory.clone();
            Ok((Some(file), directory))
        }
        (None, Some(directory)) => Ok((None, directory.clone())),
        (None, None) => Ok((None, PathBuf::from("."))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(command: &DoctorCommand, out: &mut dyn Write) -> io::Result<Exit> {
        run_for(command, &assize_tools::client::bundled_domains(), out)
    }

    fn finding(verdict: Verdict) -> Finding {
        let text = |text: &str| {
            if verdict == Verdict::Good { String::new() } else { text.to_owned() }
        };
        Finding {
            check: "memlock",
            verdict,
            found: "8MiB".to_owned(),
            wrong: text("low"),
            mend: text("ulimit"),
        }
    }

    #[test]
    fn the_table_says_what_is_wrong_and_what_mends_it() {
        let good = table(&[finding(Verdict::Good)]);
        assert_eq!(good, "✓ memlock  8MiB\n\nA replica can serve here.\n");
        let bad = table(&[finding(Verdict::Fatal), finding(Verdict::Warning)]);
        assert!(bad.contains("✗ memlock") && bad.contains("wrong: low") && bad.contains("fix:   ulimit"));
        assert!(bad.contains("cannot serve here: 1 finding"), "{bad}");
    }

    #[test]
    fn this_host_is_reported_for_people_and_machines() {
        let directory = tempfile::tempdir().unwrap();
        let command = |json| DoctorCommand { config: None, dir: Some(directory.path().to_owned()), json };
        let mut text = Vec::new();
        run(&command(false), &mut text).unwrap();
        let text = String::from_utf8(text).unwrap();
        assert!(text.contains("fdatasync") && text.contains("[cores]"), "{text}");
        let mut object = Vec::new();
        run(&command(true), &mut object).unwrap();
        let object: serde_json::Value = serde_json::from_slice(&object).unwrap();
        assert!(object["findings"].as_array().is_some_and(|findings| findings.len() > 10));
        assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
    }

    #[test]
    fn a_configuration_that_is_refused_is_a_usage_error() {
        let command = DoctorCommand { config: Some("/nonexistent.toml".into()), dir: None, json: false };
        assert_eq!(run(&command, &mut Vec::new()).unwrap(), Exit::Usage);

        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("r0.toml");
        let shards = "[cores]\npin = false\nassignments = [{ cpu = 0, shards = [1] }]";
        std::fs::write(&path, format!("data_directory = {:?}\n{shards}", directory.path())).unwrap();
        let command = DoctorCommand { config: Some(path), dir: None, json: false };
        // Where the host is fit, what remains is the shard without an owner.
        assert_ne!(run(&command, &mut Vec::new()).unwrap(), Exit::Success);
    }
}
