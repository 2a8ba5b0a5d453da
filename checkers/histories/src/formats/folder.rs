//! Histories that are a folder of files, and the places of operations in them.

use seedbed_checkers::history::HistoryError;
use seedbed_text::decode;

use super::untyped::Event;
use super::{Format, Source, etcd, read_bytes, sessions, text_error};

/// Files that hold a whole history, the best one first.
const WHOLE_HISTORIES: [&str; 3] = ["history.bincode", "history.edn", "history.txt"];

/// A file in the folder of a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FolderFile {
    /// The path below the folder, with `/` between its parts.
    pub name: String,
    /// The content.
    pub bytes: Vec<u8>,
}

/// The meaning of the line numbers that a history's operations have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Locations {
    /// They are the lines of one text file.
    Lines,
    /// They count the transactions of a binary file.
    Transactions,
    /// They count through several files, as if these were one. Each entry has a file's name, and
    /// the number of lines or transactions before it.
    Files(Vec<(String, usize)>),
}

impl Locations {
    /// The place of an operation, such as `lines 3, 9` or `client-2/operations.json:12`.
    pub fn describe(&self, (begin, end): (usize, Option<usize>)) -> String {
        match (self, end) {
            (Locations::Lines, Some(end)) if end != begin => format!("lines {begin}, {end}"),
            (Locations::Lines, _) => format!("line {begin}"),
            (Locations::Transactions, _) => format!("transaction {begin}"),
            (Locations::Files(files), _) => {
                let file = files.iter().rfind(|(_, before)| *before < begin);
                file.map(|(name, before)| format!("{name}:{}", begin - before)).unwrap_or_default()
            }
        }
    }
}

/// Whether [`read_folder`] may need the file with this path below the folder.
pub fn is_part_of_history(name: &str) -> bool {
    WHOLE_HISTORIES.contains(&name) || is_etcd_client(name) || is_cobra_log(name)
}

fn is_etcd_client(name: &str) -> bool {
    name.starts_with("client-") && name.ends_with("/operations.json")
}

fn is_cobra_log(name: &str) -> bool {
    name.ends_with(".log") && !name.contains('/')
}

/// Reads the history in a folder: a report of etcd, the logs of Cobra, or a file `history.*`.
///
/// # Errors
/// If the folder has none of these, or a file is malformed.
pub fn read_folder(
    files: &[FolderFile],
    format: Option<Format>,
) -> Result<Vec<Source>, HistoryError> {
    let named = |name: &&str| files.iter().find(|file| file.name == *name);
    if let Some(file) = WHOLE_HISTORIES.iter().find_map(named) {
        return read_bytes(&file.bytes, format).map_err(|error| in_file(file, &error));
    }
    let clients: Vec<&FolderFile> =
        files.iter().filter(|file| is_etcd_client(&file.name)).collect();
    if !clients.is_empty() {
        return Ok(vec![read_etcd_report(&clients)?]);
    }
    let logs: Vec<&FolderFile> = files.iter().filter(|file| is_cobra_log(&file.name)).collect();
    if logs.iter().any(|log| log.bytes.starts_with(b"S")) {
        return Ok(vec![sessions::read_cobra(&logs)?]);
    }
    Err(HistoryError::new(format!(
        "this folder has no history: expected client-N/operations.json (etcd), binary .log files \
         (Cobra), or one of {}",
        WHOLE_HISTORIES.join(", ")
    )))
}

fn read_etcd_report(clients: &[&FolderFile]) -> Result<Source, HistoryError> {
    let mut events: Vec<Event> = Vec::new();
    let mut files = Vec::new();
    let mut lines_before = 0;
    for file in clients {
        let text = decode(&file.bytes).map_err(|error| in_file(file, &text_error(&error)))?;
        for mut event in etcd::events(&text).map_err(|error| in_file(file, &error))? {
            event.place.line += lines_before;
            events.push(event);
        }
        files.push((file.name.clone(), lines_before));
        lines_before += text.lines().count();
    }
    let locations = Locations::Files(files);
    match etcd::source(events) {
        Ok(source) => Ok(Source { locations, ..source }),
        Err(error) => {
            let place = locations.describe((error.line().unwrap_or_default(), None));
            Err(HistoryError::new(format!("{place}: {}", error.problem())))
        }
    }
}

pub(super) fn in_file(file: &FolderFile, error: &HistoryError) -> HistoryError {
    HistoryError::new(format!("{}: {error}", file.name))
}
