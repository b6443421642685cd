//! The simple and the extended query protocol.
//!
//! The statements of one Query message, and those between two Sync messages, form one transaction unless they begin
//! or end their own. A statement that is alone runs as it does in process, where it may be retried.

use aurora_datum::{Context, Datum, Error, Result, SqlState, Type};
use aurora_sql::{OutputColumn, Session, TransactionStatus};
use bytes::BytesMut;
use pgwire::messages::PgWireFrontendMessage as Request;
use pgwire::messages::extendedquery::{Bind, Execute};

use super::incoming::{decode, query_text, transcoded};
use super::login::log_in;
use super::outgoing::{Bare, Outgoing};
use super::peer::Peer;
use crate::conversation::{self, Dialogue};
use crate::incoming::{MESSAGE_COPIES, is_shortage, violation};
use crate::logical::Command;
use crate::peer::Arrival;
use crate::shared::Place;
use crate::workers::Pause;

/// What a connection keeps between its turns.
pub(crate) struct State {
    session: Session,
    progress: Progress,
}

#[derive(Default)]
struct Progress {
    /// Set after an error in the extended protocol.
    skips_to_sync: bool,
    /// Whether the client has the answer to all that it has sent.
    is_ready: bool,
    /// Whether the last message ends a request.
    is_last: bool,
    /// The characters before the running statement in its Query message.
    offset: usize,
    /// Whether a Query message may have a command of logical replication.
    replicates: bool,
}

impl State {
    fn on<'a>(&'a mut self, place: &'a Place, peer: &'a Peer) -> Connection<'a> {
        Connection {
            session: &mut self.session,
            progress: &mut self.progress,
            peer,
            place,
        }
    }
}

impl Dialogue for State {
    type Out = Outgoing;

    fn log_in(place: &mut Place, peer: &Peer) -> Result<Option<State>> {
        Ok(log_in(place, peer)?.map(|(session, replicates)| State {
            session,
            progress: Progress {
                replicates,
                ..Progress::default()
            },
        }))
    }

    fn welcome(&mut self, place: &Place, peer: &Peer) -> Result<()> {
        self.on(place, peer).ready()
    }

    fn converse(&mut self, place: &Place, peer: &Peer) -> Result<Option<Pause>> {
        self.on(place, peer).run()
    }

    fn finish_commit(&mut self, place: &Place, peer: &Peer) -> Result<()> {
        let _statement = aurora_memory::Statement::begin();
        let tag = self.session.answer_after_commit(peer, peer);
        conversation::log_if_slow(place, peer);
        let mut connection = self.on(place, peer);
        connection.send_notices();
        let answered = tag.map(|tag| connection.complete(tag.as_deref()));
        connection.conclude(answered)?;
        if !connection.progress.is_last {
            // `execute` has seen that this is a Sync.
            connection.dispatch(b'S', peer.frame())?;
        }
        Ok(())
    }

    fn session(&self) -> &Session {
        &self.session
    }

    fn close(self, peer: &Peer) {
        self.session.close(peer);
    }

    fn report(out: &mut Outgoing, error: &Error) {
        out.error("FATAL", error, 0);
    }
}

/// A connection during a turn.
struct Connection<'a> {
    session: &'a mut Session,
    progress: &'a mut Progress,
    peer: &'a Peer,
    place: &'a Place,
}

