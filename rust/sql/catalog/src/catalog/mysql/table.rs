//! A table with its keys, foreign keys and checks as MySQL sees them.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::{Index, IndexSource, Reference, ReferenceAction, Subject, Table};
use serde::{Deserialize, Serialize};

use super::collation::Collation;
use super::column::{MySqlColumn, plain_columns, share_of};
use super::notes::{self, CheckNote, ReferenceNote, TableNote};
use super::text::RowText;
use crate::catalog::partitions::{BOUND_CHECK, parent_id, whole_key};
use crate::catalog::{FullName, has_foreign_key, has_key, note};

/// The name of every primary key.
pub const PRIMARY: &str = "PRIMARY";

/// Any table, as MySQL would declare it.
#[derive(Clone, PartialEq, Debug)]
pub struct MySqlTable {
    /// Its columns, without a hidden one.
    pub columns: Vec<MySqlColumn>,
    /// Its keys in MySQL's order, which begins with the primary key.
    pub keys: Vec<MySqlKey>,
    /// Its foreign keys, by name.
    pub foreign_keys: Vec<MySqlForeignKey>,
    /// Its checks, by name.
    pub checks: Vec<MySqlCheck>,
    /// The collation of new text columns.
    pub collation: Collation,
    /// As it was declared. It has no effect.
    pub row_format: Option<String>,
    /// Empty if it has none.
    pub comment: String,
}

/// What a key enforces.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum KeyKind {
    /// `PRIMARY KEY`
    Primary,
    /// `UNIQUE KEY`
    Unique,
    /// `KEY`
    Plain,
}

/// A primary key or an index.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct MySqlKey {
    /// Unique among the table's keys. In a note it is empty if it is the index's name in the engine.
    pub name: String,
    /// What it enforces.
    pub kind: KeyKind,
    /// The most significant first.
    pub parts: Vec<MySqlKeyPart>,
    /// Empty if it has none.
    pub comment: String,
    /// Whether it was declared `USING BTREE`.
    pub names_method: bool,
    /// Whether queries do not use it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_invisible: bool,
    /// Whether it is a `FULLTEXT` key. Its kind is then [`KeyKind::Plain`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_fulltext: bool,
    /// Whether it was declared `WITH PARSER ngram`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_ngrams: bool,
    /// Whether it was made for a foreign key. It then gives way to another key that can serve that.
    pub is_implicit: bool,
    /// Its place among the keys of its kind.
    pub rank: usize,
    /// The name of its index in the engine, if it has one yet.
    #[serde(skip)]
    pub member: Option<String>,
    /// Whether another interface has declared it.
    #[serde(skip)]
    pub is_adopted: bool,
}

/// One column or expression of a key.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct MySqlKeyPart {
    /// Its values.
    pub source: KeySource,
    /// Only so many characters count.
    pub prefix: Option<u32>,
    /// Whether the largest comes first.
    pub descending: bool,
}

/// Where the values of a key's part come from.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum KeySource {
    /// The column with this id.
    Column(u16),
    /// An expression.
    Expression(RowText),
}

/// A foreign key.
#[derive(Clone, PartialEq, Debug)]
pub struct MySqlForeignKey {
    /// Its name.
    pub name: String,
    /// The ids of its columns.
    pub columns: Vec<u16>,
    /// The table that it refers to. That need not exist.
    pub parent: FullName,
    /// The names of the columns that it refers to.
    pub parent_columns: Vec<String>,
    /// The MySQL name of the key that it refers to, if the parent exists.
    pub parent_key: Option<String>,
    /// `ON DELETE`
    pub on_delete: ReferenceAction,
    /// `ON UPDATE`
    pub on_update: ReferenceAction,
    /// Its name in the engine, if it has one yet.
    pub member: Option<String>,
}

