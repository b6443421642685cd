//! Runs the statements of a routine in a session.

use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, SqlState, Volatility};
use aurora_engine::{Attempt, Txn};
use aurora_session::{Engine, Host, Via};
use aurora_sql_binder::Namespace;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{EngineCatalog, Language};
use aurora_sql_execute::{Evaluator, Returned, RowFile, TriggerData};
use aurora_sql_plan::{RoutineCall, Statement};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{Control, CursorOptions, Direction, Named, first_word, with_large_stack};
use aurora_sql_system::client::{Assignment, Client, Notice};
use aurora_sql_system::settings::Settings;

use super::caller_view::CallerView;
use super::inner::Shared;
use super::instances::Kept;
use super::repeated::RepeatedChanges;
use crate::interpreter::{
    self, Answer, Backend, CursorUse, Embedded, Instance, MySqlBackend, Origin, Wanted,
};
use crate::session::connection::Session;
use crate::session::cursor::Cursor;
use crate::session::outcome::Outcome;
use crate::session::planning::Command;
use crate::session::prepared::Prepared;
use crate::session::request::{Embedding, Parameter, Reading, Request};
use crate::session::schema_change::SchemaChange;

const INVALID_TERMINATION: SqlState = SqlState("2D000");

/// Who runs a routine.
#[derive(Clone, Copy)]
pub(super) struct Caller<'a> {
    pub host: &'a dyn Host,
    /// It gets notices as they arise. Without it, they wait for the end of the statement.
    pub client: Option<&'a dyn Client>,
    pub trigger: Option<&'a TriggerData<'a>>,
    /// Whether the routine may end the transaction.
    pub may_commit: bool,
}

/// Where a run of a routine begins.
pub(super) enum Entry {
    /// At its start, with a value for each input parameter.
    Call(Vec<Datum>),
    /// Within the last statement of a SQL function that returns a set.
    Resume(Box<Cursor>),
}

pub(super) struct InSession<'a> {
    pub session: &'a mut Session,
    pub caller: Caller<'a>,
    kept: &'a Kept,
    is_volatile: bool,
    /// Set once a routine that is not volatile has run a statement or called another routine.
    view: Option<CallerView>,
    /// For each savepoint: its index in the block, and an inner session's changes of settings until then.
    savepoints: Vec<(usize, Vec<Assignment>)>,
    repeated: RepeatedChanges,
    /// See [`RoutineCall::is_lazy`].
    is_lazy: bool,
    /// The last statement of a lazy call, if it may have more rows.
    pub unread: Option<Box<Cursor>>,
}

impl Session {
    /// Runs a routine in the open block.
    pub(super) fn interpret(
        &mut self,
        call: &Arc<RoutineCall>,
        entry: Entry,
        caller: Caller<'_>,
    ) -> Result<Returned> {
        let (kept, routine) = (self.instance_for(call, caller)?, call.routine());
        let (arguments, unread) = match entry {
            Entry::Call(arguments) => (arguments, None),
            Entry::Resume(cursor) => (Vec::new(), Some(cursor)),
        };
        let mut backend = InSession {
            session: self,
            caller: Caller {
                may_commit: caller.may_commit && routine.language != Language::Sql,
                ..caller
            },
            kept: &kept,
            is_volatile: routine.volatility == Volatility::Volatile,
            view: None,
            savepoints: Vec::new(),
            repeated: RepeatedChanges::default(),
            is_lazy: call.is_lazy,
            unread,
        };
        let mut returned = interpreter::run(
            &kept.instance,
            &mut backend,
            caller.host,
            caller.trigger,
            arguments,
        );
        if let (Ok(Returned::Set(rows)), Some(cursor)) = (&mut returned, backend.unread.take()) {
            rows.unread = Some(cursor);
        }
        let left = (backend.view.take().zip(self.begun()))
            .map_or(Ok(()), |(view, txn)| view.leave(txn, caller.host));
        returned.and_then(|returned| left.map(|()| returned))
    }

