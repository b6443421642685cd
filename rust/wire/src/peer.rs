//! A client as a running statement sees it: where its answers go, and why the statement should stop.

use std::cell::{Cell, RefCell, RefMut};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_datum::{Error, Field, Result, SqlState};
use aurora_memory::without_large_stack;
use aurora_runtime::with_wakeups;
use aurora_session::{Actor, Awaited, Waiting};
use aurora_sql::{
    Activity, Host, Session, Signal, TRANSACTION_TIMEOUT, TransactionStatus, statement_timeout,
};

use crate::incoming::Incoming;
use crate::socket::{Socket, before_long_wait, terminated};
use crate::workers::{self, Duty, Pause};

/// How often a running statement looks whether its client is still there, and a COPY that waits whether it is canceled.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// The outgoing bytes are sent when there are this many.
const SEND_BYTES: usize = 32 << 10;
/// What an idle connection keeps of their buffer.
const IDLE_BYTES: usize = 4 << 10;
/// A statement that has run for so long lets the other connections go on.
const SHORT_STATEMENT: Duration = Duration::from_millis(1);
/// The context of an error in the connection to a subscription's source.
pub(crate) const AT_SOURCE: &str = "connection to the publisher";

/// Whether it is the connection to a source that has failed, and not that of the client.
fn is_at_source(error: &Error) -> bool {
    (error.field(Field::Context)).is_some_and(|text| text.starts_with(AT_SOURCE))
}

/// The result of a wait for a request.
pub(crate) enum Arrival<T> {
    Request(T),
    /// The connection has nothing to do now.
    Pause(Pause),
    /// The client has been silent for too long.
    Overdue,
}

/// `O` writes the messages of a protocol into a buffer.
pub(crate) struct Peer<O> {
    pub activity: Arc<Activity>,
    pub socket: RefCell<Socket>,
    pub incoming: RefCell<Incoming>,
    outgoing: RefCell<O>,
    pub max_message_bytes: usize,
    /// How long the running query may take.
    query_timeout: Cell<Option<Duration>>,
    /// When the running statement began, until it is logged as slow.
    pub began: Cell<Option<Instant>>,
    /// Set from the first wait for a request until that arrives.
    is_idle: Cell<bool>,
    /// Set while a whole answer waits for the connection's next turn.
    has_answer: Cell<bool>,
    /// False in a turn that has sent such an answer. A client could otherwise stay ready for ever, and starve others.
    may_hold_answer: Cell<bool>,
    checked: Cell<Instant>,
    has_hung_up: Cell<bool>,
    /// Set when the start of the next message is unknown.
    pub is_out_of_step: Cell<bool>,
    /// Set during a login.
    pub claimed: Cell<Option<Actor>>,
}

impl<O: Default + AsMut<Vec<u8>>> Peer<O> {
    pub fn new(socket: Socket, activity: Arc<Activity>, max_message_bytes: usize) -> Peer<O> {
        Peer {
            activity,
            socket: RefCell::new(socket),
            incoming: RefCell::default(),
            outgoing: RefCell::default(),
            max_message_bytes,
            query_timeout: Cell::new(None),
            began: Cell::new(None),
            is_idle: Cell::new(false),
            has_answer: Cell::new(false),
            may_hold_answer: Cell::new(false),
            checked: Cell::new(Instant::now()),
            has_hung_up: Cell::new(false),
            is_out_of_step: Cell::new(false),
            claimed: Cell::new(None),
        }
    }

