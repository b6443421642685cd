//! Reads a vector index at a transaction's snapshot.

use std::ops::Bound;
use std::sync::Arc;

use aurora_page::{KeyBuf, LeafRef, Lsn, ValueRef, prefetch, row_heap_max};
use aurora_proto::Volume;
use aurora_vector::{Failure, Key, Neighbor, NodeId, Section, Store, compare_distances};

use crate::engine::Engine;
use crate::error::{Attempt, Stop};
use crate::index::maintain::indexed_value;
use crate::read::cursor::RangeSpec;
use crate::read::leaves_of;
use crate::schema::index::Index;
use crate::schema::table::Table;
use crate::schema::vector::{RECORD, tree_key};
use crate::storage::btree::{descend_from, leaf_ids};
use crate::storage::overflow::var_bytes;
use crate::storage::row::RowView;
use crate::txn::Txn;
use crate::txn::read_set::ReadRange;

/// One step of a [`VectorReader`].
pub type VectorStep<'s, V> = dyn FnMut(&Engine<V>, &Txn) -> Attempt<()> + 's;

/// An entry of the queue.
#[derive(Clone, Debug)]
pub struct Queued {
    /// Its key, which has the node's id.
    pub key: Key,
    /// The key of the node's row. Empty if the node was removed.
    pub row: Vec<u8>,
}

/// Reads one index. A search takes hundreds of steps that depend on each other, so it calls the driver for each.
pub struct VectorReader<'r, V: Volume> {
    /// The table.
    pub table: &'r Arc<Table>,
    /// Its vector index.
    pub index: &'r Index,
    /// Repeats a step until it completes.
    pub run: &'r dyn Fn(&mut VectorStep<'_, V>) -> Result<(), Failure>,
}

impl<V: Volume> VectorReader<'_, V> {
    /// Finds about `count` nodes near the query, the nearest first. `None` if the index cannot serve this transaction
    /// or this query, or if its queue has more than `queue_max` entries.
    pub fn nearest(
        &self,
        query: &[u8],
        count: usize,
        probes: usize,
        queue_max: usize,
    ) -> Result<Option<Vec<Neighbor>>, Failure> {
        let mut is_readable = false;
        (self.run)(&mut |engine, txn| {
            is_readable = engine.check_readable(txn, self.table, self.index).is_ok();
            // A row anywhere in the table could become the nearest.
            if let Some(reads) = &txn.reads {
                reads.note_range(ReadRange {
                    table: self.table.clone(),
                    low: None,
                    high: None,
                });
            }
            engine.check_definition_in(txn, self.table)
        })?;
        let Some(options) = self
            .index
            .vector_options()
            .filter(|it| is_readable && it.admits(query))
        else {
            return Ok(None);
        };
        let queue = self.queue(Key(0), queue_max + 1)?;
        if queue.len() > queue_max {
            return Ok(None);
        }
        let mut found = options.search(self, query, count, probes)?;
        found.retain(|node| {
            queue
                .binary_search_by_key(&node.id, |queued| queued.key.id())
                .is_err()
        });
        for Queued { key, row } in queue {
            if let Some((_, vector)) = self.row_of(key.id(), &row)?
                && let Some(distance) = options.space.distance(&vector, query)
            {
                found.push(Neighbor {
                    distance,
                    id: key.id(),
                    row,
                });
            }
        }
        found.sort_unstable_by(|a, b| {
            compare_distances(a.distance, b.distance).then_with(|| a.row.cmp(&b.row))
        });
        found.truncate(count);
        Ok(Some(found))
    }

    /// The row of a node, and its vector. `None` if the row is gone, or has another vector by now.
    pub fn row_of(&self, id: NodeId, key: &[u8]) -> Result<Option<(RowView, Vec<u8>)>, Failure> {
        let (table, index, mut found) = (self.table, self.index, None);
        (self.run)(&mut |engine, txn| {
            if !key.is_empty()
                && let Some(row) = engine.get(txn, table, key)?
            {
                let view = engine.view_of(&txn.point);
                let vector = index.vector_of(table, &mut |column: u16| {
                    indexed_value(&view, table, index, column, row.value(column.into())?)
                })?;
                found = vector.map(|vector| (row, vector));
            }
            Ok(())
        })?;
        Ok(found.filter(|(_, vector)| Key::queued(key, vector).id() == id))
    }

    /// Up to `most` entries of the queue from a key on, with the transaction's own.
    pub fn queue(&self, from: Key, most: usize) -> Result<Vec<Queued>, Failure> {
        let mut queue = Vec::new();
        self.scan_parts(Section::QUEUE, from, &mut |key, row| {
            queue.push(Queued {
                key,
                row: row.to_vec(),
            });
            queue.len() < most
        })?;
        Ok(queue)
    }

    fn scan_parts(
        &self,
        section: Section,
        from: Key,
        visit: &mut dyn FnMut(Key, &[u8]) -> bool,
    ) -> Result<(), Failure> {
        let end = Section(section.0 + 1).key(0);
        let range = RangeSpec::between([
            Bound::Included(tree_key(from, 0)),
            Bound::Excluded(tree_key(end, 0)),
        ]);
        let (mut opened, mut goes_on) = (None, true);
        while goes_on {
            (self.run)(&mut |engine, txn| {
                let cursor = match &mut opened {
                    Some(cursor) => cursor,
                    // The linker's changes must not count as conflicts of a serializable transaction.
                    none => none.insert(
                        engine
                            .range(txn, &self.index.tree, range.clone())?
                            .without_read_set(),
                    ),
                };
                let Some(block) = cursor.next_block(engine)? else {
                    goes_on = false;
                    return Ok(());
                };
                for row in block.rows()? {
                    if let (true, ValueRef::Uuid(key), ValueRef::Bytes(part)) =
                        (goes_on, row.value(0)?, row.value(RECORD)?)
                    {
                        goes_on = visit(Key(u128::from_be_bytes(key)), part);
                    }
                }
                Ok(())
            })?;
        }
        Ok(())
    }
}

