//! Faults of the network: what becomes of messages between hosts that can reach each other.

use seedbed_sim::{CLIENT_REPLY, CLIENT_REQUEST};
use serde_json::{Value, json};

use super::kind::{Area, FaultKind, fault};
use crate::json::{JsonType, Read, only_entry, read_under, unknown_name, write_under, wrong};
use crate::selector::Targets;
use crate::units::{Bandwidth, Nanos, Size};
use crate::validate::{At, Sort, check_effect_on_streams};

const AREA: Area = Area::Network;

fault! {
    /// Holds traffic: of the links `from` .. `to`, or of every link of the hosts in `select`.
    pub struct Clog {
        /// The senders; every host if absent.
        from: Option<Targets>,
        /// The receivers; every host if absent.
        to: Option<Targets>,
        /// Hosts all of whose links, in both directions, are meant.
        select: Option<Targets>,
    }
    lasts: "How long; until an unclog or a heal if absent.",
    models: "A full buffer or a slow path: nothing is lost, but it arrives late and all at once. \
             (FoundationDB's simulator clogs interfaces in the same way.)",
    example: r#"{ "clog": { "at": "2s", "select": "leader", "for": "500ms" } }"#,
    evidence: "The trace shows messages sent as `clogged`; `faults.clog` counts the clogs.",
}

impl FaultKind for Clog {
    fn check(&self, at: &At<'_>) {
        check_link_choice(self.from.as_ref().or(self.to.as_ref()), self.select.as_ref(), at);
    }
}

fault! {
    /// Lets held traffic go: of the links `from` .. `to`, or of every link of the hosts in
    /// `select`.
    pub struct Unclog {
        /// The senders; every host if absent.
        from: Option<Targets>,
        /// The receivers; every host if absent.
        to: Option<Targets>,
        /// Hosts all of whose links, in both directions, are meant.
        select: Option<Targets>,
    }
    models: "A clogged path that is free again.",
    example: r#"{ "clog": { "at": "2s", "select": "n1" } }, { "unclog": { "at": "3s", "select":
        "n1" } }"#,
    evidence: "`faults.unclog` counts how often there was something to let go.",
    repairs: true,
}

impl FaultKind for Unclog {
    fn check(&self, at: &At<'_>) {
        check_link_choice(self.from.as_ref().or(self.to.as_ref()), self.select.as_ref(), at);
    }
}

fault! {
    /// Clogs hosts one by one, each in both directions, and unclogs them one by one in another
    /// order: orders and gaps are drawn. As FoundationDB's swizzle-clogging.
    pub struct SwizzleClog {
        /// Which hosts; a drawn half of them, two at least, if absent.
        select: Option<Targets>,
        /// How long from the first clog until the last unclog. In its first half hosts are clogged,
        /// in its second half they are let go.
        #[range("1ns..87600h", usual = "1ms..24h")]
        duration as "for": Nanos,
    }
    models: "A network that fails and comes back piece by piece, so that what hosts have heard of \
             each other differs. (FoundationDB's simulator does it: Simulation and Testing)",
    example: r#"{ "swizzle_clog": { "at": "2s", "for": "2s" } }"#,
    evidence: "The trace shows each clog and unclog; held messages arrive late.",
}

impl FaultKind for SwizzleClog {
    fn duration(&self) -> Option<Nanos> {
        Some(self.duration)
    }
}

fault! {
    /// Loses, duplicates or delays one single message: the `nth` of its kind from one host to
    /// another. It needs no time: it waits for its message, and counts from the start, or from its
    /// placement if it has one.
    pub struct MessageFault {
        /// The sender; of several, any.
        from: Targets,
        /// The receiver; of several, any.
        to: Targets,
        /// The message kind; what clients ask and hear is `client-request` and `client-reply`.
        kind: String,
        /// Which of them, from 1.
        #[range("1..1000000000000", usual = "1..100000")]
        nth: u64 = 1,
        /// What happens to it.
        action as "do": MessageAction,
    }
    models: "The rare case, written by hand: just this message is lost, late or doubled.",
    example: r#"{ "message": { "from": "n1", "to": "n2", "kind": "vote-reply", "do": "lose",
        "optional": "n1 may never vote for n2" } }"#,
    evidence: "`faults.message` counts the messages that were met.",
}

impl FaultKind for MessageFault {
    fn check(&self, at: &At<'_>) {
        at.key("kind").require(Sort::Kind, &self.kind);
        let at = at.key("do");
        let is_none = self.action == MessageAction::Delay(Nanos::ZERO);
        at.key("delay").refuse(is_none, "what takes no longer is not delayed");
        if self.action != MessageAction::Duplicate {
            return;
        }
        if [CLIENT_REQUEST, CLIENT_REPLY].contains(&self.kind.as_str()) {
            let message = "what clients say and hear comes over a connection: never twice";
            at.wrong_help(message, "it can be lost or delayed");
        } else {
            check_effect_on_streams("duplicate", &at);
        }
    }
}

fn check_link_choice(links: Option<&Targets>, select: Option<&Targets>, at: &At<'_>) {
    if links.is_some() && select.is_some() {
        let help = "`select` means every link of some hosts, `from` and `to` one direction";
        at.wrong_help("`select` does not go with `from` and `to`", help);
    }
}

fault! {
    /// Limits the bandwidth of links. If several such faults hold a link, the lowest rate and the
    /// shortest queue apply. When it ends, messages that still wait leave at once.
    pub struct Throttle {
        /// Bits per second of each directed link.
        rate: Bandwidth,
        /// How many bytes may wait for each link; more are dropped. 64KiB if absent.
        queue: Option<Size>,
        /// The senders; every host and client if absent.
        from: Option<Targets>,
        /// The receivers; every host and client if absent.
        to: Option<Targets>,
    }
    lasts: "How long; until a heal if absent.",
    models: "A congested or misconfigured link: a port that negotiated a lower speed, a noisy \
             neighbour, a traffic shaper. Latency grows with the queue, and a full queue drops its \
             tail. (As `tbf` of tc, and the `bandwidth` of Chaos Mesh's NetworkChaos.)",
    example: r#"{ "bandwidth": { "at": "2s", "rate": "16kbit", "queue": "4KiB", "from": "leader",
        "for": "2s" } }"#,
    evidence: "The trace shows messages of the link sent as `queued` and on their way for longer; \
               `messages.queue_dropped` counts what found the queue full.",
}

impl FaultKind for Throttle {}

/// What happens to a single message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageAction {
    /// `"lose"`: it never arrives.
    Lose,
    /// `"duplicate"`: it arrives twice.
    Duplicate,
    /// `{"delay": "400ms"}`: it arrives so much later.
    Delay(Nanos),
}

impl JsonType for MessageAction {
    const NAME: &'static str = "MessageAction";

    fn read(value: &Value) -> Read<Self> {
        match value.as_str() {
            Some("lose") => Ok(MessageAction::Lose),
            Some("duplicate") => Ok(MessageAction::Duplicate),
            Some("delay") => Err(wrong("a delay says how long: {\"delay\": \"400ms\"}")),
            Some(other) => Err(unknown_name(other, &["lose", "duplicate", "delay"])),
            None => match only_entry(value, "an action")? {
                ("delay", time) => read_under("delay", time).map(MessageAction::Delay),
                (other, _) => Err(unknown_name(other, &["delay"])),
            },
        }
    }

    fn write(&self) -> Value {
        match self {
            MessageAction::Lose => json!("lose"),
            MessageAction::Duplicate => json!("duplicate"),
            MessageAction::Delay(time) => write_under("delay", time.write()),
        }
    }
}
