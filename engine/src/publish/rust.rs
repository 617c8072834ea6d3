//! A module's crate, and how Cargo builds it.

use std::env;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use super::Failure;

const TARGET: &str = "wasm32-unknown-unknown";

pub(super) struct Crate<'a> {
    pub(super) folder: &'a Path,
}

impl Crate<'_> {
    /// Returns the path of the `.wasm` file. The author sees what the compiler says.
    pub(super) fn build(&self) -> Result<PathBuf, Failure> {
        let sysroot = self.sysroot();
        if sysroot.as_ref().is_some_and(|root| !root.join("lib/rustlib").join(TARGET).is_dir()) {
            return Err(format!("Rust lacks the target for modules: run `rustup target add {TARGET}`").into());
        }
        let built = Command::new("cargo")
            .args(["build", "--release", "--target", TARGET, "--message-format", "json-render-diagnostics"])
            .args(["--config", &hiding_paths(sysroot.as_deref())])
            .current_dir(self.folder)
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
            Command::new(rustc).args(["--print", "sysroot"]).current_dir(self.folder).output().ok()?;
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
