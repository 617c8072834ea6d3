//! `#[derive(Data)]`: a type's shape, and its fields from and to bytes.

use proc_macro2::TokenStream as Tokens;
use quote::{format_ident, quote, quote_spanned};
use syn::ext::IdentExt;
use syn::spanned::Spanned;
use syn::{Attribute, Data, DataEnum, DeriveInput, Error, Field, Fields, Ident, LitInt, Result, Type};

use crate::json_name;

/// The three parts of an implementation.
struct Parts {
    shape: Tokens,
    /// An expression for the value, from `reader`.
    read: Tokens,
    write: Tokens,
}

pub(crate) fn derive(input: &DeriveInput) -> Result<Tokens> {
    let name: &Ident = &input.ident;
    if let Some(attribute) = input.attrs.iter().find(|attribute| attribute.path().is_ident("since")) {
        return Err(Error::new_spanned(
            attribute,
            "`since` belongs on the variant or field that uses this type",
        ));
    }
    let (Parts { shape, read, write }, read_then) = match &input.data {
        Data::Struct(data) => {
            let (pattern, Parts { shape, read, write }) = of_fields(&quote!(Self), &data.fields)?;
            (Parts { shape, read, write: quote!(let #pattern = self; #write) }, Tokens::new())
        }
        Data::Enum(data) => of_enum(name, &input.attrs, data)?,
        Data::Union(_) => {
            return Err(Error::new_spanned(name, "a union has no single encoding: use an enum"));
        }
    };
    let text: String = name.to_string();
    let check = quote_spanned!(name.span()=> ::assize_typed::derived::check_data(#text, <#name as ::assize_typed::Data>::SHAPE));
    Ok(quote! {
        #[automatically_derived]
        impl ::assize_typed::Data for #name {
            const SHAPE: &'static ::assize_typed::derived::Shape = #shape;

            #[inline(always)]
            fn read<'a>(
                reader: &mut ::assize_typed::derived::Reader<'a, impl ::assize_typed::derived::Note<'a>>,
            ) -> ::core::option::Option<Self> {
                ::core::option::Option::Some(#read)
            }

            #read_then

            #[inline(always)]
            fn write(&self, writer: &mut ::assize_typed::derived::Writer<impl ::assize_typed::derived::Sink>) {
                #write
            }

            fn add_one(number: u8) -> u8 {
                number + 1
            }
        }

        const _: () = #check;
    })
}

/// The parts for an enum, and its own `read_then`.
fn of_enum(name: &Ident, attributes: &[Attribute], data: &DataEnum) -> Result<(Parts, Tokens)> {
    if !(1..=VARIANTS_MAX).contains(&data.variants.len()) {
        return Err(Error::new_spanned(name, format!("an enum needs 1 to {VARIANTS_MAX} variants")));
    }
    let (mut shapes, mut reads, mut writes): (Vec<Tokens>, Vec<Tokens>, Vec<Tokens>) = Default::default();
    let (mut newest, mut names, mut arms): (u16, Vec<String>, Vec<Tokens>) = (1, Vec::new(), Vec::new());
    for (number, variant) in (0_u8..).zip(&data.variants) {
        let (ident, text, since) = (&variant.ident, json_name(&variant.ident), since(&variant.attrs)?);
        if let Some((_, discriminant)) = &variant.discriminant {
            return Err(Error::new_spanned(discriminant, "a variant's place is its number: remove this one"));
        }
        if since < newest {
            let why = format!("`{ident}` is older than the variant before it: put new variants at the end");
            return Err(Error::new_spanned(ident, why));
        }
        if names.contains(&text) {
            return Err(Error::new_spanned(ident, format!("two variants are called `{text}` in JSON")));
        }
        let (pattern, Parts { shape, read, write }) = of_fields(&quote!(Self::#ident), &variant.fields)?;
        shapes.push(quote!(::assize_typed::derived::Part { name: #text, since: #since, shape: #shape }));
        arms.push(quote!(#number if reader.knows(#since)));
        reads.push(read);
        writes.push(quote!(#pattern => { writer.variant(#number, #since); #write }));
        names.push(text);
        newest = since;
    }
    let parts = Parts {
        shape: quote!(&::assize_typed::derived::Shape::Enum(&[#(#shapes),*])),
        read: quote!(match reader.byte()? { #(#arms => #reads,)* _ => return ::core::option::Option::None }),
        write: quote!(match self { #(#writes)* }),
    };
    let reaches: Tokens = crate::reach::derive(attributes, data)?;
    let read_then: Tokens = quote! {
        #reaches

        #[inline(always)]
        fn read_then<'a, __N: ::assize_typed::derived::Note<'a>, __R>(
            mut whole: ::assize_typed::derived::Reader<'a, __N>,
            then: impl ::core::ops::FnOnce(Self, ::assize_typed::derived::Reader<'a, __N>) -> ::core::option::Option<__R>,
        ) -> ::core::option::Option<__R> {
            let reader = &mut whole;
            match reader.byte()? { #(#arms => then(#reads, whole),)* _ => ::core::option::Option::None }
        }
    };
    Ok((parts, read_then))
}

/// The parts for a struct or a variant, and the pattern that binds what `write` uses.
fn of_fields(path: &Tokens, fields: &Fields) -> Result<(Tokens, Parts)> {
    let (mut shapes, mut reads, mut writes, mut binds): (Vec<Tokens>, Vec<Tokens>, Vec<Tokens>, Vec<Tokens>) =
        Default::default();
    let mut newest: u16 = 1;
    for (at, (field, member)) in fields.iter().zip(fields.members()).enumerate() {
        let (ty, bound, since) = (&field.ty, format_ident!("field_{at}"), since(&field.attrs)?);
        check_field(field, at, since, newest)?;
        let data = quote_spanned!(ty.span()=> <#ty as ::assize_typed::Data>);
        shapes.push(match field.ident.as_ref().map(|name| name.unraw().to_string()) {
            Some(name) => {
                quote!(::assize_typed::derived::Part { name: #name, since: #since, shape: #data::SHAPE })
            }
            None => quote!(#data::SHAPE),
        });
        let (read, write) = match since {
            1 => (quote!(#data::read(reader)?), quote!(#data::write(#bound, writer);)),
            _ => (quote!(reader.added(#since)?), quote!(writer.added(#since, #bound);)),
        };
        reads.push(quote!(#member: #read));
        writes.push(write);
        binds.push(quote!(#member: #bound));
        newest = since;
    }
    let shape: Tokens = match fields {
        Fields::Named(_) => quote!(&::assize_typed::derived::Shape::Struct(&[#(#shapes),*])),
        _ => shapes.pop().unwrap_or_else(|| quote!(&::assize_typed::derived::Shape::Unit)),
    };
    let parts = Parts { shape, read: quote!(#path { #(#reads),* }), write: quote!(#(#writes)*) };
    Ok((quote!(#path { #(#binds),* }), parts))
}

fn check_field(field: &Field, at: usize, since: u16, newest: u16) -> Result<()> {
    let is_option: bool = matches!(&field.ty, Type::Path(ty) if ty.path.segments.last().is_some_and(|last| last.ident == "Option"));
    let why: &str = if field.ident.is_none() && (at > 0 || since > 1) {
        "JSON needs names for these fields: write them in braces"
    } else if since < newest {
        "this field is older than the one before it: put new fields at the end"
    } else if since > 1 && !is_option {
        "a field with `since` must be an `Option`: older events and states do not have it"
    } else {
        return Ok(());
    };
    Err(Error::new_spanned(field, why))
}

/// The version that added a field or a variant.
pub(crate) fn since(attributes: &[Attribute]) -> Result<u16> {
    let Some(attribute) = attributes.iter().find(|attribute| attribute.path().is_ident("since")) else {
        return Ok(1);
    };
    let version = attribute.parse_args::<LitInt>().and_then(|version| version.base10_parse::<u16>());
    let version: Option<u16> = version.ok().filter(|version| *version > 1);
    version
        .ok_or_else(|| Error::new_spanned(attribute, "expected a version from 2 on, such as `#[since(2)]`"))
}

/// A variant takes one byte, and the layer's own events have the two highest values.
const VARIANTS_MAX: usize = 254;
