//! `assize new --typescript`: a project for Node, with the package `@assize/rules` in its folder `assize/`.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

use crate::cli::{Template, VERSION};

/// Paths below `tools/typescript/`, with their texts. `build.rs` lists them.
const FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/typescript.rs"));

const INTERPRETER: &str = "quickjs.wasm";

pub(super) fn new(name: &str, template: Template) -> Result<String, String> {
    let folder = Path::new(name);
    let old = if template == Template::Ledger { "ledger" } else { "bank" };
    let own = |path: &'static str| {
        let (of, below) = path.strip_prefix("templates/")?.split_once('/')?;
        (of == "project" || of == old).then_some(below)
    };
    let files = FILES.iter().filter_map(|(path, text)| Some((own(path)?, *text)));
    if let Some(path) =
        files.clone().map(|(path, _)| path).chain(["assize"]).find(|path| folder.join(path).exists())
    {
        return Err(format!("{name}/{path} exists; choose another name, or remove it"));
    }
    let ignored =
        (!folder.join(".gitignore").exists()).then_some((".gitignore", "node_modules/\n/.assize/\n"));
    let unwritable = |error: io::Error| format!("{name} cannot be written: {}", error.kind());
    for (path, text) in files.chain(ignored) {
        let text = text
            .replace(&format!("domain({old:?}"), &format!("domain({name:?}"))
            .replace(r#""name": "bank""#, &format!(r#""name": {name:?}"#));
        write(&folder.join(path), &text).map_err(unwritable)?;
    }
    let lack = write_package(&folder.join("assize")).map_err(unwritable)?;
    Ok(format!(
        "wrote {name}/. Its rules are in src/rules.ts, and `assize dev` in that folder serves them\n{lack}"
    ))
}

pub(super) fn is_in(project: &Path) -> bool {
    fs::read_to_string(project.join("assize/package.json"))
        .is_ok_and(|json| json.contains(r#""name": "@assize/rules""#))
}

pub(super) fn refresh(project: &Path) -> Result<String, String> {
    let package = project.join("assize");
    let lack = fs::remove_dir_all(&package)
        .and_then(|()| write_package(&package))
        .map_err(|error| format!("assize/ cannot be written: {}", error.kind()))?;
    Ok(format!(
        "assize/ now has the package of {VERSION}. Run `npm install` for what that needs, or `install --force` with pnpm or Yarn\n{lack}"
    ))
}

/// Returns what the author must still do.
fn write_package(package: &Path) -> io::Result<&'static str> {
    for (path, text) in FILES.iter().filter(|(path, _)| !path.starts_with("templates/")) {
        write(&package.join(path), text)?;
    }
    let Some(folder) = folder_of_interpreter() else {
        return Ok(
            "This program has come without the interpreter. Build that once, in the project's folder:\n  \
                   bash assize/interpreter/build assize/quickjs.wasm\n",
        );
    };
    for name in [INTERPRETER, "quickjs.LICENSE"] {
        fs::write(package.join(name), fs::read(folder.join(name))?)?;
    }
    Ok("")
}

/// Beside the program, in Cargo's `target/`, or where the Debian package has it.
fn folder_of_interpreter() -> Option<PathBuf> {
    let program = env::current_exe().ok()?;
    let folders = [".", "..", "../share/assize"].map(|place| program.with_file_name(place));
    folders.into_iter().find(|folder| folder.join(INTERPRETER).is_file())
}

fn write(path: &Path, text: &str) -> io::Result<()> {
    fs::create_dir_all(path.parent().unwrap_or(path))?;
    fs::write(path, text)
}