impl Connection<'_> {
    fn run(&mut self) -> Result<Option<Pause>> {
        while !self.session.is_committing() {
            let _statement = self.session.begin_request();
            match self.next_frame()? {
                Arrival::Request((b'X', _)) => return Ok(None),
                Arrival::Request((kind, frame)) => self.dispatch(kind, frame)?,
                Arrival::Pause(pause) => return Ok(Some(pause)),
                Arrival::Overdue => return Err(self.timeout()),
            }
        }
        Ok(Some(Pause::Committing))
    }

    fn dispatch(&mut self, kind: u8, frame: Result<BytesMut>) -> Result<()> {
        match kind {
            // The rest of a COPY that has failed.
            b'd' | b'c' | b'f' => return Ok(()),
            b'S' => self.progress.skips_to_sync = false,
            b'Q' | b'P' | b'B' | b'D' | b'E' | b'C' | b'H' | b'F'
                if self.progress.skips_to_sync =>
            {
                return Ok(());
            }
            b'Q' | b'P' | b'B' | b'D' | b'E' | b'C' | b'H' | b'F' => {}
            _ => {
                return Err(violation(format!(
                    "unknown message type {:?}",
                    char::from(kind)
                )));
            }
        }
        self.progress.is_ready = false;
        self.progress.is_last = matches!(kind, b'Q' | b'S' | b'F');
        let handled = frame.and_then(|frame| self.handle(frame));
        match self.session.is_committing() {
            true => handled,
            false => self.conclude(handled),
        }
    }

    /// Ends the answer to a message.
    fn conclude(&mut self, handled: Result<()>) -> Result<()> {
        if let Err(error) = handled {
            self.fail(error)?;
            self.progress.skips_to_sync = !self.progress.is_last;
        }
        match self.progress.is_last {
            true => self.ready(),
            false => Ok(()),
        }
    }

    /// The type of the next message, and the message unless it does not fit in memory.
    fn next_frame(&self) -> Result<Arrival<(u8, Result<BytesMut>)>> {
        let read = || match (
            self.relay_while_idle().and_then(|()| self.peer.peek())?,
            self.peer.frame(),
        ) {
            (_, Err(error)) if !is_shortage(&error) => Err(error),
            read => Ok(read),
        };
        let listens = self.session.notification_descriptor().is_some();
        (self.peer).await_request(self.session.idle_timeout(), listens, read)
    }

    fn timeout(&self) -> Error {
        if let Err(error) = self.session.check_transaction_timeout() {
            return error;
        }
        let (state, limit) = match self.session.status() {
            TransactionStatus::Idle => ("57P05", "idle-session"),
            _ => ("25P03", "idle-in-transaction"),
        };
        Error::new(
            SqlState(state),
            format!("terminating connection due to {limit} timeout"),
        )
    }

    /// Sends notifications as they arrive, until the client sends something.
    fn relay_while_idle(&self) -> Result<()> {
        while let Some(arrivals) = self.session.notification_descriptor()
            && self.progress.is_ready
            && self.peer.incoming.borrow().is_empty()
            && self.peer.socket.borrow().wait_for_other(arrivals)
        {
            self.send_notifications()?;
            self.peer.flush()?;
        }
        Ok(())
    }

    fn send_notifications(&self) -> Result<()> {
        self.session
            .take_notifications()?
            .iter()
            .try_for_each(|notification| {
                self.peer.out().notification(notification);
                self.peer.flush_if_full()
            })
    }

    fn handle(&mut self, frame: BytesMut) -> Result<()> {
        match frame[0] {
            b'F' => return Err(Error::unsupported("the protocol's function call")),
            b'S' => return self.sync(),
            _ => aurora_memory::reserve(MESSAGE_COPIES * frame.len())?,
        }
        let frame = transcoded(frame, self.session.encoding())?;
        if frame[0] == b'Q' {
            return self.query(query_text(&frame)?);
        }
        match decode(frame)? {
            Request::Parse(parse) => {
                self.peer.begin_statement(&parse.query);
                self.session.prepare(
                    name_of(&parse.name),
                    parse.query,
                    &parse.type_oids,
                    self.peer,
                )?;
                self.peer.out().bare(Bare::ParseComplete);
            }
            Request::Bind(bind) => self.bind(&bind)?,
            Request::Describe(describe) if is_statement(describe.target_type)? => {
                let statement = self.session.statement(name_of(&describe.name))?;
                self.peer
                    .out()
                    .parameters(&statement.described_parameters());
                self.peer.out().columns(statement.columns.as_deref(), &[]);
            }
            Request::Describe(describe) => {
                let portal = self.session.portal(name_of(&describe.name))?;
                self.peer
                    .out()
                    .columns(portal.statement.columns.as_deref(), &portal.binary);
            }
            Request::Execute(execute) => self.execute(&execute)?,
            Request::Close(close) => {
                match is_statement(close.target_type)? {
                    true => self.session.close_statement(name_of(&close.name)),
                    false => self.session.close_portal(name_of(&close.name)),
                };
                self.peer.out().bare(Bare::CloseComplete);
            }
            Request::Flush(_) => self.peer.flush()?,
            _ => unreachable!("the caller has checked the type"),
        }
        self.peer.flush_if_full()
    }

    fn sync(&mut self) -> Result<()> {
        // Deferred triggers run in the commit.
        let ended = self.session.end_implicit(self.peer);
        self.send_notices();
        ended
    }

    fn replication_command(&mut self, command: &Command, text: &str) -> Result<()> {
        self.peer.begin_statement(text);
        if let Some(answer) = command.run(self.session, self.peer, self.peer)? {
            let column = |(name, ty, _): &(&str, Type, Datum)| OutputColumn {
                ty: *ty,
                ..OutputColumn::text(name)
            };
            let columns = Vec::from_iter(answer.iter().map(column));
            let row = Vec::from_iter(answer.into_iter().map(|(.., value)| value));
            self.peer.out().columns(Some(&columns), &[]);
            self.peer
                .out()
                .row(&row, &columns, &[], &Context::default())?;
        }
        self.complete(Some(command.tag()));
        Ok(())
    }

    fn query(&mut self, text: &str) -> Result<()> {
        if self.progress.replicates
            && let Some(command) = Command::parse(text)?
        {
            return self.replication_command(&command, text);
        }
        self.session.close_statement("");
        self.session.close_portal("");
        let mut statements = aurora_sql::statements(text).peekable();
        if statements.peek().is_none() {
            self.session.end_implicit(self.peer)?;
            self.peer.out().bare(Bare::EmptyQuery);
        }
        let has_several = statements.clone().nth(1).is_some();
        // Nothing runs if any of the statements has a syntax error.
        for statement in statements.clone().take_while(|_| has_several) {
            self.peer.interruption().map_or(Ok(()), Err)?;
            aurora_sql::check_syntax(statement)
                .inspect_err(|_| self.progress.offset = offset_of(statement, text))?;
        }
        while let Some(statement) = statements.next() {
            let is_last = statements.peek().is_none();
            if has_several {
                self.session.begin_implicit()?;
            }
            let tag = self.timed(statement, |session, peer| {
                let tag = session.deferring_commit(!has_several, |session| {
                    session.query(statement, peer, peer)
                })?;
                // A client must not see the last statement succeed before its commit has.
                if is_last && !session.is_committing() {
                    session.end_implicit(peer)?;
                }
                Ok(tag)
            });
            let tag = tag.inspect_err(|_| self.progress.offset = offset_of(statement, text))?;
            self.complete(Some(&tag));
            self.peer.flush_if_full()?;
        }
        Ok(())
    }

    fn bind(&mut self, bind: &Bind) -> Result<()> {
        let statement = self
            .session
            .statement(name_of(&bind.statement_name))?
            .clone();
        let binary_in = formats(&bind.parameter_format_codes, bind.parameters.len())?;
        let binary_out = match &statement.columns {
            Some(columns) => formats(&bind.result_column_format_codes, columns.len())?,
            None => Vec::new(),
        };
        let values = bind.parameters.iter().enumerate();
        let values =
            values.map(|(index, value)| (value.as_deref(), binary_in.get(index) == Some(&true)));
        self.session
            .bind(name_of(&bind.portal_name), statement, values, binary_out)?;
        self.peer.out().bare(Bare::BindComplete);
        Ok(())
    }

    fn execute(&mut self, execute: &Execute) -> Result<()> {
        let name = name_of(&execute.name);
        let statement = self.session.portal(name)?.statement.clone();
        // A client expects no answer before its next message, except to a COPY.
        if self.session.status() == TransactionStatus::Idle
            && !statement.runs_alone
            && (statement.is_copy
                || statement.writes_on_demand && execute.max_rows > 0
                || self.peer.peek()? != b'S')
        {
            self.session.begin_implicit()?;
        }
        let limit = usize::try_from(execute.max_rows)
            .ok()
            .filter(|limit| *limit > 0);
        let is_last = self.peer.incoming.borrow().has_sync();
        let tag = self.timed(&statement.text, |session, peer| {
            session.deferring_commit(is_last, |session| session.execute(name, limit, peer, peer))
        })?;
        self.complete(tag.as_deref());
        Ok(())
    }

    /// A portal with further rows has no tag. A statement that commits gets its tag only when that is durable.
    fn complete(&self, tag: Option<&str>) {
        match tag {
            _ if self.session.is_committing() => {}
            Some(tag) => self.peer.out().complete(tag),
            None => self.peer.out().bare(Bare::PortalSuspended),
        }
    }

    /// Runs a statement, sends its notices, and logs it if it was slow.
    fn timed<T>(
        &mut self,
        text: &str,
        run: impl FnOnce(&mut Session, &Peer) -> Result<T>,
    ) -> Result<T> {
        self.peer.limit_stalls(self.session);
        let result =
            conversation::timed(self.place, self.peer, text, || run(self.session, self.peer));
        self.peer.out().encoding = self.session.encoding();
        self.send_notices();
        result
    }

    fn send_notices(&self) {
        for notice in self.session.take_notices() {
            self.peer.out().notice(&notice);
        }
    }

    /// Reports an error, or returns it if it ends the connection.
    fn fail(&mut self, error: Error) -> Result<()> {
        self.session.audit_refusal(&error, None);
        self.session.fail();
        let error = conversation::survivable(self.place, self.peer, error)?;
        self.peer.out().error("ERROR", &error, self.progress.offset);
        // A client may wait for it after a Flush, which is skipped now.
        self.peer.flush()
    }

    fn ready(&mut self) -> Result<()> {
        self.progress.offset = 0;
        self.peer.limit_stalls(self.session);
        self.peer.out().encoding = self.session.encoding();
        for (name, value) in self.session.await_client()? {
            self.peer.out().setting(name, &value);
        }
        self.session.receive_notifications(self.peer);
        self.send_notifications()?;
        self.progress.is_ready = true;
        self.peer.out().ready(self.session.status());
        self.peer.end_answer()
    }
}

/// The number of characters before a part of a text.
fn offset_of(part: &str, text: &str) -> usize {
    text[..part.as_ptr().addr() - text.as_ptr().addr()]
        .chars()
        .count()
}

/// The name of a statement or portal. The unnamed one has the empty name.
fn name_of(name: &Option<String>) -> &str {
    name.as_deref().unwrap_or_default()
}

fn is_statement(target: u8) -> Result<bool> {
    match target {
        b'S' | b'P' => Ok(target == b'S'),
        _ => Err(violation(
            "the message is about neither a statement nor a portal",
        )),
    }
}

/// For each of `count` values, whether its form is binary. It is empty if there are no codes.
fn formats(codes: &[i16], count: usize) -> Result<Vec<bool>> {
    match codes {
        _ if codes.iter().any(|code| !matches!(code, 0 | 1)) => {
            Err(violation("a format code is neither 0 nor 1"))
        }
        [] | [0] => Ok(Vec::new()),
        [_] => Ok(vec![true; count]),
        _ if codes.len() == count => Ok(codes.iter().map(|code| *code == 1).collect()),
        _ => Err(violation(format!(
            "the message has {} format codes for {}",
            codes.len(),
            aurora_runtime::plural(count, "value")
        ))),
    }
}
