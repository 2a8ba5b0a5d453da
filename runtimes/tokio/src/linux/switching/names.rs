//! The meaning of a symbol's name: whose code it is, and whether it synchronises threads.
//!
//! If the calls of another library should switch threads, add it to `Origin::owner`, and show in
//! `runtimes/races` that seedbed then finds a race in it.

use crate::linux::native::executable::{STT_OBJECT, find_bytes, visit_symbols};

/// The name of the static with the [`OwnCrates`], as it appears within a mangled name.
const OWN_CRATES: &[u8] = b"18SEEDBED_OWN_CRATES";

/// The crate and the first module of a symbol.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Origin<'a> {
    pub(super) krate: &'a [u8],
    pub(super) module: &'a [u8],
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Owner {
    /// The code under test, with most of its dependencies. Only its calls are switch points.
    Program,
    /// A call from the program into this code is a switch point. No thread switches within it.
    Synchronization,
    /// Any other code in which no thread switches: runtimes, loggers and seedbed.
    Library,
}

impl<'a> Origin<'a> {
    /// Reads only the start of a mangled name, because demangling all symbols would take seconds.
    /// `None` for a symbol of another language.
    pub(super) fn of(name: &'a str, own: &OwnCrates) -> Option<Origin<'a>> {
        match name.as_bytes() {
            [b'_', b'R', path @ ..] => Origin::in_v0(path),
            [b'_', b'Z', b'N', path @ ..] => match split_segment(path)? {
                ([b'_', b'$', header @ ..], _) => Origin::of_legacy_impl(header, own),
                _ => Origin::in_segments(path),
            },
            _ => None,
        }
    }

    /// The first type in the text after `drop_in_place`.
    pub(super) fn of_type(text: &'a [u8]) -> Option<Origin<'a>> {
        if text.starts_with(b"$") { Origin::in_legacy_type(text) } else { Origin::in_v0(text) }
    }

    /// In the scheme v0, a crate follows `Cs`, a hash and `_`.
    fn in_v0(path: &'a [u8]) -> Option<Origin<'a>> {
        Origin::in_segments(after(after(path, b"Cs")?, b"_")?)
    }

    fn in_segments(path: &'a [u8]) -> Option<Origin<'a>> {
        let (krate, rest) = split_segment(path)?;
        Some(Origin { krate, module: split_segment(rest).unwrap_or_default().0 })
    }

    /// The legacy scheme has `<Type as Trait>` in place of the module. The program may own either.
    fn of_legacy_impl(header: &'a [u8], own: &OwnCrates) -> Option<Origin<'a>> {
        let of_trait = after(header, b"$as$").and_then(Origin::in_legacy_type);
        match of_trait {
            Some(origin) if origin.owner(own) == Owner::Program => of_trait,
            _ => Origin::in_legacy_type(header),
        }
    }

    /// Finds `tokio..sync` in a text such as `$RF$tokio..sync..Mutex$LT$T$GT$`.
    fn in_legacy_type(text: &'a [u8]) -> Option<Origin<'a>> {
        let (mut krate, rest) = text.split_at(find_bytes(text, b"..")?);
        while let Some(shorter) = after(krate, b"$") {
            krate = shorter;
        }
        Some(Origin { krate, module: &rest[2..][..find_bytes(&rest[2..], b"..").unwrap_or(0)] })
    }

    pub(super) fn owner(self, own: &OwnCrates) -> Owner {
        // The crates of one family, such as `futures_util` and `futures_channel`, share a rule.
        let family = &self.krate[..find_bytes(self.krate, b"_").unwrap_or(self.krate.len())];
        match (self.krate, self.module) {
            (b"core" | b"alloc" | b"std" | b"tokio", b"sync" | b"task") => Owner::Synchronization,
            (krate, _) if is_part_of_runtime(krate) => Owner::Library,
            // All later rules guess from a name, so they must not apply to the user's own code.
            (krate, _) if own.contains(krate) => Owner::Program,
            (b"tokio_util", b"sync" | b"task") => Owner::Synchronization,
            (b"lock_api" | b"parking_lot" | b"once_cell", _) => Owner::Synchronization,
            (b"async_channel" | b"crossbeam_channel" | b"flume", _) => Owner::Synchronization,
            // The locks and channels above consist of these.
            (b"parking_lot_core" | b"concurrent_queue" | b"event_listener", _) => Owner::Library,
            // Loggers, and the storage of spans.
            (b"log" | b"env_logger" | b"sharded_slab" | b"thread_local", _) => Owner::Library,
            _ if family == b"futures" => Owner::Synchronization,
            _ if family == b"tracing" || family == b"seedbed" => Owner::Library,
            _ => Owner::Program,
        }
    }
}

/// Whether a thread switch within this crate would break `std`, tokio or the simulator itself.
fn is_part_of_runtime(krate: &[u8]) -> bool {
    if let Some(rest) = krate.strip_prefix(b"seedbed_") {
        return matches!(
            rest,
            b"checkers" | b"common" | b"format" | b"interface" | b"linux" | b"outcome"
        ) || matches!(rest, b"process" | b"run" | b"scenarios" | b"sim" | b"tokio");
    }
    matches!(krate, b"core" | b"alloc" | b"std" | b"hashbrown" | b"std_detect" | b"__rustc")
        || matches!(krate, b"addr2line" | b"gimli" | b"dlmalloc" | b"corosensei")
        || matches!(krate, b"tokio" | b"mio" | b"signal_hook_registry")
}

/// The crates of the user, which `#[seedbed::test]` lists in a static of the executable. The first
/// is that of the test. An executable without that attribute has none.
#[derive(Default)]
pub(crate) struct OwnCrates(Vec<&'static [u8]>);

impl OwnCrates {
    pub(super) fn of_executable() -> OwnCrates {
        let mut list: &[u8] = &[];
        // Each test has the same list.
        visit_symbols(&[STT_OBJECT], &mut |object| {
            if list.is_empty() && find_bytes(object.name.as_bytes(), OWN_CRATES).is_some() {
                list = object.constant_bytes();
            }
        });
        OwnCrates(list.split(|byte| *byte == b' ').filter(|name| !name.is_empty()).collect())
    }

    pub(super) fn of_test(&self) -> Option<&'static [u8]> {
        self.0.first().copied()
    }

    pub(super) fn contains(&self, krate: &[u8]) -> bool {
        self.0.contains(&krate)
    }
}

pub(super) fn after<'a>(bytes: &'a [u8], part: &[u8]) -> Option<&'a [u8]> {
    Some(&bytes[find_bytes(bytes, part)? + part.len()..])
}

/// Splits `5tokio4sync` into `tokio` and `4sync`.
fn split_segment(mut path: &[u8]) -> Option<(&[u8], &[u8])> {
    let mut length = 0;
    while let [digit @ b'0'..=b'9', rest @ ..] = path {
        length = 10 * length + usize::from(digit - b'0');
        path = rest;
    }
    // The scheme v0 adds an underscore before a segment that begins with one.
    if let [b'_', b'_', b'_', ..] = path {
        path = &path[1..];
    }
    path.split_at_checked(length)
}

/// The path of a function, without generic arguments and closures. An edit elsewhere keeps it.
pub(super) fn plain_path(name: &str) -> String {
    let mut full =
        format!("{:#}", rustc_demangle::demangle(name)).replace("::<", "<").replace("->", "");
    if let Some(start) = full.find('<').filter(|_| full.starts_with("core::ptr::drop_")) {
        full = format!("{}::drop", &full[start..]);
    }
    // Of `<Type as Trait>::method`, the type and the method remain.
    if full.starts_with('<') {
        full = full.trim_start_matches('<').replacen(" as ", "<", 1);
    }
    let (mut plain, mut depth) = (String::new(), 0_usize);
    for letter in full.chars() {
        match letter {
            '<' => depth += 1,
            '>' => depth = depth.saturating_sub(1),
            _ if depth == 0 => plain.push(letter),
            _ => {}
        }
    }
    Vec::from_iter(plain.split("::").filter(|part| !part.starts_with('{'))).join("::")
}

#[test]
fn both_schemes_give_the_owner_and_the_path() {
    let legacy_impl =
        "_ZN53_$LT$tokio..sync..Mutex$LT$T$GT$$u20$as$u20$a..Db$GT$3get17h0123456789abcdefE";
    for (name, owner, path) in [
        (
            "_ZN5tokio4sync14Mutex$LT$T$GT$4lockE",
            Owner::Synchronization,
            "tokio::sync::Mutex::lock",
        ),
        (legacy_impl, Owner::Program, "tokio::sync::Mutex::get"),
        (
            "_RNvMNtCs1a_5tokio4syncNtB2_6Notify6notify",
            Owner::Synchronization,
            "tokio::sync::Notify::notify",
        ),
        ("_RNCNvCs1a_4bank7deposit0", Owner::Program, "bank::deposit"),
        (
            "_RNvNtCs1a_12tracing_core5event8dispatch",
            Owner::Library,
            "tracing_core::event::dispatch",
        ),
    ] {
        let own = &OwnCrates::default();
        assert_eq!((Origin::of(name, own).unwrap().owner(own), &*plain_path(name)), (owner, path));
    }
}

#[test]
fn an_own_crate_is_the_program_whatever_its_name() {
    let own = OwnCrates(vec![b"seedbed_tests", b"flume", b"tracing_ours", b"seedbed_sim"]);
    let owner_of = |krate| Origin { krate, module: b"any" }.owner(&own);
    for krate in &own.0[..3] {
        assert_eq!(owner_of(krate), Owner::Program);
    }
    // A user's workspace has seedbed itself as a path dependency.
    assert_eq!(owner_of(b"seedbed_sim"), Owner::Library);
    assert_eq!(owner_of(b"tracing_core"), Owner::Library);
}
