//! Puts the commit into `assize --version`. In a debug build, without git, or outside a checkout, the commit is
//! "unknown". Also lists the sources that `assize new` writes.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

/// The crates that a module's crate gets whole: the folder there, and the one here.
const WHOLE: [(&str, &str); 4] = [
    ("domain", "shards/domain"),
    ("typed", "shards/typed"),
    ("derive", "shards/typed/derive"),
    ("imports", "shards/typed/imports"),
];

const SOURCES: [&str; 8] = [".rs", ".toml", ".ts", ".json", ".c", ".h", ".inc", "/build"];

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    name_commit();
    let mut entries = Vec::new();
    for (name, folder) in WHOLE {
        println!("cargo::rerun-if-changed=../{folder}/src");
        for part in ["Cargo.toml", "src"] {
            list(&format!("{name}/{part}"), &format!("{folder}/{part}"), &mut entries)?;
        }
    }
    write("library.rs", entries)?;
    let mut entries = vec![format!("{0:?} = {0:?},\n", "LICENSE")];
    for part in ["package.json", "src", "node", "interpreter", "templates"] {
        println!("cargo::rerun-if-changed=../tools/typescript/{part}");
        list(part, &format!("tools/typescript/{part}"), &mut entries)?;
    }
    write("typescript.rs", entries)
}

fn write(name: &str, mut entries: Vec<String>) -> io::Result<()> {
    entries.sort();
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("Cargo sets it"));
    fs::write(out.join(name), format!("embedded! {{\n{}}}", entries.concat()))
}

/// Adds an entry for `src/new/` for each source at or below `from`.
fn list(to: &str, from: &str, entries: &mut Vec<String>) -> io::Result<()> {
    let path = Path::new("..").join(from);
    if path.is_dir() {
        for entry in fs::read_dir(path)? {
            let name = entry?.file_name();
            list(&format!("{to}/{}", name.display()), &format!("{from}/{}", name.display()), entries)?;
        }
    } else if path.is_file() && SOURCES.iter().any(|ending| from.ends_with(ending)) {
        entries.push(format!("{to:?} = {from:?},\n"));
    }
    Ok(())
}

fn name_commit() {
    println!("cargo::rerun-if-env-changed=ASSIZE_COMMIT");
    // A packager who builds from an archive names the commit in the environment.
    let commit = env::var("ASSIZE_COMMIT").ok().filter(|commit| !commit.is_empty());
    // Otherwise each commit would build the engine and all its tests again.
    if commit.is_none() && env::var("PROFILE").is_ok_and(|profile| profile == "debug") {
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
