//! Parses a type and generates its implementation of `Message`.

use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::meta::ParseNestedMeta;
use syn::{
    Attribute, Data, DeriveInput, Error, Expr, Fields, Ident, LitStr, Member, Path, Result, Type,
    Variant, parse_quote,
};

/// Generates the implementation or a compile error. `sim` is the path to `seedbed_sim`.
pub(crate) fn derive(input: proc_macro::TokenStream, sim: Path) -> proc_macro::TokenStream {
    let output = syn::parse(input).and_then(|input| implement(input, &sim));
    output.unwrap_or_else(Error::into_compile_error).into()
}

/// One variant of an enum, or a whole struct.
struct Case {
    /// The match pattern without its fields, such as `Self::Vote`.
    pattern: TokenStream,
    kind: Kind,
    /// Its match arm in `Message::accepts`, if the variant has that setting.
    accepts: Option<TokenStream>,
}

enum Kind {
    Named(String),
    /// A field is itself a message and supplies the kinds.
    Inner(Box<Inner>),
}

struct Inner {
    field: Member,
    message: Type,
    /// The directory of the embedded protocol, if the message belongs to one.
    directory: Option<Expr>,
}

/// The settings in `#[message(...)]` on the type itself.
#[derive(Default)]
struct TypeSettings {
    size: Option<SizeFunction>,
    kind: Option<String>,
    has_display: bool,
}

enum SizeFunction {
    /// It takes only the message.
    Whole(Path),
    /// It also takes the encoded size, which the pass for the digest yields.
    Adjusting(Path),
}

fn type_settings(input: &DeriveInput) -> Result<TypeSettings> {
    let mut settings = TypeSettings::default();
    let is_struct = matches!(input.data, Data::Struct(_));
    read(&input.attrs, |meta| {
        if meta.path.is_ident("size") {
            settings.size = Some(SizeFunction::Whole(meta.value()?.parse()?));
        } else if meta.path.is_ident("adjust_size") {
            settings.size = Some(SizeFunction::Adjusting(meta.value()?.parse()?));
        } else if meta.path.is_ident("display") {
            settings.has_display = true;
        } else if meta.path.is_ident("kind") && is_struct {
            settings.kind = Some(kind_name(&meta)?);
        } else if meta.path.is_ident("kind") {
            return Err(meta.error("put `kind` on a variant: each one has its own"));
        } else {
            let expected = "expected `display`, `size = path::to::function`, \
                            `adjust_size = path::to::function`, or `kind` on a struct";
            return Err(meta.error(expected));
        }
        Ok(())
    })?;
    Ok(settings)
}

/// The variants of an enum, or the whole struct. `own_kind` is the kind of a struct.
fn cases(input: &DeriveInput, own_kind: Option<String>) -> Result<Vec<Case>> {
    let cases = match &input.data {
        Data::Struct(data) => vec![case(quote!(Self), &input.ident, own_kind, &data.fields)?],
        Data::Enum(data) => data.variants.iter().map(case_of_variant).collect::<Result<_>>()?,
        Data::Union(_) => {
            return Err(Error::new_spanned(&input.ident, "a message must be an enum or a struct"));
        }
    };
    Ok(cases)
}

