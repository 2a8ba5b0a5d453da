//! `#[seedbed::test]`. It passes the function on as it is, so it needs no parser for items.

use proc_macro2::{Group, Ident, Literal, TokenStream, TokenTree};
use quote::{quote, quote_spanned};
use syn::parse::{ParseStream, Parser};
use syn::punctuated::Punctuated;
use syn::{Attribute, Error, LitStr, MetaNameValue, Result, Token, Visibility};

/// If a build has this variable, a test fails on a platform that cannot run it.
const REQUIRE_VARIABLE: &str = "SEEDBED_REQUIRE_PLATFORM";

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
    let should_panic = attributes.iter().any(|attribute| attribute.path().is_ident("should_panic"));
    let is_required =
        std::env::var(REQUIRE_VARIABLE).is_ok_and(|value| !["", "0"].contains(&&*value));
    let attributes = attributes_by_platform(&attributes, is_required);
    let own_crates = crate::own_crates::list();
    let (length, own_crates) = (own_crates.len(), Literal::byte_string(own_crates.as_bytes()));
    let optimised_profile = match crate::optimisation::optimised_profile() {
        Some(name) => quote!(::core::option::Option::Some(#name)),
        None => quote!(::core::option::Option::None),
    };
    Ok(quote! {
        #[::core::prelude::v1::test]
        #attributes
        fn #name() {
            async fn #name #parameters #rest

            // The runtime finds this static among the symbols, before any test has started.
            #[used]
            static SEEDBED_OWN_CRATES: [u8; #length] = *#own_crates;
            ::core::hint::black_box(&SEEDBED_OWN_CRATES);

            // With this line, a change of the variable makes cargo expand the macro again.
            let _ = ::core::option_env!(#REQUIRE_VARIABLE);
            let path = ::core::concat!(::core::module_path!(), "::", ::core::stringify!(#name));
            let options = ::seedbed::internal::TestOptions::new(path) #(#options)*;
            ::seedbed::internal::run_test(options.define(|| {
                use ::seedbed::internal::{BodyOutput, TestPackage, install_body};
                let package = TestPackage {
                    name: ::core::option_env!("CARGO_PKG_NAME"),
                    folder: ::core::option_env!("CARGO_MANIFEST_DIR"),
                    test_module: ::core::module_path!(),
                    optimised_profile: #optimised_profile,
                };
                install_body(package, |_sim| ::std::boxed::Box::pin(async move {
                    #(::seedbed::tokio::sometimes!(false, #goals);)*
                    BodyOutput::into_result(#call)
                }))
            }), #should_panic);
        }
    })
}

/// On a platform without the runtime, each run is unknown. The test is ignored there, or fails.
fn attributes_by_platform(attributes: &[Attribute], is_required: bool) -> TokenStream {
    // The condition is that of `has_runtime` in `runtimes/tokio/build.rs`.
    let has_runtime = quote! {
        all(
            target_os = "linux",
            target_env = "gnu",
            any(target_arch = "x86_64", target_arch = "aarch64"),
        )
    };
    let mut all = TokenStream::new();
    for Attribute { meta, .. } in attributes {
        all.extend(match meta.path().is_ident("should_panic") {
            true => quote!(#[cfg_attr(#has_runtime, #meta)]),
            false => quote!(#[#meta]),
        });
    }
    if !is_required && !attributes.iter().any(|attribute| attribute.path().is_ident("ignore")) {
        let reason = "seedbed needs Linux with glibc: use a container such as rust:bookworm";
        all.extend(quote!(#[cfg_attr(not(#has_runtime), ignore = #reason)]));
    }
    all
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

#[test]
fn a_required_test_is_never_ignored_and_panics_only_where_it_runs() {
    let attributes = [syn::parse_quote!(#[should_panic])];
    let [usual, required] = [false, true]
        .map(|is_required| attributes_by_platform(&attributes, is_required).to_string());
    assert!(usual.contains("ignore"));
    assert!(!required.contains("ignore") && required.starts_with("# [cfg_attr (all"), "{required}");
}
