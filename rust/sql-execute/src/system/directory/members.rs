//! Collects the indexes and constraints of a table.

use aurora_datum::{Modifier, Type, quoted};
use aurora_engine::{Index, IndexSource, Subject, Table, Timing};

use super::build::{Builder, noted, number_of, with_usual_types};
use super::entries::{
    Attribute, Constraint, ConstraintKind, IndexEntry, IndexPart, Relation, RelationKind,
};
use super::row_expressions::sql_text;
use crate::catalog::{
    FullName, SqlColumn, has_key, is_unique_constraint, key_name, note, visible_indexes,
};
use crate::syntax::{called_function, with_column_names};

impl Builder<'_> {
    pub(super) fn add_indexes(&mut self) {
        let (table, name, owner) = (self.table, self.name.clone(), self.family.head().oid);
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
                self.oid("index", ""),
                entry.parts.iter().map(|part| part.column).collect(),
            );
            let (oid, comment) = (
                self.oid("constraint", ""),
                noted(table, Subject::Table, note::KEY_COMMENT),
            );
            self.add_index(
                index,
                name.sibling(&key),
                (entry, table),
                noted(table, Subject::Table, note::INDEX_COMMENT),
            );
            self.family.constraints.push(Constraint {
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
                self.oid("index", index.name()),
                index_entry(self.family.head(), table, index),
            );
            let noted = |label| noted(table, Subject::Member(index.name().to_owned()), label);
            if is_unique_constraint(table, index.name()) {
                let columns = entry.parts.iter().map(|part| part.column).collect();
                self.add_constraint(
                    index.name(),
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
            |(at, part): (usize, &IndexPart)| match self.family.head().attribute(part.column) {
                Some(column) => Attribute::new(&column.name, column.ty, column.modifier),
                None => Attribute::new(
                    called_function(&part.text).as_deref().unwrap_or("expr"),
                    SqlColumn::of(tree, at).map_or(Type::Unknown, |column| column.ty),
                    Modifier::None,
                ),
            };
        let attributes: Vec<_> = entry.parts.iter().enumerate().map(attribute).collect();
        self.family
            .add(oid, name, RelationKind::Index(entry), attributes, comment);
    }

    pub(super) fn add_rules(&mut self) {
        let table = self.table;
        for check in table.checks.iter().filter(|check| !check.is_implied) {
            let kind = ConstraintKind::Check(
                member_text(self.family.head(), table, &check.name, note::CONDITION)
                    .unwrap_or_else(|| sql_text(&check.condition, &table.schema)),
            );
            let columns = check
                .condition
                .columns()
                .iter()
                .map(|position| number_of(table, *position))
                .collect();
            self.add_constraint(&check.name, kind, columns, 0, Timing::Immediate);
        }
        for key in &table.references {
            let kind = ConstraintKind::ForeignKey(key.def.clone());
            let columns = key
                .columns
                .iter()
                .map(|position| number_of(table, *position))
                .collect();
            self.add_constraint(&key.def.name, kind, columns, 0, key.def.timing);
        }
    }

    fn add_constraint(
        &mut self,
        name: &str,
        kind: ConstraintKind,
        columns: Vec<usize>,
        index: u32,
        timing: Timing,
    ) {
        let (oid, owner) = (self.oid("constraint", name), self.family.head().oid);
        let comment = noted(self.table, Subject::Member(name.to_owned()), note::COMMENT);
        self.family.constraints.push(Constraint {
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
fn member_text(owner: &Relation, table: &Table, member: &str, label: &str) -> Option<String> {
    let name_of = |id| {
        table
            .schema
            .columns()
            .iter()
            .find(|column| column.id == id)
            .map(|column| quoted(&column.name))
    };
    let text = noted(table, Subject::Member(member.to_owned()), label)?;
    let text = with_column_names(&text, &name_of);
    // The names of enums depend on the search path, so `Directory::member_text` writes the types of such a table.
    Some(if owner.has_enums() {
        text
    } else {
        with_usual_types(&text)
    })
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

fn index_entry(owner: &Relation, table: &Table, index: &Index) -> IndexEntry {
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
                let text = member_text(owner, table, index.name(), &note::expression(at))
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
        table: owner.oid,
        is_unique: index.def.unique,
        is_primary: false,
        is_immediate: index.def.timing == Timing::Immediate,
        is_ready: index.is_ready(),
        parts: index.parts().enumerate().map(part).collect(),
        condition: index.filter().map(|filter| {
            member_text(owner, table, index.name(), note::CONDITION)
                .unwrap_or_else(|| sql_text(filter, &table.schema))
        }),
    }
}
