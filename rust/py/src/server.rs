//! The SQL server. Its threads never need the GIL.

use std::net::SocketAddr;
use std::os::fd::{BorrowedFd, OwnedFd, RawFd};
use std::sync::Arc;

use aurora_wire::{Config, Event, Level, Protocol, Server, Tls};
use pyo3::prelude::*;
use pyo3::types::{IntoPyDict, PyDict};

use crate::cluster::handle::Cluster;
use crate::exceptions::{duration, duration_if_any, invalid_option, misused_option};
use crate::interpreter::allocator::keep_for_server;
use crate::interpreter::exit::protect_thread;

/// Serves PostgreSQL and MySQL clients on sockets that Python has made.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct Listener(Server);

fn duplicate(py: Python<'_>, fd: RawFd) -> PyResult<OwnedFd> {
    if fd < 0 {
        return Err(invalid_option(py, "fd", "an open socket", fd));
    }
    // SAFETY: the caller keeps its socket open during this call, and only the duplicate is used afterwards.
    Ok(unsafe { BorrowedFd::borrow_raw(fd) }.try_clone_to_owned()?)
}

fn parse_tls(py: Python<'_>, (chain, key): &(Vec<u8>, Vec<u8>)) -> PyResult<Tls> {
    Tls::from_pem(chain, key).map_err(|fault| {
        misused_option(
            py,
            "tls",
            &format!("{fault}; pass a certificate and its key as PEM files"),
            "a certificate and its key",
            &format!("files where {fault}"),
        )
    })
}

fn protocol(is_mysql: bool) -> Protocol {
    if is_mysql {
        Protocol::MySql
    } else {
        Protocol::Postgres
    }
}

#[pymethods]
impl Listener {
    #[new]
    #[pyo3(signature = (handle, *, trust, tls, max_connections, max_message_bytes, login_timeout, slow_query))]
    fn new(
        handle: &Bound<'_, Cluster>,
        trust: bool,
        tls: Option<(Vec<u8>, Vec<u8>)>,
        max_connections: usize,
        max_message_bytes: usize,
        login_timeout: f64,
        slow_query: Option<f64>,
    ) -> PyResult<Listener> {
        let (py, db) = (handle.py(), &handle.get().db);
        db.cluster(py)?;
        let tls = tls.map(|pem| parse_tls(py, &pem)).transpose()?;
        let config = Config {
            trust,
            tls: tls.map(|tls| Arc::new(tls).into()),
            max_connections,
            max_message_bytes,
            login_timeout: duration(py, "login_timeout", login_timeout)?,
            slow_query: duration_if_any(py, "slow_query", slow_query)?,
        };
        keep_for_server();
        Ok(Listener(Server::new(db.sql.clone(), config)?))
    }

    /// Accepts connections from a duplicate of a listening socket.
    #[pyo3(signature = (fd, *, is_mysql))]
    fn listen(&self, py: Python<'_>, fd: RawFd, is_mysql: bool) -> PyResult<()> {
        Ok(self
            .0
            .listen(duplicate(py, fd)?.into(), protocol(is_mysql))?)
    }

    /// Serves a duplicate of an accepted socket. `client` is the address of the browser for which the console connects.
    #[pyo3(signature = (fd, *, is_mysql, client=None))]
    fn adopt(
        &self,
        py: Python<'_>,
        fd: RawFd,
        is_mysql: bool,
        client: Option<(String, u16)>,
    ) -> PyResult<()> {
        let address = |(host, port): (String, u16)| {
            // An address of a link has its zone after a percent sign.
            let parsed = host.split('%').next().unwrap_or_default().parse();
            let ip = parsed.map_err(|_| invalid_option(py, "client", "an IP address", &host))?;
            Ok::<_, PyErr>(SocketAddr::new(ip, port))
        };
        let client = client.map(address).transpose()?;
        duplicate(py, fd).map(|fd| self.0.adopt(fd.into(), protocol(is_mysql), client))
    }

    /// Serves new connections from another handle of the same cluster. The others stay on theirs.
    fn switch_to(&self, handle: &Bound<'_, Cluster>) {
        self.0.switch_to(handle.get().db.sql.clone());
    }

    /// Whether a connection still uses the handle from before `switch_to`.
    fn uses_previous_handle(&self) -> bool {
        self.0.uses_previous_handle()
    }

    /// Whether it has no connection, not even one that is logging in.
    fn is_idle(&self) -> bool {
        self.0.is_idle()
    }

    /// Waits for ("log", level, message) or ("cancel", process id, secret). None after the stop.
    fn next_event(&self, py: Python<'_>) -> Option<(&'static str, i32, String)> {
        protect_thread();
        Some(match py.detach(|| self.0.next_event())? {
            Event::Log(Level::Debug, line) => ("log", 10, line),
            Event::Log(Level::Warning, line) => ("log", 30, line),
            Event::Log(Level::Error, line) => ("log", 40, line),
            Event::Cancel { id, secret } => {
                let digits = secret.iter().map(|byte| format!("{byte:02x}"));
                ("cancel", id, Vec::from_iter(digits).concat())
            }
        })
    }

    /// Shows this certificate to new connections.
    fn set_tls(&self, py: Python<'_>, tls: (Vec<u8>, Vec<u8>)) -> PyResult<()> {
        parse_tls(py, &tls).map(|tls| self.0.set_tls(tls))
    }

    /// With a reason, ends all connections and refuses logins. Without one, takes them again.
    fn set_refusal(&self, refusal: Option<String>) {
        self.0.set_refusal(refusal);
    }

    /// Carries out a request to cancel that another instance has received.
    fn cancel(&self, process_id: i32, secret: &str) {
        let byte = |at: usize| u8::from_str_radix(secret.get(at..at + 2)?, 16).ok();
        let bytes: Option<Vec<u8>> = (0..secret.len()).step_by(2).map(byte).collect();
        if let Some(secret) = bytes {
            self.0.cancel(process_id, &secret);
        }
    }

    /// The number of clients, and counts since the start.
    fn statistics<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        self.0.statistics().into_py_dict(py)
    }

    /// Ends every connection, and waits until their transactions are rolled back.
    fn stop(&self, py: Python<'_>) {
        protect_thread();
        py.detach(|| self.0.stop());
    }
}
