//! Collects the indexes and constraints of a table.

use aurora_datum::{Modifier, Type, quoted};
use aurora_engine::{Index, IndexSource, Subject, Table, Timing};
use aurora_sql_catalog::partitions::whole_key;
use aurora_sql_catalog::{
    FullName, NotNull, SqlColumn, TextCollation, TextPart, column_subject, column_with_id,
    constraint_name, declared_type, has_key, included_columns, is_unique_constraint, key_name,
    note, primary_index, visible_indexes,
};
use aurora_sql_syntax::overloads::without_marks;
use aurora_sql_syntax::{called_function, with_column_names};

use super::build::{Builder, noted, number_of, numbers_of, with_usual_types};
use super::entries::{
    Attribute, Constraint, ConstraintKind, ConstraintState, IndexEntry, IndexPart, Relation,
    RelationKind,
};
use super::row_expressions::sql_text;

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
                included: Vec::new(),
                nulls_equal: false,
                method: "btree".to_owned(),
                operators: Vec::new(),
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
                state: ConstraintState::default(),
            });
        }
        for index in visible_indexes(table) {
            let (oid, entry) = (
                self.oid("index", index.name()),
                index_entry(self.family.head(), table, index),
            );
            if is_unique_constraint(table, index.name()) {
                let columns = entry.parts.iter().map(|part| part.column).collect();
                self.add_constraint(
                    index.name(),
                    if entry.is_primary {
                        ConstraintKind::PrimaryKey
                    } else if index.is_exclusion() {
                        ConstraintKind::Exclusion
                    } else {
                        ConstraintKind::Unique
                    },
                    columns,
                    oid,
                    index.def.timing,
                );
            }
            self.add_index(
                oid,
                name.sibling(index.name()),
                (entry, &index.tree),
                member_note(table, index.name(), note::INDEX_COMMENT),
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
        let of_column = |number: usize| {
            let column = self.family.head().attribute(number)?;
            Some(Attribute {
                collation: column.collation,
                ..Attribute::new(&column.name, column.ty, column.modifier)
            })
        };
        let attribute = |(at, part): (usize, &IndexPart)| {
            let own = of_column(part.column).unwrap_or_else(|| {
                let ty = part.ty.or_else(|| Some(SqlColumn::of(tree, at).ok()?.ty));
                Attribute::new(
                    called_function(&without_marks(&part.text))
                        .as_deref()
                        .unwrap_or("expr"),
                    ty.unwrap_or(Type::Unknown),
                    Modifier::None,
                )
            });
            Attribute {
                collation: part.collation.or(own.collation),
                ..own
            }
        };
        let included = entry.included.iter().copied().filter_map(of_column);
        let attributes: Vec<_> = entry
            .parts
            .iter()
            .enumerate()
            .map(attribute)
            .chain(included)
            .collect();
        self.family
            .add(oid, name, RelationKind::Index(entry), attributes, comment);
    }

    pub(super) fn add_rules(&mut self) {
        let table = self.table;
        for check in table.checks.iter().filter(|check| {
            !check.is_implied && !aurora_sql_catalog::partitions::is_hidden_check(&check.name)
        }) {
            let kind = ConstraintKind::Check(
                member_text(self.family.head(), table, &check.name, note::CONDITION)
                    .unwrap_or_else(|| sql_text(&check.condition, &table.schema)),
            );
            let columns = numbers_of(table, check.condition.columns());
            self.add_constraint(&check.name, kind, columns, 0, Timing::Immediate);
        }
        for key in table
            .references
            .iter()
            .filter(|of| whole_key(&of.def.name).is_none())
        {
            let kind = ConstraintKind::ForeignKey(key.def.clone());
            let columns = numbers_of(table, &key.columns);
            self.add_constraint(&key.def.name, kind, columns, 0, key.def.timing);
        }
    }

    pub(super) fn add_not_nulls(&mut self) {
        let (table, owner) = (self.table, self.family.head().oid);
        for of in NotNull::all_of(table) {
            let (
                is_local,
                NotNull {
                    position,
                    name,
                    is_valid,
                },
            ) = (of.is_local(table), of);
            let oid = self.oid("not null", &table.schema.columns()[position].id.to_string());
            self.family.constraints.push(Constraint {
                oid,
                name,
                table: owner,
                kind: ConstraintKind::NotNull,
                columns: vec![number_of(table, position)],
                index: 0,
                timing: Timing::Immediate,
                state: ConstraintState {
                    is_local,
                    is_not_valid: !is_valid,
                    ..ConstraintState::default()
                },
                comment: noted(
                    table,
                    column_subject(table, position),
                    note::NOT_NULL_COMMENT,
                ),
            });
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
        let (table, owner) = (self.table, self.family.head().oid);
        let oid = self.oid("constraint", constraint_name(name));
        let comment = member_note(table, name, note::COMMENT);
        let key = table.references.iter().find(|key| key.def.name == name);
        let state = ConstraintState {
            is_not_valid: !table.definition.is_validated(name),
            is_not_enforced: member_note(table, name, note::NOT_ENFORCED).is_some(),
            is_no_inherit: member_note(table, name, note::NO_INHERIT).is_some(),
            is_local: false,
            is_full: key.is_some_and(|key| key.is_full),
            delete_sets: key.map_or_else(Vec::new, |key| numbers_of(table, &key.delete_sets)),
        };
        self.family.constraints.push(Constraint {
            oid,
            name: constraint_name(name).to_owned(),
            state,
            table: owner,
            kind,
            columns,
            index,
            timing,
            comment,
        });
    }
}

fn member_note(table: &Table, member: &str, label: &str) -> Option<String> {
    noted(table, Subject::Member(member.to_owned()), label)
}

/// A stored text with the present names of the table's columns.
pub fn named_text(table: &Table, text: &str) -> String {
    with_column_names(text, &|id| Some(quoted(&column_with_id(table, id)?.name)))
}

/// The text of a member's expression, if SQL has declared it.
fn member_text(owner: &Relation, table: &Table, member: &str, label: &str) -> Option<String> {
    let text = member_note(table, member, label)?;
    let text = named_text(table, &text);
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
        collation: None,
        ty: None,
    }
}

