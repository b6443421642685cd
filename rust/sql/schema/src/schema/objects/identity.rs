//! Serial and identity columns that the engine's counter cannot serve, because they have options or the table already
//! uses it. Such a column owns a sequence, and has `nextval` as its default.

use std::sync::Arc;

use aurora_datum::{Result, SqlState, Type};
use aurora_engine::{Alter, Table};
use aurora_sql_catalog::partitions::parent_id;
use aurora_sql_catalog::{
    ColumnDefault, FullName, Object, ObjectBody, Rights, Sequence, Serial, SqlColumn, SqlTable,
    column_subject, internal_name, no_relation, note, visible_column,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{
    SequenceOptions, name_of, parse_expr, refuse, relation_oids, sequence_name,
};
use aurora_sql_system::{Directory, wants_complete_copy};
use sqlparser::ast::{self, ColumnOption, GeneratedAs};

use super::dependents::naming;
use super::find::Found;
use super::item::Item;
use super::renumber::Renumbering;
use super::sequences::{no_column, owning_column};
use crate::schema::Ddl;
use crate::schema::columns::{identity_sequence, serial_type};
use crate::schema::names::Names;

/// A new sequence whose column may not exist yet.
pub(in crate::schema) struct OwnSequence {
    oid: u32,
    column: String,
    /// Whether it is GENERATED ALWAYS; `None` for a serial column.
    always: Option<bool>,
}

impl OwnSequence {
    fn default(&self) -> String {
        next_value(self.oid)
    }
}

fn next_value(sequence: u32) -> String {
    format!("nextval('{sequence}'::regclass)")
}

fn needs_own(sequence: Sequence, has_counter: bool) -> bool {
    has_counter || sequence != Sequence::counting(sequence.ty(), sequence.start)
}

impl Ddl<'_> {
    fn own_sequence(
        &self,
        (table, names): (&str, &mut Names<'_>),
        (column, given): (String, Option<String>),
        sequence: Sequence,
        always: Option<bool>,
    ) -> Result<OwnSequence> {
        let name = FullName::of_stored(table).sibling(&names.claim(given, &[&column], "seq")?);
        let oid = self.store_sequence(
            name,
            sequence,
            sequence.number_of(sequence.start, false)?,
            None,
        )?;
        Ok(OwnSequence {
            oid,
            column,
            always,
        })
    }

    /// The short form of a `SEQUENCE NAME` for a table.
    fn name_beside(&self, table: &str, sequence: &[String]) -> Result<String> {
        let (schema, given) = self.path().split(sequence)?;
        refuse(&[(
            schema.is_some_and(|schema| schema != FullName::of_stored(table).schema),
            "the sequence of an identity in another schema",
        )])?;
        Ok(given.to_owned())
    }

    /// Creates the sequence of a new column that needs one. Returns it with a definition that has its default spelled out.
    pub(in crate::schema) fn sequence_for(
        &self,
        table: (&str, &mut Names<'_>),
        def: &ast::ColumnDef,
        has_counter: bool,
    ) -> Result<Option<(ast::ColumnDef, OwnSequence)>> {
        let mut plain = def.clone();
        let generated = def
            .options
            .iter()
            .enumerate()
            .find_map(|(at, of)| match &of.option {
                ColumnOption::Generated {
                    generated_as,
                    sequence_options,
                    generation_expr: None,
                    ..
                } => Some((at, generated_as, sequence_options)),
                _ => None,
            });
        let (sequence, always) = match (serial_type(&def.data_type), generated) {
            (Some(ty), _) => (Sequence::counting(ty, 1), None),
            (None, Some((at, generated_as, options))) => {
                plain.options.remove(at);
                (
                    identity_sequence(
                        self.type_of(&def.data_type)?.0,
                        options.as_deref().unwrap_or_default(),
                    )?,
                    Some(*generated_as == GeneratedAs::Always),
                )
            }
            (None, None) => return Ok(None),
        };
        let name =
            generated.and_then(|(.., options)| options.iter().flatten().find_map(sequence_name));
        let name = name
            .map(|parts| self.name_beside(table.0, &parts))
            .transpose()?;
        if name.is_none() && !needs_own(sequence, has_counter) {
            return Ok(None);
        }
        plain.data_type = match sequence.ty() {
            Type::Int2 => ast::DataType::SmallInt(None),
            Type::Int4 => ast::DataType::Integer(None),
            _ => ast::DataType::BigInt(None),
        };
        let own = self.own_sequence(table, (name_of(&def.name), name), sequence, always)?;
        let added = [
            ColumnOption::NotNull,
            ColumnOption::Default(parse_expr(&own.default())?),
        ];
        plain
            .options
            .extend(added.map(|option| ast::ColumnOptionDef { name: None, option }));
        Ok(Some((plain, own)))
    }

    /// Runs ADD GENERATED if the column needs a sequence of its own, and says whether it did.
    pub(in crate::schema) fn add_own_identity(
        &self,
        table: &SqlTable,
        position: usize,
        always: bool,
        options: &[ast::SequenceOptions],
    ) -> Result<bool> {
        let column = &table.columns[position];
        let sequence = identity_sequence(column.ty, options)?;
        check_new_identity(column)?;
        if !needs_own(
            sequence,
            Serial::of(table.table()).is_some() || table.table().is_partitioned,
        ) {
            return Ok(false);
        }
        self.give_identity(table.name(), (column.name.clone(), None), sequence, always)
            .map(|()| true)
    }

    /// ADD GENERATED with SEQUENCE NAME, as in a dump.
    pub(super) fn add_named_identity(
        &self,
        found: &Found,
        (name, always): (&str, bool),
        sequence: &[String],
        options: &SequenceOptions,
    ) -> Result<()> {
        let Found::Table(table) = found else {
            return Ok(());
        };
        let table = self.lock(&table.name)?;
        let column =
            &table.columns[visible_column(&table.columns, name).ok_or_else(|| no_column(name))?];
        check_new_identity(column)?;
        let given = self.name_beside(table.name(), sequence)?;
        refuse(&[(
            options.ty.is_some() || options.owner.is_some() || options.restart.is_some(),
            "AS, OWNED BY or RESTART beside SEQUENCE NAME",
        )])?;
        let ty = Some(identity_sequence(column.ty, &[])?.ty());
        let sequence = Sequence::with(
            None,
            &SequenceOptions {
                ty,
                ..options.clone()
            },
        )?;
        self.give_identity(
            table.name(),
            (name.to_owned(), Some(given)),
            sequence,
            always,
        )?;
        self.pass_down_identities(table.table())?;
        self.restore_serial(table.name(), name)
    }

    /// `column` has the name of the column, and that of its new sequence if it is given.
    fn give_identity(
        &self,
        table: &str,
        column: (String, Option<String>),
        sequence: Sequence,
        always: bool,
    ) -> Result<()> {
        let own = self.own_sequence(
            (table, &mut self.names(table)?),
            column,
            sequence,
            Some(always),
        )?;
        self.set_default_expression(table, &own.column, own.default())?;
        self.attach(table, &own)
    }

    /// Makes the column the owner of its sequence.
    pub(in crate::schema) fn attach(&self, table: &str, own: &OwnSequence) -> Result<()> {
        let (table, objects) = (self.lock(table)?, self.objects()?);
        let position =
            visible_column(&table.columns, &own.column).ok_or_else(|| no_column(&own.column))?;
        let (table, generated) = (table.table(), own.always.map(generated_note));
        if let Some(object) = objects.get(own.oid)
            && let ObjectBody::Sequence(sequence, _) = &object.body
        {
            let owner = Some(owning_column(table, position));
            self.store(&Object {
                body: ObjectBody::Sequence(*sequence, owner),
                rights: self.first_rights(
                    Rights::of_table(table).owner,
                    object.securable(),
                    &object.name,
                )?,
                ..Object::clone(object)
            })?;
        }
        self.annotate_column(table, position, note::GENERATED, generated)
    }

    /// Moves a table's counter into a sequence of its own, which can take any option and can outlive the default.
    pub(in crate::schema) fn detach_serial(&self, name: &str) -> Result<Option<Arc<Object>>> {
        let table = self.lock(name)?;
        let Some(serial) = Serial::of(table.table()) else {
            return Ok(None);
        };
        let (column, full) = (
            &table.columns[serial.position],
            FullName::of_stored(name).sibling(&serial.name),
        );
        let directory = self.directory()?;
        let old = directory
            .named(&full)
            .ok_or_else(|| no_relation(&serial.name))?;
        self.altering(table.clone())
            .set_default(serial.position, ColumnDefault::None)?;
        let own = OwnSequence {
            oid: self.store_sequence(
                full.clone(),
                Sequence::counting(column.ty, serial.start),
                1,
                None,
            )?,
            column: column.name.clone(),
            always: column.is_always_numbered().filter(|_| serial.is_identity),
        };
        self.copy_counter(table.table(), self.table(&internal_name(own.oid))?.table())?;
        self.set_default_expression(name, &own.column, own.default())?;
        self.attach(name, &own)?;
        if let Some(new) = self.objects()?.get(own.oid) {
            self.store(&Object {
                comment: old.comment.clone(),
                rights: Rights::of_serial(table.table()),
                ..Object::clone(new)
            })?;
        }
        self.redirect(&directory, old.oid, own.oid)?;
        Ok(self.objects()?.get(own.oid).cloned())
    }

    /// Makes the defaults and views that name one sequence name another.
    fn redirect(&self, directory: &Directory, old: u32, new: u32) -> Result<()> {
        let mut numbers = Renumbering::default();
        numbers.oids.insert(old, new);
        for user in naming(directory, old) {
            match user {
                Item::Default(table, _) => {
                    self.renumber_defaults(self.lock(&table)?.table(), &numbers)?
                }
                Item::Object(oid) => directory
                    .objects
                    .get(oid)
                    .map_or(Ok(()), |view| self.store(&numbers.object(view)))?,
                _ => {}
            }
        }
        Ok(())
    }

    /// The reverse of [`Ddl::detach_serial`], in a restore. A dump spells a serial or an identity out as a sequence and a
    /// default, and an explicit value through MySQL's dialect or the Python API moves only a table's counter.
    pub(in crate::schema) fn restore_serial(&self, name: &str, column: &str) -> Result<()> {
        if !wants_complete_copy(self.settings) {
            return Ok(());
        }
        let (table, objects) = (self.lock(name)?, self.objects()?);
        let position = visible_column(&table.columns, column).ok_or_else(|| no_column(column))?;
        let (stored, own) = (table.table(), &table.columns[position]);
        let found =
            objects
                .owned_by(stored)
                .find_map(|object| match (&object.body, &own.default) {
                    (ObjectBody::Sequence(sequence, owner), ColumnDefault::Expression(text))
                        if *owner == Some(owning_column(stored, position))
                            && *text == next_value(object.oid) =>
                    {
                        Some((object, *sequence))
                    }
                    _ => None,
                });
        let has_counter =
            Serial::of(stored).is_some() || stored.is_partitioned || parent_id(stored).is_some();
        let Some((old, sequence)) = found.filter(|(_, sequence)| {
            !needs_own(*sequence, has_counter)
                && sequence.ty() == own.ty
                && own.domain.is_none()
                && !own.nullable
        }) else {
            return Ok(());
        };
        let users = naming(&self.directory()?, old.oid);
        if !users.iter().all(|user| match user {
            Item::Object(oid) => objects.get(*oid).is_some_and(|of| of.as_view().is_some()),
            other => matches!(other, Item::Default(..)),
        }) {
            return Ok(());
        }
        self.annotate_column(stored, position, note::GENERATED, None)?;
        let numbered = SqlColumn {
            default: ColumnDefault::Auto {
                always: own.generated == Some(true),
            },
            generated: None,
            ..own.clone()
        };
        self.altering(self.table(name)?).rewrite(|rewrite| {
            rewrite.replace(position, numbered, None);
            rewrite.start_numbers(sequence.start);
            Ok(())
        })?;
        let new = self.table(name)?.table().clone();
        self.copy_counter(self.table(&internal_name(old.oid))?.table(), &new)?;
        self.redirect(&self.directory()?, old.oid, Serial::oid(&new))?;
        self.drop_items(&[Item::Object(old.oid)], false)?;
        let notes = [
            (note::SEQUENCE, Some(old.name.name.clone())),
            (note::IDENTITY, own.generated.map(|_| String::new())),
            (note::SEQUENCE_COMMENT, old.comment.clone()),
            (note::SEQUENCE_RIGHTS, old.rights.note()),
        ];
        let position = new.auto.map_or(position, usize::from);
        (notes.into_iter())
            .try_for_each(|(label, text)| self.annotate_column(&new, position, label, text))
    }

    /// Gives the sequence of an identity column the column's new type, if it is a sequence of its own.
    pub(in crate::schema) fn retype_identity(&self, table: &SqlTable, column: &str) -> Result<()> {
        match self.identity(table.table(), column)? {
            (position, Some(sequence @ Found::Object(_))) => self.alter_sequence(
                &sequence,
                &SequenceOptions {
                    ty: Some(table.columns[position].ty),
                    ..SequenceOptions::default()
                },
            ),
            _ => Ok(()),
        }
    }

    /// The position of a column, and its sequence if it is an identity column.
    fn identity(&self, table: &Arc<Table>, name: &str) -> Result<(usize, Option<Found>)> {
        let columns = &self.table(&table.name)?.columns;
        let position = visible_column(columns, name).ok_or_else(|| no_column(name))?;
        let sequence = match (&columns[position].default, columns[position].generated) {
            (ColumnDefault::Expression(text), Some(_)) => {
                let objects = self.newest_objects_for(&FullName::of_stored(&table.name))?;
                relation_oids(text)
                    .pop()
                    .and_then(|oid| objects.get(oid).cloned())
                    .map(Found::Object)
            }
            _ => Serial::of(table)
                .filter(|serial| serial.is_identity && serial.position == position)
                .map(|_| Found::Serial(table.clone())),
        };
        Ok((position, sequence))
    }

    /// Whether a column is an identity, and does not have its sequence from a partitioned table.
    pub(in crate::schema) fn owns_identity(&self, table: &Arc<Table>, name: &str) -> Result<bool> {
        Ok(match self.identity(table, name)? {
            (position, Some(Found::Object(sequence))) => {
                matches!(sequence.body, ObjectBody::Sequence(_, owner) if owner == Some(owning_column(table, position)))
            }
            (_, counter) => counter.is_some(),
        })
    }

    fn check_identity_is_own(&self, table: &Arc<Table>, name: &str) -> Result<()> {
        match parent_id(table).is_none() || self.owns_identity(table, name)? {
            true => Ok(()),
            false => fail(
                SqlState::INVALID_TABLE_DEFINITION,
                "cannot change identity column of a partition; change that of the parent",
            ),
        }
    }

    pub(super) fn alter_identity(
        &self,
        found: &Found,
        name: &str,
        always: Option<bool>,
        options: &SequenceOptions,
    ) -> Result<()> {
        let Found::Table(table) = found else {
            return Ok(());
        };
        self.check_identity_is_own(table, name)?;
        let (position, Some(sequence)) = self.identity(table, name)? else {
            return no_identity(name);
        };
        self.alter_sequence(&sequence, options)?;
        let (Some(always), subject) = (always, column_subject(table, position)) else {
            return Ok(());
        };
        // The new options may have given the column a sequence of its own.
        if let (_, Some(Found::Object(_))) = self.identity(table, name)? {
            let text = Some(generated_note(always));
            self.annotate(&table.name, subject, note::GENERATED, text)?;
            return self.pass_down_identities(table);
        }
        let start = self
            .table(&table.name)?
            .table()
            .declaration(position)
            .and_then(|of| of.default.clone());
        self.annotate(&table.name, subject, note::IDENTITY, Some(String::new()))?;
        self.apply_alter(
            &table.name,
            Alter::SetAuto {
                name: name.to_owned(),
                is_auto: true,
                always,
                start,
            },
        )
    }

    pub(super) fn drop_identity(&self, found: &Found, name: &str, is_optional: bool) -> Result<()> {
        let Found::Table(table) = found else {
            return Ok(());
        };
        self.check_identity_is_own(table, name)?;
        let mut items = vec![Item::Default(table.name.clone(), name.to_owned())];
        match self.identity(table, name)? {
            (position, Some(Found::Object(sequence))) => {
                items.push(Item::Object(sequence.oid));
                self.annotate_column(table, position, note::GENERATED, None)?;
                self.pass_down_identities(table)?;
            }
            (_, Some(_)) => {}
            (_, None) if is_optional => return Ok(()),
            (_, None) => return no_identity(name),
        }
        self.drop_items(&items, false)
    }
}

fn check_new_identity(column: &SqlColumn) -> Result<()> {
    if !column.nullable && matches!(column.default, ColumnDefault::None) {
        return Ok(());
    }
    let message = format!(
        "column \"{}\" must be NOT NULL and have no default to become an identity column",
        column.name
    );
    fail(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
}

pub(in crate::schema) fn generated_note(always: bool) -> String {
    if always { note::ALWAYS } else { "" }.to_owned()
}

fn no_identity(name: &str) -> Result<()> {
    fail(
        SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
        format!("column \"{name}\" is not an identity column"),
    )
}
