//! The commands of a client that has logged in. The whole answer to one leaves in a single write, unless it is large.

use aurora_datum::{Error, Result, SqlMode, SqlState, decode_text};
use aurora_sql::{
    Charset, ClientFiles, Collation, FieldType, MySqlField, Outcome, OutputColumn, Session, Signal,
    Summary, TransactionStatus, decode_mysql, first_mysql_statement,
};
use mysql_common::constants::{CapabilityFlags as Can, StatusFlags};
use mysql_common::io::{BufMutExt, ParseBuf};
use rustc_hash::FxHashMap;

use super::answers::{Described, described, put_column};
use super::exact::exact_row;
use super::login::{Login, log_in};
use super::packets::{Outgoing, Peer};
use super::replica;
use super::rows::{NULL, RowFormat};
use super::statement::{Cursor, Statement, malformed};
use super::status::statistics;
use super::upload::Upload;
use crate::binlog::dump;
use crate::compression::Codec;
use crate::conversation::{Dialogue, log_if_slow, survivable, timed, within_login_timeout};
use crate::incoming::{MESSAGE_COPIES, violation};
use crate::peer::Arrival;
use crate::shared::Place;
use crate::workers::Pause;

const QUIT: u8 = 1;
const INIT_DB: u8 = 2;
const QUERY: u8 = 3;
const FIELD_LIST: u8 = 4;
const STATISTICS: u8 = 9;
const PROCESS_KILL: u8 = 12;
const PING: u8 = 14;
const CHANGE_USER: u8 = 17;
const REGISTER_REPLICA: u8 = 21;
const STMT_PREPARE: u8 = 22;
const STMT_EXECUTE: u8 = 23;
const STMT_SEND_LONG_DATA: u8 = 24;
const STMT_CLOSE: u8 = 25;
const STMT_RESET: u8 = 26;
const SET_OPTION: u8 = 27;
const STMT_FETCH: u8 = 28;
const RESET_CONNECTION: u8 = 31;

/// A parameter takes the type of its value, so it is described as text.
const PARAMETER: MySqlField = MySqlField {
    collation: Collation::DEFAULT,
    ty: FieldType::VarString,
    length: 0,
    decimals: 0,
    is_unsigned: false,
    is_zero_filled: false,
    fixed_scale: None,
    is_text: true,
    is_not_null: false,
};

/// What a connection keeps between its turns.
pub(crate) struct State {
    login: Login,
    session: Session,
    prepared: Prepared,
    held: Option<HeldAnswer>,
}

/// The result of a statement whose commit is not durable yet.
struct HeldAnswer {
    outcome: Outcome,
    is_binary: bool,
}

#[derive(Default)]
struct Prepared {
    statements: FxHashMap<u32, Statement>,
    last_id: u32,
    /// The bytes of the parameters that have come in parts, in all statements.
    long_bytes: usize,
}

impl State {
    fn on<'a>(&'a mut self, place: &'a Place, peer: &'a Peer) -> Connection<'a> {
        Connection {
            login: &mut self.login,
            session: &mut self.session,
            prepared: &mut self.prepared,
            held: &mut self.held,
            peer,
            place,
        }
    }
}

impl Dialogue for State {
    type Out = Outgoing;

    fn log_in(place: &mut Place, peer: &Peer) -> Result<Option<State>> {
        Ok(log_in(place, peer)?.map(|(login, session)| State {
            login,
            session,
            prepared: Prepared::default(),
            held: None,
        }))
    }

    fn welcome(&mut self, place: &Place, peer: &Peer) -> Result<()> {
        let connection = self.on(place, peer);
        connection.ok();
        let codecs = [
            (Can::CLIENT_COMPRESS, Codec::Zlib, "zlib"),
            (Can::CLIENT_ZSTD_COMPRESSION_ALGORITHM, Codec::Zstd, "zstd"),
        ];
        if let Some((_, codec, name)) = codecs.into_iter().find(|of| connection.client_can(of.0)) {
            peer.flush()?;
            peer.socket.borrow_mut().start_compression(codec);
            peer.activity.usage.compression.get_or_init(|| name);
        }
        connection.end_answer()
    }

