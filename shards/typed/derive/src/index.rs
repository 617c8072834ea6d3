//! `#[index(name, equal(…), order(…), since = N, sparse, appends)]` on an entity.

use proc_macro2::TokenStream as Tokens;
use quote::{ToTokens, quote};
use syn::meta::ParseNestedMeta;
use syn::{Attribute, DeriveInput, Error, FieldsNamed, Ident, LitInt, Result, Type};

use crate::entity::Settings;

/// A field of the state or of the key, and an expression for it.
#[derive(Clone)]
struct Field {
    name: Ident,
    ty: Type,
    value: Tokens,
    descends: bool,
    is_of_key: bool,
    /// Its place in the key or in the state.
    at: usize,
}

impl Field {
    /// Whether the source writes its type as `Name` or `Name<…>`.
    fn has_type(&self, name: &str) -> bool {
        matches!(&self.ty, Type::Path(ty) if ty.path.segments.last().is_some_and(|last| last.ident == name))
    }

    fn column(&self, is_needed: bool) -> Tokens {
        let Field { is_of_key, at, .. } = self;
        quote!(::assize_typed::derived::Column { is_of_key: #is_of_key, at: #at, is_needed: #is_needed })
    }

    fn is_unknown(&self) -> bool {
        matches!(self.ty, Type::Verbatim(_))
    }
}

struct Index {
    name: Ident,
    since: u16,
    is_sparse: bool,
    appends: bool,
    equal: Vec<Field>,
    order: Vec<Field>,
}

impl Index {
    /// What all declarations of one index must share.
    fn form(&self) -> String {
        let Index { since, is_sparse, appends, .. } = self;
        let equal = types(&self.equal);
        let order = types(&self.order);
        let descends = self.order.iter().map(|field| field.descends);
        quote!(#since #is_sparse #appends (#(#equal),*) (#(#order),*) #(#descends)*).to_string()
    }

    fn has_unknown_field(&self) -> bool {
        self.equal.iter().chain(&self.order).any(Field::is_unknown)
    }

    fn declared(&self) -> Tokens {
        let Index { since, is_sparse, appends, .. } = self;
        let name = self.name.to_string();
        let equal = types(&self.equal);
        let order = types(&self.order);
        let order = quote!(<(#(#order,)*) as ::assize_typed::Data>::SHAPE);
        let equal_names = self.equal.iter().map(|field| &field.name);
        let order_names = self.order.iter().map(|field| &field.name);
        let descends = self.order.iter().map(|field| field.descends);
        let equal_columns =
            self.equal.iter().map(|field| field.column(*is_sparse && field.has_type("Option")));
        let order_columns = self.order.iter().map(|field| field.column(false));
        quote!(::assize_typed::derived::Declared {
            name: #name,
            since: #since,
            equal: <(#(#equal,)*) as ::assize_typed::Data>::SHAPE,
            order: #order,
            order_bytes: #order.bytes_max(),
            fields: [&[#(::core::stringify!(#equal_names)),*], &[#(::core::stringify!(#order_names)),*]],
            columns: [&[#(#equal_columns),*], &[#(#order_columns),*]],
            descends: &[#(#descends),*],
            is_sparse: #is_sparse,
            appends: #appends,
        })
    }

    /// The arm of `Entity::write_fields` for the index at this place.
    fn arm(&self, at: usize) -> Tokens {
        let optional = self.equal.iter().filter(|field| self.is_sparse && field.has_type("Option"));
        let optional = optional.map(|field| &field.value);
        let equal = self.equal.iter().map(|field| &field.value);
        let order = self.order.iter().map(|field| &field.value);
        quote! {
            #at => {
                #(#optional.as_ref()?;)*
                #(_out[0].push(&#equal);)*
                #(_out[1].push(&#order);)*
                ::core::option::Option::Some(())
            }
        }
    }

    /// The arm of `Entity::index_owner`, if the index has one. A field of the key would have to be hashed anyway.
    fn owner_arm(&self, at: usize, state: &FieldsNamed) -> Option<Tokens> {
        let [field @ Field { name, .. }] = &self.equal[..] else { return None };
        let is_of_state = state.named.iter().any(|other| other.ident.as_ref() == Some(name));
        let value = &field.value;
        (self.appends && is_of_state && field.has_type("Id"))
            .then(|| quote!(#at => ::core::option::Option::Some(#value.entity()),))
    }

    /// The function by which rules name a part of the index.
    fn function(&self, at: usize, input: &DeriveInput) -> Tokens {
        let name = &self.name;
        let visibility = &input.vis;
        let names: Vec<&Ident> = self.equal.iter().map(|field| &field.name).collect();
        // An unknown field takes any value, or each call would be a further error.
        let equal = self.equal.iter().map(|field| match field.is_unknown() {
            true => quote!(impl ::assize_typed::Data),
            false => field.ty.to_token_stream(),
        });
        let order = types(&self.order);
        quote! {
            /// The part of this index that has these values.
            #visibility fn #name(#(#names: #equal),*) -> ::assize_typed::Index<Self, (#(#order),*)> {
                ::assize_typed::Index::of(#at, &(#(#names,)*))
            }
        }
    }
}

fn types(fields: &[Field]) -> Vec<&Type> {
    fields.iter().map(|field| &field.ty).collect()
}

/// The items for `impl Entity`, and the entity's own functions.
pub(crate) fn derive(
    input: &DeriveInput,
    state: &FieldsNamed,
    settings: &Settings,
) -> Result<(Tokens, Tokens)> {
    let of_state = state.named.iter().enumerate().filter_map(|(at, field)| {
        let name = field.ident.clone()?;
        Some(Field {
            value: quote!(self.#name),
            name,
            ty: field.ty.clone(),
            descends: false,
            is_of_key: false,
            at,
        })
    });
    let of_key = settings.fields.iter().cloned().enumerate().map(|(at, (name, ty))| {
        let member = syn::Index::from(at);
        let value = if settings.fields.len() == 1 { quote!(id.key()) } else { quote!(id.key().#member) };
        Field { name, ty, value, descends: false, is_of_key: true, at }
    });
    let known: Vec<Field> = of_key.chain(of_state).collect();
    let attributes = input.attrs.iter().filter(|attribute| attribute.path().is_ident("index"));
    let indexes: Vec<Index> =
        attributes.map(|attribute| parse(attribute, &known, settings)).collect::<Result<_>>()?;
    let mut functions = Tokens::new();
    for (at, index) in indexes.iter().enumerate() {
        match indexes[..at].iter().find(|other| other.name == index.name) {
            Some(other)
                if other.form() == index.form() || other.has_unknown_field() || index.has_unknown_field() => {
            }
            Some(_) => {
                let why = "an index that is declared twice needs the same types, directions, `since`, `sparse` and `appends`";
                return Err(Error::new_spanned(&index.name, why));
            }
            None => functions.extend(index.function(at, input)),
        }
    }
    let declared = indexes.iter().map(Index::declared);
    let arms = indexes.iter().enumerate().map(|(at, index)| index.arm(at));
    let is_indexed = |name: &&Ident| {
        indexes
            .iter()
            .flat_map(|index| index.equal.iter().chain(&index.order))
            .any(|field| field.name == **name)
    };
    let indexed = state.named.iter().filter_map(|field| field.ident.as_ref()).filter(is_indexed);
    let owners = indexes.iter().enumerate().filter_map(|(at, index)| index.owner_arm(at, state));
    let places = 0..indexes.len();
    let items = quote! {
        #[inline]
        fn index_owner(&self, index: usize) -> ::core::option::Option<::assize_typed::derived::EntityId> {
            match index { #(#owners)* _ => ::core::option::Option::None }
        }

        #[inline]
        fn write_indexed(&self, _out: &mut ::assize_typed::derived::IndexedState) -> bool {
            true #(&& _out.add(&self.#indexed))*
        }

        const INDEXES: &'static [::assize_typed::derived::Declared] = &[#(#declared),*];

        #[inline(always)]
        fn each_index(mut visit: impl ::core::ops::FnMut(usize)) {
            #(visit(#places);)*
        }

        #[inline(always)]
        fn write_fields(
            &self,
            id: &::assize_typed::Id<Self>,
            index: usize,
            _out: &mut ::assize_typed::derived::Fields,
        ) -> ::core::option::Option<()> {
            match index { #(#arms)* _ => ::core::option::Option::None }
        }
    };
    Ok((if indexes.is_empty() { Tokens::new() } else { items }, functions))
}

fn parse(attribute: &Attribute, known: &[Field], settings: &Settings) -> Result<Index> {
    const FORM: &str = "expected `#[index(name, equal(field, …), order(field, desc(field), …))]`, \
        perhaps with `since = 2`, `sparse` or `appends`";
    let mut index: Option<Index> = None;
    attribute.parse_nested_meta(|setting| {
        let Some(index) = &mut index else {
            let name = setting.path.require_ident()?.clone();
            index = Some(Index {
                name,
                since: 1,
                is_sparse: false,
                appends: false,
                equal: Vec::new(),
                order: Vec::new(),
            });
            return Ok(());
        };
        if setting.path.is_ident("since") {
            index.since = setting.value()?.parse::<LitInt>()?.base10_parse::<u16>()?.max(1);
        } else if setting.path.is_ident("sparse") {
            index.is_sparse = true;
        } else if setting.path.is_ident("appends") {
            index.appends = true;
        } else if setting.path.is_ident("equal") {
            setting.parse_nested_meta(|named| find(&named, known).map(|field| index.equal.push(field)))?;
        } else if setting.path.is_ident("order") {
            setting.parse_nested_meta(|named| parse_order(&named, known, &mut index.order))?;
        } else {
            return Err(setting.error(FORM));
        }
        Ok(())
    })?;
    let index = index.ok_or_else(|| Error::new_spanned(attribute, FORM))?;
    if index.has_unknown_field() {
        return Ok(index);
    }
    let names_partition = |field: &Field| {
        settings.fields.first().is_some_and(|(first, _)| *first == field.name || field.has_type("Id"))
    };
    if settings.is_partitioned
        && settings.partition.is_none()
        && !index.equal.first().is_some_and(names_partition)
    {
        let why = "an index lies in one partition: `equal` must begin with the field that `partition = …` names, \
            or with an id in the entity's own partition";
        return Err(Error::new_spanned(attribute, why));
    }
    if index.is_sparse && !index.equal.iter().any(|field| field.has_type("Option")) {
        return Err(Error::new_spanned(
            attribute,
            "a sparse index needs an `Option` among the fields of `equal`",
        ));
    }
    Ok(index)
}

/// `field`, or `desc(field, …)`.
fn parse_order(named: &ParseNestedMeta<'_>, known: &[Field], order: &mut Vec<Field>) -> Result<()> {
    if named.path.is_ident("desc") && named.input.peek(syn::token::Paren) {
        return named.parse_nested_meta(|inner| {
            find(&inner, known).map(|field| order.push(Field { descends: true, ..field }))
        });
    }
    order.push(find(named, known)?);
    Ok(())
}

/// An unknown field gets the error as its type and its value. So the rest of the entity is derived, and the author
/// sees one error.
fn find(named: &ParseNestedMeta<'_>, known: &[Field]) -> Result<Field> {
    let name = named.path.require_ident()?;
    if !named.input.is_empty() && !named.input.peek(syn::Token![,]) {
        return Err(
            named.error("expected the name of a field; in `order`, `desc(field)` puts the highest first")
        );
    }
    Ok(known.iter().find(|field| field.name == *name).cloned().unwrap_or_else(|| {
        let error =
            Error::new_spanned(name, "neither the entity nor its key has this field").into_compile_error();
        Field {
            name: name.clone(),
            ty: Type::Verbatim(error.clone()),
            value: quote!((#error)),
            descends: false,
            is_of_key: false,
            at: 0,
        }
    }))
}
