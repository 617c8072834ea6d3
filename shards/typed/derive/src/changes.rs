//! What `#[was]`, `#[layout]` and `#[response]` say.

use proc_macro2::TokenStream as Tokens;
use quote::{quote, quote_spanned};
use syn::parse::ParseStream;
use syn::spanned::Spanned;
use syn::{Attribute, DataEnum, Error, Ident, LitInt, LitStr, Path, Result, Token};

use crate::json_name;

fn only<'a>(attributes: &'a [Attribute], name: &str) -> Result<Option<&'a Attribute>> {
    let mut found = attributes.iter().filter(|attribute| attribute.path().is_ident(name));
    match (found.next(), found.next()) {
        (_, Some(second)) => Err(Error::new_spanned(second, format!("`{name}` may stand only once here"))),
        (first, None) => Ok(first),
    }
}

/// Refuses an attribute that would do nothing here.
pub(crate) fn refuse(attributes: &[Attribute], name: &str, place: &str) -> Result<()> {
    only(attributes, name)?
        .map_or(Ok(()), |it| Err(Error::new_spanned(it, format!("`{name}` belongs on {place}"))))
}

/// The former name of a field.
pub(crate) fn was(attributes: &[Attribute]) -> Result<Option<String>> {
    let parse = |attribute: &Attribute| {
        let expected =
            |_| Error::new_spanned(attribute, "expected the former name, as in `#[was(\"balance\")]`");
        attribute.parse_args::<LitStr>().map(|name| name.value()).map_err(expected)
    };
    only(attributes, "was")?.map(parse).transpose()
}

/// That of a kind or a variant, which the author may give as Rust or as JSON had it.
pub(crate) fn was_in_json(attributes: &[Attribute]) -> Result<Option<String>> {
    let has_capital = |name: &String| name.starts_with(char::is_uppercase);
    Ok(was(attributes)?
        .map(|name| if has_capital(&name) { heck::AsSnakeCase(name).to_string() } else { name }))
}

/// The `Layout` of `#[layout(2, from(1, function))]`. `run` is the function of `assize_typed` that calls the author's.
pub(crate) fn layout(attributes: &[Attribute], run: &Tokens) -> Result<Option<Tokens>> {
    let Some(attribute) = only(attributes, "layout")? else { return Ok(None) };
    let expected = "expected a number from 2 to 254, and a function from each earlier layout: `#[layout(2, from(1, f))]`";
    let (number, mut functions) =
        attribute.parse_args_with(parse_layout).map_err(|_| Error::new_spanned(attribute, expected))?;
    functions.sort_by_key(|(from, _)| *from);
    let numbers = [0].into_iter().chain(functions.iter().map(|(from, _)| *from)).chain([number, u8::MAX]);
    if number == 1 || !numbers.is_sorted_by(|one, next| one < next) {
        return Err(Error::new_spanned(attribute, expected));
    }
    let migrations = functions.iter().map(|(from, function)| {
        quote_spanned! {function.span()=>
            ::assize_typed::derived::Migration {
                from: #from,
                shape: ::assize_typed::derived::former_shape::<_, Self>(#function),
                run: |fields, out| ::assize_typed::derived::#run::<_, Self>(#function, fields, out),
            }
        }
    });
    Ok(Some(quote!(::assize_typed::derived::Layout { number: #number, migrations: &[#(#migrations),*] })))
}

fn parse_layout(input: ParseStream<'_>) -> Result<(u8, Vec<(u8, Path)>)> {
    let number = input.parse::<LitInt>()?.base10_parse()?;
    let mut functions = Vec::new();
    while input.parse::<Option<Token![,]>>()?.is_some() && !input.is_empty() {
        if input.parse::<Ident>()? != "from" {
            return Err(input.error("expected `from`"));
        }
        let inner;
        syn::parenthesized!(inner in input);
        let from = inner.parse::<LitInt>()?.base10_parse()?;
        inner.parse::<Token![,]>()?;
        functions.push((from, inner.parse()?));
    }
    Ok((number, functions))
}

/// The constant `EVENTS` of an enum.
pub(crate) fn event_marks(data: &DataEnum) -> Result<Tokens> {
    let mut all = Vec::new();
    for (number, variant) in (0_u8..).zip(&data.variants) {
        let layout = layout(&variant.attrs, &quote!(migrate_event))?;
        let response = only(&variant.attrs, "response")?.map(response).transpose()?;
        if layout.is_some() || response.is_some() {
            let layout = layout.unwrap_or_else(|| quote!(::assize_typed::derived::Layout::FIRST));
            let response = response.unwrap_or_else(|| quote!(::core::option::Option::None));
            all.push(quote!(::assize_typed::derived::EventMarks { variant: #number, layout: #layout, response: #response }));
        }
    }
    Ok(quote!(const EVENTS: &'static [::assize_typed::derived::EventMarks] = &[#(#all),*];))
}

/// The name of the variant. The compiler checks that the domain's response has it.
fn response(attribute: &Attribute) -> Result<Tokens> {
    let path = attribute.parse_args::<Path>().ok().filter(|path| path.segments.len() > 1);
    let expected = "expected a variant of the domain's `Response`, as in `#[response(Answer::Balance)]`";
    let path = path.ok_or_else(|| Error::new_spanned(attribute, expected))?;
    let name = path.segments.last().map(|last| json_name(&last.ident));
    Ok(quote_spanned! {path.span()=> {
        let _: fn(&<Self as ::assize_typed::Logic>::Response) -> bool = |it| ::core::matches!(it, #path { .. });
        ::core::option::Option::Some(#name)
    }})
}
