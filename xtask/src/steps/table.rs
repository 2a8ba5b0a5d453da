//! The table of all steps. `cargo xtask affected` and the scheduled workflow read it.

use anyhow::Result;

use super::{example, servers};
use crate::affected::inputs::DIGESTS;
use crate::affected::inputs::Input::{
    self, Binary, Engine, Family, Files, Package, Test, Workspace,
};
use crate::tools::*;

/// A step with its arguments.
pub struct Row {
    /// The text after `cargo xtask step`.
    pub command: String,
    /// An estimate for two cores, once `cargo test --workspace` has built the workspace.
    pub minutes: u64,
    /// A change outside of these cannot affect the step. A measurement without a verdict lists
    /// only its own subject.
    pub inputs: Vec<Input>,
    pub tools: Vec<Tool>,
}

const PROGRAM: Input = Binary("seedbed");
const LINKED: Input = Binary("xtask-linked");
const TOKIO: Input = Package("seedbed-tokio");
const RAFT: Input = Package("seedbed-kv");
const MANIFESTS: Input = Files("**/Cargo.*");
const DOCS: Input = Test("docs");

pub fn rows() -> Result<Vec<Row>> {
    let mut rows = Vec::new();
    let mut add = |source: &'static str, group: Vec<Row>| {
        for mut row in group {
            row.inputs.push(Files(source));
            row.inputs.extend(
                ["xtask/src/cargo.rs", "xtask/src/results.rs", "xtask/src/steps/mod.rs"].map(Files),
            );
            if !row.tools.is_empty() {
                row.inputs.extend([".ci/install", "xtask/src/tools.rs"].map(Files));
            }
            rows.push(row);
        }
    };
    add("xtask/src/steps/packaging.rs", packaging_rows());
    add("xtask/src/steps/suites.rs", suite_rows());
    add("xtask/src/wasm.rs", wasm_rows());
    add("xtask/src/steps/labs.rs", lab_rows());
    add("xtask/src/steps/adapters.rs", adapter_rows());
    add("xtask/src/steps/linux.rs", linux_rows());
    add("xtask/src/steps/maelstrom.rs", maelstrom_rows());
    add("xtask/src/steps/servers.rs", server_rows()?);
    add("xtask/src/steps/orders.rs", order_rows());
    add("xtask/src/usage.rs", measurement_rows());
    add("xtask/src/steps/sweeps.rs", sweep_rows()?);
    Ok(rows)
}

fn order_rows() -> Vec<Row> {
    let tools = [POSTGRES, POSTGRES_CLIENT, REDIS, REDIS_CLIENT, NGINX, GUNICORN, FLASK];
    let with_images = [&tools[..], &[GOSU, SKOPEO, UMOCI]].concat();
    let example = || Files("examples/orders/**");
    vec![
        row("orders", 25, &[PROGRAM, example()], &with_images),
        row("chapter compose", 8, &[DOCS, Files("docs/guides/compose.md"), example()], &tools),
    ]
}

fn packaging_rows() -> Vec<Row> {
    let cross = [RUST_AARCH64, AARCH64_GCC, QEMU];
    vec![
        row("workflows", 1, &[Files("**/*.yml")], &[ACTIONLINT]),
        row("licences", 1, &[MANIFESTS, Files("deny.toml")], &[CARGO_DENY]),
        row("features", 15, &[Workspace, Files("clippy.toml")], &[]),
        row("minimum-rust", 10, &[Workspace], &[RUST_MINIMUM]),
        row("package", 42, &[Workspace], &[]),
        row(
            "tokio-package",
            5,
            &[
                Engine,
                TOKIO,
                Files("seedbed/cli/template/tokio/**"),
                Files("seedbed/cli/src/new/**"),
            ],
            &[],
        ),
        row(
            "archive",
            40,
            &[
                PROGRAM,
                TOKIO,
                Files("xtask/src/dist.rs"),
                Files("xtask/src/pgo.rs"),
                Files("docs/word-count.json"),
            ],
            &[PYTHON, LLVM_PROFDATA],
        ),
        row("release-digests", 15, &[LINKED, Files(DIGESTS)], &[]),
        row("aarch64-build", 20, &[LINKED, TOKIO], &cross),
        row("aarch64", 30, &[LINKED, Files(DIGESTS)], &cross),
    ]
}

