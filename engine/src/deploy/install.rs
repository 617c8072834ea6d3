//! `assize install`: checks the host, chooses the cores, places a bundle's files, and starts the services.

use std::fs::{self, DirBuilder, File, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt, chown, fchown};
use std::path::{Path, PathBuf};
use std::process::Command;

use assize_domain::DomainRegistry;
use assize_tools::aside::say;
use toml::{Table, Value};

use super::services::{self, Services};
use super::{
    Bundle, ETC, Failure, InstallCommand, MayStop, NEEDS_RESTART, Restart, STATE, others, read, replace, run,
};
use crate::config::{Address, Config, ConfigFile};
use crate::exit::Exit;
use crate::{boot, doctor};

pub(super) fn install(command: &InstallCommand, domains: &DomainRegistry) -> Result<(), Failure> {
    let text: String = if command.bundle == Path::new("-") {
        io::read_to_string(io::stdin())?
    } else {
        read(&command.bundle)?
    };
    // The parser's message would quote a key.
    let bundle = toml::from_str(&text)
        .ok()
        .filter(|it: &Bundle| it.files.keys().all(|name| !name.contains('/') && !name.starts_with('.')));
    let bundle: Bundle = bundle.ok_or_else(|| {
        format!("{} is no bundle: `assize cluster new` writes one for each host", command.bundle.display())
    })?;
    let prefix: String = command
        .prefix
        .as_ref()
        .map(std::path::absolute)
        .transpose()?
        .unwrap_or_default()
        .display()
        .to_string();
    if prefix.is_empty()
        && (ids_of(None).is_none_or(|(user, _)| user != 0) || !Path::new("/run/systemd/system").exists())
    {
        Err("this sets up a service, so it needs root and systemd. --prefix DIR needs neither")?;
    }
    let etc = PathBuf::from(format!("{prefix}{ETC}"));
    let path: PathBuf = etc.join("replica.toml");
    let (old, is_own) =
        (ConfigFile::load(&path).ok(), read(&etc.join("deployment")).is_ok_and(|of| of == bundle.deployment));
    let file: ConfigFile = configure(&bundle, &prefix, &path, old.as_ref().filter(|_| is_own))?;
    let data: &Path = &file.config.data_directory;
    check(&file, old.as_ref().map(|old| &old.config), is_own)?;
    // The replica that runs may be another program. It must not stop for one that refuses to start.
    crate::boot::wanted_logic(&file, domains)?;

    let (user, group) = prefix.is_empty().then(service_user).transpose()?.unzip();
    check_archive(&file.config, user.is_some())?;
    let services: Option<Services> = prefix.is_empty().then(|| Services::of(&file.config)).transpose()?;
    let process: Option<u32> = if prefix.is_empty() { services::replica_process()? } else { None };
    let for_service = |file: &File| {
        group.map_or(Ok(()), |_| {
            fchown(file, None, group).and_then(|()| file.set_permissions(Permissions::from_mode(0o640)))
        })
    };
    if let Some(text) = old.as_ref().filter(|_| is_own).and_then(|old| with_members_of(old, &file)) {
        replace(&path, &text, for_service)?;
    }
    let old: Option<&Config> = old.as_ref().map(|old| &old.config);
    // An earlier run may have failed between the files and the restart.
    let restart_due: PathBuf = etc.join("restart-due");
    let restarts: bool = restart_due.exists()
        || changes_what_a_start_reads(&bundle, &etc, old, &file.config)
        || services.as_ref().zip(process).is_some_and(|(services, process)| services.are_outdated(process));
    if restarts {
        await_leave(command, process.is_some(), old.unwrap_or(&file.config), &file.config)?;
    }

    let failed = |path: &Path, error: io::Error| format!("{}: {error}", path.display());
    fs::create_dir_all(&etc)
        .and_then(|()| fs::set_permissions(&etc, Permissions::from_mode(0o755)))
        .map_err(|error| failed(&etc, error))?;
    let made = fs::create_dir_all(data.parent().unwrap_or(data))
        .and_then(|()| DirBuilder::new().recursive(true).mode(0o700).create(data));
    made.and_then(|()| chown(data, user, group)).map_err(|error| failed(data, error))?;
    if restarts && services.is_some() {
        replace(&restart_due, "", for_service)?;
    }
    for (name, text) in &bundle.files {
        replace(&etc.join(name), text, for_service)?;
    }
    assize_gate::Gate::check(&file, assize_wire::Members::first(3, 2), domains)?;
    replace(&etc.join("deployment"), &bundle.deployment, for_service)?;
    replace(&path, &file.source.text, for_service)?;
    let cpus: Vec<String> = file.config.cores.assignments.iter().map(|core| core.cpu.to_string()).collect();
    say(format_args!(
        "{}: replica {}, with its cores on CPUs {}",
        path.display(),
        file.config.replica,
        cpus.join(", ")
    ));
    if let Some(services) = services {
        services.start(restarts)?;
        if restarts {
            fs::remove_file(&restart_due).map_err(|error| failed(&restart_due, error))?;
        }
        services.start_follower(restarts)?;
    }
    Ok(())
}

