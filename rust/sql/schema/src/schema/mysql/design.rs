//! A table as it is to be.

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_engine::Table;
use aurora_sql_catalog::mysql::notes::Declared;
use aurora_sql_catalog::mysql::partitions::Partitioning;
use aurora_sql_catalog::mysql::{
    Collation, KEY_BYTES_MAX, KeyKind, KeySource, LobSize, MySqlCheck, MySqlForeignKey, MySqlKey,
    MySqlKeyPart, MySqlTable, MySqlType, PRIMARY, RowText, mysql_string,
};
use aurora_sql_catalog::{Catalog, ColumnDefault, FullName, SqlColumn};
use aurora_sql_syntax::mysql::ddl::{
    ForeignKeyDefinition, KeyDefinition, Member, Place, shown_expression,
};
use aurora_sql_syntax::{mysql, refuse};

use super::columns::Column;
use super::logged_labels::label_bytes;
use super::logged_method::Method;
use super::{error, fault, is_same_name};
use crate::schema::Ddl;
use crate::schema::foreign_keys::action;

/// A key, a foreign key or a check with an empty name is still to get one.
#[derive(Clone)]
pub(super) struct Design {
    pub name: FullName,
    pub columns: Vec<Column>,
    pub keys: Vec<MySqlKey>,
    pub foreign_keys: Vec<MySqlForeignKey>,
    pub checks: Vec<MySqlCheck>,
    pub partitioning: Option<Partitioning>,
    pub collation: Collation,
    pub row_format: Option<String>,
    /// The storage engine that InnoDB replaces.
    pub engine: Option<String>,
    pub comment: String,
    pub next_auto_value: Option<i64>,
    /// The id of the next new column.
    pub next_id: u32,
    /// How a source has made this change.
    pub source_method: Method,
    /// Whether a source's log has left out the table's collation.
    pub has_assumed_collation: bool,
}

impl Design {
    pub fn new(name: FullName, collation: Collation) -> Design {
        Design {
            name,
            columns: Vec::new(),
            keys: Vec::new(),
            foreign_keys: Vec::new(),
            checks: Vec::new(),
            partitioning: None,
            collation,
            row_format: None,
            engine: None,
            comment: String::new(),
            next_auto_value: None,
            next_id: 0,
            source_method: Method::Unknown,
            has_assumed_collation: false,
        }
    }

    pub fn column(&self, id: u16) -> Option<&Column> {
        self.columns.iter().find(|column| column.id == id)
    }

