//! The catalog: table definitions as rows of `aurora.tables`, versioned by LSN like all other data.

pub(crate) mod alter_table;
pub(crate) mod create_table;
pub(crate) mod drafts;
pub(crate) mod intervals;
pub(crate) mod list;
pub(crate) mod numbering;
pub(crate) mod reclaim;
pub(crate) mod sequence;
pub(crate) mod spec;
pub(crate) mod temporary;

use std::sync::Arc;

use aurora_page::{
    ExtentState, KeyBuf, LeafRef, Lsn, ObjectId, PageId, PageKind, Schema, Value, ValueRef,
    encode_row, inject_bug,
};
use aurora_proto::Volume;

use crate::catalog::spec::TableSpec;
use crate::engine::Engine;
use crate::engine::feed::{CatalogChange, StoredTable};
use crate::error::{Attempt, EngineError, Stop};
use crate::naming::{
    LOG_PREFIX, LOG_STATE, can_exist, check_name, check_new_name, hidden_name, is_replicated,
};
use crate::schema::cache::{CatalogRow, DefinitionCache};
use crate::schema::counter::DraftCounter;
use crate::schema::definition::{Definition, IndexDef};
use crate::schema::index::Index;
use crate::schema::table::{
    FIRST_USER_OBJECT, Table, same_definition, schema_changed, tables_column,
};
use crate::storage::btree::{Pages, descend, descend_to, first_layout, format_op, is_empty_leaf};
use crate::storage::edit::{Edit, View};
use crate::storage::extents::Run;
use crate::storage::overflow::{Chains, read_chain, spill};
use crate::sync::RwLock;
use crate::txn::{Commit, Txn};

/// A table that can be used.
pub(crate) const STATE_LIVE: i64 = 1;
/// A dropped table whose extents are still being freed. Its entry has a hidden name.
const STATE_DROPPED: i64 = 2;

/// The fixed-size fields of a table's row in `aurora.tables`.
pub(crate) struct Entry {
    pub id: ObjectId,
    root: PageId,
    live: bool,
    version: u64,
    since: Lsn,
}

impl Entry {
    fn of_row(leaf: &LeafRef<'_>, rank: usize) -> Entry {
        let number = |column: usize| match leaf.value_at(rank, column) {
            ValueRef::Int(number) => number,
            _ => 0,
        };
        Entry {
            id: ObjectId(number(tables_column::ID) as u64),
            root: PageId(number(tables_column::ROOT) as u64),
            live: number(tables_column::STATE) == STATE_LIVE,
            version: number(tables_column::VERSION) as u64,
            since: Lsn(number(tables_column::SINCE) as u64),
        }
    }
}

fn name_key(tables: &Table, name: &str) -> Attempt<KeyBuf> {
    Ok(tables.key(&[Value::Text(name.to_owned())])?)
}