/// The old file with the new members, if those differ. Newcomers wait for that (F13), and a restart waits for them.
fn with_members_of(old: &ConfigFile, new: &ConfigFile) -> Option<String> {
    let members = &new.config.federation.replicas;
    let mut table: Table = old.source.text.parse().ok()?;
    table.get_mut("federation")?.as_table_mut()?.insert("replicas".into(), Value::try_from(members).ok()?);
    (old.config.federation.replicas != *members).then(|| table.to_string())
}

/// A replica reads certificates, the secret and the access list again by itself, and its list has the members.
fn changes_what_a_start_reads(bundle: &Bundle, etc: &Path, old: Option<&Config>, new: &Config) -> bool {
    let without_members = |config: &Config| {
        let mut config: Config = config.clone();
        config.federation.replicas.clear();
        config
    };
    let changes = |name: &str| {
        bundle
            .files
            .get(name)
            .is_some_and(|text| fs::read_to_string(etc.join(name)).ok().as_ref() != Some(text))
    };
    old.is_none_or(|old| without_members(old) != without_members(new))
        || changes("environment")
        || changes("backup-key")
}

/// Returns once the replica may be restarted (F8). It runs with the `old` configuration.
fn await_leave(
    command: &InstallCommand,
    has_process: bool,
    old: &Config,
    new: &Config,
) -> Result<(), Failure> {
    let listens = old.listen.http.as_ref().or(new.listen.http.as_ref());
    let http: Address = others::from_own_host(listens.ok_or("the bundle lacks [listen] http")?);
    // A replica with an empty disk has no vote. A disk that cannot be read is not known to be empty.
    let data: PathBuf = Path::new(STATE).join(&old.data_directory);
    if ["superblock.0", "superblock.1"].iter().all(|name| matches!(data.join(name).try_exists(), Ok(false))) {
        return Ok(());
    }
    match command.restart {
        Restart::Never if has_process || others::is_ready(&http).is_some() => {
            Err(Failure(Exit::Internal, format!("{NEEDS_RESTART}, so nothing was changed")))
        }
        Restart::WhenReady if has_process => {
            let peers = new.federation.replicas.iter().filter(|peer| peer.id != Some(new.replica_id().0));
            let files = old.tls.identity.split(',').filter(|file| !file.is_empty());
            let files: Vec<String> =
                files.map(|file| Path::new(STATE).join(file).display().to_string()).collect();
            let question = MayStop {
                identity: Some(files.join(",")).filter(|files| !files.is_empty()),
                others: peers
                    .map(|peer| Address { host: peer.address.host.clone(), port: http.port })
                    .collect(),
                http,
                wait: command.wait,
            };
            others::await_leave(&question).map_err(|Failure(exit, why)| {
                let advice = "Nothing was changed, because a restart may take the majority down. Fix the others first, \
                              or add --restart now";
                Failure(exit, format!("{why}\n{advice}"))
            })
        }
        _ => Ok(()),
    }
}

/// Without its folder the services would start, and wait for it for ever.
fn check_archive(config: &Config, has_user: bool) -> Result<(), Failure> {
    let Some(backup) = config.backup.as_ref().filter(|backup| !backup.to.contains("://")) else {
        return Ok(());
    };
    let may_write = || run(Command::new("runuser").args(["-u", "assize", "--", "test", "-w", &backup.to]));
    if !Path::new(&backup.to).is_dir() || has_user && may_write().is_err() {
        Err(format!(
            "[backup] needs the folder {}: mount it, and let the user assize write there",
            backup.to
        ))?;
    }
    Ok(())
}

