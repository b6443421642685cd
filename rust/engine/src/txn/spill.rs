//! Moves the changes in memory to sorted runs, and brings them back for a rollback to a savepoint.
//!
//! A savepoint keeps the immutable runs that existed when it was created, and an undo log of the changes in memory. A
//! spill writes that log to the file together with those changes. From then on the savepoint costs later writes
//! nothing, and a rollback to it reads at most one buffer's worth of data.
//!
//! ```text
//!   put a, SAVEPOINT s, put b    memory: a b    runs: none      s: no runs; undo b
//!   spill, put c, spill          memory:        runs: ab, c     s: no runs; image "a b, undo b" in the file
//!   ROLLBACK TO s                memory: a      runs: none
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_page::{KeyBuf, ObjectId, decode_bound, encode_key_values};

use crate::error::EngineError;
use crate::schema::index::Index;
use crate::spill::{KeyRange, RecordCursor, Run, RunWriter, SpillSpace, damaged};
use crate::txn::runs::Runs;
use crate::txn::undo::{MemoryState, UndoLog};
use crate::txn::writes::{Rows, Slot, Writes, slots_of};

/// The changes that were in memory at a spill, with the undo logs that applied to them.
pub(super) struct Image {
    /// The files, without any runs.
    files: Runs,
    trees: Vec<(ObjectId, Arc<Run>)>,
    /// The keys are (depth of the savepoint, tree, key), and an empty value stands for an absent key. The run is only
    /// scanned, so it is not sorted.
    undo: Arc<Run>,
}

impl Image {
    /// Reads the changes, and the undo logs by the depth of their savepoints.
    pub fn read(&self) -> Result<(Rows, BTreeMap<usize, UndoLog>), EngineError> {
        let (mut rows, mut logs) = (Vec::new(), BTreeMap::<usize, UndoLog>::new());
        for (tree, run) in &self.trees {
            let mut records = RecordCursor::open([run], KeyRange::default())?;
            while let Some((key, value)) = records.peek() {
                rows.push(((*tree, KeyBuf::from_slice(key)), self.files.decode(value)?));
                records.advance()?;
            }
        }
        let mut records = RecordCursor::open([&self.undo], KeyRange::default())?;
        while let Some((key, value)) = records.peek() {
            let (depth, key) = key.split_first_chunk().ok_or_else(damaged)?;
            let (tree, key) = key.split_first_chunk().ok_or_else(damaged)?;
            let tree_key = (ObjectId(u64::from_be_bytes(*tree)), KeyBuf::from_slice(key));
            let before = (!value.is_empty()).then(|| self.files.decode(value));
            let log = logs.entry(usize::from_be_bytes(*depth)).or_default();
            log.insert(tree_key, before.transpose()?);
            records.advance()?;
        }
        Ok((Rows::from_iter(rows), logs))
    }
}

/// The part of an index key that encodes the indexed values. `None` if `key` is a prefix that lacks some of them.
pub(super) fn indexed_prefix<'k>(index: &Index, key: &'k [u8]) -> Option<&'k [u8]> {
    let values = decode_bound(&index.tree.schema, key).values;
    let prefix =
        encode_key_values(&index.tree.schema, values.get(..index.def.parts.len())?).ok()?;
    key.get(..prefix.len())
}

impl Writes {
    /// Moves all changes in memory to the runs. `create` makes the file at the first spill. After an error, the buffer
    /// still has all its changes.
    #[cold]
    pub fn spill(
        &mut self,
        create: &dyn Fn() -> Result<Arc<SpillSpace>, EngineError>,
    ) -> Result<(), EngineError> {
        if self.memory_bytes() == 0 {
            return Ok(());
        }
        let mut runs = match &self.runs {
            Some(runs) => Runs::clone(runs),
            None => Runs {
                space: create()?,
                long_values: None,
                trees: BTreeMap::new(),
                records: 0,
            },
        };
        let image = Arc::new(self.write_image(&mut runs)?);
        let unchanged = self.first_unchanged_savepoint();
        // Drop this reference first, so that a run that nobody else holds is extended in place.
        self.runs = None;
        self.replace_memory(Rows::new());
        (self.undo_bytes, self.spills_early) = (0, false);
        let mut merged = Ok(());
        for (tree, run) in &image.trees {
            let is_index = self.table(*tree).is_some_and(|it| it.index_of.is_some());
            if is_index && self.unique_index(*tree).is_none() {
                self.unsorted.entry(*tree).or_default();
            }
            let tiers = runs.trees.entry(*tree).or_default();
            tiers.push(run);
            let merges = self.merges.entry(*tree).or_default();
            merged = merged.and_then(|()| merges.advance(tiers, &runs.space, run.records));
        }
        runs.recount();
        self.runs = Some(Arc::new(runs));
        for (depth, undo) in self.undo_stack.iter_mut().enumerate().rev() {
            match undo.memory {
                MemoryState::Log(_) if depth >= unchanged => {
                    (undo.memory, undo.runs) = (MemoryState::Empty, self.runs.clone());
                }
                MemoryState::Log(_) => undo.memory = MemoryState::Spilled(image.clone()),
                _ => break,
            }
        }
        merged
    }

