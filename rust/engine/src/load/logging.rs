//! Writes the rows of a finished load to the change log, before they are linked.

use std::sync::Arc;

use aurora_page::{PageError, decode_row};
use aurora_proto::Volume;

use super::Load;
use crate::changes::spool::{ComparedRows, Spool};
use crate::engine::Engine;
use crate::engine::claims::MtrConcurrency;
use crate::error::Attempt;
use crate::naming::is_replicated;
use crate::schema::table::Table;
use crate::storage::btree::Root;
use crate::storage::edit::Edit;
use crate::storage::row::RowView;

impl<V: Volume> Engine<V> {
    /// Logs the difference between the loaded tree and the table as of the load's snapshot. Later commits are already
    /// in the log.
    pub(super) fn spool_load(&self, load: &mut Load, now_us: i64) -> Attempt<()> {
        let table = load.table().clone();
        if !is_replicated(&table.name) {
            return Ok(());
        }
        let policy = self.policy(MtrConcurrency::Concurrent, now_us)?;
        let Some(log) = &policy.log else {
            return Ok(());
        };
        // Check that the load is still valid before reading its pages. Otherwise its extents may have been freed.
        let check =
            |edit: &mut Edit<'_>, _: &_| self.check_loadable(edit, load.id, &table).map(drop);
        self.mutate(MtrConcurrency::Concurrent, now_us, check, |_, _, _| {})?;
        let spool = match load.spool.take().filter(|spool| spool.is_for(&policy)) {
            Some(spool) => spool,
            None => {
                let old = load.base().map(|_| table.clone());
                let old = self.side_at(&table, old.as_slice(), load.seen)?;
                Spool::new(log, old, self.built_side(load)?)
            }
        };
        self.write_spool(load.spool.insert(spool), load.branch, now_us)
    }

    /// Opens a scan of the loaded tree. Its root is only in memory so far, so the scan reads the root's subtrees, or
    /// the root's own rows if it is a leaf.
    fn built_side(&self, load: &Load) -> Attempt<ComparedRows> {
        let (table, at) = (load.table(), self.published());
        let subtree = |root| {
            Arc::new(Table {
                root,
                ..Table::clone(table)
            })
        };
        let rows = match &load.trees[0].root {
            Some(Root::Inner {
                leftmost, entries, ..
            }) => {
                let children = std::iter::once(*leftmost).chain(entries.iter().map(|(_, id)| *id));
                return self.side_at(table, &children.map(subtree).collect::<Vec<_>>(), at);
            }
            Some(Root::Leaf { rows, .. }) => rows.as_slice(),
            None => &[],
        };
        let page = table.root;
        let decode = |row: &Vec<u8>| decode_row(&table.schema, row).map(RowView::own);
        let rows = rows.iter().map(decode).collect::<Result<_, _>>();
        let rows = rows.map_err(|source| PageError::Row { page, source })?;
        Ok(ComparedRows::new(table, at, rows, Vec::new()))
    }
}
