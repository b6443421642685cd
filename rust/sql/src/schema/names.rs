//! The names of tables, indexes, constraints and columns.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Index, IndexSpec, Table};
use rustc_hash::FxHashSet;
use sqlparser::ast;

use super::Ddl;
use crate::catalog::{SqlColumn, key_name, visible_column};
use crate::error::fail;
use crate::syntax::{is_reserved, name_of, position, table_name};

/// PostgreSQL's limit, which generated names keep to.
const GENERATED_BYTES_MAX: usize = 63;

/// The names that are taken, as a statement on one table sees them.
pub(super) struct Names {
    /// Tables and indexes share one namespace.
    relations: FxHashSet<String>,
    /// The constraints and indexes of the table itself.
    own: FxHashSet<String>,
    table: String,
}

impl Names {
    pub fn new(tables: &[Arc<Table>], table: &str) -> Names {
        let mut names = Names {
            relations: FxHashSet::default(),
            own: FxHashSet::default(),
            table: table.to_owned(),
        };
        for other in tables {
            let key = has_key(other).then(|| key_name(other));
            let indexes = visible_indexes(other).map(|index| index.name().to_owned());
            names
                .relations
                .extend(indexes.chain(key.clone()).chain([other.name.clone()]));
            if other.name == table {
                let indexes = other.indexes.iter().map(|index| index.name().to_owned());
                let checks = other
                    .definition
                    .checks
                    .iter()
                    .map(|check| check.name.clone());
                names.own.extend(indexes.chain(checks).chain(key));
            }
        }
        names
    }

    pub fn has_relation(&self, name: &str) -> bool {
        self.relations.contains(name)
    }

    pub fn claim_relation(&mut self, name: &str) -> Result<()> {
        if self.relations.insert(name.to_owned()) {
            return Ok(());
        }
        fail(
            SqlState::DUPLICATE_TABLE,
            format!("relation \"{name}\" already exists"),
        )
    }

    /// Takes the given name for a constraint or an index, or else generates PostgreSQL's.
    pub fn claim(
        &mut self,
        given: Option<String>,
        columns: &[&str],
        suffix: &str,
    ) -> Result<String> {
        let is_relation = matches!(suffix, "pkey" | "key" | "idx");
        let name = given.unwrap_or_else(|| {
            let columns = columns.join("_");
            let mut name = generated(&self.table, &columns, suffix);
            let mut number = 0;
            while self.own.contains(&name) || self.relations.contains(&name) {
                number += 1;
                name = generated(&self.table, &columns, &format!("{suffix}{number}"));
            }
            name
        });
        if is_relation {
            self.claim_relation(&name)?;
        }
        if !self.own.insert(name.clone()) {
            let message = format!(
                "constraint \"{name}\" for relation \"{}\" already exists",
                self.table
            );
            return fail(SqlState::DUPLICATE_OBJECT, message);
        }
        Ok(name)
    }
}

/// Joins the parts, and shortens the longer of the first two until the name fits.
fn generated(table: &str, columns: &str, suffix: &str) -> String {
    let (mut table, mut columns) = (table.to_owned(), columns.to_owned());
    let room = GENERATED_BYTES_MAX - suffix.len() - 1 - usize::from(!columns.is_empty());
    while table.len() + columns.len() > room {
        if table.len() > columns.len() {
            table.pop()
        } else {
            columns.pop()
        };
    }
    match columns.is_empty() {
        true => format!("{table}_{suffix}"),
        false => format!("{table}_{columns}_{suffix}"),
    }
}

/// Whether the table was declared with a primary key.
pub(super) fn has_key(table: &Table) -> bool {
    !table
        .definition
        .declarations
        .values()
        .any(|declaration| declaration.hidden)
}

/// A table's indexes, without those that the engine keeps for its foreign keys.
pub(super) fn visible_indexes(table: &Table) -> impl Iterator<Item = &Arc<Index>> {
    let is_foreign_key = |index: &Index| {
        table
            .references
            .iter()
            .any(|key| key.def.name == index.name())
    };
    table
        .indexes
        .iter()
        .filter(move |index| !is_foreign_key(index))
}

/// What would create a table's finished indexes again.
pub(super) fn index_specs(table: &Table) -> Vec<IndexSpec> {
    visible_indexes(table)
        .filter(|index| index.is_ready())
        .map(|index| index.spec())
        .collect()
}

/// Refuses a name that one of the columns has.
pub(super) fn check_new_column(columns: &[SqlColumn], name: &str) -> Result<()> {
    match columns.iter().find(|column| column.name == name) {
        None => Ok(()),
        Some(column) if column.hidden => fail(
            SqlState::DUPLICATE_COLUMN,
            format!("\"{name}\" is the name of the table's hidden key; choose another name"),
        ),
        Some(_) => fail(
            SqlState::DUPLICATE_COLUMN,
            format!("column \"{name}\" already exists"),
        ),
    }
}

impl Ddl<'_> {
    pub(super) fn names(&self, table: &str) -> Result<Names> {
        Ok(Names::new(&self.tables()?, table))
    }

    /// The name that an identifier gives to a new object.
    pub(super) fn new_name(&self, ident: &ast::Ident) -> Result<String> {
        if is_reserved(ident) || ident.quote_style == Some('\'') {
            let message = format!(
                "syntax error at or near \"{ident}\"; put it in double quotes to use it as a name"
            );
            return Err(
                Error::new(SqlState::SYNTAX_ERROR, message).at(position(self.text, ident.span))
            );
        }
        Ok(name_of(ident))
    }

    pub(super) fn new_table_name(&self, name: &ast::ObjectName) -> Result<String> {
        if let [ast::ObjectNamePart::Identifier(ident)] = &name.0[..] {
            return self.new_name(ident);
        }
        table_name(name).map_err(|error| match error.state() {
            SqlState::UNDEFINED_TABLE => Error::new(
                SqlState::INVALID_SCHEMA_NAME,
                format!("the schema of {name} does not exist; use schema public"),
            ),
            _ => error,
        })
    }

    pub(super) fn position(&self, columns: &[SqlColumn], ident: &ast::Ident) -> Result<usize> {
        let name = name_of(ident);
        visible_column(columns, &name).ok_or_else(|| {
            let message = format!("column \"{name}\" does not exist");
            Error::new(SqlState::UNDEFINED_COLUMN, message).at(position(self.text, ident.span))
        })
    }

    /// The positions of a list of columns, each of which may appear once.
    pub(super) fn positions(
        &self,
        columns: &[SqlColumn],
        idents: &[ast::Ident],
    ) -> Result<Vec<usize>> {
        let mut positions = Vec::new();
        for ident in idents {
            let position = self.position(columns, ident)?;
            if positions.contains(&position) {
                return fail(
                    SqlState::DUPLICATE_COLUMN,
                    format!("column \"{}\" is listed twice", name_of(ident)),
                );
            }
            positions.push(position);
        }
        Ok(positions)
    }
}
