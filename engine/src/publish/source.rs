//! The folder in which an author keeps the rules of a module.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{env, fs};

use super::Failure;
use super::rust::Crate;
use super::typescript::{self, Builder};

pub(super) struct Source {
    pub(super) folder: PathBuf,
    language: Language,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Language {
    Rust,
    TypeScript,
}

impl Source {
    /// The one that has the current folder.
    pub(super) fn here() -> Result<Source, Failure> {
        let here = env::current_dir().map_err(|error| format!("this folder cannot be read: {error}"))?;
        let is_top =
            |folder: &&Path| ["Cargo.toml", typescript::RULES].iter().any(|file| folder.join(file).is_file());
        let folder = here.ancestors().find(is_top).unwrap_or(&here).to_owned();
        if folder.join(typescript::RULES).is_file() {
            return Ok(Source { folder, language: Language::TypeScript });
        }
        // Any other crate may build for minutes before it fails.
        if !fs::read_to_string(folder.join("src/main.rs")).is_ok_and(|main| main.contains("module!")) {
            return Err(Failure::usage(format!(
                "{} is not a module's crate or project: it has no src/main.rs with `assize_typed::module!`, and no \
                 src/rules.ts. Write one with `assize new NAME --module` or `--typescript`",
                folder.display()
            )));
        }
        Ok(Source { folder, language: Language::Rust })
    }

    /// Returns the path of the `.wasm` file. The author sees what the compiler says.
    pub(super) fn build(&self) -> Result<PathBuf, Failure> {
        if self.language == Language::Rust {
            return Crate { folder: &self.folder }.build();
        }
        typescript::check_types(&self.folder)?;
        Builder::start(&self.folder)?.build(&self.folder, "publish")
    }

    /// The same after a save. The editor alone checks the types of TypeScript then.
    pub(super) fn build_again(&self, builder: &mut Option<Builder>) -> Result<PathBuf, Failure> {
        if self.language == Language::Rust {
            return self.build();
        }
        let running =
            builder.take_if(Builder::is_running).map_or_else(|| Builder::start(&self.folder), Ok)?;
        // A file of its own, so that a publish beside `assize dev` never sends rules whose types nobody has checked.
        builder.insert(running).build(&self.folder, "dev")
    }

    /// All below `src/`, without the hidden ones that editors keep there.
    pub(super) fn files(&self) -> BTreeSet<PathBuf> {
        let mut files = BTreeSet::new();
        let mut folders = vec![self.folder.join("src")];
        while let Some(folder) = folders.pop() {
            let entries = fs::read_dir(folder).into_iter().flatten().flatten();
            for entry in entries.filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b".")) {
                if entry.file_type().is_ok_and(|it| it.is_dir()) {
                    folders.push(entry.path());
                } else {
                    files.insert(entry.path());
                }
            }
        }
        files
    }

    /// The name of its domain, if its text leaves no doubt. It need not compile.
    pub(super) fn domain(&self) -> Option<String> {
        let (ending, before) = match self.language {
            Language::Rust => ("rs", "const NAME:"),
            Language::TypeScript => ("ts", "= domain("),
        };
        let mut names = BTreeSet::new();
        for path in self.files().iter().filter(|path| path.extension().is_some_and(|it| it == ending)) {
            let text = fs::read_to_string(path).ok()?;
            let lines = text.lines().filter(|line| !line.trim_start().starts_with("//"));
            let rests = lines.filter_map(|line| line.split_once(before));
            names.extend(rests.map(|(_, rest)| rest.split(['"', '\'']).nth(1).map(str::to_owned)));
        }
        names.pop_first()?.filter(|_| names.is_empty())
    }
}
