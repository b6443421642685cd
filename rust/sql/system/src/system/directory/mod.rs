//! All objects of one database, as the catalog shows them.
//!
//! | module | contents |
//! |---|---|
//! | `entries` | relations, their columns and their constraints |
//! | `family` | a relation with its parts, and the keys that it is found by |
//! | `inventory` | the families of a cluster, which follow its schema changes |
//! | `build` | the families of tables, views and sequences |
//! | `row_expressions` | the Python API's expressions as SQL text |
//! | `members` | collects indexes and constraints |

mod build;
mod entries;
mod family;
mod inventory;
mod long_names;
mod members;
mod row_expressions;

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use aurora_datum::{Datum, Definition, Result, Type};
use aurora_engine::Table;
use aurora_session::Waiter;
use aurora_sql_catalog::{
    Catalog, EngineCatalog, FullName, INFORMATION_SCHEMA, Object, ObjectBody, Objects, PG_CATALOG,
    TemporarySchema, constraint_name,
};
use aurora_sql_syntax::ObjectKind;

pub use entries::{Attribute, Constraint, Counter, IndexEntry, Referred, Relation, RelationKind};
pub(super) use entries::{BuiltIn, FIRST_VIEW};
pub(crate) use entries::{ConstraintKind, IndexPart};
pub use family::Family;
pub(super) use family::Key;
pub use inventory::Inventory;
pub use members::named_text;

use crate::settings::Settings;
pub(super) use build::with_usual_types;

pub(super) const SYSTEM_SCHEMAS: [(u32, &str); 2] =
    [(11, PG_CATALOG), (13_000, INFORMATION_SCHEMA)];

/// A session's view of the inventory.
#[derive(Clone)]
pub struct Directory {
    pub settings: Arc<Settings>,
    pub objects: Arc<Objects>,
    pub inventory: Arc<Inventory>,
    pub(super) cluster: Option<aurora_session::Database>,
    /// The schemas that are searched, in order.
    searched: Arc<[String]>,
    /// If it is set, lists have only these families. Searches by a name or an OID still find all.
    listed: Option<Vec<Arc<Family>>>,
    standard_domains: OnceLock<Vec<Object>>,
}

impl Directory {
    pub fn new(catalog: &dyn Catalog, settings: &Arc<Settings>) -> Result<Directory> {
        Directory::with_objects(catalog, settings, catalog.objects_for(&settings.path)?.0)
    }

    /// One that also has the temporary views of other sessions, which can depend on what this session changes.
    pub fn of_all_sessions(
        catalog: &EngineCatalog<'_, impl Waiter>,
        settings: &Arc<Settings>,
    ) -> Result<Directory> {
        let objects = catalog.objects_of_all_sessions(&settings.path)?;
        Directory::with_objects(catalog, settings, objects)
    }

    fn with_objects(
        catalog: &dyn Catalog,
        settings: &Arc<Settings>,
        objects: Arc<Objects>,
    ) -> Result<Directory> {
        let inventory = Inventory::with_objects(catalog, objects)?;
        Ok(Directory {
            searched: inventory.objects.schemas(&settings.path, true).into(),
            cluster: catalog.cluster().ok().cloned(),
            settings: settings.clone(),
            objects: inventory.objects.clone(),
            inventory,
            listed: None,
            standard_domains: OnceLock::new(),
        })
    }

    pub fn database(&self) -> &str {
        &self.settings.path.database
    }

    pub fn database_oid(&self, name: &str) -> Option<u32> {
        let mut all = self.objects.databases();
        all.find(|of| of.name.database == name).map(|of| of.oid)
    }

    /// The name of the schema whose OID a row of the catalog has.
    pub fn schema_name(&self, oid: &Datum) -> Option<&str> {
        let mut all = self.schemas();
        all.find(|of| Datum::Int(of.0.into()) == *oid)
            .map(|of| of.1)
    }

    pub fn searches(&self, schema: &str) -> bool {
        self.searched.iter().any(|searched| searched == schema)
    }

    /// The same directory, whose lists have only these families.
    pub fn among(&self, families: Vec<Arc<Family>>) -> Directory {
        Directory {
            settings: self.settings.clone(),
            objects: self.objects.clone(),
            inventory: self.inventory.clone(),
            cluster: self.cluster.clone(),
            searched: self.searched.clone(),
            listed: Some(families),
            standard_domains: OnceLock::new(),
        }
    }

    /// The same for the family that has a part with this OID.
    pub fn about(&self, oid: u32) -> Directory {
        self.among(Family::in_order(self.found(Key::Oid(oid)).collect()))
    }

    /// The same with the families that may refer to that one, or depend on it.
    pub fn around(&self, oid: u32) -> Directory {
        let own = self.found(Key::Oid(oid));
        let all = own.flat_map(|family| self.inventory.referring(family).chain([family]));
        self.among(Family::in_order(all.collect()))
    }

    /// The same for the tables and views that may name an OID.
    pub fn mentioning(&self, oid: u32) -> Directory {
        self.among(self.found(Key::Mentions(oid)).cloned().collect())
    }