    fn converse(&mut self, place: &Place, peer: &Peer) -> Result<Option<Pause>> {
        self.on(place, peer).run()
    }

    fn finish_commit(&mut self, place: &Place, peer: &Peer) -> Result<()> {
        let _statement = aurora_memory::Statement::begin();
        let Some(mut held) = self.held.take() else {
            unreachable!("a statement that leaves a commit has an outcome");
        };
        let committed = self.session.finish_commit(&mut held.outcome, peer);
        log_if_slow(place, peer);
        let mut connection = self.on(place, peer);
        let answered =
            committed.and_then(|()| connection.answer(held.outcome, held.is_binary, false));
        if let Err(error) = answered {
            connection.fail(error, None)?;
        }
        connection.end_answer()
    }

    fn session(&self) -> &Session {
        &self.session
    }

    fn close(self, peer: &Peer) {
        self.session.close(peer);
    }

    fn report(out: &mut Outgoing, error: &Error) {
        out.error(error);
    }
}

/// The name of a command that can be refused, and that has no statement.
fn command_name(request: &[u8]) -> Option<&'static str> {
    match *request.first()? {
        INIT_DB => Some("COM_INIT_DB"),
        FIELD_LIST => Some("COM_FIELD_LIST"),
        PROCESS_KILL => Some("COM_PROCESS_KILL"),
        REGISTER_REPLICA | dump::BY_OFFSET | dump::BY_GTID => Some("COM_BINLOG_DUMP"),
        _ => None,
    }
}

/// The status variable that counts a command. A statement is counted by its text.
fn counter_of(command: u8) -> Option<&'static str> {
    Some(match command {
        INIT_DB => "Com_change_db",
        FIELD_LIST => "Com_show_fields",
        STATISTICS => "Com_show_status",
        PROCESS_KILL => "Com_kill",
        PING => "Com_admin_commands",
        SET_OPTION => "Com_set_option",
        STMT_PREPARE => "Com_stmt_prepare",
        STMT_EXECUTE => "Com_stmt_execute",
        STMT_SEND_LONG_DATA => "Com_stmt_send_long_data",
        STMT_CLOSE => "Com_stmt_close",
        STMT_RESET => "Com_stmt_reset",
        STMT_FETCH => "Com_stmt_fetch",
        _ => return None,
    })
}

/// A connection during a turn.
struct Connection<'a> {
    login: &'a mut Login,
    session: &'a mut Session,
    prepared: &'a mut Prepared,
    held: &'a mut Option<HeldAnswer>,
    peer: &'a Peer,
    place: &'a Place,
}