    #[inline]
    pub fn out(&self) -> RefMut<'_, O> {
        self.outgoing.borrow_mut()
    }

    pub fn flush(&self) -> Result<()> {
        let _waiting = Waiting::on(Awaited::ClientWrite);
        let mut out = self.out();
        let sent = self.socket.borrow_mut().write(out.as_mut());
        out.as_mut().clear();
        sent
    }

    /// Waits for a client that reads slowly, so that the buffer stays small. It ignores a request to cancel, because the
    /// statement may have committed.
    #[inline]
    pub fn flush_if_full(&self) -> Result<()> {
        self.flush_result(|| false)
    }

    /// As [`Peer::flush_if_full`], for the rows of a result. If the client does not read, a statement that `can_stop`
    /// still obeys a cancel and its timeout, and yields its memory to others. The client gets the error after the rows.
    #[inline]
    pub fn flush_result(&self, can_stop: impl FnOnce() -> bool) -> Result<()> {
        if self.out().as_mut().len() < SEND_BYTES {
            return Ok(());
        }
        if !can_stop() {
            return self.flush();
        }
        let _waiting = Waiting::on(Awaited::ClientWrite);
        (self.socket.borrow_mut())
            .write_until(self.out().as_mut(), &|since| self.check_stall(since))
    }

    fn check_stall(&self, since: Instant) -> Result<()> {
        self.interruption().map_or(Ok(()), Err)?;
        let timeout = self.began.get().zip(self.query_timeout.get());
        if timeout.is_some_and(|(began, limit)| began.elapsed() >= limit) {
            return Err(statement_timeout());
        }
        if aurora_memory::note_stall(since) {
            let message = "out of memory: the client has stopped reading this result, and other statements need its \
                           memory; read the rows as they come, or raise memory_bytes (--memory-bytes)";
            return Err(Error::new(SqlState::OUT_OF_MEMORY, message));
        }
        Ok(())
    }

    /// Sends the end of an answer, now or at the start of the next turn.
    ///
    /// Sending wakes the client, which may take the worker's core. So a worker runs the requests that are ready, and
    /// then sends their answers together.
    pub fn end_answer(&self) -> Result<()> {
        self.activity.resume();
        if self.may_hold_answer.get() && workers::has_backlog() && !self.may_have_input() {
            self.has_answer.set(true);
            return Ok(());
        }
        self.send_answer()
    }

    /// Also frees the memory of large messages.
    fn send_answer(&self) -> Result<()> {
        self.flush()?;
        self.out().as_mut().shrink_to(IDLE_BYTES);
        self.incoming.borrow_mut().shrink();
        Ok(())
    }

    /// Begins a turn for requests.
    pub fn begin_turn(&self, has_input: bool) -> Result<()> {
        if has_input {
            self.socket.borrow_mut().expect_input();
        }
        self.may_hold_answer.set(!self.has_answer.get());
        match self.has_answer.take() {
            true => self.send_answer(),
            false => Ok(()),
        }
    }
}

impl<O> Peer<O> {
    /// False if all that the client has sent is handled, apart from what the workers will learn of.
    pub fn may_have_input(&self) -> bool {
        !self.incoming.borrow().is_empty() || self.socket.borrow().may_have_input()
    }

    /// Reads the next request, for which the client has `limit` time. `read` waits for it only if it `keeps_thread`.
    pub fn await_request<T>(
        &self,
        limit: Option<Duration>,
        keeps_thread: bool,
        read: impl FnOnce() -> Result<T>,
    ) -> Result<Arrival<T>> {
        if self.has_answer.get() {
            return Ok(Arrival::Pause(Pause::Ready));
        }
        if !self.incoming.borrow().is_empty() {
            return read().map(Arrival::Request);
        }
        if !self.is_idle.replace(true) {
            self.socket.borrow_mut().set_timeout(limit);
        }
        let request = match keeps_thread {
            true => read().map(Some),
            false => (self.try_fill()).and_then(|has_input| has_input.then(read).transpose()),
        };
        let mut socket = self.socket.borrow_mut();
        if !matches!(request, Ok(Some(_))) && socket.is_overdue() {
            return Ok(Arrival::Overdue);
        }
        let Some(request) = request? else {
            return Ok(Arrival::Pause(Pause::Idle(socket.deadline())));
        };
        self.is_idle.set(false);
        socket.set_timeout(None);
        // A request to cancel that came while no statement ran is not meant for the next one.
        self.activity.resume();
        Ok(Arrival::Request(request))
    }

    /// A client that stops reading within a transaction keeps its locks as an idle one does, so the same limit ends it.
    #[inline]
    pub fn limit_stalls(&self, session: &Session) {
        let is_in_block = session.status() != TransactionStatus::Idle;
        let limit = session.idle_timeout().filter(|_| is_in_block);
        self.socket.borrow_mut().set_stall_limit(limit);
        self.query_timeout.set(session.query_timeout());
    }

