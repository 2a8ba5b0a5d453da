//! Sorts the symbols of the executable. The zygote does that once for all runs.

use std::collections::BTreeSet;
use std::ops::Range;

use seedbed_format::names::list_names;

use super::names::{Origin, OwnCrates, Owner, after, plain_path};
use crate::linux::native::executable::{STT_FUNC, STT_OBJECT, Symbol, find_section, visit_symbols};
use crate::linux::native::hooks::has_inlined_atomics;

const BUCKET_BYTES: usize = 1 << 10;
const NAMED_CRATES_MAX: usize = 8;
/// These format and write a line. Their callees may belong to any crate.
const LOGGING_FUNCTIONS: [&str; 4] = [
    "std::io::stdio::_print",
    "std::io::stdio::_eprint",
    "tracing_core::event::Event::dispatch",
    "tracing_core::event::Event::child_of",
];

#[derive(Default)]
pub(crate) struct CodeMap {
    /// A call from the program to one of these is a switch point.
    pub(crate) synchronizing: Vec<Symbol>,
    /// No thread switches within these.
    pub(crate) logging: Vec<Symbol>,
    /// The macros of `log` and `tracing` read their level from these, in the program's functions.
    pub(super) logging_statics: Vec<Symbol>,
    pub(super) program_statics: Vec<Symbol>,
    /// Encloses the statics of the user's own crates that begin as zeros, as a counter does.
    pub(crate) counter_span: Range<usize>,
    /// The warning about the switch points that this build has lost.
    pub(crate) gap: Option<String>,
    /// The same for those that optimisation has removed.
    pub(crate) inlining_gap: Option<String>,
    pub(super) own: OwnCrates,
    has_function_of_test: bool,
    /// The functions of the program in each [`BUCKET_BYTES`] of code, from `code_start`.
    buckets: Vec<Vec<Symbol>>,
    code_start: usize,
    optimized_crates: BTreeSet<&'static str>,
}

impl CodeMap {
    pub(crate) fn of_executable() -> CodeMap {
        let code = find_section(".text").unwrap_or_default();
        let buckets = vec![Vec::new(); code.len() / BUCKET_BYTES + 1];
        let own = OwnCrates::of_executable();
        let mut map = CodeMap { buckets, code_start: code.start, own, ..CodeMap::default() };
        visit_symbols(&[STT_FUNC], &mut |function| map.add_function(function));
        visit_symbols(&[STT_OBJECT], &mut |object| match Origin::of(object.name, &map.own) {
            Some(Origin { krate: b"log" | b"tracing_core", .. }) => {
                map.logging_statics.push(object)
            }
            Some(origin) if origin.owner(&map.own) == Owner::Program => {
                map.program_statics.push(object)
            }
            _ => {}
        });
        map.counter_span = map.find_counter_span().unwrap_or_default();
        map.gap = map.describe_gap();
        map.inlining_gap = map.describe_inlining().filter(|_| map.gap.is_none());
        map
    }

    fn find_counter_span(&self) -> Option<Range<usize>> {
        let zeros = find_section(".bss")?;
        let may_count = |object: &&Symbol| {
            zeros.contains(&object.addresses().start)
                && Origin::of(object.name, &self.own)
                    .is_some_and(|origin| self.own.contains(origin.krate))
        };
        let ranges = self.program_statics.iter().filter(may_count).map(Symbol::addresses).cloned();
        ranges.reduce(|all, next| all.start.min(next.start)..all.end.max(next.end))
    }

