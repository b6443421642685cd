//! Reads the list of all tables from the catalog.
//!
//! A [`TableList`] keeps the definitions of each catalog leaf, so after a schema change only the leaves whose LSN has
//! changed are read again.

use std::sync::Arc;

use aurora_page::{KeyBuf, LeafRef, Lsn, ValueRef};
use aurora_proto::Volume;

use crate::catalog::Entry;
use crate::engine::Engine;
use crate::error::Attempt;
use crate::naming::is_listed;
use crate::schema::table::Table;
use crate::schema::table_list::{Leaf, TableList};
use crate::storage::btree::descend_to;
use crate::txn::Txn;

impl<V: Volume> Engine<V> {
    /// Returns the user-visible tables at a read point, sorted by name.
    pub fn tables(&self, at: Lsn) -> Attempt<Vec<Arc<Table>>> {
        Ok(self.table_list(at)?.to_vec())
    }

    /// Returns the user-visible tables, including the transaction's own schema changes, sorted by name.
    pub fn tables_in(&self, txn: &Txn) -> Attempt<Vec<Arc<Table>>> {
        Ok(self.table_list_in(txn)?.to_vec())
    }

    /// [`Engine::tables_in`] as a [`TableList`].
    pub fn table_list_in(&self, txn: &Txn) -> Attempt<TableList> {
        let listed = |table: &Option<Arc<Table>>| table.clone().filter(|of| is_listed(&of.name));
        let drafts = txn.writes.drafts.iter();
        Ok(TableList {
            drafts: drafts
                .map(|draft| [listed(&draft.base), listed(&draft.table)])
                .collect(),
            ..self.table_list(txn.snapshot())?
        })
    }

    fn table_list(&self, at: Lsn) -> Attempt<TableList> {
        let branch = self.branch();
        let last = self.names.read().last_list.clone();
        let last = match last.filter(|last| last.0 == branch) {
            Some((_, read_at, list)) if read_at == at => return Ok(list),
            last => last.map(|last| last.2).unwrap_or_default(),
        };
        let (view, mut rest) = (self.view(at), &last.leaves[..]);
        let (mut leaves, mut from) = (Vec::with_capacity(rest.len()), Some(KeyBuf::new()));
        let mut is_same = true;
        while let Some(key) = from {
            let (page, fences) = descend_to(&view, &self.system.tables, &key)?;
            let version = (page.id(), page.lsn());
            if let Some(found) = rest.iter().position(|leaf| leaf.version == version) {
                leaves.push(rest[found].clone());
                rest = &rest[found + 1..];
            } else {
                let (leaf, mut tables) = (LeafRef::new(&page)?, Vec::new());
                for rank in 0..leaf.len() {
                    if Entry::of_row(&leaf, rank).live
                        && matches!(leaf.value_at(rank, 0), ValueRef::Text(name) if is_listed(name))
                    {
                        tables.push(self.table_of_row(&view, &leaf, rank)?);
                    }
                }
                leaves.push(Arc::new(Leaf { version, tables }));
                is_same = false;
            }
            from = fences.upper;
        }
        let list = match is_same && leaves.len() == last.leaves.len() {
            true => last,
            false => TableList {
                leaves: Arc::new(leaves),
                drafts: Vec::new(),
            },
        };
        self.names.write().last_list = Some((branch, at, list.clone()));
        Ok(list)
    }
}
