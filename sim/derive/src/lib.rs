//! `#[derive(Message)]`: derives a protocol's message kinds from its variant names.

mod message;

use proc_macro::TokenStream;
use syn::parse_quote;

/// Implements the trait `Message`.
///
/// Each variant of an enum is a kind, named in kebab-case: `AppendEntries` is `append-entries`. A
/// struct is one kind. Kinds are listed in variant order, followed by the kinds of nested messages.
///
/// | attribute | on | effect |
/// |---|---|---|
/// | `kind = "name"` | variant, struct | Sets the name of the kind. Variants may share one. |
/// | `flatten` | field | Takes the kinds of this field, which is a message itself. |
/// | `embedded = "raft"` | field | The same for an embedded protocol: `raft/append-entries`. |
/// | `display` | enum, struct | Traces and explanations show `Display`, in place of `Debug`. |
/// | `size = path` | enum, struct | A function `fn(&Self) -> u64` for `Message::size`. |
#[proc_macro_derive(Message, attributes(message))]
pub fn message(input: TokenStream) -> TokenStream {
    message::derive(input, parse_quote!(::seedbed_sim))
}

/// Implements the trait `Message`, with one kind for each variant: `VoteReply` is `vote-reply`.
///
/// Packages that depend on `seedbed` instead of `seedbed-sim` use this version of the macro.
#[proc_macro_derive(MessageOfSeedbed, attributes(message))]
pub fn message_of_seedbed(input: TokenStream) -> TokenStream {
    message::derive(input, parse_quote!(::seedbed::sim))
}
