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
    let compiler = installed(project, "typescript/bin/tsc").ok_or_else(|| {
        "this project lacks `typescript`: add it to devDependencies, and install it".to_owned()
    })?;
    run(project, "node", &[&compiler.to_string_lossy()], "the check of the types")
}

/// Node finds the copy of `@assize/rules` that the rules import, wherever the package manager has put it.
const BUILD: &str = r#"
    try {
        await import(new URL("build.ts", import.meta.resolve("@assize/rules/sandbox")));
    } catch (error) {
        console.error(`${error.message}\nInstall this project's packages again.`);
        process.exit(1);
    }"#;

/// The process that builds one project again and again.
pub(super) struct Builder(Child);

impl Builder {
    pub(super) fn start(project: &Path) -> Result<Builder, Failure> {
        install(project)?;
        let mut node = Command::new("node");
        node.args(["--import", "tsx", "--input-type=module", "--eval", BUILD]).current_dir(project);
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

/// A workspace may have moved a package to a folder above the project.
fn installed(project: &Path, path: &str) -> Option<PathBuf> {
    project.ancestors().map(|folder| folder.join("node_modules").join(path)).find(|path| path.exists())
}

fn install(project: &Path) -> Result<(), Failure> {
    let has_packages = || ["tsx", "@assize/rules"].iter().all(|name| installed(project, name).is_some());
    if has_packages() {
        return Ok(());
    }
    let has = |file: &str| project.ancestors().any(|folder| folder.join(file).exists());
    let (manager, arguments): (&str, &[&str]) = if has("pnpm-lock.yaml") || has("pnpm-workspace.yaml") {
        ("pnpm", &["install"])
    } else if has("yarn.lock") {
        ("yarn", &["install"])
    } else {
        ("npm", &["install", "--include=dev", "--no-audit", "--no-fund"])
    };
    aside::say(format_args!("assize: this project lacks its packages, so `{manager} install` runs first"));
    run(project, manager, arguments, &format!("`{manager} install`"))?;
    if has_packages() {
        return Ok(());
    }
    Err("node_modules still lacks `tsx` or `@assize/rules`. Both must be in package.json, and Yarn from version 2 on \
         needs `yarn config set nodeLinker node-modules`"
        .to_owned()
        .into())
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
    format!("{program} cannot be run: install it, with Node.js 20.6 or later").into()
}
