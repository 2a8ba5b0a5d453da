//! `maelstrom glomers`: grades solutions of the challenges at <https://fly.io/dist-sys/>.

use std::fs;
use std::path::{Path, PathBuf};

use clap::{Args, Parser};
use seedbed_commands::{CommandError, Console, Exit, Testbed};
use seedbed_scenarios::run::{RunRecord, Verdict};
use seedbed_scenarios::util::text::format_measure;
use serde_json::{Value, json};

use super::arguments::EnvironmentFlag;
use super::scenario::TestOptions;
use super::{SweepOptions, SweepResult, find_program, write_scenario};

const MESSAGES: &str = "server_messages_per_request";
const MEDIAN: &str = "stable_p50_ns";
const MAXIMUM: &str = "stable_max_ns";

struct Challenge {
    name: &'static str,
    title: &'static str,
    /// The program's name in the challenge's text, without the prefix `maelstrom-`.
    program: &'static str,
    /// The options of `maelstrom test`.
    options: &'static str,
    /// Further options for a second test, to which the limits do not apply.
    second_test: Option<&'static str>,
    /// Upper bounds on measures.
    limits: &'static [(&'static str, u64)],
}

const fn challenge(
    name: &'static str,
    title: &'static str,
    program: &'static str,
    options: &'static str,
) -> Challenge {
    Challenge { name, title, program, options, second_test: None, limits: &[] }
}

const EFFICIENT: &str = "-w broadcast --node-count 25 --time-limit 20 --rate 100 --latency 100";
const REPLICATED_LOG: &str = "-w kafka --node-count 2 --concurrency 2n --time-limit 20 --rate 1000";

const CHALLENGES: [Challenge; 14] = [
    challenge("1", "echo", "echo", "-w echo --node-count 1 --time-limit 10"),
    challenge(
        "2",
        "unique ids",
        "unique-ids",
        "-w unique-ids --time-limit 30 --rate 1000 --node-count 3 --availability total \
         --nemesis partition",
    ),
    challenge(
        "3a",
        "single-node broadcast",
        "broadcast",
        "-w broadcast --node-count 1 --time-limit 20 --rate 10",
    ),
    challenge(
        "3b",
        "multi-node broadcast",
        "broadcast",
        "-w broadcast --node-count 5 --time-limit 20 --rate 10",
    ),
    challenge(
        "3c",
        "fault-tolerant broadcast",
        "broadcast",
        "-w broadcast --node-count 5 --time-limit 20 --rate 10 --nemesis partition",
    ),
    Challenge {
        second_test: Some("--nemesis partition"),
        limits: &[(MESSAGES, 30), (MEDIAN, 400_000_000), (MAXIMUM, 600_000_000)],
        ..challenge("3d", "efficient broadcast, part 1", "broadcast", EFFICIENT)
    },
    Challenge {
        second_test: Some("--nemesis partition"),
        limits: &[(MESSAGES, 20), (MEDIAN, 1_000_000_000), (MAXIMUM, 2_000_000_000)],
        ..challenge("3e", "efficient broadcast, part 2", "broadcast", EFFICIENT)
    },
    challenge(
        "4",
        "grow-only counter",
        "counter",
        "-w g-counter --node-count 3 --rate 100 --time-limit 20 --nemesis partition",
    ),
    challenge(
        "5a",
        "single-node log",
        "kafka",
        "-w kafka --node-count 1 --concurrency 2n --time-limit 20 --rate 1000",
    ),
    challenge("5b", "multi-node log", "kafka", REPLICATED_LOG),
    challenge("5c", "efficient log", "kafka", REPLICATED_LOG),
    challenge(
        "6a",
        "single-node transactions",
        "txn",
        "-w txn-rw-register --node-count 1 --concurrency 2n --time-limit 20 --rate 1000 \
         --consistency-models read-uncommitted --availability total",
    ),
    Challenge {
        second_test: Some("--availability total --nemesis partition"),
        ..challenge(
            "6b",
            "read uncommitted",
            "txn",
            "-w txn-rw-register --node-count 2 --concurrency 2n --time-limit 20 --rate 1000 \
             --consistency-models read-uncommitted",
        )
    },
    challenge(
        "6c",
        "read committed",
        "txn",
        "-w txn-rw-register --node-count 2 --concurrency 2n --time-limit 20 --rate 1000 \
         --consistency-models read-committed --availability total --nemesis partition",
    ),
];

