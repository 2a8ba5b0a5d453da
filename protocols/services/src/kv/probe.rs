//! The workload `write-then-read`: how long does a write take to become visible?

use seedbed_common::units::Nanos;
use seedbed_common::{WorkloadKind, WorkloadPlan, client_config, options};
use seedbed_sim::{ClientView, Next, Outcome, Rng, Target, Workload};

use super::{Kv, KvOp, KvRet};

options! {
    /// The options of the workload `write-then-read`.
    struct ProbeOptions {
        /// The number of clients. Each has a key of its own.
        #[range("1..1000000", usual = "1..1000")]
        clients: u32 = 1,
        /// The time from the acknowledgement of a write to the read.
        #[range("0s..1000h", usual = "0s..10s")]
        gap: Nanos = Nanos::ZERO,
        /// The time from a read to the next write.
        #[range("1ns..1000h", usual = "1ms..10s")]
        pause: Nanos = Nanos::from_millis(100),
        /// The client timeout for one operation.
        #[range("1ns..1000h", usual = "50ms..10min")]
        timeout: Nanos = Nanos::from_secs(2),
    }
}

pub(super) fn workload() -> WorkloadKind<Kv> {
    let about = "each client writes through the first host, waits, and reads through the second";
    WorkloadKind::new("write-then-read", about, |options: ProbeOptions| {
        let mut config = client_config(options.clients, None, options.timeout);
        config.attempt_timeout = config.timeout;
        Ok(WorkloadPlan::new(options.clients, config, move |_| {
            Box::new(Probe { options: options.clone(), step: 0 })
        }))
    })
}

struct Probe {
    options: ProbeOptions,
    step: u64,
}

impl Workload<Kv> for Probe {
    fn next(
        &mut self,
        client: &ClientView<'_>,
        _: Option<(&KvOp, &Outcome<KvRet>)>,
        _: &mut Rng,
    ) -> Next<KvOp> {
        let key = || format!("probe{}", client.number + 1).into();
        let host = |index: usize| Target::Host(client.members[index % client.members.len()]);
        self.step += 1;
        match self.step % 4 {
            1 => Next::Wait(self.options.pause.duration()),
            2 => Next::Invoke(KvOp::Put(key(), (self.step / 4).to_string().into()), host(0)),
            3 => Next::Wait(self.options.gap.duration()),
            _ => Next::Invoke(KvOp::Get(key()), host(1)),
        }
    }
}
