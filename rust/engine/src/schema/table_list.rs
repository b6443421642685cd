//! The list of all tables. It is cached per catalog leaf, so only changed leaves are reread after a schema change, and
//! two lists are cheap to compare.

use std::sync::Arc;

use aurora_page::{Lsn, PageId};
use rustc_hash::FxHashSet;

use crate::schema::table::Table;

/// The user-visible tables in one version of a catalog leaf, sorted by name.
pub(crate) struct Leaf {
    pub version: (PageId, Lsn),
    pub tables: Vec<Arc<Table>>,
}

/// The user-visible tables at one snapshot, including a transaction's own schema changes.
#[derive(Clone, Default)]
pub struct TableList {
    pub(crate) leaves: Arc<Vec<Arc<Leaf>>>,
    /// The definitions before and after each of a transaction's schema changes.
    pub(crate) drafts: Vec<[Option<Arc<Table>>; 2]>,
}

/// The most recently read list, cached as (branch, read point, list).
pub(crate) type LastList = Option<(u64, Lsn, TableList)>;

fn address(table: Option<&Arc<Table>>) -> Option<*const Table> {
    table.map(Arc::as_ptr)
}

impl TableList {
    /// The table with this name.
    pub fn get(&self, name: &str) -> Option<&Arc<Table>> {
        let drafted = |side: usize| {
            let mut tables = self.drafts.iter().filter_map(|draft| draft[side].as_ref());
            tables.find(|table| table.name == name)
        };
        if let Some(table) = drafted(1) {
            return Some(table);
        }
        let reaches = |leaf: &&Arc<Leaf>| leaf.tables.last().is_some_and(|of| *of.name >= *name);
        let tables = &self.leaves.iter().find(reaches)?.tables;
        let found = tables.iter().find(|table| table.name == name);
        found.filter(|_| drafted(0).is_none())
    }

    /// Replaces the definition of the same name in this list with `table`, or adds `table` if there is none.
    pub fn replace(&mut self, table: Arc<Table>) {
        let before = self.get(&table.name).cloned();
        let mut drafted = self
            .drafts
            .iter_mut()
            .filter_map(|[_, after]| after.as_mut());
        match drafted.find(|after| after.name == table.name) {
            Some(after) => *after = table,
            None => self.drafts.push([before, Some(table)]),
        }
    }

    /// Returns all tables, sorted by name.
    pub fn to_vec(&self) -> Vec<Arc<Table>> {
        let drafted = self.drafts.iter().flatten().flatten();
        let drafted: FxHashSet<&str> = drafted.map(|table| table.name.as_str()).collect();
        let stored = self.leaves.iter().flat_map(|leaf| &leaf.tables);
        let mut tables: Vec<_> = stored
            .filter(|table| drafted.is_empty() || !drafted.contains(table.name.as_str()))
            .cloned()
            .collect();
        if !drafted.is_empty() {
            tables.extend(self.drafts.iter().filter_map(|[_, after]| after.clone()));
            tables.sort_by(|a, b| a.name.cmp(&b.name));
        }
        tables
    }

    /// The sorted names of the tables that may differ between the two lists, or exist in only one.
    pub fn differences<'l>(&'l self, other: &'l TableList) -> Vec<&'l str> {
        let mut names = Vec::new();
        if !Arc::ptr_eq(&self.leaves, &other.leaves) {
            let (own, others) = (self.unshared(other), other.unshared(self));
            for (these, those) in [(&own, &others), (&others, &own)] {
                let kept: FxHashSet<_> = those.iter().copied().map(Arc::as_ptr).collect();
                let changed = these.iter().filter(|of| !kept.contains(&Arc::as_ptr(of)));
                names.extend(changed.map(|&table| table.name.as_str()));
            }
        }
        for at in 0..self.drafts.len().max(other.drafts.len()) {
            let drafts = [self.drafts.get(at), other.drafts.get(at)];
            let [own, others] = drafts
                .map(|draft| draft.map(|sides| sides.each_ref().map(|of| address(of.as_ref()))));
            if own != others {
                let tables = drafts.into_iter().flatten().flatten().flatten();
                names.extend(tables.map(|table| table.name.as_str()));
            }
        }
        names.sort_unstable();
        names.dedup();
        names
    }

    /// Returns the tables of those catalog leaves that this list does not share with `other`.
    fn unshared(&self, other: &TableList) -> Vec<&Arc<Table>> {
        let shared: FxHashSet<_> = other.leaves.iter().map(Arc::as_ptr).collect();
        let leaves = self.leaves.iter();
        leaves
            .filter(|leaf| !shared.contains(&Arc::as_ptr(leaf)))
            .flat_map(|leaf| &leaf.tables)
            .collect()
    }
}
