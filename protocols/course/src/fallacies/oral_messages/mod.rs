//! Byzantine agreement by oral messages, OM(m) (Lamport, Shostak and Pease 1982, section 3).
//!
//! The first host is the commander, and sends a random order: attack or retreat. The lieutenants
//! relay what they hear for m rounds, and then decide by recursive majority. A traitor sends a
//! random order in each message. More than 3m generals tolerate m traitors.
//!
//! The paper's algorithm is recursive: in OM(m), each lieutenant acts as the commander of an
//! OM(m - 1) among the remaining lieutenants. Here the *path* of an order identifies the instance.
//! It lists the commanders from the outermost instance to the innermost.

mod checks;

use crate::fallacies::prelude::*;

options! {
    /// The options of `oral-messages`.
    pub struct GeneralParams {
        /// The number m of rounds in which lieutenants relay orders.
        #[range("0..4", usual = "0..3")]
        pub relays: u32 = 1,
        /// The longest time that a message may take. A missing order counts as retreat.
        #[range("1ns..1000h", usual = "1ms..1min")]
        pub round: Nanos = Nanos::from_millis(100),
        /// Whether this host is a traitor. Set it for single hosts, in `hosts`.
        pub traitor: bool = false,
    }
}

/// An order, as its sender reports it.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub struct Order {
    /// The generals that it passed before the sender, starting with the commander.
    path: Vec<NodeId>,
    /// True for attack, false for retreat.
    attack: bool,
}

impl fmt::Display for Order {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(action(self.attack))?;
        if !self.path.is_empty() {
            write!(f, ", heard via {}", words::bracketed(&self.path))?;
        }
        Ok(())
    }
}

fn action(attack: bool) -> &'static str {
    if attack { "attack" } else { "retreat" }
}

/// The commander or a lieutenant.
#[derive(Debug, Default, Serialize)]
pub struct General {
    #[serde(skip)]
    params: GeneralParams,
    /// The received orders. Each path ends with the sender.
    heard: Vec<Order>,
    /// Whether to attack. The commander decides when it boots.
    decision: Option<bool>,
}

impl Node for General {
    type Service = ();
    type Message = Order;
    type Timer = ();
    type Params = GeneralParams;

    fn boot(ctx: &mut Context<'_, Self>, params: &GeneralParams) -> Self {
        let mut node = General { params: params.clone(), ..General::default() };
        if ctx.me() == commander(ctx) {
            // Step 1: the commander sends its order to every lieutenant.
            let attack = flip_coin(ctx);
            node.decide(ctx, attack);
            node.send_order(ctx, &[], attack);
        } else {
            // Assumption A3: the absence of a message can be detected. Every order has arrived
            // after one round for the commander and m for the lieutenants.
            ctx.set_timer((), params.round.duration() * (params.relays + 1));
        }
        node
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, mut order: Order) {
        // Assumption A2: the receiver knows the sender. A traitor can lie about what it has heard,
        // but cannot speak for another general.
        order.path.push(from);
        // Each instance of the algorithm has one order. A second one changes nothing.
        if self.heard.iter().any(|known| known.path == order.path) {
            return;
        }
        // Step 2: the lieutenant passes the order on, as the commander of a smaller instance.
        if self.is_relayed(&order.path) {
            self.send_order(ctx, &order.path, order.attack);
        }
        self.heard.push(order);
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, (): ()) {
        let attack = self.majority(ctx, &[commander(ctx)]);
        self.decide(ctx, attack);
    }

    fn describe_timer((): ()) -> String {
        "end of the last round".to_owned()
    }
}

impl General {
    /// Whether the lieutenants relay the order with this path. In OM(0), they do not.
    fn is_relayed(&self, path: &[NodeId]) -> bool {
        path.len() <= self.params.relays as usize
    }

    /// Sends an order to the generals that it has not passed yet.
    fn send_order(&self, ctx: &mut Context<'_, Self>, path: &[NodeId], attack: bool) {
        let lieutenants: Vec<NodeId> = ctx.peers().filter(|peer| !path.contains(peer)).collect();
        for lieutenant in lieutenants {
            // A traitor may tell each general something else.
            let attack = if self.params.traitor { flip_coin(ctx) } else { attack };
            ctx.send(lieutenant, Order { path: path.to_vec(), attack });
        }
    }

    /// Step 3: whether the instance with this path results in an attack.
    fn majority(&self, ctx: &Context<'_, Self>, path: &[NodeId]) -> bool {
        // The first vote is the order that this general received itself. The default is to retreat.
        let received = self.heard.iter().any(|order| order.path == path && order.attack);
        let mut votes = vec![received];
        // The other votes are the orders that the other lieutenants received. They may lie too, so
        // each vote is the result of a smaller instance.
        if self.is_relayed(path) {
            for other in ctx.peers().filter(|other| !path.contains(other)) {
                votes.push(self.majority(ctx, &[path, &[other]].concat()));
            }
        }
        // Without a majority, the general retreats.
        let attack_votes = votes.iter().filter(|attack| **attack).count();
        2 * attack_votes > votes.len()
    }

    fn decide(&mut self, ctx: &mut Context<'_, Self>, attack: bool) {
        assert!(self.decision.is_none(), "a general decides only once");
        ctx.note(|| format!("decides to {}", action(attack)));
        self.decision = Some(attack);
    }
}

fn commander(ctx: &Context<'_, General>) -> NodeId {
    ctx.members()[0]
}

fn flip_coin(ctx: &mut Context<'_, General>) -> bool {
    ctx.rng().below(2) == 0
}
