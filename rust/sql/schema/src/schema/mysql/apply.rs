//! Makes the engine's table match a design. A change rewrites the rows only if it must.

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Alter, NewConstraint, SchemaChange, TableSpec};
use aurora_page::{KeyPart, Schema};
use aurora_scan::infinity::is_infinite;
use aurora_sql_binder::{bind_converted, bind_relabeled};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::mysql::member_name;
use aurora_sql_catalog::{ColumnDefault, SqlColumn, SqlTable, has_key, position_of_id};
use aurora_sql_syntax::refuse;

use super::columns::Column;
use super::design::Design;
use super::logged::unrepeatable;
use super::members::Members;
use crate::schema::Ddl;
use crate::schema::alter::Alteration;
use crate::schema::alter_column::is_indexed_without_null;
use crate::schema::create::{is_auto, spec_with_ids};
use crate::schema::objects::{Item, has_dependents_besides};
use crate::schema::rewrite::{Source, copy_rows};

impl Design {
    /// The ids of the primary key's columns, and whether each descends.
    fn key_parts(&self) -> Vec<(u16, bool)> {
        let parts = self
            .primary_key()
            .filter(|_| self.is_ordered_by_key())
            .into_iter()
            .flat_map(|key| &key.parts);
        parts
            .filter_map(|part| Some((part.column()?, part.descending)))
            .collect()
    }

    /// The engine's spec, and the columns with any hidden one.
    fn spec(&mut self, members: Members) -> Result<(TableSpec, Vec<SqlColumn>)> {
        let (hidden_id, key) = (self.new_id()?, self.key_parts());
        let at = |id: u16| {
            self.columns
                .iter()
                .position(|of| of.id == id)
                .unwrap_or_default()
        };
        let mut columns = Vec::from_iter(self.columns.iter().map(|column| column.sql.clone()));
        let id_of = |position: usize| self.columns.get(position).map_or(hidden_id, |of| of.id);
        let mut spec = spec_with_ids(
            &mut columns,
            key.iter().map(|(id, _)| at(*id)).collect(),
            &id_of,
        )?;
        if key.iter().any(|(_, descending)| *descending) {
            let parts = key.iter().map(|&(id, descending)| KeyPart {
                column: at(id) as u16,
                descending,
            });
            spec.schema = Schema::new(1, spec.schema.columns().to_vec(), parts.collect()).map_err(
                |error| Error::new(SqlState::INVALID_TABLE_DEFINITION, error.to_string()),
            )?;
        }
        let members = members.renumbered(|id| at(id) as u16);
        (spec.indexes, spec.checks) = (members.indexes, members.checks);
        (spec.references, spec.annotations) = (members.references, members.notes);
        Ok((spec, columns))
    }

    /// Whether the stored rows of a table can stay.
    pub(super) fn keeps_rows_of(&self, old: &SqlTable, ddl: &Ddl<'_>) -> bool {
        let table = old.table();
        let id_at = |at: u16| table.schema.columns()[usize::from(at)].id;
        let key = table.schema.key().iter().filter(|_| has_key(table));
        let auto = table
            .auto
            .filter(|at| !old.columns[usize::from(*at)].hidden);
        let places = self
            .columns
            .iter()
            .map(|of| position_of_id(table, of.id).unwrap_or(usize::MAX));
        let new_ids = self
            .columns
            .iter()
            .filter(|of| position_of_id(table, of.id).is_none());
        let keeps = |column: &Column| {
            let at = position_of_id(table, column.id);
            let mut others = old
                .columns
                .iter()
                .enumerate()
                .filter(|(other, _)| Some(*other) != at);
            others.all(|(_, other)| other.name != column.name())
                && column.sql.generation == at.and_then(|at| old.columns[at].generation.clone())
                && at.is_none_or(|at| {
                    // In place, the default would be set before the column is extended.
                    let has_special_default = matches!(&column.sql.default, ColumnDefault::Value(value) if old.columns[at].needs_extension(value));
                    let gets_null = column.sql.nullable && !old.columns[at].nullable;
                    let changes_index = gets_null && is_indexed_without_null(table, at);
                    ddl.keeps_values(column, &old.columns[at])
                        && !ddl.stores_again(self, &old.columns[at])
                        && !has_special_default
                        && !changes_index
                })
        };
        key.map(|part| (id_at(part.column), part.descending))
            .eq(self.key_parts())
            && auto.map(id_at) == self.columns.iter().find(|of| of.is_auto()).map(|of| of.id)
            && places.is_sorted()
            && new_ids
                .zip(table.schema.next_id()..)
                .all(|(of, id)| u32::from(of.id) == id)
            && self.columns.iter().all(keeps)
    }
}

