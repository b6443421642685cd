//! Portals: statements with their parameters, whose rows are read in parts. A cursor of SQL is a portal too.

use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_session::Host;
use aurora_sql_execute::Running;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{CursorOptions, Direction, Named};
use aurora_sql_system::client::{Client, ListedCursor, ListedStatement};
use rustc_hash::FxHashMap;

use super::connection::Session;
use super::cursor::Cursor;
use super::outcome::Outcome;
use super::request::{Parameter, Reading, Request};
use super::statements::PreparedStatement;

const PORTALS_MAX: usize = 1000;
/// No portal is added while the others have more than this in their parameters.
const PARAMETER_BYTES_MAX: usize = 64 << 20;

/// A statement that is ready to run, or is running.
pub struct Portal {
    /// The statement.
    pub statement: Arc<PreparedStatement>,
    /// For each column, whether the client wants its binary form. It may be empty if none is.
    pub binary: Vec<bool>,
    parameters: Vec<Parameter>,
    parameter_bytes: usize,
    /// The memory that its statement had when it gave its first rows.
    cursor_bytes: usize,
    /// `None` until it starts.
    cursor: Option<Box<Cursor>>,
    /// Whether it outlives the commit of its transaction.
    is_held: bool,
    /// Whether a loop of a routine reads it.
    is_pinned: bool,
    /// `pg_cursors` lists a declared cursor for as long as this lives.
    _listed: Option<Arc<ListedCursor>>,
    number: u64,
}

/// The result of a statement whose commit is not durable yet.
pub(super) enum HeldAnswer {
    Query(Outcome),
    /// With the most rows to send.
    Portal(Started, Option<usize>),
}

/// A portal that is being read. Meanwhile it is not among those of its session.
pub(super) struct Started {
    name: String,
    portal: Portal,
    cursor: Box<Cursor>,
}

/// The portals of a session. The protocol's unnamed one has the empty name.
#[derive(Default)]
pub(super) struct Portals {
    by_name: FxHashMap<String, Portal>,
    /// The rows that the running loops over queries have yet to read, each with the number of a portal.
    loops: Vec<(u64, Cursor)>,
    /// The number of the next one.
    pub next: u64,
    /// The number of cursors that routines have opened without a name.
    unnamed: u64,
}

impl Portals {
    /// Closes those from a number on, whose transaction or savepoint is rolled back.
    pub fn close_from(&mut self, first: u64) {
        self.by_name.retain(|_, portal| portal.number < first);
        self.loops.retain(|(number, _)| *number < first);
    }

    #[inline]
    pub fn end_transaction(&mut self) {
        self.by_name.retain(|_, portal| portal.is_held);
        self.loops.clear();
    }

    /// The results of those that have started.
    fn outcomes(&mut self) -> impl Iterator<Item = &mut Outcome> {
        let loops = self.loops.iter_mut();
        self.by_name
            .values_mut()
            .filter_map(|portal| Some(&mut portal.cursor.as_mut()?.outcome))
            .chain(loops.map(|(_, cursor)| &mut cursor.outcome))
    }

    /// Takes the number for a loop over a query. In PostgreSQL, each such loop also uses up the name of a cursor.
    pub fn number_loop(&mut self) -> u64 {
        self.unnamed += 1;
        self.next += 1;
        self.next - 1
    }

    pub fn put_loop(&mut self, number: u64, cursor: Cursor) {
        self.loops.push((number, cursor));
    }

    pub fn take_loop(&mut self, number: u64) -> Option<Cursor> {
        let at = self.loops.iter().rposition(|(own, _)| *own == number)?;
        Some(self.loops.remove(at).1)
    }

    /// A name for a cursor that a routine opens without one.
    pub fn unused_name(&mut self) -> String {
        loop {
            self.unnamed += 1;
            let name = format!("<unnamed portal {}>", self.unnamed);
            if !self.by_name.contains_key(&name) {
                return name;
            }
        }
    }

    pub fn pin(&mut self, name: &str) {
        if let Some(portal) = self.by_name.get_mut(name) {
            portal.is_pinned = true;
        }
    }

    /// Removes the chosen ones.
    fn take(
        &mut self,
        is_chosen: impl Fn(&Portal) -> bool,
        loops: impl Fn(&Cursor) -> bool,
    ) -> Portals {
        Portals {
            by_name: (self.by_name.extract_if(|_, portal| is_chosen(portal))).collect(),
            loops: (self.loops.extract_if(.., |(_, cursor)| loops(cursor))).collect(),
            ..Portals::default()
        }
    }

