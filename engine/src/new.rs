//! `assize new`: writes `engine/template/` as a crate of its own, under another name.

/// Pairs of a path in a new project and a text, which a path in this tree gives.
macro_rules! embedded {
    ($($to:literal = $from:literal,)*) => {
        &[$(($to, include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../", $from)))),*]
    };
}

mod library;
mod typescript;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use crate::cli::{NewCommand, Template};

/// A file of a template. The lock file is none: the first `cargo test` writes that of the new domain.
struct File {
    path: &'static str,
    text: &'static str,
}

macro_rules! files {
    ($folder:literal: $($path:literal,)*) => {
        &[$(File { path: $path, text: include_str!(concat!("../", $folder, "/", $path)) }),*]
    };
}

/// Those of every module.
const MODULE: &[File] = &[
    File { path: "Cargo.toml", text: include_str!("../template/module/manifest.toml") },
    File { path: "src/main.rs", text: include_str!("../template/module/main.rs") },
];
/// Those of every program that holds the engine.
const PROGRAM: &[File] = files!("template": "Cargo.toml", "clippy.toml", "src/main.rs",);
const BANK: &[File] = files!("template": "src/lib.rs", "src/payout.rs", "tests/logic.rs",);
const LEDGER: &[File] = files!("ledger":
    "src/lib.rs",
    "src/accounts.rs",
    "src/chart.rs",
    "src/lines.rs",
    "src/pending.rs",
    "src/refusal.rs",
    "src/reports.rs",
    "src/totals.rs",
    "src/transfers.rs",
    "tests/logic/main.rs",
    "tests/logic/accounts.rs",
    "tests/logic/helpers.rs",
    "tests/logic/history.rs",
    "tests/logic/pending.rs",
    "tests/logic/transfers.rs",
);
const TAKEN_BY_LEDGER: &str = "accounts answer balancing chart currency default desk figures helpers history leg limit \
    line line-kind movement name new-account pending posting reference reversal scenario side state string sums timeout totals \
    transfer transfers user-data uuid value vec voiding";

/// What the template cannot say, because it is a member of this workspace.
const MANIFEST_END: &str = "
# A sum that outgrows its type must be a fault, and must not wrap around. The program refuses to start without this.
[profile.release.package.bank]
overflow-checks = true

[workspace]
";

/// Names that the crate, or the enum of its events, would share with something that it uses.
const TAKEN: &str = "account alloc as assize assize-kafka assize-kit assize-typed async await box break build const \
    continue core crate data deps do dyn else entity enum err examples extern false final fn for gen hold id if impl in \
    incremental let list logic loop macro match mod move mut none ok option override payout priv pub reason ref refusal rejection \
    result return sandbox self some static std struct super test text time trait true try tx type typed unsafe use \
    versions virtual where while yield";

/// Writes the crate, and returns what to tell its author.
pub(crate) fn new(command: &NewCommand) -> Result<String, String> {
    let Some(name) = &command.name else { return refresh() };
    let folder = Path::new(name);
    let is_allowed = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_');
    if !name.starts_with(|first: char| first.is_ascii_lowercase()) || !name.bytes().all(is_allowed) {
        return Err(format!(
            "'{name}' is no name; expected lower-case letters, digits, - and _, the first a letter"
        ));
    }
    if (command.module || command.typescript) && (name == "modules" || !assize_domain::modules::is_name(name))
    {
        return Err(format!(
            "no module can have the name '{name}'; choose another one, of at most 64 letters"
        ));
    }
    if command.typescript {
        return typescript::new(name, command.template);
    }
    let of_template: &str = if command.template == Template::Ledger { TAKEN_BY_LEDGER } else { "" };
    if TAKEN.split(' ').chain(of_template.split(' ')).any(|taken| taken == name.replace('_', "-")) {
        return Err(format!("Rust or the example uses the name '{name}' already; choose another one"));
    }
    let source = if command.module { None } else { Some(clone_of_assize(command)?) };
    let mut paths = files(command).map(|file| file.path).chain(command.module.then_some(library::FOLDER));
    if let Some(path) = paths.find(|path| folder.join(path).exists()) {
        return Err(format!("{name}/{path} exists; choose another name, or remove it"));
    }
    write(name, source.as_deref(), command)
        .map_err(|error| format!("{name} cannot be written: {}", error.kind()))?;
    let page = if command.template == Template::Ledger { "ledger.md" } else { "compiled-in.md" };
    let next = match source {
        Some(source) => format!("the guide is {}", source.join("engine/docs/coding").join(page).display()),
        None => "`assize publish` in that folder sends them to a cluster".to_owned(),
    };
    Ok(format!("wrote {name}/. Its rules are in src/lib.rs, and {next}\n"))
}

fn refresh() -> Result<String, String> {
    let top = Path::new(".");
    if typescript::is_in(top) {
        return typescript::refresh(top);
    }
    if !library::is_in(top) {
        return Err("run this in the top folder of a crate from `assize new NAME --module`, or of a project in TypeScript".into());
    }
    library::write(top).map_err(|error| format!("assize/ cannot be written: {}", error.kind()))?;
    Ok(format!("assize/ now has the libraries of {}\n", crate::cli::VERSION))
}

fn clone_of_assize(command: &NewCommand) -> Result<PathBuf, String> {
    let built_from = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let source = command.source.as_ref().unwrap_or(&built_from);
    source.canonicalize().ok().filter(|it| it.join("shards/typed").is_dir()).ok_or_else(|| {
        format!(
            "{} holds no source of Assize; clone it, and name that folder with --source. With --module you need no clone",
            source.display()
        )
    })
}

fn files(command: &NewCommand) -> impl Iterator<Item = &'static File> {
    let frame = if command.module { MODULE } else { PROGRAM };
    frame.iter().chain(if command.template == Template::Ledger { LEDGER } else { BANK })
}

/// A module has no `source`.
fn write(name: &str, source: Option<&Path>, command: &NewCommand) -> io::Result<()> {
    let folder = Path::new(name);
    for File { path, text } in files(command) {
        let is_of_ledger =
            command.template == Template::Ledger && LEDGER.iter().any(|file| file.path == *path);
        let old = if is_of_ledger { "ledger" } else { "bank" };
        let text = match (*path, source) {
            ("Cargo.toml", Some(source)) => {
                let source = source.to_string_lossy().replace('\\', "\\\\").replace('"', "\\\"");
                format!("{text}{MANIFEST_END}").replace("bank", name).replace("../..", &source)
            }
            (_, Some(_)) => renamed(text, old, name),
            (_, None) => renamed(&without_lock(text), old, name),
        };
        let path = folder.join(path);
        fs::create_dir_all(path.parent().unwrap_or(folder))?;
        fs::write(path, text)?;
    }
    // The versions of dependencies that the engine was tested with.
    let versions = match source {
        Some(source) => fs::read(source.join("Cargo.lock"))?,
        None => include_bytes!("../../Cargo.lock").into(),
    };
    for (path, text) in [("Cargo.lock", versions), (".gitignore", b"/target\n".into())] {
        if !folder.join(path).exists() {
            fs::write(folder.join(path), text)?;
        }
    }
    if command.module { library::write(folder) } else { Ok(()) }
}

/// A module has the same tests, but its `check` keeps no lock file.
fn without_lock(text: &str) -> String {
    text.replace(
        "every replica computes the same, and no locked version has changed",
        "and no random event is a fault",
    )
    .replace("replicas_agree_and_locked_versions_stay", "no_random_event_is_a_fault")
}

/// Renames the domain, its crate and the enum of its events. The same word in a comment stays.
fn renamed(text: &str, old: &str, name: &str) -> String {
    text.replace(&format!("{old}::"), &format!("{}::", name.replace('-', "_")))
        .replace(&format!("\"{old}\""), &format!("\"{name}\""))
        // Last, since `Rbank::` holds `bank::`.
        .replace(&type_name(old), &type_name(name))
}

/// `my-books` becomes `MyBooks`.
fn type_name(name: &str) -> String {
    let words = name.split(['-', '_']).filter(|word| !word.is_empty());
    words.map(|word| word[..1].to_uppercase() + &word[1..]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ledger_is_written_with_all_its_files() {
        let mut in_tree = Vec::new();
        for folder in ["src", "tests/logic"] {
            let entries =
                fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("ledger").join(folder)).unwrap();
            in_tree.extend(entries.map(|entry| format!("{folder}/{}", entry.unwrap().file_name().display())));
        }
        let mut written: Vec<&str> = LEDGER.iter().map(|file| file.path).collect();
        in_tree.sort_unstable();
        written.sort_unstable();
        assert_eq!(written, in_tree);
    }

    #[test]
    fn only_names_in_the_code_are_renamed() {
        let text = r#"use ledger::Ledger; const NAME: &str = "ledger"; // as the ledger of a bank"#;
        let expected = r#"use my_books::MyBooks; const NAME: &str = "my-books"; // as the ledger of a bank"#;
        assert_eq!(renamed(text, "ledger", "my-books"), expected);
    }
}
