//! The files of `new --lab`. `cargo xtask bless` copies the handouts from `docs/course/labs`.

use clap::ValueEnum;

use super::{Advice, LabName};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Language {
    #[default]
    Rust,
    Python,
    Go,
}

macro_rules! template {
    ($path:literal) => {
        include_str!(concat!("../../template/", $path))
    };
}

/// The path and content of each file, except for those of cargo.
pub fn files(lab: LabName, language: Language) -> Vec<(&'static str, &'static str)> {
    let handout = match lab {
        LabName::Mapreduce => template!("labs/mapreduce.md"),
        LabName::Raft => template!("labs/raft.md"),
        LabName::Kv => template!("labs/kv.md"),
    };
    let mut files =
        vec![("README.md", handout), (".gitignore", "/target\n/failures\n__pycache__\n")];
    if lab.program_protocol().is_ok() {
        files.push(("PROGRAMS.md", template!("labs/programs.md")));
    }
    match language {
        Language::Rust => files.push(("clippy.toml", template!("clippy.toml"))),
        Language::Go => files.extend([
            ("GO.md", template!("labs/go.md")),
            ("go.mod", "module lab\n\ngo 1.18\n"),
            ("labrpc/labrpc.go", template!("labs/go/labrpc.go")),
            ("raft/persister.go", template!("labs/go/persister.go")),
            ("raft/raft.go", template!("labs/go/raft.go")),
        ]),
        Language::Python => files.extend([
            ("lab.py", template!("labs/python/lab.py")),
            ("raft.py", template!("labs/python/raft.py")),
        ]),
    }
    match (lab, language) {
        (LabName::Mapreduce, _) => files.extend([
            ("src/main.rs", template!("labs/mapreduce_main.rs")),
            ("src/mapreduce.rs", template!("labs/mapreduce.rs")),
        ]),
        (LabName::Raft, Language::Rust) => files.extend([
            ("src/main.rs", template!("labs/raft_main.rs")),
            ("src/raft.rs", template!("labs/raft.rs")),
        ]),
        (LabName::Kv, Language::Rust) => files.extend([
            ("src/main.rs", template!("labs/kv_main.rs")),
            ("src/raft.rs", template!("labs/raft.rs")),
            ("src/store.rs", template!("labs/store.rs")),
        ]),
        (LabName::Raft, Language::Python) | (_, Language::Go) => {}
        (LabName::Kv, Language::Python) => {
            files.push(("store.py", template!("labs/python/store.py")));
        }
    }
    files
}

pub fn advice(lab: LabName, language: Language, program: &str) -> Advice {
    let arguments = match (lab, language) {
        (_, Language::Rust | Language::Go) => "",
        (LabName::Kv, Language::Python) => " --lab kv --program ./store.py",
        (_, Language::Python) => " --lab raft --program ./raft.py",
    };
    Advice {
        summary: "the skeleton of a lab. Grade its first part",
        command: format!("{program} grade A{arguments}"),
        guide: "is the handout",
    }
}
