//! The labels of the annotations that change how the engine enforces constraints. Each needs feature level 10.

use crate::schema::definition::{Definition, Subject};

/// Of a check or a foreign key: the rows that are older than it may violate it.
pub const NOT_VALID: &str = "not valid";
/// Of a check: its result depends on the time or the time zone, so a row that has passed it may fail it later.
pub const VARYING: &str = "varying";
/// Of a foreign key: a row must have nulls in all of its columns or in none.
pub const MATCH_FULL: &str = "match full";
/// Of a foreign key: the ids of the columns that its action sets after a delete, separated by spaces. No id means all.
/// The columns need not be nullable.
pub const DELETE_SETS: &str = "delete sets";
/// Of a table: its writes neither check foreign keys nor run their actions.
pub const FOREIGN_KEYS_DISABLED: &str = "foreign keys disabled";

impl Definition {
    /// The text with this label about an index or a constraint.
    pub fn member_annotation(&self, member: &str, label: &str) -> Option<&str> {
        self.annotation(Subject::Member(member.to_owned()), label)
    }

    /// Whether all rows were checked against a constraint.
    pub fn is_validated(&self, constraint: &str) -> bool {
        self.member_annotation(constraint, NOT_VALID).is_none()
    }

    /// Whether every stored row is known to pass a check.
    pub fn always_holds(&self, check: &str) -> bool {
        self.is_validated(check) && self.member_annotation(check, VARYING).is_none()
    }

    /// The ids in a foreign key's [`DELETE_SETS`].
    pub fn delete_sets(&self, key: &str) -> Vec<u16> {
        let ids = self.member_annotation(key, DELETE_SETS).unwrap_or_default();
        ids.split(' ').filter_map(|id| id.parse().ok()).collect()
    }
}
