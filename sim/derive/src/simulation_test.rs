//! `#[seedbed::test]`. It passes the function on as it is, so it needs no parser for items.

use proc_macro2::{Group, Ident, TokenStream, TokenTree};
use quote::{quote, quote_spanned};
use syn::parse::{ParseStream, Parser};
use syn::punctuated::Punctuated;
use syn::{Attribute, Error, LitStr, MetaNameValue, Result, Token, Visibility};

struct TestFunction {
    attributes: Vec<Attribute>,
    name: Ident,
    parameters: Group,
    /// The return type and the block.
    rest: TokenStream,
}

fn parse_function(input: ParseStream<'_>) -> Result<TestFunction> {
    let attributes = input.call(Attribute::parse_outer)?;
    input.parse::<Visibility>()?;
    if !input.peek(Token![async]) {
        return Err(input.error("a `#[seedbed::test]` must be an `async fn`"));
    }
    input.parse::<Token![async]>()?;
    input.parse::<Token![fn]>()?;
    let name = input.parse()?;
    if input.peek(Token![<]) {
        return Err(input.error("a `#[seedbed::test]` cannot be generic"));
    }
    Ok(TestFunction { attributes, name, parameters: input.parse()?, rest: input.parse()? })
}

pub(crate) fn expand(arguments: TokenStream, item: TokenStream) -> Result<TokenStream> {
    let TestFunction { attributes, name, parameters, rest } = parse_function.parse2(item)?;
    crate::shared_statics::check(rest.clone())?;
    let arguments = Punctuated::<MetaNameValue, Token![,]>::parse_terminated
        .parse2(arguments)
        .map_err(|error| Error::new(error.span(), "expected arguments such as `seeds = 10`"))?;
    // Each argument is a method, so the compiler checks its type and suggests the nearest name.
    let options = arguments.iter().map(|MetaNameValue { path, value, .. }| quote!(.#path(#value)));
    let sim = (!parameters.stream().is_empty()).then(|| quote!(_sim));
    let call = quote_spanned!(name.span()=> #name(#sim).await);
    let goals = sometimes_names(rest.clone());
    let has = |name| attributes.iter().any(|attribute| attribute.path().is_ident(name));
    let should_panic = has("should_panic");
    let platform = (!has("ignore")).then(ignore_elsewhere);
    Ok(quote! {
        #[::core::prelude::v1::test]
        #platform
        #(#attributes)*
        fn #name() {
            async fn #name #parameters #rest

            let path = ::core::concat!(::core::module_path!(), "::", ::core::stringify!(#name));
            ::seedbed::run_test(::seedbed_tokio::TestOptions::new(path) #(#options)* .define(|| {
                ::seedbed_tokio::plumbing::install_body(|_sim| ::std::boxed::Box::pin(async move {
                    #(::seedbed_tokio::sometimes!(false, #goals);)*
                    ::seedbed_tokio::plumbing::BodyOutput::into_result(#call)
                }))
            }), #should_panic);
        }
    })
}

/// The condition is that of `has_runtime` in `runtimes/tokio/build.rs`.
fn ignore_elsewhere() -> TokenStream {
    quote! {
        #[cfg_attr(
            not(all(
                target_os = "linux",
                target_env = "gnu",
                any(target_arch = "x86_64", target_arch = "aarch64"),
            )),
            ignore = "seedbed needs Linux with glibc: use a container such as rust:bookworm"
        )]
    }
}

/// The literal names of the calls of `sometimes!`. A call that no seed executes must count too.
fn sometimes_names(code: TokenStream) -> Vec<LitStr> {
    let tokens: Vec<TokenTree> = code.into_iter().collect();
    let is_comma = |token: &_| matches!(token, TokenTree::Punct(mark) if mark.as_char() == ',');
    let mut names = Vec::new();
    for (index, token) in tokens.iter().enumerate() {
        let TokenTree::Group(group) = token else { continue };
        if let [.., TokenTree::Ident(name), TokenTree::Punct(mark)] = &tokens[..index]
            && name == "sometimes"
            && mark.as_char() == '!'
            && let Some(last) = group.stream().into_iter().filter(|token| !is_comma(token)).last()
        {
            names.extend(syn::parse2::<LitStr>(last.into()));
        }
        names.extend(sometimes_names(group.stream()));
    }
    names
}
