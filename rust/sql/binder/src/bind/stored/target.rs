//! The relation that a statement of an unquoted body changes. Like those in FROM, it keeps the names of the day on which
//! the body was stored.

use aurora_datum::Result;
use aurora_sql_catalog::error::no_column_in;
use aurora_sql_catalog::{FullName, Object, SqlColumn, SqlTable, Use, Used, UsedColumn};
use aurora_sql_syntax::name_parts;
use sqlparser::ast;

use crate::bind::Binder;
use crate::bind::changing::Part;
use crate::bind::from::Source;
use crate::bind::scope::{Column, Relation, Scope, row_of};

pub(in crate::bind) struct StoredTarget {
    written: ast::ObjectName,
    name: FullName,
    /// The recorded name and the present name of each column that still exists.
    columns: Vec<(String, String)>,
}

impl StoredTarget {
    fn recorded_name(&self, present: &str) -> Option<&String> {
        Some(&self.columns.iter().find(|of| of.1 == present)?.0)
    }

    /// Gives a relation with the present columns the recorded ones.
    fn restore(&self, relation: &mut Relation) {
        relation.own_row = Some(row_of(&relation.columns));
        let recorded = |column: &Column| {
            Some(Column {
                name: self.recorded_name(&column.name)?.clone(),
                ..column.clone()
            })
        };
        relation.columns = relation.columns.iter().filter_map(recorded).collect();
    }
}

/// A table or a view with its present columns.
fn use_of(written: Vec<String>, table: &SqlTable, view: Option<&Object>) -> Use {
    let column = |(id, name): (u16, &String)| UsedColumn {
        name: name.clone(),
        id,
        is_read: false,
    };
    match view.and_then(|object| Some((object, object.as_view()?))) {
        Some((object, view)) => Use {
            written,
            name: object.name.clone(),
            target: Used::Relation(object.oid),
            columns: (0..)
                .zip(view.columns.iter().map(|of| &of.name))
                .map(column)
                .collect(),
        },
        None => Use {
            written,
            name: FullName::of_stored(table.name()),
            target: Used::Table(table.table().stable_id().0),
            columns: (table.table().schema.columns().iter().zip(&table.columns))
                .filter(|(_, of)| !of.hidden)
                .map(|(of, _)| column((of.id, &of.name)))
                .collect(),
        },
    }
}

impl Binder<'_> {
    /// Records the target of a change in a new body, or recalls its names in a stored one. `view` is what the
    /// statement names, if that is not the table.
    pub(in crate::bind) fn note_target(
        &mut self,
        written: &ast::ObjectName,
        table: &SqlTable,
        view: Option<&Object>,
    ) -> Result<()> {
        if !self.records_body && self.body_uses.is_none() {
            return Ok(());
        }
        let present = use_of(name_parts(written)?, table, view);
        self.stored_target = self.recorded(&present.written, false).map(|used| {
            let pair = |old: &UsedColumn| {
                let new = present.columns.iter().find(|of| of.id == old.id)?;
                Some((old.name.clone(), new.name.clone()))
            };
            StoredTarget {
                written: written.clone(),
                columns: used.columns.iter().filter_map(pair).collect(),
                name: used.name,
            }
        });
        if self.records_body {
            self.uses.push((present, Vec::new()));
        }
        Ok(())
    }

    /// The rows of the target under their recorded names.
    pub(in crate::bind) fn as_recorded(
        &self,
        mut source: Source,
        alias: Option<&ast::TableAlias>,
    ) -> Source {
        if let Some(target) = &self.stored_target {
            let mut relation = source.scope.relations.remove(0);
            target.restore(&mut relation);
            if alias.is_none() {
                relation.name.clone_from(&target.name.name);
                relation.origin = Some(target.name.clone());
            }
            self.note_relation(&target.written, alias, &mut relation, true);
            source.scope = Scope::of(relation);
        }
        source
    }

    /// The same for the row that ON CONFLICT proposes.
    pub(in crate::bind) fn excluded_relation(&self, columns: Vec<Column>) -> Relation {
        let mut relation = Relation::new("excluded".into(), columns);
        if let Some(target) = &self.stored_target {
            target.restore(&mut relation);
        }
        relation
    }

    /// The same for the columns that the target of ON CONFLICT can name.
    pub(in crate::bind) fn with_recorded_names(&self, mut named: Vec<SqlColumn>) -> Vec<SqlColumn> {
        if let Some(target) = &self.stored_target {
            for column in &mut named {
                let recorded = target.recorded_name(&column.name);
                column.name = recorded.cloned().unwrap_or_default();
            }
        }
        named
    }

    /// Records the constraint that ON CONFLICT names in a new body. In a stored one, gives it its present name.
    pub(in crate::bind) fn present_constraint(
        &mut self,
        table: &SqlTable,
        target: Option<&ast::ConflictTarget>,
    ) -> Option<ast::ConflictTarget> {
        let Some(ast::ConflictTarget::OnConstraint(name)) =
            target.filter(|_| self.records_body || self.body_uses.is_some())
        else {
            return None;
        };
        let (written, target) = (
            name_parts(name).ok()?,
            Used::Constraint(table.table().stable_id().0),
        );
        if self.records_body {
            let used = Use {
                name: FullName::new("", "", &written.join(".")),
                written,
                target,
                columns: Vec::new(),
            };
            self.uses.push((used, Vec::new()));
            return None;
        }
        let mut uses = self.recorded_uses().iter();
        let present = &uses
            .find(|of| of.target == target && of.written == written)?
            .name
            .name;
        self.note_assigned(name.0.first()?.as_ident(), present);
        let name = ast::Ident::with_quote('"', present);
        Some(ast::ConflictTarget::OnConstraint(vec![name].into()))
    }

    /// The position in the table of the column that an assignment or the list of an INSERT names.
    pub(in crate::bind) fn part_position(
        &self,
        table: &SqlTable,
        part: &Part<'_>,
    ) -> Result<usize> {
        let Some(target) = &self.stored_target else {
            return self.target_position(table, &part.column);
        };
        let Some((_, present)) = target.columns.iter().find(|of| of.0 == part.column) else {
            return Err(no_column_in(&target.name.name, &part.column));
        };
        self.note_assigned(part.written, present);
        self.target_position(table, present)
    }
}
