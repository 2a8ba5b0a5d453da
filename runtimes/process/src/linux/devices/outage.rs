//! Tells a host that outlives a power failure of a shared volume what has become of the files.

use std::collections::{BTreeMap, BTreeSet};

use seedbed_linux::files::{FileStatus, TreeEntry};

use crate::linux::sharing::{InodeChange, SharedChange};

/// The changes that turn a mirror of one tree into one of the other. Both list parents first.
pub(super) fn changes_between(before: &[TreeEntry], after: &[TreeEntry]) -> Vec<SharedChange> {
    let earlier = BTreeMap::from_iter(before.iter().map(|entry| (&entry.path[..], entry.status)));
    let mut kept = BTreeSet::new();
    let mut changes = Vec::new();
    for entry in after {
        let (path, status) = (&entry.path[..], entry.status);
        let has_same_parent = path.is_empty() || kept.contains(parent_of(path));
        let old = earlier.get(path).filter(|old| old.inode == status.inode && has_same_parent);
        let Some(old) = old else {
            changes.push(SharedChange::Created(TreeEntry { path: rooted(path), ..entry.clone() }));
            continue;
        };
        kept.insert(path);
        let of_inode = |change| SharedChange::OfInode { path: Some(rooted(path)), status, change };
        if has_other_content(old, &status) {
            changes.push(of_inode(InodeChange::Content));
        }
        if (old.mode, old.owner) != (status.mode, status.owner) {
            changes.push(of_inode(InodeChange::Attributes));
        }
    }
    let lost = before.iter().rev().filter(|entry| !kept.contains(&entry.path[..]));
    lost.map(|entry| SharedChange::Removed(rooted(&entry.path))).chain(changes).collect()
}

fn has_other_content(old: &FileStatus, new: &FileStatus) -> bool {
    let is_file = new.mode & nix::libc::S_IFMT == nix::libc::S_IFREG;
    is_file && (old.length, old.times.modified) != (new.length, new.times.modified)
}

fn parent_of(path: &[u8]) -> &[u8] {
    &path[..path.iter().rposition(|byte| *byte == b'/').unwrap_or(0)]
}

/// The paths of a tree lack the leading slash that those of a change have.
fn rooted(path: &[u8]) -> Vec<u8> {
    [b"/", path].concat()
}