    pub fn put_back(&mut self, taken: Portals) {
        self.by_name.extend(taken.by_name);
        self.loops.extend(taken.loops);
    }

    fn make_room(&mut self, name: &str) -> Result<u64> {
        if name.is_empty() {
            self.by_name.remove(name);
        } else if self.by_name.contains_key(name) {
            return fail(
                SqlState("42P03"),
                format!("cursor \"{name}\" already exists"),
            );
        } else if self.by_name.len() >= PORTALS_MAX {
            return fail(
                SqlState::PROGRAM_LIMIT_EXCEEDED,
                format!("the session has {PORTALS_MAX} open cursors; close some"),
            );
        }
        if self
            .by_name
            .values()
            .map(|portal| portal.parameter_bytes)
            .sum::<usize>()
            > PARAMETER_BYTES_MAX
        {
            return fail(
                SqlState::PROGRAM_LIMIT_EXCEEDED,
                "the parameters of the session's open portals exceed 64 MiB; close some",
            );
        }
        // The unnamed one replaces itself, and may be the COMMIT or the CLOSE that frees the others.
        if !name.is_empty() && aurora_memory::is_short() {
            let sizes = self
                .by_name
                .values()
                .map(|portal| portal.parameter_bytes + portal.cursor_bytes);
            aurora_memory::check_holder(sizes.sum(), &|| false)?;
        }
        self.next += 1;
        Ok(self.next - 1)
    }
}

fn bytes_of(parameters: &[Parameter]) -> usize {
    let values = parameters
        .iter()
        .map(|parameter| parameter.value.heap_bytes());
    size_of_val(parameters) + values.sum::<usize>()
}

fn unknown(name: &str) -> Error {
    Error::new(
        SqlState("34000"),
        format!("cursor or portal \"{name}\" does not exist"),
    )
}

impl Session {
    /// Starts the statement of [`Session::query`].
    fn start_query(&mut self, text: &str, host: &dyn Host, client: &dyn Client) -> Result<Outcome> {
        let lifted = self.with_shared_plan(text, host);
        let (shape, parameters) = lifted
            .as_ref()
            .map_or((text, &[][..]), |(shape, parameters)| (shape, parameters));
        let request = Request {
            client: Some(client),
            reading: Reading::AtOnce,
            ..Request::new(shape, parameters, host)
        };
        let outcome = self.measured([text, shape], |session| session.run_uncounted(request));
        // A position would be one in the text with parameters.
        outcome.map_err(|error| {
            if lifted.is_some() {
                error.without_position()
            } else {
                error
            }
        })
    }

    /// Runs a statement, sends its rows as text, and returns its command tag.
    pub fn query(&mut self, text: &str, host: &dyn Host, client: &dyn Client) -> Result<String> {
        self.within_transaction_timeout(host, |session, host| {
            // Both attempts at a plan count towards one timeout.
            let timed = session.timed(Request::new(text, &[], host));
            let outcome = timed.watch(|| session.start_query(text, host, client))?;
            match session.is_committing() {
                true => Ok(session.hold(HeldAnswer::Query(outcome))),
                false => session.send_result(outcome, host, client),
            }
        })
    }

    /// Keeps an answer for [`Session::answer_after_commit`], and returns an empty tag in its place.
    fn hold(&mut self, answer: HeldAnswer) -> String {
        self.committing.answer = Some(Box::new(answer));
        String::new()
    }

    /// Waits for the commit that [`Session::query`] or [`Session::execute`] has left, and then answers as they do.
    pub fn answer_after_commit(
        &mut self,
        host: &dyn Host,
        client: &dyn Client,
    ) -> Result<Option<String>> {
        match self.committing.answer.take().map(|answer| *answer) {
            Some(HeldAnswer::Query(mut outcome)) => {
                self.finish_commit(&mut outcome, host)?;
                let tag = self.send_result(outcome, host, client)?;
                self.end_implicit(host).map(|()| Some(tag))
            }
            Some(HeldAnswer::Portal(mut started, limit)) => {
                self.finish_commit(&mut started.cursor.outcome, host)?;
                self.send_part(started, limit, host, client)
            }
            None => unreachable!("the caller has found a commit"),
        }
    }

