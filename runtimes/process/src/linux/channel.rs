//! The two pipes between a node and its supervisor.
//!
//! A socket would double the context switches: taking a message from it wakes the sender, which
//! then waits again for the answer.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::fd::OwnedFd;

use nix::fcntl::{FcntlArg, fcntl};
use seedbed_sim::codec;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Each message follows its length.
const HEADER_BYTES: usize = size_of::<u64>();
/// Most messages fit. Once a user's pipes exceed a quota, Linux makes those of programs smaller.
const PIPE_BYTES: usize = 16 << 10;

#[derive(Debug)]
pub(super) struct Channel {
    reader: BufReader<File>,
    writer: File,
    /// The memory for the next outgoing message.
    frame: Vec<u8>,
}

impl Channel {
    pub(super) fn new(reader: OwnedFd, writer: OwnedFd) -> Channel {
        // The channel works with any size.
        let _ = fcntl(&writer, FcntlArg::F_SETPIPE_SZ(PIPE_BYTES as i32));
        let reader = BufReader::with_capacity(PIPE_BYTES, reader.into());
        Channel { reader, writer: writer.into(), frame: Vec::new() }
    }

    pub(super) fn send(&mut self, message: &impl Serialize) -> io::Result<()> {
        self.frame.extend([0; HEADER_BYTES]);
        codec::encode_into(message, &mut self.frame);
        let (header, body) = self.frame.split_at_mut(HEADER_BYTES);
        header.copy_from_slice(&(body.len() as u64).to_le_bytes());
        let result = self.writer.write_all(&self.frame);
        self.frame.clear();
        self.frame.shrink_to(PIPE_BYTES);
        result
    }

    pub(super) fn receive<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        let mut header = [0; HEADER_BYTES];
        self.reader.read_exact(&mut header)?;
        let length = u64::from_le_bytes(header) as usize;
        let message = if let Some(body) = self.reader.buffer().get(..length) {
            let message = codec::decode(body);
            self.reader.consume(length);
            message
        } else {
            let mut body = vec![0; length];
            self.reader.read_exact(&mut body)?;
            codec::decode(&body)
        };
        message.map_err(|error| io::Error::other(error.to_string()))
    }

    /// Makes the other side's next `receive` fail. Closing the pipe would not do that while a
    /// forked child has a copy.
    pub(super) fn hang_up(&mut self) -> io::Result<()> {
        self.send(&())
    }
}