    fn instance_for(
        &mut self,
        call: &Arc<RoutineCall>,
        Caller { host, trigger, .. }: Caller<'_>,
    ) -> Result<Arc<Kept>> {
        let txn = (call.routine().language != Language::MySql)
            .then(|| self.transaction(host))
            .transpose()?;
        // A session in this process may last for one statement, so only a client has a cache of its own.
        let cache = Shared::of(&self.state)
            .filter(|_| self.past.is_none() && self.state.activity.get().is_some());
        let cache = cache.map_or(&self.source().instances, |shared| &shared.instances);
        if let Some(kept) = cache.get(call, trigger, &self.settings.path)
            && self.is_current(&kept, host)?
        {
            return Ok(kept);
        }
        let Some((txn, _)) = txn else {
            return self
                .stored_instance(call, trigger)
                .inspect(|kept| cache.insert(call, trigger, kept));
        };
        let (catalog, path) = (
            EngineCatalog::of(&txn, Via(host))?,
            self.settings.path.clone(),
        );
        let (instance, statement) = with_large_stack(|| {
            Instance::new(
                call,
                trigger,
                &Namespace::new(&catalog, &path)?,
                &self.settings,
            )
        })?;
        let validity = Some(Prepared::unoptimized(
            Arc::new(statement),
            txn.database(),
            Some(&txn),
            Via(host),
        )?);
        let kept = Arc::new(Kept {
            instance,
            path,
            validity,
            plans: Default::default(),
        });
        match call.object.oid {
            // A DO block runs once, and no CREATE has checked it.
            0 => with_large_stack(|| kept.instance.check_syntax())?,
            _ => cache.insert(call, trigger, &kept),
        }
        Ok(kept)
    }

    fn is_current(&self, kept: &Kept, host: &dyn Host) -> Result<bool> {
        let (Some(txn), Some(validity), true) = (
            self.begun(),
            &kept.validity,
            kept.path == self.settings.path,
        ) else {
            return Ok(kept.validity.is_none() && kept.path == self.settings.path);
        };
        let branch = txn.database().cluster().or_sql()?.engine().branch();
        txn.later_step(Via(host), |engine, txn| {
            validity.is_valid_in(engine, branch, txn)
        })
        .or_sql()
    }
}

/// The error for a statement that only a volatile function may run.
pub(in crate::session) fn not_volatile(statement: &str) -> Error {
    Error::new(
        SqlState::FEATURE_NOT_SUPPORTED,
        format!("{statement} is not allowed in a non-volatile function"),
    )
}

/// Refuses the statements that a routine cannot run.
pub(in crate::session) fn check_embedded(
    command: &Command,
    request: Request<'_>,
    is_inner: bool,
) -> Result<()> {
    use Control as C;
    let name = || first_word(request.text).to_ascii_uppercase();
    match command {
        Command::Control(C::MySql(statement)) => statement.check_in_function(),
        Command::SchemaChange(SchemaChange::MySql(statement)) => statement.check_in_program(false),
        Command::Control(
            C::Begin(_)
            | C::Commit { .. }
            | C::Rollback { .. }
            | C::Savepoint(_)
            | C::Release(_)
            | C::RollbackTo(_),
        ) => Err(
            Error::unsupported(format_args!("{} as a SQL statement of a routine", name()))
                .with_hint("use a block with an EXCEPTION clause, or COMMIT in PL/pgSQL"),
        ),
        Command::Control(C::ResetAll | C::SetTransaction(_) | C::SetSessionCharacteristics(_))
            if is_inner =>
        {
            Err(
                Error::unsupported(format_args!("this form of {} in a function", name()))
                    .with_hint("set each parameter by its name"),
            )
        }
        Command::Control(_) | Command::SchemaChange(_) if request.keeps_snapshot() => {
            Err(not_volatile(&name()))
        }
        _ => Ok(()),
    }
}

