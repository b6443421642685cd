//! Logs a tree that was built outside of a commit: that of a bulk load, or of a table that a transaction has rewritten.
//!
//! Its rows can be too many for one MTR. So the old and the new tree are compared before the commit, and the
//! differences go into an attachment (change-log data stored outside the commit's entry), which is written over several
//! MTRs. This is called *spooling*. The commit's entry only names the attachment.

use std::cmp::Ordering;
use std::collections::VecDeque;
use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn, Value, encode_row};
use aurora_proto::Volume;
use aurora_scan::expr::Kind;
use aurora_scan::long_value;

use crate::catalog::spec::TableSpec;
use crate::changes::attachment::Attachment;
use crate::changes::format::put_row_change;
use crate::engine::Engine;
use crate::engine::claims::MtrConcurrency;
use crate::error::{Attempt, Stop};
use crate::naming::is_replicated;
use crate::read::cursor::{Cursor, RangeSpec};
use crate::schema::table::Table;
use crate::storage::btree::{Pages, is_empty_leaf};
use crate::storage::edit::Edit;
use crate::storage::effects::{LogTables, Policy};
use crate::storage::overflow::OverflowReader;
use crate::storage::row::RowView;
use crate::txn::{Isolation, Txn};

/// One side of the comparison: a table's rows in key order. Keeps its position if a call must be retried, as after a
/// cache miss.
pub(crate) struct ComparedRows {
    table: Arc<Table>,
    at: Lsn,
    rows: VecDeque<RowView>,
    cursors: VecDeque<Cursor>,
    /// The next row while its long values are being read.
    partial: Option<Vec<Value>>,
    long: Option<OverflowReader>,
    next: Option<(KeyBuf, Vec<u8>)>,
}

impl ComparedRows {
    /// Creates a side that yields `rows` first, and then the rows of each cursor. The cursors must read at `at`.
    pub fn new(
        table: &Arc<Table>,
        at: Lsn,
        rows: Vec<RowView>,
        cursors: Vec<Cursor>,
    ) -> ComparedRows {
        ComparedRows {
            table: table.clone(),
            at,
            rows: rows.into(),
            cursors: cursors.into(),
            partial: None,
            long: None,
            next: None,
        }
    }

    /// Loads the next key and encoded row into `next`, which stays `None` after the last row.
    fn fill<V: Volume>(&mut self, engine: &Engine<V>) -> Attempt<()> {
        while self.next.is_none() {
            if let Some(values) = &mut self.partial {
                for (value, column) in values.iter_mut().zip(self.table.schema.columns()) {
                    if let Value::Overflow(reference) = *value {
                        let start = || OverflowReader::new(reference, self.at);
                        let bytes =
                            engine.resume_overflow_read(self.long.get_or_insert_with(start))?;
                        (*value, self.long) = (long_value(Kind::of(column.data_type), bytes), None);
                    }
                }
                self.next = Some((
                    self.table.key_of(values)?,
                    encode_row(&self.table.schema, values),
                ));
                self.partial = None;
            } else if let Some(row) = self.rows.pop_front() {
                self.partial = Some(row.values()?);
            } else if let Some(cursor) = self.cursors.front_mut() {
                match cursor.next_block(engine)? {
                    Some(block) => self.rows = block.rows()?.into(),
                    None => drop(self.cursors.pop_front()),
                }
            } else {
                break;
            }
        }
        Ok(())
    }
}

/// A comparison of two trees, and the attachment that receives their differences.
pub(crate) struct Spool {
    old: ComparedRows,
    new: ComparedRows,
    is_difference: bool,
    attachment: Attachment,
}

impl Spool {
    pub fn new(log: &Arc<LogTables>, old: ComparedRows, new: ComparedRows) -> Spool {
        Spool {
            old,
            new,
            is_difference: false,
            attachment: Attachment::new(log),
        }
    }

    /// Whether the attachment belongs to the change log of `policy`.
    pub fn is_for(&self, policy: &Policy) -> bool {
        self.attachment.is_for(policy)
    }

    /// Moves the next key's difference into the buffer. Returns false after the last key.
    fn compare<V: Volume>(&mut self, engine: &Engine<V>) -> Attempt<bool> {
        self.old.fill(engine)?;
        self.new.fill(engine)?;
        let order = match (&self.old.next, &self.new.next) {
            (None, None) => return Ok(false),
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (Some((old, _)), Some((new, _))) => old.cmp(new),
        };
        let before = self.old.next.take_if(|_| order.is_le()).map(|(_, row)| row);
        let after = self.new.next.take_if(|_| order.is_ge()).map(|(_, row)| row);
        if before != after {
            put_row_change(
                &mut self.attachment.buffer,
                before.as_deref(),
                after.as_deref(),
            );
        }
        Ok(true)
    }
}

impl<V: Volume> Engine<V> {
    /// Returns the replication settings: whether the change log is on, and whether the cluster is read-only. If they
    /// are not cached, an empty MTR reads them.
    pub(crate) fn policy(&self, concurrency: MtrConcurrency, now_us: i64) -> Attempt<Policy> {
        if let Some(head) = &self.committing.lock().log {
            return Ok(head.policy.clone());
        }
        let read = |edit: &mut Edit<'_>, _: &_| Ok(edit.effects.policy.clone());
        Ok(self
            .mutate_system_with(concurrency, now_us, read, |_, _, _| {})?
            .0)
    }

