//! The bytes of control messages (cmsg(3)).

use std::mem::offset_of;

use libc::cmsghdr;
use serde::{Deserialize, Serialize};

use super::fail;
use crate::errno::CallResult;
use crate::memory::{int_at, word_at};

pub(super) const HEADER_BYTES: usize = size_of::<cmsghdr>();
const ALIGNMENT: usize = size_of::<usize>();
const RIGHTS: [i32; 2] = [libc::SOL_SOCKET, libc::SCM_RIGHTS];

/// One control message.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ControlMessage {
    /// The level and the type.
    pub(super) key: [i32; 2],
    pub(super) data: Vec<u8>,
}

impl ControlMessage {
    /// An `SCM_RIGHTS` message.
    pub fn with_rights(descriptors: &[i32]) -> ControlMessage {
        let data = descriptors.iter().flat_map(|fd| fd.to_ne_bytes()).collect();
        ControlMessage { key: RIGHTS, data }
    }

    /// The descriptors of an `SCM_RIGHTS` message.
    pub fn rights(&self) -> Option<Vec<i32>> {
        let (numbers, _) = self.data.as_chunks();
        (self.key == RIGHTS).then(|| numbers.iter().copied().map(i32::from_ne_bytes).collect())
    }

    /// The data, which must have exactly this length.
    pub(super) fn exactly<const N: usize>(&self) -> CallResult<[u8; N]> {
        self.data.as_slice().try_into().or(fail(libc::EINVAL))
    }
}

pub(super) fn parse(mut bytes: &[u8]) -> CallResult<Vec<ControlMessage>> {
    let mut messages = Vec::new();
    while bytes.len() >= HEADER_BYTES {
        let length = word_at(bytes, offset_of!(cmsghdr, cmsg_len))? as usize;
        let Some(data) = bytes.get(HEADER_BYTES..length) else { return fail(libc::EINVAL) };
        let level = int_at(bytes, offset_of!(cmsghdr, cmsg_level))?;
        let kind = int_at(bytes, offset_of!(cmsghdr, cmsg_type))?;
        messages.push(ControlMessage { key: [level, kind], data: data.to_vec() });
        bytes = bytes.get(length.next_multiple_of(ALIGNMENT)..).unwrap_or_default();
    }
    Ok(messages)
}

/// Encodes at most `room` bytes. Adds `MSG_CTRUNC` to `flags` if the messages need more.
pub(super) fn encode(messages: &[ControlMessage], room: usize, flags: &mut i32) -> Vec<u8> {
    let mut bytes = Vec::new();
    for ControlMessage { key, data } in messages {
        let length = (HEADER_BYTES + data.len()).min(room - bytes.len());
        if length < HEADER_BYTES + data.len() {
            *flags |= libc::MSG_CTRUNC;
        }
        let Some(data_length) = length.checked_sub(HEADER_BYTES) else { break };
        bytes.extend(length.to_ne_bytes());
        bytes.extend(key.map(i32::to_ne_bytes).as_flattened());
        bytes.extend(&data[..data_length]);
        bytes.resize(bytes.len().next_multiple_of(ALIGNMENT).min(room), 0);
    }
    bytes
}
