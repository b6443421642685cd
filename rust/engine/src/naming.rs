//! The kinds of names in the catalog. Those that begin with `aurora.` are reserved.
//!
//! | Prefix | Table | Listed |
//! |---|---|---|
//! | none | in the default schema | yes |
//! | `aurora.sql.` | in another schema or database | yes |
//! | `aurora.internal.` | holds SQL's own objects | no |
//! | `aurora.internal.log.` | holds the change log, or the state of replication | no |
//! | `aurora.internal.writers.` | holds the last writer of each row of another table | no |
//! | `aurora.temporary.OWNER.` | belongs to one session | yes |
//! | `aurora.internal.temporary.OWNER.` | holds that session's own objects | no |
//! | `aurora.scratch.` | being built by an open transaction | no |
//! | `aurora.dropped.` | waits for its extents to be freed | no |

use aurora_page::ObjectId;

use crate::error::EngineError;

/// The length limit of a table name, in bytes.
pub const TABLE_NAME_BYTES_MAX: usize = 100;
/// The length limit of a name with a reserved prefix.
const RESERVED_NAME_BYTES_MAX: usize = 400;

const RESERVED_PREFIX: &str = "aurora.";
/// The name prefix of tables outside the default schema. Only a transaction can create one.
pub const QUALIFIED_PREFIX: &str = "aurora.sql.";
/// The name prefix of tables that table listings omit. Only a transaction can create or change one.
pub const INTERNAL_PREFIX: &str = "aurora.internal.";
pub(crate) const LOG_PREFIX: &str = "aurora.internal.log.";
/// The table that holds the replication settings and the applier's position.
pub const LOG_STATE: &str = "aurora.internal.log.state";
/// The empty table whose auto-increment counter numbers transactions.
pub const TRANSACTION_COUNTER: &str = "aurora.internal.transactions";
pub(crate) const WRITERS_PREFIX: &str = "aurora.internal.writers.";
/// The name prefix of temporary tables. The owning session's name and a dot follow.
pub const TEMPORARY_PREFIX: &str = "aurora.temporary.";
/// As [`TEMPORARY_PREFIX`], for a temporary table that is not listed.
pub const INTERNAL_TEMPORARY_PREFIX: &str = "aurora.internal.temporary.";
pub(crate) const SCRATCH_PREFIX: &str = "aurora.scratch.";
pub(crate) const HIDDEN_PREFIX: &str = "aurora.dropped.";

/// The name under which a dropped table waits for its extents to be freed.
pub(crate) fn hidden_name(id: ObjectId) -> String {
    format!("{HIDDEN_PREFIX}{:020}", id.0)
}

pub(crate) fn is_listed(name: &str) -> bool {
    !name.starts_with(RESERVED_PREFIX)
        || name.starts_with(QUALIFIED_PREFIX)
        || name.starts_with(TEMPORARY_PREFIX)
}

/// The owner of the table with this name, if that is a temporary table.
#[inline]
pub fn temporary_owner(name: &str) -> Option<&str> {
    let rest = name
        .strip_prefix(TEMPORARY_PREFIX)
        .or_else(|| name.strip_prefix(INTERNAL_TEMPORARY_PREFIX))?;
    rest.split('.').next()
}

/// Whether changes to a table with this name are recorded in the change log.
#[inline]
pub(crate) fn is_replicated(name: &str) -> bool {
    (is_listed(name)
        || name.starts_with(INTERNAL_PREFIX)
            && !name.starts_with(LOG_PREFIX)
            && !name.starts_with(WRITERS_PREFIX))
        && temporary_owner(name).is_none()
}

/// Whether a transaction's journal has the changes of this table.
#[inline]
pub(crate) fn is_journaled(name: &str) -> bool {
    is_listed(name) && temporary_owner(name).is_none()
}

/// Validates the name of a table that is created outside a transaction. No reserved prefix is allowed.
pub fn check_new_name(name: &str) -> Result<(), EngineError> {
    check_among(name, &[])
}

/// Validates the name of a permanent user table, in the default schema or another.
pub(crate) fn check_name(name: &str) -> Result<(), EngineError> {
    check_among(name, &[QUALIFIED_PREFIX])
}

/// Validates a table name for transactional DDL, which may also use internal and temporary names.
pub(crate) fn check_draft_name(name: &str) -> Result<(), EngineError> {
    check_among(name, &[QUALIFIED_PREFIX, INTERNAL_PREFIX, TEMPORARY_PREFIX])
}

/// Whether a table with this name can be looked up.
pub(crate) fn can_exist(name: &str) -> bool {
    check_among(
        name,
        &[
            QUALIFIED_PREFIX,
            INTERNAL_PREFIX,
            TEMPORARY_PREFIX,
            SCRATCH_PREFIX,
        ],
    )
    .is_ok()
}

pub(crate) fn check_among(name: &str, prefixes: &[&str]) -> Result<(), EngineError> {
    let expected = if prefixes.iter().any(|prefix| name.starts_with(prefix)) {
        if name.len() <= RESERVED_NAME_BYTES_MAX {
            return Ok(());
        }
        "at most 400 bytes with its schema and database"
    } else if name.is_empty() || name.len() > TABLE_NAME_BYTES_MAX {
        "1 to 100 bytes"
    } else if name.starts_with(RESERVED_PREFIX) {
        "a name that does not begin with \"aurora.\""
    } else {
        return Ok(());
    };
    let got = name.to_owned();
    Err(EngineError::TableName { expected, got })
}
