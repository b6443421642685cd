//! Stands in for etcd on one machine: it serves a cluster's keys from a file, to the members of that cluster.

mod keys;
mod service;

use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::{Builder, JoinHandle};
use std::time::Duration;

use aurora_store::Disk;
use etcd_client::proto::{PbKvServer, PbLeaseServer};
use futures_util::stream::{Stream, StreamExt};
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tonic::transport::Server;
use tonic::transport::server::TcpIncoming;

pub use keys::METADATA_FILE;

use crate::client::{MESSAGE_BYTES_MAX, REQUEST_LIMIT};
use crate::metadata::keys::Keys;
use crate::metadata::service::Service;
use crate::tls::Tls;

/// After this long without a request, a client must answer a ping or lose its connection.
const IDLE: Duration = Duration::from_secs(30);
/// Further connections wait until one of so many handshakes has ended.
const HANDSHAKES_MAX: usize = 256;
/// The pause after a failure to accept, such as a lack of descriptors.
const FAILURE_PAUSE: Duration = Duration::from_millis(200);

/// A running server. Its caller must be the only owner of the directory.
pub struct MetadataServer {
    port: u16,
    /// Dropping the sender ends the thread.
    running: Mutex<Option<(oneshot::Sender<()>, JoinHandle<()>)>>,
}

impl MetadataServer {
    /// Serves [`METADATA_FILE`] of a directory on a free loopback port.
    pub fn start(disk: Arc<dyn Disk>, dir: PathBuf, tls: &Tls) -> io::Result<MetadataServer> {
        let service = Service(Arc::new(Mutex::new(Keys::open(disk, dir)?)));
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        listener.set_nonblocking(true)?;
        let port = listener.local_addr()?.port();
        let listener = {
            let _context = runtime.enter();
            tokio::net::TcpListener::from_std(listener)?
        };
        let routes = Server::builder()
            .timeout(REQUEST_LIMIT)
            .http2_keepalive_interval(Some(IDLE))
            .add_service(
                PbKvServer::new(service.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX),
            )
            .add_service(PbLeaseServer::new(service));
        let ((stop, stopped), tls) = (oneshot::channel(), tls.clone());
        // A graceful shutdown would wait for idle clients, so the connections end with the runtime.
        let serve = move || {
            runtime.block_on(async {
                let incoming = TcpIncoming::from(listener).with_nodelay(Some(true));
                tokio::spawn(routes.serve_with_incoming(secured(incoming, tls)));
                let _ = stopped.await;
            });
        };
        let thread = Builder::new().name("aurora-metadata".into()).spawn(serve)?;
        let running = Mutex::new(Some((stop, thread)));
        Ok(MetadataServer { port, running })
    }

    /// Its port on 127.0.0.1.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Closes its connections, and waits for the request that it is handling.
    pub fn stop(&self) {
        if let Some((stop, thread)) = self.running.lock().take() {
            drop(stop);
            // A panic has been reported on standard error.
            let _ = thread.join();
        }
    }
}

/// The connections of members. gRPC's own TLS cannot change its certificates while it runs.
fn secured(
    incoming: TcpIncoming,
    tls: Tls,
) -> impl Stream<Item = io::Result<TlsStream<TcpStream>>> {
    let handshakes = incoming.map(move |accepted| handshake(accepted, tls.clone()));
    (handshakes.buffer_unordered(HANDSHAKES_MAX)).filter_map(|it| std::future::ready(it.map(Ok)))
}

async fn handshake(accepted: io::Result<TcpStream>, tls: Tls) -> Option<TlsStream<TcpStream>> {
    let Ok(socket) = accepted else {
        sleep(FAILURE_PAUSE).await;
        return None;
    };
    let mut config = Arc::unwrap_or_clone(tls.server());
    config.alpn_protocols = vec![b"h2".to_vec()];
    let accepting = TlsAcceptor::from(Arc::new(config)).accept(socket);
    timeout(REQUEST_LIMIT, accepting).await.ok()?.ok()
}
