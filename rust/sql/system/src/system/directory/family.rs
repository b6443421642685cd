//! A relation with the relations and constraints that are parts of it. It is the same for all sessions.

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_engine::{Table, temporary_owner};
use aurora_sql_catalog::materialized::query_of;
use aurora_sql_catalog::mysql::{member_name, notes};
use aurora_sql_catalog::partitions::parent_id;
use aurora_sql_catalog::policies::Policy;
use aurora_sql_catalog::{
    FullName, Object, ObjectBody, Trigger, Used, hash_of, hashed_oid, is_system_schema, short_name,
    table_references,
};
use aurora_sql_syntax::relation_oids;

use super::entries::{Constraint, ConstraintKind, ConstraintState, Relation, RelationKind};

/// From the OID of a table or a view to that of its array type, as from an enum's to its array type's.
pub(super) const ARRAY_TYPE_OFFSET: u32 = 1 << 27;

pub struct Family {
    /// Its place in a list: its [`Origin`], then a table's stable id or an object's OID.
    pub(super) rank: (Origin, u64),
    /// The relation itself, then a table's sequence and indexes.
    pub(in crate::system) relations: Vec<Relation>,
    pub(in crate::system) constraints: Vec<Constraint>,
    pub(in crate::system) triggers: Vec<Trigger>,
    /// The OID of the type of arrays of its rows, if it is a table or a view.
    pub(in crate::system) array_type: Option<u32>,
    pub(super) claims: Vec<Claim>,
    /// The hashes of the keys under which it is found.
    pub(super) keys: Vec<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Origin {
    BuiltIn,
    Table,
    Object,
}

/// The OID of a table, or of its part of one kind and name.
pub(super) struct Claim {
    pub kind: &'static str,
    pub name: String,
    pub hashed: u32,
    pub oid: u32,
    /// Indexes and constraints give way to the tables, sequences and defaults with the same hash.
    pub is_member: bool,
}

/// The OIDs that differ from their hashes, by the positions of their claims.
pub(super) type Moves = BTreeMap<usize, u32>;

/// What a family is found by.
#[derive(Clone, Copy, Hash)]
pub(in crate::system) enum Key<'k> {
    /// The OID of any of its parts.
    Oid(u32),
    /// The short name of any of its parts.
    Name(&'k str),
    /// The database, the schema and the name of any of its relations.
    Full(&'k str, &'k str, &'k str),
    /// Its table's name in the engine.
    Stored(&'k str),
    /// Its table's stable id.
    Stable(u64),
    /// The stable id of the table whose partition it is.
    PartitionOf(u64),
    /// The name in the engine of a foreign key's parent.
    ChildOf(&'k str),
    /// The same for a parent that does not exist yet.
    Awaits(&'k str),
    /// MySQL's name of a foreign key or a check, in lower case.
    Rule(&'k str),
    /// The stable id of a table that a view reads, or that owns a sequence.
    UsesTable(u64),
    /// The name of a relation that a view reads.
    UsesName(&'k FullName),
    /// The OID of a relation, a type, a role or another object that its definition names.
    Mentions(u32),
    /// Its database, with its schema or with the empty one.
    Within(&'k str, &'k str),
    /// Leads to all temporary tables.
    Temporary,
}

impl Key<'_> {
    /// The catalog's own relations are in every database.
    pub fn full(name: &FullName) -> Key<'_> {
        match is_system_schema(&name.schema) {
            true => Key::Full("", &name.schema, &name.name),
            false => Key::Full(&name.database, &name.schema, &name.name),
        }
    }
}

impl Family {
    pub(super) fn new(rank: (Origin, u64)) -> Family {
        Family {
            rank,
            relations: Vec::new(),
            constraints: Vec::new(),
            triggers: Vec::new(),
            array_type: None,
            claims: Vec::new(),
            keys: Vec::new(),
        }
    }

    /// Its rank as one number.
    pub(super) fn number(&self) -> u64 {
        (self.rank.0 as u64) << 62 | self.rank.1
    }

    /// Each of these once, in the order of a list.
    pub(in crate::system) fn in_order(mut families: Vec<&Arc<Family>>) -> Vec<Arc<Family>> {
        families.sort_by_key(|family| family.rank);
        families.dedup_by_key(|family| family.rank);
        families.into_iter().cloned().collect()
    }

    pub(in crate::system) fn head(&self) -> &Relation {
        &self.relations[0]
    }

    pub(in crate::system) fn table(&self) -> Option<&Arc<Table>> {
        self.head().as_table()
    }

    pub(super) fn is_object(&self, oid: u32) -> bool {
        self.rank == (Origin::Object, oid.into())
    }

    /// The short names of all its parts.
    pub(in crate::system) fn names(&self) -> impl Iterator<Item = &str> {
        let relations = self.relations.iter().map(|of| of.name.name.as_str());
        relations.chain(self.constraints.iter().map(|of| of.name.as_str()))
    }

    /// The OID of the table's part of one kind and name.
    pub(super) fn oid_of(&self, table: &Table, kind: &str, name: &str) -> u32 {
        let mut claims = self.claims.iter();
        let claim = claims.find(|of| of.kind == kind && of.name == name);
        claim.map_or_else(|| hashed_oid(table, kind, name), |claim| claim.oid)
    }

    pub(super) fn moves(&self) -> Moves {
        let moved = self.claims.iter().enumerate();
        let moved = moved.filter(|(_, claim)| claim.oid != claim.hashed);
        moved.map(|(at, claim)| (at, claim.oid)).collect()
    }

    fn add_triggers(&mut self, add: &mut impl FnMut(Key<'_>)) {
        let (target, table) = (self.head().as_trigger_target(), self.head().oid);
        self.triggers = target.and_then(|of| of.triggers().ok()).unwrap_or_default();
        for trigger in &self.triggers {
            add(Key::Oid(trigger.oid));
            let Some(constraint) = &trigger.constraint else {
                continue;
            };
            add(Key::Oid(constraint.oid));
            self.constraints.push(Constraint {
                oid: constraint.oid,
                name: trigger.name.clone(),
                table,
                kind: ConstraintKind::Trigger,
                columns: Vec::new(),
                index: 0,
                timing: constraint.timing,
                state: ConstraintState::default(),
                comment: None,
            });
        }
    }

    /// Completes a family that has all its parts. `object` is the view or the sequence that it stands for.
    pub(super) fn with_keys(mut self, object: Option<&Object>) -> Family {
        let mut keys = Vec::new();
        let add = &mut |key: Key<'_>| keys.push(hash_of(key));
        self.add_triggers(add);
        self.names().for_each(|name| add(Key::Name(name)));
        let FullName {
            database, schema, ..
        } = &self.head().name;
        add(Key::Within(database, schema));
        add(Key::Within(database, ""));
        for relation in &self.relations {
            add(Key::Oid(relation.oid));
            add(Key::full(&relation.name));
            let defaults = relation.attributes.iter();
            for oid in defaults
                .flat_map(|of| &of.default)
                .flat_map(|of| relation_oids(of))
            {
                add(Key::Mentions(oid));
            }
        }
        if let RelationKind::View(_) | RelationKind::BuiltIn = self.head().kind {
            let array = self.head().oid + ARRAY_TYPE_OFFSET;
            self.array_type = Some(array);
            add(Key::Oid(array));
        }
        for claim in &self.claims {
            add(Key::Oid(claim.hashed));
            add(Key::Oid(claim.oid));
        }
        if let Some(table) = self.table() {
            table_keys(table, add);
        }
        if let Some(object) = object {
            object_keys(object, add);
        }
        keys.sort_unstable();
        keys.dedup();
        self.keys = keys;
        self
    }
}

fn table_keys(table: &Table, add: &mut impl FnMut(Key<'_>)) {
    add(Key::Stored(&table.name));
    let (policies, query) = (Policy::listed(table), query_of(table));
    for used in policies
        .iter()
        .flat_map(Policy::conditions)
        .chain(&query)
        .flat_map(|of| &of.uses)
    {
        if let Used::Table(id) = used.target {
            add(Key::UsesTable(id));
        }
    }
    for oid in table_references(table) {
        add(Key::Mentions(oid));
    }
    if temporary_owner(&table.name).is_some() {
        add(Key::Temporary);
    }
    add(Key::Stable(table.stable_id().0));
    if let Some(parent) = parent_id(table) {
        add(Key::PartitionOf(parent));
    }
    for key in &table.references {
        add(Key::ChildOf(&key.def.parent));
        let note: Option<notes::ReferenceNote> =
            notes::of_member(table, &key.def.name, notes::REFERENCE);
        if let Some((parent, _)) = note.and_then(|note| note.missing) {
            add(Key::Awaits(&parent));
            // MySQL's catalog lists such a key under the name of its parent.
            add(Key::Name(short_name(&parent)));
        }
    }
    let keys = table.references.iter().map(|key| &key.def.name);
    for rule in keys.chain(table.checks.iter().map(|check| &check.name)) {
        add(Key::Rule(&member_name(table, rule).to_lowercase()));
    }
}

fn object_keys(object: &Object, add: &mut impl FnMut(Key<'_>)) {
    if let ObjectBody::Sequence(_, Some((owner, _))) = object.body {
        add(Key::UsesTable(owner));
    }
    let Some(view) = object.as_view() else { return };
    for oid in object.references() {
        add(Key::Mentions(oid));
    }
    for used in &view.uses {
        add(Key::UsesName(&used.name));
        if let Used::Table(id) = used.target {
            add(Key::UsesTable(id));
        }
    }
}
