//! SEARCH and CYCLE, which add columns to a recursive query.
//!
//! Each added column has one value in the first rows, and another that follows from its value in the round before.
//! For `SEARCH DEPTH FIRST BY id SET path`, these are `ARRAY[ROW(id)]` and `path || ROW(id)`.

use aurora_datum::{Datum, Modifier, Result, SqlState, Type};

use crate::bind::compare::check_comparable;
use crate::bind::expr::record;
use crate::bind::literal::array_of;
use crate::bind::scope::{Clause, Column};
use crate::bind::{Binder, Rows, syntax_error, unsupported};
use crate::error::fail;
use crate::plan::{Comparison, Expr, ExprKind, Plan, Quantifier, Query, Shape, Slot};
use crate::recurse;
use crate::syntax::queries::{Cycle, Search, Traversal};

struct Added {
    name: String,
    /// Its slot in the work table.
    before: Slot,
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
            return fail(
                SqlState::DUPLICATE_COLUMN,
                format!("column \"{name}\" specified more than once"),
            );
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
    pub(super) fn add_traversal(&mut self, rows: &mut Rows, clauses: &Traversal) -> Result<()> {
        let Plan::Recursive {
            id,
            first,
            step,
            slots,
            ..
        } = &mut rows.plan
        else {
            return syntax_error("SEARCH and CYCLE need a recursive query");
        };
        let (mut added, mut conditions) = (Vec::new(), Vec::new());
        if let Some(search) = &clauses.search {
            added.push(self.search_column(
                search,
                keys_of(&search.columns, &rows.columns, [first, step])?,
            )?);
        }
        if let Some(cycle) = &clauses.cycle {
            let (columns, goes_on) = self.cycle_columns(
                cycle,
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
        let widened = read
            .own_slots()
            .into_iter()
            .chain(added.iter().map(|column| column.before));
        *read = Plan::WorkTable {
            id: *id,
            slots: widened.collect(),
        }
        .filtered(conditions);
        for column in added {
            let (name, ty) = (column.name, column.first.ty);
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
                name,
                slot,
                ty,
                modifier: Modifier::None,
                base: None,
                shape: Shape::default(),
            });
        }
        Ok(())
    }

    /// The keys of all rows on the way to a row.
    fn path_column(&mut self, name: &str, keys: Keys) -> Result<Added> {
        let (before, ty) = (self.new_slot(name), array_of(Type::Record)?);
        let [first, last] = keys.map(|key| Expr::new(ExprKind::Array(vec![record(key)]), ty));
        let step = self.call("array_cat", vec![Expr::slot(before, ty), last])?;
        Ok(Added {
            name: name.to_owned(),
            before,
            first,
            step,
        })
    }

    fn search_column(&mut self, search: &Search, keys: Keys) -> Result<Added> {
        if search.is_depth_first {
            return self.path_column(&search.sequence, keys);
        }
        let (before, [mut first, mut step]) = (self.new_slot(&search.sequence), keys);
        let number = |value| Expr::constant(Datum::Int(value), Type::Int8);
        let depth = Expr::new(
            ExprKind::Field(Box::new(Expr::slot(before, Type::Record)), 0),
            Type::Int8,
        );
        first.insert(0, number(0));
        step.insert(0, self.operator("+", vec![depth, number(1)])?);
        Ok(Added {
            name: search.sequence.clone(),
            before,
            first: record(first),
            step: record(step),
        })
    }

    /// The mark and the path, and the condition on the rows from which the recursion goes on.
    fn cycle_columns(&mut self, cycle: &Cycle, keys: Keys) -> Result<([Added; 2], Expr)> {
        let values = match &cycle.values {
            Some(trees) => self.in_clause(Clause::Plain("CYCLE"), |binder| binder.exprs(trees))?,
            None => vec![Expr::boolean(true), Expr::boolean(false)],
        };
        let (values, ty) = self.unify(values, "CYCLE")?;
        let (key, path) = (
            record(keys[1].clone()),
            self.path_column(&cycle.path, keys)?,
        );
        let visited = Expr::slot(path.before, path.first.ty);
        let closes = ExprKind::CompareArray(
            Comparison::Eq,
            Quantifier::Any,
            Box::new(key),
            Box::new(visited),
        );
        let before = self.new_slot(&cycle.mark);
        let goes_on = self.compare(Comparison::Ne, Expr::slot(before, ty), values[0].clone())?;
        let first = values[1].clone();
        let step = Expr::new(
            ExprKind::Case([vec![Expr::new(closes, Type::Bool)], values].concat()),
            ty,
        );
        Ok((
            [
                Added {
                    name: cycle.mark.clone(),
                    before,
                    first,
                    step,
                },
                path,
            ],
            goes_on,
        ))
    }
}