fn case_of_variant(Variant { attrs, ident: name, fields, .. }: &Variant) -> Result<Case> {
    let mut kind = None;
    let mut accepts = None;
    read(attrs, |meta| {
        if meta.path.is_ident("kind") {
            kind = Some(kind_name(&meta)?);
        } else if meta.path.is_ident("accepts") {
            let condition: Expr = meta.value()?.parse()?;
            let bindings = fields.members().map(|member| match &member {
                Member::Named(field) => quote!(#field),
                Member::Unnamed(position) => {
                    let variable = format_ident!("_{}", position.index);
                    quote!(#position: #variable)
                }
            });
            accepts = Some(quote!(Self::#name { #(#bindings),* } => Some(#condition),));
        } else {
            return Err(meta.error("expected `kind = \"name\"` or `accepts = condition`"));
        }
        Ok(())
    })?;
    Ok(Case { accepts, ..case(quote!(Self::#name), name, kind, fields)? })
}

/// The method `accepts`. A variant with an inner message asks that one.
fn accepts_method(cases: &[Case], sim: &Path) -> TokenStream {
    let arms = cases.iter().map(|Case { pattern, kind, accepts }| match (accepts, kind) {
        (None, Kind::Inner(inner)) => {
            let field = &inner.field;
            quote!(#pattern { #field: inner, .. } => #sim::Message::accepts(inner),)
        }
        _ => quote!(#accepts),
    });
    quote! {
        #[allow(unused_variables, unreachable_patterns)]
        fn accepts(&self) -> ::core::option::Option<bool> {
            match self { #(#arms)* _ => ::core::option::Option::None }
        }
    }
}

fn implement(mut input: DeriveInput, sim: &Path) -> Result<TokenStream> {
    let TypeSettings { size, kind, has_display } = type_settings(&input)?;
    let cases = cases(&input, kind)?;
    let (names, arms, count) = arms(&cases, sim);
    let body =
        if cases.is_empty() { quote!(match *self {}) } else { quote!(match self { #(#arms)* }) };
    let inner = || {
        cases.iter().filter_map(|case| match &case.kind {
            Kind::Named(_) => None,
            Kind::Inner(inner) => Some(&**inner),
        })
    };
    let listed = inner().map(|Inner { message, directory, .. }| match directory {
        Some(directory) => quote!(kinds.extend(#sim::embedded_kinds::<#message>(#directory));),
        None => quote!(kinds.extend(<#message as #sim::Message>::kinds());),
    });
    let size = size_methods(size, sim);
    let accepts = accepts_method(&cases, sim);
    let describe = has_display.then(|| {
        quote! {
            fn describe(&self, f: &mut ::core::fmt::Formatter<'_>) -> ::core::fmt::Result {
                ::core::fmt::Display::fmt(self, f)
            }
        }
    });

    if input.generics.type_params().next().is_some() {
        let clause = input.generics.make_where_clause();
        clause.predicates.push(parse_quote!(
            Self: Clone
                + ::core::fmt::Debug
                + ::serde::Serialize
                + ::serde::de::DeserializeOwned
                + 'static
        ));
        if has_display {
            clause.predicates.push(parse_quote!(Self: ::core::fmt::Display));
        }
        for Inner { message, .. } in inner() {
            clause.predicates.push(parse_quote!(#message: #sim::Message));
        }
    }
    let (name, (parameters, arguments, clause)) = (&input.ident, input.generics.split_for_impl());
    Ok(quote! {
        #[automatically_derived]
        impl #parameters #sim::Message for #name #arguments #clause {
            fn kinds() -> ::std::vec::Vec<::std::borrow::Cow<'static, str>> {
                #[allow(unused_mut)]
                let mut kinds = ::std::vec![#(::std::borrow::Cow::Borrowed(#names)),*];
                #(#listed)*
                kinds
            }

            #[inline]
            fn kind_count() -> usize {
                #count
            }

            #[inline]
            fn kind(&self) -> usize {
                #body
            }

            #size
            #accepts
            #describe
        }
    })
}

/// The methods `size` and `measure`, where they differ from the defaults.
fn size_methods(function: Option<SizeFunction>, sim: &Path) -> TokenStream {
    match function {
        None => quote! {
            #[inline]
            fn measure(&self) -> (u64, u64) { #sim::codec::measure(self) }
        },
        Some(SizeFunction::Whole(size)) => quote!(fn size(&self) -> u64 { #size(self) }),
        Some(SizeFunction::Adjusting(adjust)) => quote! {
            fn size(&self) -> u64 { #sim::Message::measure(self).1 }

            fn measure(&self) -> (u64, u64) {
                let (digest, encoded) = #sim::codec::measure(self);
                (digest, #adjust(self, encoded))
            }
        },
    }
}

/// Returns the names of the type's own kinds, the match arms for `Message::kind`, and the number of
/// all kinds.
fn arms(cases: &[Case], sim: &Path) -> (Vec<String>, Vec<TokenStream>, TokenStream) {
    let mut names: Vec<String> = Vec::new();
    for case in cases {
        if let Kind::Named(name) = &case.kind
            && !names.contains(name)
        {
            names.push(name.clone());
        }
    }
    let own = names.len();
    let mut first = quote!(#own);
    let arms = cases.iter().map(|Case { pattern, kind, .. }| match kind {
        Kind::Named(name) => {
            let index = names.iter().position(|other| other == name);
            quote!(#pattern { .. } => #index,)
        }
        Kind::Inner(inner) => {
            let Inner { field, message, .. } = &**inner;
            let arm = quote! {
                #pattern { #field: inner, .. } => #first + #sim::Message::kind(inner),
            };
            first = quote!(#first + <#message as #sim::Message>::kind_count());
            arm
        }
    });
    let arms = arms.collect();
    (names, arms, first)
}

fn case(pattern: TokenStream, name: &Ident, kind: Option<String>, fields: &Fields) -> Result<Case> {
    let mut inner = None;
    for (field, member) in fields.iter().zip(fields.members()) {
        read(&field.attrs, |meta| {
            let directory = if meta.path.is_ident("embedded") {
                Some(meta.value()?.parse::<Expr>()?)
            } else if meta.path.is_ident("flatten") {
                None
            } else {
                return Err(meta.error("expected `flatten` or `embedded = \"directory\"`"));
            };
            if inner.is_some() {
                return Err(meta.error("only one field of a message can give it its kind"));
            }
            if kind.is_some() {
                return Err(meta.error("remove `kind`: this field gives the message its kind"));
            }
            let (field, message) = (member.clone(), field.ty.clone());
            inner = Some(Inner { field, message, directory });
            Ok(())
        })?;
    }
    let kind = match inner {
        Some(inner) => Kind::Inner(Box::new(inner)),
        None => Kind::Named(kind.unwrap_or_else(|| kebab_case(&name.to_string()))),
    };
    Ok(Case { pattern, kind, accepts: None })
}

/// Calls `take` for each setting inside `#[message(...)]`.
fn read(
    attributes: &[Attribute],
    mut take: impl FnMut(ParseNestedMeta<'_>) -> Result<()>,
) -> Result<()> {
    let ours = attributes.iter().filter(|attribute| attribute.path().is_ident("message"));
    ours.into_iter().try_for_each(|attribute| attribute.parse_nested_meta(&mut take))
}

fn kind_name(meta: &ParseNestedMeta<'_>) -> Result<String> {
    let text = meta.value()?.parse::<LitStr>()?;
    let name = text.value();
    let is_word = |word: &str| {
        !word.is_empty()
            && word.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit())
    };
    if !name.split('-').all(is_word) {
        let help = format!("write `{}`: kinds are in kebab-case", kebab_case(&name));
        return Err(Error::new(text.span(), help));
    }
    Ok(name)
}

fn kebab_case(name: &str) -> String {
    let mut kebab = String::new();
    for letter in name.trim_start_matches("r#").chars() {
        if letter.is_ascii_uppercase() && !kebab.is_empty() && !kebab.ends_with('-') {
            kebab.push('-');
        }
        kebab.push(if letter == '_' || letter == ' ' { '-' } else { letter.to_ascii_lowercase() });
    }
    kebab
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(input: DeriveInput) -> String {
        implement(input, &parse_quote!(sim)).expect_err("a mistake").to_string()
    }

    #[test]
    fn kinds_are_in_kebab_case() {
        assert_eq!(kebab_case("AppendEntries"), "append-entries");
        assert_eq!(kebab_case("Vote2"), "vote2");
        assert_eq!(kebab_case("r#Move"), "move");
        assert_eq!(kebab_case("append_entries"), "append-entries");
    }

    #[test]
    fn errors_say_what_to_do() {
        assert_eq!(
            error(parse_quote!(
                enum M {
                    #[message(kind = "AppendEntries")]
                    A,
                }
            )),
            "write `append-entries`: kinds are in kebab-case"
        );
        assert_eq!(
            error(parse_quote!(
                #[message(kind = "a")]
                enum M {
                    A,
                }
            )),
            "put `kind` on a variant: each one has its own"
        );
        assert_eq!(
            error(parse_quote!(
                enum M {
                    #[message(name = "a")]
                    A,
                }
            )),
            "expected `kind = \"name\"` or `accepts = condition`"
        );
        assert_eq!(
            error(parse_quote!(
                enum M {
                    #[message(kind = "a")]
                    A(#[message(flatten)] B),
                }
            )),
            "remove `kind`: this field gives the message its kind"
        );
        assert_eq!(
            error(parse_quote!(
                enum M {
                    A(#[message(inner)] B),
                }
            )),
            "expected `flatten` or `embedded = \"directory\"`"
        );
        assert_eq!(error(parse_quote!(union M { a: u8 })), "a message must be an enum or a struct");
    }
}
