//! The life of a connection in either protocol: its login, its statements, and its end.

use std::net::TcpStream;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_datum::{Error, Result, SqlState};
use aurora_session::WaitSlot;
use aurora_sql::Session;

use crate::audit::record_login;
use crate::peer::Peer;
use crate::shared::{Backend, Level, Place, Shared, count};
use crate::socket::Socket;
use crate::workers::{Duty, Pause, Task};

/// How long a client has to take the last message.
const FAREWELL: Duration = Duration::from_secs(1);
/// How often an idle connection with a large transaction looks whether others wait for its memory.
const YIELD_INTERVAL: Duration = Duration::from_millis(250);

/// What a protocol knows of a client that has logged in.
pub(crate) trait Dialogue: Send + Sized {
    /// It writes the protocol's messages into a buffer.
    type Out: Default + AsMut<Vec<u8>> + Send;

    /// Returns `None` for a client that wants no session.
    fn log_in(place: &mut Place, peer: &Peer<Self::Out>) -> Result<Option<Self>>;

    /// Tells the client that it may send requests.
    fn welcome(&mut self, place: &Place, peer: &Peer<Self::Out>) -> Result<()>;

    /// Answers requests until it has to pause. Returns `None` if the client leaves.
    fn converse(&mut self, place: &Place, peer: &Peer<Self::Out>) -> Result<Option<Pause>>;

    /// Answers the request for which it has returned [`Pause::Committing`].
    fn finish_commit(&mut self, place: &Place, peer: &Peer<Self::Out>) -> Result<()>;

    /// The session in which its statements run.
    fn session(&self) -> &Session;

    /// Ends the session, and rolls its transaction back.
    fn close(self, peer: &Peer<Self::Out>);

    /// Writes the error that ends the connection.
    fn report(out: &mut Self::Out, error: &Error);
}

/// A connection. Its place is freed last, because a server that stops waits for that.
pub(crate) struct Conversation<D: Dialogue> {
    /// `None` before the login.
    dialogue: Option<D>,
    peer: Peer<D::Out>,
    place: Place,
}

impl<D: Dialogue> Conversation<D> {
    pub fn new(stream: Arc<TcpStream>, place: Place) -> Conversation<D> {
        let activity = place.activity.clone();
        let socket = Socket::new(stream, activity.clone());
        Conversation {
            dialogue: None,
            peer: Peer::new(socket, activity, place.server.config.max_message_bytes),
            place,
        }
    }

    fn proceed(&mut self, duty: Duty, has_input: bool) -> Result<Option<Pause>> {
        let (peer, place) = (&self.peer, &mut self.place);
        let Some(dialogue) = &mut self.dialogue else {
            let (server, backend) = (place.server.clone(), place.backend.clone());
            let logged_in =
                within_login_timeout(&server, &backend, peer, || D::log_in(place, peer));
            self.dialogue = logged_in.inspect_err(|_| count(&server.counters.refused))?;
            let Some(dialogue) = &mut self.dialogue else {
                return Ok(None);
            };
            dialogue.welcome(place, peer)?;
            return dialogue.converse(place, peer);
        };
        if duty == Duty::Commits {
            dialogue.finish_commit(place, peer)?;
            // Further requests must not keep the next commits waiting.
            if peer.may_have_input() {
                return Ok(Some(Pause::Ready));
            }
        } else {
            peer.begin_turn(has_input)?;
        }
        Ok(match dialogue.converse(place, peer)? {
            Some(Pause::Idle(deadline)) if dialogue.session().yield_memory() => {
                let next = Instant::now() + YIELD_INTERVAL;
                Some(Pause::Idle(Some(deadline.map_or(next, |at| at.min(next)))))
            }
            pause => pause,
        })
    }

