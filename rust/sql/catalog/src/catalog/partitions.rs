//! What the definitions of partitioned tables and of their partitions store.
//!
//! Each is a table of the engine. A partitioned table has no rows, and notes its key. A partition notes its parent and its
//! bound. A hidden check keeps other rows out of both, whichever interface writes them.
//!
//! Nothing links the indexes and constraints of a partition to those of its parent. They belong together if they have the
//! same definition.

use aurora_datum::Result;
use aurora_engine::{IndexSource, ReferenceAction, Subject, Table};
use aurora_sql_syntax::tables::{PartitionBound, Strategy};

use super::column::SqlColumn;
use super::members::{
    has_key, included_columns, is_unique_constraint, key_name, note, position_of_id, primary_index,
    primary_key, visible_indexes,
};
use super::not_null::NotNull;
use super::user_types::is_domain_check;

/// The label of a partitioned table's strategy. The parts of its key are noted as an index's expressions are.
pub const STRATEGY: &str = aurora_engine::PARTITION_BY;
/// Counts the changes of a table's list of partitions, so that each of them outdates the plans that read the table.
pub const GENERATION: &str = aurora_engine::PARTITION_CHANGES;
/// The stable id of a partition's parent.
pub const PARENT: &str = aurora_engine::PARTITION_OF;
/// Marks a table whose ranges follow the collation also for the texts within a row, `citext` or `jsonb`. Without it, those
/// have the order of code points.
pub const INNER_COLLATION: &str = "partition inner collation";
/// A [`StoredBound`] as JSON.
pub const BOUND: &str = "partition bound";
/// The names of the hidden checks.
pub const BOUND_CHECK: &str = crate::error::PARTITION_CHECK;
pub const NO_ROWS_CHECK: &str = "aurora.partitioned";

/// Its values are texts in the default styles, or null.
pub type StoredBound = PartitionBound<Option<String>>;

/// Whether the catalog hides a check, because it enforces a domain, a partition's bound or a NOT NULL.
pub fn is_hidden_check(name: &str) -> bool {
    is_domain_check(name)
        || name == BOUND_CHECK
        || name == NO_ROWS_CHECK
        || NotNull::checked_column(name).is_some()
}

pub fn strategy_of(table: &Table) -> Option<Strategy> {
    Strategy::named(table.definition.annotation(Subject::Table, STRATEGY)?)
}

/// The stable id of the table whose partition it is.
pub fn parent_id(table: &Table) -> Option<u64> {
    table
        .definition
        .annotation(Subject::Table, PARENT)?
        .parse()
        .ok()
}

pub fn bound_of(table: &Table) -> Option<StoredBound> {
    serde_json::from_str(table.definition.annotation(Subject::Table, BOUND)?).ok()
}

pub fn bound_note(bound: &StoredBound) -> String {
    serde_json::to_string(bound).expect("a bound has only texts and numbers")
}

/// The stored texts of the parts of a partitioned table's key.
pub fn key_texts(table: &Table) -> impl Iterator<Item = &str> {
    (0..).map_while(move |part| {
        table
            .definition
            .annotation(Subject::Table, &note::expression(part))
    })
}

/// The position of the column that such a text names, unless it is an expression.
pub fn key_column(table: &Table, text: &str) -> Option<usize> {
    position_of_id(table, text.strip_prefix('$')?.parse().ok()?)
}

const PART_INFIX: &str = " (partition ";

/// The name of the hidden part of a foreign key that refers to one leaf of a partitioned table.
pub fn part_name(key: &str, leaf: &Table) -> String {
    format!("{key}{PART_INFIX}{})", leaf.stable_id().0)
}

/// The name of the foreign key, if `member` names such a part.
pub fn whole_key(member: &str) -> Option<&str> {
    Some(member.strip_suffix(')')?.rsplit_once(PART_INFIX)?.0)
}

