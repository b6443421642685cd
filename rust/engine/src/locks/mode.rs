//! Lock modes, and which of them conflict. Only `AccessExclusive` and `Redefine` block a plain read.
//!
//! Tables have PostgreSQL's eight modes, with variants of the weakest and the strongest. Rows have PostgreSQL's four row lock strengths, some in several variants,
//! and `AwaitWriter`. Each line below is a requested row mode, and `x` means that the request waits:
//!
//! ```text
//!                        held:   KeyShare  ForShare  ForNoKeyUpdate  Update  ForUpdate  Exclusive, Insert
//!   KeyShare                                                                    x          x
//!   ForShare, Share                                        x           x        x          x
//!   ForNoKeyUpdate, Update                    x            x           x        x          x
//!   ForUpdate, Exclusive, Insert    x         x            x           x        x          x
//!   AwaitWriter                                                        x                   x
//! ```

use std::ops::BitOr;

use serde::{Deserialize, Serialize};

/// How a row or a table is locked.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum LockMode {
    /// Keeps writers out of a row or a table.
    Share,
    /// The intention lock on a table whose rows the transaction changes: `ROW EXCLUSIVE`.
    Write,
    /// Excludes every lock but a reader's. A transaction needs it to alter a table, to delete a row, or to change a row's keys.
    Exclusive,
    /// The table mode `ACCESS SHARE`.
    AccessShare,
    /// The intention lock on a table whose rows the transaction locks `FOR SHARE` or `FOR KEY SHARE`: `ROW SHARE`.
    RowShare,
    /// The table mode `SHARE UPDATE EXCLUSIVE`, which admits writers.
    ShareUpdateExclusive,
    /// The table mode `SHARE ROW EXCLUSIVE`.
    ShareRowExclusive,
    /// The table mode `EXCLUSIVE`, which admits only `ACCESS SHARE`.
    ExclusiveButReads,
    /// Prevents the deletion of a row and changes to its keys: `FOR KEY SHARE`, and a child row's lock on its parent.
    KeyShare,
    /// PostgreSQL's `FOR SHARE`. Unlike `Share`, it is granted alongside other shared locks even while a writer waits.
    ForShare,
    /// PostgreSQL's `FOR NO KEY UPDATE`.
    ForNoKeyUpdate,
    /// PostgreSQL's `FOR UPDATE`.
    ForUpdate,
    /// The lock of an update that leaves the row's keys unchanged.
    Update,
    /// A large transaction's lock on a new key. It is not kept once the transaction's memory for locks is used up.
    Insert,
    /// Waits for a transaction that has changed the row, and blocks nobody. A duplicate key check uses it.
    AwaitWriter,
    /// A statement's lock on a table that it reads at READ COMMITTED.
    Read,
    /// An explicit `ACCESS EXCLUSIVE` lock: `Exclusive`, which also waits for all readers and blocks them.
    AccessExclusive,
    /// Conflicts with nothing, and puts the table on the list of closed ones that every writer has.
    Closing,
    /// `Read` at the other levels, or within the application's own process. Its snapshot keeps the table as it was.
    SnapshotRead,
    /// The `ACCESS EXCLUSIVE` lock of a schema change, which admits `SnapshotRead`.
    Redefine,
}

/// A set of lock modes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct ModeSet(u32);

macro_rules! modes {
    ($($mode:ident)|+) => { const { ModeSet::of(&[$(LockMode::$mode),+]) } };
}

impl ModeSet {
    /// The modes that keep every other writer away from a row.
    pub const SOLE_WRITER: ModeSet =
        modes!(ForNoKeyUpdate | Update | ForUpdate | Insert | Exclusive);

    const fn of(modes: &[LockMode]) -> ModeSet {
        match modes {
            [] => ModeSet(0),
            [first, rest @ ..] => ModeSet((1 << *first as u32) | ModeSet::of(rest).0),
        }
    }

    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub fn intersects(self, other: ModeSet) -> bool {
        self.0 & other.0 != 0
    }

    pub fn without(self, other: ModeSet) -> ModeSet {
        ModeSet(self.0 & !other.0)
    }

    pub fn contains(self, mode: LockMode) -> bool {
        self.intersects(mode.into())
    }

    /// Whether a request for `mode` waits for another transaction that holds these modes.
    #[inline]
    pub fn blocks(self, mode: LockMode) -> bool {
        self.intersects(mode.waits_for())
    }

    /// Whether two transactions cannot hold these two sets at the same time.
    pub fn excludes(self, other: ModeSet) -> bool {
        let mut all = LockMode::OF_TABLES.into_iter().chain(LockMode::OF_ROWS);
        all.any(|mode| other.contains(mode) && self.blocks(mode))
    }

    /// Whether these modes are at least as strong as `mode`, so that their holder need not request it.
    #[inline]
    pub fn includes(self, mode: LockMode) -> bool {
        let keeps_row = modes!(Share | ForShare | ForNoKeyUpdate | Update | ForUpdate);
        let stronger = match mode {
            LockMode::SnapshotRead => return !self.without(modes!(Closing)).is_empty(),
            LockMode::Read => return !self.without(modes!(Closing | SnapshotRead)).is_empty(),
            LockMode::Redefine => return self.intersects(modes!(Redefine | AccessExclusive)),
            LockMode::AccessExclusive | LockMode::Closing => return self.contains(mode),
            LockMode::RowShare => modes!(Write),
            LockMode::KeyShare | LockMode::ForShare | LockMode::AwaitWriter => keeps_row,
            LockMode::ForNoKeyUpdate => modes!(Update | ForUpdate),
            _ => ModeSet::default(),
        };
        self.intersects(stronger | modes!(Exclusive | Redefine | AccessExclusive) | mode.into())
    }