    pub fn named(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|of| is_same_name(of.name(), name))
    }

    pub fn key_named(&mut self, name: &str) -> Result<&mut MySqlKey> {
        let found = self.keys.iter_mut().find(|of| is_same_name(&of.name, name));
        found.ok_or_else(|| {
            error(
                1176,
                format!("Key '{name}' doesn't exist in table '{}'", self.name.name),
            )
        })
    }

    /// Whether the engine's key can be the primary key. It holds whole values, and none that are generated. Otherwise
    /// the rows get a hidden key, and the primary key is a unique index.
    pub fn is_ordered_by_key(&self) -> bool {
        let parts = self.primary_key().into_iter().flat_map(|key| &key.parts);
        !parts
            .filter_map(|part| Some((part, self.column(part.column()?)?)))
            .any(|(part, column)| {
                column.is_wide_decimal()
                    || column.sql.mysql_generated().is_some()
                    || part.prefix.is_some() && column.ty.length() > Some(KEY_BYTES_MAX / 2)
            })
    }

    pub fn primary_key(&self) -> Option<&MySqlKey> {
        self.keys.iter().find(|key| key.kind == KeyKind::Primary)
    }

    pub fn new_id(&mut self) -> Result<u16> {
        self.next_id += 1;
        let message = "the table has had too many columns; copy its rows into a new one";
        u16::try_from(self.next_id - 1).map_err(|_| Error::new(SqlState::TOO_MANY_COLUMNS, message))
    }

    /// The position of a column, by the name that it had before the statement if there is one.
    pub fn position(&self, name: &str) -> Result<usize> {
        let had_it = |of: &Column| {
            of.old_name
                .as_ref()
                .is_some_and(|old| is_same_name(old, name))
        };
        let is_new = |of: &Column| of.old_name.is_none() && is_same_name(of.name(), name);
        let found = self.columns.iter().position(had_it);
        (found.or_else(|| self.columns.iter().position(is_new))).ok_or_else(|| self.unknown(name))
    }

    fn unknown(&self, name: &str) -> Error {
        error(
            1054,
            format!("Unknown column '{name}' in '{}'", self.name.name),
        )
    }

    pub fn insert(
        &mut self,
        column: Column,
        place: Option<&Place>,
        otherwise: usize,
    ) -> Result<()> {
        let at = match place {
            None => otherwise,
            Some(Place::First) => 0,
            Some(Place::After(name)) => {
                let found = self
                    .columns
                    .iter()
                    .position(|of| is_same_name(of.name(), name));
                found.ok_or_else(|| self.unknown(name))? + 1
            }
        };
        self.columns.insert(at, column);
        Ok(())
    }

    /// Lets the foreign keys to the table itself follow a column's new name.
    pub fn follow_name(&mut self, old: &str, new: &str) {
        let own = self
            .foreign_keys
            .iter_mut()
            .filter(|key| key.parent == self.name);
        own.flat_map(|key| &mut key.parent_columns)
            .filter(|name| *name == old)
            .for_each(|name| new.clone_into(name));
    }

    /// Gives the column at a position a new definition.
    pub fn replace(&mut self, at: usize, mut new: Column, place: Option<&Place>) -> Result<()> {
        let old = self.columns.remove(at);
        (new.id, new.old_name) = (old.id, old.old_name.clone());
        // Foreign keys may rely on how it is stored.
        if old.ty.is_big_unsigned() && old.sql.ty.is_integer() {
            new.narrow();
        }
        self.follow_name(old.name(), new.name());
        if !new.keeps_values_of(&old.sql) || new.order() != old.order() {
            self.take_over_members(&old)?;
        }
        self.insert(new, place, at)
    }

    /// Makes the keys of other interfaces on a column MySQL's own, so that they can be built again.
    fn take_over_members(&mut self, column: &Column) -> Result<()> {
        let mut checks = self.checks.iter().filter(|check| check.is_adopted);
        let mut is_computed =
            checks.any(|check| check.condition.columns().any(|id| id == column.id));
        for key in self
            .keys
            .iter_mut()
            .filter(|key| key.is_adopted && reads(key, column.id))
        {
            is_computed |= key.parts.iter().any(|part| part.column().is_none());
            key.is_adopted = false;
        }
        let what = format!(
            "this change of column '{}', while a check or an index expression of another interface reads it,",
            column.name()
        );
        refuse(&[(is_computed, &what)])
    }

    pub fn drop_column(&mut self, name: &str) -> Result<()> {
        let at = self.position(name).map_err(|_| cannot_drop(name))?;
        let column = self.columns.remove(at);
        let id = column.id;
        if let Some(key) = self
            .foreign_keys
            .iter()
            .find(|key| key.columns.contains(&id))
        {
            let key = &key.name;
            let message =
                format!("Cannot drop column '{name}': needed in a foreign key constraint '{key}'");
            return fault(1828, message);
        }
        self.checks.retain(|of| {
            of.condition.columns().next().is_none() || of.condition.columns().any(|own| own != id)
        });
        if let Some(check) = self
            .checks
            .iter()
            .find(|of| of.condition.columns().any(|own| own == id))
        {
            let message = format!(
                "Check constraint '{}' uses column '{name}'; drop that first",
                check.name
            );
            return fault(3959, message);
        }
        self.take_over_members(&column)?;
        for key in &mut self.keys {
            key.parts.retain(|part| part.column() != Some(id));
            if reads(key, id) {
                let message = format!(
                    "The functional index '{}' uses column '{name}'; drop that first",
                    key.name
                );
                return fault(3837, message);
            }
        }
        self.keys.retain(|key| !key.parts.is_empty());
        Ok(())
    }

    pub fn drop_member(&mut self, member: Member, name: &str) -> Result<()> {
        let count = |of: &Design| of.keys.len() + of.foreign_keys.len() + of.checks.len();
        let before = count(self);
        let is_it = |kind, own: &str| {
            is_same_name(own, name) && (member == kind || member == Member::Constraint)
        };
        self.keys.retain(|key| {
            !is_it(Member::Key, &key.name) || member != Member::Key && key.kind == KeyKind::Plain
        });
        self.foreign_keys
            .retain(|key| !is_it(Member::ForeignKey, &key.name));
        self.checks
            .retain(|check| !is_it(Member::Check, &check.name));
        match (before - count(self), member) {
            (1, _) => Ok(()),
            (0, Member::Check) => Err(no_check(name)),
            (0, Member::Constraint) => fault(3940, format!("Constraint '{name}' does not exist.")),
            (0, _) => Err(cannot_drop(name)),
            _ => fault(
                3939,
                format!(
                    "Table has multiple constraints with the name '{name}'; name the kind to drop"
                ),
            ),
        }
    }

    /// The text of an expression on a row, with the ids of its columns.
    pub fn row_text(&self, text: &str) -> Result<RowText> {
        let text = &mysql::with_concat_calls(text, mysql::parse_expr)?;
        let column = |name: &str| self.named(name).map(|column| RowText::column(column.id));
        shown_expression(text, &column, mysql_string).map(RowText)
    }

    fn key_column(&self, name: &str) -> Result<u16> {
        let missing = || error(1072, format!("Key column '{name}' doesn't exist in table"));
        self.named(name).map(|column| column.id).ok_or_else(missing)
    }

    pub fn add_key(&mut self, def: &KeyDefinition) -> Result<()> {
        let (name, kind) = match (def.name.as_deref().unwrap_or_default(), def.is_unique) {
            _ if def.is_primary => (PRIMARY, KeyKind::Primary),
            (name, true) => (name, KeyKind::Unique),
            (name, false) => (name, KeyKind::Plain),
        };
        let mut key = MySqlKey::new(name, kind, Vec::new());
        for part in &def.parts {
            key.parts.push(MySqlKeyPart {
                source: match part.is_expression {
                    true => KeySource::Expression(self.key_text(&part.text)?),
                    false => KeySource::Column(self.key_column(&part.text)?),
                },
                prefix: part.prefix.map(|of| u32::try_from(of).unwrap_or(u32::MAX)),
                descending: part.descending,
            });
        }
        (key.comment, key.names_method) = (def.comment.clone(), def.names_method);
        key.is_invisible = def.is_invisible;
        key.is_fulltext = def.is_fulltext;
        key.has_ngrams = def.has_ngrams;
        self.keys.push(key);
        Ok(())
    }

    pub fn add_foreign_key(&mut self, def: &ForeignKeyDefinition, parent: FullName) -> Result<()> {
        let columns = def.columns.iter().map(|name| self.key_column(name));
        let columns: Vec<u16> = columns.collect::<Result<_>>()?;
        if columns.len() != def.parent_columns.len() {
            return fault(
                1239,
                "a foreign key must list as many columns of its parent as of its own table",
            );
        }
        let name = def
            .name
            .as_ref()
            .or(def.key_name.as_ref())
            .map_or("", String::as_str);
        let parts = columns.iter().copied().map(MySqlKeyPart::whole).collect();
        self.keys.push(MySqlKey {
            is_implicit: true,
            ..MySqlKey::new(name, KeyKind::Plain, parts)
        });
        self.foreign_keys.push(MySqlForeignKey {
            name: def.name.clone().unwrap_or_default(),
            columns,
            parent,
            parent_columns: def.parent_columns.clone(),
            parent_key: None,
            on_delete: action(def.on_delete),
            on_update: action(def.on_update),
            member: None,
        });
        Ok(())
    }

    /// CONVERT TO. A kind of `text` grows, so that it holds as many characters as before. With `keeps_label_bytes`,
    /// labels are garbled as in MySQL.
    pub fn convert(&mut self, collation: Collation, keeps_label_bytes: bool) -> Result<()> {
        let width = u64::from(collation.charset().char_bytes_max());

        for at in 0..self.columns.len() {
            let old = &self.columns[at];
            if !old.ty.is_text()
                || !old.sql.ty.is_string()
                || old.sql.collation() == Collation::BINARY
            {
                continue;
            }
            let (is_binary, old_width) = (
                collation == Collation::BINARY,
                old.sql.collation().charset().char_bytes_max(),
            );
            let ty = match &old.ty {
                MySqlType::Text(size) if is_binary => MySqlType::Blob(*size),
                MySqlType::Char(length) if is_binary => MySqlType::Binary(*length),
                MySqlType::Varchar(length) if is_binary => MySqlType::Varbinary(*length),
                MySqlType::Text(size) => {
                    let chars = size.bytes_max() / old_width;
                    MySqlType::Text(LobSize::holding(u64::from(chars) * width))
                }
                ty => ty.clone(),
            };
            let mut new = Column::new(old.name(), ty, collation)?;
            (new.sql.nullable, new.sql.default) = (old.sql.nullable, old.sql.default.clone());
            if let (ColumnDefault::Value(Datum::Text(text) | Datum::Char(text)), false) =
                (&old.sql.default, new.ty.is_text())
            {
                let mut bytes = old.sql.collation().charset().encode(text).into_owned();
                if let MySqlType::Binary(length) = new.ty {
                    bytes.resize(length as usize, 0);
                }
                new.sql.default = ColumnDefault::Value(Datum::Bytes(bytes.into()));
            }
            new.comment.clone_from(&old.comment);
            if let Some(before) = &old.sql.mysql {
                let (ty, collation) = (new.ty.clone(), new.sql.collation());
                new.declare(|of| {
                    *of = Declared {
                        ty,
                        collation,
                        ..Declared::clone(before)
                    }
                });
            }
            if keeps_label_bytes {
                new.set_label_bytes(label_bytes(&old.sql))?;
            }
            self.replace(at, new, None)?;
        }
        Ok(())
    }
}