/// A check constraint.
#[derive(Clone, PartialEq, Debug)]
pub struct MySqlCheck {
    /// Its name.
    pub name: String,
    /// Its condition.
    pub condition: RowText,
    /// False for `NOT ENFORCED`.
    pub is_enforced: bool,
    /// Its name in the engine, if it has one yet.
    pub member: Option<String>,
    /// Whether another interface has declared it.
    pub is_adopted: bool,
}

impl MySqlKeyPart {
    pub fn whole(id: u16) -> MySqlKeyPart {
        MySqlKeyPart {
            source: KeySource::Column(id),
            prefix: None,
            descending: false,
        }
    }

    /// The id of its column, unless it is an expression.
    pub fn column(&self) -> Option<u16> {
        match self.source {
            KeySource::Column(id) => Some(id),
            KeySource::Expression(_) => None,
        }
    }
}

impl MySqlKey {
    pub fn new(name: &str, kind: KeyKind, parts: Vec<MySqlKeyPart>) -> MySqlKey {
        MySqlKey {
            name: name.to_owned(),
            kind,
            parts,
            comment: String::new(),
            names_method: false,
            is_invisible: false,
            is_fulltext: false,
            has_ngrams: false,
            is_implicit: false,
            rank: usize::MAX,
            member: None,
            is_adopted: false,
        }
    }

    /// Whether its first parts are these whole columns.
    pub fn begins_with(&self, columns: &[u16]) -> bool {
        let is_whole =
            |(part, id): (&MySqlKeyPart, &u16)| part.column() == Some(*id) && part.prefix.is_none();
        !self.is_fulltext
            && self.parts.len() >= columns.len()
            && self.parts.iter().zip(columns).all(is_whole)
    }
}

/// The MySQL name of the index, foreign key or check that the engine calls `member`.
pub fn member_name(table: &Table, member: &str) -> String {
    let name = if has_foreign_key(table, member) {
        notes::of_member(table, member, notes::REFERENCE).and_then(|of: ReferenceNote| of.name)
    } else if table.index(member).is_some() {
        let key = notes::of_member(table, member, notes::KEY).map(|key: MySqlKey| key.name);
        let target = || notes::of_member(table, member, notes::TARGET);
        key.or_else(target).filter(|name| !name.is_empty())
    } else {
        notes::of_member(table, member, notes::CHECK).and_then(|of: CheckNote| of.name)
    };
    name.unwrap_or_else(|| member.to_owned())
}

impl MySqlTable {
    /// `find` gives the table with a name in the engine. A foreign key whose parent it lacks is left out.
    pub fn of(table: &Table, find: &dyn Fn(&str) -> Option<Arc<Table>>) -> Result<MySqlTable> {
        let columns = (0..table.schema.columns().len()).map(|at| MySqlColumn::of(table, at));
        let mut columns: Vec<MySqlColumn> = columns.collect::<Result<_>>()?;
        let noted: Option<TableNote> = notes::read(table, Subject::Table, notes::TABLE);
        let comment = table.definition.annotation(Subject::Table, note::COMMENT);
        let keys = keys(table, &columns);
        columns.retain(|column| !column.hidden);
        for column in &mut columns {
            // MySQL numbers only the first column of a key.
            column.is_auto &= keys.iter().any(|key| key.begins_with(&[column.id]));
        }
        let foreign_keys = table
            .references
            .iter()
            .filter(|of| whole_key(&of.def.name).is_none());
        let mut this = MySqlTable {
            columns,
            keys,
            foreign_keys: foreign_keys
                .filter_map(|key| foreign_key(table, key, find))
                .collect(),
            checks: checks(table),
            collation: noted
                .as_ref()
                .map_or(Collation::CODE_POINTS, |of| of.collation),
            row_format: noted.and_then(|of| of.row_format),
            comment: comment.unwrap_or_default().to_owned(),
        };
        let mut keys = std::mem::take(&mut this.keys);
        keys.sort_by_key(|key| (this.class_of(key), key.rank));
        this.keys = keys;
        this.foreign_keys.sort_by(|a, b| a.name.cmp(&b.name));
        this.checks.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(this)
    }

