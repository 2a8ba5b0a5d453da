//! Generates `docs/reference/system-calls.md` from the behaviour of both runtimes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Write as _};
use std::path::Path;

use nix::errno::Errno;
use seedbed_linux::catalog::FAILING_CALLS;
use syscalls::Sysno;

use super::probe::{Treatment, probe_all};
use crate::gaps::GAPS;
use crate::harness::Runtime;

const HARMLESS: &[&[(&str, &str)]] = &[
    seedbed_linux::files::HARMLESS,
    seedbed_linux::scheduling::HARMLESS,
    seedbed_linux::signals::HARMLESS,
    seedbed_linux::sockets::HARMLESS,
];

const INTRODUCTION: &str = "\
# System calls

A call behaves as on Linux, or the run is unknown. This page covers the *process runtime* for
[external programs](programs.md), and the [*tokio runtime*](../guides/tokio.md), on x86-64.

A test in `runtimes/conformance` makes every call under both runtimes, and generates this page.
`cargo xtask bless` rewrites it. [CPython's tests](cpython.md) are an independent check.

| treatment | meaning |
|---|---|
| simulated | seedbed answers or supervises the call. A rare flag may make the run unknown. |
| passed through | The real kernel executes the call unchanged. |
| `ENOSYS`, `EPERM` | The call [always fails](#calls-that-always-fail), as on many real machines. |
| unknown | The run ends at once as unknown, with the reason `not-simulated`. |
";

type Treatments = BTreeMap<Sysno, Treatment>;

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn is_current() {
    let (process, tokio) = (probe_all(Runtime::Process), probe_all(Runtime::Tokio));
    let mut page = INTRODUCTION.to_owned();
    write_exceptions(&mut page).unwrap();
    write_calls(&mut page, &process, &tokio).unwrap();
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/system-calls.md");
    snapbox::assert_data_eq!(page, snapbox::Data::read_from(&path, None).raw());
}

fn write_exceptions(page: &mut String) -> fmt::Result {
    writeln!(page, "\n## Harmless flags and options\n")?;
    writeln!(page, "seedbed accepts these, and they have no effect.\n")?;
    writeln!(page, "| flag or option | reason |\n|---|---|")?;
    for (flag, reason) in HARMLESS.concat() {
        writeln!(page, "| {flag} | {reason} |")?;
    }
    writeln!(page, "\n## Gaps\n")?;
    writeln!(page, "The conformance suite checks that these features make a run unknown.\n")?;
    for (runtime, name) in [(Runtime::Process, "process"), (Runtime::Tokio, "tokio")] {
        let gaps = GAPS.iter().filter(|gap| gap.runtime == runtime);
        let features = Vec::from_iter(BTreeSet::from_iter(gaps.map(|gap| gap.feature)));
        writeln!(page, "- The {name} runtime: {}.", features.join("; "))?;
    }
    Ok(())
}

fn write_calls(page: &mut String, process: &Treatments, tokio: &Treatments) -> fmt::Result {
    writeln!(page, "\n## Calls that always fail\n\n| error | reason | calls |\n|---|---|---|")?;
    for group in &FAILING_CALLS {
        let fails = Treatment::Fails(Errno::from_raw(group.errno));
        let mut names = Vec::new();
        for call in group.names().map(|name| name.parse::<Sysno>().unwrap()) {
            match (process[&call] == fails, tokio[&call] == fails) {
                (true, true) => names.push(format!("`{call}`")),
                (true, false) => names.push(format!("`{call}` (process)")),
                (false, true) => names.push(format!("`{call}` (tokio)")),
                (false, false) => {}
            }
        }
        writeln!(page, "| {fails} | {} | {} |", group.reason, names.join(", "))?;
    }
    writeln!(page, "\n## All calls\n\n| call | process runtime | tokio runtime |\n|---|---|---|")?;
    let mut calls = Vec::from_iter(process.keys().copied());
    calls.sort_by_key(Sysno::name);
    for call in calls {
        writeln!(page, "| `{call}` | {} | {} |", process[&call], tokio[&call])?;
    }
    Ok(())
}

impl fmt::Display for Treatment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Treatment::Simulated => f.write_str("simulated"),
            Treatment::PassedThrough => f.write_str("passed through"),
            Treatment::Fails(errno) => write!(f, "`{errno:?}`"),
            Treatment::Unknown => f.write_str("unknown"),
        }
    }
}
