//! What a path offers to other crates, read from the sources: a line for each item, field, variant and method.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use quote::ToTokens;
use syn::{Attribute, Fields, FnArg, ImplItem, Item, Signature, TraitItem, Type, UseTree, Visibility};

/// The items of each module of each library, by the module's path.
pub(crate) struct Workspace(BTreeMap<String, Vec<Item>>);

impl Workspace {
    pub(crate) fn read(folder: &Path) -> Workspace {
        let mut workspace = Workspace(BTreeMap::new());
        workspace.read_crates(folder);
        workspace
    }

    fn read_crates(&mut self, folder: &Path) {
        if let Ok(manifest) = fs::read_to_string(folder.join("Cargo.toml"))
            && folder.join("src/lib.rs").exists()
        {
            let manifest: toml::Table = manifest.parse().expect("a manifest");
            let name = manifest["package"]["name"].as_str().expect("a name").replace('-', "_");
            self.add_module(name, parse(&folder.join("src/lib.rs")), &folder.join("src"));
        }
        for entry in fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry")) {
            let name = entry.file_name().to_string_lossy().into_owned();
            if entry.path().is_dir() && !name.starts_with('.') && name != "target" {
                self.read_crates(&entry.path());
            }
        }
    }

    fn add_module(&mut self, path: String, items: Vec<Item>, folder: &Path) {
        for item in &items {
            let Item::Mod(module) = item else { continue };
            let below = folder.join(module.ident.to_string());
            let file =
                [below.with_extension("rs"), below.join("mod.rs")].into_iter().find(|file| file.exists());
            let inner = module.content.clone().map(|(_, items)| items).or_else(|| Some(parse(&file?)));
            self.add_module(format!("{path}::{}", module.ident), inner.unwrap_or_default(), &below);
        }
        self.0.insert(path, items);
    }

    /// The lines of the item at `path`, and of all public ones below it. None if there is no such item.
    pub(crate) fn surface(&self, path: &str) -> Vec<String> {
        let mut lines = Vec::new();
        if let Some(defined) = self.resolve(path) {
            self.describe(path, &defined, &mut lines);
        }
        lines
    }

    /// The path at which something is defined, through all re-exports. What a macro defines ends at its module.
    fn resolve(&self, path: &str) -> Option<String> {
        let Some((parent, name)) = path.rsplit_once("::") else {
            return self.0.contains_key(path).then(|| path.to_owned());
        };
        let module = self.resolve(parent)?;
        let here = format!("{module}::{name}");
        let items = self.0.get(&module)?;
        if items.iter().any(|item| named(item).is_some_and(|(own, _)| own == name)) {
            return Some(here);
        }
        let imports = self.imports(&module);
        if let Some((_, target, _)) = imports.iter().find(|(own, target, _)| own == name && *target != here) {
            return self.resolve(target).or_else(|| Some(target.clone()));
        }
        let mut globs = imports.iter().filter(|(own, _, public)| own == "*" && *public);
        globs.find_map(|(_, target, _)| self.resolve(&format!("{target}::{name}")))
    }

    /// Each `use` of a module: the name that it gives, the whole path that it means, and whether it is public.
    fn imports(&self, module: &str) -> Vec<(String, String, bool)> {
        let mut found = Vec::new();
        for item in &self.0[module] {
            let Item::Use(import) = item else { continue };
            for (name, path) in flatten(&import.tree, "") {
                let first = path.split("::").next().unwrap_or_default();
                let rest = &path[first.len()..];
                let whole = match first {
                    "crate" => format!("{}{rest}", module.split("::").next().unwrap_or_default()),
                    "self" => format!("{module}{rest}"),
                    "super" => format!("{}{rest}", module.rsplit_once("::").unwrap_or_default().0),
                    _ if self.0.contains_key(&format!("{module}::{first}")) => format!("{module}::{path}"),
                    _ => path,
                };
                found.push((name, whole, is_public(&import.vis)));
            }
        }
        found
    }

    fn public_names(&self, module: &str) -> Vec<String> {
        let own = self.0[module].iter().filter_map(named).filter(|(_, public)| *public).map(|(name, _)| name);
        let imported =
            self.imports(module).into_iter().filter(|(.., public)| *public).flat_map(|(name, target, _)| {
                match name == "*" {
                    true => {
                        self.resolve(&target).map(|module| self.public_names(&module)).unwrap_or_default()
                    }
                    false => vec![name],
                }
            });
        own.chain(imported).collect()
    }

    fn describe(&self, path: &str, defined: &str, lines: &mut Vec<String>) {
        if self.0.contains_key(defined) {
            lines.push(format!("{path} module"));
            for name in self.public_names(defined) {
                lines.extend(self.surface(&format!("{path}::{name}")));
            }
        }
        let Some((module, name)) = defined.rsplit_once("::") else { return };
        let items = self.0.get(module).into_iter().flatten();
        let mut items = items.filter(|item| named(item).is_some_and(|(own, _)| own == name)).peekable();
        let by_macro = items.peek().is_none();
        let mut members: Vec<String> = items.flat_map(members_of).collect();
        members.extend(by_macro.then(|| " type".to_owned()));
        let own_crate = module.split("::").next();
        let of_crate = self.0.iter().filter(|(other, _)| other.split("::").next() == own_crate);
        // Another module may have another type of this name.
        let of_crate = of_crate.filter(|(other, _)| {
            self.resolve(&format!("{other}::{name}")).is_none_or(|meant| meant == defined)
        });
        members.extend(of_crate.flat_map(|(_, items)| items).flat_map(|item| implemented_for(name, item)));
        lines.extend(members.iter().map(|member| format!("{path}{member}")));
    }
}