impl Ddl<'_> {
    pub(super) fn create_from(&self, mut design: Design) -> Result<()> {
        self.provide_primary_key(&mut design)?;
        self.follow_source(&mut design);
        design.complete()?;
        self.check_constraint_names(&design)?;
        self.extend_like_parents(&mut design)?;
        self.allow_columns(&design)?;
        let mut members = self.members_for(&mut design, None)?;
        members
            .notes
            .extend(self.owner_notes(&design.name.stored())?);
        let (stored, (spec, _)) = (design.name.stored(), design.spec(members)?);
        let table = self.edit().new_table(&stored, spec).or_sql()?;
        let is_numbered = design.columns.iter().any(Column::is_auto);
        table
            .start_numbers(design.next_auto_value.filter(|_| is_numbered).unwrap_or(1))
            .or_sql()?;
        table.finish().or_sql()?;
        self.adopt_children(&stored)
    }

    /// Changes the table that has the design's name. The caller has checked the privileges.
    pub(super) fn change_to(&self, mut design: Design) -> Result<()> {
        let stored = design.name.stored();
        self.follow_source(&mut design);
        design.complete()?;
        self.check_constraint_names(&design)?;
        self.follow_names(&mut design)?;
        let old = self.lock(&stored)?;
        design.keep_generated_key_first(&old);
        let is_ready = old.table().indexes.iter().all(|index| index.is_ready());
        refuse(&[(
            !is_ready,
            "ALTER TABLE while an index of the table is being built",
        )])?;
        self.extend_converted(&mut design, &old);
        self.extend_like_parents(&mut design)?;
        self.allow_columns(&design)?;
        let members = self.members_for(&mut design, Some(old.table()))?;
        self.check_dependents(&design, &old)?;
        self.check_logged_change(&design, &old)?;
        let start = design
            .next_auto_value
            .filter(|_| design.columns.iter().any(Column::is_auto));
        let is_converted = design.columns.iter().any(|column| {
            position_of_id(old.table(), column.id)
                .is_some_and(|at| old.columns[at].collation() != column.sql.collation())
        });
        let mut changed = self.change_rows(design, members, start);
        if is_converted {
            changed = changed.and_then(|()| self.relink(&stored));
        }
        changed.map_err(|error| match error.state() {
            SqlState::NOT_NULL_VIOLATION => error.mysql(1138),
            _ => error,
        })
    }

    fn next_auto_value(&self, table: &SqlTable) -> Result<i64> {
        Ok(self
            .db()
            .peek_counter(self.waiter, table.table())
            .or_sql()?
            .0)
    }

    fn change_rows(&self, mut design: Design, members: Members, start: Option<i64>) -> Result<()> {
        let old = self.table(&design.name.stored())?;
        let next = self.next_auto_value(&old)?;
        // A rewrite finds the greatest number in use, below which the counter must not go.
        let lowers = start.is_some_and(|start| start < next);
        let mut alteration = self.altering(old.clone());
        if lowers || !design.keeps_rows_of(&old, self) || !alteration.adjust(&design, &members)? {
            return self.rebuild(&mut design, members, &alteration.table, start);
        }
        alteration.add_members(members)?;
        let restart = |start| match self.logged().is_some() {
            true => self.mirror_counter_value(old.table(), start),
            false => (self
                .db()
                .restart_numbers(self.waiter, old.table().id, start))
            .or_sql(),
        };
        start.map_or(Ok(()), restart)
    }

    /// Gives renamed members their new names in the engine too, where those are free.
    fn follow_names(&self, design: &mut Design) -> Result<()> {
        let table = self.lock(&design.name.stored())?.table().clone();
        let is_foreign_key = |name: &str| table.references.iter().any(|of| of.def.name == name);
        let keys = design
            .keys
            .iter_mut()
            .filter(|of| !of.member.as_deref().is_some_and(is_foreign_key));
        let all = (keys.map(|of| (&of.name, &mut of.member)))
            .chain(
                design
                    .foreign_keys
                    .iter_mut()
                    .map(|of| (&of.name, &mut of.member)),
            )
            .chain(
                design
                    .checks
                    .iter_mut()
                    .map(|of| (&of.name, &mut of.member)),
            );
        for (name, member) in all {
            let is_renamed = |old: &&mut String| {
                table.definition.has_member(old) && member_name(&table, old) != *name
            };
            if let Some(member) = member.as_mut().filter(is_renamed) {
                let current = self.table(&table.name)?;
                let mut names = self.member_names(&table.name, Some(&table))?;
                names.keep_all(current.table());
                let old = std::mem::replace(member, names.claim(name));
                self.change(&table.name, SchemaChange::RenameMember(old, member.clone()))?;
            }
        }
        Ok(())
    }

    /// The views and sequences of PostgreSQL's clients rely on a column and its type.
    fn check_dependents(&self, design: &Design, old: &SqlTable) -> Result<()> {
        let ids = old.table().schema.columns().iter().map(|column| column.id);
        let mut changed = ids.zip(&old.columns).filter(|(id, column)| {
            !column.hidden && design.column(*id).is_none_or(|new| new.sql.ty != column.ty)
        });
        let generated = old
            .columns
            .iter()
            .filter(|of| of.mysql_generated().is_some());
        let generated = Vec::from_iter(
            generated.map(|of| Item::Column(old.name().to_owned(), of.name.clone())),
        );
        changed.try_for_each(|(_, column)| {
            let directory =
                self.in_database(&design.name.database, |ddl| ddl.directory_of_all_sessions())?;
            let item = Item::Column(old.name().to_owned(), column.name.clone());
            let what = format!(
                "this change of column '{}', on which a PostgreSQL view or sequence depends,",
                column.name
            );
            refuse(&[(has_dependents_besides(&directory, &item, &generated), &what)])
        })
    }

    fn rebuild(
        &self,
        design: &mut Design,
        members: Members,
        old: &SqlTable,
        start: Option<i64>,
    ) -> Result<()> {
        let old_auto = old.columns.iter().position(|of| !of.hidden && is_auto(of));
        // The counter goes on unless its column is dropped.
        let keeps_counter =
            old_auto.is_some_and(|at| design.column(old.table().schema.columns()[at].id).is_some());
        let start = start.or((!keeps_counter).then_some(1));
        let source = |column: &Column| match position_of_id(old.table(), column.id) {
            _ if column.sql.generation.is_some() => Source::default_of(&column.sql),
            at if column.is_auto() && (at.is_none() || at != old_auto) => {
                let first = match start {
                    Some(first) => first.max(1),
                    None if self.logged().is_some() => {
                        let fault = "continues a counter that the log does not tell; follow from a newer dump";
                        return Err(unrepeatable(column.name(), fault));
                    }
                    None => self.next_auto_value(old)?,
                };
                self.numbers_for(old, column, first)
            }
            Some(at) if self.is_relabeled(design, old, at, &column.sql)? => self
                .binding(|names| bind_relabeled(names, &old.columns, at, &column.sql))
                .map(Source::Computed),
            Some(at)
                if self.keeps_values(column, &old.columns[at])
                    && !self.stores_again(design, &old.columns[at]) =>
            {
                Ok(Source::Stored(at))
            }
            Some(at) => self
                .binding(|names| bind_converted(names, &old.columns, at, &column.sql))
                .map(Source::Computed),
            None if matches!(column.sql.default, ColumnDefault::None) => column
                .implicit_value(self.allows_zero_dates())
                .map(Source::Constant),
            None => Source::default_of(&column.sql),
        };
        let sources = design.columns.iter().map(source).collect::<Result<_>>()?;
        let (mut spec, columns) = design.spec(members)?;
        spec.key_name = old
            .table()
            .definition
            .key_name
            .clone()
            .filter(|_| design.primary_key().is_some());
        copy_rows(self, old, (spec, &columns), sources, start)
    }
}