    fn add_function(&mut self, function: Symbol) {
        let Some(origin) = Origin::of(function.name, &self.own) else { return };
        let name = function.name.as_bytes();
        let has = |part: &[u8]| after(name, part).is_some();
        match (origin.krate, origin.module) {
            (b"core", b"ptr") => self.add_destructor(function),
            // The name does not say what it drops.
            (b"core", b"mem") if has(b"3mem4drop") => self.synchronizing.push(function),
            (b"std", b"io") | (b"tracing_core", b"event")
                if !has(b"closure") && !name.starts_with(b"_RNC") =>
            {
                if (has(b"print") || has(b"Event"))
                    && LOGGING_FUNCTIONS.contains(&&*plain_path(function.name))
                {
                    self.logging.push(function);
                }
            }
            (b"tokio", b"runtime") if has(b"JoinHandle") || has(b"AbortHandle") => {
                self.synchronizing.push(function)
            }
            // An optimised build inlines the body of a task here.
            (b"tokio", b"runtime") if has(b"7runtime4task") && has(b"4poll") => {
                self.add_to_program(&function)
            }
            _ => match origin.owner(&self.own) {
                Owner::Synchronization if !has(b"deref") => self.synchronizing.push(function),
                Owner::Program => {
                    self.has_function_of_test |= self.own.of_test() == Some(origin.krate);
                    // Rust's test harness is always optimised, and never runs on a host. The
                    // atomics in these two crates come from the simulator's own use of them.
                    let is_exempt =
                        matches!(origin.krate, b"test" | b"serde_core" | b"serde_path_to_error");
                    if !is_exempt && has_inlined_atomics(&function) {
                        self.optimized_crates.extend(str::from_utf8(origin.krate));
                    }
                    self.add_to_program(&function);
                }
                Owner::Synchronization | Owner::Library => {}
            },
        }
    }

    /// A destructor releases a lock or closes a channel, and belongs to the owner of its type.
    fn add_destructor(&mut self, function: Symbol) {
        let name = function.name.as_bytes();
        let Some(dropped) = after(name, b"drop_in_place").or_else(|| after(name, b"drop_glue"))
        else {
            return;
        };
        let holds_handle = || {
            ["..sync..", "4sync", "channel"]
                .iter()
                .any(|part| after(dropped, part.as_bytes()).is_some())
        };
        match Origin::of_type(dropped).map(|origin| origin.owner(&self.own)) {
            Some(Owner::Program) => self.add_to_program(&function),
            Some(Owner::Synchronization) => self.synchronizing.push(function),
            Some(Owner::Library) if holds_handle() => self.synchronizing.push(function),
            _ => {}
        }
    }

    fn bucket_of(&self, address: usize) -> usize {
        address.wrapping_sub(self.code_start) / BUCKET_BYTES
    }

    fn add_to_program(&mut self, function: &Symbol) {
        let touched =
            self.bucket_of(function.addresses().start)..=self.bucket_of(function.addresses().end);
        for bucket in self.buckets.get_mut(touched).unwrap_or_default() {
            bucket.push(function.clone());
        }
    }

    /// Each hook calls this first, so it must not call a hooked function.
    pub(crate) fn program_function_at(&self, address: usize) -> Option<&Symbol> {
        symbol_at(self.buckets.get(self.bucket_of(address))?, address)
    }

    fn describe_gap(&self) -> Option<String> {
        if let Some(name) = self.own.of_test().filter(|_| !self.has_function_of_test) {
            return Some(format!(
                "the test's crate has no switch points, because seedbed cannot tell it from the \
                 library `{}`. To find races in it, rename the file",
                String::from_utf8_lossy(name)
            ));
        }
        let text = "the executable is stripped, so threads switch only at system calls. \
                    Set `strip = \"debuginfo\"` in the profile";
        self.synchronizing.is_empty().then(|| text.to_owned())
    }

    fn describe_inlining(&self) -> Option<String> {
        let has_atomics =
            self.synchronizing.iter().any(|function| function.name.contains("atomic_load"));
        let crates = Vec::from_iter(self.optimized_crates.iter().copied());
        let problem = match crates.len() {
            0 if has_atomics => return None,
            0 => "all crates".to_owned(),
            1..=NAMED_CRATES_MAX => list_names(&crates),
            count => format!("{count} crates"),
        };
        Some(format!(
            "threads cannot switch at the locks and atomics that are inlined in {problem}. To find \
             races there, build with `opt-level = 0`"
        ))
    }
}

pub(super) fn symbol_at(symbols: &[Symbol], address: usize) -> Option<&Symbol> {
    symbols.iter().find(|symbol| symbol.addresses().contains(&address))
}