/// The options of a test alone.
#[derive(Parser)]
struct TestLine {
    #[command(flatten)]
    options: TestOptions,
}

impl Challenge {
    /// The scenario of each test, by its file stem.
    fn scenarios(&self, program: &str) -> Result<Vec<(String, Value)>, CommandError> {
        let scenario = |stem: String, more: &str| {
            let words = ["test"].into_iter().chain(self.options.split(' '));
            let line = TestLine::parse_from(words.chain(more.split_whitespace()));
            let scenario = line.options.scenario(&format!("glomers/{stem}"), &[program.to_owned()]);
            scenario.map(|scenario| (stem, scenario))
        };
        let (stem, mut first) = scenario(self.name.to_owned(), "")?;
        let checks = first["checks"].as_array_mut().expect("a list of checks");
        for (measure, most) in self.limits {
            checks.push(json!({ *measure: { "at_most": most } }));
        }
        let mut scenarios = vec![(stem, first)];
        if let Some(more) = self.second_test {
            scenarios.push(scenario(format!("{}-partition", self.name), more)?);
        }
        Ok(scenarios)
    }

    /// The file in `folder` that solves the challenge. One that is named after the part, such as
    /// `3d.py` or `3d_tree.py`, comes before one that is named after the whole challenge.
    fn solution_in(&self, folder: &Path) -> Option<PathBuf> {
        let entries = fs::read_dir(folder).ok()?.flatten();
        let mut files: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
        files.retain(|file| file.is_file());
        files.sort();
        let name_of = |file: &PathBuf| {
            let stem = file.file_stem().unwrap_or_default().to_string_lossy().replace('_', "-");
            stem.strip_prefix("maelstrom-").unwrap_or(&stem).to_owned()
        };
        let for_part = files.iter().find(|file| name_of(file).split('-').next() == Some(self.name));
        for_part.or_else(|| files.iter().find(|file| name_of(file) == self.program)).cloned()
    }

    /// The grade, and the reason or the figures.
    fn grade(&self, records: &[&RunRecord]) -> [String; 2] {
        let name = format!("glomers/{}", self.name);
        let is_own = |record: &&RunRecord| record.scenario.trim_end_matches("-partition") == name;
        let own: Vec<&RunRecord> = records.iter().copied().filter(is_own).collect();
        let Some(worst) = own.iter().max_by_key(|record| record.verdict) else {
            return ["not run".to_owned(), String::new()];
        };
        if worst.verdict != Verdict::Pass {
            let count = own.iter().filter(|record| record.verdict == worst.verdict).count();
            let grade = if worst.verdict == Verdict::Fail { "FAIL" } else { "unknown" };
            let property = worst.property.as_deref().unwrap_or_default();
            return [grade.to_owned(), format!("{property} in {count} of {} runs", own.len())];
        }
        let mut figures = Vec::new();
        for (measure, title) in
            [(MESSAGES, "messages/op"), (MEDIAN, "median"), (MAXIMUM, "maximum")]
        {
            let of_first_test = own.iter().filter(|record| record.scenario == name);
            let values = of_first_test.filter_map(|record| record.measures.get(measure).copied());
            if let Some(most) = values.reduce(f64::max).filter(|most| *most > 0.0) {
                figures.push(format!("{title} {}", format_measure(measure, most)));
            }
        }
        ["pass".to_owned(), figures.join(", ")]
    }
}

/// The arguments of `maelstrom glomers`.
#[derive(Debug, Args)]
pub struct GlomersArgs {
    /// The challenges, such as `3c`, or `3` for all of its parts. Defaults to all that have a
    /// solution.
    #[arg(value_name = "CHALLENGE")]
    challenges: Vec<String>,
    /// The program that each node runs. You can also name a folder of solutions, in which each file
    /// is named after its part (`3d.py`) or its challenge: echo, unique-ids, broadcast, counter,
    /// kafka or txn.
    #[arg(long, visible_alias = "program", value_name = "PROGRAM")]
    bin: String,
    #[command(flatten)]
    environment: EnvironmentFlag,
    #[command(flatten)]
    sweep: SweepOptions,
}

