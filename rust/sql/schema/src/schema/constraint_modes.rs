//! `SET CONSTRAINTS`.

use std::sync::Arc;

use aurora_datum::{Result, SqlState};
use aurora_engine::{Table, Timing};
use aurora_page::ObjectId;
use aurora_session::{Host, Transaction, Via};
use aurora_sql_binder::Namespace;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::partitions::{counterpart, parent_id};
use aurora_sql_catalog::{
    EngineCatalog, FullName, NotNull, SearchPath, Trigger, constraint_name, key_name,
};
use aurora_sql_syntax::error::{fail, undefined_object};

use super::partitions::references::parts_of;

/// Defers some constraints or all, or checks them from now on.
pub fn set_constraints(
    txn: &Transaction,
    host: &dyn Host,
    path: &SearchPath,
    names: Option<&[Vec<String>]>,
    deferred: bool,
) -> Result<()> {
    let members = names
        .map(|names| named_members(txn, host, path, names, deferred))
        .transpose()?;
    let set = txn.step(Via(host), |engine, txn| {
        engine.begin_statement(txn);
        txn.set_deferred(members.as_deref(), deferred);
        engine.check_constraints(txn)
    });
    set.or_sql()
}

/// What the engine calls the constraints with these names, each with its table. A name stands for all its constraints in
/// the first schema that has one.
fn named_members(
    txn: &Transaction,
    host: &dyn Host,
    path: &SearchPath,
    names: &[Vec<String>],
    deferred: bool,
) -> Result<Vec<(ObjectId, String)>> {
    let catalog = EngineCatalog::of(txn, Via(host))?;
    let objects = Namespace::new(&catalog, path)?.objects;
    let tables = txn.schema(Via(host)).tables().or_sql()?;
    let mut members = Vec::new();
    for parts in names {
        objects.check_schema(path, parts)?;
        let name = path.split(parts)?.1;
        let within = |full: &FullName| {
            let own = tables
                .iter()
                .filter(|of| FullName::of_stored(&of.name).is_within(&full.database, &full.schema));
            Vec::from_iter(own.flat_map(|table| {
                members_called(table, name)
                    .into_iter()
                    .map(move |of| (table, of))
            }))
        };
        let candidates = objects.candidates(path, parts)?;
        let Some(mut found) = candidates
            .iter()
            .map(within)
            .find(|found| !found.is_empty())
        else {
            return undefined_object("constraint", name);
        };
        if deferred
            && found
                .iter()
                .any(|(_, (_, timing))| *timing == Timing::Immediate)
        {
            return fail(
                SqlState::WRONG_OBJECT_TYPE,
                format!("constraint \"{name}\" is not deferrable"),
            );
        }
        while let Some((table, (member, timing))) = found.pop() {
            let id = table.stable_id();
            for partition in tables.iter().filter(|of| parent_id(of) == Some(id.0)) {
                let own = counterpart(table, &member, partition)
                    .map_or_else(|| member.clone(), |of| of.name);
                found.push((partition, (own, timing)));
            }
            members.extend(parts_of(table, &member).into_iter().map(|part| (id, part)));
            members.push((id, member));
        }
    }
    Ok(members)
}

/// The constraints of a table with a name, as the engine calls them.
fn members_called(table: &Arc<Table>, name: &str) -> Vec<(String, Timing)> {
    let definition = &table.definition;
    let indexes = definition
        .indexes
        .iter()
        .map(|of| (of.name.clone(), of.timing));
    let references = definition
        .references
        .iter()
        .map(|of| (of.name.clone(), of.timing));
    let checks = definition
        .checks
        .iter()
        .map(|of| (of.name.clone(), Timing::Immediate));
    let triggers = Trigger::of_table(table).unwrap_or_default();
    let triggers = triggers
        .iter()
        .filter(|of| of.constraint.is_some())
        .map(|of| (of.name.clone(), of.constraint_timing()));
    let mut all = Vec::from_iter(references.chain(checks).chain(triggers));
    // A foreign key has an index with its name, and any other index may have the name of a constraint.
    let indexes = Vec::from_iter(indexes.filter(|(own, _)| {
        all.iter()
            .all(|(other, _)| constraint_name(other) != constraint_name(own))
    }));
    all.extend(indexes);
    all.retain(|(own, _)| constraint_name(own) == name);
    if all.is_empty() && (key_name(table) == name || NotNull::named(table, name).is_some()) {
        all.push((name.to_owned(), Timing::Immediate));
    }
    all
}
