//! `#[entity(call(to = "…", path = "…", answer = function, reach))]`.

use proc_macro2::TokenStream as Tokens;
use quote::{quote, quote_spanned};
use syn::meta::ParseNestedMeta;
use syn::spanned::Spanned;
use syn::{LitStr, Path, Result};

/// The constant that makes an entity a call.
pub(crate) fn declared(call: &ParseNestedMeta<'_>) -> Result<Tokens> {
    let mut to: Option<LitStr> = None;
    let mut path = String::new();
    let mut answer: Option<Path> = None;
    let mut reaches = false;
    call.parse_nested_meta(|setting| {
        if setting.path.is_ident("to") {
            to = Some(setting.value()?.parse()?);
        } else if setting.path.is_ident("path") {
            path = setting.value()?.parse::<LitStr>()?.value();
        } else if setting.path.is_ident("answer") {
            answer = Some(setting.value()?.parse()?);
        } else if setting.path.is_ident("reach") {
            reaches = true;
        } else {
            return Err(setting.error("expected `to`, `path`, `answer` or `reach`"));
        }
        Ok(())
    })?;
    let to =
        to.ok_or_else(|| call.error("a call needs the name of its destination: `call(to = \"payments\")`"))?;
    let answers = answer.is_some();
    let hook = answer.map_or(quote!(::core::option::Option::None), |function| {
        quote_spanned! {function.span()=>
            ::core::option::Option::Some(&::assize_typed::derived::Hook(|tx, call| {
                ::assize_typed::derived::answer::<Self, _, _>(#function, |call| &call.progress, tx, call)
            }))
        }
    });
    Ok(quote! {
        const CALL: ::core::option::Option<::assize_typed::derived::Called> =
            ::core::option::Option::Some(::assize_typed::derived::Called {
                to: #to,
                path: #path,
                reaches: #reaches,
                answers: #answers,
                hook: #hook,
            });
    })
}
