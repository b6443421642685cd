//! A scan that gives its rows in the order of their distance from a vector.

use std::sync::Arc;

use aurora_engine::Index;
use aurora_vector::{Element, Metric, Space};

use crate::plan::{Expr, ExprKind, Slot};

/// The rest of the scan's access serves a reader who wants more rows than a search finds.
#[derive(Clone, Debug, PartialEq)]
pub struct Nearest {
    /// A call whose first argument is the row's vector. The second, the *query*, is the same for all rows.
    pub distance: Expr,
    /// With an index, the search is approximate, so the scan may miss rows.
    pub index: Option<Arc<Index>>,
    /// The rows that the reader is expected to take.
    pub wanted: usize,
    /// The number of nearest rows among which so many are expected to pass the conditions.
    pub candidates: usize,
    pub table_rows: usize,
    /// The slots of the scan's columns.
    pub slots: Vec<Slot>,
}

impl Nearest {
    /// Beyond so many candidates, scanning all vectors is faster than searching an index.
    pub fn candidates_max(table_rows: usize) -> usize {
        (table_rows / 64).max(400)
    }

    /// The row's vector and the query.
    pub fn operands(&self) -> &[Expr] {
        self.distance
            .as_distance()
            .map_or(&[], |(_, operands)| operands)
    }
}

impl Expr {
    /// The space and the two operands, if this is a distance between vectors.
    pub fn as_distance(&self) -> Option<(Space, &[Expr])> {
        let ExprKind::Call(function, operands) = &self.kind else {
            return None;
        };
        let metric = match function.name {
            _ if function.extension != Some("vector") => return None,
            "l2_distance" => Metric::L2,
            "cosine_distance" => Metric::Cosine,
            "l1_distance" => Metric::L1,
            name => Metric::ALL.into_iter().find(|it| it.operator() == name)?,
        };
        let element = function
            .parameter_type(0)?
            .embedding()
            .unwrap_or(Element::Bit);
        Some((Space { element, metric }, &operands[..]))
    }
}
