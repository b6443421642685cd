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
//! | `certificates` | making a cluster's certificates, and reading their fields |
//! | `tls` | loading and reloading them |
//! | `client` | keys and leases in etcd |
//! | `metadata` | a server that stands in for etcd on one machine |

#![forbid(unsafe_code)]

mod certificates;
mod client;
mod error;
mod metadata;
mod tls;
mod url;

pub use certificates::{CertificateInfo, MEMBER_NAME, describe_certificates, make_certificates};
pub use client::{
    Claim, Entry, Etcd, MEMBERS_KEY, MemberEntry, NODES_KEY, WRITER_KEY, WriterEntry,
};
pub use error::{NetError, Refusal};
pub use metadata::{METADATA_FILE, MetadataServer};
pub use tls::{Tls, certificate_expiry, reload_certificates};
pub use url::ClusterUrl;
