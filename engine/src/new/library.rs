//! The folder `assize/` of a module's crate: the sources of the libraries that rules use (Z15).
//!
//! The program holds them, so the crate needs no clone. The manifests follow from those of this workspace.

use std::path::Path;
use std::{fs, io};

use toml::{Table, Value, toml};

pub(super) const FOLDER: &str = "assize";

/// Only a folder with this file is replaced.
const STAMP: &str = "WRITTEN-BY";

/// `build.rs` lists them.
const WHOLE_CRATES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/library.rs"));

const SINGLE_FILES: &[(&str, &str)] = embedded! {
    "LICENSE" = "LICENSE",
    "link.rs" = "engine/template/module/link.rs",
    "wire/Cargo.toml" = "engine/wire/Cargo.toml",
    "wire/src/lib.rs" = "engine/template/module/wire.rs.in",
    "wire/src/annex.rs" = "engine/wire/src/annex.rs",
    "wire/src/canary.rs" = "engine/wire/src/canary.rs",
    "wire/src/checkpoint.rs" = "engine/wire/src/checkpoint.rs",
    "wire/src/event.rs" = "engine/wire/src/event.rs",
    "wire/src/ids.rs" = "engine/wire/src/ids.rs",
    "wire/src/large.rs" = "engine/wire/src/large.rs",
    "wire/src/limits.rs" = "engine/wire/src/limits.rs",
    "wire/src/logic.rs" = "engine/wire/src/logic.rs",
    "wire/src/outcome.rs" = "engine/wire/src/outcome.rs",
    "wire/src/routing.rs" = "engine/wire/src/routing.rs",
    "wire/src/submitters.rs" = "engine/wire/src/submitters.rs",
    "wire/src/version.rs" = "engine/wire/src/version.rs",
    "kit/Cargo.toml" = "shards/kit/Cargo.toml",
    "kit/src/lib.rs" = "shards/kit/module/lib.rs",
    "kit/src/versions.rs" = "shards/kit/module/versions.rs",
    "kit/src/books.rs" = "shards/kit/src/books.rs",
    "kit/src/dice.rs" = "shards/kit/src/dice.rs",
    "kit/src/draft.rs" = "shards/kit/src/draft.rs",
    "kit/src/drawn.rs" = "shards/kit/src/drawn.rs",
    "kit/src/guard.rs" = "shards/kit/src/guard.rs",
    "kit/src/sandbox.rs" = "shards/kit/src/sandbox.rs",
    "kit/src/seeds.rs" = "shards/kit/src/seeds.rs",
};

/// Only files that are left out use these.
const UNUSED_DEPENDENCIES: [&str; 4] = ["assize-shards", "crc32c", "rkyv", "thiserror"];

const WORKSPACE: &str = include_str!("../../../Cargo.toml");

/// Whether this crate has a folder that [`write()`] has written.
pub(super) fn is_in(top: &Path) -> bool {
    top.join(FOLDER).join(STAMP).is_file()
}

/// Writes the folder into this crate, in place of an earlier one.
pub(super) fn write(top: &Path) -> io::Result<()> {
    let folder = top.join(FOLDER);
    if is_in(top) {
        fs::remove_dir_all(&folder)?;
    }
    fs::create_dir(&folder)?;
    let advice = "Commit this folder, and do not edit it. `assize new --refresh` replaces it.";
    fs::write(folder.join(STAMP), format!("assize {}\n{advice}\n", crate::cli::VERSION))?;
    fs::write(folder.join("rustfmt.toml"), "disable_all_formatting = true\n")?;
    for (path, text) in WHOLE_CRATES.iter().chain(SINGLE_FILES) {
        let path = folder.join(path);
        fs::create_dir_all(path.parent().unwrap_or(&folder))?;
        match path.ends_with("Cargo.toml") {
            true => fs::write(path, standing_alone(text).to_string())?,
            false => fs::write(path, text)?,
        }
    }
    Ok(())
}

/// A manifest that inherits nothing, and has no tests.
fn standing_alone(manifest: &str) -> Table {
    let parse = |text: &str| text.parse::<Table>().expect("Cargo has read it");
    let workspace = &parse(WORKSPACE)["workspace"];
    let manifest = parse(manifest);
    let section = |name: &str| {
        let mut section = manifest.get(name).and_then(Value::as_table).cloned().unwrap_or_default();
        for (key, value) in section.iter_mut().filter(|(_, value)| value.get("workspace").is_some()) {
            value.clone_from(&workspace[name][key]);
        }
        section
    };
    let mut dependencies = section("dependencies");
    dependencies.retain(|name, _| !UNUSED_DEPENDENCIES.contains(&name));
    for (name, dependency) in &mut dependencies {
        if let Some(own) = name.strip_prefix("assize-") {
            dependency["path"] = format!("../{own}").into();
        }
    }
    if let Some(Value::Table(blake3)) = dependencies.get_mut("blake3") {
        blake3.extend(toml! { features = ["pure"] });
    }
    let mut lib = section("lib");
    lib.extend(["test", "doctest"].map(|key| (key.to_owned(), false.into())));
    // Cargo shows the warnings of a dependency in a folder, and the author can mend none.
    let lints = toml! { rust = { warnings = "allow" } };
    let sections =
        [("package", section("package")), ("lib", lib), ("dependencies", dependencies), ("lints", lints)];
    sections.into_iter().map(|(name, section)| (name.to_owned(), section.into())).collect()
}
