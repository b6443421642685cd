//! The families of all databases of a cluster in one state, by every key under which they are looked for.
//!
//! The cluster keeps the inventory that was used last. The next one is a copy in which only the families of changed tables
//! and objects are built again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock, OnceLock};
use std::time::Duration;

use aurora_datum::Result;
use aurora_engine::{Table, TableList, temporary_owner};
use aurora_sql_catalog::{
    Catalog, FullName, Multimap, Objects, SearchPath, count_catalog_work, hash_of, is_system_schema,
};
use parking_lot::Mutex;
use rustc_hash::FxHashSet;

use super::entries::{Relation, RelationKind};
use super::family::{Family, Key, Moves};
use crate::system::kept::KeptRelations;

#[derive(Clone, Default)]
struct Families {
    all: Multimap<Arc<Family>>,
    by_key: Multimap<Arc<Family>>,
    count: usize,
    /// The hashed OIDs that several parts may ask for.
    contested: BTreeSet<u32>,
    /// The stable ids of the tables that have a part with another OID than its hash.
    displaced: Vec<u64>,
}

pub struct Inventory {
    pub tables: TableList,
    pub objects: Arc<Objects>,
    families: Families,
    ordered: OnceLock<Vec<Arc<Family>>>,
    pub(super) long_names: OnceLock<FxHashSet<String>>,
    pub(in crate::system) kept: KeptRelations,
}

/// The inventory that a cluster has used last.
#[derive(Default)]
struct Last(Mutex<Option<Arc<Inventory>>>);

/// What a new cluster has.
static INITIAL: LazyLock<Arc<Inventory>> = LazyLock::new(|| {
    let mut families = Families::default();
    for (position, built_in) in (0..).zip(crate::system::RELATIONS.iter()) {
        families.insert(Family::of_built_in(built_in, position));
    }
    let inventory = Inventory::new(TableList::default(), Objects::initial(), families);
    Arc::new(inventory)
});

impl Inventory {
    fn new(tables: TableList, objects: Arc<Objects>, families: Families) -> Inventory {
        Inventory {
            tables,
            objects,
            families,
            ordered: OnceLock::new(),
            long_names: OnceLock::new(),
            kept: KeptRelations::default(),
        }
    }

    pub fn of(catalog: &dyn Catalog, path: &SearchPath) -> Result<Arc<Inventory>> {
        Inventory::with_objects(catalog, catalog.objects_for(path)?.0)
    }

    pub(super) fn with_objects(
        catalog: &dyn Catalog,
        objects: Arc<Objects>,
    ) -> Result<Arc<Inventory>> {
        let tables = catalog.table_list()?;
        // A fork may inherit the mutex locked, and must then do without it.
        let lock = || {
            let last = catalog.cluster().ok()?.attached::<Last>()?;
            last.0.try_lock_for(Duration::from_millis(1))
        };
        let last = lock().and_then(|last| last.clone());
        let last = last.unwrap_or_else(|| INITIAL.clone());
        let names = tables.differences(&last.tables);
        if names.is_empty() && Arc::ptr_eq(&objects, &last.objects) && !Arc::ptr_eq(&last, &INITIAL)
        {
            return Ok(last);
        }
        let mut families = last.families.clone();
        let mut changed = families.replace_tables(&names, &tables);
        changed.extend(families.settle_oids());
        families.replace_objects(&objects.differences(&last.objects), &changed, &objects);
        let next = Arc::new(Inventory::new(tables, objects, families));
        if let Some(mut kept) = lock() {
            *kept = Some(next.clone());
        }
        Ok(next)
    }

    pub fn count(&self) -> usize {
        self.families.count
    }

    /// The catalog's own relations, then the tables and the other objects, each in the order of their creation.
    pub(in crate::system) fn ordered(&self) -> &[Arc<Family>] {
        count_catalog_work(self.count());
        if let Some(ordered) = self.ordered.get() {
            return ordered;
        }
        let all = self.families.all.values().cloned().collect();
        self.ordered.get_or_init(|| all)
    }

