//! Mutual exclusion: no two owners hold a lock at the same time.
//!
//! An owner definitely holds the lock from the completion of a successful acquire until it invokes
//! a release. These are violations:
//!
//! - Two owners definitely hold the lock at the same time.
//! - An owner that definitely holds the lock acquires it again.
//! - A release succeeds, although no acquire of its owner can have taken effect.
//!
//! Unknown outcomes never cause a violation. A pending acquire does not start a hold. A pending
//! release ends the current hold. The release can also take effect late, so the owner's later holds
//! may be uncertain.
//!
//! An owner that never releases holds the lock for ever, unless [`CrashedHolders`] says otherwise.
//!
//! The scan does not check refusals. The linearizability checker does.

use serde::{Deserialize, Serialize};

use crate::history::{History, Operation, OperationId, Outcome};
use crate::models::{LockOp, LockRet};

use super::{Quantiles, Scan, VerdictBuilder, ended_ns};

/// The treatment of a lock that its holder never releases.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CrashedHolders {
    /// The lock stays held forever.
    #[default]
    KeepIt,
    /// The service may revoke the lock at any time, for example when a lease expires.
    MayLoseIt,
}

/// The statistics of [`mutual_exclusion`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockReport {
    /// Acquires that were acknowledged.
    pub acquired: u64,
    /// Acquires that were refused.
    pub refused: u64,
    /// Acquires and releases with an unknown outcome.
    pub unknown: u64,
    /// Holds without a release.
    pub unreleased: u64,
    /// Holds that begin while another owner holds the lock.
    pub overlaps: u64,
    /// Acquires by owners that held the lock.
    pub repeated: u64,
    /// Releases by owners that did not hold the lock.
    pub stray: u64,
    /// The durations for which the lock was definitely held. Excludes holds without a release.
    pub held: Quantiles,
}

