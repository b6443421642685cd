//! The fast path for inserts in ascending key order, the common case. Rows that sort after a leaf's last row are
//! appended together, with one descent and one redo record.

use aurora_page::{InnerRef, KeyBuf, LeafRef, row_heap_bytes};
use aurora_redo::{Op, RowsRef};

use super::insert::Found;
use crate::error::Attempt;
use crate::schema::table::Table;
use crate::storage::btree::Pages;
use crate::storage::edit::Edit;

impl Edit<'_> {
    /// Appends as many rows as belong and fit at the end of the leaf `found`, and returns their number. The keys must
    /// be new and ascending. Returns 0 if fewer than two qualify, leaving them to the ordinary insert.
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
                let belongs_in_leaf = upper.as_ref().is_none_or(|upper| key < upper);
                let Ok(needed) = row_heap_bytes(&leaf, row) else {
                    break;
                };
                if !belongs_in_leaf || !leaf.has_room(count + 1, heap + needed) {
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

    /// The exclusive upper bound of the leaf's keys; `None` for the rightmost leaf.
    fn upper_fence(&self, found: &Found) -> Attempt<Option<KeyBuf>> {
        for step in found.path.iter().rev() {
            let page = self.page(step.page)?;
            let inner = InnerRef::new(&page)?;
            if step.pos < inner.len() {
                return Ok(Some(KeyBuf::from_slice(inner.key(step.pos))));
            }
        }
        Ok(None)
    }
}
