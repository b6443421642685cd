//! New rows in the order of their keys, which is how most come: those that belong behind the last row of a leaf go into it
//! together. What an insert does for each row - the way down the tree, a look whether it fits, a change of the leaf - is done
//! once for all of them.

use aurora_page::{InnerRef, KeyBuf, LeafRef, row_heap_bytes};
use aurora_redo::{Op, RowsRef};

use super::insert::Found;
use crate::error::Attempt;
use crate::schema::table::Table;
use crate::storage::btree::Pages;
use crate::storage::edit::Edit;

impl Edit<'_> {
    /// Appends as many of these rows as belong behind the last one of the leaf where the first was looked for, and fit there: how
    /// many. Their keys ascend, and no row has one of them. One row is none: it is inserted like any other.
    pub fn append_run<'r>(
        &mut self,
        table: &Table,
        found: &Found,
        first: (&'r KeyBuf, &'r [u8]),
        rest: impl Iterator<Item = (&'r KeyBuf, &'r [u8])>,
    ) -> Attempt<usize> {
        let mut rest = rest.peekable();
        if rest.peek().is_none() {
            return Ok(0);
        }
        let (mut list, mut count, mut heap) = (Vec::new(), 0, 0);
        {
            let page = self.page(found.leaf)?;
            let leaf = LeafRef::new(&page)?;
            if found.rank != Err(leaf.len()) || page.schema_version() != table.schema.version {
                return Ok(0);
            }
            let upper = self.upper_fence(found)?;
            let rows = std::iter::once(first).chain(rest);
            for (key, row) in rows {
                let is_here = upper.as_ref().is_none_or(|upper| key < upper);
                let Ok(needed) = row_heap_bytes(&leaf, row) else {
                    break;
                };
                if !is_here || !leaf.has_room(count + 1, heap + needed) {
                    break;
                }
                RowsRef::push(&mut list, row);
                (count, heap) = (count + 1, heap + needed);
            }
        }
        if count < 2 {
            return Ok(0);
        }
        let rows = RowsRef::parse(&list)?;
        self.change(found.leaf, &Op::LeafAppend { rows })?;
        self.count(table.id, count as i64);
        Ok(count)
    }

    /// The first key that belongs to another leaf further on.
    fn upper_fence(&self, found: &Found) -> Attempt<Option<KeyBuf>> {
        for turn in found.path.iter().rev() {
            let page = self.page(turn.page)?;
            let inner = InnerRef::new(&page)?;
            if turn.pos < inner.len() {
                return Ok(Some(KeyBuf::from_slice(inner.key(turn.pos))));
            }
        }
        Ok(None)
    }
}