    fn send_result(
        &mut self,
        outcome: Outcome,
        host: &dyn Host,
        client: &dyn Client,
    ) -> Result<String> {
        let mut cursor = Cursor::new(outcome);
        let mut binary = Vec::new();
        if let Some(columns) = cursor.outcome.columns() {
            if cursor.outcome.is_binary {
                binary.resize(columns.len(), true);
            }
            client.columns(columns, &binary);
        }
        send_rows(&mut cursor, usize::MAX, &binary, host, client)?;
        self.apply_assignments(host)?;
        Ok(cursor.outcome.tag())
    }

    /// Makes a portal. Each parameter comes with whether its form is binary.
    pub fn bind<'v>(
        &mut self,
        name: &str,
        statement: Arc<PreparedStatement>,
        values: impl ExactSizeIterator<Item = (Option<&'v [u8]>, bool)>,
        binary: Vec<bool>,
    ) -> Result<()> {
        statement.check_count(values.len(), SqlState::PROTOCOL_VIOLATION)?;
        let (number, context) = (self.portals.make_room(name)?, self.context()?);
        let read = |(index, (bytes, is_binary))| statement.read(index, bytes, is_binary, &context);
        let parameters = values
            .take(statement.used)
            .enumerate()
            .map(read)
            .collect::<Result<Vec<_>>>()?;
        let portal = Portal {
            parameter_bytes: bytes_of(&parameters),
            cursor_bytes: 0,
            statement,
            binary,
            parameters,
            cursor: None,
            is_held: false,
            is_pinned: false,
            _listed: None,
            number,
        };
        self.portals.by_name.insert(name.to_owned(), portal);
        Ok(())
    }

    /// The portal with this name.
    pub fn portal(&self, name: &str) -> Result<&Portal> {
        self.portals.by_name.get(name).ok_or_else(|| unknown(name))
    }

    /// Removes a portal. Returns false if there is none with this name.
    pub fn close_portal(&mut self, name: &str) -> bool {
        self.portals.by_name.remove(name).is_some()
    }

    /// Sends up to `limit` rows of a portal. Returns its command tag, or `None` if more rows may follow.
    pub fn execute(
        &mut self,
        name: &str,
        limit: Option<usize>,
        host: &dyn Host,
        client: &dyn Client,
    ) -> Result<Option<String>> {
        let portal = self.portal(name)?;
        if portal.cursor.is_some() {
            self.check_not_failed()?;
            if portal.statement.columns.is_none() {
                return fail(
                    SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                    format!("portal \"{name}\" has run already; bind it again"),
                );
            }
        }
        let reading = if limit.is_some() {
            Reading::InParts
        } else {
            Reading::AtOnce
        };
        self.within_transaction_timeout(host, |session, host| {
            let request = Request {
                client: Some(client),
                reading,
                ..Request::new("", &[], host)
            };
            let started = session.start_portal(name, request)?;
            match session.is_committing() {
                true => Ok(Some(session.hold(HeldAnswer::Portal(started, limit)))),
                false => session.send_part(started, limit, host, client),
            }
        })
    }

    #[inline]
    fn send_part(
        &mut self,
        started: Started,
        limit: Option<usize>,
        host: &dyn Host,
        client: &dyn Client,
    ) -> Result<Option<String>> {
        let tag = self.read_portal(started, |cursor, binary| {
            let sent = send_rows(cursor, limit.unwrap_or(usize::MAX), binary, host, client)?;
            let tag = cursor.outcome.tag();
            let is_query = cursor.outcome.columns().is_some() && tag.starts_with("SELECT");
            Ok((Some(sent) != limit).then(|| {
                if is_query && cursor.outcome.row_count() != Some(sent as u64) {
                    format!("SELECT {sent}")
                } else {
                    tag
                }
            }))
        });
        let tag = tag.map_err(|error| self.report(error, host))?;
        self.apply_assignments(host).map(|()| tag)
    }

    /// Takes a portal out of the session, and starts it if need be.
    #[inline]
    fn start_portal(&mut self, name: &str, request: Request<'_>) -> Result<Started> {
        let (name, mut portal) = self
            .portals
            .by_name
            .remove_entry(name)
            .ok_or_else(|| unknown(name))?;
        let cursor = match portal.cursor.take() {
            Some(cursor) => cursor,
            None => {
                let (statement, parameters) =
                    (&portal.statement, std::mem::take(&mut portal.parameters));
                let request = Request {
                    text: &statement.text,
                    parameters: &parameters,
                    described: statement.columns.as_deref(),
                    ..request
                };
                let outcome = self.run(request)?;
                request.check_columns(outcome.columns())?;
                portal.cursor_bytes = aurora_memory::held();
                Box::new(Cursor::new(outcome))
            }
        };
        Ok(Started {
            name,
            portal,
            cursor,
        })
    }