impl GlomersArgs {
    pub(super) fn execute(
        &self,
        testbed: &Testbed,
        console: &Console,
    ) -> Result<Exit, CommandError> {
        let chosen = self.choose()?;
        let programs = chosen.iter().filter_map(|(_, program)| program.clone());
        let testbed = &testbed.allowing_programs(programs);
        let mut scenarios = Vec::new();
        for (challenge, program) in &chosen {
            let Some(program) = program else { continue };
            for (stem, mut scenario) in challenge.scenarios(program)? {
                self.environment.add_to(&mut scenario);
                let units = testbed.units_of_value(
                    Path::new(&stem),
                    &scenario,
                    &self.sweep.set.parse()?,
                )?;
                scenarios.push((stem, units[0].json.clone()));
            }
        }
        let folder = self.sweep.claim_folder(console, "glomers")?;
        let mut files = Vec::new();
        for (stem, scenario) in &scenarios {
            files.push(write_scenario(&folder.folder("scenarios"), stem, scenario)?);
        }
        let SweepResult { exit, rows } = self.sweep.run(testbed, console, &files, &folder)?;

        let records: Vec<&RunRecord> = rows.iter().map(|row| &row.record).collect();
        let mut table = Vec::new();
        let mut passed = 0;
        for (challenge, program) in &chosen {
            let [grade, detail] = match program {
                Some(_) => challenge.grade(&records),
                None => ["no solution".to_owned(), String::new()],
            };
            if grade == "pass" {
                passed += 1;
            }
            table.push(format!(
                "  {:<3} {:<28} {grade:<8} {detail}",
                challenge.name, challenge.title
            ));
        }
        let lines = table.iter().map(|line| format!("{}\n", line.trim_end()));
        console.print_aside(&format!("\nGossip Glomers\n{}", lines.collect::<String>()));
        console.conclude(format!("{passed} of {} challenges solved", chosen.len()));
        Ok(exit)
    }

    /// The challenges to grade, each with its solution if it has one.
    fn choose(&self) -> Result<Vec<(&'static Challenge, Option<String>)>, CommandError> {
        let wrong = |message: String| Err(CommandError::usage(message));
        let is_meant = |challenge: &Challenge, name: &String| {
            !name.is_empty() && challenge.name.starts_with(name.as_str())
        };
        for name in &self.challenges {
            if !CHALLENGES.iter().any(|challenge| is_meant(challenge, name)) {
                let names = CHALLENGES.map(|challenge| challenge.name).join(", ");
                return wrong(format!("unknown challenge `{name}`; use {names}"));
            }
        }
        let folder = Path::new(&self.bin);
        if !folder.is_dir() && self.challenges.is_empty() {
            return wrong("name the challenge that this program solves, such as `3c`".to_owned());
        }

        let mut chosen = Vec::new();
        for challenge in &CHALLENGES {
            let is_named = self.challenges.iter().any(|name| is_meant(challenge, name));
            if !is_named && !self.challenges.is_empty() {
                continue;
            }
            let file =
                if folder.is_dir() { challenge.solution_in(folder) } else { Some(folder.into()) };
            if file.is_none() && is_named {
                let (bin, name, program) = (&self.bin, challenge.name, challenge.program);
                return wrong(format!(
                    "`{bin}` has no file that is called `{name}` or `{program}`"
                ));
            }
            let program =
                file.map(|file| find_program("--bin", &file.display().to_string())).transpose()?;
            chosen.push((challenge, program));
        }
        if chosen.iter().all(|(_, program)| program.is_none()) {
            let names = "echo, unique-ids, broadcast, counter, kafka or txn";
            return wrong(format!("`{}` has no solution: call a file {names}", self.bin));
        }
        Ok(chosen)
    }
}
