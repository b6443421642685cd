//! A transaction's *journal*: its changes as *steps*, in the order in which it has made them.
//!
//! The write buffer has only the net change of each row, and the consumers of replication slots need every change. So
//! while the cluster has a slot, a transaction also keeps a journal, which its commit adds to the change log. All but
//! the last megabyte is in a temporary file.
//!
//! Most transactions change each table in one *run* of steps, once for each row and in key order. Such a run equals the
//! table's net change, which the log has anyway. The table is then *whole*, and one step stands for its run.

use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn, ObjectId, put_length_prefixed, put_varint, read_varint};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

use crate::error::EngineError;
use crate::naming::is_journaled;
use crate::schema::table::Table;
use crate::spill::{SpillBlock, SpillSpace};
use crate::txn::{Txn, Writes};

/// The size of the steps that may stay in memory.
pub(crate) const JOURNAL_BYTES_MAX: usize = 1 << 20;

/// The first byte of a step. Those of rows are the flags of a row change in the log.
pub(crate) mod kind {
    pub const DELETE: u8 = 1;
    pub const INSERT: u8 = 2;
    pub const UPDATE: u8 = 3;
    pub const TABLE: u8 = 4;
    pub const WHOLE: u8 = 5;
    pub const NET: u8 = 6;
    pub const TRUNCATE: u8 = 7;
    pub const PARENT: u8 = 8;
    pub const NOTE: u8 = 9;
}

/// An encoded step: a kind and one field, or two for an update.
pub(crate) struct RawStep<'b> {
    pub kind: u8,
    pub fields: [&'b [u8]; 2],
    /// All of it.
    pub bytes: &'b [u8],
}

impl<'b> RawStep<'b> {
    /// Takes the first step off `input`, if that has all of it.
    #[inline]
    pub fn split_off(input: &mut &'b [u8]) -> Option<RawStep<'b>> {
        let (all, mut at) = (*input, 1);
        let (kind, mut fields) = (*all.first()?, [&all[..0]; 2]);
        for field in &mut fields[..1 + usize::from(kind == kind::UPDATE)] {
            let length = usize::try_from(read_varint(all, &mut at).ok()?).ok()?;
            *field = all.get(at..at.checked_add(length)?)?;
            at += length;
        }
        let bytes = input.split_off(..at)?;
        Some(RawStep {
            kind,
            fields,
            bytes,
        })
    }

    pub fn is_row(&self) -> bool {
        self.kind <= kind::UPDATE
    }

    /// The number in a step that has nothing else.
    pub fn number(&self) -> Option<usize> {
        usize::try_from(read_varint(self.fields[0], &mut 0).ok()?).ok()
    }
}

/// Appends a step that has one number.
pub(crate) fn put_numbered(out: &mut Vec<u8>, kind: u8, number: usize) {
    let start = out.len();
    out.extend([kind, 0]);
    put_varint(out, number as u64);
    out[start + 1] = (out.len() - start - 2) as u8;
}

/// Whether a journal has the transaction's changes of rows.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(crate) enum JournalMode {
    /// No row of a user's table has changed yet.
    #[default]
    Undecided,
    On,
    /// There was no slot at the first change.
    Off,
    /// The transaction replays net changes, which have no order.
    Net,
}

/// Steps in the temporary file.
struct Block {
    address: SpillBlock,
    /// A rollback may have left only a part.
    bytes: usize,
    has_only_rows: bool,
}

#[derive(Default)]
pub(crate) struct Journal {
    pub mode: JournalMode,
    /// While this is set, writes leave no steps.
    pub is_paused: bool,
    pub origin: Vec<u8>,
    /// The definitions that the steps name by their index.
    pub tables: Vec<Arc<Table>>,
    indexes: FxHashMap<(ObjectId, Lsn), usize>,
    /// For each tree that has been written: the definition of its only run, if that equals its net change.
    pub runs: FxHashMap<ObjectId, Option<usize>>,
    /// The definition and the key of the last step, if that is a row.
    last: Option<(usize, KeyBuf)>,
    /// The number of steps that a consumer may get.
    pub count: u64,
    /// Whether a partitioned table may have a definition that no step names.
    pub(super) has_new_drafts: bool,
    space: Option<Arc<SpillSpace>>,
    blocks: Vec<Block>,
    stored_bytes: u64,
    /// The steps after the blocks.
    pub tail: Vec<u8>,
    /// Every step from this offset on is a row.
    only_rows_from: u64,
}

/// A state that a rollback restores.
pub(super) struct JournalMark {
    mode: JournalMode,
    is_paused: bool,
    tables: usize,
    last: Option<(usize, KeyBuf)>,
    count: u64,
    bytes: u64,
}

