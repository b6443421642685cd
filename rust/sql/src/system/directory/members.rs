//! Collects the indexes and constraints of a table.

use std::sync::Arc;

use aurora_datum::{EnumType, Modifier, Type, quoted};
use aurora_engine::{Index, IndexSource, Subject, Table, Timing};

use super::Directory;
use super::build::{noted, number_of};
use super::entries::{Attribute, Constraint, ConstraintKind, IndexEntry, IndexPart, RelationKind};
use super::row_expressions::sql_text;
use crate::catalog::{
    FullName, SqlColumn, has_key, is_unique_constraint, key_name, note, visible_indexes,
};
use crate::syntax::{called_function, with_column_names};

impl Directory {
    pub(super) fn add_indexes(&mut self, table: &Table, name: &FullName) {
        let owner = self.oid(table, "table", "");
        if has_key(table) {
            let parts = table
                .schema
                .key()
                .iter()
                .map(|part| column_part(table, part.column, part.descending));
            let entry = IndexEntry {
                table: owner,
                is_unique: true,
                is_primary: true,
                is_immediate: true,
                is_ready: true,
                parts: parts.collect(),
                condition: None,
            };
            let key = key_name(table);
            let (index, columns) = (
                self.oid(table, "index", ""),
                entry.parts.iter().map(|part| part.column).collect(),
            );
            let (oid, comment) = (
                self.oid(table, "constraint", ""),
                noted(table, Subject::Table, note::KEY_COMMENT),
            );
            self.add_index(
                index,
                name.sibling(&key),
                (entry, table),
                noted(table, Subject::Table, note::INDEX_COMMENT),
            );
            self.constraints.push(Constraint {
                oid,
                name: key,
                table: owner,
                kind: ConstraintKind::PrimaryKey,
                columns,
                index,
                timing: Timing::Immediate,
                comment,
            });
        }
        for index in visible_indexes(table) {
            let (oid, entry) = (
                self.oid(table, "index", index.name()),
                index_entry(self, table, owner, index),
            );
            let noted = |label| noted(table, Subject::Member(index.name().to_owned()), label);
            if is_unique_constraint(table, index.name()) {
                let columns = entry.parts.iter().map(|part| part.column).collect();
                self.add_constraint(
                    (table, index.name()),
                    ConstraintKind::Unique,
                    columns,
                    oid,
                    index.def.timing,
                );
            }
            self.add_index(
                oid,
                name.sibling(index.name()),
                (entry, &index.tree),
                noted(note::INDEX_COMMENT),
            );
        }
    }

    /// `tree` has the values of the index's expressions as its columns.
    fn add_index(
        &mut self,
        oid: u32,
        name: FullName,
        (entry, tree): (IndexEntry, &Table),
        comment: Option<String>,
    ) {
        let attribute =
            |(at, part): (usize, &IndexPart)| match self.attribute(entry.table, part.column) {
                Some(column) => Attribute::new(&column.name, column.ty, column.modifier),
                None => Attribute::new(
                    called_function(&part.text).as_deref().unwrap_or("expr"),
                    SqlColumn::of(tree, at).map_or(Type::Unknown, |column| column.ty),
                    Modifier::None,
                ),
            };
        let attributes: Vec<_> = entry.parts.iter().enumerate().map(attribute).collect();
        self.add(oid, name, RelationKind::Index(entry), attributes, comment);
    }

    pub(super) fn add_rules(&mut self, table: &Table, tables: &[Arc<Table>]) {
        for check in table.checks.iter().filter(|check| !check.is_implied) {
            let kind = ConstraintKind::Check(
                member_text(self, table, &check.name, note::CONDITION)
                    .unwrap_or_else(|| sql_text(&check.condition, &table.schema)),
            );
            let columns = check
                .condition
                .columns()
                .iter()
                .map(|position| number_of(table, *position))
                .collect();
            self.add_constraint((table, &check.name), kind, columns, 0, Timing::Immediate);
        }
        for key in &table.references {
            let Some(parent) = tables.iter().find(|parent| parent.name == key.def.parent) else {
                continue;
            };
            let index = key.def.parent_index.as_deref();
            let referred = parent
                .referred_columns(index)
                .unwrap_or_default()
                .into_iter()
                .map(|position| number_of(parent, position));
            let kind = ConstraintKind::ForeignKey(
                key.def.clone(),
                self.oid(parent, "table", ""),
                referred.collect(),
            );
            let columns = key
                .columns
                .iter()
                .map(|position| number_of(table, *position))
                .collect();
            let index = self.oid(parent, "index", index.unwrap_or_default());
            self.add_constraint((table, &key.def.name), kind, columns, index, key.def.timing);
        }
    }

