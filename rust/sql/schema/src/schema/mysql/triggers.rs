//! CREATE TRIGGER and DROP TRIGGER. A trigger's name is unique in its database, and ignores case.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::Table;
use aurora_sql_catalog::routines::TriggerBody;
use aurora_sql_catalog::{ADMIN, Catalog, FullName, SqlTable, Trigger, TriggerTarget, USER};
use aurora_sql_syntax::Privileges;
use aurora_sql_syntax::mysql::ddl::programs::{
    NewProgram, ProgramAction, ProgramKind, ProgramStatement, TriggerClauses,
};
use aurora_sql_syntax::program::VariableType;
use aurora_sql_syntax::tables::TriggerMode;

use super::{fault, is_same_name};
use crate::schema::Ddl;

/// Those of a table that MySQL's dialect has created, in their order. A partition's copies are left out.
pub(super) fn mysql_triggers(table: &Table) -> Result<Vec<Trigger>> {
    Ok(Trigger::of_table(table)?
        .into_iter()
        .filter(|of| of.body.is_some() && of.parent.is_none())
        .collect())
}

impl Ddl<'_> {
    pub(super) fn run_on_mysql_trigger(
        &self,
        statement: &ProgramStatement,
        name: &FullName,
    ) -> Result<()> {
        match (&statement.action, self.find_mysql_trigger(name)?) {
            (ProgramAction::Create(_), Some(_)) => self.unless_optional(
                statement.is_optional,
                1359,
                "Trigger already exists".to_owned(),
            ),
            (ProgramAction::Create(new), None) => new
                .trigger
                .iter()
                .try_for_each(|clauses| self.create_mysql_trigger(name, new, clauses)),
            (_, None) => self.absent_program(statement, name),
            (_, Some((table, own_name))) => self.set_trigger(
                &TriggerTarget::Table(self.lock_for_trigger(&table)?.table().clone()),
                &own_name,
                None,
            ),
        }
    }

    /// Its table, and its name as that is stored.
    fn find_mysql_trigger(&self, name: &FullName) -> Result<Option<(FullName, String)>> {
        for table in self.catalog()?.tables()? {
            let full = FullName::of_stored(&table.name);
            if full.database == name.database
                && let Some(found) = mysql_triggers(&table)?
                    .into_iter()
                    .find(|of| is_same_name(&of.name, &name.name))
            {
                return Ok(Some((full, found.name)));
            }
        }
        Ok(None)
    }

    fn lock_for_trigger(&self, table: &FullName) -> Result<Arc<SqlTable>> {
        match self.catalog()?.table(&table.stored())? {
            Some(_) => self.lock_checked(&table.stored(), |table| {
                self.require_on(table, Privileges::TRIGGER)
            }),
            None => self.lock_for(table, "TRIGGER"),
        }
    }

    fn create_mysql_trigger(
        &self,
        name: &FullName,
        new: &NewProgram,
        clauses: &TriggerClauses,
    ) -> Result<()> {
        let table = self.lock_for_trigger(&match &clauses.table[..] {
            [database, _] if *database != name.database => {
                return fault(1435, "Trigger in wrong schema");
            }
            path => name.sibling(&path[path.len() - 1]),
        })?;
        if Trigger::of_table(table.table())?
            .iter()
            .any(|of| of.name == name.name)
        {
            return fault(1359, "Trigger already exists");
        }
        let (routine, program) = self.program_routine(ProgramKind::Trigger, name, new)?;
        for variable in &program.variables {
            if let VariableType::Column { is_new } = variable.ty {
                self.require_on(table.table(), Privileges::SELECT)?;
                if !table
                    .columns
                    .iter()
                    .any(|of| !of.hidden && is_same_name(&of.name, &variable.name))
                {
                    return fault(
                        1054,
                        format!(
                            "Unknown column '{}' in '{}'",
                            variable.name,
                            if is_new { "NEW" } else { "OLD" }
                        ),
                    );
                }
            }
        }
        let mut peers = mysql_triggers(table.table())?;
        peers.retain(|of| of.timing == clauses.timing && of.events == [clauses.event]);
        let position = match &clauses.order {
            None => peers.len(),
            Some((follows, other)) => {
                match peers.iter().position(|of| is_same_name(&of.name, other)) {
                    Some(at) => at + usize::from(*follows),
                    None => {
                        return fault(
                            3011,
                            format!("no trigger '{other}' has the same time and event"),
                        );
                    }
                }
            }
        };
        let trigger = Trigger {
            oid: self.new_trigger_oid()?,
            name: name.name.clone(),
            timing: clauses.timing,
            events: vec![clauses.event],
            columns: Vec::new(),
            is_row: true,
            condition: None,
            function: 0,
            body: Some(Box::new(TriggerBody {
                // Earlier releases can read the OID, and that role cannot be dropped or renamed.
                definer: (routine.mysql.as_ref())
                    .and_then(|of| (of.definer == USER).then_some(ADMIN)),
                routine,
                position: 0,
            })),
            arguments: Vec::new(),
            old_table: None,
            new_table: None,
            constraint: None,
            mode: TriggerMode::Origin,
            parent: None,
            comment: None,
        };
        peers.insert(position, trigger);
        for (position, mut trigger) in (1..).zip(peers) {
            if let Some(body) = trigger
                .body
                .as_mut()
                .filter(|body| body.position != position)
            {
                body.position = position;
                let target = TriggerTarget::Table(self.table(table.name())?.table().clone());
                self.set_trigger(&target, &trigger.name.clone(), Some(trigger))?;
            }
        }
        Ok(())
    }
}
