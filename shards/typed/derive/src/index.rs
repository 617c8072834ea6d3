//! `#[index(name, equal(…), order(…), since = N)]` on an entity.

use proc_macro2::TokenStream as Tokens;
use quote::quote;
use syn::{Attribute, DeriveInput, Error, FieldsNamed, Ident, LitInt, Result, Type};

use crate::entity::Settings;

/// A field of the state or of the key, and an expression for it.
#[derive(Clone)]
struct Field {
    name: Ident,
    ty: Type,
    value: Tokens,
}

struct Index {
    name: Ident,
    since: u16,
    /// Of `equal`, and of `order`.
    fields: [Vec<Field>; 2],
}

impl Index {
    fn types(&self) -> [Vec<&Type>; 2] {
        self.fields.each_ref().map(|fields| fields.iter().map(|field| &field.ty).collect())
    }

    /// What all declarations of one index must share.
    fn form(&self) -> (u16, [String; 2]) {
        (self.since, self.types().map(|types| quote!(#(#types),*).to_string()))
    }
}

/// The items for `impl Entity`, and the entity's own functions.
pub(crate) fn derive(
    input: &DeriveInput,
    state: &FieldsNamed,
    settings: &Settings,
) -> Result<(Tokens, Tokens)> {
    let of_state = state.named.iter().filter_map(|field| {
        let name: Ident = field.ident.clone()?;
        Some(Field { value: quote!(self.#name), name, ty: field.ty.clone() })
    });
    let of_key = settings.fields.iter().cloned().enumerate().map(|(at, (name, ty))| {
        let at = syn::Index::from(at);
        Field {
            name,
            ty,
            value: if settings.fields.len() == 1 { quote!(id.key()) } else { quote!(id.key().#at) },
        }
    });
    let known: Vec<Field> = of_key.chain(of_state).collect();
    let attributes = input.attrs.iter().filter(|attribute| attribute.path().is_ident("index"));
    let indexes: Vec<Index> =
        attributes.map(|attribute| parse(attribute, &known, settings)).collect::<Result<_>>()?;
    let (mut declared, mut arms, mut functions): (Vec<Tokens>, Vec<Tokens>, Tokens) = Default::default();
    for (at, index @ Index { name, since, fields }) in indexes.iter().enumerate() {
        let (text, [equal, order], visibility) = (name.to_string(), index.types(), &input.vis);
        let [equal_names, order_names] =
            fields.each_ref().map(|fields| fields.iter().map(|field| &field.name).collect::<Vec<_>>());
        let [equal_values, order_values] =
            fields.each_ref().map(|fields| fields.iter().map(|field| &field.value));
        declared.push(quote!(::assize_typed::derived::Declared {
            name: #text, since: #since,
            equal: <(#(#equal,)*) as ::assize_typed::Data>::SHAPE, order: <(#(#order,)*) as ::assize_typed::Data>::SHAPE,
            fields: [&[#(::core::stringify!(#equal_names)),*], &[#(::core::stringify!(#order_names)),*]],
        }));
        arms.push(quote!(#at => [none #(.and(&#equal_values))*, none #(.and(&#order_values))*]));
        match indexes[..at].iter().find(|other| other.name == *name) {
            Some(other) if other.form() == index.form() => {}
            Some(_) => return Err(Error::new_spanned(name, "an index that is declared twice needs the same types and `since`")),
            None => functions.extend(quote! {
                /// The part of this index that has these values.
                #visibility fn #name(#(#equal_names: #equal),*) -> ::assize_typed::Index<Self, (#(#order),*)> {
                    ::assize_typed::Index::of(#at, &(#(#equal_names,)*))
                }
            }),
        }
    }
    let items: Tokens = quote! {
        const INDEXES: &'static [::assize_typed::derived::Declared] = &[#(#declared),*];

        fn indexed(&self, id: ::assize_typed::Id<Self>, index: usize) -> ::assize_typed::derived::Fields {
            let none = <::assize_typed::derived::Bytes<_> as ::core::default::Default>::default();
            match index { #(#arms,)* _ => [none; 2] }
        }
    };
    Ok((if indexes.is_empty() { Tokens::new() } else { items }, functions))
}

fn parse(attribute: &Attribute, known: &[Field], settings: &Settings) -> Result<Index> {
    const FORM: &str =
        "expected `#[index(name, equal(field, …), order(field, …))]`, perhaps with `since = 2`";
    let (mut name, mut since, mut fields): (Option<Ident>, u16, [Vec<Field>; 2]) =
        (None, 1, Default::default());
    attribute.parse_nested_meta(|setting| {
        if name.is_none() {
            name = Some(setting.path.require_ident()?.clone());
        } else if setting.path.is_ident("since") {
            since = setting.value()?.parse::<LitInt>()?.base10_parse::<u16>()?.max(1);
        } else {
            let at: usize = ["equal", "order"]
                .iter()
                .position(|it| setting.path.is_ident(it))
                .ok_or_else(|| setting.error(FORM))?;
            setting.parse_nested_meta(|named| {
                let field: Option<&Field> = known.iter().find(|field| named.path.is_ident(&field.name));
                field
                    .map(|field| fields[at].push(field.clone()))
                    .ok_or_else(|| named.error("neither the entity nor its key has this field"))
            })?;
        }
        Ok(())
    })?;
    let is_first = |field: &Field| settings.fields.first().is_some_and(|(first, _)| *first == field.name);
    if settings.is_partitioned && settings.partition.is_none() && !fields[0].first().is_some_and(is_first) {
        let why =
            "an index lies in one partition: `equal` must begin with the field that `partition = …` names";
        return Err(Error::new_spanned(attribute, why));
    }
    Ok(Index { name: name.ok_or_else(|| Error::new_spanned(attribute, FORM))?, since, fields })
}
