//! What the operators and expressions of a running statement share.

use std::cell::RefCell;
use std::ops::Deref;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use aurora_datum::{Datum, Error, Result, SqlState, Type, Warnings};
use aurora_engine::{Attempt, Numbering, RowView, Table, Txn};
use aurora_page::{Lsn, ValueRef};
use aurora_session::{Engine, Host, LongValues, Transaction};
use aurora_sql_catalog::error::{OrSql, mysql_code};
use aurora_sql_catalog::{Objects, Sequence, SqlColumn, SqlTable};
use aurora_sql_plan::{Expr, Scan, Slot};
use aurora_sql_syntax::{Privileges, recurse};
use aurora_sql_system::settings::Settings;
use aurora_sql_system::{Directory, Kept, Locks};
use parking_lot::Mutex;
use rustc_hash::FxHashMap;

use super::Inputs;
use super::assignments::Reassigned;
use super::batch::Memo;
use super::change::triggers::Events;
use super::change::{Compound, View};
use super::expression::subquery::SubqueryState;
use super::host::Timed;
use super::large_values::reserve_copies;
use super::rows::{KeySet, Memory, Reservation, Rows};
use super::scan::plain_reads::has_plain_reads;
use super::scan::searched::ReadLocks;
use super::shared::SharedRows;
use super::spool::Spool;
use super::work::{Counts, Usage};
use super::xmin::RowVersions;

/// Units of work between two checks for interrupts and timeouts.
const TICKS_PER_CHECK: u32 = 256;
/// Levels of a tree between two checks of the stack.
const LEVELS_PER_CHECK: u32 = 8;

/// The part of an execution that operators borrow.
pub(super) struct Run {
    inputs: Inputs,
    pub reassigned: Reassigned,
    pub memory: Memory,
    pub usage: Usage,
    pub read_locks: Option<ReadLocks>,
    /// See [`has_plain_reads`].
    pub has_plain_reads: bool,
    pub versions: Mutex<RowVersions>,
}

impl Run {
    pub fn new(mut inputs: Inputs) -> Run {
        if inputs.statement.forgives || !inputs.settings.mysql.is_strict {
            let settings = inputs.settings.clone();
            let report = move |fault: Error| settings.warn(mysql_code(&fault).0, fault.to_string());
            inputs.context.warnings = Some(Warnings(Arc::new(report)));
        }
        let read_locks = ReadLocks::of(&inputs);
        Run {
            memory: Memory::new(inputs.settings.memory_bytes),
            usage: Usage::default(),
            has_plain_reads: has_plain_reads(&inputs, read_locks.is_some()),
            read_locks,
            versions: Mutex::default(),
            reassigned: Reassigned::default(),
            inputs,
        }
    }

    pub fn set_parameters(&mut self, parameters: Vec<Datum>) {
        self.inputs.parameters = parameters;
        self.reassigned = Reassigned::default();
    }

    /// Where a scan notes what it reads, if that is to be locked.
    #[inline]
    pub fn read_locks_of(&self, scan: &Scan) -> Option<&ReadLocks> {
        self.read_locks.as_ref().filter(|locks| locks.covers(scan))
    }

    /// A stored expression has none, and a function that is wrongly declared immutable can still ask for it.
    pub fn transaction(&self) -> Result<&Arc<Transaction>> {
        self.txn.as_ref().ok_or_else(|| {
            Error::unsupported("using the transaction in a check, an index or a generated column")
        })
    }
}

impl Deref for Run {
    type Target = Inputs;

    #[inline]
    fn deref(&self) -> &Inputs {
        self.reassigned.latest().unwrap_or(&self.inputs)
    }
}

/// The error for a plan that breaks the rules of [`aurora_sql_plan`].
#[cold]
pub(super) fn internal(fault: &str) -> Error {
    Error::new(SqlState::INTERNAL_ERROR, format!("invalid plan: {fault}"))
}

/// Identifies a part of the plan.
pub(super) fn address<T>(part: &T) -> usize {
    std::ptr::from_ref(part).addr()
}

