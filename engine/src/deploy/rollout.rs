//! Takes the bundles to their hosts, one after the other, or says how to.

use std::fs::File;
use std::path::PathBuf;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use assize_tools::aside::say;

use super::plan::Plan;
use super::{Failure, NewCluster, run};
use crate::exit::Exit;

pub(super) fn roll_out(plan: &Plan, command: &NewCluster) -> Result<(), Failure> {
    let (program, identity): (PathBuf, PathBuf) =
        (std::env::current_exe()?, plan.directory.join("tls/operator.pem"));
    let name = program.file_name().unwrap_or_default().to_string_lossy();
    let (all, before, entries) =
        (plan.http(plan.hosts.ids.keys()), plan.http(plan.before.ids.keys()), plan.entries().join(","));
    let (is_change, options) =
        (!before.is_empty() && before != all, format!("--http {all} --identity {}", identity.display()));
    if !command.ssh {
        if is_change {
            say(format_args!("First run: {name} ctl members match {entries} {options}"));
        }
        for host in plan.hosts.ids.keys() {
            say(format_args!(
                "Copy {} to {host}, and run there: sudo {name} install {host}.bundle",
                plan.bundle_of(host).display()
            ));
        }
        say(format_args!("Then: {name} ctl status {options}"));
        // A first run with --ssh may follow, with the same hosts.
        return plan.commit();
    }
    let ctl = |words: &[&str], http: &str| {
        let mut ctl = Command::new(&program);
        ctl.arg("ctl").args(words).args(["--http", http, "--identity"]).arg(&identity);
        ctl
    };
    let ssh = |host: &str, words: &str| {
        let mut ssh = Command::new("ssh");
        ssh.args(["--", host, &format!("$(test $(id -u) = 0 || echo sudo -n) {name} {words}")]);
        ssh
    };
    // A misspelled host must get no id.
    plan.hosts
        .ids
        .keys()
        .try_for_each(|host| run(ssh(host, "--version").stdout(std::process::Stdio::null())))?;
    let (serving, down): (Vec<&String>, Vec<&String>) =
        plan.hosts.ids.keys().partition(|host| why_not(&mut ctl(&["ready"], &plan.http([*host]))).is_none());
    if is_change || !serving.is_empty() && !before.is_empty() {
        run(ctl(&["members", "match", &entries], &before)
            .args(command.confirm.then_some("--confirm"))
            .stdout(std::process::Stdio::null()))?;
    }
    plan.commit()?;
    let install = |host: &String| {
        say(format_args!("== {host}"));
        run(ssh(host, "install -").stdin(File::open(plan.bundle_of(host))?))
    };
    // A host that serves may restart only while all others serve.
    down.into_iter().try_for_each(install)?;
    await_success(&mut ctl(&["ready"], &all))?;
    run(&mut ctl(&["members", "--watch"], &all))?;
    for host in serving {
        install(host)?;
        await_success(&mut ctl(&["ready"], &all))?;
    }
    await_success(&mut ctl(&["status"], &all))?;
    say(format_args!("== {name} ctl status {options}"));
    run(&mut ctl(&["status"], &all))
}

fn why_not(command: &mut Command) -> Option<String> {
    match command.output() {
        Ok(output) => (!output.status.success())
            .then(|| String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).trim().to_owned()),
        Err(error) => Some(error.to_string()),
    }
}

fn await_success(command: &mut Command) -> Result<(), Failure> {
    let (began, mut said) = (Instant::now(), Instant::now());
    while let Some(why) = why_not(command) {
        if began.elapsed() > Duration::from_mins(10) {
            return Err(Failure(
                Exit::Internal,
                format!(
                    "the cluster is not ready yet. It goes on by itself, and you can repeat this command\n{why}"
                ),
            ));
        }
        if said.elapsed() > Duration::from_secs(10) {
            say(format_args!("waiting: {}", why.trim_start_matches("assizectl: ")));
            said = Instant::now();
        }
        thread::sleep(Duration::from_millis(250));
    }
    Ok(())
}
