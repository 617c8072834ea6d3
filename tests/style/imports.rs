//! Which file of a crate takes which names from which other one.
//!
//! A name counts for the file that defines it, and for each module that hands it on: who takes `part::Deep` depends on
//! `part/mod.rs`, too. Names count in `use` trees, in types, in expressions and in the arguments of macros. `mod` and
//! `pub use` take nothing, and tests do not count. Calls of methods are not seen, because that would need their types.
//!
//! A file is a part of the modules around it. So what those define counts as its own, and not as an import.

use std::collections::{BTreeMap, BTreeSet};

use proc_macro2::{Spacing, TokenStream, TokenTree};
use syn::visit::{self, Visit};
use syn::{Attribute, Item, UseTree};

use crate::tree::Source;

/// For each file: the files from which it takes names, and those names.
pub(crate) type Imports = BTreeMap<String, BTreeMap<String, BTreeSet<String>>>;

/// Has an entry for each of the sources. One that no `mod` names is the root of a crate.
pub(crate) fn of(sources: &[Source]) -> Imports {
    let mut modules = Modules { sources, all: Vec::new() };
    // A root lies no deeper than its modules, and only `lib.rs` and `main.rs` have those beside them.
    let mut candidates: Vec<&str> = sources.iter().map(|source| source.path.as_str()).collect();
    candidates.sort_by_key(|path| {
        (path.matches('/').count(), !path.ends_with("/lib.rs") && !path.ends_with("/main.rs"))
    });
    for path in candidates {
        if modules.all.iter().all(|module| module.file != path) {
            modules.add_file(path, folder_of(path), None);
        }
    }

    let mut imports = Imports::new();
    for (index, module) in modules.all.iter().enumerate() {
        let taken = imports.entry(module.file.clone()).or_default();
        for path in &module.paths {
            let Some(Meaning::Item { homes, name }) = modules.resolve(index, path, &[]) else { continue };
            for file in homes.iter().map(|home| &modules.all[*home].file) {
                if modules.outwards(index).all(|outer| modules.all[outer].file != *file) {
                    taken.entry(file.clone()).or_default().insert(name.clone());
                }
            }
        }
    }
    imports
}

/// The parts of `a::b::c`.
type Path = Vec<String>;

/// The modules of all crates. Each is known by its index.
struct Modules<'a> {
    sources: &'a [Source],
    all: Vec<Module>,
}

#[derive(Default)]
struct Module {
    file: String,
    parent: Option<usize>,
    children: BTreeMap<String, usize>,
    defined: BTreeSet<String>,
    /// What its `use` items bring in by name, and the modules of which they bring in everything.
    used: BTreeMap<String, Path>,
    globs: Vec<Path>,
    /// Every path that stands in it.
    paths: BTreeSet<Path>,
}

enum Meaning {
    Module(usize),
    /// `homes` has the module that defines it, and those that handed it on.
    Item {
        homes: Vec<usize>,
        name: String,
    },
}

impl Meaning {
    fn handed_on_by(mut self, module: usize) -> Meaning {
        if let Meaning::Item { homes, .. } = &mut self {
            homes.push(module);
        }
        self
    }
}

