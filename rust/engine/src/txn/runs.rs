//! The part of a write buffer that has spilled to sorted runs in a temporary file, and the cursor that merges it with
//! the part in memory.
//!
//! A change in memory overrides those in the runs, and one in a newer run overrides those in older runs. Each change is
//! complete, so a read never combines two of them.

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_page::{KeyBuf, ObjectId, Value, inject_bug};
use serde::Serialize;

use crate::error::EngineError;
use crate::spill::{KeyRange, RecordCursor, Run, SpillBlock, SpillSpace, Tiers, damaged};
use crate::txn::writes::{Row, Slot, Write};

/// The first byte of an encoded [`Slot`].
const TOMBSTONE: u8 = 0;
const DELETE: u8 = 1;
const UPDATE: u8 = 2;
const INSERT: u8 = 3;
const REPLACE: u8 = 4;
const LONG_ROW: u8 = 5;
/// The address of a block that holds the encoded slot.
const OUT_OF_LINE: u8 = 6;

/// A larger change gets a block of its own, so that merges and the lookups of its neighbors do not read it. That block
/// stays until the file is closed.
const RECORD_BYTES_MAX: usize = 64 << 10;

/// The sorted runs of each tree. Savepoints, cursors and snapshots of the write buffer (`txn::frozen`) keep earlier
/// versions of this set alive.
#[derive(Clone)]
pub(super) struct Runs {
    pub space: Arc<SpillSpace>,
    /// The file for changes above [`RECORD_BYTES_MAX`].
    pub long_values: Option<Arc<SpillSpace>>,
    pub trees: BTreeMap<ObjectId, Tiers>,
    /// The number of records, in which a key counts once for each run that has it.
    pub records: usize,
}

impl Runs {
    pub fn of(&self, tree: ObjectId) -> impl Iterator<Item = &Arc<Run>> {
        self.trees
            .get(&tree)
            .into_iter()
            .flat_map(Tiers::newest_first)
    }

    pub fn recount(&mut self) {
        let runs = self.trees.values().flat_map(Tiers::newest_first);
        self.records = runs.map(|run| run.records as usize).sum();
    }

    /// The size of the files.
    pub fn bytes(&self) -> u64 {
        self.space.bytes() + self.long_values.as_ref().map_or(0, |space| space.bytes())
    }

    /// The newest change of a table's row.
    pub fn get(&self, table: ObjectId, key: &[u8]) -> Result<Slot, EngineError> {
        for run in self.of(table).filter(|run| run.may_contain(key)) {
            if let Some(slot) = run.get(key, |bytes| self.decode(bytes))? {
                return Ok(slot);
            }
        }
        Ok(None)
    }

    /// Replaces the contents of `out` with the encoded slot.
    pub fn encode(&mut self, slot: &Slot, out: &mut Vec<u8>) -> Result<(), EngineError> {
        out.clear();
        match slot {
            None => out.push(TOMBSTONE),
            Some(Write::Delete) => out.push(DELETE),
            Some(Write::Update { changes, spill }) => {
                serialize(&(UPDATE, changes, &spill[..]), out)?
            }
            Some(Write::Put { row, new }) => match row {
                Row::Inline(bytes) => {
                    out.push(if *new { INSERT } else { REPLACE });
                    out.extend_from_slice(bytes);
                }
                Row::Overflowing { values, spill } => {
                    serialize(&(LONG_ROW, values, &spill[..], new), out)?
                }
            },
        }
        if out.len() > RECORD_BYTES_MAX {
            let space = match &mut self.long_values {
                Some(space) => space,
                none => none.insert(self.space.sibling()?),
            };
            let block = space.append(out)?;
            *out = vec![OUT_OF_LINE];
            block.encode(out);
        }
        Ok(())
    }