    /// The column with an id.
    pub fn column(&self, id: u16) -> Option<&MySqlColumn> {
        self.columns.iter().find(|column| column.id == id)
    }

    /// The name of the column with an id. It is empty for a hidden one.
    pub fn column_name(&self, id: u16) -> &str {
        self.column(id).map_or("", |column| &column.name)
    }

    /// Whether a part of a key can be null.
    pub fn is_nullable(&self, part: &MySqlKeyPart) -> bool {
        let is_nullable = |id| self.column(id).is_none_or(|column| column.nullable);
        match &part.source {
            KeySource::Column(id) => is_nullable(*id),
            KeySource::Expression(text) => text.columns().any(is_nullable),
        }
    }

    /// MySQL lists first the keys that could serve best as the primary key.
    fn class_of(&self, key: &MySqlKey) -> (KeyKind, [bool; 4]) {
        let any = |test: &dyn Fn(&MySqlKeyPart) -> bool| key.parts.iter().any(test);
        let is_unique = key.kind == KeyKind::Unique;
        let faults = [
            key.is_fulltext,
            is_unique && any(&|part| self.is_nullable(part)),
            is_unique && any(&|part| part.prefix.is_some()),
            any(&|part| part.column().is_none()),
        ];
        (key.kind, faults)
    }
}

fn keys(table: &Table, columns: &[MySqlColumn]) -> Vec<MySqlKey> {
    let primary = has_key(table).then(|| {
        let parts = table.schema.key().iter().map(|part| MySqlKeyPart {
            descending: part.descending,
            ..MySqlKeyPart::whole(columns[usize::from(part.column)].id)
        });
        let comment = table
            .definition
            .annotation(Subject::Table, note::INDEX_COMMENT);
        MySqlKey {
            comment: comment.unwrap_or_default().to_owned(),
            ..MySqlKey::new(PRIMARY, KeyKind::Primary, parts.collect())
        }
    });
    let (mut keys, mut foreign) = (Vec::from_iter(primary), Vec::new());
    for index in table.indexes.iter().filter(|index| index.is_ready()) {
        let name = index.name();
        let noted: Option<MySqlKey> = notes::of_member(table, name, notes::KEY);
        match noted {
            Some(mut key) => {
                key.member = Some(name.to_owned());
                let ids = |key: &MySqlKey| Vec::from_iter(key.parts.iter().map(|of| of.column()));
                // This index adds a collation or a prefix to the engine's primary key.
                let is_same = |first: &MySqlKey| first.kind == key.kind && ids(first) == ids(&key);
                if key.kind == KeyKind::Primary && keys.first().is_some_and(is_same) {
                    keys[0] = key;
                    continue;
                }
                // A primary key that cannot order the rows is only this index.
                let is_nullable =
                    |of: &MySqlColumn| of.nullable && ids(&key).contains(&Some(of.id));
                let has_lost_primary = key.kind == KeyKind::Primary
                    && (has_key(table) || columns.iter().any(is_nullable));
                if key.name.is_empty() || has_lost_primary {
                    (key.name, key.kind) = (name.to_owned(), key.kind.max(KeyKind::Unique));
                }
                keys.push(key);
            }
            None if notes::has(table, name, notes::TARGET) => {}
            None if has_foreign_key(table, name) => foreign.push(index),
            None => keys.push(adopted_key(table, index, columns)),
        }
    }
    for index in foreign {
        let key = adopted_key(table, index, columns);
        let ids: Vec<u16> = key.parts.iter().filter_map(MySqlKeyPart::column).collect();
        if !keys.iter().any(|other| other.begins_with(&ids)) {
            keys.push(MySqlKey {
                is_implicit: true,
                is_adopted: false,
                ..key
            });
        }
    }
    keys
}