fn suite_rows() -> Vec<Row> {
    let fuzzed = [Engine, Files("seedbed/fuzz/**")];
    let site = [
        Test("browser"),
        Files("*.md"),
        Files("docs/**"),
        Files("examples/**"),
        Files("xtask/src/site.rs"),
        Files("xtask/src/links.rs"),
    ];
    vec![
        row("histories", 10, &[Test("all"), Test("random")], &[]),
        row("boundaries", 10, &[Test("run")], &[]),
        row("shrinking", 16, &[LINKED], &[]),
        row("damaged-files", 10, &[Test("mutations")], &[]),
        row("fuzz edn", 15, &fuzzed, &[CARGO_FUZZ]),
        row("fuzz codec", 15, &fuzzed, &[CARGO_FUZZ]),
        row("fuzz scenario", 15, &[PROGRAM, Files("seedbed/fuzz/**")], &[CARGO_FUZZ]),
        row(
            "readme",
            5,
            &[DOCS, Binary("seedbed-core"), Files("README.md"), Files("docs/course/fallacies.md")],
            &[],
        ),
        row("course", 15, &[DOCS, Files("docs/course/*.md"), Files("docs/pictures/runs/*")], &[]),
        row("tutorial", 10, &[DOCS, Files("docs/guides/own-protocol.md")], &[]),
        row(
            "chapter studies",
            15,
            &[DOCS, Binary("own-protocol"), Files("docs/reference/studies.md")],
            &[],
        ),
        row("chapter mutants", 10, &[DOCS, Files("docs/guides/mutants.md")], &[CARGO_MUTANTS]),
        row("chapter maelstrom", 3, &[DOCS, Files("docs/guides/maelstrom.md")], &[PYTHON]),
        row("chapter servers", 3, &[DOCS, Files("docs/guides/servers.md")], &[REDIS]),
        row("site", 15, &site, &[MDBOOK, CHROMIUM, RUST_WASM]),
        row("clicks", 2, &[Test("play")], &[]),
        row("exports", 2, &[Test("export"), Files(".ci/mermaid")], &[NPM]),
        row("playground", 4, &[Test("browser")], &[CHROMIUM]),
        row("page-speed", 2, &[Test("browser")], &[CHROMIUM]),
    ]
}

fn wasm_rows() -> Vec<Row> {
    let with = |input| [Package("seedbed-play-wasm"), Files("xtask/bindgen/**"), input];
    vec![
        row("wasm-digests", 20, &with(Files(DIGESTS)), &[RUST_WASM, NODE]),
        row("wasm-browser", 15, &with(Test("browser")), &[RUST_WASM, CHROMIUM, PYTHON]),
    ]
}

fn lab_rows() -> Vec<Row> {
    let inputs = [Engine, Files("labs/**")];
    vec![row("labs rust", 25, &inputs, &[]), row("labs python", 15, &inputs, &[PYTHON])]
}

fn adapter_rows() -> Vec<Row> {
    let crates = [
        Engine,
        RAFT,
        Files("examples/real/Cargo.*"),
        Files("examples/real/crates/reproducers/**"),
        Files("examples/real/crates/adapters/**"),
        Files("examples/real/crates/findings/**"),
        Files("examples/real/crates/scenarios/**"),
    ];
    let hosted = [
        Engine,
        TOKIO,
        Files("examples/real/Cargo.*"),
        Files("examples/real/tokio/adapters/**"),
        Files("examples/real/tokio/apps/**"),
        Files("examples/real/tokio/findings/**"),
        Files("examples/real/tokio/scenarios/**"),
        Files("examples/real/tokio/reproducers/**"),
    ];
    vec![
        row("adapters", 15, &crates, &[]),
        row("tokio", 20, &hosted, &[]),
        row("tokio newest", 20, &hosted, &[]),
        row(
            "tokio-stacks",
            6,
            &[Engine, TOKIO, Files("examples/real/tokio/stacks/**")],
            &[NEXTEST],
        ),
    ]
}

fn linux_rows() -> Vec<Row> {
    let suite = Files("runtimes/conformance/**");
    vec![
        row("ext4", 1, std::slice::from_ref(&suite), &[MKFS_EXT4]),
        row("differential", 10, &[Engine, TOKIO, suite], &[]),
        row("cpython", 5, &[Engine, Files("xtask/cpython/*")], &[CPYTHON_TESTS, IP]),
    ]
}

fn maelstrom_rows() -> Vec<Row> {
    let inputs = [Engine, Files("examples/real/maelstrom/**")];
    vec![
        row("programs glomers", 10, &inputs, &[PYTHON, NODE, GO]),
        row("programs wrong", 5, &inputs, &[PYTHON]),
        row("programs languages", 10, &inputs, &[PYTHON, NODE, RUBY, GO, JAVAC]),
        row("programs speed", 20, &inputs, &[PYTHON, TIME]),
    ]
}

