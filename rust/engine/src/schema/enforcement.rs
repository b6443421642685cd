//! The labels of the annotations that change how the engine enforces constraints. Each needs feature level 10.
//!
//! An *annotation* is a labeled text that a table's definition stores for the table, a column, an index or a
//! constraint.

use crate::schema::definition::{Definition, Subject};

/// Marks a check or a foreign key that rows older than the constraint may violate.
pub const NOT_VALID: &str = "not valid";
/// Marks a check that depends on the time or the time zone, so a row that has passed it may fail it later.
pub const VARYING: &str = "varying";
/// Marks a foreign key whose columns must be either all null or all non-null.
pub const MATCH_FULL: &str = "match full";
/// Lists the ids of the columns that a foreign key's `ON DELETE` action sets, separated by spaces. An empty list means
/// all. The columns need not be nullable.
pub const DELETE_SETS: &str = "delete sets";
/// Marks a table whose writes neither check foreign keys nor run their actions.
pub const FOREIGN_KEYS_DISABLED: &str = "foreign keys disabled";

/// Marks a table whose writers must fire triggers, which only the SQL layer can run. It needs feature level 13.
pub const HAS_TRIGGERS: &str = "has triggers";
/// Starts the label of each trigger's annotation, which ends with the trigger's name. The SQL layer reads the text.
pub const TRIGGER_NOTE: &str = "trigger:";
/// Marks a check whose functions may read tables. The SQL layer tests it, so its table counts as having triggers.
pub const NEEDS_SESSION: &str = "needs session";
/// Marks a column whose domain has a constraint that no check of the table enforces. The SQL layer tests it, so the
/// action of a foreign key that assigns the column is left to that layer.
pub const UNCHECKED_DOMAIN: &str = "unchecked domain";

/// Marks a partitioned table, whose rows the SQL layer stores in its partitions. The annotation's text describes how
/// the rows are partitioned.
pub const PARTITION_BY: &str = "partition by";
/// Marks a partition. The annotation's text is the [`crate::Table::stable_id`] of the partitioned table.
pub const PARTITION_OF: &str = "partition of";
/// Counts the changes of a partitioned table's list of partitions. A transaction may change it beside the table's writers.
pub const PARTITION_CHANGES: &str = "partition changes";

impl Definition {
    /// Whether the column with this id has the annotation [`UNCHECKED_DOMAIN`].
    pub fn has_unchecked_domain(&self, column: u16) -> bool {
        self.annotation(Subject::Column(column), UNCHECKED_DOMAIN)
            .is_some()
    }

    /// The annotations that define the table's triggers.
    pub(crate) fn triggers(&self) -> impl Iterator<Item = (&(Subject, String), &String)> {
        (self.annotations.iter()).filter(|((_, label), _)| label.starts_with(TRIGGER_NOTE))
    }

    /// Looks up the annotation with this label on the index or constraint named `member`.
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

    /// Returns the column ids in the [`DELETE_SETS`] annotation of the foreign key named `key`.
    pub fn delete_sets(&self, key: &str) -> Vec<u16> {
        let ids = self.member_annotation(key, DELETE_SETS).unwrap_or_default();
        ids.split(' ').filter_map(|id| id.parse().ok()).collect()
    }
}