    /// Creates a comparison side that scans each of `trees` in turn, as of `at`.
    pub(crate) fn side_at(
        &self,
        table: &Arc<Table>,
        trees: &[Arc<Table>],
        at: Lsn,
    ) -> Attempt<ComparedRows> {
        let view = self.begin_txn(Isolation::Snapshot, false, || at);
        let open = |tree| self.range(&view, tree, RangeSpec::default());
        let cursors = trees.iter().map(open).collect::<Attempt<_>>()?;
        Ok(ComparedRows::new(table, at, Vec::new(), cursors))
    }

    /// Writes the rest of an attachment. A retry after a [`Stop`] resumes where it left off.
    pub(crate) fn write_spool(&self, spool: &mut Spool, branch: u64, now_us: i64) -> Attempt<()> {
        loop {
            while !spool.attachment.is_full() && spool.compare(self)? {}
            if spool.attachment.buffer.is_empty() {
                return Ok(());
            }
            self.flush_attachment(&mut spool.attachment, branch, now_us)?;
        }
    }

    /// Writes an attachment for each non-empty table that the transaction has created or rewritten.
    pub(crate) fn spool_drafts(&self, txn: &mut Txn, now_us: i64) -> Attempt<()> {
        if txn.writes.scratch.is_empty() {
            return Ok(());
        }
        let policy = self.policy(MtrConcurrency::Concurrent, now_us)?;
        let Some(log) = &policy.log else {
            return Ok(());
        };
        if txn
            .draft_spools()
            .is_none_or(|of| of.log.entries.id != log.entries.id)
        {
            txn.spools = Some(Box::new(self.plan_spools(txn, log)?));
        }
        let planned = txn
            .spools
            .as_mut()
            .and_then(|any| any.downcast_mut::<DraftSpools>());
        let mut spools = planned.into_iter().flat_map(|planned| &mut planned.spools);
        spools.try_for_each(|spool| self.write_spool(spool, txn.branch, now_us))
    }

    fn plan_spools(&self, txn: &Txn, log: &Arc<LogTables>) -> Attempt<DraftSpools> {
        let (mut spools, at) = (Vec::new(), txn.snapshot());
        for draft in &txn.writes.drafts {
            let is_new_tree = |table: &&Arc<Table>| {
                is_replicated(&table.name)
                    && draft.base.as_ref().is_none_or(|base| base.id != table.id)
            };
            let Some(table) = draft.table.as_ref().filter(is_new_tree) else {
                continue;
            };
            if is_empty_leaf(&*self.view(at).page(table.root)?) {
                continue;
            }
            let has_same_definition = |base: &&Arc<Table>| {
                (&base.name, &base.definition.referenced)
                    == (&table.name, &table.definition.referenced)
                    && TableSpec::of(base) == TableSpec::of(table)
            };
            let mut base = Vec::from_iter(draft.base.iter().filter(has_same_definition).cloned());
            // The journal counts on getting all rows, and not only those that a truncated table has lacked.
            if let [old] = &base[..]
                && txn.writes.is_whole(table.id)
                && !is_empty_leaf(&*self.view(at).page(old.root)?)
            {
                base.clear();
            }
            let old = self.side_at(table, &base, at)?;
            let new = ComparedRows::new(
                table,
                at,
                Vec::new(),
                vec![self.range(txn, table, RangeSpec::default())?],
            );
            spools.push(Spool {
                is_difference: !base.is_empty(),
                ..Spool::new(log, old, new)
            });
        }
        let log = log.clone();
        Ok(DraftSpools { log, spools })
    }
}

/// The attachments of a transaction's new trees.
struct DraftSpools {
    log: Arc<LogTables>,
    spools: Vec<Spool>,
}

impl Txn {
    fn draft_spools(&self) -> Option<&DraftSpools> {
        self.spools.as_ref()?.downcast_ref()
    }
}

impl Edit<'_> {
    /// Makes an attachment a part of this MTR's entry. `table` is the committed definition.
    pub fn log_spool(&mut self, spool: Option<&Spool>, table: &Arc<Table>) -> Attempt<()> {
        if !self.logs_rows_of(table) {
            return Ok(());
        }
        // If the change log was enabled or reconfigured after the caller prepared this commit, the table's rows have
        // not been spooled for the current settings. `WaitCommit` makes the caller retry, and spool them first.
        let spool = spool.filter(|spool| spool.is_for(&self.effects.policy));
        let spool = spool.ok_or(Stop::WaitCommit)?;
        let finished = spool.attachment.finished(table, spool.is_difference);
        self.effects.spooled.push(finished);
        Ok(())
    }

    /// [`Edit::log_spool`] for each new tree of a transaction. `tables` are the definitions being committed.
    pub fn log_draft_spools<'t>(
        &mut self,
        txn: &Txn,
        tables: impl Iterator<Item = &'t Arc<Table>>,
    ) -> Attempt<()> {
        let Some(log) = &self.effects.policy.log else {
            return Ok(());
        };
        if txn.writes.scratch.is_empty() {
            return Ok(());
        }
        let planned = txn
            .draft_spools()
            .filter(|of| of.log.entries.id == log.entries.id);
        let spools = &planned.ok_or(Stop::WaitCommit)?.spools;
        for table in tables {
            if let Some(spool) = spools.iter().find(|spool| spool.new.table.id == table.id) {
                self.log_spool(Some(spool), table)?;
            }
        }
        Ok(())
    }
}
