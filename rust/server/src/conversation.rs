//! The life of a connection in either protocol: its login, its statements, and its end.

use std::net::TcpStream;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use aurora_datum::{Error, Result, SqlState};

use crate::audit::record_login;
use crate::peer::Peer;
use crate::shared::{Level, Place, Shared, count};
use crate::socket::Socket;

/// How long a client has to take the last message.
const FAREWELL: Duration = Duration::from_secs(1);

/// Serves a client until it leaves. Its transaction is then rolled back.
///
/// `log_in` returns `None` for a client that wants no session. `report` writes the error that ends the connection.
pub(crate) fn serve<O: Default + AsMut<Vec<u8>>, S>(
    stream: Arc<TcpStream>,
    mut place: Place,
    log_in: impl FnOnce(&mut Place, &Peer<O>) -> Result<Option<S>>,
    converse: impl FnOnce(S, &Place, &Peer<O>) -> Result<()>,
    report: impl FnOnce(&mut O, &Error),
) {
    let (server, activity) = (place.server.clone(), place.activity.clone());
    activity.waits.attach();
    let socket = Socket::new(stream, activity.clone());
    let peer = Peer::new(socket, activity, server.config.max_message_bytes);
    let ended = catch_unwind(AssertUnwindSafe(|| {
        let session = within_login_timeout(&server, &peer, || log_in(&mut place, &peer));
        match session.inspect_err(|_| count(&server.counters.refused))? {
            Some(session) => converse(session, &place, &peer),
            None => Ok(()),
        }
    }));
    let error = match ended {
        Ok(Ok(())) => return,
        Ok(Err(error)) => error,
        Err(_) => {
            // The buffer may end within a message.
            peer.out().as_mut().clear();
            Error::new(
                SqlState::INTERNAL_ERROR,
                "the server has a fault and ends this connection; please report it",
            )
        }
    };
    let level = match error.state() {
        SqlState::CONNECTION_FAILURE | SqlState::ADMIN_SHUTDOWN => Level::Debug,
        SqlState::INTERNAL_ERROR => Level::Error,
        _ => Level::Warning,
    };
    place.log(level, &error);
    peer.socket.borrow_mut().set_timeout(Some(FAREWELL));
    report(&mut peer.out(), &error);
    let _ = peer.flush();
}

pub(crate) fn within_login_timeout<O, T>(
    server: &Shared,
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
    record_login(server, peer, session.as_ref().err());
    session.inspect(|_| peer.socket.borrow_mut().set_timeout(None))
}

/// Runs a statement, and logs it if it was slow.
pub(crate) fn timed<O, T>(
    place: &Place,
    peer: &Peer<O>,
    text: &str,
    run: impl FnOnce() -> Result<T>,
) -> Result<T> {
    if let Some(error) = peer.interruption() {
        return Err(error);
    }
    let (server, began) = (&place.server, peer.begin_statement(text));
    let result = run();
    count(&server.counters.statements);
    if server
        .config
        .slow_query
        .is_some_and(|limit| began.elapsed() >= limit)
    {
        count(&server.counters.slow_statements);
        let ms = began.elapsed().as_secs_f64() * 1000.0;
        place.log(
            Level::Warning,
            format_args!("slow statement ({ms:.1} ms): {}", peer.activity.query()),
        );
    }
    result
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