impl Modules<'_> {
    /// `folder` has the files of its modules. None for a file that is not among the sources.
    fn add_file(&mut self, path: &str, folder: &str, parent: Option<usize>) -> Option<usize> {
        let source = self.sources.iter().find(|source| source.path == path)?;
        let parsed = syn::parse_file(&source.text).unwrap_or_else(|error| panic!("{path}: {error}"));
        Some(self.add_module(path, folder, parent, &parsed.items))
    }

    fn add_module(&mut self, file: &str, folder: &str, parent: Option<usize>, items: &[Item]) -> usize {
        let index = self.all.len();
        self.all.push(Module { file: file.to_owned(), parent, ..Module::default() });
        for item in items.iter().filter(|item| !is_for_tests(attributes_of(item))) {
            let Item::Mod(declared) = item else {
                self.all[index].defined.extend(name_of(item));
                self.all[index].visit_item(item);
                continue;
            };
            // Such a file is borrowed from another crate, and counts there.
            if declared.attrs.iter().any(|attribute| attribute.path().is_ident("path")) {
                continue;
            }
            let inner = format!("{folder}/{}", declared.ident);
            let child = match &declared.content {
                Some((_, items)) => Some(self.add_module(file, &inner, Some(index), items)),
                None => [format!("{inner}.rs"), format!("{inner}/mod.rs")]
                    .iter()
                    .find_map(|path| self.add_file(path, &inner, Some(index))),
            };
            // Its imports would pass unseen, as if it were a crate of its own.
            let child = child.unwrap_or_else(|| panic!("{file}: no production file is {inner}"));
            self.all[index].children.insert(declared.ident.to_string(), child);
        }
        index
    }

    /// This module, its parent, and so on to the root of its crate.
    fn outwards(&self, module: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(Some(module), |inner| self.all[*inner].parent)
    }

    /// What a path means in a module. None for names of other crates and for local ones. `asked` has the look-ups that
    /// wait for this one.
    fn resolve(&self, from: usize, path: &[String], asked: &[(usize, &str)]) -> Option<Meaning> {
        let mut module = from;
        for (at, name) in path.iter().enumerate() {
            module = match name.as_str() {
                "crate" => self.outwards(module).last()?,
                "super" => self.all[module].parent?,
                "self" => module,
                _ => match self.look_up(module, name, at + 1 == path.len(), asked)? {
                    Meaning::Module(inner) => inner,
                    item @ Meaning::Item { .. } => return Some(item),
                },
            };
        }
        Some(Meaning::Module(module))
    }

    fn look_up(&self, index: usize, name: &str, is_last: bool, asked: &[(usize, &str)]) -> Option<Meaning> {
        let module = &self.all[index];
        let child = module.children.get(name).copied().map(Meaning::Module);
        // A function may have the name of a module, as in `pub use run::run`.
        if child.is_some() && !is_last || asked.contains(&(index, name)) {
            return child;
        }
        if module.defined.contains(name) {
            return Some(Meaning::Item { homes: vec![index], name: name.to_owned() });
        }
        let asked = [asked, &[(index, name)]].concat();
        if let Some(path) = module.used.get(name) {
            return self.resolve(index, path, &asked).map(|meaning| meaning.handed_on_by(index));
        }
        let by_glob = module.globs.iter().find_map(|glob| match self.resolve(index, glob, &asked)? {
            Meaning::Module(other) => self.look_up(other, name, is_last, &asked),
            Meaning::Item { .. } => None,
        });
        by_glob.map(|meaning| meaning.handed_on_by(index)).or(child)
    }
}

impl Module {
    /// The arguments of a macro have no grammar, so all names that `::` joins count as a path.
    fn add_tokens(&mut self, tokens: TokenStream) {
        let mut path = Path::new();
        let mut colons = 0;
        for token in tokens {
            match token {
                TokenTree::Punct(mark)
                    if mark.as_char() == ':' && (colons == 1 || mark.spacing() == Spacing::Joint) =>
                {
                    colons += 1;
                    continue;
                }
                TokenTree::Ident(name) if colons == 2 => path.push(name.to_string()),
                TokenTree::Ident(name) => {
                    self.add_joined(std::mem::replace(&mut path, vec![name.to_string()]))
                }
                TokenTree::Group(group) => self.add_tokens(group.stream()),
                TokenTree::Punct(_) | TokenTree::Literal(_) => self.add_joined(std::mem::take(&mut path)),
            }
            colons = 0;
        }
        self.add_joined(path);
    }

    /// A single word may be a field or a local name.
    fn add_joined(&mut self, path: Path) {
        if path.len() > 1 {
            self.paths.insert(path);
        }
    }
}

impl Visit<'_> for Module {
    fn visit_item_use(&mut self, item: &syn::ItemUse) {
        let mut leaves = Vec::new();
        flatten(&[], &item.tree, &mut leaves);
        for Leaf { path, name } in leaves {
            if matches!(item.vis, syn::Visibility::Inherited) {
                self.paths.insert(path.clone());
            }
            match name {
                Some(name) => drop(self.used.insert(name, path)),
                None => self.globs.push(path),
            }
        }
    }

    fn visit_impl_item_fn(&mut self, method: &syn::ImplItemFn) {
        if !is_for_tests(&method.attrs) {
            visit::visit_impl_item_fn(self, method);
        }
    }

    fn visit_path(&mut self, path: &syn::Path) {
        self.paths.insert(path.segments.iter().map(|segment| segment.ident.to_string()).collect());
        visit::visit_path(self, path);
    }

    fn visit_macro(&mut self, call: &syn::Macro) {
        self.add_tokens(call.tokens.clone());
        visit::visit_macro(self, call);
    }

    /// `pub(in crate::a)` takes no name.
    fn visit_visibility(&mut self, _: &syn::Visibility) {}
}

