//! A table's key, indexes and implicit sequence, and what SQL notes about them in the table's definition.

use std::sync::Arc;

use aurora_engine::{Index, Subject, Table};
use aurora_page::Column;
use aurora_scan::collation::Order;

use super::collation::TextCollation;
use super::names::{FullName, generated_name, short_name};

/// The labels of annotations.
pub mod note {
    /// Of a table, a column or a constraint.
    pub const COMMENT: &str = "comment";
    /// Of an index. With the table as its subject, of the primary key's.
    pub const INDEX_COMMENT: &str = "index comment";
    /// The subject is the table.
    pub const KEY_COMMENT: &str = "key comment";
    /// The unique index was declared as a constraint. The text is [`PRIMARY`] or empty.
    pub const CONSTRAINT: &str = "constraint";
    pub const PRIMARY: &str = "primary";
    /// The ids of the columns of INCLUDE. The index does not store their values.
    pub const INCLUDED: &str = "included";
    /// The method that an index was declared with, unless it is `btree`.
    pub const METHOD: &str = "method";
    /// The operators of an exclusion constraint, separated by spaces.
    pub const OPERATORS: &str = "operators";
    pub const PART_TYPE: &str = "type";
    pub const COLLATION: &str = "collation";
    /// A column's default as it was written, before the column's scale added zeros to it.
    pub const DEFAULT_DIGITS: &str = "default_digits";
    /// A constant default as it was written, after [`SqlColumn::default_key`](crate::catalog::SqlColumn::default_key).
    pub const DEFAULT_TEXT: &str = "default_text";
    /// The text of a check, or of the condition of a partial index.
    pub const CONDITION: &str = "condition";
    /// The auto-increment column is an identity column, and not a serial one.
    pub const IDENTITY: &str = "identity";
    /// The column is an identity column with a sequence of its own. The text is [`ALWAYS`] or empty.
    pub const GENERATED: &str = "generated";
    pub const ALWAYS: &str = "always";
    /// The generated column is VIRTUAL. The engine stores its values all the same.
    pub const VIRTUAL: &str = "virtual";
    /// The name of a column's NOT NULL constraint, unless the names of the table and the column imply it.
    pub const NOT_NULL: &str = "not null";
    pub const NOT_NULL_COMMENT: &str = "not null comment";
    /// A partition has declared the constraint itself, so it outlasts that of the parent.
    pub const NOT_NULL_LOCAL: &str = "not null local";
    /// The name of the auto-increment column's sequence.
    pub const SEQUENCE: &str = "sequence";
    pub const SEQUENCE_COMMENT: &str = "sequence comment";
    /// The owner of the table and its grants, as JSON. The next is for the auto-increment column's sequence.
    pub const RIGHTS: &str = "rights";
    pub const SEQUENCE_RIGHTS: &str = "sequence rights";

    /// Of a temporary table: every commit drops it, or deletes its rows.
    pub const ON_COMMIT_DROP: &str = "on commit drop";
    pub const ON_COMMIT_DELETE: &str = "on commit delete rows";
    /// The check was declared with NO INHERIT.
    pub const NO_INHERIT: &str = "no inherit";

    /// The check was declared NOT ENFORCED. It is NOT VALID, and the engine has a condition that every row passes.
    pub const NOT_ENFORCED: &str = "not enforced";

    const EXPRESSION: &str = "expression";

    /// Whether the note with this label is the text of an expression on the rows.
    pub fn has_expression(label: &str) -> bool {
        label == CONDITION || label.starts_with(EXPRESSION)
    }

    /// The text of an index's expression.
    pub fn expression(part: usize) -> String {
        format!("{EXPRESSION} {part}")
    }

    /// An index's part was declared with its nulls at the other end than usual.
    pub fn nulls_moved(part: usize) -> String {
        format!("nulls moved {part}")
    }

    /// The collation of an index's part, unless it is that of the value.
    pub fn collation(part: usize) -> String {
        format!("{COLLATION} {part}")
    }

    /// The type of an index's expression.
    pub fn part_type(part: usize) -> String {
        format!("{PART_TYPE} {part}")
    }

    pub fn operator_class(part: usize) -> String {
        format!("operator class {part}")
    }
}