/// An index or a constraint that partitions inherit.
#[derive(PartialEq)]
pub struct Member {
    pub name: String,
    pub kind: MemberKind,
    /// Its definition without ids or positions, and the number of equal members before it.
    signature: (String, usize),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum MemberKind {
    Index,
    /// A primary key or a unique constraint.
    Key,
    Check,
    ForeignKey,
}

impl Member {
    pub fn all_of(table: &Table) -> Vec<Member> {
        let mut all: Vec<Member> = Vec::new();
        let mut add = |name: &str, kind, text: String| {
            let equal = all.iter().filter(|of| of.signature.0 == text).count();
            all.push(Member {
                name: name.to_owned(),
                kind,
                signature: (text, equal),
            });
        };
        let schema = &table.schema;
        let names = |positions: Vec<usize>| {
            Vec::from_iter(positions.into_iter().map(|at| &schema.columns()[at].name))
        };
        let primary = primary_index(table).map(|index| index.name().to_owned());
        if let Some(name) = primary
            .clone()
            .or_else(|| has_key(table).then(|| key_name(table)))
        {
            add(
                &name,
                MemberKind::Key,
                format!("primary key {:?}", names(primary_key(table))),
            );
        }
        for index in visible_indexes(table)
            .filter(|of| of.is_ready() && Some(of.name()) != primary.as_deref())
        {
            let parts = Vec::from_iter(index.parts().map(|(source, descending)| match source {
                IndexSource::Column(at) => {
                    (schema.columns()[usize::from(*at)].name.clone(), descending)
                }
                IndexSource::Expr(value) => {
                    (value.expr().with_names(schema).to_string(), descending)
                }
            }));
            let filter = index
                .filter()
                .map(|of| of.expr().with_names(schema).to_string());
            let is_key = is_unique_constraint(table, index.name());
            let method = table
                .definition
                .member_annotation(index.name(), note::METHOD);
            let options = (
                is_key,
                index.def.unique,
                index.def.nulls_equal,
                method,
                (table.definition).member_annotation(index.name(), note::OPERATORS),
                index.vector_options().map(|options| options.space),
                names(included_columns(table, index)),
            );
            let kind = if is_key {
                MemberKind::Key
            } else {
                MemberKind::Index
            };
            add(
                index.name(),
                kind,
                format!("index {parts:?} {filter:?} {options:?}"),
            );
        }
        for check in table
            .checks
            .iter()
            .filter(|of| !of.is_implied && !is_hidden_check(&of.name))
        {
            let condition = check.condition.expr().with_names(schema);
            add(
                &check.name,
                MemberKind::Check,
                format!("check {:?} {condition}", check.name),
            );
        }
        for key in table
            .references
            .iter()
            .filter(|of| whole_key(&of.def.name).is_none())
        {
            let (def, columns) = (
                &key.def,
                names(key.columns.iter().map(|at| usize::from(*at)).collect()),
            );
            let options = (
                &def.parent,
                &def.parent_index,
                def.on_delete,
                def.on_update,
                def.timing,
                key.is_full,
            );
            add(
                &def.name,
                MemberKind::ForeignKey,
                format!("foreign key {columns:?} {options:?}"),
            );
        }
        all
    }

    /// Whether two members, each named with its table, have one definition.
    pub fn are_alike(one: (&Table, &str), other: (&Table, &str)) -> bool {
        let definition = |(table, name): (&Table, &str)| {
            Member::all_of(table)
                .into_iter()
                .find(|of| of.name == name)
                .map(|of| of.signature.0)
        };
        definition(one) == definition(other)
    }

    /// The member of another table that has its definition.
    pub fn counterpart_in(&self, other: &Table) -> Option<Member> {
        Member::all_of(other)
            .into_iter()
            .find(|of| of.signature == self.signature)
    }
}

/// The member of `other` that belongs together with the one of `table` that has this name.
pub fn counterpart(table: &Table, name: &str, other: &Table) -> Option<Member> {
    Member::all_of(table)
        .iter()
        .find(|of| of.name == name)?
        .counterpart_in(other)
}

/// A column that a foreign key of a table sets to its default, and that has another default in one of its partitions.
///
/// PostgreSQL takes the default of the table that has declared the key, and the engine that of the row's partition.
pub fn column_with_other_default(parent: &Table, partition: &Table) -> Result<Option<String>> {
    let setting = (parent.references.iter())
        .filter(|of| [of.def.on_delete, of.def.on_update].contains(&ReferenceAction::SetDefault));
    for position in setting.flat_map(|key| key.columns.iter()) {
        let inherited = SqlColumn::of(parent, usize::from(*position))?;
        if let Some(own) = partition.schema.column_index(&inherited.name)
            && SqlColumn::of(partition, own)?.default != inherited.default
        {
            return Ok(Some(inherited.name));
        }
    }
    Ok(None)
}