    /// Reads from a portal, and puts it back. A portal that fails is closed.
    #[inline]
    fn read_portal<T>(
        &mut self,
        Started {
            name,
            mut portal,
            mut cursor,
        }: Started,
        read: impl FnOnce(&mut Cursor, &[bool]) -> Result<T>,
    ) -> Result<T> {
        let result = self.read_cursor(&mut cursor, |cursor| read(cursor, &portal.binary))?;
        cursor.publish_position();
        portal.cursor = Some(cursor);
        self.portals.by_name.entry(name).or_insert(portal);
        Ok(result)
    }

    /// Reads from a cursor that is not among the session's. Its routines may use the others.
    #[inline]
    pub(super) fn read_cursor<T>(
        &mut self,
        cursor: &mut Cursor,
        read: impl FnOnce(&mut Cursor) -> Result<T>,
    ) -> Result<T> {
        cursor.outcome.resume(&self.settings);
        self.lending_if(cursor.outcome.calls_routines(), |_| read(cursor))
    }

    /// Does work on the results of portals that are not among the session's.
    fn read_taken(
        &mut self,
        taken: &mut Portals,
        work: impl Fn(&mut Outcome) -> Result<()>,
    ) -> Result<()> {
        taken.outcomes().try_for_each(|outcome| {
            outcome.resume(&self.settings);
            self.lending_if(outcome.calls_routines(), |_| work(outcome))
        })
    }

    /// Closes the portals that end with the transaction, and makes the others independent of it.
    #[inline]
    pub(super) fn hold_cursors(&mut self, host: &dyn Host) -> Result<()> {
        self.portals.end_transaction();
        if self.portals.by_name.is_empty() {
            return Ok(());
        }
        let mut held = self.portals.take(|_| true, |_| false);
        let result = self.read_taken(&mut held, |outcome| outcome.hold(host));
        self.portals.put_back(held);
        result
    }

    /// Removes what loops read, and makes it independent of the transaction that a routine is about to end.
    pub(super) fn take_pinned(&mut self, host: &dyn Host) -> Result<Portals> {
        let mut pinned = self.portals.take(|portal| portal.is_pinned, |_| true);
        self.read_taken(&mut pinned, |outcome| outcome.hold(host))?;
        Ok(pinned)
    }

    /// Prepares the cursors for a schema change. Most compute their remaining rows. Those whose effects must wait for a
    /// fetch keep their tables from being altered, for as long as the result lives.
    pub(super) fn protect_cursors(&mut self, host: &dyn Host) -> Result<Vec<Running>> {
        let is_plain = |cursor: &Cursor| cursor.outcome.needs_block && !cursor.outcome.is_on_demand;
        let has_plain = |portal: &Portal| portal.cursor.as_deref().is_some_and(is_plain);
        let mut plain = self.portals.take(has_plain, is_plain);
        let result = self.read_taken(&mut plain, |outcome| outcome.read_ahead(host));
        self.portals.put_back(plain);
        let outcomes = self.portals.outcomes();
        result.map(|()| outcomes.filter_map(|of| of.using_tables()).collect())
    }

    /// Runs a statement about a cursor or a prepared statement.
    pub(super) fn named(&mut self, request: Request<'_>, statement: Named) -> Result<Outcome> {
        let tag = match statement {
            Named::Declare {
                name,
                query,
                options,
            } => {
                self.declare(
                    name,
                    Request {
                        text: &query,
                        reading: Reading::Declared,
                        ..request
                    },
                    options,
                    request.text,
                )?;
                "DECLARE CURSOR"
            }
            Named::Fetch {
                name,
                direction,
                is_move,
            } => return self.fetch(&name, direction, is_move, request.host),
            Named::Close(Some(name)) => self
                .close_portal(&name)
                .then_some("CLOSE CURSOR")
                .ok_or_else(|| unknown(&name))?,
            Named::Close(None) => {
                self.portals.by_name.clear();
                "CLOSE CURSOR ALL"
            }
            Named::Prepare { name, types, text } => {
                let types = self.written_types(&types, request.host)?;
                self.add_statement(&name, text, types, request.host)?;
                self.list_statement(&name, Some(request.text))?;
                "PREPARE"
            }
            Named::Execute {
                explain,
                name,
                arguments,
            } => {
                return self.execute_statement(request, &name, arguments.as_deref(), explain);
            }
            Named::Deallocate(name) => self.deallocate(name.as_deref())?,
        };
        Ok(Outcome::command(tag))
    }