/// An interval in which an owner definitely holds the lock.
#[derive(Clone, Copy, Debug)]
struct Hold {
    from_ns: u64,
    /// `u64::MAX` if the lock is never released.
    until_ns: u64,
    owner: u32,
    acquire: OperationId,
    release: Option<OperationId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LockEventKind {
    /// An acquire is invoked. From now on, a release can succeed.
    Acquiring,
    Acquired,
    /// A release is invoked. From now on, the lock may be free.
    Releasing,
    Released,
}

#[derive(Clone, Copy, Debug)]
struct LockEvent {
    owner: u32,
    time_ns: u64,
    id: OperationId,
    kind: LockEventKind,
}

type LockHistory = History<LockOp, LockRet>;

/// Checks that a lock is held by one owner at a time.
pub fn mutual_exclusion(history: &LockHistory, crashed: CrashedHolders) -> Scan<LockReport> {
    let mut report = LockReport::default();
    let mut findings = VerdictBuilder::new(history);
    let mut events: Vec<LockEvent> = Vec::new();
    for (id, operation) in history.iter() {
        add_events(id, operation, &mut events, &mut report);
    }
    events.sort_by_key(|event| (event.owner, event.time_ns));
    let mut holds: Vec<Hold> = Vec::new();
    for own in events.chunk_by(|one, other| one.owner == other.owner) {
        holds_of(own, crashed, &mut holds, (&mut report, &mut findings));
    }
    holds.sort_by_key(|hold| (hold.from_ns, hold.until_ns, hold.acquire));
    // The hold with the latest end so far, and the latest-ending hold of any other owner.
    let mut longest: [Option<Hold>; 2] = [None, None];
    for &hold in &holds {
        let other = longest.iter().flatten().find(|other| other.owner != hold.owner);
        if let Some(other) = other.filter(|other| hold.from_ns < other.until_ns) {
            report.overlaps += 1;
            let ids = [Some(other.acquire), Some(hold.acquire), other.release];
            findings.fail("one-holder", ids.into_iter().flatten(), || {
                let (first, second) = (other.owner, hold.owner);
                format!("owner {second} acquired the lock while owner {first} held it")
            });
        }
        longest = match longest {
            [Some(first), second] if first.owner == hold.owner => {
                [Some(longer(first, hold)), second]
            }
            [Some(first), _] if hold.until_ns > first.until_ns => [Some(hold), Some(first)],
            [Some(first), Some(second)] => [Some(first), Some(longer(second, hold))],
            [Some(first), None] => [Some(first), Some(hold)],
            [None, _] => [Some(hold), None],
        };
    }
    let ended = holds.iter().filter(|hold| hold.release.is_some());
    report.held = Quantiles::of(ended.map(|hold| hold.until_ns - hold.from_ns).collect());
    Scan { verdict: findings.verdict, report }
}

fn longer(one: Hold, other: Hold) -> Hold {
    if other.until_ns > one.until_ns { other } else { one }
}

fn add_events(
    id: OperationId,
    operation: &Operation<LockOp, LockRet>,
    events: &mut Vec<LockEvent>,
    report: &mut LockReport,
) {
    let (LockOp::Acquire(owner) | LockOp::Release(owner)) = operation.op;
    let mut add = |time_ns, kind| events.push(LockEvent { owner, time_ns, id, kind });
    match (operation.op, &operation.outcome) {
        (LockOp::Acquire(_), Outcome::Ok(LockRet::Done)) => {
            report.acquired += 1;
            add(operation.invoked_ns, LockEventKind::Acquiring);
            add(ended_ns(operation), LockEventKind::Acquired);
        }
        (LockOp::Release(_), Outcome::Ok(LockRet::Done)) => {
            add(operation.invoked_ns, LockEventKind::Releasing);
            add(ended_ns(operation), LockEventKind::Released);
        }
        (LockOp::Acquire(_), Outcome::Info) => {
            report.unknown += 1;
            add(operation.invoked_ns, LockEventKind::Acquiring);
        }
        (LockOp::Release(_), Outcome::Info) => {
            report.unknown += 1;
            add(operation.invoked_ns, LockEventKind::Releasing);
        }
        (LockOp::Acquire(_), Outcome::Ok(LockRet::Refused)) => report.refused += 1,
        (LockOp::Release(_), Outcome::Ok(LockRet::Refused)) | (_, Outcome::Fail) => {}
    }
}

/// Finds the holds of one owner.
///
/// An owner's acquires and releases take effect alternately. Subtract its invoked releases from its
/// acknowledged acquires. A result of 1 means that it holds the lock, and 2 is a violation.
fn holds_of(
    events: &[LockEvent],
    crashed: CrashedHolders,
    holds: &mut Vec<Hold>,
    (report, findings): (&mut LockReport, &mut VerdictBuilder<'_>),
) {
    let owner = events[0].owner;
    let mut counts = LockCounts::default();
    let mut held: Option<(u64, OperationId)> = None;
    // Intervals are closed, so events at the same instant are unordered.
    for instant in events.chunk_by(|one, other| one.time_ns == other.time_ns) {
        let now_ns = instant[0].time_ns;
        for event in instant {
            counts.add(event.kind);
        }
        let last = |kind| instant.iter().rfind(|event| event.kind == kind).map(|event| event.id);
        let acquire = last(LockEventKind::Acquired);
        if let (2.., Some(id)) = (counts.ahead(), acquire) {
            report.repeated += 1;
            let first = held.map(|(_, first)| first);
            findings.fail("not-twice", first.into_iter().chain([id]), || {
                format!("owner {owner} acquired the lock while already holding it")
            });
        }
        if let (true, Some(id)) =
            (counts.released > counts.acquiring, last(LockEventKind::Released))
        {
            report.stray += 1;
            findings.fail("own-release", [id], || {
                format!("owner {owner} released the lock without acquiring it")
            });
        }
        if let (Some((from_ns, acquire)), Some(release)) = (held, last(LockEventKind::Releasing)) {
            let (until_ns, release) = (now_ns, Some(release));
            holds.push(Hold { from_ns, until_ns, owner, acquire, release });
            held = None;
        }
        if let (1.., None, Some(acquire)) = (counts.ahead(), held, acquire) {
            held = Some((now_ns, acquire));
        }
    }
    if let Some((from_ns, acquire)) = held {
        report.unreleased += 1;
        match crashed {
            CrashedHolders::KeepIt => {
                holds.push(Hold { from_ns, until_ns: u64::MAX, owner, acquire, release: None });
            }
            CrashedHolders::MayLoseIt => {}
        }
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct LockCounts {
    acquiring: u32,
    acquired: u32,
    releasing: u32,
    released: u32,
}

impl LockCounts {
    fn add(&mut self, kind: LockEventKind) {
        *match kind {
            LockEventKind::Acquiring => &mut self.acquiring,
            LockEventKind::Acquired => &mut self.acquired,
            LockEventKind::Releasing => &mut self.releasing,
            LockEventKind::Released => &mut self.released,
        } += 1;
    }

    /// Acknowledged acquires minus invoked releases.
    fn ahead(self) -> i64 {
        i64::from(self.acquired) - i64::from(self.releasing)
    }
}