fn parse(file: &Path) -> Vec<Item> {
    let text = fs::read_to_string(file).expect("a source");
    syn::parse_file(&text).unwrap_or_else(|error| panic!("{}: {error}", file.display())).items
}

fn is_public(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

fn named(item: &Item) -> Option<(String, bool)> {
    let (name, visibility) = match item {
        Item::Const(item) => (&item.ident, &item.vis),
        Item::Enum(item) => (&item.ident, &item.vis),
        Item::Fn(item) => (&item.sig.ident, &item.vis),
        Item::Mod(item) => (&item.ident, &item.vis),
        Item::Static(item) => (&item.ident, &item.vis),
        Item::Struct(item) => (&item.ident, &item.vis),
        Item::Trait(item) => (&item.ident, &item.vis),
        Item::Type(item) => (&item.ident, &item.vis),
        _ => return None,
    };
    Some((name.to_string(), is_public(visibility)))
}

fn flatten(tree: &UseTree, before: &str) -> Vec<(String, String)> {
    match tree {
        UseTree::Path(path) => flatten(&path.tree, &format!("{before}{}::", path.ident)),
        UseTree::Name(name) => vec![(name.ident.to_string(), format!("{before}{}", name.ident))],
        UseTree::Rename(name) => vec![(name.rename.to_string(), format!("{before}{}", name.ident))],
        UseTree::Glob(_) => vec![("*".to_owned(), before.trim_end_matches(':').to_owned())],
        UseTree::Group(group) => group.items.iter().flat_map(|tree| flatten(tree, before)).collect(),
    }
}

/// What follows an item's path in each of its lines.
fn members_of(item: &Item) -> Vec<String> {
    match item {
        Item::Const(item) => vec![format!(" const {}", shown(&item.ty))],
        Item::Static(item) => vec![format!(" static {}", shown(&item.ty))],
        Item::Fn(item) => vec![signature(&item.sig)],
        Item::Type(item) => vec![format!(" alias {}", shown(&item.ty))],
        Item::Struct(item) => {
            let public = item.fields.iter().enumerate().filter(|(_, field)| is_public(&field.vis));
            let fields = public.map(|(at, field)| {
                let name = field.ident.as_ref().map_or(at.to_string(), ToString::to_string);
                format!("::{name} field {}", shown(&field.ty))
            });
            let is_open = item.fields.iter().all(|field| is_public(&field.vis));
            fields.chain(of_type(&item.attrs, is_open)).collect()
        }
        Item::Enum(item) => {
            let variants = item
                .variants
                .iter()
                .map(|variant| format!("::{} variant{}", variant.ident, fields(&variant.fields)));
            variants.chain(of_type(&item.attrs, true)).collect()
        }
        Item::Trait(item) => {
            let mut lines = vec![" trait".to_owned()];
            for member in &item.items {
                let (name, what, required) = match member {
                    TraitItem::Fn(method) => {
                        (&method.sig.ident, signature(&method.sig), method.default.is_none())
                    }
                    TraitItem::Type(member) => (&member.ident, " type".to_owned(), true),
                    TraitItem::Const(member) => {
                        (&member.ident, " const".to_owned(), member.default.is_none())
                    }
                    _ => continue,
                };
                lines.push(format!("::{name}{what}"));
                lines.extend(required.then(|| format!("::{name} is required")));
            }
            lines
        }
        _ => Vec::new(),
    }
}

fn of_type(attributes: &[Attribute], is_open: bool) -> Vec<String> {
    let mut lines = vec![" type".to_owned()];
    if is_open && !attributes.iter().any(|attribute| attribute.path().is_ident("non_exhaustive")) {
        lines.push(" is exhaustive".to_owned());
    }
    for derive in attributes.iter().filter(|attribute| attribute.path().is_ident("derive")) {
        let each = |meta: syn::meta::ParseNestedMeta<'_>| {
            let name = shown(&meta.path);
            // The derive of `thiserror` writes both.
            lines.extend((name == "Error").then(|| " implements Display".to_owned()));
            lines.push(format!(" implements {name}"));
            Ok(())
        };
        derive.parse_nested_meta(each).expect("a list of traits");
    }
    lines
}

