//! Records the images of the rows that a commit changes.

use std::sync::Arc;

use aurora_page::{LeafRef, Value, ValueRef, encode_row};

use crate::changes::format::put_row_change;
use crate::error::{Attempt, EngineError};
use crate::naming::is_replicated;
use crate::schema::table::Table;
use crate::storage::btree::{Found, Pages, column_map};
use crate::storage::edit::Edit;
use crate::storage::overflow::{Chains, long_value};

impl Edit<'_> {
    /// Called before a row of `tree` changes. Returns whether the change log needs the row's before and after images.
    #[inline]
    pub fn logs_rows_of(&mut self, tree: &Table) -> bool {
        let effects = &mut self.effects;
        if !effects.is_watched() || tree.index_of.is_some() || !is_replicated(&tree.name) {
            return false;
        }
        effects.changes_rows = true;
        // Skip a table that this transaction has built: its final rows are already logged as an attachment.
        effects.policy.log.is_some() && effects.spooled.iter().all(|of| of.table.id != tree.id)
    }

    /// Returns the encoded row at `found`, with its overflow values inlined. For a row that predates the MTR, pass
    /// `chains`, which remembers the progress through overflow chains across retries.
    pub fn image(
        &self,
        table: &Table,
        found: &Found,
        mut chains: Option<&mut Chains>,
    ) -> Attempt<Option<Vec<u8>>> {
        let Ok(rank) = found.rank else {
            return Ok(None);
        };
        let page = self.page(found.leaf)?;
        let leaf = LeafRef::new(&page)?;
        let map = column_map(table, &page, &leaf)?;
        let value = |column: usize| match &map {
            None => leaf.value_at(rank, column),
            Some(map) => map.value(column, |at| leaf.value_at(rank, at)),
        };
        let columns = 0..table.schema.columns().len();
        let is_long = |column| matches!(value(column), ValueRef::Overflow(_));
        if map.is_none() && !columns.clone().any(is_long) {
            return Ok(Some(leaf.row_bytes(rank)));
        }
        let mut values: Vec<Value> = Vec::with_capacity(columns.len());
        for column in columns {
            values.push(match value(column) {
                ValueRef::Overflow(reference) => {
                    if let Some(chains) = chains.as_deref_mut() {
                        // Fetch the whole overflow chain first. Otherwise each cache miss would restart the copy of the
                        // value.
                        self.pages_of(reference, chains)?;
                    }
                    long_value(self, table, column as u16, reference)?
                }
                value => value.to_owned(),
            });
        }
        Ok(Some(encode_row(&table.schema, &values)))
    }

    /// Records a row's before and after images. Fails once the MTR's images exceed `limit` bytes in total.
    pub fn log_row(
        &mut self,
        table: &Arc<Table>,
        (before, after): (Option<&[u8]>, Option<&[u8]>),
        limit: u64,
    ) -> Attempt<()> {
        if before == after {
            return Ok(());
        }
        let effects = &mut self.effects;
        effects.row_count += 1;
        effects.row_bytes += before
            .into_iter()
            .chain(after)
            .map(<[u8]>::len)
            .sum::<usize>() as u64;
        if effects.row_bytes > limit {
            return Err(EngineError::TransactionTooLarge {
                what: "bytes of rows for the change log",
                limit,
                got: effects.row_bytes,
            }
            .into());
        }
        match effects.rows.last_mut() {
            Some((last, rows)) if last.id == table.id => put_row_change(rows, before, after),
            _ => {
                let mut rows = Vec::new();
                put_row_change(&mut rows, before, after);
                effects.rows.push((table.clone(), rows));
            }
        }
        Ok(())
    }
}
