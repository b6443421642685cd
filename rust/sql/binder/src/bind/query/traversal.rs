//! SEARCH and CYCLE, which add columns to a recursive query.
//!
//! Each added column has one value in the first rows, and another that follows from its value in the round before.
//! For `SEARCH DEPTH FIRST BY id SET path`, these are `ARRAY[ROW(id)]` and `path || ROW(id)`.

use aurora_datum::{Datum, Result, Type};
use aurora_sql_catalog::error::repeated_column;
use aurora_sql_plan::{Comparison, Expr, ExprKind, Plan, Quantifier, Query};
use aurora_sql_syntax::queries::{Cycle, Search, Traversal};
use aurora_sql_syntax::recurse;

use crate::bind::expr::compare::check_comparable;
use crate::bind::expr::literal::array_of;
use crate::bind::expr::record;
use crate::bind::scope::{Clause, Column};
use crate::bind::{Binder, Rows, syntax_error, unsupported};

/// The values of an added column.
struct Added {
    first: Expr,
    step: Expr,
}

/// The values of some columns in the first rows, and in those of the step.
type Keys = [Vec<Expr>; 2];

fn keys_of(names: &[String], columns: &[Column], terms: [&Query; 2]) -> Result<Keys> {
    let mut positions = Vec::new();
    for name in names {
        let Some(position) = columns.iter().position(|column| column.name == *name) else {
            return syntax_error(format!(
                "column \"{name}\" is not in the WITH query's column list"
            ));
        };
        if positions.contains(&position) {
            return repeated_column(name);
        }
        check_comparable(columns[position].ty)?;
        positions.push(position);
    }
    Ok(terms.map(|term| {
        positions
            .iter()
            .map(|at| Expr::slot(term.slots[*at], columns[*at].ty))
            .collect()
    }))
}

/// The work table of a recursion, if the rows of its step still have its slots.
fn work_table(plan: &mut Plan, recursion: usize) -> Option<&mut Plan> {
    match plan {
        Plan::WorkTable { id, .. } if *id == recursion => Some(plan),
        Plan::With { input, .. } => recurse(move || work_table(input, recursion)),
        Plan::Aggregate(_) | Plan::Distinct { .. } | Plan::Set { .. } | Plan::Recursive { .. } => {
            None
        }
        _ => plan
            .inputs_mut()
            .into_iter()
            .find_map(|input| recurse(move || work_table(input, recursion))),
    }
}

impl Binder<'_> {
    /// The added columns, as the work table has them: that of SEARCH, then the mark and the path of CYCLE.
    pub(crate) fn traversal_columns(&mut self, clauses: &Traversal) -> Result<Vec<Column>> {
        let (mut added, path) = (Vec::new(), array_of(Type::Record)?);
        if let Some(search) = &clauses.search {
            added.push((
                &search.sequence,
                if search.is_depth_first {
                    path
                } else {
                    Type::Record
                },
            ));
        }
        if let Some(cycle) = &clauses.cycle {
            added.extend([
                (&cycle.mark, self.mark_values(cycle)?.1),
                (&cycle.path, path),
            ]);
        }
        let column =
            |(name, ty): (&String, Type)| Column::new(name.clone(), self.new_slot(name), ty);
        Ok(added.into_iter().map(column).collect())
    }

    /// `before` is the result of [`Binder::traversal_columns`].
    pub(crate) fn add_traversal(
        &mut self,
        rows: &mut Rows,
        clauses: &Traversal,
        before: &[Column],
    ) -> Result<()> {
        let mut plan = &mut rows.plan;
        while let Plan::With { input, .. } = plan {
            plan = input;
        }
        let Plan::Recursive {
            id,
            first,
            step,
            slots,
            ..
        } = plan
        else {
            return syntax_error("SEARCH and CYCLE need a recursive query");
        };
        let (mut added, mut conditions) = (Vec::new(), Vec::new());
        if let Some(search) = &clauses.search {
            added.push(self.search_column(
                search,
                before[0].expr(),
                keys_of(&search.columns, &rows.columns, [first, step])?,
            )?);
        }
        if let (Some(cycle), [.., mark, path]) = (&clauses.cycle, before) {
            let (columns, goes_on) = self.cycle_columns(
                cycle,
                [mark.expr(), path.expr()],
                keys_of(&cycle.columns, &rows.columns, [first, step])?,
            )?;
            added.extend(columns);
            conditions.push(goes_on);
        }
        let Some(read) = work_table(&mut step.plan, *id) else {
            return unsupported(
                "SEARCH or CYCLE with groups, DISTINCT or a set operation in the recursive term",
            );
        };
        *read = read.clone().filtered(conditions);
        for (column, before) in added.into_iter().zip(before) {
            let name = before.name.clone();
            if rows.columns.iter().any(|known| known.name == name) {
                return syntax_error(format!(
                    "column name \"{name}\" is already used in the WITH query"
                ));
            }
            for (term, value) in [(&mut **first, column.first), (&mut **step, column.step)] {
                let slot = self.new_slot(&name);
                term.plan = std::mem::replace(&mut term.plan, Plan::one_row())
                    .computing(vec![(slot, value)]);
                term.slots.push(slot);
            }
            let slot = self.new_slot(&name);
            slots.push(slot);
            rows.columns.push(Column {
                slot,
                ..before.clone()
            });
        }
        Ok(())
    }

    /// The keys of all rows on the way to a row.
    fn path_column(&mut self, before: Expr, keys: Keys) -> Result<Added> {
        let [first, last] =
            keys.map(|key| Expr::new(ExprKind::Array(vec![record(key)]), before.ty));
        let step = self.call("array_cat", vec![before, last])?;
        Ok(Added { first, step })
    }

    fn search_column(&mut self, search: &Search, before: Expr, keys: Keys) -> Result<Added> {
        if search.is_depth_first {
            return self.path_column(before, keys);
        }
        let [mut first, mut step] = keys;
        let number = |value| Expr::constant(Datum::Int(value), Type::Int8);
        let depth = Expr::field(before, 0, Type::Int8);
        first.insert(0, number(0));
        step.insert(0, self.operator("+", vec![depth, number(1)])?);
        Ok(Added {
            first: record(first),
            step: record(step),
        })
    }

    /// The marks of a row that closes a cycle and of any other, and their type.
    fn mark_values(&mut self, cycle: &Cycle) -> Result<(Vec<Expr>, Type)> {
        let values = match &cycle.values {
            Some(trees) => self.in_clause(Clause::Plain("CYCLE"), |binder| binder.exprs(trees))?,
            None => vec![Expr::boolean(true), Expr::boolean(false)],
        };
        self.unify(values, "CYCLE")
    }

    /// The mark and the path, and the condition on the rows from which the recursion goes on.
    fn cycle_columns(
        &mut self,
        cycle: &Cycle,
        [mark, visited]: [Expr; 2],
        keys: Keys,
    ) -> Result<([Added; 2], Expr)> {
        let (values, ty) = self.mark_values(cycle)?;
        let (key, path) = (
            record(keys[1].clone()),
            self.path_column(visited.clone(), keys)?,
        );
        let closes = ExprKind::CompareArray(
            Comparison::Eq,
            Quantifier::Any,
            Box::new(key),
            Box::new(visited),
        );
        let goes_on = self.compare(Comparison::Ne, mark, values[0].clone())?;
        let first = values[1].clone();
        let step = Expr::case([vec![Expr::new(closes, Type::Bool)], values].concat(), ty);
        Ok(([Added { first, step }, path], goes_on))
    }
}
