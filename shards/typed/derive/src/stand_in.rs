//! What a derive writes after a mistake. Each constant is the error itself: the compiler reports that once, and
//! judges nothing that depends on it.

use proc_macro2::TokenStream as Tokens;
use quote::quote;
use syn::Ident;

pub(crate) fn data(name: &Ident, error: &Tokens) -> Tokens {
    quote! {
        impl ::assize_typed::Data for #name {
            const SHAPE: &'static ::assize_typed::derived::Shape = #error;

            fn read<'a>(
                _: &mut ::assize_typed::derived::Reader<'a, impl ::assize_typed::derived::Note<'a>>,
            ) -> ::core::option::Option<Self> {
                ::core::option::Option::None
            }

            fn write(&self, _: &mut ::assize_typed::derived::Writer<impl ::core::ops::FnMut(&[u8])>) {}
        }
    }
}

pub(crate) fn entity(name: &Ident, error: &Tokens) -> Tokens {
    let data = data(name, error);
    quote! {
        #data

        impl ::assize_typed::Entity for #name {
            type Key = u64;
            const KIND: ::assize_typed::derived::Kind = #error;
        }
    }
}

pub(crate) fn reason(name: &Ident, error: &Tokens) -> Tokens {
    quote! {
        impl ::assize_typed::Reason for #name {
            const NAMES: &'static [&'static str] = #error;

            fn number(self) -> u8 {
                0
            }
        }
    }
}
