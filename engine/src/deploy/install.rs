//! `assize install`: checks the host, chooses the cores, places a bundle's files, and starts the services.

use std::fs::{self, DirBuilder, File, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt, chown, fchown};
use std::path::{Path, PathBuf};
use std::process::Command;

use assize_domain::DomainRegistry;
use assize_tools::aside::say;
use toml::Table;

use super::{Bundle, ETC, Failure, InstallCommand, STATE, read, replace, run};
use crate::config::{Config, ConfigFile};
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

    let (user, group) = prefix.is_empty().then(service_user).transpose()?.unzip();
    if let Some(backup) = file.config.backup.as_ref().filter(|backup| !backup.to.contains("://")) {
        // The services would start, and wait for this folder for ever.
        let may_write =
            || run(Command::new("runuser").args(["-u", "assize", "--", "test", "-w", &backup.to]));
        if !Path::new(&backup.to).is_dir() || user.is_some() && may_write().is_err() {
            Err(format!(
                "[backup] needs the folder {}: mount it, and let the user assize write there",
                backup.to
            ))?;
        }
    }
    let failed = |path: &Path, error: io::Error| format!("{}: {error}", path.display());
    fs::create_dir_all(&etc)
        .and_then(|()| fs::set_permissions(&etc, Permissions::from_mode(0o755)))
        .map_err(|error| failed(&etc, error))?;
    let made = fs::create_dir_all(data.parent().unwrap_or(data))
        .and_then(|()| DirBuilder::new().recursive(true).mode(0o700).create(data));
    made.and_then(|()| chown(data, user, group)).map_err(|error| failed(data, error))?;
    let for_service = |file: &File| {
        group.map_or(Ok(()), |_| {
            fchown(file, None, group).and_then(|()| file.set_permissions(Permissions::from_mode(0o640)))
        })
    };
    // A replica reads certificates, the secret and the access list again by itself, and its list has the members.
    let without_members = |config: &Config| {
        let mut config: Config = config.clone();
        config.federation.replicas.clear();
        config
    };
    let mut restarts: bool =
        old.is_none_or(|old| without_members(&old.config) != without_members(&file.config));
    for (name, text) in &bundle.files {
        restarts |= replace(&etc.join(name), text, for_service)?
            && ["environment", "backup-key"].contains(&name.as_str());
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
    if prefix.is_empty() { start_services(&file.config, restarts) } else { Ok(()) }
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
    Ok(parse(&table)?)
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

/// The units are the package's, or the same. A drop-in names this program and the folders that it writes.
fn start_services(config: &Config, mut restarts: bool) -> Result<(), Failure> {
    let (mut program, units) = (std::env::current_exe()?, Path::new("/etc/systemd/system"));
    if !program.starts_with("/usr") && !program.starts_with("/opt") {
        // The service sees no home directory.
        let copy: PathBuf = Path::new("/usr/local/bin").join(program.file_name().unwrap_or_default());
        run(Command::new("install").arg("--compare").args([&program, &copy]))?;
        program = copy;
    }
    let archive: Option<&Path> = config.backup.as_ref().map(|backup| Path::new(&backup.to));
    let folders = [
        Some(&*config.data_directory),
        config.log.journal_directory(),
        config.logging.audit.parent(),
        archive,
    ];
    let folders: String = folders
        .into_iter()
        .flatten()
        .filter(|it| it.is_absolute() && !it.starts_with(STATE))
        .map(|it| format!(" \"-{}\"", it.display()))
        .collect();
    let public = |file: &File| file.set_permissions(Permissions::from_mode(0o644));
    for (name, unit, words) in UNITS {
        if !Path::new("/usr/lib/systemd/system").join(name).exists() {
            restarts |= replace(&units.join(name), unit, public)?;
        }
        let (data, program, folder) =
            (config.data_directory.display(), program.display(), units.join(format!("{name}.d")));
        let start: String =
            format!("ExecStart=\nExecStart=\"{program}\" {words} --config {ETC}/replica.toml");
        fs::create_dir_all(&folder)?;
        restarts |= replace(
            &folder.join("install.conf"),
            &format!(
                "[Unit]\nRequiresMountsFor=\"{data}\"\n\n[Service]\n{start}\nReadWritePaths={folders}\n"
            ),
            public,
        )?;
    }
    let systemctl = |words: &[&str]| run(Command::new("systemctl").arg("--quiet").args(words));
    systemctl(&["daemon-reload"])?;
    // An upgrade of the package leaves the old program running.
    let running =
        Command::new("systemctl").args(["show", "--value", "--property=MainPID", "assize"]).output()?.stdout;
    restarts |= fs::read_link(format!("/proc/{}/exe", String::from_utf8_lossy(&running).trim()))
        .is_ok_and(|runs| runs != program);
    for (name, is_wanted) in [(UNITS[0].0, true), (UNITS[1].0, archive.is_some())] {
        systemctl(&[if is_wanted { "enable" } else { "disable" }, name])?;
        systemctl(&[
            if !is_wanted {
                "stop"
            } else if restarts {
                "restart"
            } else {
                "start"
            },
            name,
        ])?;
    }
    Ok(())
}

const UNITS: [(&str, &str, &str); 2] = [
    ("assize.service", include_str!("../../packaging/assize.service"), "serve"),
    ("assize-backup.service", include_str!("../../packaging/assize-backup.service"), "ctl backup follow"),
];
