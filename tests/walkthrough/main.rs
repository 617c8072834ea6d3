//! The page for authors of domains, the recipes and the README's example, carried out as they stand. Their commands
//! run in a folder outside of this workspace, and what they print is compared with what the pages show.
//!
//! What is not as on the page: ports, which are free ones; nothing is fetched, so that dependencies have the versions
//! that this workspace has; an author's program has no compiler for modules; and for the README,
//! the script `cargo` in this folder stands in for Cargo.

mod page;
mod terminal;

use assize_test_support::tree;

use std::collections::BTreeMap;
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::TcpListener;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use toml::Table;

use page::{Step, matches, steps};
use terminal::{Demo, run};

const TEMPLATE: &str = "engine/template";
const DOMAIN_PAGE: &str = "engine/docs/coding/compiled-in.md";
/// `tests/authors` runs its commands, which need a compiler for WebAssembly.
const MODULE_PAGE: &str = "engine/docs/coding/domain.md";

/// Whoever reads the page and whoever reads the folder see the same.
#[test]
fn the_page_has_the_files_of_the_template() {
    let page = read_page(DOMAIN_PAGE);
    let sources = [".rs", ".toml"].into_iter().flat_map(tree::files);
    let in_folder: BTreeMap<String, String> = sources
        .filter_map(|source| {
            Some((source.path.strip_prefix(&format!("{TEMPLATE}/"))?.to_owned(), source.text))
        })
        .collect();
    let guide = read_page(MODULE_PAGE);
    assert!(guide.lines().count() <= 200 && in_folder["src/lib.rs"].lines().count() <= 76, "keep both short");
    for path in in_folder.keys().filter(|path| !path.starts_with("module/")) {
        assert!(page.contains(&format!("`{path}`")), "the page does not name {path}");
    }
    for step in steps(&(page + &guide + &read_page("README.md"))) {
        if let Step::Excerpt { path, text } = step {
            let file = in_folder.get(&path).cloned().unwrap_or_else(|| {
                // The README shows a rule without the indent of its list.
                read_page(&format!("tools/typescript/templates/bank/{path}")).replace("\n        ", "\n")
            });
            assert!(file.contains(&text), "the page shows other text than {path} has");
        }
    }
}

#[test]
fn an_empty_folder_becomes_three_replicas_of_a_domain_of_its_own() {
    carry_out(steps(&read_page(DOMAIN_PAGE)), &Place::new("bank"), free_ports(FREE_FROM));
}

/// `tests/hosts/run` runs the README's first block, and `tests/deploy/readme.py` those that deploy.
#[test]
fn the_example_of_the_readme_shows_what_its_commands_print() {
    let page = read_page("README.md");
    let (before, deploying) = page.split_once("\n## Deploy it\n").expect("the section on deploying");
    let (_, after) = deploying.split_once("\n## ").expect("a section after it");
    let mut example = steps(&format!("{before}\n{after}")).split_off(1);
    assert!(example.iter().any(|step| matches!(step, Step::Run { output: Some(_), .. })), "{example:?}");
    let stand_in = tree::top().join("tests/walkthrough");
    for step in &mut example {
        if let Step::Run { script, .. } | Step::Demo { script } = step {
            *script = format!("export PATH='{}':$PATH ASSIZE_BIN=target/debug\n{script}", stand_in.display());
        }
    }
    carry_out(example, &Place::new("readme"), free_ports(FREE_FROM + 750));
}

#[test]
fn the_recipes_show_what_their_commands_print() {
    let mut recipes = steps(&read_page("engine/docs/coding/recipes.md"));
    // The page relies on the default port, which may be taken here.
    let assize = r#"assize() { [ $1 = demo ] && exec target/debug/assize "$@"; target/debug/assize "$@" --http 127.0.0.1:7600; }"#;
    for step in &mut recipes {
        if let Step::Run { script, .. } | Step::Demo { script } = step {
            *script = format!("{assize}\n{script}");
        }
    }
    carry_out(recipes, &Place::new("recipes"), free_ports(FREE_FROM + 500));
}

#[test]
fn the_template_of_a_ledger_does_what_its_recipe_shows() {
    // The page shows a module. Compiled in, the same rules print the same.
    let page = read_page("engine/docs/coding/ledger.md")
        .replace(" --module", "")
        .replace("cargo test -q", "cargo test -q && cargo build -q")
        .replace("assize demo", "target/debug/books demo")
        .replace("assize publish", "true")
        .replace("assizectl", "target/debug/books ctl");
    // A reader's shell keeps its functions, and here each step has a new shell.
    let functions = page.lines().filter(|line| line.contains("() {")).collect::<Vec<_>>().join("\n");
    let mut recipe = steps(&page);
    for step in &mut recipe[1..] {
        if let Step::Run { script, .. } = step {
            *script = format!("{functions}\n{script}");
        }
    }
    carry_out(recipe, &Place::new("books"), free_ports(FREE_FROM + 250));
}

