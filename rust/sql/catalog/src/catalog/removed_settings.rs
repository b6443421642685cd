//! Settings that no longer exist, but that release 0.3 may have stored with a role, a database or a routine.
//!
//! The catalog is read without them, because a routine would fail at each call, and a login would get a warning.

use serde::{Deserialize, Deserializer};

use super::config::StoredSetting;

/// Whether a stored setting of this name is left out. A dump may have it too.
pub fn is_removed_setting(name: &str) -> bool {
    ["aurora_bulk_copy", "aurora_bulk_numbers"]
        .iter()
        .any(|removed| name.eq_ignore_ascii_case(removed))
}

pub(super) fn skip_stored<'de, D: Deserializer<'de>>(
    input: D,
) -> Result<Vec<StoredSetting>, D::Error> {
    let mut settings = Vec::<StoredSetting>::deserialize(input)?;
    settings.retain(|of| !is_removed_setting(&of.name));
    Ok(settings)
}

pub(super) fn skip_clauses<'de, D: Deserializer<'de>>(
    input: D,
) -> Result<Vec<(String, String)>, D::Error> {
    let mut clauses = Vec::<(String, String)>::deserialize(input)?;
    clauses.retain(|(name, _)| !is_removed_setting(name));
    Ok(clauses)
}