    /// It may give other families too.
    pub(in crate::system) fn find(
        &self,
        key: Key<'_>,
    ) -> impl Iterator<Item = &Arc<Family>> + use<'_> {
        self.families.find(key)
    }

    /// The family of the table with this name in the engine.
    pub(in crate::system) fn of_table(&self, stored: &str) -> Option<&Arc<Family>> {
        self.families.of_table(stored)
    }

    /// The family of the table with this stable id.
    pub(in crate::system) fn of_stable(&self, id: u64) -> Option<&Arc<Family>> {
        self.families.of_stable(id)
    }

    /// The relations with a name. There are several only if the Python API has named an index.
    pub fn named<'i>(&'i self, name: &FullName) -> impl Iterator<Item = &'i Relation> {
        let families = self.find(Key::full(name));
        let is_it = move |of: &&Relation| match of.kind {
            RelationKind::BuiltIn => (&of.name.schema, &of.name.name) == (&name.schema, &name.name),
            _ => of.name == *name && !is_system_schema(&name.schema),
        };
        families.flat_map(|family| &family.relations).filter(is_it)
    }

    /// Whether another table in the schema of the one with the name `stored` in the engine has a constraint with a name.
    pub fn has_constraint_beside(&self, stored: &str, name: &str) -> bool {
        let own = FullName::of_stored(stored);
        self.find(Key::Name(name)).any(|family| {
            let other = &family.head().name;
            (&other.database, &other.schema) == (&own.database, &own.schema)
                && other.name != own.name
                && family.constraints.iter().any(|of| of.name == name)
        })
    }

    /// Whether a relation has a name, other than the table with the name `stored` in the engine and its parts.
    pub fn has_other(&self, name: &FullName, stored: &str) -> bool {
        self.find(Key::full(name)).any(|family| {
            family.table().is_none_or(|table| table.name != stored)
                && family.relations.iter().any(|of| of.name == *name)
        })
    }

    /// The tables that may have a foreign key or a check with this name in MySQL's dialect.
    pub fn tables_with_rule(&self, name: &str) -> impl Iterator<Item = &Arc<Table>> + use<'_> {
        let families = self.find(Key::Rule(&name.to_lowercase()));
        families.filter_map(|family| family.table())
    }

    /// The tables that may have a foreign key which waits for a table with this name in the engine.
    pub fn tables_awaiting(&self, stored: &str) -> impl Iterator<Item = &Arc<Table>> + use<'_> {
        let families = self.find(Key::Awaits(stored));
        families.filter_map(|family| family.table())
    }

    /// The tables that may name an OID, in the order of their names.
    pub fn tables_mentioning(&self, oid: u32) -> Vec<Arc<Table>> {
        self.sorted_tables(Key::Mentions(oid))
    }

    /// The tables of a schema, in the order of their names. The empty schema stands for the whole database.
    pub fn tables_within(&self, database: &str, schema: &str) -> Vec<Arc<Table>> {
        let mut tables = self.sorted_tables(Key::Within(database, schema));
        tables.retain(|table| FullName::of_stored(&table.name).is_within(database, schema));
        tables
    }

    fn sorted_tables(&self, key: Key<'_>) -> Vec<Arc<Table>> {
        let mut tables =
            Vec::from_iter(self.find(key).filter_map(|family| family.table()).cloned());
        count_catalog_work(tables.len());
        tables.sort_by(|one, other| one.name.cmp(&other.name));
        tables
    }

    /// The tables of a temporary schema.
    pub fn temporary_tables(&self, schema: &str) -> Vec<Arc<Table>> {
        let tables = self
            .find(Key::Temporary)
            .filter_map(|family| family.table());
        tables
            .filter(|table| temporary_owner(&table.name) == Some(schema))
            .cloned()
            .collect()
    }

    /// The families that may refer to a part of this one, or depend on it.
    pub(in crate::system) fn referring<'i>(
        &'i self,
        family: &'i Family,
    ) -> impl Iterator<Item = &'i Arc<Family>> {
        let table = family.table().into_iter().flat_map(|table| {
            [
                Key::ChildOf(&table.name),
                Key::UsesTable(table.stable_id().0),
            ]
        });
        let relations = family.relations.iter().map(|of| Key::Mentions(of.oid));
        let keys = table
            .chain(relations)
            .chain([Key::UsesName(&family.head().name)]);
        keys.flat_map(|key| self.find(key))
    }
}

