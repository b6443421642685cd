//! A client as a running statement sees it: where rows go, where COPY reads, and why the statement should stop.

use std::cell::{Cell, RefCell, RefMut};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_datum::{Context, Datum, Error, Result, SqlState};
use aurora_sql::{Activity, Client, Host, OutputColumn, Signal};
use bytes::BytesMut;

use crate::incoming::{Incoming, violation};
use crate::outgoing::{Bare, Outgoing};
use crate::socket::{Socket, terminated};

/// How often a running statement looks whether its client is still there, and a COPY that waits whether it is canceled.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) struct Peer {
    pub activity: Arc<Activity>,
    pub socket: RefCell<Socket>,
    pub incoming: RefCell<Incoming>,
    outgoing: RefCell<Outgoing>,
    max_message_bytes: usize,
    checked: Cell<Instant>,
    has_hung_up: Cell<bool>,
    /// Set when the start of the next message is unknown.
    is_out_of_step: Cell<bool>,
}

impl Peer {
    pub fn new(socket: Socket, activity: Arc<Activity>, max_message_bytes: usize) -> Peer {
        Peer {
            activity,
            socket: RefCell::new(socket),
            incoming: RefCell::default(),
            outgoing: RefCell::default(),
            max_message_bytes,
            checked: Cell::new(Instant::now()),
            has_hung_up: Cell::new(false),
            is_out_of_step: Cell::new(false),
        }
    }

    #[inline]
    pub fn out(&self) -> RefMut<'_, Outgoing> {
        self.outgoing.borrow_mut()
    }

    pub fn flush(&self) -> Result<()> {
        self.out().send(&mut self.socket.borrow_mut())
    }

    /// Waits for a client that reads slowly, so that the buffer stays small. It ignores a request to cancel, because the
    /// statement may have committed.
    #[inline]
    pub fn flush_if_full(&self) -> Result<()> {
        let is_full = self.out().is_full();
        if is_full { self.flush() } else { Ok(()) }
    }

    pub fn frame(&self) -> Result<BytesMut> {
        self.frame_within(self.max_message_bytes)
    }

    pub fn frame_within(&self, bytes_max: usize) -> Result<BytesMut> {
        let frame = self
            .incoming
            .borrow_mut()
            .frame(&mut self.socket.borrow_mut(), bytes_max);
        frame.inspect_err(|_| self.is_out_of_step.set(true))
    }

    /// The type of the next message.
    pub fn peek(&self) -> Result<u8> {
        self.incoming
            .borrow_mut()
            .peek(&mut self.socket.borrow_mut())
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

impl Host for Peer {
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

impl Client for Peer {
    fn columns(&self, columns: &[OutputColumn]) {
        self.out().columns(Some(columns), &[]);
    }

    fn row(
        &self,
        row: &[Datum],
        columns: &[OutputColumn],
        binary: &[bool],
        context: &Context,
    ) -> Result<()> {
        self.out().row(row, columns, binary, context)?;
        self.flush_if_full()
    }

    fn begin_copy_in(&self, columns: usize, is_binary: bool) -> Result<()> {
        self.out().begin_copy(true, columns, is_binary);
        self.flush()
    }

    fn receive(&self, check: &dyn Fn() -> Result<()>) -> Result<Option<Vec<u8>>> {
        loop {
            check()?;
            if self.incoming.borrow().is_empty()
                && !self.socket.borrow().is_readable(CHECK_INTERVAL)
            {
                continue;
            }
            let frame = self.frame()?;
            match (frame[0], &frame[5..]) {
                (b'd', data) => return Ok(Some(data.to_vec())),
                (b'c', _) => return Ok(None),
                (b'f', reason) => {
                    let message = format!(
                        "the client has given up: {}",
                        String::from_utf8_lossy(reason)
                    );
                    return Err(Error::new(SqlState::QUERY_CANCELED, message));
                }
                // A client sends these after an Execute before it knows that the statement is a COPY.
                (b'H' | b'S', _) => {}
                (kind, _) => {
                    self.is_out_of_step.set(true);
                    return Err(violation(format!(
                        "unexpected message of type {:?} in the data",
                        char::from(kind)
                    )));
                }
            }
        }
    }

    fn begin_copy_out(&self, columns: usize, is_binary: bool) {
        self.out().begin_copy(false, columns, is_binary);
    }

    fn send(&self, record: &[u8]) -> Result<()> {
        self.out().copy_data(record)?;
        self.flush_if_full()
    }

    fn end_copy_out(&self) {
        self.out().bare(Bare::CopyDone);
    }
}