/// The bundle's configuration, with the cores that this host had, or else with those that the doctor suggests.
fn configure(
    bundle: &Bundle,
    prefix: &str,
    path: &Path,
    old: Option<&ConfigFile>,
) -> Result<ConfigFile, Failure> {
    let parse = |table: &Table| {
        let text: String = [ETC, STATE].iter().fold(table.to_string(), |text, folder| {
            text.replace(&format!("\"{folder}"), &format!("\"{prefix}{folder}"))
        });
        ConfigFile::parse(
            &format!("# `assize install` replaces all of this file but [cores] and failure_domain.\n{text}"),
            &path.display().to_string(),
        )
    };
    let (shared, mut table) = (parse(&bundle.configuration)?, bundle.configuration.clone());
    let shards: u16 =
        shared.config.cluster.clone().unwrap_or_default().format_args(&shared)?.shards.unwrap_or(1);
    let suggested: String = doctor::cores_section(&doctor::suggest_cores(
        &doctor::collect(Path::new("/"), false).cpus,
        Some(shards),
    ));
    let own: Table = old
        .filter(|old| old.config.cores.shard_count() == usize::from(shards))
        .map_or(&suggested, |old| &old.source.text)
        .parse()?;
    for (key, value) in own.into_iter().filter(|(key, _)| ["cores", "failure_domain"].contains(&key.as_str()))
    {
        table.entry(key).or_insert(value);
    }
    if let Some(old) = old.filter(|old| has_missed_change(&old.config, &shared.config)) {
        let former: Table = old.source.text.parse()?;
        let founders = former.get("federation").and_then(|federation| federation.get("replicas"));
        if let Some((federation, founders)) =
            table.get_mut("federation").and_then(Value::as_table_mut).zip(founders)
        {
            federation.insert("replicas".into(), founders.clone());
            say(
                "This replica has not heard of the new members yet, and keeps its list. Install again once it is ready",
            );
        }
    }
    Ok(parse(&table)?)
}

/// A replica starts only with as many addresses as there were founders, until it has heard of a change.
fn has_missed_change(old: &Config, new: &Config) -> bool {
    old.federation.replicas.len() != new.federation.replicas.len()
        && boot::superblock_in(&new.data_directory).is_some_and(|stored| stored.list.is_none())
}

/// Refuses before anything is changed.
fn check(file: &ConfigFile, old: Option<&Config>, is_own: bool) -> Result<(), Failure> {
    let data: &Path = &file.config.data_directory;
    for directory in
        old.map(|old| Path::new(STATE).join(&old.data_directory)).iter().map(PathBuf::as_path).chain([data])
    {
        if let Some(found) = boot::superblock_in(directory)
            && !(is_own && directory == data && found.replica == file.config.replica_id())
        {
            let (directory, replica, cluster) = (directory.display(), found.replica, found.cluster);
            let why: String = format!(
                "{directory} holds replica {replica} of cluster {cluster}, and this bundle is for another one. Move that away first"
            );
            return Err(Failure(Exit::DataDirectory, why));
        }
    }
    if !data.is_absolute() {
        Err("data_directory must begin with /")?;
    }
    let stored = boot::superblock_in(data);
    let agreed =
        stored.as_ref().map(|stored| crate::config::Agreed::decode(&stored.parameters)).transpose()?;
    file.validate_under(
        &doctor::allowed_cpus(),
        agreed.as_ref(),
        stored.as_ref().and_then(|stored| stored.list.as_deref()),
    )?;
    let there: &Path = data.ancestors().find(|above| above.exists()).unwrap_or(data);
    // Measuring the disk would hold up a replica that runs.
    let findings = doctor::judge(&doctor::collect(there, stored.is_none()), &doctor::Needs::of(&file.config));
    match findings.iter().any(|finding| finding.verdict == doctor::Verdict::Fatal) {
        true => {
            return Err(Failure(Exit::Host, format!("this host cannot serve\n{}", doctor::table(&findings))));
        }
        false if stored.is_none() => say(doctor::table(&findings).trim_end()),
        false => {}
    }
    Ok(())
}

/// Of a user, or of this process.
fn ids_of(user: Option<&str>) -> Option<(u32, u32)> {
    let id = |which: &str| {
        String::from_utf8(Command::new("id").arg(which).args(user).output().ok()?.stdout)
            .ok()?
            .trim()
            .parse()
            .ok()
    };
    id("-u").zip(id("-g"))
}

fn service_user() -> Result<(u32, u32), Failure> {
    if ids_of(Some("assize")).is_none() {
        run(Command::new("useradd").args([
            "--system",
            "--user-group",
            "--home-dir",
            STATE,
            "--shell",
            "/usr/sbin/nologin",
            "assize",
        ]))?;
    }
    Ok(ids_of(Some("assize")).ok_or("there is no user assize")?)
}