    /// Whether the holder of these modes keeps a table on the list of closed ones.
    #[inline]
    pub fn closes_table(self) -> bool {
        self.intersects(modes!(Redefine | AccessExclusive | Closing))
    }

    /// Whether these modes of a row already exclude every transaction that the write mode `mode` would wait for.
    pub fn reserves(self, mode: LockMode) -> bool {
        match mode {
            LockMode::Update => self.intersects(modes!(ForNoKeyUpdate | ForUpdate)),
            LockMode::Exclusive => self.contains(LockMode::ForUpdate),
            _ => false,
        }
    }
}

impl From<LockMode> for ModeSet {
    fn from(mode: LockMode) -> ModeSet {
        ModeSet(1 << mode as u32)
    }
}

impl BitOr for ModeSet {
    type Output = ModeSet;

    fn bitor(self, other: ModeSet) -> ModeSet {
        ModeSet(self.0 | other.0)
    }
}

impl LockMode {
    /// The modes of a table, from the weakest to the strongest.
    pub(crate) const OF_TABLES: [LockMode; 12] = [
        LockMode::SnapshotRead,
        LockMode::Read,
        LockMode::AccessShare,
        LockMode::RowShare,
        LockMode::Write,
        LockMode::ShareUpdateExclusive,
        LockMode::Share,
        LockMode::ShareRowExclusive,
        LockMode::ExclusiveButReads,
        LockMode::Exclusive,
        LockMode::Redefine,
        LockMode::AccessExclusive,
    ];

    /// The modes that only rows have, and that block others.
    pub(crate) const OF_ROWS: [LockMode; 6] = [
        LockMode::KeyShare,
        LockMode::ForShare,
        LockMode::ForNoKeyUpdate,
        LockMode::Update,
        LockMode::ForUpdate,
        LockMode::Insert,
    ];

    /// The modes of other transactions that block a request for this one.
    #[inline]
    pub(crate) fn waits_for(self) -> ModeSet {
        let whole = modes!(Exclusive | Redefine | AccessExclusive);
        let table = whole | modes!(ShareRowExclusive | ExclusiveButReads);
        let row = ModeSet::SOLE_WRITER;
        match self {
            Self::Closing => ModeSet::default(),
            Self::SnapshotRead => modes!(AccessExclusive),
            Self::Read => modes!(Redefine | AccessExclusive),
            Self::AccessShare => whole,
            Self::RowShare => whole | modes!(ExclusiveButReads),
            Self::Write => table | modes!(Share),
            Self::ShareUpdateExclusive => table | modes!(ShareUpdateExclusive | Share),
            Self::Share => row | table | modes!(Write | ShareUpdateExclusive),
            Self::ShareRowExclusive => table | modes!(Write | ShareUpdateExclusive | Share),
            Self::ExclusiveButReads => {
                table | modes!(RowShare | Write | ShareUpdateExclusive | Share)
            }
            Self::Exclusive => {
                ModeSet(u32::MAX).without(modes!(AwaitWriter | Read | SnapshotRead | Closing))
            }
            Self::Redefine => {
                ModeSet(u32::MAX).without(modes!(AwaitWriter | SnapshotRead | Closing))
            }
            Self::AccessExclusive => ModeSet(u32::MAX).without(modes!(AwaitWriter | Closing)),
            Self::KeyShare => modes!(ForUpdate | Insert | Exclusive),
            Self::ForShare => row,
            Self::ForNoKeyUpdate | Self::Update => row | modes!(ForShare | Share),
            Self::ForUpdate | Self::Insert => row | modes!(KeyShare | ForShare | Share),
            Self::AwaitWriter => modes!(Update | Insert | Exclusive),
        }
    }

    /// Whether a request that conflicts with no holder may bypass the wait queue, as PostgreSQL's row locks do.
    pub(crate) fn passes_waiters(self) -> bool {
        modes!(KeyShare | ForShare | ForNoKeyUpdate | Update | AwaitWriter).contains(self)
    }

    /// Whether the mode implies no intent to write.
    pub(crate) fn only_reads(self) -> bool {
        self.is_plain_read()
            || modes!(Share | AccessShare | RowShare | KeyShare | ForShare | AwaitWriter)
                .contains(self)
    }

    /// Whether it is the lock that a query has on its tables.
    #[inline]
    pub fn is_plain_read(self) -> bool {
        modes!(Read | SnapshotRead).contains(self)
    }

    /// Whether a request for this mode may wait for plain reads.
    #[inline]
    pub fn awaits_readers(self) -> bool {
        modes!(Redefine | AccessExclusive).contains(self)
    }

    /// Whether a request for this mode puts its table on the list of closed ones.
    #[inline]
    pub(crate) fn closes_table(self) -> bool {
        ModeSet::from(self).closes_table()
    }

    /// The mode in which a transaction must hold a table to lock one of its rows in this mode.
    #[inline]
    pub(crate) fn intention(self) -> LockMode {
        match self {
            Self::KeyShare | Self::ForShare => Self::RowShare,
            _ => Self::Write,
        }
    }
}
