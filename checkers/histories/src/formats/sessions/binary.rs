//! The binary formats with sessions. Both have only integers of fixed width.

use seedbed_checkers::history::{HistoryError, Kind};

use super::{RegisterStep, SessionTransaction, number, source, source_from_zero};
use crate::formats::folder::in_file;
use crate::formats::{FolderFile, Format, Locations, Source};

/// Cobra names one of these as the writer of a key's initial state.
const INITIAL_WRITERS: [u64; 2] = [0xbebe_ebee, 0xdead_beef];

struct ByteReader<'a> {
    bytes: &'a [u8],
    offset: usize,
}

impl<'a> ByteReader<'a> {
    fn error(&self, problem: &str) -> HistoryError {
        HistoryError::new(format!("byte {}: {problem}", self.offset))
    }

    fn is_at_end(&self) -> bool {
        self.offset == self.bytes.len()
    }

    fn take(&mut self, count: u64) -> Result<&'a [u8], HistoryError> {
        let rest = &self.bytes[self.offset..];
        let taken = usize::try_from(count).ok().and_then(|count| rest.get(..count));
        let taken = taken.ok_or_else(|| self.error("the file ends in the middle of a record"))?;
        self.offset += taken.len();
        Ok(taken)
    }

    fn byte(&mut self) -> Result<u8, HistoryError> {
        Ok(self.take(1)?[0])
    }

    fn flag(&mut self) -> Result<bool, HistoryError> {
        match self.byte()? {
            0 => Ok(false),
            1 => Ok(true),
            other => Err(self.error(&format!("expected 0 or 1, found {other}"))),
        }
    }

    fn little_endian(&mut self) -> Result<u64, HistoryError> {
        Ok(u64::from_le_bytes(self.take(8)?.try_into().expect("8 bytes")))
    }

    fn big_endian(&mut self) -> Result<u64, HistoryError> {
        Ok(self.little_endian()?.swap_bytes())
    }
}

/// Skips five parameters of the generator, a description, and the times of the start and the end.
/// Returns the time of the end.
fn skip_bincode_header<'a>(reader: &mut ByteReader<'a>) -> Result<&'a [u8], HistoryError> {
    reader.take(5 * 8)?;
    let mut text = &[][..];
    for _ in 0..3 {
        let length = reader.little_endian()?;
        text = reader.take(length)?;
    }
    Ok(text)
}

pub(in crate::formats) fn has_bincode_header(bytes: &[u8]) -> bool {
    let end_time = skip_bincode_header(&mut ByteReader { bytes, offset: 0 });
    end_time.is_ok_and(|text| text.first().is_some_and(u8::is_ascii_digit))
}

/// Reads dbcop's `history.bincode`: nested lists of sessions, transactions and steps, each after
/// its length.
pub(in crate::formats) fn read_dbcop_bincode(bytes: &[u8]) -> Result<Source, HistoryError> {
    let reader = &mut ByteReader { bytes, offset: 0 };
    skip_bincode_header(reader)?;
    let mut transactions = Vec::new();
    let mut line = 0;
    for (session, _) in (1..).zip(0..reader.little_endian()?) {
        for _ in 0..reader.little_endian()? {
            line += 1;
            let mut steps = Vec::new();
            for _ in 0..reader.little_endian()? {
                let is_write = reader.flag()?;
                let key = number(reader.little_endian()?);
                let value = Some(reader.little_endian()?);
                let step = RegisterStep { is_write, key, value };
                let has_succeeded = reader.flag()?;
                if has_succeeded {
                    steps.push(step);
                } else if is_write {
                    // A read of this value is an aborted read.
                    let (outcome, steps) = (Kind::Fail, vec![step]);
                    transactions.push(SessionTransaction { session, line, outcome, steps });
                }
            }
            let outcome = if reader.flag()? { Kind::Ok } else { Kind::Fail };
            transactions.push(SessionTransaction { session, line, outcome, steps });
        }
    }
    if !reader.is_at_end() {
        return Err(reader.error("unexpected data after the last session"));
    }
    let source = source_from_zero(Format::DbcopBincode, transactions)?;
    Ok(Source { locations: Locations::Transactions, ..source })
}

/// Reads Cobra's logs, one for each session.
pub(in crate::formats) fn read_cobra(logs: &[&FolderFile]) -> Result<Source, HistoryError> {
    let mut transactions: Vec<SessionTransaction> = Vec::new();
    let mut files = Vec::new();
    for (session, log) in (1..).zip(logs) {
        files.push((log.name.clone(), transactions.len()));
        let reader = &mut ByteReader { bytes: &log.bytes, offset: 0 };
        while !reader.is_at_end() {
            let line = transactions.len() + 1;
            let transaction = cobra_transaction(reader, session, line);
            transactions.push(transaction.map_err(|error| in_file(log, &error))?);
        }
    }
    Ok(Source { locations: Locations::Files(files), ..source(Format::Cobra, transactions)? })
}

/// Reads the records from `S` (start) to `C` (commit) or `A` (abort). The outcome is unknown if the
/// log ends first. Values may repeat, so the unique id of each write stands for its value.
fn cobra_transaction(
    reader: &mut ByteReader<'_>,
    session: u32,
    line: usize,
) -> Result<SessionTransaction, HistoryError> {
    if reader.byte()? != b'S' {
        return Err(reader.error("expected `S`, the start of a transaction"));
    }
    let _transaction_id = reader.big_endian()?;
    let mut steps = Vec::new();
    let mut outcome = Kind::Info;
    while outcome == Kind::Info && !reader.is_at_end() {
        match reader.byte()? {
            tag @ (b'C' | b'A') => {
                let _transaction_id = reader.big_endian()?;
                outcome = if tag == b'C' { Kind::Ok } else { Kind::Fail };
            }
            tag @ (b'W' | b'R') => {
                let is_write = tag == b'W';
                let is_initial = !is_write && INITIAL_WRITERS.contains(&reader.big_endian()?);
                let write_id = reader.big_endian()?;
                let key = number(reader.big_endian()?);
                let _value_hash = reader.big_endian()?;
                let value = if is_initial { None } else { Some(write_id) };
                steps.push(RegisterStep { is_write, key, value });
            }
            _ => return Err(reader.error("expected one of the records `R`, `W`, `C` and `A`")),
        }
    }
    Ok(SessionTransaction { session, line, outcome, steps })
}
