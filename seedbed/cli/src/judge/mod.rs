//! `judge`: checks histories of operations.

mod text;

use std::fs;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use clap::Args;
use flate2::read::MultiGzDecoder;
use seedbed_checkers::{Budget, Value};
use seedbed_commands::commands::run::exit_of;
use seedbed_commands::files::expect_kind;
use seedbed_commands::{CommandError, Console, Exit};
use seedbed_judge::formats::{self, FolderFile, Format as HistoryFormat, Source};
use seedbed_judge::judge::{Initial, Level, MODELS, ModelKind, Question, judge};
use seedbed_reports::timeline_page;
use seedbed_scenarios::format::names::suggest;
use seedbed_scenarios::format::{FileKind, read_regular};
use walkdir::WalkDir;

use self::text::{JudgedHistory, list_models, to_json};

/// The arguments of `judge`.
#[derive(Debug, Args)]
pub struct JudgeArgs {
    /// History files, or folders from etcd or Cobra; `-` reads stdin.
    #[arg(value_name = "HISTORY", required_unless_present = "list")]
    histories: Vec<PathBuf>,
    /// The data model: `register`, `kv`, `list-append` and so on. See --list.
    #[arg(long, value_name = "MODEL")]
    model: Option<String>,
    /// The consistency level to check. Each model has a default.
    #[arg(long, value_name = "LEVEL")]
    level: Option<String>,
    /// The format of the history files. Detected by default.
    #[arg(long, value_name = "FORMAT")]
    input: Option<HistoryFormat>,
    /// The initial value of each object, as JSON: `0`, `null`, `"x"`.
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    initial: Option<String>,
    /// The maximum number of search steps.
    #[arg(long, value_name = "N", default_value_t = Budget::default().steps)]
    budget_steps: u64,
    /// The maximum number of states that a search stores.
    #[arg(long, value_name = "N", default_value_t = Budget::default().states)]
    budget_states: u64,
    /// For `eventual-convergence`: the time from which reads must agree, in nanoseconds.
    #[arg(long, value_name = "NS", default_value_t = 0)]
    quiet_from_ns: u64,
    /// Writes a timeline of the history to this file, as a self-contained HTML page.
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// Lists the models, levels and formats.
    #[arg(long)]
    list: bool,
}

impl JudgeArgs {
    pub fn execute(&self, console: &Console) -> Result<Exit, CommandError> {
        if self.list {
            list_models(console);
            return Ok(Exit::Success);
        }
        let question = self.question()?;
        let mut judged = Vec::new();
        let mut exit = Exit::Success;
        for path in &self.histories {
            match self.judge_file(path, &question) {
                Ok(several) => judged.extend(several),
                // Continue with the other files.
                Err(error) => exit = exit.or(error.report(console)),
            }
        }
        if judged.is_empty() && exit == Exit::Success {
            let message = format!("no history of `{}` in these files", question.model.name);
            return Err(CommandError::new(Exit::NothingRan, message));
        }
        let html = self.html.as_deref();
        let drawing = judged.iter().find_map(|one| one.judgement.timeline.as_ref());
        if let (Some(path), Some(drawing)) = (html, drawing) {
            fs::write(path, timeline_page(drawing)).map_err(CommandError::disk(path))?;
        }
        let describe = |one: &JudgedHistory| one.describe(console, &question, html);
        console
            .print_result(|| to_json(&judged, &question), || judged.iter().map(describe).collect());
        if !judged.is_empty() {
            let passed = judged.iter().filter(|one| exit_of(one.verdict()) == Exit::Success);
            let noun = if judged.len() == 1 { "history" } else { "histories" };
            console.conclude(format!("{} of {} {noun} passed", passed.count(), judged.len()));
        }
        Ok(judged.iter().fold(exit, |exit, one| exit.or(exit_of(one.verdict()))))
    }