    /// The same for the relations that may be in a schema that is not built in.
    pub fn within(&self, schema: &str) -> Directory {
        self.among(
            self.found(Key::Within(self.database(), schema))
                .cloned()
                .collect(),
        )
    }

    /// The same without the temporary tables of other sessions.
    pub(super) fn without_foreign(&self) -> Directory {
        if self.found(Key::Temporary).next().is_none() {
            return self.clone();
        }
        let own = self
            .families()
            .filter(|family| !self.settings.path.is_foreign(&family.head().name));
        self.among(own.cloned().collect())
    }

    /// Whether a relation is in this database.
    fn has(&self, of: &Relation) -> bool {
        matches!(of.kind, RelationKind::BuiltIn)
            || of.name.database == self.database()
                && self
                    .objects
                    .has_schema(&self.settings.path, &of.name.schema)
    }

    fn found(&self, key: Key<'_>) -> impl Iterator<Item = &Arc<Family>> + use<'_> {
        self.inventory.find(key).filter(|of| self.has(of.head()))
    }

    pub(super) fn families(&self) -> impl Iterator<Item = &Arc<Family>> {
        let listed = self.listed.as_deref();
        let listed = listed.unwrap_or_else(|| self.inventory.ordered());
        listed.iter().filter(|family| self.has(family.head()))
    }

    /// The tables, views and stored sequences, then the parts of the tables.
    pub fn relations(&self) -> impl Iterator<Item = &Relation> {
        let parts = self.families().flat_map(|family| &family.relations[1..]);
        self.families().map(|family| family.head()).chain(parts)
    }

    /// A foreign key whose parent is not in this database is left out.
    pub(super) fn constraints(&self) -> impl Iterator<Item = &Constraint> {
        let all = self.families().flat_map(|family| &family.constraints);
        all.filter(|of| match &of.kind {
            ConstraintKind::ForeignKey(key) => self.table_family(&key.parent).is_some(),
            _ => true,
        })
    }

    pub fn relation(&self, oid: u32) -> Option<&Relation> {
        let mut relations = self.found(Key::Oid(oid)).flat_map(|of| &of.relations);
        relations.find(|relation| relation.oid == oid)
    }

    pub(super) fn index(&self, oid: u32) -> Option<&IndexEntry> {
        self.relation(oid)?.as_index()
    }

    /// The constraints of the family that has a part with this OID.
    pub(super) fn constraints_near(&self, oid: u32) -> impl Iterator<Item = &Constraint> {
        self.found(Key::Oid(oid)).flat_map(|of| &of.constraints)
    }

    /// `None` unless the constraint is a foreign key.
    pub(super) fn referred<'d>(&self, of: &'d Constraint) -> Option<Referred<'d>> {
        let ConstraintKind::ForeignKey(key) = &of.kind else {
            return None;
        };
        let (family, index) = (self.table_family(&key.parent)?, key.parent_index.as_deref());
        let parent = family.table()?;
        let positions = parent.referred_columns(index).unwrap_or_default();
        Some(Referred {
            key,
            table: family.head().oid,
            index: family.oid_of(parent, "index", index.unwrap_or_default()),
            columns: Vec::from_iter(positions.into_iter().map(|at| build::number_of(parent, at))),
        })
    }

    pub fn attributes(&self, oid: u32) -> &[Attribute] {
        self.relation(oid)
            .map_or(&[], |relation| &relation.attributes[..])
    }

    /// Each column of each relation, with its number.
    pub(super) fn all_attributes(&self) -> impl Iterator<Item = (&Relation, usize, &Attribute)> {
        self.relations().flat_map(|of| {
            (1..)
                .zip(of.attributes.iter())
                .map(move |(number, attribute)| (of, number, attribute))
        })
    }

    pub(super) fn attribute(&self, oid: u32, number: usize) -> Option<&Attribute> {
        self.relation(oid)?.attribute(number)
    }

    /// The Python API does not keep the names of tables apart from others, so tables come first.
    pub fn named(&self, name: &FullName) -> Option<&Relation> {
        let all = self.inventory.named(name).filter(|of| self.has(of));
        all.min_by_key(|of| match &of.kind {
            RelationKind::BuiltIn | RelationKind::Table(_) => (0, 0),
            _ if self.objects.get(of.oid).is_some() => (1, 0),
            _ => (
                2,
                self.found(Key::Oid(of.oid))
                    .next()
                    .map_or(0, |of| of.rank.1),
            ),
        })
    }

    fn table_family(&self, stored: &str) -> Option<&Arc<Family>> {
        let family = self.inventory.of_table(stored);
        family.filter(|family| self.has(family.head()))
    }

    /// The table with this name in the engine.
    pub fn table(&self, stored: &str) -> Option<(&Relation, &Arc<Table>)> {
        let family = self.table_family(stored)?;
        Some((family.head(), family.table()?))
    }

    /// The table with this stable id.
    pub fn table_with(&self, id: u64) -> Option<&Relation> {
        Some(self.inventory.of_stable(id)?.head()).filter(|table| self.has(table))
    }

    pub fn constraint_oid(&self, table: &Table, name: &str) -> Option<u32> {
        let mut constraints = self.table_family(&table.name)?.constraints.iter();
        Some(constraints.find(|of| of.name == constraint_name(name))?.oid)
    }

    /// The Python API names indexes within each table, so another relation may have the same name.
    pub fn index_oid(&self, table: &Table, name: &str) -> Option<u32> {
        let mut relations = self.table_family(&table.name)?.relations.iter();
        let index = relations.find(|of| of.name.name == name && of.as_index().is_some())?;
        Some(index.oid)
    }

    /// The relation that a name stands for.
    pub fn find(&self, parts: &[String]) -> Result<Option<&Relation>> {
        Ok(self
            .objects
            .candidates(&self.settings.path, parts)?
            .iter()
            .find_map(|name| self.named(name)))
    }

    /// Whether the search finds an object by its short name. `exists` tells whether there is one of its kind with a name.
    pub(super) fn is_visible(&self, name: &FullName, exists: impl Fn(&FullName) -> bool) -> bool {
        let mut schemas = self.searched.iter();
        schemas.find(|schema| {
            **schema == name.schema || exists(&self.settings.path.name(schema, &name.name))
        }) == Some(&name.schema)
    }

    /// The schemas and the enums of this database.
    pub fn own_objects(&self) -> impl Iterator<Item = &Arc<Object>> {
        self.objects
            .non_relations()
            .filter(|object| object.name.database == self.database())
    }

    /// The domains of `information_schema`, as objects of this database.
    pub(super) fn standard_domains(&self) -> &[Object] {
        let object = |ty: Type| {
            let body = ObjectBody::Type(Definition::Domain(ty.as_domain()?.clone()));
            Some(Object::new(ty.oid(), self.type_name(ty), body))
        };
        (self.standard_domains)
            .get_or_init(|| Type::standard_domains().filter_map(object).collect())
    }

    pub fn schemas(&self) -> impl Iterator<Item = (u32, &str)> {
        let stored = self
            .objects
            .of_kind(ObjectKind::Schema)
            .filter(|object| object.name.database == self.database());
        SYSTEM_SCHEMAS
            .into_iter()
            .map(|(oid, name)| (oid, name as &str))
            .chain(stored.map(|object| (object.oid, object.name.schema.as_str())))
            .chain(self.foreign_schemas())
    }

    /// The temporary schemas in which other sessions have tables.
    fn foreign_schemas(&self) -> BTreeSet<(u32, &str)> {
        let names = self.found(Key::Temporary).map(|family| &family.head().name);
        names
            .filter(|name| self.settings.path.is_foreign(name))
            .map(|name| (self.schema_oid(name), name.schema.as_str()))
            .collect()
    }

    pub(super) fn schema_oid(&self, name: &FullName) -> u32 {
        let stored = self
            .objects
            .schema(self.database(), &name.schema)
            .map(|schema| schema.oid);
        stored
            .or_else(|| TemporarySchema::oid_of(&name.schema))
            .or(SYSTEM_SCHEMAS
                .iter()
                .find(|(_, own)| *own == name.schema)
                .map(|(oid, _)| *oid))
            .unwrap_or(0)
    }

    /// All types, with their array types.
    pub(super) fn types(&self) -> impl Iterator<Item = Type> {
        let defined = self.own_objects().flat_map(|object| object.types());
        let scalars = Type::built_in()
            .chain(Type::standard_domains())
            .chain(defined);
        scalars.flat_map(|ty| [Some(ty), ty.array()]).flatten()
    }

    pub fn type_with(&self, oid: u32) -> Option<Type> {
        Type::with_oid(oid)
            .filter(|ty| ty.extension().is_none() || self.extension_of(*ty).is_some())
            .or_else(|| self.objects.type_with(oid))
    }

    /// The present name of a type, or of the elements of an array type.
    pub fn type_name(&self, ty: Type) -> FullName {
        if ty.is_row_type()
            && let Some(table) = self.relation(ty.scalar().oid())
        {
            return table.name.clone();
        }
        if ty.is_standard_domain() {
            return (self.settings.path).name(INFORMATION_SCHEMA, ty.scalar().name());
        }
        if let Some(extension) = self.extension_of(ty) {
            return extension.name.sibling(ty.scalar().name());
        }
        let stored = ty.defined_oid().and_then(|oid| self.objects.get(oid));
        stored.map_or_else(
            || self.settings.path.name(PG_CATALOG, ty.scalar().name()),
            |object| object.name.clone(),
        )
    }

    /// All sequences.
    pub fn counters(&self) -> impl Iterator<Item = (&Relation, &Counter)> {
        self.relations()
            .filter_map(|relation| Some((relation, relation.as_counter()?)))
    }

    pub(super) fn indexes(&self) -> impl Iterator<Item = (&Relation, &IndexEntry)> {
        self.relations()
            .filter_map(|relation| Some((relation, relation.as_index()?)))
    }
}
