//! `assize new`: writes `engine/template/` as a crate of its own, under another name.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use crate::cli::{NewCommand, Template};

/// The template's files. Its lock file is not among them: the first `cargo test` writes that of the new domain.
const FILES: [(&str, &str); 5] = [
    ("Cargo.toml", include_str!("../template/Cargo.toml")),
    ("clippy.toml", include_str!("../template/clippy.toml")),
    ("src/lib.rs", include_str!("../template/src/lib.rs")),
    ("src/main.rs", include_str!("../template/src/main.rs")),
    ("tests/logic.rs", include_str!("../template/tests/logic.rs")),
];

/// Those that the ledger has its own of.
const LEDGER: [(&str, &str); 2] = [
    ("src/lib.rs", include_str!("../ledger/src/lib.rs")),
    ("tests/logic.rs", include_str!("../ledger/tests/logic.rs")),
];
const TAKEN_BY_LEDGER: &str = "answer default failure leg limit state string sums timeout transfer uuid vec";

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
    incremental let list logic loop macro match mod move mut none ok option override priv pub reason ref refusal rejection \
    result return sandbox self some static std struct super test text time trait true try tx type typed unsafe use \
    versions virtual where while yield";

/// Writes the crate, and returns what to tell its author.
pub(crate) fn new(command: &NewCommand) -> Result<String, String> {
    let (name, folder): (&str, &Path) = (&command.name, Path::new(&command.name));
    let is_allowed = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_');
    if !name.starts_with(|first: char| first.is_ascii_lowercase()) || !name.bytes().all(is_allowed) {
        return Err(format!(
            "'{name}' is no name; expected lower-case letters, digits, - and _, the first a letter"
        ));
    }
    let of_template: &str = if command.template == Template::Ledger { TAKEN_BY_LEDGER } else { "" };
    if TAKEN.split(' ').chain(of_template.split(' ')).any(|taken| taken == name.replace('_', "-")) {
        return Err(format!("Rust or the example uses the name '{name}' already; choose another one"));
    }
    let built_from: PathBuf = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let source: &Path = command.source.as_ref().unwrap_or(&built_from);
    let source: PathBuf =
        source.canonicalize().ok().filter(|it| it.join("shards/typed").is_dir()).ok_or_else(|| {
            format!(
                "{} holds no source of Assize; clone it, and name that folder with --source",
                source.display()
            )
        })?;
    if let Some((path, _)) = FILES.iter().find(|(path, _)| folder.join(path).exists()) {
        return Err(format!("{name}/{path} exists; choose another name, or remove it"));
    }
    write(folder, name, &source, command.template)
        .map_err(|error| format!("{name} cannot be written: {}", error.kind()))?;
    let guide: PathBuf = source.join("engine/docs/coding/domain.md");
    Ok(format!("wrote {name}/. Its rules are in src/lib.rs, and the guide is {}\n", guide.display()))
}

fn write(folder: &Path, name: &str, source: &Path, template: Template) -> io::Result<()> {
    for part in ["src", "tests"] {
        fs::create_dir_all(folder.join(part))?;
    }
    let words = name.split(['-', '_']).filter(|word| !word.is_empty());
    let events: String = words.map(|word| word[..1].to_uppercase() + &word[1..]).collect();
    let source_text: String = source.to_string_lossy().replace('\\', "\\\\").replace('"', "\\\"");
    for (path, text) in FILES {
        let own = LEDGER.iter().find(|(own, _)| *own == path && template == Template::Ledger);
        let text: &str = &own
            .map_or(text.to_owned(), |(_, text)| text.replace("ledger", "bank").replace("Ledger", "Bank"));
        let text: String = match path {
            "Cargo.toml" => {
                (text.to_owned() + MANIFEST_END).replace("bank", name).replace("../..", &source_text)
            }
            // The domain's name stands in quotes. Everywhere else it is a name in Rust.
            _ => {
                let in_rust =
                    |part: &str| part.replace("bank", &name.replace('-', "_")).replace("Bank", &events);
                text.split("\"bank\"").map(in_rust).collect::<Vec<String>>().join(&format!("\"{name}\""))
            }
        };
        fs::write(folder.join(path), text)?;
    }
    // The versions of dependencies that the engine was tested with.
    for (path, text) in
        [("Cargo.lock", fs::read(source.join("Cargo.lock"))?), (".gitignore", b"/target\n".into())]
    {
        if !folder.join(path).exists() {
            fs::write(folder.join(path), text)?;
        }
    }
    Ok(())
}
