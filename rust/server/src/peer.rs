//! A client as a running statement sees it: where its answers go, and why the statement should stop.

use std::cell::{Cell, RefCell, RefMut};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_datum::{Error, Result, SqlState};
use aurora_memory::Overhead;
use aurora_session::{Actor, Awaited, Waiting};
use aurora_sql::{Activity, Host, Signal};

use crate::incoming::Incoming;
use crate::socket::{Socket, terminated};

/// How often a running statement looks whether its client is still there, and a COPY that waits whether it is canceled.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// The outgoing bytes are sent when there are this many.
const SEND_BYTES: usize = 32 << 10;
/// What an idle connection keeps of their buffer.
const IDLE_BYTES: usize = 4 << 10;
/// What a connection's thread takes unseen by the allocator: its stack, and the free parts of its own heap pages.
const THREAD_BYTES: usize = 128 << 10;
/// The same once it has run a long statement. The thread keeps the pages that it has touched.
const BUSY_THREAD_BYTES: usize = 384 << 10;

/// `O` writes the messages of a protocol into a buffer.
pub(crate) struct Peer<O> {
    pub activity: Arc<Activity>,
    pub socket: RefCell<Socket>,
    pub incoming: RefCell<Incoming>,
    outgoing: RefCell<O>,
    pub max_message_bytes: usize,
    thread: Cell<Overhead>,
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
            thread: Cell::new(Overhead::new(THREAD_BYTES)),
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
        let is_full = self.out().as_mut().len() >= SEND_BYTES;
        if is_full { self.flush() } else { Ok(()) }
    }

    /// Sends the end of an answer, and frees the memory of large messages.
    pub fn end_answer(&self) -> Result<()> {
        self.activity.resume();
        self.flush()?;
        self.out().as_mut().shrink_to(IDLE_BYTES);
        self.incoming.borrow_mut().shrink();
        Ok(())
    }
}

impl<O> Peer<O> {
    /// Reads the next request. Returns `None` if the client is silent for longer than `limit`.
    pub fn await_request<T>(
        &self,
        limit: Option<Duration>,
        read: impl FnOnce() -> Result<T>,
    ) -> Result<Option<T>> {
        if !self.incoming.borrow().is_empty() {
            return read().map(Some);
        }
        self.socket.borrow_mut().set_timeout(limit);
        let request = read();
        let mut socket = self.socket.borrow_mut();
        if request.is_err() && socket.is_overdue() {
            return Ok(None);
        }
        socket.set_timeout(None);
        // A request to cancel that came while no statement ran is not meant for the next one.
        self.activity.resume();
        request.map(Some)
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
        ];
        self.is_out_of_step.get() || states.contains(&error.state())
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

    fn is_interrupted(&self) -> bool {
        if self.checked.get().elapsed() >= CHECK_INTERVAL {
            self.checked.set(Instant::now());
            self.thread.set(Overhead::new(BUSY_THREAD_BYTES));
            self.has_hung_up.set(self.socket.borrow().has_hung_up());
        }
        self.activity.signal().is_some() || self.has_hung_up.get()
    }

    /// Starts the clock of a statement. A short one is not stopped by a client that leaves without waiting for it.
    pub fn begin_statement(&self, text: &str) -> Instant {
        self.activity.begin(text);
        self.checked.set(Instant::now());
        self.checked.get()
    }
}

impl<O> Host for Peer<O> {
    fn block(
        &self,
        call: &mut (dyn FnMut(&dyn Fn() -> bool) -> Result<(), aurora_runtime::Error> + Send + '_),
    ) -> aurora_session::Result<()> {
        Ok(call(&|| self.is_interrupted())?)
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
