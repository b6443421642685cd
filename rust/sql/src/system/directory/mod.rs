//! All objects of one database, as the catalog shows them.
//!
//! | module | contents |
//! |---|---|
//! | `entries` | relations, their columns and their constraints |
//! | `build` | collects tables, views and sequences |
//! | `row_expressions` | the Python API's expressions as SQL text |
//! | `members` | collects indexes and constraints |

mod build;
mod entries;
mod members;
mod row_expressions;

use std::sync::Arc;

use aurora_datum::{Result, Type};
use aurora_engine::Table;
use rustc_hash::{FxHashMap, FxHashSet};

pub use entries::{
    Attribute, Constraint, ConstraintKind, Counter, IndexEntry, IndexPart, Relation, RelationKind,
};
pub(super) use entries::{BuiltIn, FIRST_VIEW};

use crate::catalog::{FullName, INFORMATION_SCHEMA, Object, ObjectBody, Objects, PG_CATALOG};
use crate::settings::Settings;

const SYSTEM_SCHEMAS: [(u32, &str); 2] = [(11, PG_CATALOG), (13_000, INFORMATION_SCHEMA)];

pub struct Directory {
    pub settings: Arc<Settings>,
    pub objects: Arc<Objects>,
    pub relations: Vec<Relation>,
    pub(super) constraints: Vec<Constraint>,
    /// The schemas that are searched, in order.
    searched: Vec<String>,
    by_oid: FxHashMap<u32, usize>,
    by_name: FxHashMap<FullName, usize>,
    hashed: FxHashMap<(u64, &'static str, String), u32>,
    taken: FxHashSet<u32>,
}

impl Directory {
    pub fn database(&self) -> &str {
        &self.settings.path.database
    }

    pub fn relation(&self, oid: u32) -> Option<&Relation> {
        self.by_oid.get(&oid).map(|at| &self.relations[*at])
    }

    pub fn attributes(&self, oid: u32) -> &[Attribute] {
        self.relation(oid)
            .map_or(&[], |relation| &relation.attributes[..])
    }

    /// Each column of each relation, with its number.
    pub(super) fn all_attributes(&self) -> impl Iterator<Item = (&Relation, usize, &Attribute)> {
        self.relations.iter().flat_map(|of| {
            (1..)
                .zip(of.attributes.iter())
                .map(move |(number, attribute)| (of, number, attribute))
        })
    }

    /// The column of a relation with this number. The Python API can also constrain a hidden one, which has none.
    pub(super) fn attribute(&self, oid: u32, number: usize) -> Option<&Attribute> {
        self.attributes(oid).get(number.checked_sub(1)?)
    }

    pub fn named(&self, name: &FullName) -> Option<&Relation> {
        self.by_name.get(name).map(|at| &self.relations[*at])
    }

    pub fn constraint_oid(&self, table: &Table, name: &str) -> Option<u32> {
        let table = self.table_oid(table)?;
        self.constraints
            .iter()
            .find(|of| of.table == table && of.name == name)
            .map(|of| of.oid)
    }

    /// The Python API names indexes within each table, so another relation may have the same name.
    pub fn index_oid(&self, table: &Table, name: &str) -> Option<u32> {
        let table = self.table_oid(table)?;
        let is_it = |of: &&Relation| {
            of.name.name == name
                && matches!(&of.kind, RelationKind::Index(index) if index.table == table)
        };
        Some(self.relations.iter().find(is_it)?.oid)
    }

    fn table_oid(&self, table: &Table) -> Option<u32> {
        let is_it =
            |of: &&Relation| matches!(&of.kind, RelationKind::Table(own) if own.name == table.name);
        Some(self.relations.iter().find(is_it)?.oid)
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

    /// The stored objects of this database.
    pub fn own_objects(&self) -> impl Iterator<Item = &Arc<Object>> {
        self.objects
            .all()
            .filter(|object| object.name.database == self.database())
    }

    pub fn schemas(&self) -> impl Iterator<Item = (u32, &str)> {
        let stored = self
            .own_objects()
            .filter(|object| matches!(object.body, ObjectBody::Schema));
        SYSTEM_SCHEMAS
            .into_iter()
            .map(|(oid, name)| (oid, name as &str))
            .chain(stored.map(|object| (object.oid, object.name.schema.as_str())))
    }

    pub(super) fn schema_oid(&self, name: &FullName) -> u32 {
        let stored = self
            .objects
            .named(&name.sibling(""))
            .map(|schema| schema.oid);
        stored
            .or(SYSTEM_SCHEMAS
                .iter()
                .find(|(_, own)| *own == name.schema)
                .map(|(oid, _)| *oid))
            .unwrap_or(0)
    }

    /// All types, with their array types.
    pub(super) fn types(&self) -> impl Iterator<Item = Type> {
        let scalars =
            Type::built_in().chain(self.own_objects().filter_map(|object| object.as_type()));
        scalars.flat_map(|ty| [Some(ty), ty.array()]).flatten()
    }

    pub fn type_with(&self, oid: u32) -> Option<Type> {
        match self.objects.get(oid) {
            Some(object) => object.as_type(),
            None => self.types().find(|ty| ty.oid() == oid),
        }
    }

    /// The present name of a type, or of the elements of an array type.
    pub(super) fn type_name(&self, ty: Type) -> FullName {
        let stored = ty.as_enum().and_then(|of| self.objects.get(of.oid));
        stored.map_or_else(
            || {
                self.settings
                    .path
                    .name(PG_CATALOG, ty.element().unwrap_or(ty).name())
            },
            |object| object.name.clone(),
        )
    }

    /// All sequences.
    pub fn counters(&self) -> impl Iterator<Item = (&Relation, &Counter)> {
        self.relations
            .iter()
            .filter_map(|relation| match &relation.kind {
                RelationKind::Sequence(counter) => Some((relation, counter)),
                _ => None,
            })
    }

    pub(super) fn indexes(&self) -> impl Iterator<Item = (&Relation, &IndexEntry)> {
        self.relations
            .iter()
            .filter_map(|relation| match &relation.kind {
                RelationKind::Index(index) => Some((relation, index)),
                _ => None,
            })
    }
}
