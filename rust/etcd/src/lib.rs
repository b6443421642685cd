//! How the members of a distributed cluster find and trust each other: its URL, its certificates, and its keys in etcd.
//!
//! etcd holds the manifest, the writer's lease and the addresses of the storage nodes. It gets a few small requests a
//! second, and its gRPC code is slow to optimise. So this crate is separate from `net`, and is built without optimisation.
//!
//! A module imports only from those listed before it.
//!
//! | Module | Role |
//! |---|---|
//! | `error` | the errors of this crate and of `net` |
//! | `url` | `aurora://` URLs |
//! | `tls` | a cluster's certificates: making them, and loading them |
//! | `client` | keys and leases in etcd |
//! | `metadata` | a server that stands in for etcd on one machine |

mod client;
mod error;
mod metadata;
mod tls;
mod url;

pub use client::{
    Claim, Entry, Etcd, MEMBERS_KEY, MemberEntry, NODES_KEY, WRITER_KEY, WriterEntry,
};
pub use error::{NetError, Refusal};
pub use metadata::{METADATA_FILE, MetadataServer};
pub use tls::{MEMBER_NAME, Tls, make_certificates};
pub use url::ClusterUrl;