/// State that no single operator owns.
#[derive(Default)]
pub(super) struct Caches<'p> {
    /// By address.
    pub subqueries: FxHashMap<usize, Box<SubqueryState<'p>>>,
    /// The elements of IN lists, by address; `None` for a list that may differ from row to row.
    pub lists: FxHashMap<usize, Option<Arc<KeySet<'p>>>>,
    /// The values of the expressions that are computed once, by address.
    pub constants: FxHashMap<usize, Datum>,
    /// The results of the expressions that a batch computes row by row, by address.
    pub memos: FxHashMap<usize, Memo>,
    /// How often each switch has taken its first way, by address; `None` if it can take no other.
    pub switches: FxHashMap<usize, Option<u64>>,
    /// By index in the statement.
    pub shared: FxHashMap<usize, Box<SharedRows<'p>>>,
    /// The WITH queries that depend on an outer row, by id.
    pub with_queries: FxHashMap<usize, Box<Spool<'p>>>,
    /// How often those have been reset. Their operators can be built again, so they cannot count their own runs.
    pub with_runs: i64,
    pub moves: super::moved_rows::KnownMoves,
    /// By the id of the recursion.
    pub work_tables: FxHashMap<usize, Arc<Rows<'p>>>,
    /// By the address of the operator.
    pub counts: FxHashMap<usize, Counts>,
    /// The rows that have failed conditions. [`Env::counting`] assigns them to operators.
    pub removed: u64,
    pub catalog: CatalogCaches,
    pub numbering: RefCell<Numbering>,
    pub compound: Compound<'p>,
    pub trigger_events: Option<Box<Events>>,
    /// Set while the transaction is held in the statement's view.
    pub view: Option<Box<View>>,
    /// The settings of the statement that fetches from a cursor. The cursor's routines run with these.
    pub fetch_settings: Option<Arc<Settings>>,
    /// The memory of [`Run::versions`].
    pub versions: Option<Reservation<'p>>,
    /// Set on a helper thread, which must not run a subquery.
    pub is_helper: bool,
    pub rehearsal: Rehearsal,
    /// Whether every routine leaves the statement's view, as in MySQL, and not only a volatile one.
    pub calls_see_writes: bool,
    ticks: u32,
}

/// `SLEEP` and `GET_LOCK` must run once, and after the locks of their rows. So they do nothing in a read that may have to
/// be repeated, and the statement reads once more when it has its locks.
#[derive(Clone, Copy, Default, PartialEq)]
pub(super) enum Rehearsal {
    #[default]
    Off,
    On,
    /// Such a call has been left out.
    Incomplete,
}

/// What a statement has read of the catalog while it runs.
#[derive(Default)]
pub(super) struct CatalogCaches {
    pub objects: Option<Arc<Objects>>,
    pub directory: Option<Arc<Directory>>,
    /// The same for the readers of columns like `regclass`, which cannot borrow it mutably.
    pub names: OnceLock<Box<Directory>>,
    pub waits: Option<Arc<Locks>>,
    /// The latest name that was cast to each type like `regproc`, and the result. A filter repeats its cast for each row.
    pub conversions: FxHashMap<Type, (Datum, Datum)>,
    /// The rows of the catalog's own relations, by their number.
    pub relations: FxHashMap<usize, Arc<Kept>>,
    /// How many values it has looked up in each of them.
    pub lookups: FxHashMap<usize, usize>,
    /// The text search configurations that it has looked up, by name or OID.
    pub configurations: FxHashMap<Datum, Datum>,
    /// For each `MATCH ... AGAINST`, the share of the table's rows that have each of its words.
    pub word_shares: FxHashMap<Vec<Datum>, Vec<f64>>,
    /// The sequences that it has locked, with the tables of their counters, by their argument and the check that passed.
    pub sequences: FxHashMap<(Datum, Privileges), (Sequence, Arc<Table>)>,
}

impl Caches<'_> {
    /// Whether a switch now takes its second way.
    pub fn has_switched(&self, after: u64, first: &Expr) -> bool {
        self.switches.get(&address(first)) == Some(&Some(after))
    }

    /// Frees all rows and cursors.
    pub fn release(&mut self) {
        self.subqueries.clear();
        self.lists.clear();
        self.memos.clear();
        self.shared.clear();
        self.with_queries.clear();
        self.work_tables.clear();
        self.versions = None;
    }
}

/// A statement while a thread runs it.
pub(super) struct Env<'a, 'p> {
    pub run: &'p Run,
    pub slots: &'a mut [Datum],
    pub caches: &'a mut Caches<'p>,
    pub waiter: Timed<'a>,
    depth: u32,
}

impl<'a, 'p> Env<'a, 'p> {
    pub fn new(
        run: &'p Run,
        slots: &'a mut [Datum],
        caches: &'a mut Caches<'p>,
        host: &'a dyn Host,
        deadline: Option<Instant>,
    ) -> Env<'a, 'p> {
        Env {
            run,
            slots,
            caches,
            waiter: Timed {
                host,
                deadline,
                lock_timeout: run.settings.lock_timeout,
            },
            depth: 0,
        }
    }

