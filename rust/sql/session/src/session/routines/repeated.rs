//! Keeps the plain changes of a running routine ready to run again, such as the `INSERT` of an audit trigger.
//!
//! What a session checks of a statement holds for as long as its plan, the transaction and the settings stay the same. Each
//! run still takes its own snapshot, and checks its plan and its privileges.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::{Attempt, Isolation};
use aurora_session::Via;
use aurora_sql_binder::ParameterNames;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_execute::{Inputs, RepeatedChange, RowFile};
use aurora_sql_plan::{Action, Statement};

use crate::interpreter::{Answer, Origin};
use crate::session::connection::Session;
use crate::session::planning::Data;
use crate::session::prepared::Prepared;
use crate::session::request::Request;
use crate::session::running::is_from_schema_change;

/// Most calls repeat nothing, so their first changes are not kept.
const EARLIER_CHANGES_MIN: usize = 16;
const KEPT_MAX: usize = 8;

#[derive(Default)]
pub(super) struct RepeatedChanges {
    /// How many plain changes have taken the usual path.
    count: usize,
    kept: Vec<KeptChange>,
}

struct KeptChange {
    /// Each written statement has its own, so the address identifies it.
    names: Arc<ParameterNames>,
    prepared: Arc<Prepared>,
    change: RepeatedChange,
}

/// Whether it is a change that gives no rows, and can set off no routine, not even through a foreign key.
fn is_plain_change(statement: &Statement) -> bool {
    let (Action::Change(change), needs) = (&statement.action, &statement.needs) else {
        return false;
    };
    change.target.table.table().definition.referenced.is_empty()
        && !change.target.table.has_triggers()
        && statement.columns.is_none()
        && statement.changes.is_empty()
        && statement.partitions.is_empty()
        && needs.routines.is_none()
        && needs.xmin_of.is_empty()
        && !needs.outbox
}

impl RepeatedChanges {
    /// Notes a written statement that has succeeded on the usual path.
    pub fn note(
        &mut self,
        session: &mut Session,
        request: Request<'_>,
        statement: &Arc<Statement>,
    ) -> Result<()> {
        if !is_plain_change(statement) {
            return Ok(());
        }
        self.count += 1;
        if self.count > EARLIER_CHANGES_MIN
            && self.kept.len() < KEPT_MAX
            && session.settings.checks_foreign_keys()
            && !session.settings.is_mysql()
            && let Some(names) = request.names()
            && let Some(prepared) = session
                .source()
                .cached_plan(request, &session.settings.path)
            && Arc::ptr_eq(&prepared.statement, statement)
        {
            let change = RepeatedChange::new(Inputs {
                statement: statement.clone(),
                txn: Some(session.transaction(request.host)?.0),
                parameters: Vec::new(),
                context: session.context()?,
                settings: session.settings.clone(),
                analyze: false,
                is_timed: false,
            });
            self.kept.push(KeptChange {
                names: names.clone(),
                prepared,
                change,
            });
        }
        Ok(())
    }

    /// Gives `None`, with nothing changed, if the statement must take the usual path.
    pub fn run(&mut self, session: &mut Session, request: Request<'_>) -> Result<Option<Answer>> {
        let is_it = |kept: &&mut KeptChange| {
            request
                .names()
                .is_some_and(|names| Arc::ptr_eq(names, &kept.names))
        };
        let Some(kept) = self.kept.iter_mut().find(is_it) else {
            return Ok(None);
        };
        let answer = kept.run(session, request)?;
        if answer.is_none() {
            *self = RepeatedChanges::default();
        }
        Ok(answer)
    }
}

impl KeptChange {
    fn run(&mut self, session: &mut Session, request: Request<'_>) -> Result<Option<Answer>> {
        let (inputs, host) = (self.change.inputs(), request.host);
        let txn = match (session.begun(), inputs.txn.as_deref()) {
            (Some(txn), Some(own))
                if std::ptr::eq(txn, own) && Arc::ptr_eq(&session.settings, &inputs.settings) =>
            {
                txn
            }
            _ => return Ok(None),
        };
        (self.prepared.table_locks).take(txn, &inputs.settings, host, true)?;
        let planned = Data::Planned(self.prepared.clone());
        let (prepared, edits) = session.source().begin_statement(
            request,
            planned,
            txn,
            &inputs.context,
            &inputs.settings.path,
        )?;
        if !Arc::ptr_eq(&prepared, &self.prepared) {
            return Ok(None);
        }
        txn.check_memory(Via(host)).or_sql()?;
        let parameters = request.values(&prepared.statement.parameters, &inputs.context)?;
        match self.change.run(parameters, host) {
            // The usual path plans it again.
            Err(error)
                if is_from_schema_change(&error)
                    && session.settings.modes.isolation == Isolation::ReadCommitted
                    && txn
                        .step(Via(host), |_, txn| Attempt::Ok(txn.edits()))
                        .or_sql()?
                        == edits =>
            {
                Ok(None)
            }
            count => Ok(Some(Answer {
                count: count?,
                origin: Origin::Plan(prepared.statement.clone()),
                rows: RowFile::new(None, 0),
                rest: None,
            })),
        }
    }
}
