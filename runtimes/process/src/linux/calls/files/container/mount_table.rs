//! A container's mounts in `/proc`. `df` and Java look there for the file system of a path.

use std::path::{Path, PathBuf};

use nix::sys::stat::stat;
use nix::sys::statvfs::{FsFlags, statvfs};

use super::ContainerFiles;
use crate::linux::calls::files::disk::Disk;
use crate::linux::calls::files::table::FileTable;

struct MountEntry {
    path: PathBuf,
    /// The real device.
    device: u64,
    source: &'static str,
    kind: &'static str,
    access: &'static str,
    /// The further options, each with its comma.
    restrictions: String,
}

impl ContainerFiles {
    fn mount_entries(&self, disk: &Disk, table: &FileTable) -> Vec<MountEntry> {
        let describe = |path: &Path| {
            let device = stat(path).ok()?.st_dev;
            let (source, kind) = if path == Path::new("/proc") {
                ("proc", "proc")
            } else if table.is_private(device) && !disk.is_mirror(device) {
                ("tmpfs", "tmpfs")
            } else {
                ("/dev/root", "ext4")
            };
            let flags = statvfs(path).ok()?.flags();
            let is_read_only =
                self.read_only_devices.contains(&device) || flags.contains(FsFlags::ST_RDONLY);
            let access = if is_read_only { "ro" } else { "rw" };
            let mut restrictions = String::new();
            if self.nosuid_devices.contains(&device) {
                restrictions += ",nosuid";
            }
            if kind == "tmpfs" && flags.contains(FsFlags::ST_NOEXEC) {
                restrictions += ",noexec";
            }
            Some(MountEntry { path: path.to_owned(), device, source, kind, access, restrictions })
        };
        let standard = ["/", "/proc", "/dev", "/dev/shm"].map(Path::new);
        let own = self.mounts.iter().map(|mount| mount.path.as_path());
        standard.into_iter().chain(own).filter_map(describe).collect()
    }

    /// The text of `/proc/PID/mounts`.
    pub fn list_mounts(&self, disk: &Disk, table: &FileTable) -> String {
        let mut text = String::new();
        for entry in self.mount_entries(disk, table) {
            let MountEntry { path, source, kind, access, restrictions, .. } = entry;
            text += &format!("{source} {} {kind} {access}{restrictions} 0 0\n", escape(&path));
        }
        text
    }

    /// The text of `/proc/PID/mountinfo`.
    pub fn mount_info(&self, disk: &Disk, table: &mut FileTable) -> String {
        let entries = self.mount_entries(disk, table);
        let mut text = String::new();
        for (index, entry) in entries.iter().enumerate() {
            let MountEntry { path, device, source, kind, access, restrictions } = entry;
            let parent = entries[..index].iter().rposition(|outer| path.starts_with(&outer.path));
            text += &format!(
                "{} {} 0:{} / {} {access}{restrictions} - {kind} {source} {access}\n",
                index + 1,
                parent.unwrap_or(0) + 1,
                table.visible_device(*device),
                escape(path),
            );
        }
        text
    }
}

/// See getmntent(3).
fn escape(path: &Path) -> String {
    let text = path.to_string_lossy().replace('\\', r"\134");
    text.replace(' ', r"\040").replace('\t', r"\011").replace('\n', r"\012")
}