    fn question(&self) -> Result<Question, CommandError> {
        let Some(name) = &self.model else { return Err(self.missing_model()?) };
        let model = ModelKind::named(name).ok_or_else(|| {
            unknown(&format!("model `{name}`"), name, MODELS.iter().map(|model| model.name))
        })?;
        let mut question = Question::of(model);
        if let Some(name) = &self.level {
            question.level = model.level(name).ok_or_else(|| {
                let what = format!("level `{name}` of `{}`", model.name);
                unknown(&what, name, model.levels().into_iter().map(Level::name))
            })?;
        }
        if let Some(text) = &self.initial {
            question.initial = Some(initial_value(model, text)?);
        }
        question.budget = Budget { steps: self.budget_steps, states: self.budget_states };
        question.quiet_ns = self.quiet_from_ns;
        Ok(question)
    }

    /// The error for a missing `--model`. It suggests models that fit the first file. The user must
    /// choose, because the model decides which guarantee is checked.
    fn missing_model(&self) -> Result<CommandError, CommandError> {
        let path = &self.histories[0];
        let sources = self.read(path)?;
        let operations = sources.first().map(Source::operation_names).unwrap_or_default();
        let fits = |model: &&ModelKind| operations.iter().all(|name| model.knows(name));
        let reads_values = |model: &&'static ModelKind| {
            let question =
                Question { budget: Budget { steps: 0, states: 0 }, ..Question::of(model) };
            sources.first().is_some_and(|source| judge(source, &question).is_ok())
        };
        let fitting = MODELS
            .iter()
            .filter(fits)
            .filter(reads_values)
            .map(|model| format!("`{}`", model.name));
        let fitting = fitting.collect::<Vec<String>>().join(", ");
        let message = if operations.is_empty() || fitting.is_empty() {
            "--model is missing; `judge --list` shows the models".to_owned()
        } else {
            let (path, operations) = (path.display(), operations.join(", "));
            format!(
                "--model is missing: {path} has the operations {operations}, which match \
                 {fitting}"
            )
        };
        Ok(CommandError::new(Exit::CommandLine, message))
    }

    /// Checks the histories in a file. Skips those of other models.
    fn judge_file(
        &self,
        path: &Path,
        question: &Question,
    ) -> Result<Vec<JudgedHistory>, CommandError> {
        let mut sources = self.read(path)?;
        sources.retain(|source| is_of(question.model, source));
        let judged = sources.into_iter().map(|source| {
            let judgement =
                judge(&source, question).map_err(|error| CommandError::bad_file(path, error))?;
            let Source { name, format, locations, notes, .. } = source;
            Ok(JudgedHistory { path: path.to_owned(), name, format, locations, notes, judgement })
        });
        judged.collect()
    }

    fn read(&self, path: &Path) -> Result<Vec<Source>, CommandError> {
        if path.is_dir() {
            let sources = formats::read_folder(&folder_files(path)?, self.input);
            return sources.map_err(|error| CommandError::bad_file(path, error));
        }
        formats::read_bytes(&file_content(path)?, self.input).or_else(|error| {
            expect_kind(path, FileKind::History)?;
            Err(CommandError::bad_file(path, error))
        })
    }
}

/// The files that may belong to the history in a folder.
fn folder_files(folder: &Path) -> Result<Vec<FolderFile>, CommandError> {
    let mut files = Vec::new();
    for entry in WalkDir::new(folder).max_depth(2).sort_by_file_name() {
        let path = entry.map_err(|error| CommandError::bad_file(folder, error))?.into_path();
        let name = path.strip_prefix(folder).unwrap_or(&path).to_string_lossy().replace('\\', "/");
        if formats::is_part_of_history(&name) {
            files.push(FolderFile { name, bytes: file_content(&path)? });
        }
    }
    Ok(files)
}

