//! `#[derive(Entity)]`: `Data`, and what `#[entity(…)]` and `#[owner]` say.

use proc_macro2::TokenStream as Tokens;
use quote::{quote, quote_spanned};
use syn::parse::ParseStream;
use syn::spanned::Spanned;
use syn::{Data, DataStruct, DeriveInput, Error, Fields, FieldsNamed, Ident, LitInt, Path, Result, Type};

use crate::{data, json_name};

pub(crate) struct Settings {
    kind: u8,
    key: Type,
    timer: Option<Path>,
    sweeps: Vec<Tokens>,
    is_wide: bool,
    is_large: bool,
    is_history: bool,
    is_compact: bool,
    pub(crate) is_partitioned: bool,
    /// Of its key, if they have names.
    pub(crate) fields: Vec<(Ident, Type)>,
    /// The first of them has `= 0`.
    has_default: bool,
    /// The one partition of all.
    pub(crate) partition: Option<u32>,
}

pub(crate) fn derive(input: &DeriveInput) -> Result<Tokens> {
    let name: &Ident = &input.ident;
    let Data::Struct(DataStruct { fields: Fields::Named(fields), .. }) = &input.data else {
        return Err(Error::new_spanned(name, "an entity is a struct with its fields in braces"));
    };
    if let Some(field) =
        fields.named.iter().find(|field| field.ident.as_ref().is_some_and(|name| name == "id"))
    {
        return Err(Error::new_spanned(
            field,
            "an entity's JSON has its `id` already: remove or rename this field",
        ));
    }
    let settings = settings(input)?;
    let data = data::derive(input)?;
    let owner = owner(fields)?;
    let (indexes, functions) = crate::index::derive(input, fields, &settings)?;
    let id = id_function(input, &settings);
    let Settings {
        kind,
        key,
        timer,
        sweeps,
        is_wide,
        is_large,
        is_history,
        is_compact,
        is_partitioned,
        fields,
        has_default,
        partition,
    } = settings;
    let is_declared: bool = !fields.is_empty() || partition.is_some();
    let partition: Tokens = partition.map_or(quote!(None), |number| quote!(Some(#number)));
    let (text, json): (String, String) = (name.to_string(), json_name(name));
    let timer = timer.map(|function| {
        quote_spanned! {function.span()=>
            const TIMER: ::core::option::Option<::assize_typed::derived::Timer> =
                ::core::option::Option::Some(::assize_typed::derived::Timer {
                    ask: |entity, state, version, out| {
                        ::assize_typed::derived::ask::<Self, _>(#function, entity, state, version, out)
                    },
                    logic: || ::assize_typed::derived::logic_of::<Self, _>(#function),
                });
        }
    });
    let check = quote_spanned!(name.span()=> ::assize_typed::derived::check_entity::<#name>(#text, #is_wide, #is_large));
    Ok(quote! {
        #data

        #[automatically_derived]
        impl ::assize_typed::Entity for #name {
            type Key = #key;
            const KIND: ::assize_typed::derived::Kind =
                ::assize_typed::derived::Kind::of::<Self>(#kind, #json, ::core::concat!(::core::module_path!(), "::", #text))
                    .partitioned(#is_partitioned)
                    .with_default(#has_default)
                    .keyed(<#key as ::assize_typed::Data>::SHAPE, #is_declared, ::core::option::Option::#partition)
                    .compact(#is_compact);
            #timer
            const SWEEPS: &'static [::assize_typed::derived::Sweep] = &[#(#sweeps),*];
            const IS_HISTORY: bool = #is_history;
            #owner
            #indexes
        }

        // A domain need not call all of these, and a single field stands in parentheses, too.
        #[allow(dead_code, unused_parens)]
        impl #name {
            #id
            #functions
        }

        const _: () = #check;
    })
}

fn settings(input: &DeriveInput) -> Result<Settings> {
    let (mut kind, mut key, mut timer): (Option<u8>, Option<Type>, Option<Path>) = (None, None, None);
    let mut sweeps: Vec<Tokens> = Vec::new();
    let mut has_default = false;
    let mut is_compact = false;
    let [mut is_wide, mut is_large, mut is_history, mut is_partitioned] = [false; 4];
    let (mut fields, mut partition, mut by): (Vec<(Ident, Type)>, Option<u32>, Option<Ident>) =
        Default::default();
    for attribute in input.attrs.iter().filter(|attribute| attribute.path().is_ident("entity")) {
        attribute.parse_nested_meta(|setting| {
            if setting.path.is_ident("kind") {
                let number: Option<u8> = setting.value()?.parse::<LitInt>()?.base10_parse().ok();
                let number: Option<u8> = number.filter(|number| (1..=127).contains(number));
                kind = Some(number.ok_or_else(|| setting.error("a kind is a number from 1 to 127"))?);
            } else if setting.path.is_ident("id") {
                key = Some(parse_key(setting.value()?, &mut fields, &mut has_default)?);
            } else if setting.path.is_ident("partition") {
                is_partitioned = true;
                match setting.value()? {
                    value if value.peek(LitInt) => partition = Some(value.parse::<LitInt>()?.base10_parse()?),
                    value => by = Some(value.parse()?),
                }
            } else if setting.path.is_ident("large") {
                is_large = true;
            } else if setting.path.is_ident("history") {
                is_history = true;
            } else if setting.path.is_ident("compact") {
                is_compact = true;
            } else if setting.path.is_ident("timer") {
                timer = Some(setting.value()?.parse()?);
            } else if setting.path.is_ident("sweep") {
                sweeps.push(sweep(setting.input)?);
            } else if setting.path.is_ident("wide") {
                is_wide = true;
            } else if setting.path.is_ident("partitioned") {
                is_partitioned = true;
            } else {
                return Err(setting.error(
                    "expected `kind`, `id`, `timer`, `sweep`, `wide`, `large`, `history`, `compact`, `partition` or `partitioned`",
                ));
            }
            Ok(())
        })?;
    }
    let missing =
        "an entity needs a kind and the type of its ids, such as `#[entity(kind = 1, id = Text<40>)]`";
    let (kind, key) = kind.zip(key).ok_or_else(|| Error::new_spanned(&input.ident, missing))?;
    if let Some(by) = by.filter(|by| fields.first().is_none_or(|(first, _)| first != by)) {
        return Err(Error::new_spanned(
            by,
            "a partition is a number, or the first field of a key such as `id = (shop: u16, n: u32)`",
        ));
    }

    Ok(Settings {
        kind,
        key,
        timer,
        sweeps,
        is_wide,
        is_large,
        is_history,
        is_compact,
        is_partitioned,
        fields,
        has_default,
        partition,
    })
}

fn owner(fields: &FieldsNamed) -> Result<Option<Tokens>> {
    let mut marked = fields
        .named
        .iter()
        .filter(|field| field.attrs.iter().any(|attribute| attribute.path().is_ident("owner")));
    let Some(field) = marked.next() else { return Ok(None) };
    if let Some(second) = marked.next() {
        return Err(Error::new_spanned(second, "an entity has at most one `#[owner]`"));
    }
    let (name, ty) = (&field.ident, &field.ty);
    Ok(Some(quote! {
        fn owner(&self) -> ::core::option::Option<::assize_typed::derived::EntityId> {
            <#ty as ::assize_typed::derived::Owner>::owner(&self.#name)
        }
    }))
}

/// `(VERSION, function)`.
fn sweep(input: ParseStream<'_>) -> Result<Tokens> {
    let inner: syn::parse::ParseBuffer<'_>;
    syn::parenthesized!(inner in input);
    let (version, _, function): (LitInt, syn::Token![,], Path) =
        (inner.parse()?, inner.parse()?, inner.parse()?);
    Ok(quote_spanned! {function.span()=>
        ::assize_typed::derived::Sweep {
            version: #version,
            event: |entity, state| ::assize_typed::derived::swept::<Self, _>(#function, entity, state),
            logic: || ::assize_typed::derived::logic_of::<Self, _>(|id, state| ::core::option::Option::None.zip(#function(id, state))),
        }
    })
}

/// A type, or `(name: Type, …)`. The first of two fields may have `= 0`.
fn parse_key(
    input: ParseStream<'_>,
    fields: &mut Vec<(Ident, Type)>,
    has_default: &mut bool,
) -> Result<Type> {
    const DEFAULT: &str = "only the first of two fields may have a default. It must be an unsigned number, and the default 0: \
        `id = (shop: u16 = 0, order: Uuid)`";
    if !input.peek(syn::token::Paren) {
        return input.parse();
    }
    let inner: syn::parse::ParseBuffer<'_>;
    syn::parenthesized!(inner in input);
    let named = inner.parse_terminated(key_field, syn::Token![,])?;
    for (at, (field, default)) in named.iter().enumerate() {
        let Some(default) = default else { continue };
        let ty = &field.ty;
        let is_number = ["u8", "u16", "u32", "u64"].contains(&quote!(#ty).to_string().as_str());
        if at > 0 || named.len() != 2 || !is_number || default.base10_digits() != "0" {
            return Err(Error::new_spanned(default, DEFAULT));
        }
        *has_default = true;
    }
    *fields = named.into_iter().filter_map(|(field, _)| Some((field.ident?, field.ty))).collect();
    let types = fields.iter().map(|(_, ty)| ty);
    syn::parse2(if fields.len() == 1 { quote!(#(#types)*) } else { quote!((#(#types),*)) })
}

/// `name: Type`, perhaps with a default.
fn key_field(input: ParseStream<'_>) -> Result<(syn::Field, Option<LitInt>)> {
    let field = syn::Field::parse_named(input)?;
    let default = input.parse::<Option<syn::Token![=]>>()?.map(|_| input.parse()).transpose()?;
    Ok((field, default))
}

/// `id(…)`. Released kinds get none, since their authors may have used that name.
fn id_function(input: &DeriveInput, Settings { key, fields, partition, .. }: &Settings) -> Option<Tokens> {
    let written = quote!(#key).to_string();
    let is_new = ["u8", "u16", "u32", "u128", "Uuid", "Time"].contains(&written.as_str())
        || written.starts_with("Label <");
    let one = [(quote::format_ident!("key"), key.clone())];
    let fields: &[(Ident, Type)] =
        if fields.is_empty() { (is_new || partition.is_some()).then_some(&one)? } else { fields };
    let ((names, types), visibility): ((Vec<Ident>, Vec<Type>), _) =
        (fields.iter().cloned().unzip(), &input.vis);
    Some(quote! {
        /// The id with this key.
        #[inline]
        #visibility fn id(#(#names: #types),*) -> ::assize_typed::Id<Self> {
            ::assize_typed::Id::of_key(&(#(#names),*))
        }
    })
}
