//! The derives of `assize-typed`, which documents and exports them. They describe a type and move its fields from and
//! to bytes. They never make JSON: `assize-typed` does that from the description.
#![forbid(unsafe_code)]

mod data;
mod entity;
mod index;
mod reach;
mod reason;
mod stand_in;

use proc_macro::TokenStream;
use proc_macro2::TokenStream as Tokens;
use syn::{DeriveInput, Error, Result};

/// Makes a struct or an enum an event, a response, or a field of one of them or of a state.
#[proc_macro_derive(Data, attributes(since, reach, query))]
pub fn derive_data(input: TokenStream) -> TokenStream {
    derive(input, data::derive, stand_in::data)
}

/// Makes a struct the state of an entity: `#[entity(kind = 1, id = Text<40>)]`, perhaps with `timer = function`.
#[proc_macro_derive(Entity, attributes(entity, index, owner, since))]
pub fn derive_entity(input: TokenStream) -> TokenStream {
    derive(input, entity::derive, stand_in::entity)
}

/// Makes an enum the reasons for which a domain rejects events.
#[proc_macro_derive(Reason)]
pub fn derive_reason(input: TokenStream) -> TokenStream {
    derive(input, reason::derive, stand_in::reason)
}

/// After a mistake, `stand_in` implements the trait all the same, so that its uses bring no further errors.
fn derive(
    input: TokenStream,
    make: fn(&DeriveInput) -> Result<Tokens>,
    stand_in: fn(&syn::Ident, &Tokens) -> Tokens,
) -> TokenStream {
    let input: DeriveInput = match syn::parse(input) {
        Ok(input) => input,
        Err(error) => return error.into_compile_error().into(),
    };
    if !input.generics.params.is_empty() {
        let error =
            Error::new_spanned(&input.generics, "a domain's types have no type or lifetime parameters");
        return error.into_compile_error().into();
    }
    make(&input).unwrap_or_else(|error| stand_in(&input.ident, &error.into_compile_error())).into()
}

/// What JSON calls a type or a variant.
fn json_name(name: &syn::Ident) -> String {
    heck::AsSnakeCase(syn::ext::IdentExt::unraw(name).to_string()).to_string()
}
