//! The defaults that a partition shares with its table: those of identity columns, and those that a foreign key sets.

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::Table;
use aurora_sql_catalog::partitions::{column_with_other_default, parent_id};
use aurora_sql_catalog::{ColumnDefault, Serial, SqlColumn, SqlTable, note, visible_column};
use aurora_sql_syntax::error::fail;
use aurora_sql_system::wants_complete_copy;

use crate::schema::Ddl;
use crate::schema::objects::generated_note;

fn column<'t>(table: &'t SqlTable, name: &str) -> Option<&'t SqlColumn> {
    visible_column(&table.columns, name).map(|at| &table.columns[at])
}

/// The call of `nextval`, if the column is an identity. A partitioned table has no counter of its own.
pub(super) fn identity_default(table: &SqlTable, name: &str) -> Option<String> {
    match column(table, name)
        .filter(|of| of.generated.is_some())?
        .default
    {
        ColumnDefault::Expression(ref text) => Some(text.clone()),
        _ => None,
    }
}

/// Refuses a new partition that numbers its rows itself.
pub(super) fn check_no_identity(table: &SqlTable) -> Result<()> {
    let counted = Serial::of(table.table()).filter(|of| of.is_identity);
    let mut columns = table.columns.iter();
    let Some(position) = columns
        .position(|of| of.generated.is_some())
        .or(counted.map(|of| of.position))
    else {
        return Ok(());
    };
    let message = format!(
        "table \"{}\" being attached contains an identity column \"{}\"; use DROP IDENTITY first",
        table.short_name(),
        table.columns[position].name
    );
    fail(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
}

impl Ddl<'_> {
    /// Has all partitions follow the identity columns that a table has now.
    pub(in crate::schema) fn pass_down_identities(&self, table: &Table) -> Result<()> {
        for partition in self.lock_partitions(table)? {
            let parent = self.table(&table.name)?;
            aurora_sql_syntax::recurse(|| self.follow_identities(Some(&parent), partition.name()))?;
        }
        Ok(())
    }

    fn is_restoring_partition(&self, table: &SqlTable) -> bool {
        wants_complete_copy(self.settings) && parent_id(table.table()).is_some()
    }

    /// In a restore, takes away an identity that a partition has from its parent, and says whether it did. A dump sets
    /// some of a partition's defaults after it has attached the partition.
    pub(in crate::schema) fn give_up_identity(
        &self,
        table: &SqlTable,
        position: usize,
    ) -> Result<bool> {
        let column = &table.columns[position];
        if !self.is_restoring_partition(table)
            || column.generated.is_none()
            || self.owns_identity(table.table(), &column.name)?
        {
            return Ok(false);
        }
        self.annotate_column(table.table(), position, note::GENERATED, None)?;
        Ok(true)
    }

    /// Gives a table the identity columns of its parent, with the same sequences, and takes away those that it had from one.
    pub(super) fn follow_identities(&self, parent: Option<&SqlTable>, name: &str) -> Result<()> {
        let table = self.table(name)?;
        for (position, own) in table.columns.iter().enumerate() {
            let always = parent.and_then(|of| column(of, &own.name)?.generated);
            // Release 0.3 let a partition have an identity or a default of its own, which a restore keeps.
            let has_default = own.generated.is_none() && own.default != ColumnDefault::None;
            if own.hidden
                || has_default && self.is_restoring_partition(&table)
                || always == own.generated
                || self.owns_identity(table.table(), &own.name)?
            {
                continue;
            }
            if matches!(own.default, ColumnDefault::Auto { .. }) {
                self.detach_serial(name)?;
            }
            let default = parent.and_then(|of| identity_default(of, &own.name));
            let default = default.map_or(ColumnDefault::None, ColumnDefault::Expression);
            self.altering(self.table(name)?)
                .set_default(position, default)?;
            let text = always.map(generated_note);
            self.annotate_column(table.table(), position, note::GENERATED, text)?;
        }
        self.pass_down_identities(table.table())
    }

    /// Refuses what [`column_with_other_default`] finds.
    pub(super) fn check_defaults_of_keys(&self, parent: &str, partition: &str) -> Result<()> {
        let (parent, table) = (self.table(parent)?, self.table(partition)?);
        let Some(column) = column_with_other_default(parent.table(), table.table())? else {
            return Ok(());
        };
        let what = format!(
            "a foreign key with SET DEFAULT while column \"{column}\" has another default in partition \"{}\"",
            table.short_name()
        );
        Err(Error::unsupported(what).with_hint("give it the default of the parent"))
    }
}