/// The name of a table's primary key constraint.
pub fn key_name(table: &Table) -> String {
    let declared = table.definition.key_name.clone();
    declared.unwrap_or_else(|| format!("{}_pkey", short_name(&table.name)))
}

/// The unique index that is the table's primary key, if that key cannot order the rows themselves.
pub fn primary_index(table: &Table) -> Option<&Arc<Index>> {
    let mut indexes = table.indexes.iter();
    indexes.find(|index| index_note(table, index, note::CONSTRAINT) == Some(note::PRIMARY))
}

/// The positions of the columns that order the rows.
pub(super) fn key_positions(table: &Table) -> Vec<usize> {
    let parts = table.schema.key().iter();
    parts.map(|part| part.column.into()).collect()
}

/// The positions of the columns of the declared primary key; none without one.
pub fn primary_key(table: &Table) -> Vec<usize> {
    if has_key(table) {
        return key_positions(table);
    }
    let parts = primary_index(table)
        .into_iter()
        .flat_map(|index| index.parts());
    parts
        .filter_map(|(source, _)| source.column().map(usize::from))
        .collect()
}

fn index_note<'t>(table: &'t Table, index: &Index, label: &str) -> Option<&'t str> {
    table.definition.member_annotation(index.name(), label)
}

/// The positions of the columns of an index's INCLUDE.
pub fn included_columns(table: &Table, index: &Index) -> Vec<usize> {
    let ids = index_note(table, index, note::INCLUDED)
        .unwrap_or_default()
        .split_whitespace();
    ids.filter_map(|id| position_of_id(table, id.parse().ok()?))
        .collect()
}

/// The collation that a part of an index or its column declares, unless that is the database's.
pub fn part_collation(table: &Table, index: &Index, part: usize) -> Option<&'static TextCollation> {
    let of_column = || {
        Some(
            table
                .declaration(index.parts().nth(part)?.0.column()?.into())?
                .collation
                .as_str(),
        )
    };
    TextCollation::declared(index_note(table, index, &note::collation(part)).or_else(of_column)?)
        .filter(|of| !of.is_default())
}

/// Whether the rows are ordered by a declared primary key, and not by a hidden one.
pub fn has_key(table: &Table) -> bool {
    !table
        .definition
        .declarations
        .values()
        .any(|declaration| declaration.hidden)
}

/// A table's indexes, without those that the engine keeps for its foreign keys.
pub fn visible_indexes(table: &Table) -> impl Iterator<Item = &Arc<Index>> {
    table
        .indexes
        .iter()
        .filter(move |index| !has_foreign_key(table, index.name()))
}

/// Whether an index was declared as a unique or exclusion constraint.
pub fn is_unique_constraint(table: &Table, index: &str) -> bool {
    table
        .definition
        .member_annotation(index, note::CONSTRAINT)
        .is_some()
}

/// The column at a position, as the subject of an annotation.
pub fn column_subject(table: &Table, position: usize) -> Subject {
    Subject::Column(table.schema.columns()[position].id)
}

/// Where the column with this id is now.
pub fn position_of_id(table: &Table, id: u16) -> Option<usize> {
    table.schema.columns().iter().position(|of| of.id == id)
}

pub fn column_with_id(table: &Table, id: u16) -> Option<&Column> {
    table.schema.columns().iter().find(|of| of.id == id)
}

pub fn has_foreign_key(table: &Table, name: &str) -> bool {
    table.references.iter().any(|key| key.def.name == name)
}

/// The counter of a serial or identity column, which SQL shows as a sequence.
pub struct Serial {
    pub position: usize,
    pub name: String,
    pub start: i64,
    pub is_identity: bool,
}

impl Serial {
    /// The OID of a table's own sequence. No rename changes it.
    pub fn oid(table: &Table) -> u32 {
        hashed_oid(table, "sequence", "")
    }

    pub fn full_name(table: &Table) -> Option<FullName> {
        Some(FullName::of_stored(&table.name).sibling(&Serial::of(table)?.name))
    }

    pub fn of(table: &Table) -> Option<Serial> {
        let position = usize::from(table.auto?);
        let declaration = table.declaration(position).cloned().unwrap_or_default();
        let noted = |label| {
            table
                .definition
                .annotation(column_subject(table, position), label)
        };
        let generated = || {
            generated_name(
                short_name(&table.name),
                &table.schema.columns()[position].name,
                "seq",
            )
        };
        (!declaration.hidden).then(|| Serial {
            position,
            name: noted(note::SEQUENCE).map_or_else(generated, str::to_owned),
            start: declaration
                .default
                .and_then(|start| start.parse().ok())
                .unwrap_or(1),
            is_identity: declaration.always || noted(note::IDENTITY).is_some(),
        })
    }
}

