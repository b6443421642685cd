//! Compares the rows at two read points. This decides the conflicts that the conflict index cannot, because it has
//! evicted a commit's keys or never listed them. Old page versions are on disk, so unrelated commits never abort a
//! transaction, however many there are. A row that was changed, but has its old values again, counts as unchanged.

use std::sync::Arc;

use aurora_page::{InnerRef, KeyBuf, LeafRef, Lsn, Page, Value};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::Attempt;
use crate::pool::read_points::ReadPoint;
use crate::schema::table::Table;
use crate::storage::btree::descend_choosing;
use crate::storage::row::RowView;
use crate::txn::Txn;
use crate::txn::read_set::{ReadRange, Verification};

impl<V: Volume> Engine<V> {
    /// Compares the rows of `range` at `old` and at `new`. If they differ, returns an LSN at which the difference is
    /// visible. Shortens the range from its low end as it goes, so that a retry resumes there.
    pub(crate) fn find_difference(
        &self,
        range: &mut ReadRange,
        old: &ReadPoint,
        new: &ReadPoint,
    ) -> Attempt<Option<Lsn>> {
        let table = &*range.table;
        loop {
            let (low, mut newest) = (range.low.clone().unwrap_or_default(), Lsn::NONE);
            let choose = |inner: &InnerRef<'_>| inner.child_for(&low).0;
            let (old_view, new_view) = (self.view_of(old), self.view_of(new));
            let (old_leaf, old_fences) = descend_choosing(&old_view, table, choose, &mut newest)?;
            let (new_leaf, new_fences) = descend_choosing(&new_view, table, choose, &mut newest)?;
            // Both leaves cover the keys from `low` to `end`.
            let end = [old_fences.upper, new_fences.upper, range.high.clone()]
                .into_iter()
                .flatten()
                .min();
            if (old_leaf.id(), old_leaf.lsn()) != (new_leaf.id(), new_leaf.lsn()) {
                let rows = |leaf| rows_between(table, leaf, &low, end.as_ref());
                let (old_rows, new_rows) = (rows(&old_leaf)?, rows(&new_leaf)?);
                if old_rows.len() != new_rows.len() {
                    return Ok(Some(newest));
                }
                for (old_row, new_row) in old_rows.iter().zip(&new_rows) {
                    let old_values = self.whole_values(old_row, old)?;
                    let new_values = self.whole_values(new_row, new)?;
                    if !old_values.iter().zip(&new_values).all(is_identical) {
                        return Ok(Some(newest));
                    }
                }
            }
            if end == range.high {
                return Ok(None);
            }
            range.low = end;
        }
    }

    /// A row with its long values. Equal overflow references prove nothing, because the pages may have been reused.
    fn whole_values(&self, row: &RowView, point: &ReadPoint) -> Attempt<Vec<Value>> {
        let mut values = row.values()?;
        for value in &mut values {
            if let Value::Overflow(reference) = value {
                *value = Value::Bytes(self.read_overflow(point.at, *reference)?);
            }
        }
        Ok(values)
    }

    /// Whether the transaction is serializable, and the conflict index alone may be unable to validate its reads.
    #[inline]
    pub fn has_unverified_reads(&self, txn: &Txn) -> bool {
        txn.reads.as_ref().is_some_and(|reads| {
            let since = reads.valid_at(txn.snapshot());
            !self.committing.lock().conflicts.lists_all_since(since)
        })
    }

    /// Validates a serializable transaction's reads up to the present, outside the commit lock. The commit then needs
    /// the conflict index only for the time since.
    pub fn verify_reads(&self, txn: &Txn) -> Attempt<()> {
        let Some(reads) = txn
            .reads
            .as_ref()
            .filter(|_| self.has_unverified_reads(txn))
        else {
            return Ok(());
        };
        let mut progress = reads.verification.lock();
        let Verification { point, undecided } = match &mut *progress {
            Some(begun) => begun,
            none => {
                let committing = self.committing.lock();
                let point = self.points.open(true, || self.published());
                let undecided =
                    self.undecided_reads(txn, reads, &committing.conflicts, point.at)?;
                none.insert(Verification { point, undecided })
            }
        };
        while let Some(range) = undecided.last_mut() {
            if let Some(by) = self.find_difference(range, &txn.point, point)? {
                return Err(range.serialization_failure(txn.snapshot(), by).into());
            }
            undecided.pop();
        }
        reads.set_valid_at(point.at);
        *progress = None;
        Ok(())
    }
}

/// The rows of a leaf with `low <= key < end`.
fn rows_between(
    table: &Table,
    page: &Arc<Page>,
    low: &KeyBuf,
    end: Option<&KeyBuf>,
) -> Attempt<Vec<RowView>> {
    let leaf = LeafRef::new(page)?;
    let rank_of = |key: &KeyBuf| leaf.search(key).unwrap_or_else(|rank| rank);
    let ranks = rank_of(low)..end.map_or(leaf.len(), rank_of);
    ranks
        .map(|rank| RowView::of(table, page.clone(), leaf.slot(rank)))
        .collect()
}

/// Unlike `==`, this finds NaN equal to itself, and 0 different from -0.
fn is_identical(pair: (&Value, &Value)) -> bool {
    match pair {
        (Value::Float32(old), Value::Float32(new)) => old.to_bits() == new.to_bits(),
        (Value::Float64(old), Value::Float64(new)) => old.to_bits() == new.to_bits(),
        (old, new) => old == new,
    }
}
