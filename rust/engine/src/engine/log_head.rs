//! The state of the change log that the writer caches between commits.

use aurora_page::ObjectId;
use rustc_hash::FxHashMap;

use crate::storage::effects::Policy;

/// The location of a table definition in the change log's attachments.
#[derive(Clone, Copy)]
pub(crate) struct DefinitionLocation {
    pub attachment: i64,
    pub index: usize,
    /// The position of the last log entry that may reference this copy of the definition.
    pub until: u64,
}

/// The replication settings (the policy) and the change log's last position. A writer reads them before its first MTR,
/// and after the settings change.
#[derive(Default)]
pub(crate) struct LogHead {
    pub policy: Policy,
    /// The position of the last entry.
    pub last: u64,
    /// Whether the next entry takes the position `last + 1`. That requires that this writer appended the last entry:
    /// otherwise an abandoned timeline may have used that position.
    pub is_continued: bool,
    /// The locations of the definitions already stored in the log, by table id and version.
    pub definitions: FxHashMap<(ObjectId, u64), DefinitionLocation>,
}