    pub(super) fn declare(
        &mut self,
        name: String,
        query: Request<'_>,
        options: CursorOptions,
        command: &str,
    ) -> Result<()> {
        let is_held = options.is_held;
        if !is_held && !self.is_in_block() {
            return fail(
                SqlState::NO_ACTIVE_SQL_TRANSACTION,
                "DECLARE CURSOR needs a transaction block; run BEGIN first, or add WITH HOLD",
            );
        }
        let number = self.portals.make_room(&name)?;
        let described = self.describe(query)?;
        if query.embedding.is_some() && described.columns.is_none() {
            return fail(
                SqlState("42P11"),
                "a cursor needs a statement that returns rows",
            );
        }
        if described.is_change && query.embedding.is_none() {
            return fail(
                SqlState::SYNTAX_ERROR,
                "a cursor needs a query, not a data change",
            );
        }
        let mut outcome = self.dispatch(query)?;
        if !self.is_in_block() {
            outcome.hold(query.host)?;
        }
        let statement = Arc::new(PreparedStatement {
            text: query.text.to_owned(),
            columns: outcome.columns().map(<[_]>::to_vec),
            ..described
        });
        let listed = self.state.list_cursor(ListedCursor {
            name: name.clone(),
            text: aurora_datum::truncated(command, ListedStatement::BYTES_MAX).to_owned(),
            options,
            created_us: self.database.now_us()?,
        });
        let cursor = Cursor::declared(outcome, options, query.host)?;
        if let (Some(session), Some(current)) = (&self.settings.session, &cursor.current) {
            let mut cursors = session.cursors.lock();
            cursors.retain(|_, known| known.strong_count() > 0);
            cursors.insert(name.clone(), Arc::downgrade(current));
        }
        let portal = Portal {
            statement,
            binary: Vec::new(),
            parameters: Vec::new(),
            parameter_bytes: bytes_of(query.parameters),
            cursor_bytes: aurora_memory::held(),
            cursor: Some(Box::new(cursor)),
            is_held,
            is_pinned: false,
            _listed: Some(listed),
            number,
        };
        self.portals.by_name.insert(name, portal);
        Ok(())
    }

    pub(super) fn fetch(
        &mut self,
        name: &str,
        direction: Direction,
        is_move: bool,
        host: &dyn Host,
    ) -> Result<Outcome> {
        let Some(columns) = self.portal(name)?.statement.columns.clone() else {
            return fail(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                format!("portal \"{name}\" returns no rows"),
            );
        };
        let request = Request {
            reading: Reading::InParts,
            ..Request::new("", &[], host)
        };
        // The rows are written in the present zone and styles, which may have changed since DECLARE.
        let context = self.context()?;
        // A portal may itself be a FETCH.
        aurora_sql_syntax::recurse(|| {
            let started = self.start_portal(name, request)?;
            self.read_portal(started, |cursor, _| {
                let mut values: Vec<Datum> = Vec::new();
                let count = cursor.fetch(direction, (!is_move).then_some(&mut values), host)?;
                let mut outcome = match is_move {
                    true => Outcome::command(format!("MOVE {count}")),
                    false => Outcome::rows(
                        format!("FETCH {count}").into(),
                        columns,
                        (values, count),
                        context,
                    ),
                };
                outcome.is_binary = cursor.options.is_binary;
                Ok(outcome)
            })
        })
    }
}

/// Returns the number of rows that it has sent.
fn send_rows(
    cursor: &mut Cursor,
    limit: usize,
    binary: &[bool],
    host: &dyn Host,
    client: &dyn Client,
) -> Result<usize> {
    let mut sent = 0;
    while sent < limit && cursor.advance(host)? {
        let (columns, row) = (
            cursor.outcome.columns().unwrap_or_default(),
            cursor.row()?.unwrap_or_default(),
        );
        client.row(row, columns, binary, cursor.outcome.context())?;
        client.flush_rows(&|| cursor.outcome.can_be_stopped())?;
        sent += 1;
    }
    Ok(sent)
}
