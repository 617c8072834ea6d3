//! Puts the commit into `assize --version`. In a debug build, without git, or outside a checkout, the commit is
//! "unknown".

use std::path::Path;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rerun-if-env-changed=ASSIZE_COMMIT");
    // A packager who builds from an archive names the commit in the environment.
    let commit = std::env::var("ASSIZE_COMMIT").ok().filter(|commit| !commit.is_empty());
    // Otherwise each commit would build the engine and all its tests again.
    if commit.is_none() && std::env::var("PROFILE").is_ok_and(|profile| profile == "debug") {
        return println!("cargo::rustc-env=ASSIZE_COMMIT=unknown");
    }
    let commit = commit.or_else(|| git(&["rev-parse", "--short=12", "HEAD"]));
    println!("cargo::rustc-env=ASSIZE_COMMIT={}", commit.as_deref().unwrap_or("unknown"));

    // HEAD names the branch; its log grows with every commit, also where the branch's own file is packed away.
    for name in ["HEAD", "logs/HEAD"] {
        if let Some(path) = git(&["rev-parse", "--git-path", name])
            && Path::new(&path).exists()
        {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    if let Some(branch) = git(&["symbolic-ref", "-q", "HEAD"])
        && let Some(path) = git(&["rev-parse", "--git-path", &branch])
        && Path::new(&path).exists()
    {
        println!("cargo::rerun-if-changed={path}");
    }
}

/// What git prints, if it is there, this is a checkout, and it has something to say.
fn git(arguments: &[&str]) -> Option<String> {
    let output =
        Command::new("git").args(arguments).output().ok().filter(|output| output.status.success())?;
    let text = String::from_utf8(output.stdout).ok()?.trim().to_owned();
    (!text.is_empty()).then_some(text)
}