    fn try_fill(&self) -> Result<bool> {
        let mut socket = self.socket.borrow_mut();
        Ok(socket.may_have_input()
            && (self.incoming.borrow_mut()).try_fill(|into| socket.try_read(into))?)
    }

    /// Whether the client is on this machine.
    pub fn is_local(&self) -> bool {
        self.activity.peer.ip().to_canonical().is_loopback()
    }

    /// Whether the connection cannot go on after this error.
    pub fn is_fatal(&self, error: &Error) -> bool {
        let states = [
            SqlState::CONNECTION_FAILURE,
            SqlState::CONNECTION_DOES_NOT_EXIST,
            SqlState::ADMIN_SHUTDOWN,
            TRANSACTION_TIMEOUT,
        ];
        self.is_out_of_step.get() || (states.contains(&error.state()) && !is_at_source(error))
    }

    /// Why the running statement should stop, if it should.
    pub fn interruption(&self) -> Option<Error> {
        match self.activity.signal() {
            Some(Signal::Terminate) => Some(terminated()),
            Some(Signal::Cancel) => Some(Error::new(
                SqlState::QUERY_CANCELED,
                "canceling statement due to user request",
            )),
            None => (self.has_hung_up.get())
                .then(|| Error::new(SqlState::CONNECTION_FAILURE, "the client has disconnected")),
        }
    }

    fn look_for_hang_up(&self) -> bool {
        self.has_hung_up.set(self.socket.borrow().has_hung_up());
        self.has_hung_up.get()
    }

    fn is_interrupted(&self) -> bool {
        let elapsed = self.checked.get().elapsed();
        if elapsed >= SHORT_STATEMENT {
            leave_request_seat();
        }
        if elapsed >= CHECK_INTERVAL {
            self.checked.set(Instant::now());
            self.look_for_hang_up();
            aurora_memory::keep_admission();
        }
        self.activity.signal().is_some() || self.has_hung_up.get()
    }

    /// Starts the clock of a statement. A short one is not stopped by a client that leaves without waiting for it.
    pub fn begin_statement(&self, text: &str) {
        self.activity.begin(text);
        self.checked.set(Instant::now());
        self.began.set(Some(self.checked.get()));
    }
}

/// The seat for commits is there to wait.
fn leave_request_seat() {
    if workers::duty() == Some(Duty::Requests) {
        workers::leave_seat();
    }
}

impl<O> Host for Peer<O> {
    fn block(
        &self,
        call: &mut (dyn FnMut(&dyn Fn() -> bool) -> Result<(), aurora_runtime::Error> + Send + '_),
    ) -> aurora_session::Result<()> {
        leave_request_seat();
        let (is_needed, awaited) = (Cell::new(false), self.activity.waits.awaited());
        let is_interrupted = || {
            is_needed
                .set(is_needed.get() || awaited == Some(Awaited::Lock) && workers::must_return());
            is_needed.get() || self.is_interrupted()
        };
        let lock_wait = (awaited == Some(Awaited::Lock)).then(Instant::now);
        let waited = match awaited.is_some_and(Awaited::can_be_woken) {
            false => call(&is_interrupted),
            true => without_large_stack(|| {
                before_long_wait();
                // The wake-up for a hang-up comes once, so each poll must look for that.
                with_wakeups(|| call(&|| self.look_for_hang_up() || is_interrupted()))
            }),
        };
        if let Some(began) = lock_wait {
            self.activity.usage.count_lock_wait(began.elapsed());
        }
        waited.map_err(|error| match is_needed.get() {
            true => {
                let message =
                    "the server has no thread left to wait for a lock; raise its limit on threads";
                aurora_session::Error::Caller(Box::new(Error::new(SqlState("53000"), message)))
            }
            false => error.into(),
        })
    }

    fn check_interrupt(&self) -> aurora_session::Result<()> {
        match self.is_interrupted() {
            true => Err(aurora_runtime::Error::Interrupted.into()),
            false => Ok(()),
        }
    }

    fn lock_timeout(&self) -> Option<Duration> {
        None
    }
}
