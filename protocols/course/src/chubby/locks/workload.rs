//! The workload `locks`: clients lock a file and write to the guarded store, or use cached files.

use std::time::Duration;

use seedbed_common::units::{Nanos, Probability};
use seedbed_common::{Content, WorkloadKind, WorkloadPlan, client_config, options};
use seedbed_sim::{ClientConfig, ClientView, Next, Outcome, Rng, Target, Workload};

use super::{Locks, LocksOp, LocksRet};

/// One in this many changes of a file is a delete.
const DELETE_PERIOD: u64 = 5;

/// The prefix of the ephemeral files.
const MEMBER: &str = "member";

options! {
    /// The options of the workload `locks`.
    struct LockLoad {
        /// The number of clients. Client 1 uses the first host, and so on around the hosts.
        #[range("1..1000000", usual = "1..30000")]
        clients: u32 = 4,
        /// The number of locks (`lock1`, ...), and of files (`file1`, ...).
        #[range("1..1000000", usual = "1..1000")]
        names: u32 = 2,
        /// The share of turns in which a client tries a lock, stores once and releases the lock.
        #[range("0%..100%", usual = "0%..100%")]
        locking: Probability = Probability::from_ratio(1, 2),
        /// The share of the lock attempts that use shared mode.
        #[range("0%..100%", usual = "0%..100%")]
        shared: Probability = Probability::NEVER,
        /// The share of the other turns that write, swap or delete a file. The rest read one.
        #[range("0%..100%", usual = "0%..100%")]
        writes: Probability = Probability::from_ratio(1, 4),
        /// The share of turns that write, read, list, watch or delete ephemeral files (`member1`,
        /// ...). The other shares apply to the remaining turns.
        #[range("0%..100%", usual = "0%..100%")]
        membership: Probability = Probability::NEVER,
        /// The mean pause before each operation.
        #[range("1ns..1000h", usual = "10ms..1h")]
        pause: Nanos = Nanos::from_millis(100),
        /// The first operation of a client starts within this time. Defaults to twice `pause`.
        #[range("1ns..1000h", usual = "10ms..1h")]
        ramp_up: Option<Nanos> = None,
        /// The client timeout for one operation.
        #[range("1ns..1000h", usual = "50ms..2min")]
        timeout: Nanos = Nanos::from_secs(5),
        /// Whether a client tries again if its host stays silent, as a real client would. The
        /// operation may then happen twice. Otherwise a lost request costs a whole timeout.
        retries: bool = true,
    }
}

pub(super) fn locks() -> WorkloadKind<Locks> {
    let about = "clients lock a file and write to the guarded store, or use cached files";
    WorkloadKind::new("locks", about, |options: LockLoad| {
        let config = client_config(options.clients, None, options.timeout);
        let config = ClientConfig { retries: options.retries, ..config };
        Ok(WorkloadPlan::new(options.clients, config, move |_| {
            Box::new(LockClient { options: options.clone(), planned: None, operations: 0 })
        }))
    })
}

/// A client that alternates between a pause and an operation.
struct LockClient {
    options: LockLoad,
    /// The operation that follows the current pause.
    planned: Option<LocksOp>,
    /// The number of operations so far. It makes each written content unique.
    operations: u64,
}

impl Workload<Locks> for LockClient {
    fn next(
        &mut self,
        client: &ClientView<'_>,
        last: Option<(&LocksOp, &Outcome<LocksRet>)>,
        rng: &mut Rng,
    ) -> Next<LocksOp> {
        if let Some(op) = self.planned.take() {
            return Next::Invoke(op, own_host(client));
        }

        self.operations += 1;
        self.planned = Some(self.choose_operation(client, last, rng));
        let longest_pause = match self.options.ramp_up {
            Some(ramp_up) if last.is_none() => ramp_up.duration(),
            _ => 2 * self.options.pause.duration(),
        };
        Next::Wait(rng.duration(Duration::ZERO, longest_pause))
    }

    /// The repetition of a write has a new content, because each must be unique.
    fn repeat(
        &mut self,
        client: &ClientView<'_>,
        (last, _): (&LocksOp, &Outcome<LocksRet>),
        _: &mut Rng,
    ) -> Option<(LocksOp, Target)> {
        self.operations += 1;
        let mut op = last.clone();
        if let LocksOp::Write(_, content)
        | LocksOp::WriteEphemeral(_, content)
        | LocksOp::Swap(_, _, content) = &mut op
        {
            *content = self.unique_content(client);
        }
        Some((op, own_host(client)))
    }
}

/// The client's session is on one host, so all its operations go there.
fn own_host(client: &ClientView<'_>) -> Target {
    Target::Host(client.members[client.number as usize % client.members.len()])
}

impl LockClient {
    fn unique_content(&self, client: &ClientView<'_>) -> Content {
        format!("c{}-{}", client.number + 1, self.operations).into_bytes().into()
    }

    fn choose_operation(
        &self,
        client: &ClientView<'_>,
        last: Option<(&LocksOp, &Outcome<LocksRet>)>,
        rng: &mut Rng,
    ) -> LocksOp {
        let name_number = 1 + rng.below(self.options.names.into());
        let Some((last_op, outcome)) = last else { return LocksOp::KeepAlive };
        if let Some(op) = next_use_of_lock(last_op, outcome) {
            return op;
        }

        if self.options.membership != Probability::NEVER && rng.chance(self.options.membership) {
            let file = format!("{MEMBER}{name_number}");
            return match rng.below(8) {
                0 => LocksOp::Watch(MEMBER.to_owned()),
                1 => LocksOp::List(MEMBER.to_owned()),
                2 => LocksOp::Delete(file),
                // The lock of an ephemeral file must outlast its content.
                3 => LocksOp::Acquire(file),
                4 | 5 => LocksOp::Read(file),
                _ => LocksOp::WriteEphemeral(file, self.unique_content(client)),
            };
        }
        if rng.chance(self.options.locking) {
            let lock = format!("lock{name_number}");
            let is_shared = rng.chance(self.options.shared);
            return if is_shared { LocksOp::AcquireShared(lock) } else { LocksOp::Acquire(lock) };
        }
        let file = format!("file{name_number}");
        if !rng.chance(self.options.writes) {
            return LocksOp::Read(file);
        }

        let content = self.unique_content(client);
        // A swap needs the expected content, so it follows a read.
        if let (LocksOp::Read(file), Outcome::Ok(LocksRet::Content(old))) = (last_op, outcome) {
            LocksOp::Swap(file.clone(), old.clone(), content)
        } else if self.operations.is_multiple_of(DELETE_PERIOD) {
            LocksOp::Delete(file)
        } else {
            LocksOp::Write(file, content)
        }
    }
}

/// The next operation of a client that holds a lock. An exclusive holder stores once before it
/// releases the lock.
fn next_use_of_lock(last_op: &LocksOp, outcome: &Outcome<LocksRet>) -> Option<LocksOp> {
    match (last_op, outcome) {
        (LocksOp::Acquire(lock), Outcome::Ok(LocksRet::Token(token))) => {
            Some(LocksOp::Store(lock.clone(), *token))
        }
        (LocksOp::AcquireShared(lock), Outcome::Ok(LocksRet::Token(token)))
        | (LocksOp::Store(lock, token), _) => Some(LocksOp::Release(lock.clone(), *token)),
        _ => None,
    }
}
