//! Inner sessions, and what they share with the session whose statement has called them.

use std::mem::{swap, take};
use std::sync::{Arc, Weak};

use aurora_datum::{Error, Result};
use aurora_session::Transaction;
use aurora_sql_catalog::SearchPath;
use aurora_sql_syntax::Dialect;
use aurora_sql_system::client::{Assignment, SessionState};
use aurora_sql_system::settings::Settings;
use parking_lot::Mutex;

use super::instances::KeptInstances;
use crate::session::connection::{Block, Session};
use crate::session::database::SqlDatabase;
use crate::session::portals::Portals;
use crate::session::statements::Statements;
use crate::session::temporary::Temporary;

/// What a session and all its inner sessions can reach.
#[derive(Default)]
pub(in crate::session) struct Shared {
    lent: Mutex<Option<Lent>>,
    pub(super) instances: KeptInstances,
    /// The state that `aurora_read_at` names.
    pub past: Mutex<Weak<SqlDatabase>>,
}

impl Shared {
    pub fn of(state: &SessionState) -> Option<&Shared> {
        state.routines.get()?.downcast_ref()
    }
}

/// The parts of a session that belong to the innermost one that is running.
struct Lent {
    portals: Portals,
    statements: Statements,
    temporary: Option<Temporary>,
    /// Whether they are those of the client's session, and so outlive the routine.
    is_lasting: bool,
}

/// What only an inner session has.
pub(in crate::session) struct Inner {
    /// Its changes of settings. The outer session repeats them when its statement ends.
    pub assignments: Vec<Assignment>,
    /// See [`Lent::is_lasting`].
    is_lasting: bool,
}

impl Inner {
    /// Refuses to make something that would vanish with the inner session.
    pub fn check_lasting(&self, what: &str) -> Result<()> {
        match self.is_lasting {
            true => Ok(()),
            false => Err(
                Error::unsupported(format_args!("{what} in this call of a function"))
                    .with_hint("call it in a transaction block of a session, or from a DO block"),
            ),
        }
    }
}

impl Session {
    fn lend(&mut self) {
        if let Some(shared) = Shared::of(&self.state) {
            *shared.lent.lock() = Some(Lent {
                portals: take(&mut self.portals),
                statements: take(&mut self.statements),
                temporary: self.temporary.take(),
                is_lasting: self.inner.as_ref().is_none_or(|inner| inner.is_lasting),
            });
        }
    }

    /// Takes what has been lent, if anything, and returns whether it is lasting.
    fn take_lent(&mut self) -> Option<bool> {
        let mut lent = Shared::of(&self.state)?.lent.lock().take()?;
        swap(&mut self.portals, &mut lent.portals);
        swap(&mut self.statements, &mut lent.statements);
        self.temporary = lent.temporary;
        Some(lent.is_lasting)
    }

    /// As [`Session::lending`], but only if the work does.
    #[inline]
    pub(in crate::session) fn lending_if<T>(
        &mut self,
        calls_routines: bool,
        work: impl FnOnce(&Session) -> T,
    ) -> T {
        if calls_routines {
            self.lending(work)
        } else {
            work(self)
        }
    }

    /// Does work that may call routines.
    #[inline]
    pub(in crate::session) fn lending<T>(&mut self, work: impl FnOnce(&Session) -> T) -> T {
        /// A cursor that stayed lent after a panic would keep its session's state and its transaction alive.
        struct Lender<'s>(&'s mut Session);
        impl Drop for Lender<'_> {
            fn drop(&mut self) {
                self.0.take_lent();
            }
        }
        self.lend();
        let lender = Lender(self);
        work(lender.0)
    }
}

impl SqlDatabase {
    /// Does work in an inner session. The times are those at which the transaction and the client's statement began.
    pub(in crate::session) fn in_inner_session<T>(
        self: Arc<Self>,
        txn: &Arc<Transaction>,
        settings: &Arc<Settings>,
        (transaction_us, statement_us): (i64, i64),
        work: impl FnOnce(&mut Session) -> Result<T>,
    ) -> Result<T> {
        let mut session = Session::with_settings(self, settings.clone());
        let lent = session.take_lent();
        session.inner = Some(Inner {
            assignments: Vec::new(),
            is_lasting: lent == Some(true),
        });
        session.statement_us = Some(statement_us);
        session.block = Some(Block {
            txn: Some(txn.clone()),
            ..session.new_block(transaction_us, false)
        });
        if !session.settings.read_at.is_empty() {
            let past = Shared::of(&session.state).and_then(|shared| shared.past.lock().upgrade());
            session.past = past.map(|past| (session.settings.read_at.clone(), past));
        }
        session.expose_temporary();
        let result = work(&mut session);
        if lent.is_some() {
            session.lend();
        }
        if let Some(inner) = session
            .inner
            .take()
            .filter(|inner| !inner.assignments.is_empty())
        {
            *session.state.assignments.lock() = inner.assignments;
        }
        result
    }
}

/// The settings for a routine that a statement of MySQL has set off, as through a trigger.
pub(super) fn in_postgres_dialect(settings: &Settings) -> Arc<Settings> {
    let mut settings = settings.clone();
    settings.path = Arc::new(SearchPath {
        dialect: Dialect::Postgres,
        ..SearchPath::clone(&settings.path)
    });
    (settings.mysql.is_strict, settings.modes.keeps_snapshot) = (true, false);
    Arc::new(settings)
}
