//! Plans a scan whose reader wants the first rows in the order of their distance from a vector.

use std::sync::Arc;

use aurora_datum::{Modifier, Result};
use aurora_engine::{Index, IndexSource};
use aurora_sql_plan::{Expr, ExprKind, JoinKind, Nearest, Plan, Scan, Slot};
use aurora_sql_syntax::recurse;
use aurora_vector::{Element, Space};

use crate::optimize::Optimizer;
use crate::optimize::cost::{Estimate, Goal, SEEK_COST};
use crate::optimize::scans::facts::{Facts, Subject, is_own, subject_of};

/// A search of an index visits about so many vectors for each candidate, and for at least so many candidates.
const VISITS_PER_CANDIDATE: f64 = 10.0;
const CANDIDATES_MIN: f64 = 40.0;

/// The goal's first key with the row's vector as its first operand, if a nearest scan can give that order.
pub(in crate::optimize) fn wanted_distance(scan: &Scan, goal: &Goal) -> Option<Expr> {
    let key = goal
        .order
        .first()
        .filter(|key| goal.is_limited() && !key.descending && !key.nulls_first)?;
    let (_, operands) = key
        .value
        .as_distance()
        .filter(|_| !key.value.is_volatile())?;
    let own = operands
        .iter()
        .position(|operand| is_own(scan, operand) && !operand.has_subquery())?;
    let is_fixed = operands[1 - own]
        .slots()
        .iter()
        .all(|slot| scan.position_of(*slot).is_none());
    let mut distance = key.value.clone();
    if let ExprKind::Call(_, operands) = &mut distance.kind {
        operands.swap(0, own);
    }
    is_fixed.then_some(distance)
}

/// The vectors that are the same in all rows of a plan, such as `v` in `FROM items, (SELECT $1::vector AS v) q`.
pub(in crate::optimize) fn constant_columns(plan: &Plan) -> Vec<(Slot, Expr)> {
    let below = |input: &Plan| recurse(|| constant_columns(input));
    match plan {
        Plan::Filter { input, .. } => below(input),
        Plan::Join(join) => match join.kind {
            JoinKind::Inner => [below(&join.left), below(&join.right)].concat(),
            JoinKind::Left | JoinKind::Semi | JoinKind::Anti => below(&join.left),
            JoinKind::Full => Vec::new(),
        },
        Plan::Compute { input, columns } => {
            let mut constants = below(input);
            for (slot, value) in columns {
                let copied = constants
                    .iter()
                    .find(|(own, _)| Some(*own) == value.as_slot());
                let value = copied.map_or(value, |(_, constant)| constant);
                if value.ty.embedding().is_some()
                    && value.slots().is_empty()
                    && !value.is_volatile()
                    && !value.has_subquery()
                {
                    let constant = value.clone();
                    constants.push((*slot, constant));
                }
            }
            constants
        }
        _ => Vec::new(),
    }
}

impl Optimizer<'_> {
    pub(in crate::optimize) fn nearest_access(
        &mut self,
        scan: &mut Scan,
        distance: Expr,
        goal: &Goal,
    ) -> Result<Estimate> {
        // The choice depends on the share of rows that pass, so even a simple statement samples them.
        let was_simple = self.is_simple;
        self.is_simple &= scan.conditions.is_empty();
        let unordered = self.choose_access(scan, &Goal::ALL);
        self.is_simple = was_simple;
        let (unordered, table_rows) = (unordered?, self.table_size(scan)?.max(1.0));
        let Some((space, [vector, _])) = distance.as_distance() else {
            return Ok(unordered);
        };
        let rows = if scan.conditions.is_empty() {
            table_rows
        } else {
            unordered.rows.min(table_rows)
        };
        let wanted = goal.rows.ceil().clamp(1.0, u32::MAX.into());
        let candidates = (wanted * table_rows / rows).min(u32::MAX.into());
        let visits = candidates.max(CANDIDATES_MIN) * VISITS_PER_CANDIDATE;
        let is_whole = scan
            .access
            .key_range()
            .is_some_and(|range| range.depth() == 0);
        // As in pgvector, the functions such as `l2_distance` are always exact.
        let may_approximate = matches!(&distance.kind, ExprKind::Call(function, _) if function.name == space.metric.operator());
        let pays = candidates as usize <= Nearest::candidates_max(table_rows as usize)
            && (is_whole || visits < rows);
        let index = self
            .vector_index(scan, vector, space)
            .filter(|_| may_approximate && pays);
        // Vectors of other dimensions have no distance, and a join may be what removes them.
        let column = vector.as_slot().and_then(|slot| scan.position_of(slot));
        let is_comparable = column
            .is_some_and(|at| self.is_simple || scan.table.columns[at].modifier != Modifier::None);
        let can_push = scan.access.key_range().is_some()
            && !scan.access.is_key_lookup(&scan.table)
            && is_comparable
            && space.element != Element::Bit;
        let startup = match index {
            Some(_) => visits,
            None if can_push => unordered.total,
            None => return Ok(unordered),
        };
        scan.access.nearest = Some(Box::new(Nearest {
            distance,
            index,
            wanted: wanted as usize,
            candidates: candidates as usize,
            table_rows: table_rows as usize,
            slots: Vec::new(),
        }));
        Ok(Estimate {
            rows,
            startup,
            total: startup + rows * SEEK_COST,
            sorted: 1,
        })
    }

    /// An index of these vectors that has all rows of the scan. A partial one has fewer others.
    fn vector_index(&mut self, scan: &Scan, vector: &Expr, space: Space) -> Option<Arc<Index>> {
        let (subject, facts) = (subject_of(scan, vector)?, Facts::of(scan));
        let holds_them = |index: &Index| {
            index.parts().all(|(source, _)| match source {
                IndexSource::Column(position) => subject == Subject::Column((*position).into()),
                IndexSource::Expr(bound) => {
                    matches!(&subject, Subject::Computed(stored) if stored == bound.expr())
                }
            })
        };
        let indexes = scan.table.table().indexes.iter();
        indexes
            .filter(|index| {
                index.is_usable() && index.vector_options().is_some_and(|it| it.space == space)
            })
            .filter(|index| holds_them(index) && self.covers(scan, &facts, index))
            .max_by_key(|index| index.filter().is_some())
            .cloned()
    }
}
