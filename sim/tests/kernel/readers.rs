//! Of many clients, only some send the final operations of the service.

use seedbed_sim::control::Value;
use seedbed_sim::{ClientConfig, ClientView, HistoryEvent, Next, Outcome, Rng, Target, Workload};

use crate::kernel::puppet::{Event, N1, N2, Once, World, at, ms, puppets};

const SLOW_WRITE: u64 = 1;
const READ: u64 = 2;
const OWN_READ: u64 = 3;

/// Sends its one operation, if it has one, and later one final operation of its own.
struct Writer(Option<u64>);

impl Workload<Once> for Writer {
    fn next(
        &mut self,
        _: &ClientView<'_>,
        _: Option<(&u64, &Outcome<u64>)>,
        _: &mut Rng,
    ) -> Next<u64> {
        self.0.take().map_or(Next::Done, |op| Next::Invoke(op, Target::Host(N2)))
    }

    fn next_final(&mut self, _: &ClientView<'_>, last: Option<&u64>) -> Option<(u64, Target)> {
        last.is_none().then_some((OWN_READ, Target::Host(N1)))
    }
}

#[test]
fn the_reader_waits_for_all_writes_and_every_client_waits_for_convergence() {
    let (mut settings, params) = puppets::<Once>(2, |_, ctx, event| {
        if let Event::Asked { id, op } = event {
            if op == SLOW_WRITE {
                ctx.busy(ms(500));
            }
            ctx.reply(id, op);
        }
    });
    settings.clients = 3;
    let mut world = World::of((settings, params));
    for op in [None, None, Some(SLOW_WRITE)] {
        let config = ClientConfig { timeout: ms(900), ..ClientConfig::default() };
        world.sim.add_client(Box::new(Writer(op)), config, at(10));
    }
    let finals = |_| vec![(Value::new(READ), Target::Host(N1))];
    world.stop_at(100).clients_mut().finish(Vec::new(), ms(200), 1, &finals);
    world.until(2_000);
    assert!(world.sim.clients().have_finished());

    let starts_of = |wanted: u64| {
        let mut history = world.sim.history();
        history.retain(
            |record| matches!(record.event, HistoryEvent::Invoke { op, .. } if op == wanted),
        );
        Vec::from_iter(history.iter().map(|record| record.time))
    };
    let (reads, own_reads) = (starts_of(READ), starts_of(OWN_READ));
    assert!(reads.len() == 1 && reads[0] > at(510), "{reads:?}");
    assert!(own_reads.len() == 3 && own_reads[0] == at(300), "{own_reads:?}");
}
