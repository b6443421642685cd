//! Detects definitions and values that need feature level 10, a version of the stored format that older releases cannot
//! read.
//!
//! The engine can detect expressions that call into the SQL layer, and the definition fields that level 10 added. It
//! cannot inspect what the SQL layer stores as text, so a transaction whose text needs level 10 annotates the tables
//! that it changes. A cluster that replays this one's change log raises its own level when it sees the annotation.

use crate::catalog::spec::TableSpec;
use crate::schema::definition::{Annotations, Subject};
use crate::schema::evolve::NewConstraint;
use crate::schema::index::{IndexOn, IndexSpec};
use crate::txn::Txn;

fn level_annotation(level: u8) -> (Subject, String) {
    (Subject::Table, format!("feature level {level}"))
}

impl Txn {
    /// Annotates every table that the transaction redefines from now on as needing level 10.
    pub fn require_level_10(&mut self) {
        self.needs_level_10 = true;
    }

    /// Annotates every table that the transaction redefines from now on as needing `level`, which is above 10.
    pub fn require_level(&mut self, level: u8) {
        self.later_level = self.later_level.max(Some(level));
    }

    /// Whether the transaction has written an infinite date or timestamp. If so, the feature level must be raised
    /// before it commits.
    pub fn has_infinity(&self) -> bool {
        self.writes.has_infinity
    }

    /// Adds the annotation for the level that the transaction needs, if any.
    pub fn mark_level(&self, annotations: &mut Annotations) {
        annotations.extend(
            self.needs_level_10
                .then(|| (level_annotation(10), String::new())),
        );
        annotations.extend(
            self.later_level
                .map(|level| (level_annotation(level), String::new())),
        );
    }
}

impl IndexSpec {
    /// Whether storing the index definition needs feature level 10.
    pub fn needs_level_10(&self) -> bool {
        let mut parts = self.parts.iter();
        self.nulls_equal
            || self
                .filter
                .as_ref()
                .is_some_and(|filter| filter.has_sql_call())
            || parts.any(|(on, _)| matches!(on, IndexOn::Expr(expr) if expr.has_sql_call()))
    }
}

impl NewConstraint {
    /// Whether storing the constraint needs feature level 10. For a foreign key, [`IndexSpec::needs_level_10`] of its
    /// index decides.
    pub fn needs_level_10(&self) -> bool {
        matches!(self, NewConstraint::Check(check) if check.condition.has_sql_call())
    }
}

impl TableSpec {
    /// Whether a transaction has annotated the table as needing this feature level.
    pub fn is_marked_with_level(&self, level: u8) -> bool {
        self.annotations.contains_key(&level_annotation(level))
    }

    /// Whether storing the table definition needs feature level 10.
    pub fn needs_level_10(&self) -> bool {
        self.annotations.contains_key(&level_annotation(10))
            || self.declarations.iter().any(|(_, of)| of.is_extended())
            || self
                .checks
                .iter()
                .any(|check| check.condition.has_sql_call())
            || self.indexes.iter().any(IndexSpec::needs_level_10)
            || self.references.iter().any(|of| !of.keys.is_empty())
    }
}