fn implemented_for(name: &str, item: &Item) -> Vec<String> {
    let Item::Impl(block) = item else { return Vec::new() };
    let is_its = |of: &syn::TypePath| of.path.segments.last().is_some_and(|last| last.ident == name);
    if !matches!(&*block.self_ty, Type::Path(of) if is_its(of)) {
        return Vec::new();
    }
    if let Some((_, implemented, _)) = &block.trait_ {
        return vec![format!(" implements {}", shown(implemented))];
    }
    let line = |member: &ImplItem| match member {
        ImplItem::Fn(method) if is_public(&method.vis) => {
            Some(format!("::{}{}", method.sig.ident, signature(&method.sig)))
        }
        ImplItem::Const(member) if is_public(&member.vis) => {
            Some(format!("::{} const {}", member.ident, shown(&member.ty)))
        }
        _ => None,
    };
    block.items.iter().filter_map(line).collect()
}

fn fields(fields: &Fields) -> String {
    let each = |field: &syn::Field| format!(" {}:{}", shown(&field.ident), shown(&field.ty));
    fields.iter().map(each).collect()
}

fn signature(signature: &Signature) -> String {
    let input = |input: &FnArg| match input {
        FnArg::Receiver(receiver) => shown(&receiver.ty),
        FnArg::Typed(typed) => shown(&typed.ty),
    };
    let inputs: Vec<String> = signature.inputs.iter().map(input).collect();
    format!(" fn{}({}){}", shown(&signature.generics), inputs.join(","), shown(&signature.output))
}

/// Without blanks, and without the modules before a name: moving a type changes nothing.
fn shown(tokens: &impl ToTokens) -> String {
    let text = tokens.to_token_stream().to_string();
    let mut pieces: Vec<&str> = text.split(" :: ").collect();
    let last = pieces.pop().unwrap_or_default();
    let before = pieces
        .iter()
        .map(|piece| piece.trim_end_matches(|letter: char| letter.is_alphanumeric() || letter == '_'));
    before.chain([last]).collect::<String>().replace(' ', "")
}