impl InSession<'_> {
    /// Does work that may call a volatile routine, whose writes a stable one must not see.
    #[inline]
    fn hiding_writes<T>(&mut self, work: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let (session, host) = (&*self.session, self.caller.host);
        let is_hidden = !self.is_volatile && !session.settings.is_mysql();
        match session
            .begun()
            .filter(|txn| is_hidden && !txn.options.read_only)
        {
            None => return work(self),
            Some(txn) if self.view.is_none() => self.view = Some(CallerView::enter(txn, host)?),
            Some(_) => {}
        }
        let result = work(self);
        let entered = (self.view.as_mut().zip(self.session.begun()))
            .map_or(Ok(()), |(view, txn)| view.enter_again(txn, host));
        result.and_then(|result| entered.map(|()| result))
    }

    fn with_request<T>(
        &mut self,
        statement: Embedded<'_>,
        reading: Reading,
        work: impl FnOnce(&mut Self, Request<'_>) -> Result<T>,
    ) -> Result<T> {
        let parameters = Vec::from_iter(
            statement
                .values
                .into_iter()
                .zip(statement.names.base_types())
                .map(Parameter::from),
        );
        let embedding = Embedding {
            names: statement.names,
            is_volatile: self.is_volatile,
            may_commit: statement.is_written
                && self.caller.may_commit
                && self.savepoints.is_empty(),
            client: self.caller.client,
        };
        let request = Request {
            reading,
            embedding: Some(&embedding),
            ..Request::new(statement.text, &parameters, self.caller.host)
        };
        self.hiding_writes(|this| work(this, request))
    }

    pub(super) fn answer(&mut self, mut outcome: Outcome, wanted: Wanted) -> Result<Answer> {
        // A statement without a result needs no file, and finding the cluster's directory allocates.
        let mut rows = RowFile::beside(
            outcome.columns().map(|_| &self.session.database.db),
            outcome.columns().map_or(0, <[_]>::len),
        );
        loop {
            for index in rows.len()..outcome.fetched().min(wanted.rows_max()) {
                rows.push(outcome.row(index)?.unwrap_or_default().iter().cloned())?;
            }
            if outcome.is_complete() || wanted == Wanted::First(rows.len()) {
                break;
            }
            outcome.advance(self.caller.host)?;
        }
        Ok(Answer {
            rows,
            count: outcome.row_count().unwrap_or(0),
            origin: outcome.into_origin(),
            rest: None,
        })
    }

    /// Takes over what the functions of a statement have done to the session.
    fn end_statement(&mut self) -> Result<()> {
        self.session.expose_temporary();
        self.session.apply_assignments(self.caller.host)
    }
}