/// The column of a key in a MySQL collation such as `utf8mb4_bin`. A plain index is nearly the same, and can be restored.
fn case_sensitive_column(table: &Table, source: &IndexSource) -> Option<u16> {
    let part = TextPart::of(source).filter(|part| part.chars.is_none())?;
    let collation = SqlColumn::of(table, part.column).ok()?.collation();
    (part.order.is_some() && part.order == collation.order() && !collation.ignores_case())
        .then_some(part.column as u16)
}

fn index_entry(owner: &Relation, table: &Table, index: &Index) -> IndexEntry {
    let part = |(at, (source, descending)): (usize, (&IndexSource, bool))| {
        let noted = |label: String| member_note(table, index.name(), &label);
        let (nulls_first, class) = (
            descending != noted(note::nulls_moved(at)).is_some(),
            noted(note::operator_class(at)),
        );
        let written = member_text(owner, table, index.name(), &note::expression(at));
        let plain = source
            .column()
            .or_else(|| case_sensitive_column(table, source));
        let (column, text) = match (source, plain.filter(|_| written.is_none())) {
            (IndexSource::Expr(expr), None) => {
                (0, written.unwrap_or_else(|| sql_text(expr, &table.schema)))
            }
            _ if written.is_some() => (0, written.unwrap_or_default()),
            (&IndexSource::Column(position), _) | (_, Some(position)) => {
                let part = column_part(table, position, descending);
                (part.column, part.text)
            }
        };
        IndexPart {
            column,
            text,
            descending,
            nulls_first,
            class,
            collation: noted(note::collation(at)).and_then(|text| TextCollation::declared(&text)),
            ty: noted(note::part_type(at)).and_then(|text| Some(declared_type(&text)?.0)),
        }
    };
    let operators = member_note(table, index.name(), note::OPERATORS).unwrap_or_default();
    let method = member_note(table, index.name(), note::METHOD);
    IndexEntry {
        table: owner.oid,
        is_unique: index.def.unique,
        operators: operators.split_whitespace().map(str::to_owned).collect(),
        is_primary: primary_index(table).is_some_and(|own| own.name() == index.name()),
        included: numbers_of(table, &included_columns(table, index)),
        nulls_equal: index.def.nulls_equal,
        method: method.unwrap_or_else(|| "btree".to_owned()),
        is_immediate: index.def.timing == Timing::Immediate,
        is_ready: index.is_ready(),
        parts: index.parts().enumerate().map(part).collect(),
        condition: index.filter().map(|filter| {
            member_text(owner, table, index.name(), note::CONDITION)
                .unwrap_or_else(|| sql_text(filter, &table.schema))
        }),
    }
}
