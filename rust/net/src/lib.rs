//! The network of a distributed cluster: mutual TLS, frames, the storage server and etcd.
//!
//! ```text
//!   instance ── Link ──> Server ──> aurora_node::Host        Server ── Link ──> Server   (gossip)
//!       └────── Etcd <─────┘   the manifest, the writer's lease, the addresses of the nodes
//! ```
//!
//! A module imports only from those listed before it.
//!
//! | Module | Role |
//! |---|---|
//! | `error` | the errors of this crate |
//! | `url` | `aurora://` URLs |
//! | `tls` | a cluster's certificates: making them, and loading them |
//! | `connection` | frames over TLS, with size limits, deadlines and a bounded queue |
//! | `fault` | injected delay and loss of a link |
//! | `link` | a client's connection, which reconnects by itself |
//! | `listener` | accepts connections, and admits only members |
//! | `tunnel` | byte streams between instances |
//! | `etcd` | keys and leases in etcd |
//! | `metadata` | a server that stands in for etcd on one machine |
//! | `server` | the storage server |
//! | `survey` | a look at a cluster from outside |

mod connection;
mod error;
mod etcd;
mod fault;
mod link;
mod listener;
mod metadata;
mod server;
mod survey;
mod tls;
mod tunnel;
mod url;

pub use connection::{Body, Frame};
pub use error::{NetError, Refusal};
pub use etcd::{
    Claim, Entry, Etcd, MANIFEST_KEY, MEMBERS_KEY, MemberEntry, NODES_KEY, WRITER_KEY, WriterEntry,
};
pub use fault::LinkFault;
pub use link::{Dialer, Link, LinkState};
pub use metadata::{METADATA_FILE, MetadataServer};
pub use server::{LocalNode, NodeView, Server, ServerOptions, Worker, collected_bytes_per_s};
pub use survey::{Survey, survey};
pub use tls::{Tls, make_certificates};
pub use tunnel::{Inlet, Tunnel};
pub use url::ClusterUrl;
