//! Tells a directory from a copy of it, even if the copy has the same path.
//!
//! A copy gets a new inode, and a creation time that no tool can set. Both survive a reboot, a rename, and a mount on
//! another machine or in another container. Device numbers and host names do not, so they play no part.

use serde::{Deserialize, Serialize};

/// What the file system knows about a directory that copying its files does not preserve.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DirectoryId {
    /// The inode number.
    pub inode: u64,
    /// The creation time in nanoseconds since 1970, if the file system reports one.
    pub created_ns: Option<u64>,
}

impl DirectoryId {
    /// Whether two ids are known to be those of different directories.
    pub fn differ(one: Option<DirectoryId>, other: Option<DirectoryId>) -> bool {
        // Prefer the time: some file systems renumber their inodes at each mount, and all reuse the numbers.
        let differ = |(one, other): (DirectoryId, DirectoryId)| {
            let times = one.created_ns.zip(other.created_ns);
            times.map_or(one.inode != other.inode, |(one, other)| one != other)
        };
        one.zip(other).is_some_and(differ)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_inode_decides_only_without_two_creation_times() {
        let id = |inode, created_ns| Some(DirectoryId { inode, created_ns });
        assert!(DirectoryId::differ(id(2, Some(5)), id(2, Some(6))));
        assert!(!DirectoryId::differ(id(2, Some(5)), id(3, Some(5))));
        assert!(DirectoryId::differ(id(2, Some(5)), id(3, None)));
        assert!(!DirectoryId::differ(id(2, None), id(2, Some(5))));
        assert!(!DirectoryId::differ(None, id(2, Some(5))));
    }
}