    fn add_constraint(
        &mut self,
        (table, name): (&Table, &str),
        kind: ConstraintKind,
        columns: Vec<usize>,
        index: u32,
        timing: Timing,
    ) {
        let (oid, owner) = (
            self.oid(table, "constraint", name),
            self.oid(table, "table", ""),
        );
        let comment = noted(table, Subject::Member(name.to_owned()), note::COMMENT);
        self.constraints.push(Constraint {
            oid,
            name: name.to_owned(),
            table: owner,
            kind,
            columns,
            index,
            timing,
            comment,
        });
    }
}

/// The text of a member's expression, if SQL has declared it.
fn member_text(directory: &Directory, table: &Table, member: &str, label: &str) -> Option<String> {
    let name_of = |id| {
        table
            .schema
            .columns()
            .iter()
            .find(|column| column.id == id)
            .map(|column| quoted(&column.name))
    };
    // Such an expression can use only the enums of its table's columns. One that was renamed is known by its label.
    let enum_of = |parts: &[String], literal: Option<&str>| {
        let columns = directory.attributes(directory.table_oid(table)?).iter();
        let mut enums = columns.filter_map(|column| column.ty.as_enum());
        let is_named = |of: &&'static EnumType| {
            let name = directory.type_name(Type::Enum(of));
            parts
                .iter()
                .rev()
                .zip([&name.name, &name.schema])
                .all(|(written, own)| written == own)
        };
        let found = enums
            .clone()
            .find(is_named)
            .or_else(|| enums.find(|of| of.texts().any(|label| Some(label.as_str()) == literal)));
        found.map(Type::Enum)
    };
    let text = noted(table, Subject::Member(member.to_owned()), label)?;
    Some(directory.with_type_names(&with_column_names(&text, &name_of), &enum_of))
}

fn column_part(table: &Table, position: u16, descending: bool) -> IndexPart {
    let text = quoted(&table.schema.columns()[usize::from(position)].name);
    IndexPart {
        column: number_of(table, position),
        text,
        descending,
        nulls_first: descending,
        class: None,
    }
}

fn index_entry(directory: &Directory, table: &Table, owner: u32, index: &Index) -> IndexEntry {
    let part = |(at, (source, descending)): (usize, (&IndexSource, bool))| {
        let noted = |label: String| noted(table, Subject::Member(index.name().to_owned()), &label);
        let (nulls_first, class) = (
            descending != noted(note::nulls_moved(at)).is_some(),
            noted(note::operator_class(at)),
        );
        match source {
            IndexSource::Column(position) => IndexPart {
                nulls_first,
                class,
                ..column_part(table, *position, descending)
            },
            IndexSource::Expr(expr) => {
                let text = member_text(directory, table, index.name(), &note::expression(at))
                    .unwrap_or_else(|| sql_text(expr, &table.schema));
                IndexPart {
                    column: 0,
                    text,
                    descending,
                    nulls_first,
                    class,
                }
            }
        }
    };
    IndexEntry {
        table: owner,
        is_unique: index.def.unique,
        is_primary: false,
        is_immediate: index.def.timing == Timing::Immediate,
        is_ready: index.is_ready(),
        parts: index.parts().enumerate().map(part).collect(),
        condition: index.filter().map(|filter| {
            member_text(directory, table, index.name(), note::CONDITION)
                .unwrap_or_else(|| sql_text(filter, &table.schema))
        }),
    }
}
