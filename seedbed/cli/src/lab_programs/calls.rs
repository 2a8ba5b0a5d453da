//! Remote calls between programs. As in MIT's course, a lost call returns without a reply, and a
//! slow one waits for as long as it takes.

use std::collections::BTreeMap;
use std::rc::Rc;

use base64::prelude::{BASE64_STANDARD, Engine};
use seedbed_sim::NodeId;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// Each copy of a request or a reply in flight holds this, and so does each running handler. If
/// only the caller still does, the call is lost.
type CallToken = Rc<()>;

/// A request or a reply.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct CallPacket {
    /// The caller's number for the call.
    id: u64,
    pub(crate) method: String,
    data: Vec<u8>,
    /// The content for pages. It does not count towards the size of the message.
    #[serde(skip)]
    pub(crate) shown: Value,
    #[serde(skip)]
    token: CallToken,
}

/// The open calls of one boot. An error describes a line of its program.
#[derive(Default)]
pub(crate) struct Calls {
    outgoing: BTreeMap<u64, CallToken>,
    /// Each request with its caller, by the id that the program has got for it.
    incoming: BTreeMap<u64, (NodeId, CallPacket)>,
    last_incoming: u64,
}

fn decode(data: &str) -> Result<Vec<u8>, String> {
    BASE64_STANDARD.decode(data).map_err(|error| format!("`data` that is not Base64: {error}"))
}

impl Calls {
    pub(crate) fn has_outgoing(&self) -> bool {
        !self.outgoing.is_empty()
    }

    /// Returns the request.
    pub(crate) fn begin(
        &mut self,
        id: u64,
        method: String,
        data: &str,
        shown: Value,
    ) -> Result<CallPacket, String> {
        let token = CallToken::default();
        if self.outgoing.insert(id, token.clone()).is_some() {
            return Err(format!("a `call` with the id {id}, which is still open"));
        }
        Ok(CallPacket { id, method, data: decode(data)?, shown, token })
    }

    /// Returns the input line.
    pub(crate) fn on_request(&mut self, from: NodeId, request: CallPacket) -> Value {
        self.last_incoming += 1;
        let line = json!({
            "type": "call", "id": self.last_incoming, "from": from.to_string(),
            "method": request.method, "data": BASE64_STANDARD.encode(&request.data),
        });
        self.incoming.insert(self.last_incoming, (from, request));
        line
    }

    /// Returns the caller and the reply.
    pub(crate) fn answer(
        &mut self,
        id: u64,
        data: &str,
        shown: Value,
    ) -> Result<(NodeId, CallPacket), String> {
        let unknown = || format!("a `return` with the id {id}, which no open `call` has");
        let (caller, request) = self.incoming.remove(&id).ok_or_else(unknown)?;
        Ok((caller, CallPacket { data: decode(data)?, shown, ..request }))
    }

    /// Returns the input line, unless the reply is a duplicate or belongs to an earlier boot.
    pub(crate) fn on_reply(&mut self, reply: &CallPacket) -> Option<Value> {
        self.outgoing.get(&reply.id).filter(|token| Rc::ptr_eq(token, &reply.token))?;
        self.outgoing.remove(&reply.id);
        let data = BASE64_STANDARD.encode(&reply.data);
        Some(json!({ "type": "return", "id": reply.id, "data": data }))
    }

    /// Ends the lost calls, and returns their input lines.
    pub(crate) fn take_lost(&mut self) -> Vec<Value> {
        let mut lines = Vec::new();
        self.outgoing.retain(|id, token| {
            let is_lost = Rc::strong_count(token) == 1;
            if is_lost {
                lines.push(json!({ "type": "return", "id": id, "data": null }));
            }
            !is_lost
        });
        lines
    }
}
