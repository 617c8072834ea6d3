//! How Node builds a project in TypeScript. `tools/typescript/node/` has the steps.

use std::fs;
use std::io::{self, BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use assize_tools::aside;

use super::Failure;

pub(super) const RULES: &str = "src/rules.ts";

pub(super) fn check_types(project: &Path) -> Result<(), Failure> {
    install(project)?;
    run(project, "node", &["node_modules/typescript/bin/tsc"], "the check of the types")
}

/// The process that builds one project again and again.
pub(super) struct Builder(Child);

impl Builder {
    pub(super) fn start(project: &Path) -> Result<Builder, Failure> {
        install(project)?;
        let mut node = Command::new("node");
        node.args(["--import", "tsx", "assize/node/build.ts"]).current_dir(project);
        node.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().map(Builder).map_err(|_| lacks("node"))
    }

    pub(super) fn is_running(&mut self) -> bool {
        matches!(self.0.try_wait(), Ok(None))
    }

    /// Returns the path of the `.wasm` file.
    pub(super) fn build(&mut self, project: &Path, name: &str) -> Result<PathBuf, Failure> {
        fs::create_dir_all(project.join(".assize"))
            .map_err(|error| format!(".assize/ cannot be made: {error}"))?;
        let module = format!(".assize/{name}.wasm");
        let (requests, answers) = self.0.stdin.as_mut().zip(self.0.stdout.as_mut()).expect("both are pipes");
        let mut answer = String::new();
        match writeln!(requests, "{module}").and_then(|()| BufReader::new(answers).read_line(&mut answer)) {
            Ok(_) if answer == "built\n" => Ok(project.join(module)),
            _ => Err(failed("the build")),
        }
    }
}

impl Drop for Builder {
    fn drop(&mut self) {
        // This closes its input, which ends it.
        drop(self.0.wait());
    }
}

fn install(project: &Path) -> Result<(), Failure> {
    if project.join("node_modules/tsx").exists() {
        return Ok(());
    }
    aside::say("assize: this project lacks its packages, so `npm install` runs first");
    run(project, "npm", &["install", "--include=dev", "--no-audit", "--no-fund"], "`npm install`")
}

fn run(project: &Path, program: &str, arguments: &[&str], step: &str) -> Result<(), Failure> {
    match Command::new(program).args(arguments).current_dir(project).stdout(io::stderr()).status() {
        Ok(status) if status.success() => Ok(()),
        Ok(_) => Err(failed(step)),
        Err(_) => Err(lacks(program)),
    }
}

fn failed(step: &str) -> Failure {
    format!("{step} has failed, so nothing was published").into()
}

fn lacks(program: &str) -> Failure {
    format!("{program} cannot be run: install Node.js 20.6 or later, with npm").into()
}
