//! Timestamps as files write them, and their conversion to the nanoseconds of the checkers.
//!
//! | the timestamps of a history | their unit |
//! |---|---|
//! | only whole numbers | nanoseconds, as in Jepsen |
//! | some with a fraction | seconds; ms, µs or ns if seconds would be after the year 2262 |
//! | ISO 8601, with or without a zone | the time since the earliest one |
//!
//! The unit only matters for the times that are printed, and for `--quiet-from`. Timestamps keep
//! their order down to the 18th decimal place.

use jiff::fmt::temporal::Pieces;
use jiff::tz::Offset;
use seedbed_checkers::history::HistoryError;
use serde_json::value::RawValue;

use super::numbers::{Decimal, ONE};

/// One nanosecond, as a part of the [`Decimal::scaled`] form of a second.
const NANOSECOND: i128 = ONE / 1_000_000_000;

/// The time of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Timestamp {
    /// The [`Decimal::scaled`] form of the number, or of a date's seconds since 1970.
    scaled: i128,
    clock: Clock,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Clock {
    Nanoseconds,
    /// A number that probably has a larger unit.
    Coarse,
    Zoned,
    Local,
}

impl Clock {
    /// Timestamps are comparable if they have the same description.
    fn description(self) -> &'static str {
        match self {
            Clock::Nanoseconds | Clock::Coarse => "a number",
            Clock::Zoned => "a date with a zone",
            Clock::Local => "a date without a zone",
        }
    }
}

impl Timestamp {
    /// A time in nanoseconds.
    pub fn from_ns(time_ns: u64) -> Timestamp {
        Timestamp { scaled: i128::from(time_ns) * ONE, clock: Clock::Nanoseconds }
    }

    /// Reads the number or date under `key`.
    pub(super) fn parse(key: &str, text: &str) -> Result<Timestamp, HistoryError> {
        let Some(Decimal { scaled, is_whole }) = Decimal::parse(text) else {
            return Timestamp::parse_date(text).ok_or_else(|| Timestamp::unreadable(key));
        };
        let is_in_ns = key == "time_ns" || (is_whole && ["time", "start", "end"].contains(&key));
        Ok(Timestamp { scaled, clock: if is_in_ns { Clock::Nanoseconds } else { Clock::Coarse } })
    }

    /// Reads a JSON number or string. Returns `None` for null.
    pub(super) fn of_json(key: &str, json: &RawValue) -> Result<Option<Timestamp>, HistoryError> {
        let json = json.get();
        if json == "null" {
            return Ok(None);
        }
        let string = json.starts_with('"').then(|| serde_json::from_str::<String>(json).ok());
        Timestamp::parse(key, string.flatten().as_deref().unwrap_or(json)).map(Some)
    }

    fn parse_date(text: &str) -> Option<Timestamp> {
        let pieces = Pieces::parse(text).ok()?;
        let (offset, clock) = match pieces.to_numeric_offset() {
            Some(offset) => (offset, Clock::Zoned),
            // The name of a zone would need a database of time zones.
            None if pieces.time_zone_annotation().is_some() => return None,
            None => (Offset::UTC, Clock::Local),
        };
        let civil = pieces.date().to_datetime(pieces.time().unwrap_or_default());
        let scaled = offset.to_timestamp(civil).ok()?.as_nanosecond() * NANOSECOND;
        Some(Timestamp { scaled, clock })
    }

    pub(super) fn unreadable(key: &str) -> HistoryError {
        HistoryError::new(format!(
            "`{key}` must be a number such as 1700000000.5, or an ISO 8601 time such as \
             \"2026-01-31T12:00:00.5Z\""
        ))
    }
}

/// The timestamps of one history, in nanoseconds.
pub(super) struct Times {
    /// The time of each timestamp, in the order in which they were given.
    pub nanoseconds: Vec<u64>,
    /// Whether the file's unit is larger than a nanosecond.
    pub is_coarse: bool,
    /// Tells the user where time 0 is, if it is not the file's own 0.
    pub note: Option<String>,
}

impl Times {
    /// Converts timestamps, each with its line. Different timestamps get different times.
    pub fn of(stamps: &[(Timestamp, usize)]) -> Result<Times, HistoryError> {
        let by_time = |(stamp, _): &&(Timestamp, usize)| stamp.scaled;
        let (Some(&(earliest, earliest_line)), Some(&(latest, latest_line))) =
            (stamps.iter().min_by_key(by_time), stamps.iter().max_by_key(by_time))
        else {
            return Ok(Times { nanoseconds: Vec::new(), is_coarse: false, note: None });
        };
        expect_one_clock(stamps)?;
        let is_date = matches!(earliest.clock, Clock::Zoned | Clock::Local);
        let is_coarse = stamps.iter().any(|(stamp, _)| stamp.clock != Clock::Nanoseconds);
        let origin = if is_date { earliest.scaled } else { earliest.scaled.min(0) };
        let span = latest.scaled - origin;
        let mut nanosecond = if is_coarse { NANOSECOND } else { ONE };
        while !is_date && nanosecond < ONE && span / nanosecond > i128::from(i64::MAX) {
            nanosecond *= 1000;
        }
        if span / nanosecond > i128::from(u64::MAX) {
            let problem = format!("this time is centuries after that on line {earliest_line}");
            return Err(HistoryError::new(problem).on_line(latest_line));
        }

        let mut ascending: Vec<usize> = (0..stamps.len()).collect();
        ascending.sort_by_key(|index| stamps[*index].0.scaled);
        let mut nanoseconds = vec![0; stamps.len()];
        let mut previous: Option<(i128, u64)> = None;
        for index in ascending {
            let scaled = stamps[index].0.scaled;
            let rounded = u64::try_from((scaled - origin) / nanosecond).expect("within the span");
            nanoseconds[index] = match previous {
                Some((earlier, time_ns)) if earlier == scaled => time_ns,
                Some((_, time_ns)) => rounded.max(time_ns.saturating_add(1)),
                None => rounded,
            };
            previous = Some((scaled, nanoseconds[index]));
        }
        let note = (origin != 0)
            .then(|| format!("times count from the earliest one, on line {earliest_line}"));
        Ok(Times { nanoseconds, is_coarse, note })
    }
}

fn expect_one_clock(stamps: &[(Timestamp, usize)]) -> Result<(), HistoryError> {
    for [(before, line_before), (stamp, line)] in stamps.array_windows() {
        let (expected, found) = (before.clock.description(), stamp.clock.description());
        if found != expected {
            let problem = format!(
                "this time is {found}, but that on line {line_before} is {expected}; write all \
                 times in one way"
            );
            return Err(HistoryError::new(problem).on_line(*line));
        }
    }
    Ok(())
}
