//! Runs a statement outside a transaction block.

use std::sync::Arc;

use aurora_datum::{Result, SqlState};
use aurora_session::Via;
use aurora_sql_system::settings::Settings;

use super::committing::{Submission, only_commit_remains};
use super::database::SqlDatabase;
use super::notifications::take_requests;
use super::outcome::Outcome;
use super::planning::Data;
use super::prepared::Prepared;
use super::request::{Reading, Request};
use super::retry::retrying_statement;

impl SqlDatabase {
    /// Runs a statement in a transaction of its own, and again if it fails through no fault of the caller.
    ///
    /// If it `may_defer`, the outcome can have a [`Submission`], for which the caller must wait.
    pub(super) fn autocommit(
        &self,
        request: Request<'_>,
        prepared: &Arc<Prepared>,
        settings: &Arc<Settings>,
        may_defer: bool,
    ) -> Result<Outcome> {
        retrying_statement(request.host, settings, || {
            let outcome = self.attempt(request, prepared.clone(), settings, may_defer);
            if !outcome.as_ref().is_ok_and(|of| of.submission.is_some()) {
                settings.count_transaction(outcome.is_ok());
            }
            outcome
        })
    }

    /// A plan for a statement whose transaction has not begun. It may be out of date.
    #[inline]
    pub(super) fn plan_alone(
        &self,
        request: Request<'_>,
        data: Data,
        settings: &Settings,
    ) -> Result<Arc<Prepared>> {
        let prepared = match data {
            Data::Planned(prepared) => prepared,
            // The present may lack its tables.
            parsed @ Data::Parsed(_) if self.past.is_some() => {
                let (txn, context) = (
                    self.begin(request.host, settings, true)?,
                    self.context(settings, None)?,
                );
                self.begin_statement(request, parsed, &txn, &context, &settings.path)?
                    .0
            }
            parsed @ Data::Parsed(_) => self.plan(
                request,
                parsed,
                None,
                &settings.path,
                &self.context(settings, None)?,
            )?,
        };
        Ok(prepared)
    }

    fn attempt(
        &self,
        request: Request<'_>,
        prepared: Arc<Prepared>,
        settings: &Arc<Settings>,
        may_defer: bool,
    ) -> Result<Outcome> {
        let context = self.context(settings, None)?;
        let mut writes = prepared.may_write();
        let txn = match self.begin(request.host, settings, !writes) {
            // A replica runs a volatile function until that writes.
            Err(error)
                if error.state() == SqlState::READ_ONLY_SQL_TRANSACTION && !prepared.writes() =>
            {
                writes = false;
                self.begin(request.host, settings, true)?
            }
            begun => begun?,
        };
        let was_reading = !prepared.may_write();
        let begin = |data| self.begin_statement(request, data, &txn, &context, &settings.path);
        let (prepared, _) =
            Self::begin_locked(request, Data::Planned(prepared), &txn, settings, begin)?;
        if was_reading && prepared.may_write() {
            // One of its functions has become volatile.
            return self.attempt(request, prepared, settings, false);
        }
        if !writes {
            let mut outcome = self.start(request, &prepared, &txn, settings, context)?;
            if request.reading == Reading::Whenever {
                outcome.fill_first_batch(request.host)?;
            }
            if matches!(request.reading, Reading::Whenever | Reading::Declared) {
                // The caller may keep the other rows for ever, and may itself be the next to lock their table.
                txn.end_reads(Via(request.host));
            }
            return Ok(outcome);
        }
        txn.note_single_statement();
        let outcome = self
            .run_whole(request, &prepared, &txn, settings, context)
            .and_then(|mut outcome| outcome.fetch_unless_spilled(request.host).map(|()| outcome));
        // A failed attempt must leave none of its notifications to the next.
        let (requests, mut outcome) = (take_requests(settings), outcome?);
        if may_defer
            && requests.is_empty()
            && outcome.is_of_small_change()
            && only_commit_remains(&txn, settings)
        {
            outcome.submission = Submission::start(txn, settings, request.host)?.map(Box::new);
        } else {
            self.commit_with(&requests, &txn, settings, request.host)?;
        }
        Ok(outcome)
    }
}
