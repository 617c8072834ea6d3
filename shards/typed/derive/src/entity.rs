//! `#[derive(Entity)]`: `Data`, and what `#[entity(…)]` and `#[owner]` say.

use proc_macro2::TokenStream as Tokens;
use quote::{quote, quote_spanned};
use syn::spanned::Spanned;
use syn::{Data, DataStruct, DeriveInput, Error, Fields, FieldsNamed, Ident, LitInt, Path, Result, Type};

use crate::{data, json_name};

struct Settings {
    kind: u8,
    key: Type,
    timer: Option<Path>,
    is_wide: bool,
    is_partitioned: bool,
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
    let (Settings { kind, key, timer, is_wide, is_partitioned }, data, owner) =
        (settings(input)?, data::derive(input)?, owner(fields)?);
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
    let check = quote_spanned!(name.span()=> ::assize_typed::derived::check_entity::<#name>(#text, #is_wide));
    Ok(quote! {
        #data

        #[automatically_derived]
        impl ::assize_typed::Entity for #name {
            type Key = #key;
            const KIND: ::assize_typed::derived::Kind =
                ::assize_typed::derived::Kind::of::<Self>(#kind, #json, ::core::concat!(::core::module_path!(), "::", #text))
                    .partitioned(#is_partitioned);
            #timer
            #owner
        }

        const _: () = #check;
    })
}

fn settings(input: &DeriveInput) -> Result<Settings> {
    let (mut kind, mut key, mut timer): (Option<u8>, Option<Type>, Option<Path>) = (None, None, None);
    let (mut is_wide, mut is_partitioned): (bool, bool) = (false, false);
    for attribute in input.attrs.iter().filter(|attribute| attribute.path().is_ident("entity")) {
        attribute.parse_nested_meta(|setting| {
            if setting.path.is_ident("kind") {
                let number: Option<u8> = setting.value()?.parse::<LitInt>()?.base10_parse().ok();
                let number: Option<u8> = number.filter(|number| (1..=127).contains(number));
                kind = Some(number.ok_or_else(|| setting.error("a kind is a number from 1 to 127"))?);
            } else if setting.path.is_ident("id") {
                key = Some(setting.value()?.parse()?);
            } else if setting.path.is_ident("timer") {
                timer = Some(setting.value()?.parse()?);
            } else if setting.path.is_ident("wide") {
                is_wide = true;
            } else if setting.path.is_ident("partitioned") {
                is_partitioned = true;
            } else {
                return Err(setting.error("expected `kind`, `id`, `timer`, `wide` or `partitioned`"));
            }
            Ok(())
        })?;
    }
    let missing =
        "an entity needs a kind and the type of its ids, such as `#[entity(kind = 1, id = Text<40>)]`";
    let (kind, key) = kind.zip(key).ok_or_else(|| Error::new_spanned(&input.ident, missing))?;
    Ok(Settings { kind, key, timer, is_wide, is_partitioned })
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
