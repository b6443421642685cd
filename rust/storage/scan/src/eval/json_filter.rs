//! Tests a condition on a JSON column directly on a page's bytes, without the expression evaluator.

use aurora_page::{SealedData, VarCell};

use crate::expr::{BoundJsonQuery, Comparison, Datum, Node, Typed};
use crate::view::PageView;

/// The comparison of a JSON query's result with a constant.
pub(crate) struct JsonFilter<'c> {
    query: &'c BoundJsonQuery,
    comparison: Comparison,
    constant: &'c Datum<'static>,
    /// Whether only a document with the query's strings can pass.
    needs_match: bool,
}

impl<'c> JsonFilter<'c> {
    pub(crate) fn of(condition: &'c Typed) -> Option<JsonFilter<'c>> {
        static TRUE: Datum<'static> = Datum::Bool(true);
        let (value, comparison, constant) = match &condition.node {
            Node::Not(of) => (&**of, Comparison::Ne, &TRUE),
            Node::Compare(comparison, left, right) => match &right.node {
                Node::Literal(constant) if left.kind == right.kind && !constant.is_null() => {
                    (&**left, *comparison, constant)
                }
                _ => return None,
            },
            _ => (condition, Comparison::Eq, &TRUE),
        };
        let Node::Json(document, query) = &value.node else {
            return None;
        };
        let needs_match =
            comparison == Comparison::Eq && matches!(constant, Datum::Bool(true) | Datum::Exact(0));
        matches!(document.node, Node::Column(_)).then_some(JsonFilter {
            query,
            comparison,
            constant,
            needs_match,
        })
    }

    /// Returns `None` after an error.
    fn passes(&self, document: &[u8]) -> Option<bool> {
        if self.needs_match && !self.query.may_match(document) {
            return Some(false);
        }
        let value = self.query.apply(document).ok()?;
        Some(!value.is_null() && self.comparison.holds(value.order(self.constant)))
    }

    /// Returns the mask of the rows that pass. Only the rows that need the expression evaluator stay in `mask`: nulls,
    /// overflow values, values in a dictionary, and those that raise an error.
    pub(crate) fn decide(
        &self,
        page: &PageView<'_>,
        page_column: usize,
        mask: &mut [u8],
    ) -> Vec<u8> {
        let mut passed = vec![0; mask.len()];
        let rows = mask
            .iter_mut()
            .enumerate()
            .filter(|(_, selected)| **selected != 0);
        let mut test = |at: usize, selected: &mut u8, document: &[u8]| {
            if let Some(passes) = self.passes(document) {
                (passed[at], *selected) = (u8::from(passes), 0);
            }
        };
        if let PageView::Leaf(leaf) = page {
            let texts = leaf.var_column(page_column);
            for (at, selected) in rows {
                if let Some(VarCell::Bytes(document @ [_, ..])) =
                    texts.as_ref().map(|of| of.get(at as u16))
                {
                    test(at, selected, document);
                }
            }
        } else if let Some(sealed) = page.column(page_column).sealed
            && let SealedData::Var { offsets, bytes } = sealed.data
        {
            for (at, selected) in
                rows.filter(|(at, _)| !sealed.is_overflow(*at) && !sealed.is_null(*at))
            {
                if let Some(document) =
                    bytes.get(offsets.get(at) as usize..offsets.get(at + 1) as usize)
                {
                    test(at, selected, document);
                }
            }
        }
        passed
    }
}
