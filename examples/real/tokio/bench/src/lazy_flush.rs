//! A stream that flushes only after a write.
//!
//! hyper flushes whenever it is polled. madsim then sends an empty packet, which makes the peer
//! poll, and so on. That would be most of madsim's work, and would flatter the other simulators.

use std::io::Result;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::wire::TcpStream;

pub struct LazyFlush {
    stream: TcpStream,
    has_written: bool,
}

impl LazyFlush {
    pub fn new(stream: TcpStream) -> LazyFlush {
        LazyFlush { stream, has_written: false }
    }
}

impl AsyncRead for LazyFlush {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl AsyncWrite for LazyFlush {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<Result<usize>> {
        self.has_written = true;
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        if self.has_written {
            ready!(Pin::new(&mut self.stream).poll_flush(cx))?;
            self.has_written = false;
        }
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
