//! The extended attributes of ext4. An ordinary user can store only those that begin with `user.`.

use std::collections::BTreeMap;

use libc::{ENODATA, EOPNOTSUPP, EPERM};

use super::Volume;
use crate::errno::{CallError, CallResult};
use crate::files::{PAGE_BYTES, TimeChange, XattrRequest, fail, require};

const ACCESS_ACL: &[u8] = b"system.posix_acl_access";
const DEFAULT_ACL: &[u8] = b"system.posix_acl_default";

/// The attributes of an inode share one block. The room beyond it depends on the options of `mkfs`.
fn require_room(attributes: &BTreeMap<Vec<u8>, Vec<u8>>) -> CallResult {
    const BLOCK_OVERHEAD: usize = 36;
    const ENTRY_OVERHEAD: usize = 16;
    let mut bytes = BLOCK_OVERHEAD;
    for (name, value) in attributes {
        let own_name = name.len() - "user.".len();
        bytes += ENTRY_OVERHEAD + own_name.next_multiple_of(4) + value.len().next_multiple_of(4);
    }
    if bytes as u64 > PAGE_BYTES {
        let feature = "more than 4 KiB of extended attributes on one file";
        return Err(CallError::NotSimulated(feature.to_owned()));
    }
    Ok(())
}

/// The permissions in an access control list that has entries only for the owner, the group and the
/// others. `cp -p` and `sed -i` set a mode in this way.
fn permissions_in(list: &[u8]) -> Option<u32> {
    const VERSION: [u8; 4] = [2, 0, 0, 0];
    const TAGS: [u8; 3] = [0x01, 0x04, 0x20];
    let (entries @ [_, _, _], []) = list.strip_prefix(&VERSION)?.as_chunks::<8>() else {
        return None;
    };
    entries.iter().zip(TAGS).try_fold(0, |permissions, (entry, wanted)| match *entry {
        [tag, 0, bits @ 0..8, 0, ..] if tag == wanted => Some(permissions << 3 | u32::from(bits)),
        _ => None,
    })
}

impl Volume {
    pub(super) fn use_xattrs(&self, inode: u64, request: XattrRequest) -> CallResult<Vec<u8>> {
        use XattrRequest::{Get, List, Remove, Set};
        if let Get { name } | Set { name, .. } | Remove { name } = &request {
            if name == ACCESS_ACL || name == DEFAULT_ACL {
                return self.use_access_list(inode, &request).and(Ok(Vec::new()));
            }
            self.require_xattr_access(inode, name, request.is_change())?;
        }
        let mut attributes = self.attributes(inode);
        let all = &mut attributes.extended;
        match request {
            List => {
                return Ok(all.keys().flat_map(|name| name.iter().copied().chain([0])).collect());
            }
            Get { name } => return all.remove(&name).map_or(fail(ENODATA), Ok),
            Remove { name } => require(all.remove(&name).is_some(), ENODATA)?,
            Set { name, value, flags } => match all.insert(name, value) {
                Some(_) => require(flags & libc::XATTR_CREATE == 0, libc::EEXIST)?,
                None => require(flags & libc::XATTR_REPLACE == 0, ENODATA)?,
            },
        }
        require_room(all)?;
        attributes.times = TimeChange::Status.apply(attributes.times, self.now);
        self.inodes.change_attributes(inode, attributes)?;
        Ok(Vec::new())
    }

    fn require_xattr_access(&self, inode: u64, name: &[u8], is_change: bool) -> CallResult {
        let denied = if is_change { EPERM } else { ENODATA };
        require(!name.starts_with(b"trusted.") && !name.starts_with(b"security."), denied)?;
        require(name.starts_with(b"user."), EOPNOTSUPP)?;
        require(matches!(self.kind(inode), libc::S_IFREG | libc::S_IFDIR), denied)?;
        self.require_access(inode, if is_change { libc::W_OK } else { libc::R_OK })?;
        require(name != b"user.", libc::EINVAL)
    }

    /// No inode has an access control list.
    fn use_access_list(&self, inode: u64, request: &XattrRequest) -> CallResult {
        require(self.kind(inode) != libc::S_IFLNK, EOPNOTSUPP)?;
        let XattrRequest::Set { name, value, .. } = request else {
            return require(request.is_change(), ENODATA);
        };
        match permissions_in(value).filter(|_| name == ACCESS_ACL) {
            Some(permissions) => {
                let mode = self.attributes(inode).mode & !0o777 | permissions;
                self.change_attributes(inode, mode, TimeChange::Status)
            }
            // A list that has only its version removes the old one.
            None if value.len() <= size_of::<u32>() => Ok(()),
            None => Err(CallError::NotSimulated("an access control list".to_owned())),
        }
    }
}