fn identity(table: &Table) -> (ObjectId, Lsn) {
    (table.id, table.since)
}

impl Journal {
    fn bytes(&self) -> u64 {
        self.stored_bytes + self.tail.len() as u64
    }

    /// Whether it is too large for an entry of the log, or for one message.
    pub fn is_large(&self) -> bool {
        !self.blocks.is_empty() || self.tail.len() > JOURNAL_BYTES_MAX
    }

    pub(super) fn mark(&self) -> JournalMark {
        JournalMark {
            mode: self.mode,
            is_paused: self.is_paused,
            tables: self.tables.len(),
            last: self.last.clone(),
            count: self.count,
            bytes: self.bytes(),
        }
    }

    pub(super) fn return_to(&mut self, mark: &JournalMark) {
        (self.mode, self.is_paused) = (mark.mode, mark.is_paused);
        (self.last, self.count) = (mark.last.clone(), mark.count);
        self.has_new_drafts = true;
        if self.tables.len() > mark.tables {
            self.tables.truncate(mark.tables);
            self.indexes.retain(|_, index| *index < mark.tables);
            (self.runs).retain(|_, run| run.is_none_or(|index| index < mark.tables));
        }
        (self.tail).truncate(mark.bytes.saturating_sub(self.stored_bytes) as usize);
        while self.stored_bytes > mark.bytes
            && let (Some(block), Some(space)) = (self.blocks.last_mut(), &self.space)
        {
            let removed = (self.stored_bytes - mark.bytes).min(block.bytes as u64);
            block.bytes -= removed as usize;
            self.stored_bytes -= removed;
            if block.bytes == 0 {
                space.free(block.address, block.address, block.address.bytes as u64);
                self.blocks.pop();
            }
        }
    }

    /// Moves the steps in memory to the file. `create` makes that the first time. An error loses nothing.
    #[cold]
    pub fn spill(
        &mut self,
        create: &dyn Fn() -> Result<Arc<SpillSpace>, EngineError>,
    ) -> Result<(), EngineError> {
        let space = match &mut self.space {
            Some(space) => space,
            none => none.insert(create()?),
        };
        self.blocks.push(Block {
            address: space.append(&self.tail)?,
            bytes: self.tail.len(),
            has_only_rows: self.only_rows_from <= self.stored_bytes,
        });
        self.stored_bytes += std::mem::take(&mut self.tail).len() as u64;
        Ok(())
    }

    fn index_of(&mut self, table: &Arc<Table>) -> usize {
        *self.indexes.entry(identity(table)).or_insert_with(|| {
            self.tables.push(table.clone());
            self.tables.len() - 1
        })
    }

    /// Call it after each step that is no row.
    fn end_run(&mut self) {
        (self.last, self.only_rows_from) = (None, self.bytes());
    }

    fn push(&mut self, kind: u8, field: &[u8]) {
        self.tail.push(kind);
        put_length_prefixed(&mut self.tail, field);
        self.count += 1;
        self.end_run();
    }

    /// Notes that the net change of a tree is not what its steps say.
    pub fn note_difference(&mut self, tree: ObjectId) {
        self.runs.insert(tree, None);
    }
}

impl Writes {
    /// Adds a step for the change of a row. At least one image must be there.
    pub fn record_row(
        &mut self,
        table: &Arc<Table>,
        key: &[u8],
        (before, after): (Option<&[u8]>, Option<&[u8]>),
    ) {
        self.record_parents();
        let journal = &mut self.journal;
        match &mut journal.last {
            Some((index, last)) if identity(&journal.tables[*index]) == identity(table) => {
                if key <= &last[..] {
                    journal.runs.insert(table.id, None);
                }
                *last = KeyBuf::from_slice(key);
            }
            _ => {
                let index = journal.index_of(table);
                put_numbered(&mut journal.tail, kind::TABLE, index);
                journal.end_run();
                let run = journal.runs.entry(table.id);
                run.and_modify(|run| *run = None).or_insert(Some(index));
                journal.last = Some((index, KeyBuf::from_slice(key)));
            }
        }
        if before == after {
            journal.note_difference(table.id);
        }
        journal.tail.push(match (before, after) {
            (Some(_), Some(_)) => kind::UPDATE,
            (Some(_), None) => kind::DELETE,
            (None, _) => kind::INSERT,
        });
        for row in before.into_iter().chain(after) {
            put_length_prefixed(&mut journal.tail, row);
        }
        journal.count += 1;
    }

    /// Adds a step for the truncation of tables.
    pub fn record_truncation(&mut self, tables: &[&Arc<Table>], options: u8) {
        self.record_parents();
        let mut field = vec![options];
        for table in tables {
            put_varint(&mut field, self.journal.index_of(table) as u64);
        }
        self.journal.push(kind::TRUNCATE, &field);
    }

