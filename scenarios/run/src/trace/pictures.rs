//! Records how the picture of each host changes.
//!
//! The changes are not trace lines, so neither an explanation nor a comparison of runs sees them.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::panic::{AssertUnwindSafe, catch_unwind};

use seedbed_interface::{AnyProtocol, Picture, Shape, Tile};
use seedbed_sim::NodeId;
use seedbed_sim::control::{ObserverEvent, panic_message};
use serde::{Deserialize, Serialize};
use serde_with::{As, DisplayFromStr};

/// The change of one shape in the [`Picture`] of a host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShapeChange {
    /// The number of the event after which the change shows.
    pub event: u64,
    /// The host.
    #[serde(with = "As::<DisplayFromStr>")]
    pub host: NodeId,
    /// The new shape, without the tiles that have not changed.
    pub shape: Shape,
    /// The keys of the tiles that are gone.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed: Vec<String>,
    /// Whether the whole shape is gone.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_gone: bool,
}

/// A moment outside the recorded states, at which the pictures of all running hosts are exact.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PictureSample {
    /// The number of the event.
    pub event: u64,
    /// Its time.
    pub time_ns: u64,
}

/// Collects [`ShapeChange`]s.
pub(super) struct PictureRecorder {
    protocol: &'static dyn AnyProtocol,
    hosts: BTreeMap<NodeId, HostPictures>,
    /// The hosts whose recorded picture may be out of date.
    stale: BTreeSet<NodeId>,
    pub(super) changes: Vec<ShapeChange>,
}

#[derive(Default)]
struct HostPictures {
    /// The node's latest picture. The next one reuses its tiles.
    own: Picture,
    /// The service's picture of the items that this incarnation has delivered.
    of_service: Picture,
    /// The sum of the recorded changes.
    recorded: Vec<Shape>,
    /// Whether `recorded` is known to equal `of_service`.
    is_service_recorded: bool,
}

impl PictureRecorder {
    pub(super) fn new(protocol: &'static dyn AnyProtocol) -> PictureRecorder {
        PictureRecorder {
            protocol,
            hosts: BTreeMap::new(),
            stale: BTreeSet::new(),
            changes: Vec::new(),
        }
    }

    /// Notes that a host has run a handler.
    pub(super) fn mark_stale(&mut self, host: NodeId) {
        self.stale.insert(host);
    }

    /// Keeps the service's pictures up to date.
    pub(super) fn observe(&mut self, seen: &ObserverEvent<'_>) {
        match *seen {
            ObserverEvent::Booted { host } => {
                *self.change_service_picture(host) = Picture::default();
            }
            ObserverEvent::Delivered { host, item } => {
                let service = self.protocol.service();
                draw(self.change_service_picture(host), &|picture| service.view(item, picture));
                self.mark_stale(host);
            }
            ObserverEvent::Sent { .. } => {}
        }
    }

    fn change_service_picture(&mut self, host: NodeId) -> &mut Picture {
        let pictures = self.hosts.entry(host).or_default();
        pictures.is_service_recorded = false;
        &mut pictures.of_service
    }

    /// Records the changes since the last call.
    pub(super) fn record<'a>(
        &mut self,
        event: u64,
        node_of: &dyn Fn(NodeId) -> Option<&'a dyn Any>,
    ) {
        for host in take(&mut self.stale) {
            let Some(node) = node_of(host) else { continue };
            let HostPictures { own, of_service, recorded, is_service_recorded } =
                self.hosts.entry(host).or_default();
            own.clear();
            draw(own, &|picture| self.protocol.view(node, picture));
            let shows_service = own.shapes().is_empty();
            if shows_service && *is_service_recorded {
                continue;
            }
            *is_service_recorded = shows_service;
            let current = if shows_service { of_service.shapes() } else { own.shapes() };
            if current != recorded {
                self.changes.extend(differences(event, host, recorded, current));
                current.clone_into(recorded);
            }
        }
    }
}

/// Only traced runs draw, so a panic here must not change the verdict.
pub(super) fn draw(picture: &mut Picture, view: &dyn Fn(&mut Picture)) {
    if let Err(payload) = catch_unwind(AssertUnwindSafe(|| view(picture))) {
        picture.badge("view", Tile::new("panicked").note(panic_message(&*payload)).failed());
    }
}

fn differences(event: u64, host: NodeId, old: &[Shape], new: &[Shape]) -> Vec<ShapeChange> {
    let change = |shape| ShapeChange { event, host, shape, removed: Vec::new(), is_gone: false };
    let mut changes = Vec::new();
    for shape in old {
        if counterpart(new, shape).is_none() {
            let empty = Shape::empty(&shape.name, shape.kind);
            changes.push(ShapeChange { is_gone: true, ..change(empty) });
        }
    }
    for shape in new {
        let before = counterpart(old, shape);
        if before == Some(shape) {
            continue;
        }
        let old_tiles = before.into_iter().flat_map(|before| &before.tiles);
        let mut unpaired: BTreeMap<_, _> = old_tiles.map(|(key, tile)| (key, tile)).collect();
        let changed = shape.tiles.iter().filter(|(key, tile)| unpaired.remove(key) != Some(tile));
        let mut part = Shape::empty(&shape.name, shape.kind);
        part.tiles = changed.cloned().collect();
        part.marks.clone_from(&shape.marks);
        part.is_cut = shape.is_cut;
        let removed = unpaired.into_keys().cloned().collect();
        changes.push(ShapeChange { removed, ..change(part) });
    }
    changes
}

fn counterpart<'a>(shapes: &'a [Shape], shape: &Shape) -> Option<&'a Shape> {
    shapes.iter().find(|other| other.name == shape.name && other.kind == shape.kind)
}