/// Whether a column is a part of a key, or is in one of its expressions.
fn reads(key: &MySqlKey, id: u16) -> bool {
    key.parts.iter().any(|part| match &part.source {
        KeySource::Column(own) => *own == id,
        KeySource::Expression(text) => text.columns().any(|own| own == id),
    })
}

fn cannot_drop(name: &str) -> Error {
    error(
        1091,
        format!("Can't DROP '{name}'; check that column/key exists"),
    )
}

pub(super) fn no_check(name: &str) -> Error {
    error(
        3821,
        format!("Check constraint '{name}' is not found in the table."),
    )
}

impl Ddl<'_> {
    /// The design of a table as it is.
    pub(super) fn design_of(&self, table: &Table) -> Result<Design> {
        let (catalog, mut parents) = (self.catalog()?, Vec::new());
        for key in &table.references {
            parents.extend(catalog.table(&key.def.parent)?.map(|of| of.table().clone()));
        }
        let shown = MySqlTable::of(table, &|name| {
            parents.iter().find(|of| of.name == name).cloned()
        })?;
        let visible = (0..table.schema.columns().len()).map(|at| SqlColumn::of(table, at));
        let visible = visible.filter(|column| !column.as_ref().is_ok_and(|of| of.hidden));
        let columns = visible.zip(shown.columns).map(|(sql, column)| {
            Ok(Column {
                id: column.id,
                sql: sql?,
                ty: column.ty,
                comment: column.comment,
                old_name: Some(column.name),
                says_null: false,
            })
        });
        Ok(Design {
            columns: columns.collect::<Result<_>>()?,
            keys: shown.keys,
            foreign_keys: shown.foreign_keys,
            checks: shown.checks,
            partitioning: Partitioning::of(table),
            row_format: shown.row_format,
            engine: aurora_sql_catalog::mysql::notes::engine_of(table),
            has_assumed_collation: aurora_sql_catalog::mysql::notes::has_assumed_collation(table),
            comment: shown.comment,
            next_id: table.schema.next_id(),
            ..Design::new(FullName::of_stored(&table.name), shown.collation)
        })
    }
}
