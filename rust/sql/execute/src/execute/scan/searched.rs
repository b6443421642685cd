//! Notes what the scans of a statement of MySQL's dialect have searched, so that it can be locked as InnoDB would.
//!
//! | Scan | REPEATABLE READ, SERIALIZABLE | READ COMMITTED |
//! |---|---|---|
//! | Of a target, or with a locking clause | Locks the rows and gaps of its ranges | Waits for their writers |
//! | Of another table in a change, or in any query of a SERIALIZABLE transaction | The same, with shared locks | Nothing |
//! | In `SET`, `IF` or the like | The same | Waits for their writers, and shares the rows that pass |
//!
//! A lock may move the snapshot, so the locks are taken after the scans: see `change::read_locks`.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::{
    Attempt, Isolation, LockMode, LockWaitPolicy, RowView, SearchedRange, Table, temporary_owner,
};
use aurora_page::{KeyBuf, ObjectId};
use aurora_sql_plan::key_ranges::{Interval, intervals};
use aurora_sql_plan::{Action, ChangeKind, Plan, RowLock, Scan, Slot};
use parking_lot::Mutex;
use smallvec::SmallVec;

use super::key_of;
use crate::execute::env::{Env, address};
use crate::execute::{Inputs, locks_as_expression};

/// Beyond this many searches or single rows of a table, one lock of the table takes their place.
const NOTES_MAX: usize = 100_000;

/// How the rows of a scan are locked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Role {
    pub mode: LockMode,
    pub waiting: LockWaitPolicy,
    /// Set for an update at READ COMMITTED. In a range of the primary key, it tests the committed version of a row, and so
    /// waits only for those that pass.
    is_semi_consistent: bool,
}

impl Role {
    const fn of(mode: LockMode, waiting: LockWaitPolicy) -> Role {
        Role {
            mode,
            waiting,
            is_semi_consistent: false,
        }
    }
}

/// One run of a scan.
pub(crate) struct Searched {
    /// The ranges of each of its searches, in the order in which they are read.
    pub ranges: Vec<Vec<SearchedRange>>,
    /// False for a semi-consistent search.
    pub awaits_writers: bool,
    pub progress: Mutex<Progress>,
}

#[derive(Default)]
pub(crate) struct Progress {
    /// The last row that it has given, with the position of its search. `None` once it has reached its end.
    pub stopped_at: Option<(usize, RowView)>,
    /// Whether a row has failed its conditions.
    pub has_rejected: bool,
    /// Whether it is among the notes that are yet to be locked.
    pub is_noted: bool,
}

/// What was read of one table in one role.
pub(crate) struct Read {
    pub table: Arc<Table>,
    pub role: Role,
    /// Slots are numbered in the order in which the statement names its tables.
    pub first_slot: Slot,
    pub searches: Vec<Arc<Searched>>,
    pub keys: Vec<KeyBuf>,
    pub is_whole: bool,
}

pub(crate) struct ReadLocks {
    /// Whether the level is above READ COMMITTED.
    pub locks_ranges: bool,
    /// Whether the tables without a role of their own get shared locks.
    pub shares_others: bool,
    noted: Mutex<Noted>,
}

#[derive(Default)]
struct Noted {
    /// The slots of the targets, and of the tables with a locking clause.
    roles: SmallVec<[(SmallVec<[Slot; 16]>, Role); 1]>,
    /// The addresses of the lookups by key whose row gets its lock from the operator above.
    direct: SmallVec<[usize; 2]>,
    /// Whether someone will take the notes.
    is_open: bool,
    reads: Vec<Read>,
    locked_tables: Vec<(ObjectId, LockMode)>,
}

impl Noted {
    /// `None` if the whole table is locked already.
    fn read_of(&mut self, table: &Arc<Table>, role: Role, slot: Slot) -> Option<&mut Read> {
        if !self.is_open || self.locked_tables.contains(&(table.id, role.mode)) {
            return None;
        }
        let is_same = |read: &Read| (read.table.id, read.role) == (table.id, role);
        let at = self.reads.iter().position(is_same).unwrap_or_else(|| {
            self.reads.push(Read {
                table: table.clone(),
                role,
                first_slot: slot,
                searches: Vec::new(),
                keys: Vec::new(),
                is_whole: false,
            });
            self.reads.len() - 1
        });
        Some(&mut self.reads[at])
    }
}