impl Families {
    fn find(&self, key: Key<'_>) -> impl Iterator<Item = &Arc<Family>> + use<'_> {
        self.by_key.get(hash_of(key))
    }

    fn of_table(&self, stored: &str) -> Option<&Arc<Family>> {
        let mut found = self.find(Key::Stored(stored));
        found.find(|family| family.table().is_some_and(|table| table.name == stored))
    }

    fn of_stable(&self, id: u64) -> Option<&Arc<Family>> {
        let mut found = self.find(Key::Stable(id));
        found.find(|family| family.table().is_some_and(|of| of.stable_id().0 == id))
    }

    fn insert(&mut self, family: Family) {
        let family = Arc::new(family);
        for key in &family.keys {
            self.by_key
                .set((*key, family.number()), Some(family.clone()));
        }
        for claim in &family.claims {
            if self.claims_of(claim.hashed).count() > 1 {
                self.contested.insert(claim.hashed);
            }
        }
        self.all.set((0, family.number()), Some(family));
        count_catalog_work(1);
        self.count += 1;
    }

    fn remove(&mut self, family: &Arc<Family>) {
        for key in &family.keys {
            self.by_key.set((*key, family.number()), None);
        }
        self.all.set((0, family.number()), None);
        self.count -= 1;
    }

    /// Gives these names the tables that they have in a list. Returns the stable ids of the old and the new ones.
    fn replace_tables(&mut self, names: &[&str], tables: &TableList) -> Vec<u64> {
        let (mut changed, mut added) = (Vec::new(), Vec::new());
        for name in names {
            let (old, new) = (self.of_table(name).cloned(), tables.get(name));
            let before = old.as_ref().and_then(|family| family.table());
            if before.map(Arc::as_ptr) == new.map(Arc::as_ptr) {
                continue;
            }
            changed.extend(before.into_iter().chain(new).map(|of| of.stable_id().0));
            if let Some(old) = &old {
                self.remove(old);
            }
            added.extend(new);
        }
        // A renamed table has the same number under both names, so all removals come first.
        for new in added {
            self.insert(Family::of_table(new, &Moves::new()));
        }
        changed
    }

    /// Builds the families of these objects again, and those of the sequences that these tables own.
    fn replace_objects(&mut self, oids: &[u32], tables: &[u64], objects: &Objects) {
        let users = tables.iter().flat_map(|id| self.find(Key::UsesTable(*id)));
        let sequences = users.filter(|of| matches!(of.head().kind, RelationKind::Sequence(_)));
        let mut all: BTreeSet<u32> = sequences.map(|family| family.head().oid).collect();
        all.extend(oids);
        for oid in all {
            let old = self.find(Key::Oid(oid)).find(|of| of.is_object(oid));
            if let Some(old) = old.cloned() {
                self.remove(&old);
            }
            let owner = |id| self.of_stable(id).map(|family| &**family);
            let new = objects
                .get(oid)
                .and_then(|of| Family::of_object(of, &owner));
            if let Some(new) = new {
                self.insert(new);
            }
        }
    }

    /// The parts whose hash is this OID, each as its family and its position among that one's claims.
    fn claims_of(&self, oid: u32) -> impl Iterator<Item = (&Arc<Family>, usize)> {
        self.find(Key::Oid(oid)).flat_map(move |family| {
            let positions = 0..family.claims.len();
            let own = positions.filter(move |at| family.claims[*at].hashed == oid);
            own.map(move |at| (family, at))
        })
    }

    /// Where parts of one database have the same hash, the later ones take the next free OIDs. Returns the stable ids of
    /// the tables whose OIDs have changed.
    fn settle_oids(&mut self) -> Vec<u64> {
        let mut contested = std::mem::take(&mut self.contested);
        contested.retain(|oid| self.claims_of(*oid).count() > 1);
        let mut claims = BTreeMap::new();
        for first in &contested {
            let (mut oid, mut end) = (*first, *first);
            while oid == *first || oid < end {
                for (family, at) in self.claims_of(oid) {
                    claims.insert((family.claims[at].is_member, family.rank.1, at), family);
                    end += 1;
                }
                oid += 1;
            }
        }
        let mut moves = BTreeMap::from_iter(self.displaced.iter().map(|id| (*id, Moves::new())));
        let mut taken = FxHashSet::default();
        for ((_, id, at), family) in claims {
            let (hashed, database) = (family.claims[at].hashed, &family.head().name.database);
            let mut oid = hashed;
            while !taken.insert((database, oid)) {
                oid += 1;
            }
            if oid != hashed {
                moves.entry(id).or_default().insert(at, oid);
            }
        }
        let displaced = moves.iter().filter(|(_, moves)| !moves.is_empty());
        self.displaced = displaced.map(|(id, _)| *id).collect();
        let mut changed = Vec::new();
        for (id, moves) in moves {
            if let Some(old) = self.of_stable(id).filter(|of| of.moves() != moves).cloned()
                && let Some(table) = old.table()
            {
                self.remove(&old);
                self.insert(Family::of_table(table, &moves));
                changed.push(id);
            }
        }
        self.contested = contested;
        changed
    }
}
