//! The write-ahead log (WAL) of a disk: records that its nodes have accepted and not yet flushed.
//!
//! ```text
//!   file, 16 MiB   | stripe | stripe | stripe | ...                        zero-filled first, recycled when trimmed
//!   stripe         | block of node 0 | block of node 1 | ... | node k-1 |  k x 4 KiB, written by one write
//!   block          | header | fragment | fragment | ... | zeros |          the same fragments in every block
//!   fragment       | header crc | body crc | length | flags | index | group | body
//! ```
//! The entries of one append form a *group*. A group is encoded once and split into *fragments* at block boundaries,
//! and the fragments are copied into every node's block. One intact copy of a fragment is enough: opening the WAL
//! repairs the other blocks of the *stripe*. Block headers also carry the *trim mark*, the position where replay
//! starts.
//!
//! Groups are numbered without gaps, and each append is synced before the next begins, so the log needs no end marker.
//! An incomplete group at the end is a torn write and is truncated. An incomplete group followed by a later one is
//! corruption.
//!
//! The next append rewrites a partly filled stripe as a whole. It only adds fragments, so the existing bytes are the
//! same in the old and new version of each sector, and a torn write cannot harm acknowledged data. The one exception is
//! the trim mark in the last stripe: see [`LogDevice::shrink`].
//!
//! Fragment checksums are seeded with the WAL's salt, the stripe number (which is never reused) and the offset in the
//! block. Stale data in a recycled file and blocks of another WAL therefore fail the check. A block that the disk wrote
//! to the wrong offset is recognised by its header, and recovered when the WAL is opened.
//!
//! On an encrypting disk, a group is sealed before it is split. Fragments, checksums and torn writes are unaffected.
//!
//! A disk has one such WAL for each zone, so that no file holds the only copy of a commit: see [`WalSet`].

pub(crate) mod misdirected;
pub(crate) mod token;

mod append;
mod block;
mod copy;
mod device;
mod files;
mod frame;
mod heal;
mod recovery;
mod replay;
mod rollback;
mod salvage;
mod set;

pub use append::Appended;
pub use device::{LogConfig, LogDevice};
pub use files::is_wal_file;
pub use frame::{LogEntry, Ticket};
pub use recovery::{FoundWals, KnownEnd};
pub use replay::Replay;
pub use set::{WalLayout, WalLocation, WalSet};

/// A position in the log, between two groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The sequence number of the group (append) that begins here. Groups are numbered without gaps.
    pub(crate) group: u64,
    /// The stripe in which the group begins. If that stripe is full, the group begins in the next one.
    pub(crate) stripe: u64,
}

impl Position {
    pub(crate) const START: Position = Position {
        group: 1,
        stripe: 0,
    };

    /// The number of groups before this position.
    pub fn groups(&self) -> u64 {
        self.group - 1
    }
}