impl ReadLocks {
    /// `None` for a statement that takes no such locks. Under `LOCK TABLES` nobody else can change what it reads.
    pub fn of(inputs: &Inputs) -> Option<ReadLocks> {
        let (statement, settings) = (&inputs.statement, &inputs.settings);
        let modes = settings.modes;
        let is_wanted = settings.is_mysql()
            && modes.isolation == Isolation::ReadCommitted
            && settings.mysql.locked_tables.is_none()
            && !statement.tables.is_empty()
            && !inputs.txn.as_ref()?.options.read_only;
        let mut noted = Noted::default();
        let shares_others = match &statement.action {
            _ if !is_wanted => return None,
            Action::Query(_) if locks_as_expression(statement, settings) => true,
            Action::Query(_) if statement.writes || modes.locks_all_reads => modes.locks_all_reads,
            Action::Query(_) => return None,
            Action::Change(change) => {
                change.in_turn.as_ref()?;
                for (target, kind) in change.targets() {
                    match kind {
                        ChangeKind::Insert { .. } if modes.locks_ranges => continue,
                        ChangeKind::Insert { .. } => return None,
                        _ => {}
                    }
                    let role = Role {
                        is_semi_consistent: !modes.locks_ranges
                            && matches!(kind, ChangeKind::Update { .. }),
                        ..Role::of(LockMode::Exclusive, LockWaitPolicy::Wait)
                    };
                    noted.roles.push((target.slots[..].into(), role));
                }
                if let Plan::Scan(scan) = &change.source.plan
                    && !noted.roles.is_empty()
                    && !change.has_subquery()
                {
                    noted.direct.push(address::<Scan>(scan));
                }
                modes.locks_ranges
            }
        };
        Some(ReadLocks {
            locks_ranges: modes.locks_ranges,
            shares_others,
            noted: Mutex::new(noted),
        })
    }

    /// Registers a locking clause. Returns whether its operator is to note the rows of `input` instead of locking them.
    pub fn add_clause(&self, locks: &[RowLock], input: &Plan) -> bool {
        let mut noted = self.noted.lock();
        for lock in locks {
            if !noted.roles.iter().any(|(slots, _)| slots[..] == lock.slots) {
                let role = Role::of(lock.mode, lock.waiting);
                noted.roles.push((lock.slots[..].into(), role));
            }
        }
        if let Plan::Scan(scan) = input
            && scan.access.is_key_lookup(&scan.table)
        {
            if !noted.direct.contains(&address::<Scan>(scan)) {
                noted.direct.push(address::<Scan>(scan));
            }
            return false;
        }
        noted.is_open && locks.iter().all(|of| of.waiting != LockWaitPolicy::Skip)
    }

    fn role_in(&self, noted: &Noted, scan: &Scan) -> Option<Role> {
        let fills = |slots: &[Slot]| scan.columns.iter().any(|(_, slot)| slots.contains(slot));
        let own = noted.roles.iter().find(|(slots, _)| fills(slots));
        let shared =
            || (self.shares_others).then_some(Role::of(LockMode::Share, LockWaitPolicy::Wait));
        own.map(|(_, role)| *role)
            .or_else(shared)
            .filter(|_| temporary_owner(scan.table.name()).is_none())
    }

    /// Whether a scan at READ COMMITTED must note each row that passes, because no operator above it locks them.
    #[inline]
    pub fn notes_rows_of(&self, scan: &Scan) -> bool {
        let is_shared = |role: Role| role == Role::of(LockMode::Share, LockWaitPolicy::Wait);
        self.shares_others
            && !self.locks_ranges
            && (self.role_in(&self.noted.lock(), scan)).is_some_and(is_shared)
    }

    /// Whether what a scan reads is to be noted.
    pub fn covers(&self, scan: &Scan) -> bool {
        self.role_in(&self.noted.lock(), scan).is_some()
    }

    fn with_read(&self, scan: &Scan, note: impl FnOnce(&mut Read)) {
        let mut noted = self.noted.lock();
        let slot = scan.columns.first().map_or(Slot::MAX, |(_, slot)| *slot);
        if let Some(role) = self.role_in(&noted, scan)
            && let Some(read) = noted.read_of(scan.table.table(), role, slot)
            && !read.is_whole
        {
            note(read);
            let is_full = read.searches.len().max(read.keys.len()) > NOTES_MAX;
            read.is_whole |= is_full;
        }
    }

    /// Begins a run of a scan. `found` has the intervals of each search, in ascending order.
    pub fn begin_search<'i>(
        &self,
        scan: &Scan,
        found: impl Iterator<Item = (usize, &'i Interval)>,
    ) -> Arc<Searched> {
        let (access, role) = (&scan.access, self.role_in(&self.noted.lock(), scan));
        let mut ranges = vec![Vec::new(); access.searches.len()];
        let mut awaits_writers = !role.is_some_and(|of| of.is_semi_consistent);
        for (search, interval) in found {
            let index = access.searches[search].index.clone();
            awaits_writers |= index.is_some() || interval.is_key;
            ranges[search].push(SearchedRange {
                index,
                low: interval.low.clone(),
                high: interval.high.clone(),
                reverse: access.reverse,
            });
        }
        if access.reverse {
            ranges.iter_mut().for_each(|ranges| ranges.reverse());
        }
        Arc::new(Searched {
            ranges,
            awaits_writers,
            progress: Mutex::default(),
        })
    }

