//! All objects of a cluster in one state, and the indexes that find them. A copy shares everything with its original.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::{Discriminant, discriminant};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use aurora_engine::Table;
use aurora_sql_syntax::ObjectKind;

use super::multimap::{Multimap, hash_of};
use super::objects::{Object, ObjectBody};

static WORK: AtomicUsize = AtomicUsize::new(0);

/// Adds to the number of catalog entries that this process has read, built or listed, and returns the total.
pub fn count_catalog_work(entries: usize) -> usize {
    WORK.fetch_add(entries, Ordering::Relaxed) + entries
}

/// Every list of objects is in the order of their OIDs.
#[derive(Clone, Debug, Default)]
pub struct Objects {
    by_oid: Multimap<Arc<Object>>,
    by_key: Multimap<Arc<Object>>,
}

#[derive(Hash)]
enum Key<'k> {
    Name([&'k str; 3]),
    Kind(Discriminant<ObjectKind>),
    NonRelation,
    Operation,
    /// A database and one of its schemas. The empty schema stands for the whole database.
    Within(&'k str, &'k str),
    RefersTo(u32),
    /// The stable id of the table that owns a sequence.
    OwnedBy(u64),
    /// A database, and the [`last_word`] of a name that the body of a routine may call.
    Calls(&'k str, String),
    /// The database of one of MySQL's grants.
    Grants(Option<&'k str>),
}

/// The last letters, digits and underscores of a text, in lower case. That is the same however a name is quoted or qualified.
fn last_word(text: &str) -> String {
    let mut words = text.rsplit(|letter: char| !letter.is_alphanumeric() && letter != '_');
    words
        .find(|word| !word.is_empty())
        .unwrap_or_default()
        .to_ascii_lowercase()
}

fn keys_of(object: &Object) -> impl Iterator<Item = u64> {
    let (name, kind) = (&object.name, object.kind());
    let mut keys = vec![
        Key::Name(object.name_parts()),
        Key::Kind(discriminant(&kind)),
        Key::Within(&name.database, ""),
        Key::Within(&name.database, &name.schema),
    ];
    match object.body {
        ObjectBody::View(_) => {}
        ObjectBody::Sequence(_, owner) => keys.extend(owner.map(|(table, _)| Key::OwnedBy(table))),
        _ => keys.push(Key::NonRelation),
    }
    if let Some(routine) = object.as_routine() {
        keys.extend(routine.kind.is_operation().then_some(Key::Operation));
        // The name in a call is followed by a parenthesis, or by a comment.
        let pieces = routine.source.split(['(', '/', '-']);
        keys.extend(pieces.map(|piece| Key::Calls(&name.database, last_word(piece))));
    }
    if let Some(role) = object.as_role() {
        let scopes = role.mysql_grants.iter().map(|of| &of.scope);
        let databases = scopes.map(|of| of.database.as_deref().filter(|_| !of.is_pattern));
        keys.extend(BTreeSet::from_iter(databases).into_iter().map(Key::Grants));
    }
    keys.extend(object.references().into_iter().map(Key::RefersTo));
    keys.into_iter().map(hash_of)
}

fn counted(object: &Arc<Object>) -> &Arc<Object> {
    count_catalog_work(1);
    object
}

impl Objects {
    /// Stores or removes the object with an OID.
    pub(super) fn set(&mut self, oid: u32, object: Option<Arc<Object>>) {
        let number = u64::from(oid);
        if let Some(old) = self.by_oid.at((0, number)) {
            keys_of(old).for_each(|key| self.by_key.set((key, number), None));
        }
        if let Some(new) = &object {
            keys_of(new).for_each(|key| self.by_key.set((key, number), Some(new.clone())));
        }
        self.by_oid.set((0, number), object);
    }

    pub fn get(&self, oid: u32) -> Option<&Arc<Object>> {
        self.by_oid.at((0, oid.into()))
    }

    /// The OIDs of the objects that may differ in the other state.
    pub fn differences(&self, other: &Objects) -> Vec<u32> {
        let positions = self.by_oid.differences(&other.by_oid);
        count_catalog_work(positions.len());
        positions.into_iter().map(|(_, oid)| oid as u32).collect()
    }

    pub fn all(&self) -> impl Iterator<Item = &Arc<Object>> {
        self.by_oid.values().map(counted)
    }

    fn listed(&self, key: Key<'_>) -> impl Iterator<Item = &Arc<Object>> + use<'_> {
        self.by_key.get(hash_of(key)).map(counted)
    }

    /// All but the views and sequences.
    pub fn non_relations(&self) -> impl Iterator<Item = &Arc<Object>> {
        self.listed(Key::NonRelation)
    }

    /// The objects of any kind with this database, schema and name.
    pub fn with_name(&self, name: [&str; 3]) -> impl Iterator<Item = &Arc<Object>> {
        let found = self.by_key.get(hash_of(Key::Name(name)));
        found.filter(move |of| of.name_parts() == name)
    }

    pub fn of_kind(&self, kind: ObjectKind) -> impl Iterator<Item = &Arc<Object>> {
        self.listed(Key::Kind(discriminant(&kind)))
            .filter(move |of| of.kind() == kind)
    }

    /// The roles that have one of MySQL's grants within a database, or without a name on the cluster or on a pattern.
    pub fn with_grants_on(
        &self,
        database: Option<&str>,
    ) -> impl Iterator<Item = &Arc<Object>> + use<'_> {
        self.listed(Key::Grants(database))
    }

    /// The operators and casts that users have defined.
    pub fn operations(&self) -> impl Iterator<Item = &Arc<Object>> {
        self.listed(Key::Operation).filter(|of| of.is_operation())
    }

    /// A schema with its contents. The empty schema stands for the whole database.
    pub fn within(&self, database: &str, schema: &str) -> impl Iterator<Item = &Arc<Object>> {
        self.listed(Key::Within(database, schema))
            .filter(move |of| of.name.is_within(database, schema))
    }

    /// The objects that have an OID among their [references](Object::references).
    pub fn referring(&self, oid: u32) -> impl Iterator<Item = &Arc<Object>> {
        self.listed(Key::RefersTo(oid))
            .filter(move |of| of.references().contains(&oid))
    }

    /// The same, after the object that has the OID.
    pub fn with_referring(&self, oid: u32) -> impl Iterator<Item = &Arc<Object>> {
        self.get(oid).into_iter().chain(self.referring(oid))
    }

    /// Some routines, and all that may call one of them, directly or not. Bodies are searched only for words.
    pub fn with_possible_callers(&self, mut pending: Vec<Arc<Object>>) -> Vec<Arc<Object>> {
        let (mut found, mut words) = (BTreeMap::new(), BTreeSet::new());
        while let Some(callee) = pending.pop() {
            let word = last_word(&callee.name.name);
            if words.insert(word.clone()) {
                pending.extend(
                    self.listed(Key::Calls(&callee.name.database, word))
                        .cloned(),
                );
            }
            if found.insert(callee.oid, self.get(callee.oid)).is_none() {
                if callee.is_operation() {
                    pending.extend(
                        self.of_kind(ObjectKind::Function)
                            .filter(|of| callee.may_apply_in(of))
                            .cloned(),
                    );
                }
                pending.extend(
                    self.referring(callee.oid)
                        .filter(|of| of.as_routine().is_some())
                        .cloned(),
                );
            }
        }
        found.into_values().flatten().cloned().collect()
    }

    /// The sequences that the columns of a table own.
    pub fn owned_by(&self, table: &Table) -> impl Iterator<Item = &Arc<Object>> {
        let id = table.stable_id().0;
        self.listed(Key::OwnedBy(id)).filter(
            move |of| matches!(of.body, ObjectBody::Sequence(_, Some((owner, _))) if owner == id),
        )
    }
}