    pub fn decode(&self, bytes: &[u8]) -> Result<Slot, EngineError> {
        let (tag, body) = bytes.split_first().ok_or_else(damaged)?;
        Ok(Some(match (*tag, &self.long_values) {
            (TOMBSTONE, _) => return Ok(None),
            (DELETE, _) => Write::Delete,
            (UPDATE, _) => {
                let (changes, spill): (Vec<(u16, Value)>, Vec<u16>) =
                    postcard::from_bytes(body).map_err(|_| damaged())?;
                let spill = spill.into();
                Write::Update { changes, spill }
            }
            (INSERT | REPLACE, _) => Write::Put {
                row: Row::Inline(body.to_vec()),
                new: *tag == INSERT,
            },
            (LONG_ROW, _) => {
                let (values, spill, new): (Vec<Value>, Vec<u16>, bool) =
                    postcard::from_bytes(body).map_err(|_| damaged())?;
                let spill = spill.into();
                let row = Row::Overflowing { values, spill };
                Write::Put { row, new }
            }
            (OUT_OF_LINE, Some(space)) => {
                return self.decode(&space.read(SpillBlock::decode(body)?)?);
            }
            _ => return Err(damaged()),
        }))
    }
}

/// Appends a value in the format of the `postcard` crate.
pub(super) fn serialize(value: &impl Serialize, out: &mut Vec<u8>) -> Result<(), EngineError> {
    postcard::to_io(value, out).map(drop).map_err(|_| damaged())
}

/// The changes of one tree in key order, as they were when the cursor was opened.
pub(crate) struct WriteCursor {
    memory: std::vec::IntoIter<(KeyBuf, Slot)>,
    spilled: Option<(Arc<Runs>, RecordCursor)>,
    reverse: bool,
    head: Option<(KeyBuf, Write)>,
    /// A failed read is final, because a retry would skip the changes that were not read.
    failure: Option<EngineError>,
}

impl WriteCursor {
    /// `memory` has the changes in memory, in the order of the range. Only the runs that pass `may_have` are read.
    pub(super) fn open(
        memory: Vec<(KeyBuf, Slot)>,
        runs: Option<&Arc<Runs>>,
        (tree, range): (ObjectId, KeyRange<'_>),
        may_have: &dyn Fn(&Run) -> bool,
    ) -> Result<WriteCursor, EngineError> {
        let open = |runs: &Arc<Runs>| {
            let records = RecordCursor::open(runs.of(tree).filter(|run| may_have(run)), range);
            inject_bug!(OlderRunWins => let records = RecordCursor::open(Vec::from_iter(runs.of(tree)).into_iter().rev(), range));
            records.map(|records| (runs.clone(), records))
        };
        let mut cursor = WriteCursor {
            memory: memory.into_iter(),
            spilled: runs.map(open).transpose()?,
            reverse: range.reverse,
            head: None,
            failure: None,
        };
        cursor.head = cursor.read()?;
        Ok(cursor)
    }

    /// The change that [`WriteCursor::next`] returns; `None` at the end.
    pub fn peek(&self) -> Option<&(KeyBuf, Write)> {
        self.head.as_ref()
    }

    pub fn next(&mut self) -> Result<Option<(KeyBuf, Write)>, EngineError> {
        if let Some(error) = &self.failure {
            return Err(error.clone());
        }
        let following = (self.read()).inspect_err(|error| self.failure = Some(error.clone()))?;
        Ok(std::mem::replace(&mut self.head, following))
    }

    fn read(&mut self) -> Result<Option<(KeyBuf, Write)>, EngineError> {
        while let Some((key, slot)) = self.next_slot()? {
            if let Some(write) = slot {
                return Ok(Some((key, write)));
            }
        }
        Ok(None)
    }

    fn next_slot(&mut self) -> Result<Option<(KeyBuf, Slot)>, EngineError> {
        let Some((runs, records)) = &mut self.spilled else {
            return Ok(self.memory.next());
        };
        let precedes_memory = |key: &[u8]| match self.memory.as_slice().first() {
            Some((memory_key, _)) if self.reverse => key > &memory_key[..],
            Some((memory_key, _)) => key < &memory_key[..],
            None => true,
        };
        let next = match records.peek().filter(|(key, _)| precedes_memory(key)) {
            Some((key, value)) => Some((KeyBuf::from_slice(key), runs.decode(value)?)),
            None => self.memory.next(),
        };
        if let Some((key, _)) = &next {
            records.skip(key)?;
        }
        Ok(next)
    }
}