impl Alteration<'_> {
    /// Drops the members that are not wanted, and changes the columns. Returns false if the rows must be rewritten.
    fn adjust(&mut self, design: &Design, wanted: &Members) -> Result<bool> {
        let old = Members::of(self.table.table());
        let keys = old
            .references
            .iter()
            .filter(|of| !wanted.references.contains(of));
        let checks = old.checks.iter().filter(|of| !wanted.checks.contains(of));
        for name in keys.map(|of| &of.name).chain(checks.map(|of| &of.name)) {
            self.apply(SchemaChange::DropConstraint(name.clone()))?;
        }
        for index in old.indexes.iter().filter(|of| !wanted.indexes.contains(of)) {
            self.apply(SchemaChange::DropIndex(index.name.clone()))?;
        }
        let before = self.table.clone();
        for column in &design.columns {
            let is_done = match position_of_id(before.table(), column.id) {
                Some(at) => self.redefine(at, &column.sql).map(|()| true)?,
                None => self.append(column)?,
            };
            if !is_done {
                return Ok(false);
            }
        }
        let mut columns =
            Vec::from_iter(before.table().schema.columns().iter().zip(&before.columns));
        // A generated column must go before those that it reads.
        columns.sort_by_key(|(_, column)| column.generation.is_none());
        for (stored, column) in columns {
            if !column.hidden && design.column(stored.id).is_none() {
                self.alter(Alter::DropColumn {
                    name: column.name.clone(),
                })?;
            }
        }
        Ok(true)
    }

    fn redefine(&mut self, at: usize, new: &SqlColumn) -> Result<()> {
        let (old, name) = (self.table.columns[at].clone(), new.name.clone());
        if old.name != name {
            self.alter(Alter::RenameColumn {
                name: old.name.clone(),
                to: name.clone(),
            })?;
        }
        self.widen(&old, new.clone())?;
        match (old.nullable, new.nullable) {
            (true, false) => self.forbid_null(&name, "update those rows first")?,
            (false, true) => self.alter(Alter::Nullable { name })?,
            _ => {}
        }
        let kind = |column: &SqlColumn| std::mem::discriminant(&column.default);
        match (kind(&old), old.default_text()) == (kind(new), new.default_text()) {
            true => Ok(()),
            false => self.set_default(at, new.default.clone()),
        }
    }

    fn append(&mut self, column: &Column) -> Result<bool> {
        let has_default = !matches!(column.sql.default, ColumnDefault::None);
        let initial = match has_default {
            true => self.ddl.initial_value(&column.sql)?,
            false => Some(column.implicit_value(self.ddl.allows_zero_dates())?),
        };
        if initial
            .as_ref()
            .is_some_and(|value| is_infinite(value.as_ref()))
        {
            self.ddl.allow_format_10()?;
        }
        if !initial.map_or(Ok(false), |initial| self.add_in_place(&column.sql, initial))? {
            return Ok(false);
        }
        if !has_default && !column.sql.nullable {
            // Otherwise the initial value would serve as the default.
            self.set_default(self.table.columns.len() - 1, ColumnDefault::None)?;
        }
        Ok(true)
    }

    fn add_members(&mut self, wanted: Members) -> Result<()> {
        let table = self.table.table().clone();
        let wanted = wanted.renumbered(|id| position_of_id(&table, id).unwrap_or_default() as u16);
        let is_new = |name: &str| !table.definition.has_member(name);
        for index in wanted.indexes.iter().filter(|of| is_new(&of.name)) {
            self.ddl.edit().create_index(&table.name, index).or_sql()?;
        }
        let checks = wanted.checks.into_iter().filter(|of| is_new(&of.name));
        let keys = wanted.references.into_iter().filter(|of| is_new(&of.name));
        for rule in checks
            .map(NewConstraint::Check)
            .chain(keys.map(NewConstraint::Reference))
        {
            self.apply(SchemaChange::AddConstraint(rule))?;
        }
        self.reload()?;
        let old = self.table.table().definition.annotations.clone();
        for about in old
            .keys()
            .chain(wanted.notes.keys().filter(|about| !old.contains_key(about)))
        {
            let ((subject, label), text) = (about.clone(), wanted.notes.get(about));
            if old.get(about) != text {
                self.ddl
                    .annotate(&table.name, subject, &label, text.cloned())?;
            }
        }
        Ok(())
    }
}
