//! The procedural macros: `#[derive(Message)]` and `#[seedbed::test]`.

mod message;
mod optimisation;
mod own_crates;
mod shared_statics;
mod simulation_test;

use proc_macro::TokenStream;
use syn::parse_quote;

/// Implements the trait `Message` in seedbed's own packages. [`MessageOfSeedbed`] is the same macro
/// for packages that depend on `seedbed`, and describes its attributes.
#[proc_macro_derive(Message, attributes(message))]
pub fn message(input: TokenStream) -> TokenStream {
    message::derive(input, parse_quote!(::seedbed_sim))
}

/// Implements the trait `Message`.
///
/// Each variant of an enum is a kind, named in kebab-case: `AppendEntries` is `append-entries`. A
/// struct is one kind. Kinds are listed in variant order, followed by the kinds of nested messages.
///
/// | attribute | on | effect |
/// |---|---|---|
/// | `kind = "name"` | variant, struct | Sets the name of the kind. Variants may share one. |
/// | `accepts = *granted` | variant | A reply says yes or no. The first unnamed field is `_0`. |
/// | `flatten` | field | Takes the kinds of this field, which is a message itself. |
/// | `embedded = "raft"` | field | The same for an embedded protocol: `raft/append-entries`. |
/// | `display` | enum, struct | Traces and explanations show `Display`, in place of `Debug`. |
/// | `size = path` | enum, struct | A function `fn(&Self) -> u64` for `Message::size`. |
/// | `adjust_size = path` | enum, struct | Faster: `fn(&Self, u64) -> u64` gets the encoded size. |
#[proc_macro_derive(MessageOfSeedbed, attributes(message))]
pub fn message_of_seedbed(input: TokenStream) -> TokenStream {
    message::derive(input, parse_quote!(::seedbed::internal::sim))
}

/// Stands in for the derive macro of `schemars`, in builds that need no schema. It accepts the
/// same attributes, and generates nothing.
#[doc(hidden)]
#[proc_macro_derive(NoSchema, attributes(schemars))]
pub fn no_schema(_: TokenStream) -> TokenStream {
    TokenStream::new()
}

// The library `seedbed` documents this attribute, because the example and the links need it.
#[allow(missing_docs)]
#[proc_macro_attribute]
pub fn simulation_test(arguments: TokenStream, item: TokenStream) -> TokenStream {
    let expanded = simulation_test::expand(arguments.into(), item.into());
    expanded.unwrap_or_else(syn::Error::into_compile_error).into()
}
