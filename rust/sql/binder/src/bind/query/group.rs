//! GROUP BY: grouping sets, and the rewrite of expressions over groups.

use aurora_datum::{Result, SqlState};
use aurora_engine::Timing;
use aurora_sql_catalog::{primary_index, primary_key};
use aurora_sql_plan::{Expr, ExprKind, Slot, SlotSet};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::name_of;
use aurora_sql_syntax::queries::{GROUPING_SETS, after_prefix, arguments_of};
use sqlparser::ast;

use crate::bind::Binder;
use crate::bind::expr::collate::unkeyed;
use crate::bind::expr::compare::check_comparable;
use crate::bind::expr::without_parentheses;
use crate::bind::query::select::Output;
use crate::bind::scope::{Clause, find_column};

const GROUPING_SETS_MAX: usize = 4096;

#[derive(Default)]
pub(crate) struct Groups {
    pub keys: Vec<(Slot, Expr)>,
    pub sets: Vec<Vec<usize>>,
    /// Whether an output that repeats another is a key of its own. Grouping sets can then have only one of the two.
    separates_outputs: bool,
    /// If so, the position of each output that is a key, and that of its key.
    pub outputs: Vec<(usize, usize)>,
    /// The values that are grouped by their collation keys, each with the position of its key.
    pub collated: Vec<(Expr, usize)>,
    /// In MySQL, the slots of the input that have one value in each group.
    pub determined: SlotSet,
}

#[derive(Clone, Copy, PartialEq)]
enum Sets {
    Listed,
    Rollup,
    Cube,
}

/// The elements of GROUPING SETS, ROLLUP or CUBE. Within another of these, the parser reads them as calls.
fn sets_in(item: &ast::Expr) -> Option<(Sets, Vec<&[ast::Expr]>)> {
    let (kind, lists) = match item {
        ast::Expr::GroupingSets(lists) => (Sets::Listed, lists),
        ast::Expr::Rollup(lists) => (Sets::Rollup, lists),
        ast::Expr::Cube(lists) => (Sets::Cube, lists),
        _ => {
            let names = [
                (Sets::Listed, GROUPING_SETS),
                (Sets::Rollup, "rollup"),
                (Sets::Cube, "cube"),
            ];
            return names.into_iter().find_map(|(kind, name)| {
                Some((
                    kind,
                    arguments_of(item, name)?
                        .into_iter()
                        .map(std::slice::from_ref)
                        .collect(),
                ))
            });
        }
    };
    Some((kind, lists.iter().map(Vec::as_slice).collect()))
}

fn too_many_sets<T>() -> Result<T> {
    fail(
        SqlState::STATEMENT_TOO_COMPLEX,
        format!("too many grouping sets: the limit is {GROUPING_SETS_MAX}"),
    )
}