    /// Counts a unit of work. Every loop whose length depends on data calls it.
    #[inline]
    pub fn tick(&mut self) -> Result<()> {
        self.caches.ticks = self.caches.ticks.wrapping_add(1);
        if self.caches.ticks.is_multiple_of(TICKS_PER_CHECK) || aurora_memory::is_short() {
            return self.check_interrupt();
        }
        Ok(())
    }

    #[cold]
    pub fn check_interrupt(&self) -> Result<()> {
        aurora_memory::end_promise();
        self.waiter.check()
    }

    /// As [`recurse`], but cheap enough for each row.
    #[inline]
    pub fn deeper<T>(&mut self, level: impl FnOnce(&mut Self) -> T) -> T {
        self.depth += 1;
        let result = match self.depth.is_multiple_of(LEVELS_PER_CHECK) {
            true => recurse(|| level(self)),
            false => level(self),
        };
        self.depth -= 1;
        result
    }

    pub fn set_null(&mut self, slots: &[Slot]) {
        slots
            .iter()
            .for_each(|slot| self.slots[*slot] = Datum::Null);
    }

    /// Runs a step of the transaction to its end.
    #[inline]
    pub fn step<T>(&self, mut step: impl FnMut(&Engine, &mut Txn) -> Attempt<T>) -> Result<T> {
        let mut done = None;
        self.complete(&mut |engine, txn| step(engine, txn).map(|value| done = Some(value)))?;
        Ok(done.unwrap_or_else(|| unreachable!("the step has ended")))
    }

    /// All steps share this code. A short statement takes about six, and a copy for each would miss the CPU's cache.
    #[inline(never)]
    fn complete(&self, step: &mut dyn FnMut(&Engine, &mut Txn) -> Attempt<()>) -> Result<()> {
        self.waiter
            .finish(self.run.transaction()?.later_step(self.waiter, step))
    }

    pub fn snapshot(&self) -> Result<Lsn> {
        self.step(|_, txn| Ok(txn.snapshot()))
    }

    pub fn check_writable(&self) -> Result<()> {
        let Some(txn) = &self.run.txn else {
            return Ok(());
        };
        txn.database()
            .cluster()
            .and_then(|cluster| Ok(cluster.check_writable()?))
            .or_sql()
    }

    /// Writes columns of a row that was read at `at` to their slots.
    #[inline]
    pub fn decode(
        &mut self,
        table: &SqlTable,
        (row, at): (&RowView, Lsn),
        columns: impl Iterator<Item = (usize, Slot)>,
    ) -> Result<()> {
        for (position, slot) in columns {
            self.slots[slot] = self.read_value(&table.columns[position], position, (row, at))?;
        }
        Ok(())
    }

    /// The value at a position of a row, or of an entry of an index.
    #[inline]
    pub fn read_value(
        &self,
        column: &SqlColumn,
        position: usize,
        (row, at): (&RowView, Lsn),
    ) -> Result<Datum> {
        match row.value(position) {
            Ok(ValueRef::Overflow(_)) | Err(_) => self.read_slowly(column, position, (row, at)),
            Ok(value @ ValueRef::Text(_)) if column.names_objects() => {
                self.named(&column.to_datum(value)?, column.ty)
            }
            Ok(value) => column.to_datum(value),
        }
    }

    /// Reads a value within a step, which fetches overflow pages and reports damage.
    #[cold]
    fn read_slowly(
        &self,
        column: &SqlColumn,
        position: usize,
        (row, at): (&RowView, Lsn),
    ) -> Result<Datum> {
        if let Ok(ValueRef::Overflow(reference)) = row.value(position) {
            reserve_copies(reference.len as usize)?;
        }
        let mut long = LongValues::default();
        let value = self.step(|engine, _| match row.value(position)? {
            ValueRef::Overflow(reference) => {
                let kind = aurora_scan::expr::Kind::of(column.stored);
                Ok(aurora_scan::long_value(
                    kind,
                    long.get(engine, at, reference)?.to_vec(),
                ))
            }
            value => Ok(value.to_owned()),
        })?;
        let mut datum = column.to_datum(value.as_ref());
        if column.names_objects() {
            datum = self.named(&datum?, column.ty);
        }
        drop((long, value));
        self.check_interrupt().and(datum)
    }
}