fn server_rows() -> Result<Vec<Row>> {
    let inputs = [
        Engine,
        Files("examples/real/servers/**"),
        Files("examples/real/stores/**"),
        Files("xtask/src/steps/example.rs"),
    ];
    let reproducers = [example::tools_of(&servers::REPRODUCERS)?, vec![STRACE]].concat();
    Ok(vec![
        row("servers quick", 1, &inputs, &[ETCD, REDIS]),
        row("servers examples", 30, &inputs, &example::tools_of(&example::names()?)?),
        row("servers reproducers", 10, &inputs[1..], &reproducers),
        row("servers seeds", 30, &inputs, &[ETCD, REDIS, ZOOKEEPER, ZOOKEEPER_CLIENT]),
        row("servers shards", 1, &inputs, &[REDIS]),
        row("servers shrink", 5, &inputs, &[ETCD, OLD_ETCD]),
        row("servers repeat", 40, &inputs, &example::tools_of(&servers::REPEATED)?),
        row("servers sqlite", 15, &inputs, &[SQLITE]),
        row("servers compare", 20, &[&inputs[..], &[RAFT]].concat(), &[ETCD, PYTHON]),
    ])
}

fn measurement_rows() -> Vec<Row> {
    vec![
        row("tokio-speed", 15, &[TOKIO, Files("examples/real/tokio/bench/**")], &[]),
        row("large-clusters", 25, &[PROGRAM, Files("xtask/src/large_clusters.rs")], &[TIME]),
        row("profile-speed", 10, &[Binary("seedbed-core"), Files("xtask/src/builds.rs")], &[TIME]),
        row("builds", 50, &[MANIFESTS, Files("xtask/src/builds.rs")], &[TIME]),
    ]
}

fn sweep_rows() -> Result<Vec<Row>> {
    let machines =
        [Family("raft".to_owned()), Files(".ci/machines"), Files("docs/guides/ci/slurm.sh")];
    let mut rows = vec![
        row("library", 15, &[PROGRAM, Binary("own-protocol")], &[]),
        row("generated", 10, &[PROGRAM], &[]),
        row("reseeded", 20, &[PROGRAM], &[]),
        row("machines", 2, &machines, &[SLURM, PARALLEL]),
    ];
    for family in families()? {
        let inputs = [Family(family.clone())];
        rows.push(row(&format!("sweep {family}"), 5, &inputs, &[]));
        rows.push(row(&format!("determinism {family}"), 6, &inputs, &[]));
    }
    Ok(rows)
}

/// The folders of the scenario library, except for the studies.
pub fn families() -> Result<Vec<String>> {
    let mut folders = crate::find_files(crate::root(), "scenarios/library/*")?;
    folders.retain(|folder| folder.is_dir() && !folder.ends_with("studies"));
    let names = folders.iter().filter_map(|folder| folder.file_name());
    Ok(names.map(|name| name.display().to_string()).collect())
}

fn row(command: &str, minutes: u64, inputs: &[Input], tools: &[Tool]) -> Row {
    Row { command: command.to_owned(), minutes, inputs: inputs.to_vec(), tools: tools.to_vec() }
}

impl Row {
    pub fn words(&self) -> Vec<String> {
        self.command.split(' ').map(str::to_owned).collect()
    }

    /// Whether `words` are this command with more or fewer arguments.
    pub fn overlaps(&self, words: &[String]) -> bool {
        self.command.split(' ').zip(words).all(|(own, other)| own == other)
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::steps::Step;

    #[test]
    fn each_row_is_a_valid_command() {
        for row in rows().unwrap() {
            Step::from_words(&row.words()).unwrap();
        }
    }

    #[test]
    fn each_step_has_a_row() {
        let rows = Vec::from_iter(rows().unwrap().iter().map(Row::words));
        let assert_row = |words: &[&str]| {
            let is_found = rows.iter().any(|row| row.iter().take(words.len()).eq(words));
            assert!(is_found, "add a row for {words:?}");
        };
        for step in Step::command().get_subcommands() {
            assert_row(&[step.get_name()]);
            for part in step.get_subcommands() {
                assert_row(&[step.get_name(), part.get_name()]);
            }
        }
    }

    #[test]
    fn the_installer_knows_each_tool() {
        let script = std::fs::read_to_string(crate::root().join(".ci/install")).unwrap();
        for Tool { name, .. } in rows().unwrap().into_iter().flat_map(|row| row.tools) {
            let cases = [format!(" {name})"), format!(" {name} |")];
            assert!(cases.iter().any(|case| script.contains(case)), "add {name} to .ci/install");
        }
    }
}