impl<V: Volume> Engine<V> {
    /// Initializes a new volume with its extent map and system tables. Does nothing if the volume is initialized.
    pub fn bootstrap(&self, now_us: i64) -> Attempt<Option<Commit>> {
        let make = |edit: &mut Edit<'_>, _: &_| {
            let root = edit.system.tables.root;
            if edit.segments == 0 {
                return Err(Stop::NeedSegment);
            }
            if edit.page(root)?.kind() != PageKind::Free {
                return Ok(());
            }
            let tables: Vec<Arc<Table>> = edit.system.all().into_iter().cloned().collect();
            tables
                .iter()
                .try_for_each(|table| edit.create_system_table(table))?;
            tables
                .iter()
                .try_for_each(|table| edit.insert_entry(table, STATE_LIVE, &table.name))
        };
        Ok(self.mutate_system(now_us, make, |_, _, _| {})?.1)
    }

    /// Creates a table. With `exist_ok`, returns an existing table of this name instead if its definition matches.
    ///
    /// The commit is `None` if the table already existed.
    pub fn create_table(
        &self,
        name: &str,
        schema: Schema,
        exist_ok: bool,
        now_us: i64,
    ) -> Attempt<(Arc<Table>, Option<Commit>)> {
        self.create_table_with(name, &TableSpec::new(schema), exist_ok, now_us)
    }

    /// Creates a table with the indexes, constraints and defaults of `spec`.
    pub fn create_table_with(
        &self,
        name: &str,
        spec: &TableSpec,
        exist_ok: bool,
        now_us: i64,
    ) -> Attempt<(Arc<Table>, Option<Commit>)> {
        check_new_name(name)?;
        self.create_named(name, spec, exist_ok, now_us)
    }

    #[inline(never)]
    pub(crate) fn create_named(
        &self,
        name: &str,
        spec: &TableSpec,
        exist_ok: bool,
        now_us: i64,
    ) -> Attempt<(Arc<Table>, Option<Commit>)> {
        let foreign = self.foreign_ids()?;
        let mut chains = Chains::default();
        let create = |edit: &mut Edit<'_>, _: &_| {
            if edit.entry(name)?.is_some() {
                return Ok(None);
            }
            // Object ids derive from the last LSN, and LSNs are never reused. The ids of two MTRs cannot overlap,
            // because an MTR logs at least one record, for the root page, per object that it creates.
            let newest = self.volume.spent();
            if foreign.contains(&ObjectId(FIRST_USER_OBJECT + newest.0)) {
                // The id is taken. Write and delete a dummy counter to advance the LSN, so that the retry gets another
                // id.
                let nothing = ObjectId(0);
                edit.set_sequence(nothing, 1)?;
                edit.forget_sequence(nothing)?;
                return Ok(None);
            }
            let (table, parents) = edit.make_table(name, spec, newest)?;
            let table = Arc::new(table);
            edit.insert_entry(&table, STATE_LIVE, name)?;
            edit.replace_entries(&parents, &mut chains)?;
            Ok(Some((table, parents)))
        };
        let note = |_: &mut _, _: Lsn, made: &Option<(Arc<Table>, Vec<Arc<Table>>)>| {
            if let Some((table, parents)) = made {
                self.note_defined(table);
                parents.iter().for_each(|parent| self.note_defined(parent));
            }
        };
        match self.mutate_system(now_us, create, note)? {
            (Some((table, _)), commit) => {
                self.committing.lock().counts.begin(table.id);
                Ok((table, commit))
            }
            (None, Some(_)) => self.create_named(name, spec, exist_ok, now_us),
            (None, None) => Ok((self.existing(name, spec, exist_ok)?, None)),
        }
    }

    /// Returns the object ids that a new table must avoid. A cluster that replays another's change log keeps the
    /// source's stable table ids (those that survive truncation and rewrites), which could collide with local ids.
    #[inline(never)]
    fn foreign_ids(&self) -> Attempt<Vec<ObjectId>> {
        let at = self.published();
        if !self.config.replication || self.table(LOG_STATE, at)?.is_none() {
            return Ok(Vec::new());
        }
        let tables = self.tables_named(at, is_replicated)?;
        Ok(tables.iter().map(|table| table.stable_id()).collect())
    }

    fn existing(&self, name: &str, spec: &TableSpec, exist_ok: bool) -> Attempt<Arc<Table>> {
        let exists = || EngineError::TableExists {
            table: name.to_owned(),
        };
        let at = self.published();
        let table = self
            .table(name, at)?
            .ok_or_else(|| EngineError::unknown_table(name, at))?;
        if !exist_ok {
            return Err(exists().into());
        }
        spec.check_same(&table)?;
        Ok(table)
    }

    /// Drops a table. Returns `None` if it does not exist. Its extents are freed at once, or by [`Engine::sweep`] if
    /// there are too many.
    pub fn drop_table(&self, name: &str, now_us: i64) -> Attempt<Option<Commit>> {
        check_name(name)?;
        self.drop_table_if(name, now_us, |_, _| Ok(true))
    }

    /// Atomically drops the table if it is empty and still has the id of `table`. Otherwise returns `None`.
    pub fn drop_if_empty(&self, table: &Table, now_us: i64) -> Attempt<Option<Commit>> {
        check_name(&table.name)?;
        self.drop_table_if(&table.name, now_us, |edit, found| {
            let root = edit.page(found.root)?;
            Ok(found.id == table.id && is_empty_leaf(&root))
        })
    }

    fn drop_table_if(
        &self,
        name: &str,
        now_us: i64,
        condition: impl Fn(&Edit<'_>, &Table) -> Attempt<bool>,
    ) -> Attempt<Option<Commit>> {
        let mut chains = Chains::default();
        let drop = |edit: &mut Edit<'_>, _: &_| {
            let Some(entry) = edit.entry(name)? else {
                return Ok(None);
            };
            let table = edit.read_table(name)?;
            if !condition(edit, &table)? {
                return Ok(None);
            }
            let parents = edit.without_child(&table)?;
            edit.delete_entry(name, &mut chains)?;
            for object in table.objects() {
                inject_bug!(DropKeepsExtents => continue);
                edit.free_object(object)?;
            }
            edit.forget_sequence(table.id)?;
            edit.replace_entries(&parents, &mut chains)?;
            // `forget` records the drop under the commit lock, so that no later commit can write to the table.
            Ok(Some((entry.id, parents)))
        };
        let forget = |_: &mut _, lsn: Lsn, dropped: &Option<(ObjectId, Vec<Arc<Table>>)>| {
            if let Some((id, parents)) = dropped {
                parents.iter().for_each(|parent| self.note_defined(parent));
                self.note_dropped(*id, lsn);
            }
        };
        Ok(self.mutate_system(now_us, drop, forget)?.1)
    }

    /// Replaces a table's definition in one MTR. `change` derives the new definition from the latest one under the
    /// commit lock, or returns `None` to keep it. All later commits use the new definition.
    pub(crate) fn redefine<T>(
        &self,
        table: &Table,
        now_us: i64,
        mut change: impl FnMut(&mut Edit<'_>, &Table, &mut Chains) -> Attempt<(Option<Table>, T)>,
    ) -> Attempt<(T, Arc<Table>, Option<Commit>)> {
        let known = self.latest_definition(table)?;
        let mut chains = Chains::default();
        let make = |edit: &mut Edit<'_>, _: &_| {
            let head = self.check_still_live(&known, edit.at)?;
            let (changed, made) = change(edit, &head, &mut chains)?;
            let Some(changed) = changed else {
                return Ok((made, head));
            };
            let changed = Arc::new(Table {
                version: head.version + 1,
                ..changed
            });
            edit.delete_entry(&head.name, &mut chains)?;
            edit.insert_entry(&changed, STATE_LIVE, &changed.name)?;
            Ok((made, changed))
        };
        let note = |_: &mut _, _: Lsn, (_, table): &(T, Arc<Table>)| self.note_defined(table);
        let ((made, table), commit) = self.mutate_system(now_us, make, note)?;
        Ok((made, table, commit))
    }

    /// The latest definition of `table`.
    #[inline(never)]
    pub fn latest_definition(&self, table: &Table) -> Attempt<Arc<Table>> {
        let newest = self.names.read().newest(table);
        let sought = newest.as_deref().unwrap_or(table);
        if let Some(head) = self.names.read().live.get(&sought.id) {
            return Ok(head.clone());
        }
        let at = self.published();
        let found = self.table(&sought.name, at)?;
        match found.filter(|found| found.id == sought.id) {
            Some(found) if self.note_live(&found) => Ok(self.newest_known(found)),
            _ => match self.successor(sought) {
                Some(newer) => self.latest_definition(&newer),
                None => Err(missing_table_error(table, at).into()),
            },
        }
    }

    /// The latest definition of the table `name`.
    pub(crate) fn latest_table_named(&self, name: &str) -> Attempt<Arc<Table>> {
        let at = self.published();
        match self.table(name, at)? {
            Some(found) if self.note_live(&found) => Ok(self.newest_known(found)),
            Some(found) if self.successor(&found).is_some() => self.latest_definition(&found),
            _ => Err(EngineError::unknown_table(name, at).into()),
        }
    }

    /// The next definition of a table that a catalog lookup did not find. Without the commit lock, a truncation or
    /// rename can race with the lookup. The definition cache learns of such a change before it is published.
    fn successor(&self, table: &Table) -> Option<Arc<Table>> {
        inject_bug!("a table that was just emptied is taken for gone" => return None);
        self.names.read().first_after(table).cloned()
    }

    /// [`Engine::latest_table_named`] for callers that hold the commit lock.
    pub(crate) fn latest_table_locked(&self, edit: &Edit<'_>, name: &str) -> Attempt<Arc<Table>> {
        let Some(entry) = edit.entry(name)? else {
            return Err(EngineError::unknown_table(name, edit.at).into());
        };
        if let Some(head) = self.names.read().live.get(&entry.id) {
            return Ok(head.clone());
        }
        Ok(Arc::new(edit.read_table(name)?))
    }

    fn newest_known(&self, found: Arc<Table>) -> Arc<Table> {
        let names = self.names.read();
        names.live.get(&found.id).cloned().unwrap_or(found)
    }

    /// The table of this name at a read point.
    pub fn table(&self, name: &str, at: Lsn) -> Attempt<Option<Arc<Table>>> {
        self.look_up_table(name, at, &mut Lsn::default())
    }

    /// The table of this name as a transaction sees it.
    pub fn table_in(&self, txn: &Txn, name: &str) -> Attempt<Option<Arc<Table>>> {
        txn.freeze_snapshot();
        self.peek_table(txn, name)
    }

    /// As [`Engine::table_in`], but the transaction's snapshot may still advance afterwards.
    pub(crate) fn peek_table(&self, txn: &Txn, name: &str) -> Attempt<Option<Arc<Table>>> {
        if let Some(drafted) = txn.drafted(name) {
            return Ok(drafted.cloned());
        }
        let mut newest = Lsn::NONE;
        let table = self.look_up_table(name, txn.snapshot(), &mut newest)?;
        txn.point.note(newest);
        Ok(table)
    }

    #[inline(never)]
    fn look_up_table(&self, name: &str, at: Lsn, newest: &mut Lsn) -> Attempt<Option<Arc<Table>>> {
        let (tables, view) = (&self.system.tables, self.view(at));
        let (known, table) = self.names.read().row_of(name).unzip();
        if let Some((row, table)) = known.zip(table)
            && row.definition.is_some() == table.is_some()
            && row.lsn <= at
            && view.page(row.leaf).is_ok_and(|leaf| leaf.lsn() == row.lsn)
        {
            *newest = (*newest).max(row.lsn);
            return Ok(table);
        }
        if !can_exist(name) {
            return Ok(None);
        }
        let key = name_key(tables, name)?;
        let page = descend(&view, tables, &key, newest)?;
        let leaf = LeafRef::new(&page)?;
        let (table, definition) = match leaf.search(&key) {
            Ok(rank) => {
                let entry = Entry::of_row(&leaf, rank);
                (
                    Some(self.table_of_row(&view, &leaf, rank)?),
                    Some((entry.id, entry.version)),
                )
            }
            // Every statement asks for internal tables that most volumes lack.
            Err(rank) if page.id() == tables.root || (1..leaf.len()).contains(&rank) => {
                (None, None)
            }
            // A name beyond the leaf's rows could go to a new sibling, and leave this leaf unchanged.
            Err(_) => return Ok(None),
        };
        if known.is_none_or(|row| row.lsn < page.lsn()) {
            let row = CatalogRow {
                leaf: page.id(),
                lsn: page.lsn(),
                definition,
            };
            self.names.write().note_row(name, row);
        }
        Ok(table)
    }

    fn tables_named(&self, at: Lsn, is_wanted: fn(&str) -> bool) -> Attempt<Vec<Arc<Table>>> {
        let (catalogue, view) = (&self.system.tables, self.view(at));
        let (mut found, mut from) = (Vec::new(), KeyBuf::new());
        loop {
            let (page, fences) = descend_to(&view, catalogue, &from)?;
            let leaf = LeafRef::new(&page)?;
            for rank in 0..leaf.len() {
                let entry = Entry::of_row(&leaf, rank);
                let is_wanted =
                    matches!(leaf.value_at(rank, 0), ValueRef::Text(name) if is_wanted(name));
                if entry.live && is_wanted {
                    found.push(self.table_of_row(&view, &leaf, rank)?);
                }
            }
            match fences.upper {
                Some(upper) => from = upper,
                None => return Ok(found),
            }
        }
    }

    #[inline(never)]
    fn table_of_row(
        &self,
        view: &View<'_>,
        leaf: &LeafRef<'_>,
        rank: usize,
    ) -> Attempt<Arc<Table>> {
        let entry = Entry::of_row(leaf, rank);
        let known = (entry.id, entry.version);
        if let Some(table) = self.names.read().known.get(&known) {
            return Ok(table.clone());
        }
        let table = Arc::new(read_table(view, leaf, rank, &self.names)?);
        self.names.write().known.insert(known, table.clone());
        Ok(table)
    }

    /// The definition to use for a write to `table`. Fails if the table has been dropped or altered, even after the
    /// snapshot.
    pub(crate) fn check_live(&self, txn: &Txn, table: &Table) -> Attempt<Arc<Table>> {
        if let Some(drafted) = self.check_drafted(txn, table)? {
            return Ok(drafted.clone());
        }
        {
            let names = self.names.read();
            if let Some(newer) = names.first_after(table) {
                return Err(schema_changed(table, newer.since).into());
            }
            table.check_not_dropped(Lsn::MAX)?;
            if let Some(head) = names.live.get(&table.id) {
                same_definition(head, table)?;
                return Ok(head.clone());
            }
        }
        // Look at the latest state. This does not count as a read of the transaction's snapshot.
        let (at, mut newest) = (self.published(), Lsn::NONE);
        let found = self.look_up_table(&table.name, at, &mut newest)?;
        txn.point.note(newest);
        match found.filter(|found| found.id == table.id) {
            Some(found) if self.note_live(&found) => {
                let head = self.newest_known(found);
                same_definition(&head, table)?;
                Ok(head)
            }
            _ => match self.successor(table) {
                Some(newer) => Err(schema_changed(table, newer.since).into()),
                None => Err(missing_table_error(table, at).into()),
            },
        }
    }

    /// Caches `table` as live, without replacing a newer definition. Returns false if it was dropped or truncated after
    /// it was read.
    pub(crate) fn note_live(&self, table: &Arc<Table>) -> bool {
        let mut names = self.names.write();
        let live = names.has_tree(table);
        inject_bug!("a table that was just emptied is taken for live" => let live = true);
        if live {
            let head = names.live.entry(table.id).or_insert_with(|| table.clone());
            if head.version < table.version {
                *head = table.clone();
            }
        }
        live
    }

    /// Records that a commit has created or changed the table. Called under the commit lock.
    pub(crate) fn note_defined(&self, table: &Arc<Table>) {
        self.names.write().define(table);
        self.feed
            .note_catalog(|| CatalogChange::Defined(StoredTable::of(table)));
    }

    /// Records that the commit at `lsn` dropped the table. Called under the commit lock.
    pub(crate) fn note_dropped(&self, id: ObjectId, lsn: Lsn) {
        self.names.write().drop_table(id, lsn);
        self.feed.note_catalog(|| CatalogChange::Dropped(id));
    }

    /// The latest definition of a table that was cached as live earlier. Fails if it has been dropped or truncated
    /// since. Commits call this under the commit lock.
    pub(crate) fn check_still_live(&self, table: &Table, at: Lsn) -> Attempt<Arc<Table>> {
        {
            let names = self.names.read();
            if let Some(head) = names.live.get(&table.id) {
                return Ok(head.clone());
            }
            if let Some(newer) = names.first_after(table) {
                return Err(schema_changed(table, newer.since).into());
            }
        }
        Err(missing_table_error(table, at).into())
    }
}

