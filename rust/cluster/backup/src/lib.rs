//! Continuous backup to an object store, and restore from it.
//!
//! The crate does not depend on the runtime or its cluster type. The uploader reads a cluster through
//! [`BackupSource`], and a restore writes into the directories of a [`Destination`]. The upload round
//! and the decisions are in `aurora_control::backup`. No call here is on the commit path, and no
//! commit lock is held during a request to the object store.
//!
//! | Module | Purpose (bottom layer first) |
//! |---|---|
//! | `error` | the crate's error type |
//! | `redact` | removes passwords from URLs |
//! | `sync` | locks that the concurrency tests replace |
//! | `format` | the stored formats: manifests and packed objects |
//! | `object_store` | the object store interface, for directories and S3 |
//! | `options` | the location, key and retention of a backup |
//! | `objects` | verified reads and idempotent writes of objects |
//! | `wrapped_keys` | the wrapped data keys of encrypted clusters |
//! | `upload` | the uploader, and the stored setting that decides when it pauses |
//! | `task` | long calls that report progress and can be cancelled |
//! | `lazy_restore` | serves a restored cluster while its objects are still downloading |
//! | `restore` | the catalog of a backup, restores and snapshot copies |
//!
//! Terms:
//!
//! - A *location* is a directory or an S3 prefix, accessed through [`BackupStore`].
//! - A *base* is a full backup: the layer files and blobs of nodes that together hold the whole volume.
//! - A *log range* is an object with the redo records between two LSNs. A restore combines a base and later ranges.
//! - A backup *manifest* is a numbered object that lists bases, ranges and snapshots. The cluster has its own manifest.
//! - A *history* in a location is one cluster's backup. The type `History` is something else: a timeline.
//! - The *owner* is the process that has the cluster open for writing. It runs the uploader.
//! - An *era* is a period during which one timeline was current.
//! - A *layer* is a node's immutable file of redo records or page images, and a *blob* an immutable file of pages.
//! - The *VDL* (volume durable LSN) is the LSN up to which every commit is durable.
//! - A *backtrack* rewinds a cluster in place to an earlier commit, and abandons its current timeline.
//! - A *round* is one pass of the uploader, or of a lazy restore's background download.
//! - A *table proof* is a table's row count and digest at a snapshot, against which a restore can be checked.

#![forbid(unsafe_code)]

mod error;
mod format;
mod lazy_restore;
mod object_store;
mod objects;
mod options;
mod redact;
mod restore;
mod sync;
mod task;
mod upload;
mod wrapped_keys;

pub use self::object_store::s3::CredentialKind;
pub use self::object_store::{BackupStore, ObjectStoreError, ObjectStoreFault, Pieces};
pub use aurora_control::backup::RestoreAt;
pub use error::{Error, HistorySummary};
pub use format::manifest::TableChecksum;
pub use lazy_restore::{Destination, LazyRestore, NodeDir, RestoreStatus, remove_restore_plan};
pub use options::{BackupKey, BackupOptions};
pub use redact::redact;
pub use restore::catalog::{BackupList, BackupSnapshot, PlannedObject, RestorePlan};
pub use restore::copy::copy_snapshot;
pub use restore::job::{PutPiece, Restore, explain_restore, list_backup, restore, wrapped_keys};
pub use task::RestoreProgress;
pub use upload::access::BackupAccess;
pub use upload::claim::{record_clone, record_restore};
pub use upload::home::Home;
pub use upload::lineage::{record_salvage, record_writer_end};
pub use upload::setting::{BackupSetup, Opening, record_backup_status};
pub use upload::source::{BackupSource, PinnedBase, SourceNode, known_as};
pub use upload::state::{BackupState, BackupStatus};
pub use upload::uploader::{UploadLoop, confirm_writer, store_wrapped_key};
pub use upload::wait::BackupWait;
