//! The sizes of buffers limit the number of unread bytes.

use std::fs::File;
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::thread;

use libc::{SO_RCVBUF, SO_SNDBUF, SOL_SOCKET};

use super::raw::{set, settle};
use crate::harness::Transcript;

subjects![small_buffers_block_a_writer];

/// The default buffers have room for this many bytes.
const LENGTH: usize = 60_000;

fn small_buffers_block_a_writer(log: &mut Transcript, _: &Path) -> io::Result<()> {
    for size in [4096, 200_000] {
        let (listener, unix) = (TcpListener::bind("127.0.0.1:0")?, UnixStream::pair()?);
        set(&listener, SOL_SOCKET, SO_RCVBUF, size)?;
        let tcp = [TcpStream::connect(listener.local_addr()?)?, listener.accept()?.0];
        for pair in [tcp.map(OwnedFd::from), [unix.0.into(), unix.1.into()]] {
            let [mut sender, mut receiver] = pair.map(File::from);
            set(&sender, SOL_SOCKET, SO_SNDBUF, size)?;
            let writer = thread::spawn(move || sender.write_all(&vec![1; LENGTH]));
            settle();
            while size > LENGTH as i32 && !writer.is_finished() {
                settle();
            }
            log.value(writer.is_finished());
            log.result(receiver.read_to_end(&mut Vec::new()));
        }
    }
    Ok(())
}