/// Hashed OIDs begin above those of all stored objects, and fit an `integer`.
const FIRST_HASHED: u32 = 1 << 28;

/// The OID of a table, or of its part of one kind and name, unless an older one has taken it.
pub fn hashed_oid(table: &Table, kind: &str, name: &str) -> u32 {
    let id = table.stable_id().0.to_le_bytes();
    oid_from(id.into_iter().chain(kind.bytes()).chain(name.bytes()))
}

/// The OID of a built-in function or operator, from the OIDs of its arguments' types. It is the same in every release.
pub fn signature_oid(name: &str, types: impl Iterator<Item = u32>) -> u32 {
    oid_from(
        name.bytes()
            .chain([0])
            .chain(types.flat_map(u32::to_le_bytes)),
    )
}

/// FNV-1a. Stored text and columns have these OIDs, so the function cannot change.
fn oid_from(bytes: impl Iterator<Item = u8>) -> u32 {
    let hash = bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3)
    });
    FIRST_HASHED + (hash % u64::from(6 * FIRST_HASHED + 1)) as u32
}

/// The names that a table's indexes and its implicit sequence take in its schema.
pub fn member_relations(table: &Table) -> impl Iterator<Item = String> {
    let indexes = visible_indexes(table).map(|index| index.name().to_owned());
    indexes
        .chain(has_key(table).then(|| key_name(table)))
        .chain(Serial::of(table).map(|serial| serial.name))
}

/// A part of an index that holds a column's collation keys, its first characters or bytes, or the keys of those.
#[derive(Clone, Copy)]
pub struct TextPart {
    pub column: usize,
    /// The number of characters, unless it has the whole text.
    pub chars: Option<usize>,
    pub order: Option<Order>,
}

impl TextPart {
    pub fn of(source: &aurora_engine::IndexSource) -> Option<TextPart> {
        use aurora_scan::expr::{Expr, Function, Literal};
        let aurora_engine::IndexSource::Expr(bound) = source else {
            return None;
        };
        let collated = bound.expr().collated();
        let text = collated.map_or(bound.expr(), |(text, _)| text);
        let chars = match text {
            Expr::Column(_) => None,
            Expr::Call(Function::BytePrefix, arguments) => match &arguments[..] {
                [
                    Expr::Column(_),
                    Expr::Literal(Literal::Exact { unscaled, .. }),
                ] => Some(usize::try_from(*unscaled).ok()?),
                _ => return None,
            },
            Expr::Call(Function::Slice, arguments) => match &arguments[..] {
                [
                    Expr::Column(_),
                    start,
                    Expr::Literal(Literal::Exact { unscaled, scale: 0 }),
                ] if *start == Expr::int(0) => Some(usize::try_from(*unscaled).ok()?),
                _ => return None,
            },
            _ => return None,
        };
        Some(TextPart {
            column: *bound.columns().first()?,
            chars,
            order: collated.map(|(_, order)| order),
        })
    }
}

/// The position of the column whose collation keys a part of an index holds, if it holds such keys.
pub fn collated_column(source: &aurora_engine::IndexSource) -> Option<usize> {
    source.collated_column().map(|(column, _)| column.into())
}

/// The engine has one namespace for a table's indexes, checks and foreign keys, and PostgreSQL has two. So a check or a
/// foreign key with the name of an index has this suffix in the engine.
pub const NAMESAKE_SUFFIX: &str = " (constraint)";

/// The name in SQL of the constraint with this name in the engine.
pub fn constraint_name(member: &str) -> &str {
    let member = super::partitions::whole_key(member).unwrap_or(member);
    member.strip_suffix(NAMESAKE_SUFFIX).unwrap_or(member)
}

/// The reverse of [`constraint_name`].
pub fn constraint_member(table: &Table, name: &str) -> String {
    let marked = format!("{name}{NAMESAKE_SUFFIX}");
    if table.definition.has_member(&marked) {
        marked
    } else {
        name.to_owned()
    }
}