    fn write_image(&self, runs: &mut Runs) -> Result<Image, EngineError> {
        let (mut trees, mut from) = (Vec::new(), ObjectId(0));
        while let Some(((tree, _), _)) = self.rows.range((from, KeyBuf::new())..).next() {
            trees.push((
                *tree,
                self.write_tree(runs, *tree, &mut slots_of(&self.rows, *tree))?,
            ));
            from = ObjectId(tree.0 + 1);
        }
        for (tree, list) in &self.unsorted {
            if !list.changes.is_empty() {
                trees.push((*tree, self.write_tree(runs, *tree, &mut list.sorted())?));
            }
        }
        let (mut writer, mut value) = (RunWriter::new(&runs.space), Vec::new());
        for (depth, undo) in self.undo_stack.iter().enumerate().rev() {
            let MemoryState::Log(log) = &undo.memory else {
                break;
            };
            for ((tree, key), before) in log {
                match before {
                    Some(slot) => runs.encode(slot, &mut value)?,
                    None => value.clear(),
                }
                let key = [
                    &depth.to_be_bytes()[..],
                    &tree.0.to_be_bytes()[..],
                    &key[..],
                ]
                .concat();
                writer.push(&key, 0, &value)?;
            }
        }
        let mut files = runs.clone();
        files.trees.clear();
        let undo = writer.finish()?;
        Ok(Image { files, trees, undo })
    }

    fn write_tree(
        &self,
        runs: &mut Runs,
        tree: ObjectId,
        slots: &mut dyn Iterator<Item = (&KeyBuf, &Slot)>,
    ) -> Result<Arc<Run>, EngineError> {
        let is_table = self.table(tree).is_some_and(|it| it.index_of.is_none());
        let unique = self.unique_index(tree);
        let (mut writer, mut value) = (RunWriter::new(&runs.space), Vec::new());
        for (key, slot) in slots {
            // The filter holds what each write looks up: the row's key, and its values in unique indexes.
            let filtered = match unique {
                Some(index) => indexed_prefix(index, key),
                None => is_table.then_some(&key[..]),
            };
            runs.encode(slot, &mut value)?;
            writer.push(key, filtered.map_or(0, <[u8]>::len), &value)?;
        }
        writer.finish()
    }

    /// The definition of a changed tree, if that is a unique index.
    pub(super) fn unique_index(&self, tree: ObjectId) -> Option<&Arc<Index>> {
        let table = self.table(self.table(tree)?.index_of?)?;
        (table.indexes.iter()).find(|index| index.tree.id == tree && index.def.unique)
    }

    /// Switches to other runs, and abandons the merges that do not apply to them.
    pub(super) fn replace_runs(&mut self, runs: Option<Arc<Runs>>) {
        self.merges.retain(|tree, merges| {
            let tiers = runs.as_ref().and_then(|runs| runs.trees.get(tree));
            tiers.inspect(|tiers| merges.retain_valid(tiers)).is_some()
        });
        self.runs = runs;
    }

    /// Forgets all changes of a tree.
    pub(super) fn remove_tree(&mut self, tree: ObjectId) {
        self.end_unsorted();
        let keys: Vec<KeyBuf> = slots_of(&self.rows, tree)
            .map(|(key, _)| key.clone())
            .collect();
        keys.into_iter().for_each(|key| self.set((tree, key), None));
        if let Some(runs) = &self.runs {
            let mut runs = Runs::clone(runs);
            runs.trees.remove(&tree);
            runs.recount();
            self.replace_runs((runs.records > 0).then(|| Arc::new(runs)));
        }
        self.tables.remove(&tree);
    }
}