    /// A partition's rows may be published as those of an ancestor, so the new definitions of these precede them.
    #[inline]
    fn record_parents(&mut self) {
        let journal = &mut self.journal;
        if !std::mem::take(&mut journal.has_new_drafts) {
            return;
        }
        for table in self.drafts.iter().filter_map(|draft| draft.table.as_ref()) {
            if table.is_partitioned
                && table.is_draft()
                && is_journaled(&table.name)
                && !journal.indexes.contains_key(&identity(table))
            {
                let index = journal.index_of(table);
                put_numbered(&mut journal.tail, kind::PARENT, index);
                journal.end_run();
            }
        }
    }

    /// Whether the commit's net change of a tree equals its steps, and has the same definition.
    pub fn is_whole(&self, tree: ObjectId) -> bool {
        let Some(&Some(index)) = self.journal.runs.get(&tree) else {
            return false;
        };
        let table = &self.journal.tables[index];
        let is_same = |last: &Arc<Table>| identity(last) == identity(table);
        table.id == tree
            && match self.drafts.iter().find(|draft| draft.is_of(tree)) {
                Some(draft) => draft.table.as_ref().is_some_and(is_same),
                None => !table.is_draft(),
            }
    }
}

/// Reads a journal part by part, with one step in place of the run of each whole table.
#[derive(Default)]
pub(crate) struct JournalReader {
    next_block: usize,
    is_in_whole_run: bool,
}

impl JournalReader {
    /// Appends the next part to `out`. Returns false instead after the last.
    pub fn read(&mut self, writes: &Writes, out: &mut Vec<u8>) -> Result<bool, EngineError> {
        let journal = &writes.journal;
        while let Some((block, space)) =
            (journal.blocks.get(self.next_block)).zip(journal.space.as_ref())
        {
            if self.is_in_whole_run && block.has_only_rows {
                self.next_block += 1;
                continue;
            }
            self.copy(writes, &space.read(block.address)?[..block.bytes], out);
            self.next_block += 1;
            return Ok(true);
        }
        let has_tail = self.next_block == journal.blocks.len();
        if has_tail {
            self.copy(writes, &journal.tail, out);
            self.next_block += 1;
        }
        Ok(has_tail)
    }

    /// All steps of a journal that is not large.
    pub fn read_small(writes: &Writes) -> Vec<u8> {
        let mut out = Vec::new();
        JournalReader::default().copy(writes, &writes.journal.tail, &mut out);
        out
    }

    fn copy(&mut self, writes: &Writes, mut steps: &[u8], out: &mut Vec<u8>) {
        let is_whole = |index: &usize| {
            (writes.journal.tables.get(*index)).is_some_and(|table| writes.is_whole(table.id))
        };
        while let Some(step) = RawStep::split_off(&mut steps) {
            if !step.is_row() {
                let index = step.number().filter(|_| step.kind == kind::TABLE);
                let whole = index.filter(is_whole);
                self.is_in_whole_run = whole.is_some();
                if let Some(index) = whole {
                    put_numbered(out, kind::WHOLE, index);
                }
            }
            if !self.is_in_whole_run {
                out.extend_from_slice(step.bytes);
            }
        }
    }
}

impl Txn {
    /// Says where the transaction's changes come from, to the consumers of replication slots.
    pub fn set_origin(&mut self, origin: Vec<u8>) {
        self.writes.journal.origin = origin;
    }

    /// Declares that the transaction replays net changes. The consumers of slots get them as such.
    pub fn keep_no_journal(&mut self) {
        self.writes.journal.mode = JournalMode::Net;
    }

    /// Declares that a table gets rows which are no changes for the consumers of slots, or which the journal has
    /// already. Until [`Txn::resume_journal`], writes leave no steps.
    pub fn pause_journal(&mut self, table: &Table) {
        self.writes.journal.is_paused = true;
        self.writes.journal.note_difference(table.id);
    }

    /// Ends [`Txn::pause_journal`].
    pub fn resume_journal(&mut self) {
        self.writes.journal.is_paused = false;
    }

    /// Says which table the rows are for that [`Engine::record_load`](crate::Engine::record_load) has recorded.
    pub fn assign_load(&mut self, scratch: &Table, table: &Arc<Table>) {
        let journal = &mut self.writes.journal;
        if let Some(index) = journal.indexes.remove(&identity(scratch)) {
            journal.tables[index] = table.clone();
            journal.indexes.entry(identity(table)).or_insert(index);
        }
    }

    pub(crate) fn record_note(&mut self, note: &[u8]) {
        self.writes.journal.push(kind::NOTE, note);
        self.writes.edits += 1;
    }
}
