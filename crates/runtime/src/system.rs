//! The calls about disks and users whose form differs between Linux and macOS.

use std::ffi::CStr;
use std::io;
use std::path::Path;

use nix::sys::statvfs::statvfs;
use nix::unistd::{Gid, Uid};

/// The size of a file system, in bytes.
#[derive(Debug, Clone, Copy)]
pub struct DiskSpace {
    /// What a user other than root can still write.
    pub available: u64,
    pub total: u64,
}

/// Measures the file system that holds `path`.
pub fn disk_space(path: &Path) -> io::Result<DiskSpace> {
    // The number of blocks has 32 bits on macOS.
    fn bytes(blocks: impl Into<u64>, block_size: impl Into<u64>) -> u64 {
        blocks.into().saturating_mul(block_size.into())
    }
    let disk = statvfs(path)?;
    let block_size = disk.fragment_size();
    Ok(DiskSpace {
        available: bytes(disk.blocks_available(), block_size),
        total: bytes(disk.blocks(), block_size),
    })
}

/// Gives up root for good. The process gets the groups of `account`, or without one only `group`.
#[cfg(target_os = "linux")]
pub fn become_user(user: Uid, group: Gid, account: Option<&CStr>) -> nix::Result<()> {
    match account {
        Some(name) => nix::unistd::initgroups(name, group)?,
        None => nix::unistd::setgroups(&[group])?,
    }
    nix::unistd::setgid(group)?;
    nix::unistd::setuid(user)
}

/// Fails, because nix cannot drop root's further groups here.
#[cfg(not(target_os = "linux"))]
pub fn become_user(_user: Uid, _group: Gid, _account: Option<&CStr>) -> nix::Result<()> {
    Err(nix::Error::ENOTSUP)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disk_has_no_more_room_than_its_size() {
        let DiskSpace { available, total } = disk_space(&std::env::temp_dir()).unwrap();
        assert!(0 < available && available <= total);
    }
}
