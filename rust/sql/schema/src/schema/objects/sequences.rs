//! CREATE SEQUENCE and ALTER SEQUENCE, and the sequences of serial and identity columns.

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Alter, CounterState, Table};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{
    FullName, Object, ObjectBody, Rights, Sequence, Serial, internal_name, visible_column,
};
use aurora_sql_syntax::SequenceOptions;
use aurora_sql_syntax::error::{fail, syntax_error};

use super::find::Found;
use crate::schema::Ddl;
use crate::schema::create::spec_of_columns;

impl Ddl<'_> {
    pub(super) fn create_sequence(
        &self,
        name: &[String],
        is_optional: bool,
        options: &SequenceOptions,
    ) -> Result<()> {
        let name = self.new_relation_name(name, options.persistence.unwrap_or_default())?;
        let mut names = self.lock_name(&name)?;
        if is_optional && names.has_relation(&name.name) {
            return Ok(());
        }
        names.claim_relation(&name.name)?;
        let sequence = Sequence::with(None, options)?;
        let first = counter_after(&sequence, options, (sequence.start, false))?.next;
        let owner = self
            .owner((&name, self.settings.identity.current().oid), options)?
            .flatten();
        self.store_sequence(name, sequence, first, owner).map(drop)
    }

    /// `first` is the first number of its counter. Returns its OID.
    pub(super) fn store_sequence(
        &self,
        name: FullName,
        sequence: Sequence,
        first: i64,
        owner: Option<(u64, u16)>,
    ) -> Result<u32> {
        let mut created = 0;
        self.create_object(name, |oid| {
            created = oid;
            let spec = spec_of_columns(&mut Vec::new(), Vec::new())?;
            let counter = self.edit().new_table(&internal_name(oid), spec).or_sql()?;
            let id = counter.finish().or_sql()?.id;
            let state = CounterState {
                next: first,
                is_called: Some(false),
            };
            self.db().set_counter(self.waiter, id, state).or_sql()?;
            Ok(ObjectBody::Sequence(sequence, owner))
        })?;
        Ok(created)
    }

    /// The owner that OWNED BY gives a sequence, if the clause is there. `role` owns the sequence.
    #[expect(
        clippy::option_option,
        reason = "the clause can be absent, or name no owner"
    )]
    fn owner(
        &self,
        (sequence, role): (&FullName, u32),
        options: &SequenceOptions,
    ) -> Result<Option<Option<(u64, u16)>>> {
        let Some(Some(path)) = &options.owner else {
            return Ok(options.owner.as_ref().map(|_| None));
        };
        let [table @ .., _, column] = &path[..] else {
            return syntax_error("invalid OWNED BY; write OWNED BY table.column or OWNED BY NONE");
        };
        let name = self.stored_name(&path[..=table.len()])?;
        self.share(&name)?;
        let table = self.table(&name)?;
        if Rights::of_table(table.table()).owner != role {
            return fail(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                "a sequence must have the same owner as the table that it is linked to",
            );
        }
        if FullName::of_stored(&name).schema != sequence.schema {
            return fail(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                "a sequence must be in the schema of the table that owns it",
            );
        }
        let position = visible_column(&table.columns, column).ok_or_else(|| no_column(column))?;
        Ok(Some(Some(owning_column(table.table(), position))))
    }

    pub(super) fn alter_sequence(&self, found: &Found, options: &SequenceOptions) -> Result<()> {
        if let Found::Serial(table) = found {
            return self.alter_serial(table, options);
        }
        let object = found.object()?;
        let ObjectBody::Sequence(old, owner) = object.body else {
            return Ok(());
        };
        let (new, counter) = (
            Sequence::with(Some(old), options)?,
            internal_name(object.oid),
        );
        if new != old || options.restart.is_some() {
            let table = self.lock(&counter)?;
            let (next, has_counted) = self
                .db()
                .peek_counter(self.waiter, table.table())
                .or_sql()?;
            let state = self.step(|engine, _| engine.counter_state(table.table().id, next))?;
            let state = old.state_for(&new, state, has_counted);
            let state = counter_after(&new, options, state)?;
            // A new counter, which a rollback discards.
            self.edit().truncate(&[(&counter, Some(1))]).or_sql()?;
            let id = self.table(&counter)?.table().id;
            self.db().set_counter(self.waiter, id, state).or_sql()?;
        }
        if options.owner.is_some() {
            self.check_not_identity(object, SqlState::FEATURE_NOT_SUPPORTED)?;
        }
        let owner = self
            .owner((&object.name, object.rights.owner), options)?
            .unwrap_or(owner);
        self.store(&object.with_body(ObjectBody::Sequence(new, owner)))
    }

    /// Refuses to part a sequence from its identity column.
    pub(super) fn check_not_identity(&self, object: &Object, state: SqlState) -> Result<()> {
        let is_owned = matches!(object.body, ObjectBody::Sequence(_, Some(_)));
        match is_owned
            && self
                .directory()?
                .about(object.oid)
                .counters()
                .any(|(relation, counter)| relation.oid == object.oid && counter.is_identity)
        {
            true => fail(
                state,
                format!(
                    "sequence \"{}\" belongs to an identity column; use DROP IDENTITY",
                    object.name.name
                ),
            ),
            false => Ok(()),
        }
    }

    /// The counter of a column can only be restarted, or be given a new start. Any other change makes it a stored
    /// sequence.
    fn alter_serial(&self, table: &Table, options: &SequenceOptions) -> Result<()> {
        let Some(serial) = Serial::of(table) else {
            return Ok(());
        };
        let column = aurora_sql_catalog::SqlColumn::of(table, serial.position)?;
        let new = Sequence::with(Some(Sequence::counting(column.ty, serial.start)), options)?;
        let own = Some(owning_column(table, serial.position));
        if new != Sequence::counting(column.ty, new.start)
            || self
                .owner(
                    (
                        &FullName::of_stored(&table.name),
                        Rights::of_table(table).owner,
                    ),
                    options,
                )?
                .is_some_and(|owner| owner != own)
        {
            let own = self.detach_serial(&table.name)?;
            return own.map_or(Ok(()), |own| {
                self.alter_sequence(&Found::Object(own), options)
            });
        }
        if new.start != serial.start {
            let change = Alter::SetAuto {
                always: column.declaration().always,
                name: column.name,
                is_auto: true,
                start: Some(new.start.to_string()),
            };
            self.apply_alter(&table.name, change)?;
        }
        if options.restart.is_none() {
            return Ok(());
        }
        let state = counter_after(&new, options, (1, false))?;
        self.edit().restart_counter(&table.name, state).or_sql()
    }

    /// Makes a new table continue the numbers of another.
    pub(super) fn copy_counter(&self, from: &Table, to: &Table) -> Result<()> {
        let state = self.db().counter_state(self.waiter, from).or_sql()?;
        self.db().set_counter(self.waiter, to.id, state).or_sql()
    }

    /// TRUNCATE ... RESTART IDENTITY also restarts the sequences that a table owns.
    pub(in crate::schema) fn restart_owned(&self, table: &Table) -> Result<()> {
        let restart = SequenceOptions {
            restart: Some(None),
            ..SequenceOptions::default()
        };
        for object in self.objects()?.owned_by(table) {
            let newest = self
                .newest_objects_for(&object.name)?
                .get(object.oid)
                .cloned();
            newest.map_or(Ok(()), |object| {
                self.alter_sequence(&Found::Object(object), &restart)
            })?;
        }
        Ok(())
    }
}

/// How a sequence refers to the column that owns it.
pub(super) fn owning_column(table: &Table, position: usize) -> (u64, u16) {
    (table.stable_id().0, table.schema.columns()[position].id)
}

pub(in crate::schema) fn no_column(name: &str) -> Error {
    Error::new(
        SqlState::UNDEFINED_COLUMN,
        format!("column \"{name}\" does not exist"),
    )
}

/// A counter after a statement. `state` is the sequence's value so far, and whether that is taken.
fn counter_after(
    sequence: &Sequence,
    options: &SequenceOptions,
    state: (i64, bool),
) -> Result<CounterState> {
    let (value, is_taken) = options
        .restart
        .map_or(state, |value| (value.unwrap_or(sequence.start), false));
    sequence.check("RESTART", value, SqlState::INVALID_PARAMETER_VALUE)?;
    Ok(CounterState {
        next: sequence.number_of(value, is_taken)?,
        is_called: Some(is_taken),
    })
}