pub(crate) fn index_exists(table: &str, index: &str) -> EngineError {
    EngineError::IndexExists {
        table: table.to_owned(),
        index: index.to_owned(),
    }
}

pub(crate) fn plain(name: &str, id: ObjectId, root: PageId, schema: &Schema) -> Table {
    let created = Lsn(id.0.saturating_sub(FIRST_USER_OBJECT)).next();
    Table::plain(id, name.to_owned(), schema.clone(), root, created)
}

/// Decodes a table definition from a catalog row.
fn read_table(
    pages: &impl Pages,
    leaf: &LeafRef<'_>,
    rank: usize,
    names: &RwLock<DefinitionCache>,
) -> Attempt<Table> {
    let entry = Entry::of_row(leaf, rank);
    let ValueRef::Text(name) = leaf.value_at(rank, 0) else {
        let (page, fault) = (PageId::default(), "a table has no name");
        return Err(EngineError::inconsistent(page, pages.at(), fault));
    };
    let bytes = |column: usize| match leaf.value_at(rank, column) {
        ValueRef::Bytes(bytes) => Ok(bytes.to_vec()),
        ValueRef::Overflow(reference) => read_chain(pages, reference),
        _ => Ok(Vec::new()),
    };
    let schema =
        Schema::decode(&bytes(tables_column::SCHEMA)?).map_err(|source| EngineError::Schema {
            table: name.to_owned(),
            source,
        })?;
    let stored = StoredTable {
        draft_counter: None,
        name: name.to_owned(),
        id: entry.id,
        root: entry.root,
        schema,
        version: entry.version,
        definition: bytes(tables_column::DEFINITION)?,
        since: entry.since,
    };
    Ok(table_of(&stored, names)?)
}