impl Binder<'_> {
    pub(crate) fn group_by(
        &mut self,
        items: &[ast::Expr],
        outputs: &[Output<'_>],
    ) -> Result<Groups> {
        let distinct = items
            .first()
            .and_then(|first| after_prefix(first, "distinct"));
        let items = distinct
            .into_iter()
            .chain(&items[usize::from(distinct.is_some())..]);
        let mut groups = Groups {
            sets: vec![Vec::new()],
            separates_outputs: !self.is_mysql()
                && items.clone().any(|item| sets_in(item).is_some()),
            ..Groups::default()
        };
        for item in items {
            let choices = self.grouping_sets(item, outputs, &mut groups)?;
            if groups.sets.len() * choices.len() > GROUPING_SETS_MAX {
                return too_many_sets();
            }
            let extended = |set: &Vec<usize>| {
                choices
                    .iter()
                    .map(|choice| [&set[..], choice].concat())
                    .collect::<Vec<_>>()
            };
            groups.sets = groups.sets.iter().flat_map(extended).collect();
        }
        for set in &mut groups.sets {
            set.sort_unstable();
            set.dedup();
        }
        if distinct.is_some() {
            let mut seen = rustc_hash::FxHashSet::default();
            groups.sets.retain(|set| seen.insert(set.clone()));
        }
        Ok(groups)
    }

    /// The sets that one item of GROUP BY stands for.
    fn grouping_sets(
        &mut self,
        item: &ast::Expr,
        outputs: &[Output<'_>],
        groups: &mut Groups,
    ) -> Result<Vec<Vec<usize>>> {
        let Some((kind, elements)) = sets_in(item) else {
            return Ok(vec![self.group_keys(
                std::slice::from_ref(item),
                outputs,
                groups,
            )?]);
        };
        let mut lists = Vec::new();
        for element in elements {
            match element {
                [inner] if kind == Sets::Listed => {
                    lists.extend(self.grouping_sets(inner, outputs, groups)?)
                }
                trees => lists.push(self.group_keys(trees, outputs, groups)?),
            }
            if lists.len() > GROUPING_SETS_MAX {
                return too_many_sets();
            }
        }
        Ok(match kind {
            Sets::Rollup => (0..=lists.len())
                .rev()
                .map(|length| lists[..length].concat())
                .collect(),
            Sets::Cube if lists.len() > GROUPING_SETS_MAX.ilog2() as usize => {
                return too_many_sets();
            }
            Sets::Cube => {
                let subset = |mask: usize| {
                    (0..lists.len())
                        .filter(|bit| mask >> bit & 1 == 1)
                        .flat_map(|bit| lists[bit].clone())
                        .collect()
                };
                (0..1 << lists.len()).rev().map(subset).collect()
            }
            Sets::Listed => lists,
        })
    }

    /// The positions of some keys. A list in parentheses stands for its items.
    fn group_keys(
        &mut self,
        trees: &[ast::Expr],
        outputs: &[Output<'_>],
        groups: &mut Groups,
    ) -> Result<Vec<usize>> {
        let mut keys = Vec::new();
        for tree in trees {
            match without_parentheses(tree) {
                ast::Expr::Tuple(items) => keys.extend(self.group_keys(items, outputs, groups)?),
                _ => keys.push(
                    self.group_key(tree, outputs, groups)
                        .map_err(|error| self.locate(error, tree))?,
                ),
            }
        }
        Ok(keys)
    }

    fn group_key(
        &mut self,
        tree: &ast::Expr,
        outputs: &[Output<'_>],
        groups: &mut Groups,
    ) -> Result<usize> {
        // Unlike in ORDER BY, a column of the input hides an output column of its name.
        let is_input = match without_parentheses(tree) {
            ast::Expr::Identifier(name) => {
                find_column(self.dialect, &self.level.scope.columns, &name_of(name))?.is_some()
            }
            _ => false,
        };
        let output = if is_input {
            None
        } else {
            crate::bind::query::order::find_output(self.dialect, tree, outputs, "GROUP BY")?
        };
        let key = match output {
            Some(position) => {
                self.note_repeated(outputs[position].tree, tree);
                self.note_grouped_output(without_parentheses(tree), position);
                outputs[position].value.clone()
            }
            None => self.expr_in(Clause::GroupBy, tree)?,
        };
        let (key, level) = (self.typed(key)?, &self.level);
        let read = key.slots();
        if level.has_aggregate_in(&read) {
            return fail(
                SqlState::GROUPING_ERROR,
                "aggregate functions are not allowed in GROUP BY",
            )
            .map_err(|error| error.mysql(1056));
        }
        if level.has_window_call_in(&read) {
            return fail(
                SqlState::WINDOWING_ERROR,
                "window functions are not allowed in GROUP BY",
            );
        }
        check_comparable(key.ty)?;
        if groups.separates_outputs
            && self.group_value(key.clone())? == key
            && let Some(output) = output.or_else(|| outputs.iter().position(|of| of.value == key))
        {
            if let Some((_, position)) = groups.outputs.iter().find(|(own, _)| *own == output) {
                return Ok(*position);
            }
            let position = self.add_key(groups, key);
            groups.outputs.push((output, position));
            return Ok(position);
        }
        self.level.mysql.grouped.extend(key.as_slot());
        let compared = self.group_value(key.clone())?;
        let is_collated = compared != key;
        let position = groups
            .position(&compared)
            .unwrap_or_else(|| self.add_key(groups, compared));
        groups
            .collated
            .extend(is_collated.then_some((key, position)));
        Ok(position)
    }

    fn add_key(&mut self, groups: &mut Groups, key: Expr) -> usize {
        let name = key
            .as_slot()
            .map_or("key".to_owned(), |slot| self.slot_names[slot].clone());
        groups.keys.push((self.new_slot(name), key));
        groups.keys.len() - 1
    }

    /// Makes an expression read the keys of the groups. `input` has the slots of the rows that are grouped.
    pub(crate) fn over_groups(
        &mut self,
        expr: &mut Expr,
        groups: &mut Groups,
        input: &SlotSet,
    ) -> Result<()> {
        if let Some(position) = groups
            .position(expr)
            .filter(|_| !matches!(expr.kind, ExprKind::Constant(_)) || groups.sets.len() > 1)
        {
            expr.kind = ExprKind::Slot(groups.keys[groups.first_equal(position)].0);
            return Ok(());
        }
        if self.over_loose_groups(expr, groups, input)? {
            return Ok(());
        }
        if let Some(slot) = expr.as_slot().filter(|slot| input.contains(slot)) {
            if !self.follows_from_key(slot, groups) {
                let name = &self.slot_names[slot];
                let message = format!(
                    "column \"{name}\" must appear in the GROUP BY clause or be used in an aggregate function"
                );
                return fail(SqlState::GROUPING_ERROR, message);
            }
            let position = self.add_key(groups, expr.clone());
            groups.sets.iter_mut().for_each(|set| set.push(position));
            expr.kind = ExprKind::Slot(groups.keys[position].0);
            return Ok(());
        }
        let mut outcome = Ok(());
        let mut rewrite = |part: &mut Expr| {
            if outcome.is_ok() {
                outcome = self.over_groups(part, groups, input);
            }
        };
        expr.each_operand_mut(&mut rewrite);
        if let ExprKind::Subquery(subquery) = &mut expr.kind {
            subquery.query.plan.each_expr_mut(&mut rewrite);
        }
        outcome
    }

    /// Whether every grouping set has the primary key of the column's table.
    fn follows_from_key(&self, slot: Slot, groups: &Groups) -> bool {
        let mut tables = self
            .level
            .scope
            .relations
            .iter()
            .filter_map(|relation| relation.table.as_ref());
        tables
            .find(|(_, slots)| slots.contains(&slot))
            .is_some_and(|(table, slots)| {
                let has = |set: &Vec<usize>, column: usize| {
                    set.iter()
                        .any(|key| unkeyed(&groups.keys[*key].1).as_slot() == Some(slots[column]))
                };
                let key = primary_key(table.table());
                !key.is_empty()
                    && primary_index(table.table())
                        .is_none_or(|index| index.def.timing == Timing::Immediate)
                    && groups
                        .sets
                        .iter()
                        .all(|set| key.iter().all(|column| has(set, *column)))
            })
    }
}

impl Groups {
    /// Among the keys that equal this one, that of the first output. Other expressions read it.
    fn first_equal(&self, position: usize) -> usize {
        let equal =
            (self.outputs.iter()).filter(|(_, key)| self.keys[*key].1 == self.keys[position].1);
        equal.min().map_or(position, |(_, key)| *key)
    }

    pub fn position(&self, expr: &Expr) -> Option<usize> {
        // A column is the same key whether it is read as varchar or as text.
        self.keys
            .iter()
            .position(|(_, key)| key == expr || key.as_slot().is_some() && key.kind == expr.kind)
    }
}