    #[cold]
    fn end_with(&self, error: &Error) {
        let level = match error.state() {
            SqlState::CONNECTION_FAILURE | SqlState::ADMIN_SHUTDOWN => Level::Debug,
            SqlState::INTERNAL_ERROR => Level::Error,
            _ => Level::Warning,
        };
        self.place.log(level, error);
        self.peer.socket.borrow_mut().set_timeout(Some(FAREWELL));
        D::report(&mut self.peer.out(), error);
        let _ = self.peer.flush();
    }
}

impl<D: Dialogue> Task for Conversation<D> {
    fn waits(&self) -> Arc<WaitSlot> {
        self.peer.activity.waits.clone()
    }

    fn advance(&mut self, duty: Duty, has_input: bool) -> Option<Pause> {
        self.peer.activity.waits.attach();
        let proceeded = catch_unwind(AssertUnwindSafe(|| {
            let proceeded = self.proceed(duty, has_input);
            if !matches!(proceeded, Ok(Some(_)))
                && let Some(dialogue) = self.dialogue.take()
            {
                dialogue.session().count_end(proceeded.as_ref().err());
                dialogue.close(&self.peer);
                if proceeded.is_err() {
                    count(&self.place.server.counters.aborted);
                }
            }
            proceeded
        }));
        let error = match proceeded {
            Ok(Ok(pause)) => return pause,
            Ok(Err(error)) => error,
            Err(_) => {
                self.dialogue = None;
                // The buffer may end within a message.
                self.peer.out().as_mut().clear();
                Error::new(
                    SqlState::INTERNAL_ERROR,
                    "the server has a fault and ends this connection; please report it",
                )
            }
        };
        self.end_with(&error);
        None
    }
}

pub(crate) fn within_login_timeout<O, T>(
    server: &Shared,
    backend: &Arc<Backend>,
    peer: &Peer<O>,
    log_in: impl FnOnce() -> Result<T>,
) -> Result<T> {
    peer.socket
        .borrow_mut()
        .set_timeout(Some(server.config.login_timeout));
    let session = log_in().map_err(|error| match peer.socket.borrow().is_overdue() {
        true => Error::new(SqlState::QUERY_CANCELED, "the login took too long").mysql(1159),
        false => error,
    });
    server.note_login(backend);
    record_login(backend, peer, session.as_ref().err());
    session.inspect(|_| peer.socket.borrow_mut().set_timeout(None))
}

/// Runs a statement, and logs it if it was slow.
pub(crate) fn timed<O, T>(
    place: &Place,
    peer: &Peer<O>,
    text: &str,
    run: impl FnOnce() -> Result<T>,
) -> Result<T> {
    if let Some(error) = peer.interruption()
        && !peer.activity.has_stale_cancel()
    {
        return Err(error);
    }
    peer.begin_statement(text);
    let result = run();
    count(&place.server.counters.statements);
    log_if_slow(place, peer);
    result
}

/// Logs the running statement once, if it has taken too long so far.
#[inline]
pub(crate) fn log_if_slow<O>(place: &Place, peer: &Peer<O>) {
    if let Some((limit, began)) = place.server.config.slow_query.zip(peer.began.get())
        && began.elapsed() >= limit
    {
        peer.began.set(None);
        count(&place.server.counters.slow_statements);
        let ms = began.elapsed().as_secs_f64() * 1000.0;
        place.log(
            Level::Warning,
            format_args!("slow statement ({ms:.1} ms): {}", peer.activity.query()),
        );
    }
}

/// The error that the client is told of. It fails if the error ends the connection.
pub(crate) fn survivable<O>(place: &Place, peer: &Peer<O>, error: Error) -> Result<Error> {
    count(&place.server.counters.errors);
    let interruption = peer
        .interruption()
        .filter(|_| error.state() == SqlState::QUERY_CANCELED);
    let error = interruption.unwrap_or(error);
    peer.activity.resume();
    if peer.is_fatal(&error) {
        return Err(error);
    }
    if matches!(&error.state().0[..2], "XX" | "58") {
        place.log(Level::Error, &error);
    }
    Ok(error)
}