pub(crate) fn table_of(
    stored: &StoredTable,
    names: &RwLock<DefinitionCache>,
) -> Result<Table, EngineError> {
    let definition = Definition::decode(&stored.name, &stored.definition)?;
    let table = Table {
        since: stored.since,
        draft_counter: stored.draft_counter.map(DraftCounter::new),
        dropped: names.write().mark(stored.id),
        ..plain(&stored.name, stored.id, stored.root, &stored.schema)
    };
    table.defined(stored.version, definition)
}

/// The error for a table that does not exist at `at`.
pub(crate) fn missing_table_error(table: &Table, at: Lsn) -> EngineError {
    let unknown = || EngineError::unknown_table(&table.name, at);
    table
        .check_not_dropped(Lsn::MAX)
        .err()
        .unwrap_or_else(unknown)
}

impl Edit<'_> {
    /// The catalog entry with this name.
    pub(crate) fn entry(&self, name: &str) -> Attempt<Option<Entry>> {
        let tables = self.system.tables.clone();
        let key = name_key(&tables, name)?;
        let found = self.find(&tables, &key)?;
        let page = self.page(found.leaf)?;
        let leaf = LeafRef::new(&page)?;
        Ok(found.rank.ok().map(|rank| Entry::of_row(&leaf, rank)))
    }

    /// Reads the definition of a table that must exist.
    pub(crate) fn read_table(&self, name: &str) -> Attempt<Table> {
        let tables = self.system.tables.clone();
        let found = self.find(&tables, &name_key(&tables, name)?)?;
        let page = self.page(found.leaf)?;
        let leaf = LeafRef::new(&page)?;
        let missing =
            || EngineError::inconsistent(found.leaf, self.at, format!("table {name:?} is missing"));
        let rank = found.rank.map_err(|_| missing())?;
        read_table(self, &leaf, rank, self.names)
    }

    /// Frees an object's extents. If there are too many for one MTR, a hidden catalog entry leaves the rest to the
    /// sweep.
    pub(crate) fn free_object(&mut self, id: ObjectId) -> Attempt<()> {
        self.untrack_writers(id)?;
        if self.free_runs(id)? {
            return Ok(());
        }
        let hidden = hidden_name(id);
        let schema = self.system.tables.schema.clone();
        let table = plain(&hidden, id, PageId::default(), &schema);
        self.insert_entry(&table, STATE_DROPPED, &hidden)
    }

    /// Creates the root page of an empty index.
    pub(crate) fn create_index_root(&mut self, table: &Table, def: IndexDef) -> Attempt<IndexDef> {
        let tree = Index::resolve(table, &def)?.tree;
        let root = self.create_root(&tree)?;
        Ok(IndexDef { root, ..def })
    }

    pub(crate) fn insert_entry(&mut self, table: &Table, state: i64, name: &str) -> Attempt<()> {
        if self.watches_entry(name) {
            self.effects.added.push(table.clone());
        }
        let tables = self.system.tables.clone();
        let mut row = [
            Value::Text(name.to_owned()),
            Value::Int(table.id.0 as i64),
            Value::Int(table.root.0 as i64),
            Value::Int(state),
            Value::Bytes(table.schema.encode()),
            Value::Int(table.version as i64),
            Value::Bytes(table.definition.encode()),
            Value::Int(table.since.0 as i64),
        ];
        let key = name_key(&tables, name)?;
        let columns = spill(&tables, &key, &row, self.geometry.page_bytes)?;
        self.spill_values(&tables, &mut row, &columns)?;
        self.insert_row(&tables, &key, &encode_row(&tables.schema, &row))
    }

    pub(crate) fn delete_entry(&mut self, name: &str, chains: &mut Chains) -> Attempt<()> {
        let tables = self.system.tables.clone();
        let key = name_key(&tables, name)?;
        let found = self.find(&tables, &key)?;
        let Ok(rank) = found.rank else {
            return Ok(());
        };
        if self.watches_entry(name) {
            let table = self.read_table(name)?;
            self.effects.removed.push(table);
        }
        let columns = [tables_column::SCHEMA, tables_column::DEFINITION];
        let outside = self.overflows(&found, rank, columns)?;
        self.delete_at(&tables, &found, rank)?;
        self.free_values(outside, chains)
    }

    /// Called before the catalog entry `name` changes. Notes whether that affects the replication settings, and returns
    /// whether the table's definition must be recorded in `effects`, for the change log or the read-only check.
    fn watches_entry(&mut self, name: &str) -> bool {
        self.effects.changes_policy |= name.starts_with(LOG_PREFIX);
        self.effects.changes_state |= name == LOG_STATE;
        self.effects.is_watched() && is_replicated(name)
    }

    /// The name of the table with this id, as of before the MTR.
    pub(crate) fn name_of(&self, id: ObjectId) -> Attempt<Option<String>> {
        if let Some(head) = self.names.read().live.get(&id) {
            return Ok(Some(head.name.clone()));
        }
        let mut from = Some(KeyBuf::new());
        while let Some(key) = from {
            let (page, fences) = descend_to(self, &self.system.tables, &key)?;
            let leaf = LeafRef::new(&page)?;
            let found = (0..leaf.len()).find(|rank| Entry::of_row(&leaf, *rank).id == id);
            if let Some(ValueRef::Text(name)) = found.map(|rank| leaf.value_at(rank, 0)) {
                return Ok(Some(name.to_owned()));
            }
            from = fences.upper;
        }
        Ok(None)
    }

    /// Rewrites the catalog entries of `tables`, in this order.
    pub(crate) fn replace_entries<'t>(
        &mut self,
        tables: impl IntoIterator<Item = &'t Arc<Table>>,
        chains: &mut Chains,
    ) -> Attempt<()> {
        tables.into_iter().try_for_each(|table| {
            self.delete_entry(&table.name, chains)?;
            self.insert_entry(table, STATE_LIVE, &table.name)
        })
    }

    pub(crate) fn create_root(&mut self, table: &Table) -> Attempt<PageId> {
        let layout = first_layout(table, self.geometry.page_bytes)?;
        let root = self.allocate(table.id, PageId::default())?;
        self.start(root, &format_op(table, &layout))?;
        Ok(root)
    }

    /// Creates a system table at its fixed root, which is the first page of its own extent.
    fn create_system_table(&mut self, table: &Table) -> Attempt<()> {
        let Some(extent) = self.geometry.extent_of(table.root) else {
            let fault = "the root page is outside every extent";
            return Err(EngineError::inconsistent(table.root, self.at, fault));
        };
        if self.geometry.segment_of(table.root) >= self.segments {
            return Err(Stop::NeedSegment);
        }
        self.format_maps(self.geometry.segment_of(table.root))?;
        self.set_run(Run::linked(extent, 1), table.id, ExtentState::Linked)?;
        self.mark_used(table.root)?;
        self.empty_root(table)
    }
}