/// The key for an index that another interface has declared.
fn adopted_key(table: &Table, index: &Index, columns: &[MySqlColumn]) -> MySqlKey {
    let share = share_of(table, &plain_columns(index));
    let part = |(source, descending): (&IndexSource, bool)| {
        let (source, prefix) = match source {
            IndexSource::Column(position) => {
                let column = &columns[usize::from(*position)];
                let most = share / column.collation.charset().char_bytes_max();
                let is_long = column
                    .ty
                    .length()
                    .is_some_and(|length| length > 768.max(most));
                (KeySource::Column(column.id), is_long.then_some(most))
            }
            IndexSource::Expr(expr) => match source.collated_column() {
                Some((position, _)) => (KeySource::Column(columns[usize::from(position)].id), None),
                None => (
                    KeySource::Expression(RowText::of(expr.expr(), &table.schema)),
                    None,
                ),
            },
        };
        MySqlKeyPart {
            source,
            prefix,
            descending,
        }
    };
    let mut parts: Vec<MySqlKeyPart> = index.parts().map(part).collect();
    // A null takes the other rows out of a unique key, as the condition of a partial index does.
    if let Some(filter) = index.filter().filter(|_| index.def.unique) {
        let RowText(condition) = RowText::of(filter.expr(), &table.schema);
        parts.push(MySqlKeyPart {
            source: KeySource::Expression(RowText(format!("if({condition},1,NULL)"))),
            prefix: None,
            descending: false,
        });
    }
    let kind = match index.def.unique {
        true => KeyKind::Unique,
        false => KeyKind::Plain,
    };
    let subject = Subject::Member(index.name().to_owned());
    let comment = table.definition.annotation(subject, note::INDEX_COMMENT);
    MySqlKey {
        comment: comment.unwrap_or_default().to_owned(),
        member: Some(index.name().to_owned()),
        is_adopted: true,
        ..MySqlKey::new(index.name(), kind, parts)
    }
}

fn foreign_key(
    table: &Table,
    Reference { def, .. }: &Reference,
    find: &dyn Fn(&str) -> Option<Arc<Table>>,
) -> Option<MySqlForeignKey> {
    let noted: ReferenceNote =
        notes::of_member(table, &def.name, notes::REFERENCE).unwrap_or_default();
    let mut parent_key = None;
    let (parent, parent_columns) = noted.missing.or_else(|| {
        let other = (def.parent != table.name).then(|| find(&def.parent));
        let parent = other.as_ref().map_or(Some(table), Option::as_deref)?;
        let index = def.parent_index.as_deref();
        parent_key = Some(index.map_or(PRIMARY.to_owned(), |index| member_name(parent, index)));
        let name = |at: u16| parent.schema.columns()[usize::from(at)].name.clone();
        let columns = parent.referred_columns(index)?.into_iter().map(name);
        Some((def.parent.clone(), columns.collect()))
    })?;
    Some(MySqlForeignKey {
        name: noted.name.unwrap_or_else(|| def.name.clone()),
        columns: def.columns.clone(),
        parent: FullName::of_stored(&parent),
        parent_columns,
        parent_key,
        on_delete: def.on_delete,
        on_update: def.on_update,
        member: Some(def.name.clone()),
    })
}

fn checks(table: &Table) -> Vec<MySqlCheck> {
    // `PARTITION BY` stands for the check of MySQL's partitions.
    let own = table
        .checks
        .iter()
        .filter(|of| of.name != BOUND_CHECK || parent_id(table).is_some());
    let own = own.filter(|of| !of.is_implied && !notes::has(table, &of.name, notes::LIMIT));
    own.map(|check| {
        let noted = notes::of_member(table, &check.name, notes::CHECK);
        let is_adopted = noted.is_none();
        let noted = noted.unwrap_or_else(|| CheckNote {
            name: None,
            condition: RowText::of(check.condition.expr(), &table.schema),
            is_enforced: true,
        });
        MySqlCheck {
            name: noted.name.unwrap_or_else(|| check.name.clone()),
            condition: noted.condition,
            is_enforced: noted.is_enforced,
            member: Some(check.name.clone()),
            is_adopted,
        }
    })
    .collect()
}