impl<V: Volume> Store for VectorReader<'_, V> {
    fn get(&self, keys: &[Key], visit: &mut dyn FnMut(usize, &[u8])) -> Result<(), Failure> {
        let mut done = 0;
        (self.run)(&mut |engine, txn| {
            engine.visit_records(txn, &self.index.tree, (keys, &mut done), &mut *visit)
        })
    }

    fn scan(
        &self,
        section: Section,
        visit: &mut dyn FnMut(NodeId, &[u8]) -> bool,
    ) -> Result<(), Failure> {
        let (mut part_bytes, mut record) = (0, Vec::new());
        (self.run)(&mut |engine, _| {
            part_bytes = row_heap_max(engine.geometry.page_bytes);
            Ok(())
        })?;
        self.scan_parts(section, section.key(0), &mut |key, part| {
            let is_last = part.len() < part_bytes;
            if is_last && record.is_empty() {
                return visit(key.id(), part);
            }
            record.extend_from_slice(part);
            !is_last || visit(key.id(), record.drain(..).as_slice())
        })
    }
}

impl<V: Volume> Engine<V> {
    /// Visits records from position `done` on. It works in phases over all keys, so that their CPU cache misses overlap.
    #[inline(never)]
    fn visit_records(
        &self,
        txn: &Txn,
        tree: &Table,
        (keys, done): (&[Key], &mut usize),
        visit: &mut dyn FnMut(usize, &[u8]),
    ) -> Attempt<()> {
        const PREFETCHED_LINES: usize = 4;
        /// A leaf of a few dozen vectors has its header, keys and pointers in so many bytes.
        const SEARCHED_BYTES: usize = 640;
        let encoded: Vec<KeyBuf> = keys[*done..].iter().map(|key| tree_key(*key, 0)).collect();
        let (mut newest, mut pages) = (Lsn::NONE, Vec::with_capacity(encoded.len()));
        let view = self.view_of(&txn.point);
        let stopped = match leaf_ids(&view, tree, &encoded, &mut newest) {
            Ok(ids) => {
                self.pool.prefetch_heads(&ids, SEARCHED_BYTES);
                ids.iter().zip(&encoded).try_for_each(|(id, key)| {
                    descend_from(&view, tree, *id, key, &mut newest).map(|leaf| pages.push(leaf))
                })
            }
            // An inner page is missing. Going key by key makes progress even if the cache cannot hold them all.
            Err(_) => leaves_of((&view, txn), tree, &encoded, &mut newest, &mut pages),
        };
        txn.point.note(newest);
        if let Err(Stop::NeedPage { page, .. }) = &stopped {
            self.prefetch_rows(&txn.point, tree, &encoded[pages.len()..], *page);
        }
        let mut first_parts = Vec::with_capacity(pages.len());
        for (page, key) in pages.iter().zip(&encoded) {
            let leaf = LeafRef::new(page)?;
            let part = leaf
                .search(key)
                .ok()
                .and_then(|rank| var_bytes(leaf.value_at(rank, RECORD)));
            part.unwrap_or_default()
                .chunks(64)
                .take(PREFETCHED_LINES)
                .for_each(|line| prefetch(line.as_ptr()));
            first_parts.push(part);
        }
        let (part_bytes, mut record) = (row_heap_max(self.geometry.page_bytes), Vec::new());
        for (at, first) in first_parts.iter().enumerate() {
            if let Some(Some(next)) = first_parts.get(at + 1) {
                let lines = next.chunks(64).skip(PREFETCHED_LINES);
                lines.for_each(|line| prefetch(line.as_ptr()));
            }
            match *first {
                Some(whole) if whole.len() < part_bytes => visit(*done, whole),
                Some(first) => {
                    first.clone_into(&mut record);
                    let mut parts = 1;
                    while record.len() == parts * part_bytes
                        && let Some(row) = self.look_up(txn, tree, &tree_key(keys[*done], parts))?
                    {
                        record.extend_from_slice(var_bytes(row.value(RECORD)?).unwrap_or_default());
                        parts += 1;
                    }
                    visit(*done, &record);
                }
                None => {}
            }
            *done += 1;
        }
        stopped
    }
}
