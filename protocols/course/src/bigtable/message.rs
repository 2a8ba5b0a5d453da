//! The messages between routers, tablet servers and the master.

use std::fmt;
use std::rc::Rc;

use seedbed_common::words::{bracketed, count};
use seedbed_services::kv::{Keys, KvOp, KvRet};
use seedbed_sim::{Message, OpId};
use serde::{Deserialize, Serialize};

use crate::bigtable::key::TableKey;
use crate::bigtable::metadata::{ServerId, SsTableFile, TabletRow};
use crate::chubby::ChubbyMessage;
use crate::gfs::GfsMessage;

/// The messages of Bigtable.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display, adjust_size = BigtableMessage::wire_size)]
pub enum BigtableMessage {
    /// A message of the embedded file system.
    Gfs(#[message(embedded = "gfs")] GfsMessage),
    /// A message of the embedded lock service.
    Chubby(#[message(embedded = "chubby")] ChubbyMessage),
    /// Router to tablet server. The master is not involved.
    Request {
        /// The router's number for the request.
        route: u64,
        /// The request is for the tablet that has this key.
        key: TableKey,
        /// It gives the message its kind.
        #[message(flatten)]
        request: TabletRequest,
    },
    /// Tablet server to router.
    Reply {
        /// A copy from the request.
        route: u64,
        /// A copy from the request.
        key: TableKey,
        /// The result.
        reply: TabletReply,
    },
    /// Master to tablet server: asks for a `Status`.
    Poll,
    /// Tablet server to master. It also sends this after each load, split and move.
    Status {
        /// The sender's name.
        server: ServerId,
        /// The tablets that it serves.
        tablets: Vec<Rc<TabletRow>>,
    },
    /// Master to tablet server: assigns a tablet.
    Load {
        /// The receiver's name. A later server on the same host ignores the message.
        server: ServerId,
        /// The tablet's row, as far as the master knows.
        row: Rc<TabletRow>,
        /// The log of the tablet's previous server, if that server has died.
        sorted_log: Option<SsTableFile>,
    },
    /// Tablet server to master: its row of a tablet was outdated, so it has dropped the tablet.
    LoadFailed {
        /// The tablet's last key.
        end: TableKey,
    },
    /// Master to tablet server: give up a tablet, so that the master can assign it elsewhere.
    Unload {
        /// The tablet's last key.
        end: TableKey,
    },
}

impl BigtableMessage {
    /// Blank bytes in GFS are not encoded, but they count on the wire.
    pub(crate) fn wire_size(&self, encoded: u64) -> u64 {
        if let Self::Gfs(inner) = self { encoded + inner.blank_bytes() } else { encoded }
    }
}

/// A request to a tablet. The first two are for the user's tablets, and the others for METADATA.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum TabletRequest {
    /// A client's read or mutation of one row.
    Row { id: OpId, op: KvOp },
    /// Reads from the request's key up to, but not including, `to`. It stops at the tablet's end.
    Scan { to: TableKey },
    /// Reads the first METADATA rows at or after the request's key.
    Locate,
    /// A compare-and-set: if the METADATA row at the request's key has `expected_version`, `rows`
    /// replace it. The last of them has the same key. A split sends two rows.
    Update { expected_version: u64, rows: Vec<TabletRow> },
}

/// A tablet server's answer to a [`TabletRequest`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum TabletReply {
    /// The server does not have the tablet, or its lease has ended.
    NotServing,
    /// Answers `Row`. `None` for an outdated retry, or a mutation that is too large for the log.
    Done(Option<KvRet>),
    /// Answers `Scan`. The router continues after `tablet_end` if the scan goes further.
    Scanned { found: Keys, tablet_end: TableKey },
    /// Answers `Locate`.
    Locations(Vec<Rc<TabletRow>>),
    /// Answers `Update`: whether METADATA now has the new rows.
    Updated(bool),
}

impl fmt::Display for BigtableMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Gfs(inner) => inner.describe(f),
            Self::Chubby(inner) => inner.describe(f),
            Self::Request { key, request, .. } => match request {
                TabletRequest::Row { id, op } => write!(f, "{id}, {op}"),
                TabletRequest::Scan { to } => write!(f, "from {key} to {to}"),
                TabletRequest::Locate => write!(f, "key {key}"),
                TabletRequest::Update { expected_version, rows } => {
                    for row in rows {
                        write!(f, "{row}, ")?;
                    }
                    if let Some(TabletRow { sstables, redo_point, .. }) = rows.last() {
                        let files = count(sstables.len(), "sstable", "sstables");
                        write!(f, "{files}, redo point {redo_point}, ")?;
                    }
                    write!(f, "if version {expected_version}")
                }
            },
            Self::Reply { key, reply, .. } => write!(f, "key {key}, {reply}"),
            Self::Poll => Ok(()),
            Self::Status { server, tablets } => {
                let names = bracketed(tablets.iter().map(|row| row.end.tablet_name()));
                write!(f, "server {server}, serves {names}")
            }
            Self::Load { row, sorted_log, .. } => {
                write!(f, "{}, version {}", row.end.tablet_name(), row.version)?;
                if let (Some(dead), Some(_)) = (row.server, sorted_log) {
                    write!(f, ", log of {dead} after entry {}", row.redo_point)?;
                }
                Ok(())
            }
            Self::LoadFailed { end } | Self::Unload { end } => f.write_str(&end.tablet_name()),
        }
    }
}

impl fmt::Display for TabletReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotServing => f.write_str("not serving"),
            Self::Done(Some(ret)) => write!(f, "{ret}"),
            Self::Done(None) => f.write_str("no result"),
            Self::Scanned { found, tablet_end } => {
                write!(f, "{} up to {tablet_end}", count(found.iter().count(), "key", "keys"))
            }
            Self::Locations(rows) => f.write_str(&bracketed(rows)),
            Self::Updated(true) => f.write_str("updated"),
            Self::Updated(false) => f.write_str("version outdated"),
        }
    }
}

impl fmt::Display for TabletRow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.server {
            Some(server) => write!(f, "{} on {}", self.end.tablet_name(), server.host()),
            None => write!(f, "{} unassigned", self.end.tablet_name()),
        }
    }
}
