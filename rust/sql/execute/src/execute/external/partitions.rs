//! The functions on partitioned tables. In their bodies, `a` holds the arguments.

use aurora_datum::Datum;
use aurora_sql_system::{Directory, Relation, Rows};

use super::call::{Scalar, Set, oid, optional};

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("aurora_row_partition(int8) oid stable nulls", |env, a| env.partition_oid(a)),
    ("pg_partition_root(regclass) regclass stable", |env, a| Ok(ancestors(&*env.directory()?, &a[0]).pop().unwrap_or_default())),
    ("pg_get_partition_constraintdef(oid) text stable", |env, a| {
        let d = env.directory()?;
        Ok(optional(d.relation(oid(&a[0])).and_then(|of| d.partition_condition(of.as_table()?))))
    }),
    ("pg_get_partkeydef(oid) text stable", |env, a| {
        let d = env.directory()?;
        Ok(optional(d.relation(oid(&a[0])).and_then(|of| d.partition_key_definition(of.as_table()?))))
    }),
];

#[rustfmt::skip]
pub(super) const SETS: &[(&str, Set)] = &[
    ("pg_partition_ancestors(regclass) relid:regclass stable",
        |env, a| Ok(ancestors(&*env.directory()?, &a[0]).into_iter().map(|of| vec![of]).collect())),
    ("pg_partition_tree(regclass) relid:regclass parentrelid:regclass isleaf:bool level:int4 stable",
        |env, a| Ok(descendants(&*env.directory()?, &a[0]))),
];

/// The relation that an argument names, if it has partitions or is one.
fn in_a_tree<'d>(d: &'d Directory, argument: &Datum) -> Option<&'d Relation> {
    d.relation(oid(argument))
        .filter(|of| d.is_partitioned(of) || d.parent_of(of).is_some())
}

fn regclass(d: &Directory, of: &Relation) -> Datum {
    Datum::label(of.oid.into(), d.relation_text(of.oid))
}

/// The relation itself comes first.
fn ancestors(d: &Directory, argument: &Datum) -> Vec<Datum> {
    let relations = std::iter::successors(in_a_tree(d, argument), |of| d.parent_of(of));
    relations.map(|of| regclass(d, of)).collect()
}

fn descendants(d: &Directory, argument: &Datum) -> Rows {
    let (mut found, mut rows) = (
        Vec::from_iter(in_a_tree(d, argument).map(|of| (of, 0))),
        Rows::new(),
    );
    while let Some(&(of, level)) = found.get(rows.len()) {
        found.extend(
            d.partitions_of(of)
                .into_iter()
                .map(|below| (below, level + 1)),
        );
        let parent = d
            .parent_of(of)
            .map_or(Datum::Null, |parent| regclass(d, parent));
        rows.push(vec![
            regclass(d, of),
            parent,
            Datum::Bool(!d.is_partitioned(of)),
            Datum::Int(level),
        ]);
    }
    rows
}
