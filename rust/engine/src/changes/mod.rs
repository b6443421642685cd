//! The change log: what each commit did to rows and definitions, in the commit's own MTR.
//!
//! The log consists of ordinary tables, so failover, replicas, backups and clones carry it. It is on while they exist.
//! An *entry* describes one commit. An *attachment* holds data that entries refer to: table definitions, or the rows of
//! a bulk load or a spilled commit.
//!
//! | module | contents |
//! |---|---|
//! | `tables` | the two tables that store entries and attachments, in chunks |
//! | `format` | the encoding of entries and attachments |
//! | `capture` | the images of changed rows |
//! | `append` | turns an MTR's logical changes into an entry, or refuses them on a read-only cluster |
//! | `attachment` | writes row changes ahead of their commit |
//! | `spool` | logs a tree that was built outside of a commit |
//! | `journal` | logs a transaction's changes in their order |
//! | `read` | serves a consumer's requests |
//! | `slots` | the consumers that keep entries from being purged |
//! | `purge` | deletes old entries |

pub(crate) mod append;
pub(crate) mod attachment;
pub(crate) mod capture;
pub(crate) mod format;
pub(crate) mod journal;
pub(crate) mod purge;
pub(crate) mod read;
pub(crate) mod slots;
pub(crate) mod spool;
pub(crate) mod tables;
