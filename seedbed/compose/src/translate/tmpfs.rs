//! The three ways to ask for a tmpfs: `tmpfs`, a volume of that type, and `shm_size`.

use std::ops::Not;

use seedbed_scenarios::format::Size;
use serde::Serialize;

use super::keys::Diagnostics;
use super::modes::Mode;
use crate::read::{Node, Result};

/// Options that change nothing for a program that cannot create devices, or mount anything.
const WITHOUT_EFFECT: &str =
    "defaults dev nodev sync async dirsync relatime noatime nodiratime private rprivate mpol";

/// The fields that a mount in the scenario has for a tmpfs.
#[derive(Clone, Debug, Serialize)]
pub(super) struct TmpfsOptions {
    #[serde(skip_serializing_if = "Option::is_none")]
    size: Option<Size>,
    #[serde(skip_serializing_if = "Option::is_none")]
    mode: Option<Mode>,
    owner: String,
    #[serde(rename = "noexec", skip_serializing_if = "Not::not")]
    is_noexec: bool,
    #[serde(rename = "nosuid", skip_serializing_if = "Not::not")]
    is_nosuid: bool,
    #[serde(skip)]
    pub is_read_only: bool,
}

impl TmpfsOptions {
    /// The defaults of Docker. A size of 0 is no limit.
    fn with_size(size: Option<Size>) -> TmpfsOptions {
        TmpfsOptions {
            size: size.filter(|size| size.0 > 0),
            mode: None,
            owner: "0:0".to_owned(),
            is_noexec: true,
            is_nosuid: true,
            is_read_only: false,
        }
    }

    pub fn of_volume(volume: &Node) -> Result<TmpfsOptions> {
        let mode = volume.read("tmpfs.mode", Mode::read)?.filter(|mode| mode.0 > 0);
        Ok(TmpfsOptions { mode, ..TmpfsOptions::with_size(volume.read("tmpfs.size", Node::size)?) })
    }

    pub fn of_shared_memory(size: Size) -> TmpfsOptions {
        TmpfsOptions { mode: Some(Mode(0o1777)), ..TmpfsOptions::with_size(Some(size)) }
    }

    /// Reads a list such as `exec,size=1m` from `node`. A later option overrides an earlier one.
    pub fn parse(list: &str, node: &Node, found: &mut Diagnostics) -> Result<TmpfsOptions> {
        let mut options = TmpfsOptions::with_size(None);
        let (mut user, mut group) = (0, 0);
        for option in list.split(',').filter(|option| !option.is_empty()) {
            let (name, text) = option.split_once('=').unwrap_or((option, ""));
            let value = node.with_scalar(text);
            match name {
                "ro" | "rw" => options.is_read_only = name == "ro",
                "noexec" | "exec" => options.is_noexec = name == "noexec",
                "nosuid" | "suid" => options.is_nosuid = name == "nosuid",
                // A percentage refers to the memory of the real machine.
                "size" if !text.ends_with('%') => {
                    options.size = Some(value.size()?).filter(|size| size.0 > 0);
                }
                "mode" => options.mode = Some(Mode::read(&value)?),
                "uid" => user = value.count()?,
                "gid" => group = value.count()?,
                _ if WITHOUT_EFFECT.split(' ').any(|other| other == name) => {}
                _ => found.reject(
                    node,
                    "tmpfs-options",
                    &format!("a simulated tmpfs lacks `{option}`"),
                ),
            }
        }
        Ok(TmpfsOptions { owner: format!("{user}:{group}"), ..options })
    }
}