/// One thing that a `use` brings in, and under which name. A glob has none.
struct Leaf {
    path: Path,
    name: Option<String>,
}

fn flatten(prefix: &[String], tree: &UseTree, leaves: &mut Vec<Leaf>) {
    let below = |name: &syn::Ident| [prefix, &[name.to_string()]].concat();
    match tree {
        UseTree::Path(step) => flatten(&below(&step.ident), &step.tree, leaves),
        UseTree::Group(group) => {
            for tree in &group.items {
                flatten(prefix, tree, leaves);
            }
        }
        UseTree::Glob(_) => leaves.push(Leaf { path: prefix.to_vec(), name: None }),
        UseTree::Name(leaf) => {
            let path = below(&leaf.ident);
            let name = path.iter().rfind(|name| *name != "self").cloned();
            leaves.push(Leaf { path, name });
        }
        UseTree::Rename(leaf) => {
            leaves.push(Leaf { path: below(&leaf.ident), name: Some(leaf.rename.to_string()) })
        }
    }
}

fn name_of(item: &Item) -> Option<String> {
    let name = match item {
        Item::Const(item) => &item.ident,
        Item::Enum(item) => &item.ident,
        Item::Fn(item) => &item.sig.ident,
        Item::Macro(item) => item.ident.as_ref()?,
        Item::Static(item) => &item.ident,
        Item::Struct(item) => &item.ident,
        Item::Trait(item) => &item.ident,
        Item::Type(item) => &item.ident,
        Item::Union(item) => &item.ident,
        _ => return None,
    };
    Some(name.to_string())
}

fn attributes_of(item: &Item) -> &[Attribute] {
    match item {
        Item::Fn(item) => &item.attrs,
        Item::Impl(item) => &item.attrs,
        Item::Mod(item) => &item.attrs,
        Item::Use(item) => &item.attrs,
        _ => &[],
    }
}

fn is_for_tests(attributes: &[Attribute]) -> bool {
    let mut lists = attributes.iter().filter_map(|attribute| attribute.meta.require_list().ok());
    lists.any(|list| list.path.is_ident("cfg") && list.tokens.to_string() == "test")
}

fn folder_of(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(folder, _)| folder)
}

#[test]
fn a_name_counts_for_the_files_that_define_it_and_hand_it_on() {
    let files = [
        ("a/lib.rs", "mod part; mod run; mod user; pub use part::Deep as Far; pub use run::run;"),
        ("a/part/mod.rs", "mod deep; mod wide; pub use deep::Deep; pub use wide::*; pub struct Own(Deep);"),
        ("a/part/deep.rs", "use super::{super::run::{self}, Own}; pub struct Deep; const C: u8 = run::MAX;"),
        ("a/part/wide.rs", "pub fn wide() {} #[cfg(test)] mod tests { use crate::user::User; }"),
        ("a/run.rs", "use log::log; pub const MAX: u8 = 1; pub fn run() { log!(at: crate::part::wide()); }"),
        ("a/user.rs", "/// [`crate::part::Own`]\npub struct User(Vec<crate::Far>); fn f() { crate::run() }"),
    ];
    let sources = files.map(|(path, text)| Source { path: path.to_owned(), text: text.to_owned() });
    let mut found = Vec::new();
    for (file, taken) in of(&sources) {
        found.extend(taken.iter().map(|(from, names)| format!("{file} {from} {names:?}")));
    }
    let expected = [
        r#"a/part/deep.rs a/run.rs {"MAX"}"#,
        r#"a/part/mod.rs a/part/deep.rs {"Deep"}"#,
        r#"a/run.rs a/part/mod.rs {"wide"}"#,
        r#"a/run.rs a/part/wide.rs {"wide"}"#,
        r#"a/user.rs a/part/deep.rs {"Deep"}"#,
        r#"a/user.rs a/part/mod.rs {"Deep"}"#,
        r#"a/user.rs a/run.rs {"run"}"#,
    ];
    assert_eq!(found, expected);
}
