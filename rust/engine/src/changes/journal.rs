//! A transaction's journal (`txn::journal`) in the change log: in its entry, or in an attachment if it is large.

use std::sync::Arc;

use aurora_page::{put_length_prefixed, put_varint};
use aurora_proto::Volume;
use rustc_hash::{FxHashMap, FxHashSet};

use crate::changes::attachment::Attachment;
use crate::changes::format::tag;
use crate::changes::tables::LOG_ENTRIES;
use crate::engine::Engine;
use crate::engine::claims::MtrConcurrency;
use crate::error::{Attempt, EngineError, Stop};
use crate::schema::definition::Subject;
use crate::schema::table::Table;
use crate::storage::edit::Edit;
use crate::storage::effects::LoggedJournal;
use crate::txn::Txn;
use crate::txn::journal::{JournalMode, JournalReader, RawStep, kind, put_numbered};

/// The table name that a transaction locks before it decides on its journal, if no write lock on a table shows it.
pub const JOURNAL_LOCK: &str = "aurora.internal.journal";

/// Whether transactions keep a journal. They do so only while [`LOG_ENTRIES`] has this annotation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Order {
    /// Those that have begun without one may still commit.
    Wanted,
    /// They may not. A slot can begin from here on.
    Required,
}

impl Order {
    /// The label of the annotation.
    pub const LABEL: &'static str = "order";

    /// The text of the annotation.
    pub fn text(self) -> &'static str {
        match self {
            Order::Wanted => "wanted",
            Order::Required => "required",
        }
    }

    /// Reads the annotation.
    pub fn of(entries: &Table) -> Option<Order> {
        let text = (entries.definition).annotation(Subject::Table, Order::LABEL)?;
        let all = [Order::Wanted, Order::Required];
        all.into_iter().find(|order| order.text() == text)
    }
}

/// A large journal on its way to an attachment. If little of it is left without the whole tables, that stays in the
/// buffer, and goes into the entry.
struct JournalSpool {
    reader: JournalReader,
    attachment: Attachment,
}

impl<V: Volume> Engine<V> {
    /// Writes a large journal ahead of its commit. A retry after a [`Stop`] resumes where it left off.
    #[inline]
    pub(crate) fn spool_journal(&self, txn: &mut Txn, now_us: i64) -> Attempt<()> {
        match txn.writes.journal.is_large() {
            true => self.spool_large_journal(txn, now_us),
            false => Ok(()),
        }
    }

    #[inline(never)]
    fn spool_large_journal(&self, txn: &mut Txn, now_us: i64) -> Attempt<()> {
        let policy = self.policy(MtrConcurrency::Concurrent, now_us)?;
        let Some(log) = policy.log.as_ref().filter(|log| log.is_ordered) else {
            return Ok(());
        };
        let kept = (txn.journal_spool.take())
            .and_then(|any| any.downcast::<JournalSpool>().ok())
            .filter(|spool| spool.attachment.is_for(&policy));
        let mut spool = kept.unwrap_or_else(|| {
            Box::new(JournalSpool {
                reader: JournalReader::default(),
                attachment: Attachment::new(log),
            })
        });
        let written = self.write_journal(&mut spool, txn, now_us);
        txn.journal_spool = Some(spool);
        written
    }

    fn write_journal(&self, spool: &mut JournalSpool, txn: &Txn, now_us: i64) -> Attempt<()> {
        let JournalSpool { reader, attachment } = spool;
        loop {
            while !attachment.is_full() && reader.read(&txn.writes, &mut attachment.buffer)? {}
            if attachment.buffer.is_empty() || attachment.id().is_none() && !attachment.is_full() {
                return Ok(());
            }
            self.flush_attachment(attachment, txn.branch, now_us)?;
        }
    }