impl Connection<'_> {
    fn run(&mut self) -> Result<Option<Pause>> {
        let peer = self.peer;
        loop {
            let _statement = self.session.begin_request();
            let read = || peer.message(peer.max_message_bytes);
            let request = match peer.await_request(self.session.idle_timeout(), false, read)? {
                Arrival::Request(request) => request,
                Arrival::Pause(pause) => return Ok(Some(pause)),
                Arrival::Overdue => {
                    let message = "The client was disconnected by the server because of inactivity; see wait_timeout";
                    return Err(Error::new(SqlState::CONNECTION_FAILURE, message).mysql(4031));
                }
            };
            match &*request {
                [QUIT, ..] => return Ok(None),
                // A failure of these leaves no session, so it ends the connection.
                [CHANGE_USER, rest @ ..] => {
                    let change = || self.login.change_user(self.place, peer, ParseBuf(rest));
                    let Place {
                        server, backend, ..
                    } = self.place;
                    let session = within_login_timeout(server, backend, peer, change)?;
                    self.begin_again(session);
                }
                [RESET_CONNECTION, ..] => {
                    let mut session = self.login.open(self.place, peer, "")?;
                    // The database may be gone, or closed to the user. Then none is selected.
                    let _ = session.use_database(self.session.database_name(), peer);
                    self.begin_again(session);
                }
                _ => {
                    if let Err(error) = self.handle(&request) {
                        self.fail(error, command_name(&request))?;
                    }
                }
            }
            if self.session.is_committing() {
                return Ok(Some(Pause::Committing));
            }
            drop(request);
            self.end_answer()?;
        }
    }

    /// Reports an error, or returns it if it ends the connection.
    fn fail(&mut self, error: Error, command: Option<&str>) -> Result<()> {
        self.session.audit_refusal(&error, command);
        let error = survivable(self.place, self.peer, error)?;
        let error = self.session.fail_mysql(error, self.peer);
        self.peer.out().error(&error);
        Ok(())
    }

    fn end_answer(&self) -> Result<()> {
        self.session.await_mysql_client();
        (self.peer.activity.usage.open_statements).set(self.prepared.statements.len() as u64);
        self.peer.limit_stalls(self.session);
        self.peer.out().sequence = 0;
        self.peer.end_answer()
    }

    fn begin_again(&mut self, session: Session) {
        (self.prepared.statements, self.prepared.long_bytes) = (FxHashMap::default(), 0);
        std::mem::replace(self.session, session).close(self.peer);
        self.ok();
    }

    fn handle(&mut self, request: &[u8]) -> Result<()> {
        let (&command, rest) = request.split_first().ok_or_else(malformed)?;
        let mut body = ParseBuf(rest);
        if let Some(name) = counter_of(command) {
            self.peer.activity.usage.count_request(name);
        }
        if matches!(command, QUERY | STMT_EXECUTE | STMT_PREPARE) {
            aurora_memory::reserve(MESSAGE_COPIES * rest.len())?;
        }
        match command {
            QUERY => return self.query(&self.text(rest)?),
            STMT_EXECUTE => return self.execute(body),
            STMT_PREPARE => return self.prepare(&self.text(rest)?),
            FIELD_LIST => return self.list_fields(body),
            REGISTER_REPLICA | dump::BY_OFFSET | dump::BY_GTID => {
                return self.replicate(command, rest);
            }
            // These two get no answer, even if they fail.
            STMT_SEND_LONG_DATA | STMT_CLOSE => {
                self.change_statement(command, body);
                return Ok(());
            }
            STATISTICS => {
                let text = statistics(&self.place.server);
                self.peer
                    .out()
                    .packet(|out| out.extend_from_slice(text.as_bytes()));
                return Ok(());
            }
            SET_OPTION => {
                let option = body
                    .checked_eat_u16_le()
                    .filter(|option| *option < 2)
                    .ok_or_else(malformed)?;
                self.login
                    .capabilities
                    .set(Can::CLIENT_MULTI_STATEMENTS, option == 0);
                self.end(0, self.status());
                return Ok(());
            }
            STMT_FETCH => return self.fetch(body),
            STMT_RESET => self.take_statement(&mut body)?.reset(),
            INIT_DB => self.session.use_database(decode_text(rest)?, self.peer)?,
            PROCESS_KILL => {
                let id = body.checked_eat_u32_le().ok_or_else(malformed)?;
                self.session.kill(id.into(), Signal::Terminate)?;
            }
            PING => {}
            _ => return Err(violation(format!("Unknown command {command}")).mysql(1047)),
        }
        self.ok();
        Ok(())
    }

    fn replicate(&mut self, command: u8, body: &[u8]) -> Result<()> {
        self.session.require_privilege(&["REPLICATION SLAVE"])?;
        if command == REGISTER_REPLICA {
            replica::register(body, self.session)?;
            self.ok();
            return Ok(());
        }
        let (binlog, request) = (
            &self.place.backend.binlog,
            dump::Request::read(command, body)?,
        );
        replica::dump(binlog, request, self.session, self.peer)?;
        self.peer.out().end(0, self.status(), false);
        Ok(())
    }

    fn text<'r>(&self, bytes: &'r [u8]) -> Result<std::borrow::Cow<'r, str>> {
        // A literal gets its bytes back where it is used as a binary string.
        if self.session.client_charset() == Charset::Latin1
            && let Some(text) = Charset::Latin1.decode(bytes)
        {
            return Ok(text);
        }
        decode_mysql(bytes, self.session.sql_mode())
    }

    fn status(&self) -> StatusFlags {
        let mut status = StatusFlags::empty();
        // Drivers choose by this flag how they escape strings.
        status.set(
            StatusFlags::SERVER_STATUS_NO_BACKSLASH_ESCAPES,
            self.session.sql_mode().has(SqlMode::NO_BACKSLASH_ESCAPES),
        );
        status.set(
            StatusFlags::SERVER_STATUS_AUTOCOMMIT,
            self.session.autocommit,
        );
        status.set(
            StatusFlags::SERVER_STATUS_IN_TRANS,
            self.session.status() != TransactionStatus::Idle,
        );
        status
    }

    fn ok(&self) {
        self.peer.out().ok(Summary::default(), self.status());
    }

    fn client_can(&self, capability: Can) -> bool {
        self.login.capabilities.contains(capability)
    }

    fn end(&self, warnings: u64, status: StatusFlags) {
        let is_as_ok = self.client_can(Can::CLIENT_DEPRECATE_EOF);
        self.peer.out().end(warnings, status, is_as_ok);
    }

    /// Each statement runs as if it had come alone. The first error ends the script.
    fn query(&mut self, text: &str) -> Result<()> {
        if text.trim_ascii().is_empty() {
            return Err(Error::new(SqlState::SYNTAX_ERROR, "Query was empty").mysql(1065));
        }
        let is_script = self.client_can(Can::CLIENT_MULTI_STATEMENTS) && text.contains(';');
        let first =
            first_mysql_statement(if is_script { text } else { "" }, self.session.sql_mode());
        let (place, peer, mut next) = (self.place, self.peer, first.or(Some((text, ""))));
        while let Some((statement, rest)) = next {
            peer.activity.usage.count_statement(statement);
            timed(place, peer, statement, || {
                let outcome = self.start(statement, rest.is_empty())?;
                // The statement may have changed the mode, which decides where a string ends.
                next = first_mysql_statement(rest, self.session.sql_mode());
                self.answer(outcome, false, next.is_some())
            })?;
            peer.flush_if_full()?;
        }
        Ok(())
    }

    /// The last statement of a request may leave its commit to [`State::finish_commit`].
    fn start(&mut self, statement: &str, is_last: bool) -> Result<Outcome> {
        let upload = Upload::new(self.peer);
        let files = self
            .client_can(Can::CLIENT_LOCAL_FILES)
            .then_some(&upload as &dyn ClientFiles);
        let peer = self.peer;
        let start = |session: &mut Session| session.start(statement, files, peer);
        let outcome = self.session.deferring_commit(is_last, start);
        upload.finish()?;
        self.send_call_results(false)?;
        outcome
    }

    /// Sends the results of a procedure. Its OK packet or its error follows them.
    fn send_call_results(&mut self, is_binary: bool) -> Result<()> {
        // Every statement comes here before it sends a row, and it may have begun a transaction.
        self.peer.limit_stalls(self.session);
        for mut result in self.session.take_call_results() {
            if result.is_outputs && !self.client_can(Can::CLIENT_PS_MULTI_RESULTS) {
                continue;
            }
            if !self.client_can(Can::CLIENT_MULTI_RESULTS)
                && !self.client_can(Can::CLIENT_MULTI_STATEMENTS)
            {
                let message =
                    "the procedure returns a result set; connect with CLIENT_MULTI_RESULTS";
                return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message).mysql(1312));
            }
            let mut status = self.status() | StatusFlags::SERVER_MORE_RESULTS_EXISTS;
            status.set(StatusFlags::SERVER_PS_OUT_PARAMS, result.is_outputs);
            self.begin_result(
                &result.columns,
                (!self.client_can(Can::CLIENT_DEPRECATE_EOF)).then_some(status),
            );
            let format = self.row_format(&result.columns, is_binary);
            for index in 0..result.rows.len() {
                let row = result.rows.row(index)?;
                self.peer
                    .out()
                    .try_packet(|out| format.put(out, row, &result.context))?;
                self.peer.flush_if_full()?;
            }
            self.end(0, status);
        }
        Ok(())
    }

    /// Sends the rows as they come, and the end of the statement.
    fn answer(&mut self, mut outcome: Outcome, is_binary: bool, has_more: bool) -> Result<()> {
        if self.session.is_committing() {
            *self.held = Some(HeldAnswer { outcome, is_binary });
            return Ok(());
        }
        let peer = self.peer;
        if let Some(columns) = outcome.columns() {
            self.begin_result(columns, None);
            let format = self.row_format(columns, is_binary);
            let copied = (self.session.wants_exact_copy() && !is_binary).then(|| columns.to_vec());
            for index in 0.. {
                if index == outcome.fetched() {
                    outcome.advance(peer)?;
                }
                let Some(row) = outcome.row(index)? else {
                    break;
                };
                let exact = copied.as_ref().map(|columns| exact_row(columns, row));
                let exact = exact.transpose()?;
                let row = exact.as_deref().unwrap_or(row);
                peer.out()
                    .try_packet(|out| format.put(out, row, outcome.context()))?;
                peer.flush_result(|| outcome.can_be_stopped())?;
            }
        }
        let (summary, mut status) = (self.session.finish(&outcome), self.status());
        status.set(StatusFlags::SERVER_MORE_RESULTS_EXISTS, has_more);
        match outcome.columns() {
            Some(_) => self.end(summary.warnings, status),
            None => peer.out().ok(summary, status),
        }
        Ok(())
    }

    fn row_format(&self, columns: &[OutputColumn], is_binary: bool) -> RowFormat {
        RowFormat {
            fields: columns.iter().map(OutputColumn::mysql_field).collect(),
            is_binary,
            charset: self.session.results_charset(),
            keeps_scales: self.session.wants_own_scales(),
        }
    }

    fn begin_result(&self, columns: &[OutputColumn], status: Option<StatusFlags>) {
        self.peer
            .out()
            .packet(|out| out.put_lenenc_int(columns.len() as u64));
        self.describe(columns.iter().map(described), status);
    }

    /// Without a `status` to report, the list has an end only for a client that needs one.
    fn describe<'c>(
        &self,
        columns: impl ExactSizeIterator<Item = Described<'c>>,
        status: Option<StatusFlags>,
    ) {
        let needs_end = columns.len() > 0 && !self.client_can(Can::CLIENT_DEPRECATE_EOF);
        let charset = self.session.results_charset();
        for column in columns {
            self.peer
                .out()
                .packet(|out| put_column(out, column, charset));
        }
        if let Some(status) = status.or_else(|| needs_end.then(|| self.status())) {
            self.end(0, status);
        }
    }

    /// The shell completes names from this.
    fn list_fields(&mut self, mut request: ParseBuf<'_>) -> Result<()> {
        let table = decode_text(request.eat_null_str())?.replace('`', "``");
        if !matches!(request.eat_null_str(), [] | [b'%']) {
            return Err(Error::unsupported("a pattern in COM_FIELD_LIST"));
        }
        let outcome = self.start(&format!("SELECT * FROM `{table}` LIMIT 0"), false)?;
        for column in outcome.columns().unwrap_or_default() {
            self.peer.out().packet(|out| {
                put_column(out, described(column), self.session.results_charset());
                // In place of the column's default.
                out.push(NULL);
            });
        }
        self.end(0, self.status());
        Ok(())
    }

    fn prepare(&mut self, text: &str) -> Result<()> {
        let id = loop {
            self.prepared.last_id = self.prepared.last_id.wrapping_add(1);
            if self.prepared.last_id != 0
                && !self
                    .prepared
                    .statements
                    .contains_key(&self.prepared.last_id)
            {
                break self.prepared.last_id;
            }
        };
        self.peer.begin_statement(text);
        let prepared = self
            .session
            .prepare_mysql(&id.to_string(), text, self.peer)?;
        let (columns, parameters) = (
            prepared.columns.as_deref().unwrap_or_default(),
            prepared.parameters.len(),
        );
        self.peer
            .out()
            .prepared(id, columns.len() as u16, parameters as u16);
        self.describe(
            std::iter::repeat_n(("?", None, PARAMETER), parameters),
            None,
        );
        self.describe(columns.iter().map(described), None);
        self.prepared
            .statements
            .insert(id, Statement::new(prepared));
        Ok(())
    }

    /// The statement that a request names. The caller uses up the parts of its parameters.
    fn take_statement(&mut self, request: &mut ParseBuf<'_>) -> Result<&mut Statement> {
        let id = request.checked_eat_u32_le().ok_or_else(malformed)?;
        let unknown = || {
            Error::new(
                SqlState("26000"),
                format!("Unknown prepared statement handler ({id})"),
            )
        };
        let statement = self.prepared.statements.get_mut(&id).ok_or_else(unknown)?;
        self.prepared.long_bytes -= statement.long_bytes();
        Ok(statement)
    }

    fn change_statement(&mut self, command: u8, mut request: ParseBuf<'_>) {
        let id = request.checked_eat_u32_le().unwrap_or(0);
        let Some(statement) = self.prepared.statements.get_mut(&id) else {
            return;
        };
        if command == STMT_SEND_LONG_DATA {
            self.prepared.long_bytes += statement.append(
                request,
                self.peer.max_message_bytes - self.prepared.long_bytes,
            );
        } else {
            self.prepared.long_bytes -= statement.long_bytes();
            self.prepared.statements.remove(&id);
            self.session.close_statement(&id.to_string());
        }
    }

    fn execute(&mut self, mut request: ParseBuf<'_>) -> Result<()> {
        const READ_ONLY_CURSOR: u8 = 1;
        let (place, peer, charset) = (self.place, self.peer, self.session.client_charset());
        let id = ParseBuf(request.0).checked_eat_u32_le().unwrap_or(0);
        let statement = self.take_statement(&mut request)?;
        statement.cursor = None;
        let wants_cursor = request
            .0
            .first()
            .is_some_and(|flags| flags & READ_ONLY_CURSOR != 0);
        let (parameters, prepared) = (
            statement.parameters(request, charset)?,
            statement.prepared.clone(),
        );
        peer.activity.usage.count_statement(&prepared.text);
        timed(place, peer, &prepared.text, || {
            let start =
                |session: &mut Session| session.start_prepared(&prepared, &parameters, peer);
            let outcome = self.session.deferring_commit(!wants_cursor, start);
            self.send_call_results(true)?;
            let mut outcome = outcome?;
            // Many small cursors would exceed the budget. So rows get none while memory is short, as the protocol allows.
            let has_room = || outcome.fetched() == 0 || !aurora_memory::is_short();
            if !(wants_cursor && outcome.columns().is_some() && has_room()) {
                return self.answer(outcome, true, false);
            }
            let rows = self.session.store_rows(&mut outcome, peer)?;
            let columns = outcome.columns().unwrap_or_default();
            self.session.finish(&outcome);
            self.begin_result(
                columns,
                Some(self.status() | StatusFlags::SERVER_STATUS_CURSOR_EXISTS),
            );
            let format = self.row_format(columns, true);
            if let Some(statement) = self.prepared.statements.get_mut(&id) {
                statement.cursor = Some(Box::new(Cursor {
                    rows,
                    context: outcome.context().clone(),
                    format,
                    sent: 0,
                }));
            }
            Ok(())
        })
    }

    /// Sends the next rows of a cursor. It closes when it has fewer than the client asks for.
    fn fetch(&mut self, mut request: ParseBuf<'_>) -> Result<()> {
        let (peer, status) = (self.peer, self.status());
        let statement = self.take_statement(&mut request)?;
        let cursor = statement.cursor.take();
        statement.reset();
        let mut cursor =
            cursor.ok_or_else(|| violation("The statement has no open cursor").mysql(1421))?;
        for _ in 0..request.checked_eat_u32_le().ok_or_else(malformed)? {
            if cursor.sent == cursor.rows.len() {
                self.end(0, status | StatusFlags::SERVER_STATUS_LAST_ROW_SENT);
                return Ok(());
            }
            let row = cursor.rows.row(cursor.sent)?;
            peer.out()
                .try_packet(|out| cursor.format.put(out, row, &cursor.context))?;
            peer.flush_if_full()?;
            cursor.sent += 1;
        }
        statement.cursor = Some(cursor);
        self.end(0, status | StatusFlags::SERVER_STATUS_CURSOR_EXISTS);
        Ok(())
    }
}
