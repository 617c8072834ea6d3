//! The units of systemd on one host: what they should be, and how they are started.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{ETC, FOLLOWER_FAILED, Failure, STATE, replace, run};
use crate::config::Config;

/// The units are the package's, or the same. A drop-in names this program and the folders that it needs.
pub(super) struct Services {
    this_program: PathBuf,
    /// What the services run: this program, or a copy of it.
    program: PathBuf,
    files: Vec<(PathBuf, String)>,
    has_follower: bool,
}

impl Services {
    /// Changes nothing.
    pub(super) fn of(config: &Config) -> Result<Services, Failure> {
        let this_program: PathBuf = std::env::current_exe()?;
        // The service sees no home directory.
        let program: PathBuf = if this_program.starts_with("/usr") || this_program.starts_with("/opt") {
            this_program.clone()
        } else {
            Path::new("/usr/local/bin").join(this_program.file_name().unwrap_or_default())
        };
        let files = unit_files(config, &program);
        Ok(Services { this_program, program, files, has_follower: config.backup.is_some() })
    }

    /// Whether the replica runs otherwise than it should. An upgrade of the package leaves the old program running.
    pub(super) fn are_outdated(&self, process: u32) -> bool {
        self.files.iter().any(|(path, text)| fs::read_to_string(path).ok().as_ref() != Some(text))
            || fs::read_link(format!("/proc/{process}/exe")).is_ok_and(|runs| runs != self.program)
            || self.program != self.this_program
                && fs::read(&self.program).ok() != fs::read(&self.this_program).ok()
    }

    /// Starts the replica.
    pub(super) fn start(&self, restarts: bool) -> Result<(), Failure> {
        if self.program != self.this_program {
            run(Command::new("install").arg("--compare").args([&self.this_program, &self.program]))?;
        }
        for (path, text) in &self.files {
            fs::create_dir_all(path.parent().unwrap_or(path))?;
            replace(path, text, |file: &File| file.set_permissions(Permissions::from_mode(0o644)))?;
        }
        systemctl(&["daemon-reload"])?;
        systemctl(&["enable", REPLICA])?;
        systemctl(&[start_verb(restarts), REPLICA])
    }

    /// Starts or stops the follower. It has run until now, so it has seen the replica's last slots.
    pub(super) fn start_follower(&self, restarts: bool) -> Result<(), Failure> {
        systemctl(&[if self.has_follower { "enable" } else { "disable" }, FOLLOWER])?;
        let verb: &str = if self.has_follower { start_verb(restarts) } else { "stop" };
        systemctl(&[verb, FOLLOWER]).map_err(|Failure(exit, why)| {
            Failure(exit, format!("{FOLLOWER_FAILED}: {why}. Read `journalctl -u {FOLLOWER}`"))
        })
    }
}

fn start_verb(restarts: bool) -> &'static str {
    if restarts { "restart" } else { "start" }
}

/// The id of the replica's process, if it has one.
pub(super) fn replica_process() -> Result<Option<u32>, Failure> {
    let shown =
        Command::new("systemctl").args(["show", "--value", "--property=MainPID", "assize"]).output()?;
    let process: u32 = String::from_utf8_lossy(&shown.stdout)
        .trim()
        .parse()
        .map_err(|_| "systemd does not say whether the replica runs: try `systemctl status assize`")?;
    Ok(Some(process).filter(|process| *process != 0))
}

fn unit_files(config: &Config, program: &Path) -> Vec<(PathBuf, String)> {
    let units = Path::new("/etc/systemd/system");
    let archive = config.backup.as_ref().map(|backup| Path::new(&backup.to)).filter(|to| to.is_absolute());
    let others = [config.log.journal_directory(), config.logging.audit.parent()];
    let mut own: Vec<&Path> = vec![&config.data_directory];
    own.extend(others.into_iter().flatten().filter(|folder| folder.is_absolute()));
    let mounts: Vec<String> = own.iter().map(|folder| format!("\"{}\"", escaped(folder))).collect();
    let written = own.iter().copied().chain(archive).filter(|folder| !folder.starts_with(STATE));
    let written: String = written.map(|folder| format!(" \"-{}\"", escaped(folder))).collect();
    let drop_in = |words: &str| {
        format!(
            "[Unit]\nRequiresMountsFor={}\n\n[Service]\nExecStart=\n\
             ExecStart=\"{}\" {words} --config {ETC}/replica.toml\nReadWritePaths={written}\n",
            mounts.join(" "),
            escaped(program)
        )
    };
    let mut replica: String = drop_in("serve");
    let mut follower: String = drop_in("ctl backup follow");
    let mut files: Vec<(PathBuf, String)> = Vec::new();
    if let Some(archive) = archive {
        let needs_archive = format!("[Unit]\nRequiresMountsFor=\"{}\"\n", escaped(archive));
        files
            .push((units.join(ARCHIVE), format!("{needs_archive}Description=Assize's archive is mounted\n")));
        // systemd repeats a start that has failed, but none that it has left out for a failed mount.
        let awaits_archive = |unless: &str| {
            format!(
                "\n# It waits for the mount of {}.\n[Unit]\nWants={ARCHIVE}\nAfter={ARCHIVE}\n\n[Service]\n\
                 ExecStartPre=+/bin/sh -c '{unless}systemctl is-active {ARCHIVE}' {}\n",
                archive.display(),
                format_args!("\"{}/superblock.0\"", escaped(&config.data_directory).replace('$', "$$"))
            )
        };
        follower += &awaits_archive("");
        // It stops with the mount, so it never writes into the bare mount point.
        follower += &format!("\n[Unit]\nPartOf={ARCHIVE}\n");
        // A dead archive must not stop the cluster. But an empty replica would take the bare mount point for an empty
        // archive, and found a new cluster (F5).
        replica += &awaits_archive("test -e \"$$0\" || ");
    }
    for (name, unit, drop_in) in [(REPLICA, REPLICA_UNIT, replica), (FOLLOWER, FOLLOWER_UNIT, follower)] {
        if !Path::new("/usr/lib/systemd/system").join(name).exists() {
            files.push((units.join(name), unit.to_owned()));
        }
        files.push((units.join(format!("{name}.d/install.conf")), drop_in));
    }
    files
}

/// For the inside of double quotes in a unit.
fn escaped(path: &Path) -> String {
    path.display().to_string().replace('\\', r"\\").replace('"', "\\\"").replace('%', "%%")
}

fn systemctl(words: &[&str]) -> Result<(), Failure> {
    run(Command::new("systemctl").arg("--quiet").args(words))
}

const REPLICA: &str = "assize.service";
const FOLLOWER: &str = "assize-backup.service";
const ARCHIVE: &str = "assize-archive.target";
const REPLICA_UNIT: &str = include_str!("../../packaging/assize.service");
const FOLLOWER_UNIT: &str = include_str!("../../packaging/assize-backup.service");