    /// Makes the journal a part of the commit's entry, if the log keeps journals.
    #[inline]
    pub(crate) fn log_journal(&self, edit: &mut Edit<'_>, txn: &Txn) -> Attempt<()> {
        edit.effects.changes_rows |= txn.writes.journal.count > 0;
        let order = match &edit.effects.policy.log {
            Some(log) if log.is_ordered => Order::of(&log.entries),
            _ => return Ok(()),
        };
        match (txn.writes.journal.mode, order) {
            // The slot's creator waits for such transactions. It misses one only if that has lost its locks.
            (JournalMode::Off, Some(Order::Required)) => {
                return Err(EngineError::SerializationFailure {
                    table: LOG_ENTRIES.to_owned(),
                    what: "the absence of replication slots".to_owned(),
                    snapshot: txn.snapshot(),
                    by: edit.at,
                }
                .into());
            }
            (JournalMode::Off | JournalMode::Net, _) => {}
            _ => edit.effects.journal = Some(Box::new(self.logged_journal(edit, txn)?)),
        }
        Ok(())
    }

    #[inline(never)]
    fn logged_journal(&self, edit: &Edit<'_>, txn: &Txn) -> Attempt<LoggedJournal> {
        let journal = &txn.writes.journal;
        let (attachment, steps) = match journal.is_large() {
            false => (None, JournalReader::read_small(&txn.writes)),
            true => {
                // The log may have begun to keep journals since the commit began. The retry then spools this one.
                let spool = (txn.journal_spool.as_ref())
                    .and_then(|any| any.downcast_ref::<JournalSpool>())
                    .filter(|spool| spool.attachment.is_for(&edit.effects.policy));
                let attachment = &spool.ok_or(Stop::WaitCommit)?.attachment;
                (attachment.id(), attachment.buffer.clone())
            }
        };
        // A write may have waited for a change of its table's annotations, and so have an older definition.
        let newest = |table: &Arc<Table>| {
            let mut bases = (txn.writes.drafts.iter()).filter_map(|draft| draft.base.as_ref());
            match bases.find(|base| base.id == table.id) {
                _ if table.is_draft() => Ok(table.clone()),
                Some(base) => Ok(base.clone()),
                None => self.check_still_live(table, edit.at),
            }
        };
        Ok(LoggedJournal {
            origin: journal.origin.clone(),
            tables: journal.tables.iter().map(newest).collect::<Attempt<_>>()?,
            count: journal.count,
            attachment,
            steps,
        })
    }
}

impl LoggedJournal {
    /// Appends its event. `indexes` are those of its tables in the entry, and `net` the entry's row changes.
    pub fn put(&self, out: &mut Vec<u8>, indexes: &[usize], net: &[(Arc<Table>, Vec<u8>)]) {
        out.push(tag::JOURNAL);
        put_length_prefixed(out, &self.origin);
        put_varint(out, indexes.len() as u64);
        for index in indexes {
            put_varint(out, *index as u64);
        }
        put_varint(out, self.attachment.unwrap_or(0) as u64);
        put_length_prefixed(out, &self.without_copies(net));
    }

    /// The steps, with a reference in place of each row change that is also a net change.
    fn without_copies(&self, net: &[(Arc<Table>, Vec<u8>)]) -> Vec<u8> {
        let mut ranks = FxHashMap::<(usize, &[u8]), usize>::default();
        let mut listed = FxHashSet::<usize>::default();
        let (mut steps, mut out, mut current) = (&self.steps[..], Vec::new(), None);
        while let Some(step) = RawStep::split_off(&mut steps) {
            if step.kind == kind::TABLE {
                let table = step.number().and_then(|index| self.tables.get(index));
                let is_same = |of: &Arc<Table>| table.is_some_and(|table| Arc::ptr_eq(table, of));
                current = net.iter().position(|(of, _)| is_same(of));
                if let Some(at) = current.filter(|at| listed.insert(*at)) {
                    let mut rows = &net[at].1[..];
                    let rows = std::iter::from_fn(|| RawStep::split_off(&mut rows));
                    ranks.extend(rows.enumerate().map(|(rank, row)| ((at, row.bytes), rank)));
                }
            }
            let place = current.filter(|_| step.is_row());
            match place.and_then(|at| ranks.get(&(at, step.bytes))) {
                Some(rank) => put_numbered(&mut out, kind::NET, *rank),
                None => out.extend_from_slice(step.bytes),
            }
        }
        out
    }
}