fn carry_out(steps: Vec<Step>, place: &Place, port: u16) {
    let here = |text: &str| {
        (0..REPLICAS).fold(text.to_owned(), |text, replica| {
            text.replace(&(PAGE_PORT + replica).to_string(), &(port + replica).to_string())
        })
    };
    let mut demo: Option<Demo> = None;
    let mut differences: Vec<String> = Vec::new();
    for step in steps {
        let (shown, printed) = match step {
            Step::Excerpt { .. } => continue,
            Step::Edit { hunks } => {
                let path = place.folder.join("src/lib.rs");
                let edited =
                    hunks.iter().fold(fs::read_to_string(&path).expect("the domain"), |text, (old, new)| {
                        assert_eq!(text.matches(old).count(), 1, "{old}");
                        text.replace(old, new)
                    });
                fs::write(&path, edited).expect("editing the domain");
                continue;
            }
            Step::Run { script, output } if script.starts_with("assize new") => {
                let script = format!("PATH={}/target/debug:$PATH\n{script}", place.folder.display());
                let printed = run(&script, &place.both);
                leave_compiler_out(&place.folder);
                (output, printed)
            }
            Step::Demo { script } => {
                demo = Some(Demo::start(&here(&script), &place.folder));
                continue;
            }
            Step::Run { script, output } => (output, run(&here(&script), &place.folder)),
            Step::Interrupt { output } => {
                let demo = demo.take().expect("the page starts a demo before it is stopped");
                (output, demo.interrupt())
            }
        };
        // A terminal does not show whether the last line ends.
        let (shown, printed) = (shown.map(|shown| here(shown.trim_end())), printed.trim_end());
        if let Some(shown) = shown.filter(|shown| !matches(shown, printed)) {
            differences.push(format!("the page shows\n{shown}\n\nand this was printed\n{printed}\n"));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    assert!(demo.is_none(), "the page stops its demo");
}

/// It would take minutes to build once more. This is also the only check of a program without it.
fn leave_compiler_out(folder: &Path) {
    let path = folder.join("Cargo.toml");
    let manifest = fs::read_to_string(&path).expect("the author's manifest");
    let (before, after) = manifest.split_once("\nassize = { ").expect("the engine as a dependency");
    let edited = format!("{before}\n{WORKSPACE_FEATURES}assize = {{ default-features = false, {after}");
    fs::write(&path, edited).expect("editing it");
}

/// What the compiler and the tests add to foreign crates in this workspace. With other features, these and all that
/// use them would be built again, which only takes longer.
const WORKSPACE_FEATURES: &str = r#"ahash = "0.8"
crossbeam-utils = "0.8"
digest = "0.10"
hashbrown = { version = "0.17", default-features = false, features = ["default-hasher", "serde"] }
libm = "0.2"
rustix = { version = "1", features = ["mm", "param"] }
serde = { version = "1", features = ["rc"] }
slab = "0.4"
smallvec = { version = "1", features = ["serde", "union"] }
"#;

fn read_page(path: &str) -> String {
    let path = tree::top().join(path);
    fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// The author's folder, and the one around it. Removed in the end.
struct Place {
    both: PathBuf,
    folder: PathBuf,
}

impl Place {
    fn new(name: &str) -> Place {
        // Not below this workspace, to which the crate would else belong; on a disk; and the same each time, so that
        // what was built before is built.
        let top = tree::top().canonicalize().expect("the top of the tree");
        let mut hasher = DefaultHasher::new();
        top.hash(&mut hasher);
        let both = Path::new("/var/tmp").join(format!("assize-{name}-{:016x}", hasher.finish()));
        // What a run left that was killed.
        let _ = fs::remove_dir_all(&both);
        fs::create_dir_all(&both).expect("a temporary folder");
        let folder = both.join(name);
        fs::create_dir(&folder).expect("the author's folder");
        // What is built for one build is built for all: in one place, from the same versions, in the same way.
        let built = Path::new(env!("CARGO_TARGET_TMPDIR")).parent().expect("the folder of all that is built");
        symlink(built, folder.join("target")).expect("a link to what is built");
        // With examples, the engine's parts have the features that the tests were built with.
        let target = built.display();
        if std::env::var_os("ASSIZE_BIN").is_none_or(|folder| folder != built.join("debug")) {
            run(
                &format!(
                    "cargo build -q --locked --workspace --examples --bin assize --target-dir '{target}'"
                ),
                &top,
            );
        }
        fs::create_dir(both.join(".cargo")).expect("a folder for the configuration");
        fs::write(both.join(".cargo/config.toml"), profiles(&top)).expect("the profiles of this workspace");
        Place { both, folder }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        // Nobody needs it; the next run removes what is left.
        let _ = fs::remove_dir_all(&self.both);
    }
}

/// How this workspace builds what it depends on, for Cargo's configuration.
fn profiles(top: &Path) -> String {
    let manifest: Table =
        fs::read_to_string(top.join("Cargo.toml")).expect("the manifest").parse().expect("TOML");
    let mut dev = manifest["profile"]["dev"].clone();
    // The engine is built again with the author's features, and gets only a few events here.
    dev["package"]
        .as_table_mut()
        .expect("a table")
        .retain(|name, _| !name.starts_with("assize") && name != "ledger");
    let profile = Table::from_iter([("dev".to_owned(), dev)]);
    Table::from_iter([("profile".to_owned(), profile.into())]).to_string()
}

/// The first of as many neighbouring ports as there are replicas, on which nothing listens.
fn free_ports(from: u16) -> u16 {
    let free = |port: u16| TcpListener::bind(("127.0.0.1", port)).is_ok();
    let first = (from..).step_by(REPLICAS.into());
    first.into_iter().find(|first| (0..REPLICAS).all(|replica| free(first + replica))).expect("free ports")
}

const REPLICAS: u16 = 3;

/// Where the page has the first replica serve HTTP.
const PAGE_PORT: u16 = 7600;

/// Below the ports that the system gives to outgoing connections.
const FREE_FROM: u16 = 21_000;
