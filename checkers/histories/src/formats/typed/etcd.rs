//! The requests of etcd.

use serde::Deserialize;
use serde_json::Value as Json;

use super::{Translate, TranslateError, TypedCall, outcome};
use crate::etcd::{EtcdRequest, EtcdResponse};
use crate::formats::untyped::UntypedCall;

impl Translate for EtcdRequest {
    type Ret = EtcdResponse;

    const NAMES: &'static [(&'static str, &'static str)] = &[(
        "range, txn, leaseGrant, leaseRevoke, compact, defragment",
        "only in the format `etcd`: the `Input` and the `Output` of an operation",
    )];

    fn is_observation(response: &EtcdResponse) -> bool {
        response.read_results().next().is_some()
    }

    fn is_write(&self) -> bool {
        matches!(self, EtcdRequest::Txn { .. }) && !self.is_read()
    }

    fn translate(call: &UntypedCall) -> Result<TypedCall<Self, Self::Ret>, TranslateError> {
        let op = EtcdRequest::deserialize(&call.argument).map_err(|_| {
            "expected a request from a report of etcd's robustness tests".to_owned()
        })?;
        let response = |json: &Json| EtcdResponse::deserialize(json).map_err(|e| e.to_string());
        Ok(TypedCall { op, outcome: outcome(call, response)? })
    }
}
