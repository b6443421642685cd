//! The network of a distributed cluster: frames over mutual TLS, and the threads of a storage server. It re-exports the
//! crate `etcd`.
//!
//! ```text
//!   instance ── Link ──> Server ──> StorageServer        Server ── Link ──> Server   (gossip)
//!       └────── Etcd <─────┘   the manifest, the writer's lease, the addresses of the nodes
//! ```
//!
//! A module imports only from those listed before it.
//!
//! | Module | Role |
//! |---|---|
//! | `backoff` | lets periodic threads rest while a cluster is idle |
//! | `upgrade` | the error for a mix of releases |
//! | `connection` | frames over TLS, with size limits, deadlines and a bounded queue |
//! | `fault` | injected delay and loss of a link |
//! | `link` | a client's connection, which reconnects by itself |
//! | `listener` | accepts connections, and admits only members |
//! | `tunnel` | byte streams between instances |
//! | `server` | the sockets, threads and clock of a storage server |
//! | `manifest_keys` | the manifest's bytes in etcd, whole or in parts |
//! | `survey` | a look at a cluster from outside |

#![forbid(unsafe_code)]

mod backoff;
mod connection;
mod fault;
mod link;
mod listener;
mod manifest_keys;
mod server;
mod survey;
mod tunnel;
mod upgrade;

pub use aurora_etcd::*;
pub use backoff::Backoff;
pub use connection::{Body, Frame};
pub use fault::LinkFault;
pub use link::{Dialer, Link, LinkState};
pub use manifest_keys::ManifestKeys;
pub use server::{Server, ServerOptions, Worker};
pub use survey::{Survey, survey};
pub use tunnel::{Inlet, Tunnel};
pub use upgrade::version_mismatch;
