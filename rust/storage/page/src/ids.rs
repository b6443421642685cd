//! Identifiers of log positions, pages, objects and volumes.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A log sequence number: a record's position in a volume's redo log. LSNs are consecutive, except where a new timeline
/// starts, as after a recovery.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct Lsn(pub u64);

impl Lsn {
    /// "No record", such as the previous LSN of a newly initialized page.
    pub const NONE: Lsn = Lsn(0);

    /// Later than every record; the end of an interval that is still open.
    pub const MAX: Lsn = Lsn(u64::MAX);

    /// The next LSN, saturating at [`Lsn::MAX`].
    pub const fn next(self) -> Lsn {
        Lsn(self.0.saturating_add(1))
    }

    /// The previous LSN, saturating at [`Lsn::NONE`].
    pub const fn prev(self) -> Lsn {
        Lsn(self.0.saturating_sub(1))
    }

    /// This LSN plus `n`, saturating at [`Lsn::MAX`].
    pub const fn offset(self, n: u64) -> Lsn {
        Lsn(self.0.saturating_add(n))
    }

    /// Whether this is [`Lsn::NONE`].
    pub const fn is_none(self) -> bool {
        self.0 == 0
    }
}

/// A page of a volume. Pages are numbered from 0; a segment is a run of them.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct PageId(pub u64);

/// The id of a table or index, which owns pages and extents.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct ObjectId(pub u64);

/// The id of a volume. A record's *origin* is the volume that wrote it, and (origin, LSN) identifies the record
/// permanently.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct VolumeId(pub u64);

macro_rules! display_number {
    ($($name:ident),*) => {$(
        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&self.0, f)
            }
        }
    )*};
}

display_number!(Lsn, PageId, ObjectId, VolumeId);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lsn_arithmetic_stays_within_its_ends() {
        assert_eq!(Lsn(7).next(), Lsn(8));
        assert_eq!(Lsn(7).prev(), Lsn(6));
        assert_eq!(Lsn(7).offset(3), Lsn(10));
        assert_eq!(Lsn::NONE.prev(), Lsn::NONE);
        assert_eq!(Lsn::MAX.next(), Lsn::MAX);
        assert_eq!(Lsn(u64::MAX - 1).offset(9), Lsn::MAX);
        assert!(Lsn::default().is_none());
    }

    #[test]
    fn numbers_show_as_numbers() {
        assert_eq!(format!("{} {} {}", Lsn(5), PageId(6), VolumeId(7)), "5 6 7");
    }
}
