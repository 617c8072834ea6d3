//! A module's crate, and how Cargo builds it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

use serde_json::{Value, json};

use super::Failure;

const TARGET: &str = "wasm32-unknown-unknown";

pub(super) struct Source {
    folder: PathBuf,
}

impl Source {
    /// The crate that has the current folder.
    pub(super) fn here() -> Result<Source, Failure> {
        let here = env::current_dir().map_err(|error| format!("this folder cannot be read: {error}"))?;
        let folder = here.ancestors().find(|folder| folder.join("Cargo.toml").is_file()).unwrap_or(&here);
        // Any other crate may build for minutes before it fails.
        if !fs::read_to_string(folder.join("src/main.rs")).is_ok_and(|main| main.contains("module!")) {
            return Err(Failure::usage(format!(
                "{} is not a module's crate: it has no src/main.rs with `assize_typed::module!`. \
                 Write one with `assize new NAME --module`, or name a .wasm file",
                folder.display()
            )));
        }
        Ok(Source { folder: folder.to_owned() })
    }

    /// The name of its domain, if its text leaves no doubt. It need not compile.
    pub(super) fn domain(&self) -> Option<String> {
        let mut names = BTreeSet::new();
        let mut folders = vec![self.folder.join("src")];
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(folder).ok()?.flatten() {
                let path = entry.path();
                if entry.file_type().ok()?.is_dir() {
                    folders.push(path);
                } else if path.extension().is_some_and(|ending| ending == "rs") {
                    let text = fs::read_to_string(path).ok()?;
                    let lines = text.lines().filter(|line| line.trim_start().starts_with("const NAME:"));
                    names.extend(lines.map(|line| line.split('"').nth(1).map(str::to_owned)));
                }
            }
        }
        names.pop_first()?.filter(|_| names.is_empty())
    }

    /// Returns the path of the `.wasm` file. The author sees what the compiler says.
    pub(super) fn build(&self) -> Result<PathBuf, Failure> {
        let sysroot = self.sysroot();
        if sysroot.as_ref().is_some_and(|root| !root.join("lib/rustlib").join(TARGET).is_dir()) {
            return Err(format!("Rust lacks the target for modules: run `rustup target add {TARGET}`").into());
        }
        let built = Command::new("cargo")
            .args(["build", "--release", "--target", TARGET, "--message-format", "json-render-diagnostics"])
            .args(["--config", &hiding_paths(sysroot.as_deref())])
            .current_dir(&self.folder)
            .stderr(Stdio::inherit())
            .output()
            .map_err(|_| {
                format!(
                    "cargo cannot be run: install Rust from https://rustup.rs, and run `rustup target add {TARGET}`. \
                     Or name a .wasm file that was built elsewhere"
                )
            })?;
        if !built.status.success() {
            return Err("the build has failed, so nothing was published".to_owned().into());
        }
        let main = self.folder.join("src/main.rs");
        let module = String::from_utf8_lossy(&built.stdout)
            .lines()
            .filter_map(|line| serde_json::from_str::<Value>(line).ok())
            .filter(|message| message["target"]["src_path"].as_str() == main.to_str())
            .find_map(|message| message["executable"].as_str().map(PathBuf::from));
        module.ok_or_else(|| {
            Failure::usage("the build has made no module: list src/main.rs under [[bin]] in Cargo.toml")
        })
    }

    /// Where the toolchain lies. The folder may choose it.
    fn sysroot(&self) -> Option<PathBuf> {
        let rustc = env::var_os("RUSTC").unwrap_or_else(|| "rustc".into());
        let output =
            Command::new(rustc).args(["--print", "sysroot"]).current_dir(&self.folder).output().ok()?;
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim_end().into())
    }
}

/// A setting for Cargo. Without it, the texts of panics would carry the author's folders into the cluster.
fn hiding_paths(sysroot: Option<&Path>) -> String {
    let home = env::var_os("CARGO_HOME").map(PathBuf::from).or_else(|| Some(env::home_dir()?.join(".cargo")));
    let flags: Vec<String> = [(home.as_deref(), "cargo"), (sysroot, "rust")]
        .into_iter()
        .filter_map(|(folder, word)| Some(format!("--remap-path-prefix={}={word}", folder?.display())))
        .collect();
    format!("target.{TARGET}.rustflags={}", json!(flags))
}