/// Reads a file or stdin, and unpacks it if it is compressed with gzip.
fn file_content(path: &Path) -> Result<Vec<u8>, CommandError> {
    let content = if path == Path::new("-") {
        let mut bytes = Vec::new();
        io::stdin().lock().read_to_end(&mut bytes).map(|_| bytes)
    } else {
        read_regular(path)
    };
    let bytes = content.map_err(|error| {
        let is_refused = error.kind() == io::ErrorKind::InvalidInput;
        let help = if is_refused { "; use `seedbed judge - < FILE`" } else { "" };
        CommandError::bad_file(path, format!("{error}{help}"))
    })?;
    if !bytes.starts_with(&GZIP) {
        return Ok(bytes);
    }
    gunzip(&bytes, UNPACKED_MAX).map_err(|problem| CommandError::bad_file(path, problem))
}

/// The magic number of gzip files.
const GZIP: [u8; 3] = [0x1f, 0x8b, 0x08];

/// The maximum size of a decompressed history, in bytes.
const UNPACKED_MAX: u64 = 1 << 30;

/// Unpacks a gzip file with any number of members, to at most `bytes_max` bytes.
fn gunzip(bytes: &[u8], bytes_max: u64) -> Result<Vec<u8>, String> {
    let mut content = Vec::new();
    MultiGzDecoder::new(bytes)
        .take(bytes_max + 1)
        .read_to_end(&mut content)
        .map_err(|error| format!("this gzip file is damaged: {error}"))?;
    if content.len() as u64 > bytes_max {
        return Err(format!(
            "this gzip file unpacks to more than {bytes_max} bytes; \
             use `zcat FILE | seedbed judge -`"
        ));
    }
    Ok(content)
}

fn unknown<'a>(what: &str, name: &str, known: impl Iterator<Item = &'a str>) -> CommandError {
    let help = suggest(name, known).map(|help| format!("; {help}")).unwrap_or_default();
    CommandError::new(Exit::CommandLine, format!("unknown {what}{help}"))
}

fn initial_value(model: &ModelKind, text: &str) -> Result<Value, CommandError> {
    // Shells strip quotes, so treat a bare word as a string.
    let value = serde_json::from_str(text).unwrap_or_else(|_| Value::from(text));
    let expected = match model.initial {
        Initial::Value => return Ok(value),
        Initial::Number if value.as_int().is_some() => return Ok(value),
        Initial::Number => "the initial value of a counter must be a 64-bit integer".to_owned(),
        Initial::Fixed => format!("`{}` has a fixed initial state; omit --initial", model.name),
    };
    Err(CommandError::new(Exit::CommandLine, format!("--initial {text}: {expected}")))
}

/// Whether a history can belong to this model. Test case files mix several models.
fn is_of(model: &ModelKind, source: &Source) -> bool {
    match source.workload.as_deref() {
        Some("register-ops") => ["register", "cas-register", "kv"].contains(&model.name),
        Some(other) if ModelKind::named(other).is_some() => other == model.name,
        Some(_) | None => true,
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use flate2::Compression;
    use flate2::read::GzEncoder;

    use super::gunzip;

    fn gzip(text: &[u8]) -> Vec<u8> {
        let mut packed = Vec::new();
        GzEncoder::new(text, Compression::fast()).read_to_end(&mut packed).unwrap();
        packed
    }

    #[test]
    fn all_members_of_a_gzip_file_are_unpacked() {
        let two = [gzip(b"first "), gzip(b"second")].concat();
        assert_eq!(gunzip(&two, 12), Ok(b"first second".to_vec()));
    }

    #[test]
    fn a_truncated_gzip_file_is_refused() {
        let whole = gzip(b"{:process 0}");
        assert!((1..whole.len()).all(|end| gunzip(&whole[..end], 100).is_err()));
    }

    #[test]
    fn a_gzip_file_above_the_limit_is_refused() {
        assert!(gunzip(&gzip(&[0; 101]), 100).unwrap_err().contains("more than 100 bytes"));
    }
}