impl Backend for InSession<'_> {
    fn settings(&self) -> &Arc<Settings> {
        &self.session.settings
    }

    fn note_handled(&mut self, error: &Error) {
        self.session.audit_refusal(error, None);
    }

    fn evaluator(&mut self) -> Result<Evaluator> {
        // A procedure of MySQL may run outside a transaction.
        let txn = (!self.session.settings.is_mysql())
            .then(|| self.session.transaction(self.caller.host))
            .transpose()?;
        Ok(Evaluator::new(
            txn.map(|(txn, _)| txn),
            self.session.settings.clone(),
            self.session.context()?,
        ))
    }

    fn has_same_names(&mut self) -> Result<bool> {
        self.session.is_current(self.kept, self.caller.host)
    }

    fn bind(&mut self, bind: &dyn Fn(&Namespace<'_>) -> Result<Statement>) -> Result<Statement> {
        if self.session.settings.is_mysql() {
            return self.session.without_catalog(bind);
        }
        let txn = self.session.transaction(self.caller.host)?.0;
        let catalog = EngineCatalog::of(&txn, Via(self.caller.host))?;
        with_large_stack(|| bind(&Namespace::new(&catalog, &self.session.settings.path)?))
    }

    fn run(&mut self, statement: Embedded<'_>, wanted: Wanted) -> Result<Answer> {
        let reading = match wanted {
            Wanted::First(count) => Reading::First(count),
            Wanted::InParts => Reading::InLoop,
            Wanted::AsRead if self.is_lazy => Reading::InLoop,
            Wanted::Count | Wanted::All | Wanted::AsRead => Reading::AtOnce,
        };
        if self.session.settings.is_mysql() {
            return self.with_request(statement, reading, |this, request| {
                this.run_mysql(request, wanted)
            });
        }
        let is_written = statement.is_written;
        let answer = self.with_request(statement, reading, |this, request| {
            if let Some(answer) = this.repeated.run(this.session, request)? {
                return Ok(answer);
            }
            let outcome = this.session.run_command(request)?;
            if wanted == Wanted::InParts {
                return this.begin_loop(outcome);
            }
            if reading == Reading::InLoop {
                return this.begin_lazy_set(outcome);
            }
            let answer = this.answer(outcome, wanted)?;
            if let (Origin::Plan(statement), true) = (&answer.origin, is_written) {
                this.repeated.note(this.session, request, statement)?;
            }
            Ok(answer)
        })?;
        self.end_statement().map(|()| answer)
    }

    fn read_on(&mut self, answer: &mut Answer, rest: u64) -> Result<()> {
        self.hiding_writes(|this| this.read_part(answer, rest))?;
        self.end_statement()
    }

    fn read_unread(&mut self) -> Result<Option<Answer>> {
        let Some(cursor) = self.unread.take() else {
            return Ok(None);
        };
        let answer = self.hiding_writes(|this| this.read_lazy_set(cursor))?;
        self.end_statement().map(|()| Some(answer))
    }

    fn end_loop(&mut self, rest: u64) {
        self.session.portals.take_loop(rest);
    }

    fn calling(&mut self, compute: &mut dyn FnMut() -> Result<Datum>) -> Result<Datum> {
        if let Some(txn) = self.session.begun().filter(|_| self.is_volatile) {
            // A stable function that it calls reads this snapshot.
            let begin = |engine: &Engine, txn: &mut Txn| {
                engine.begin_statement(txn);
                Attempt::Ok(())
            };
            txn.step(Via(self.caller.host), begin).or_sql()?;
        }
        let value = self.hiding_writes(|this| this.session.lending(|_| compute()))?;
        self.end_statement().map(|()| value)
    }

    fn notify(&mut self, notice: Notice) -> Result<()> {
        self.session.state.notify(notice);
        let Some(client) = self.caller.client else {
            return Ok(());
        };
        self.session
            .take_notices()
            .iter()
            .try_for_each(|notice| client.notice(notice))
    }

    fn savepoint(&mut self) -> Result<()> {
        let assignments = self
            .session
            .inner
            .as_ref()
            .map(|inner| inner.assignments.clone());
        let index = self.session.add_mark(self.caller.host, String::new())?;
        self.savepoints
            .push((index, assignments.unwrap_or_default()));
        Ok(())
    }

    fn release(&mut self) -> Result<()> {
        self.savepoints.pop().map_or(Ok(()), |(index, _)| {
            self.session.release_mark(self.caller.host, index)
        })
    }

    fn roll_back(&mut self, error: Error) -> Result<Error> {
        let (session, host) = (&mut *self.session, self.caller.host);
        let error = session.report(error, host);
        let Some((index, assignments)) = self.savepoints.pop() else {
            return Err(error);
        };
        session.state.assignments.lock().clear();
        if let Some(inner) = &mut session.inner {
            inner.assignments = assignments;
        }
        match session
            .rollback_to_mark(host, index)
            .and_then(|()| session.release_mark(host, index))
        {
            Ok(()) => Ok(error),
            Err(_) => Err(error),
        }
    }

    fn end_transaction(&mut self, commits: bool, chains: bool) -> Result<()> {
        if !self.caller.may_commit {
            let hint = "only a procedure or a DO block that was called outside a transaction block can end its transaction";
            return Err(
                Error::new(INVALID_TERMINATION, "invalid transaction termination").with_hint(hint),
            );
        }
        if !self.savepoints.is_empty() {
            let verb = if commits { "commit" } else { "roll back" };
            return fail(
                INVALID_TERMINATION,
                format!("cannot {verb} while a subtransaction is active"),
            );
        }
        let (session, host) = (&mut *self.session, self.caller.host);
        let (pinned, modes) = (session.take_pinned(host)?, session.settings.modes);
        if commits {
            session.commit(host)?;
        } else {
            // The routine still has a handle of the transaction, which would keep its locks.
            session.begun().inspect(|txn| txn.rollback(Via(host)));
            session.rollback();
        }
        session.portals.put_back(pinned);
        session.begin_implicit()?;
        if chains {
            Arc::make_mut(&mut session.settings).modes = modes;
        }
        self.end_statement()
    }

    fn open(
        &mut self,
        name: Option<String>,
        query: Embedded<'_>,
        usage: CursorUse,
    ) -> Result<String> {
        let name = name.unwrap_or_else(|| self.session.portals.unused_name());
        let options = CursorOptions {
            scrolls: usage.scrolls,
            ..CursorOptions::default()
        };
        self.with_request(query, Reading::Declared, |this, query| {
            this.session
                .declare(name.clone(), query, options, query.text)
        })?;
        if usage.is_pinned {
            self.session.portals.pin(&name);
        }
        self.end_statement().map(|()| name)
    }

    fn fetch(&mut self, cursor: &str, direction: Direction, wanted: Wanted) -> Result<Answer> {
        let (is_move, host) = (wanted == Wanted::Count, self.caller.host);
        let outcome =
            self.hiding_writes(|this| this.session.fetch(cursor, direction, is_move, host))?;
        let answer = self.answer(outcome, wanted)?;
        self.end_statement().map(|()| answer)
    }

    fn for_mysql(&mut self) -> Result<&mut dyn MySqlBackend> {
        Ok(self)
    }

    fn close(&mut self, cursor: &str) -> Result<()> {
        self.session
            .named(
                Request::new("", &[], self.caller.host),
                Named::Close(Some(cursor.to_owned())),
            )
            .map(drop)
    }
}