    /// Notes that a run has come to a row that it gives, or else to its end.
    pub fn note_progress(
        &self,
        scan: &Scan,
        searched: &Arc<Searched>,
        row: Option<(usize, &RowView)>,
        has_rejected: bool,
    ) {
        let access = &scan.access;
        let is_in_order =
            access.reordered.is_empty() && (access.searches.len() == 1 || !access.reverse);
        let mut progress = searched.progress.lock();
        progress.stopped_at = (row.filter(|_| is_in_order)).map(|(at, row)| (at, row.clone()));
        progress.has_rejected |= has_rejected;
        if !std::mem::replace(&mut progress.is_noted, true) {
            drop(progress);
            self.with_read(scan, |read| read.searches.push(searched.clone()));
        }
    }

    /// Notes a lookup by the primary key. `passes` is `None` if there is no such row.
    pub fn note_lookup(&self, scan: &Scan, key: KeyBuf, passes: Option<bool>) {
        if passes == Some(true) && self.notes_rows_of(scan) {
            return self.with_read(scan, |read| read.keys.push(key));
        }
        let is_direct = || self.noted.lock().direct.contains(&address(scan));
        if passes == Some(true) && (!self.locks_ranges || is_direct()) || !self.covers(scan) {
            return;
        }
        let interval = Interval::of_key(key);
        let searched = self.begin_search(scan, std::iter::once((0, &interval)));
        self.note_progress(scan, &searched, None, passes == Some(false));
    }

    /// Notes a row that an inverted index has found, or one for [`ReadLocks::notes_rows_of`].
    pub fn note_row(&self, scan: &Scan, row: &RowView) -> Attempt<()> {
        let key = key_of(scan.table.table(), row)?;
        let is_wanted = self.locks_ranges || self.notes_rows_of(scan);
        self.with_read(scan, |read| {
            if is_wanted && read.role.waiting != LockWaitPolicy::Skip {
                read.keys.push(key);
            }
        });
        Ok(())
    }

    /// Notes a row that a locking clause returns. Returns false if there are too many, and the caller must lock it.
    pub fn note_locked(&self, table: &Arc<Table>, lock: &RowLock, key: &KeyBuf) -> bool {
        let mut noted = self.noted.lock();
        let (role, slot) = (Role::of(lock.mode, lock.waiting), lock.slots[0]);
        let read = noted.read_of(table, role, slot);
        let read = read.filter(|read| read.keys.len() < NOTES_MAX);
        read.map(|read| read.keys.push(key.clone())).is_some()
    }

    /// Whether each of these tables is locked as a whole, or will be, so that reading on adds no locks.
    pub fn has_whole<'t>(&self, mut tables: impl Iterator<Item = &'t Arc<Table>>) -> bool {
        let noted = self.noted.lock();
        let is_whole = |read: &&Read| read.is_whole;
        let whole = (noted
            .reads
            .iter()
            .filter(is_whole)
            .map(|read| read.table.id))
        .chain(noted.locked_tables.iter().map(|(id, _)| *id));
        whole.clone().next().is_some() && tables.all(|table| whole.clone().any(|id| id == table.id))
    }

    /// Removes the notes, and returns them in the order in which the statement names their tables. An application that
    /// names its tables in the order in which it locks them must get no deadlock.
    pub fn take(&self) -> Vec<Read> {
        let mut noted = self.noted.lock();
        noted.is_open = true;
        let mut reads = std::mem::take(&mut noted.reads);
        reads.sort_by_key(|read| read.first_slot);
        reads
    }

    pub fn note_table_lock(&self, read: &Read) {
        let lock = (read.table.id, read.role.mode);
        self.noted.lock().locked_tables.push(lock);
    }
}

/// Notes a scan that runs as a parallel query, and so reads all its ranges. If that is the whole table, which is large, one
/// lock of the table takes the place of those of its rows.
pub(crate) fn note_pushed<'p>(env: &mut Env<'_, 'p>, scan: &'p Scan) -> Result<()> {
    let run = env.run;
    let Some(locks) = run.read_locks_of(scan) else {
        return Ok(());
    };
    let mut found = Vec::new();
    for (position, search) in scan.access.searches.iter().enumerate() {
        let own = intervals(&scan.table, search, &mut |expr| env.value(expr))?;
        found.extend(own.into_iter().map(|interval| (position, interval)));
    }
    let searched = locks.begin_search(scan, found.iter().map(|(at, of)| (*at, of)));
    locks.note_progress(scan, &searched, None, false);
    if found
        .iter()
        .any(|(_, of)| of.low.is_empty() && of.high.is_none())
    {
        locks.with_read(scan, |read| read.is_whole = locks.locks_ranges);
    }
    Ok(())
}
