//! A client's connection to a storage server. Its thread receives the responses, and reconnects after a failure.

use std::io;
use std::net::{TcpStream, ToSocketAddrs};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::Builder;
use std::time::Duration;

use aurora_etcd::{MEMBER_NAME, Tls};
use aurora_node::wire::{Hello, Response, VERSION};
use parking_lot::Mutex;
use rustls::ClientConnection;

use crate::connection::{Connection, Frame, Input};
use crate::fault::{ActiveFault, LinkFault};

const CONNECT_LIMIT: Duration = Duration::from_secs(2);
const RECONNECT_AFTER: Duration = Duration::from_millis(100);

/// What is needed to connect to the servers of a cluster.
#[derive(Clone, Debug)]
pub struct Dialer {
    /// The cluster's certificates.
    pub tls: Tls,
    /// The cluster's name.
    pub cluster: String,
}

/// Whether a link can send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkState {
    /// Its first attempt has not ended.
    Connecting,
    /// It is connected.
    Up,
    /// It is not connected, for this reason.
    Down(String),
}

/// See the module. It ends when it is dropped.
pub struct Link(Arc<Shared>);

struct Shared {
    /// Without a connection: why the last one failed.
    connection: Mutex<Result<Arc<Connection>, Option<String>>>,
    fault: Mutex<Option<ActiveFault>>,
    is_closed: AtomicBool,
}

impl Dialer {
    pub(crate) fn hello(&self, instance: Option<u64>) -> Hello {
        Hello {
            version: VERSION,
            cluster: self.cluster.clone(),
            instance,
        }
    }

    /// Starts a link. `on_responses` gets the responses that arrived together, in the link's thread. It gets
    /// none when a connection has ended.
    ///
    /// An instance names itself on the one link that should also get the answers to requests of other nodes.
    pub fn link(
        &self,
        address: &str,
        instance: Option<u64>,
        on_responses: impl Fn(Vec<Response>) + Send + 'static,
    ) -> Link {
        let shared = Arc::new(Shared {
            connection: Mutex::new(Err(None)),
            fault: Mutex::default(),
            is_closed: AtomicBool::new(false),
        });
        let (link, dialer, address) = (shared.clone(), self.clone(), address.to_owned());
        let run = move || {
            while !link.is_closed.load(Ordering::Acquire) {
                let opened = dialer.connect(&address, instance);
                let was_connected = opened.is_ok();
                let serving = || opened.and_then(|opened| link.serve(opened, &on_responses));
                let ended = catch_unwind(AssertUnwindSafe(serving))
                    .unwrap_or_else(|_| Err(io::Error::other("its thread panicked")));
                *link.connection.lock() = Err(ended.err().map(|error| error.to_string()));
                if was_connected {
                    on_responses(Vec::new());
                }
                std::thread::sleep(RECONNECT_AFTER);
            }
        };
        if let Err(error) = Builder::new().name("aurora-link".into()).spawn(run) {
            *shared.connection.lock() = Err(Some(error.to_string()));
        }
        Link(shared)
    }

    pub(crate) fn connect(
        &self,
        address: &str,
        instance: Option<u64>,
    ) -> io::Result<(Connection, Input)> {
        let mut socket = Err(io::Error::other("the host name has no address"));
        for resolved in address.to_socket_addrs()? {
            socket = socket.or_else(|_| TcpStream::connect_timeout(&resolved, CONNECT_LIMIT));
        }
        let name = MEMBER_NAME.try_into().map_err(io::Error::other)?;
        let tls = ClientConnection::new(self.tls.client(), name).map_err(io::Error::other)?;
        let (connection, input, _) = Connection::open(socket?, tls.into(), &self.hello(instance))?;
        Ok((connection, input))
    }
}

impl Shared {
    fn serve(
        &self,
        (connection, mut input): (Connection, Input),
        on_responses: &impl Fn(Vec<Response>),
    ) -> io::Result<()> {
        let connection = Arc::new(connection);
        *self.connection.lock() = Ok(connection.clone());
        while !self.is_closed.load(Ordering::Acquire) {
            let responses = std::iter::from_fn(|| input.next().transpose());
            let responses: Vec<Response> = responses.collect::<io::Result<_>>()?;
            if !responses.is_empty() {
                on_responses(responses);
            }
            connection.receive(&mut input)?;
        }
        Ok(())
    }

    fn send<'f>(&self, frames: impl IntoIterator<Item = &'f Frame>) {
        if let Some(connection) = self.connection() {
            connection.send_all(frames);
        }
    }

    fn connection(&self) -> Option<Arc<Connection>> {
        self.connection.lock().as_ref().ok().cloned()
    }
}

impl Link {
    /// Sends frames without waiting. They are dropped while the link is down or its queue is full.
    pub fn send<'f>(&self, frames: impl IntoIterator<Item = &'f Frame>) {
        if let Some(fault) = &mut *self.0.fault.lock() {
            return fault.send(frames);
        }
        self.0.send(frames);
    }

    /// Delays and loses what is sent from now on.
    pub fn set_fault(&self, fault: LinkFault) -> io::Result<()> {
        let (mut active, link) = (self.0.fault.lock(), Arc::downgrade(&self.0));
        if active.as_ref().map(|it| it.fault).unwrap_or_default() != fault {
            let deliver = move |frames: &[Frame]| _ = link.upgrade().map(|it| it.send(frames));
            let is_on = fault != LinkFault::default();
            *active = is_on
                .then(|| ActiveFault::start(fault, deliver))
                .transpose()?;
        }
        Ok(())
    }

    /// Whether it is connected and nothing waits in its queue. A frame that is repeated should wait for that.
    pub fn is_idle(&self) -> bool {
        self.0.connection().is_some_and(|it| it.is_idle())
    }

    /// Whether it is connected.
    pub fn state(&self) -> LinkState {
        match &*self.0.connection.lock() {
            Ok(_) => LinkState::Up,
            Err(None) => LinkState::Connecting,
            Err(Some(fault)) => LinkState::Down(fault.clone()),
        }
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.0.is_closed.store(true, Ordering::Release);
        if let Some(connection) = self.0.connection() {
            connection.close();
        }
    }
}
