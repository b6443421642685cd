//! Finds the cheapest order of costly joins, by dynamic programming over the connected sets of inputs.
//!
//! The keys of a hash table filter the scans on the other side of its join, however deep those are. A later join can
//! therefore make an earlier one cheaper. So each cost has parts, each with the inputs whose filters reduce it:
//!
//! ```text
//!   sales JOIN days:   fixed 150,000 | 150,000 {sales} for its rows | 180,000 {sales} to probe | 400 {days} to build
//!   ... JOIN stores, whose keys keep 10% of sales:   150,000 | 15,000 {sales, stores} | 18,000 {sales, stores} | 400 {days}
//! ```

use aurora_datum::{Result, interrupt};
use aurora_sql_catalog::AccessPaths;
use aurora_sql_plan::{Comparison, Expr, ExprKind, JoinKind};
use rustc_hash::FxHashMap;

use crate::optimize::Optimizer;
use crate::optimize::cost::{
    BUILD_COST, COSTLY, Estimate, PROBE_COST, Planned, ROW_COST, SEEK_COST, subquery_cost,
};
use crate::optimize::estimates::sample::KEPT_ROWS;
use crate::optimize::joins::Joins;
use crate::optimize::joins::graph::{Graph, Inputs, has, only};
use crate::optimize::joins::method::{Chosen, Method, Side};

/// More inputs keep their greedy order.
const INPUTS_MAX: usize = 12;
/// The joins of two sets that one statement may rate. It bounds the time of planning.
pub(in crate::optimize) const SPLITS_MAX: usize = 100_000;
/// A search rates one join for so much of the first plan's cost, and then takes about half as long as that plan would.
const SPLIT_COST: f64 = 30.0;
/// Passing over so many pairs of sets that cannot be joined takes as long as rating one.
const SKIPS_PER_SPLIT: usize = 100;
/// The work of rating one join, in the units of [`interrupt::spend`].
const SPLIT_UNITS: usize = 1000;

// The costs of a row in a batch.
const OUTPUT_COST: f64 = 0.05;
const FILTER_KEY_COST: f64 = 0.1;
const FILTER_ROW_COST: f64 = 0.02;
/// The executor makes no filter of more keys.
const FILTER_KEYS_MAX: f64 = 1e6;
/// A filter may be missing when the plan runs, as when its keys exceed the memory limit. So this share of what it saves in
/// earlier joins does not count, and the joins that remove the most rows come first.
const DOUBT: f64 = 0.2;

#[derive(Clone, Copy, PartialEq)]
enum Step {
    Lookup,
    RightFirst,
    LeftFirst,
}

/// A way to join a set of inputs.
struct Tree {
    /// The left side of its last join, and the method. A single input has none.
    last: Option<(Inputs, Step)>,
    rows: f64,
    startup: f64,
    total: f64,
    fixed: f64,
    /// The rest of the total. A filter on any of a part's inputs reduces that part.
    parts: Vec<(Inputs, f64)>,
    /// The inputs that a filter can reach, which are those that are not looked up.
    reached: Inputs,
}

impl Tree {
    fn summed(mut self) -> Tree {
        self.total = self.fixed + self.parts.iter().map(|(_, cost)| cost).sum::<f64>();
        self.startup = self.startup.min(self.total);
        self
    }
}

/// The keys of one side of a hash join, as a filter for the other.
struct Filter {
    targets: Inputs,
    share: f64,
    values: f64,
}

/// What is expected of one lookup, for a value like any other.
#[derive(Clone, Copy)]
struct Lookup {
    cost: f64,
    rows: f64,
}

struct Search<'g, 'j> {
    graph: &'g Graph<'j>,
    /// The best tree of each set, if it has one.
    trees: Vec<Option<Tree>>,
    /// The lookups in an input, by the positions of the links and tests that it can use.
    lookups: FxHashMap<(usize, Vec<usize>), Option<Lookup>>,
    build_cost: f64,
}

fn members(set: Inputs) -> Vec<usize> {
    (0..INPUTS_MAX).filter(|input| has(set, *input)).collect()
}

impl Search<'_, '_> {
    fn leaf(&self, input: usize) -> Tree {
        let (own, rows) = (&self.graph.inputs[input], self.graph.inputs[input].rows);
        let (estimate, fixed) = (own.side.planned.estimate, own.scanning);
        let tree = Tree {
            last: None,
            rows,
            startup: estimate.startup,
            total: 0.0,
            fixed,
            parts: vec![(1 << input, estimate.total - fixed + rows * OUTPUT_COST)],
            reached: 1 << input,
        };
        tree.summed()
    }

    fn kind(&self, right: Inputs) -> JoinKind {
        only(right).map_or(JoinKind::Inner, |input| self.graph.inputs[input].kind)
    }

    /// The trees of two sets, if they may be joined. A cross product needs a side that has no further condition.
    fn sides(&self, left: Inputs, right: Inputs) -> Option<(&Tree, &Tree)> {
        let trees = self.trees[left].as_ref().zip(self.trees[right].as_ref())?;
        let neighbors = |set: Inputs| {
            let own = self.graph.inputs.iter().enumerate();
            let own = own.filter(|(at, _)| has(set, *at));
            own.fold(0, |all, (_, input)| all | input.neighbors) & !set
        };
        let may_join = match only(right).map(|input| &self.graph.inputs[input]) {
            Some(input) if input.kind != JoinKind::Inner => input.needs & !left == 0,
            _ => neighbors(left) & right != 0 || neighbors(left) == 0 || neighbors(right) == 0,
        };
        (may_join && self.kind(left) == JoinKind::Inner).then_some(trees)
    }

    fn filters(&self, (source, rows): (Inputs, f64), target: Inputs) -> Vec<Filter> {
        let graph = self.graph;
        let links = graph.links.iter().filter(|of| of.connects(source, target));
        let filters = links.filter_map(|link| {
            let values = graph.values(link, source, rows);
            let mut filtered = link.keys.iter().enumerate().filter(|(_, key)| {
                has(target, key.input) && values <= key.filter_values_max.min(FILTER_KEYS_MAX)
            });
            let (at, first) = filtered.next()?;
            Some(Filter {
                targets: filtered.fold(1 << first.input, |set, (_, key)| set | (1 << key.input)),
                share: (link.shares[link.first_in(source)?][at] * values).min(1.0),
                values,
            })
        });
        filters.collect()
    }

    /// The cost of a join's conditions and of its result, for each of its rows.
    fn row_cost(&self, left: Inputs, right: Inputs) -> f64 {
        let tests = self.graph.tests.iter();
        let tests = tests.filter(|test| test.connects(left, right));
        let on = only(right).map_or(0.0, |input| subquery_cost(self.graph.inputs[input].on));
        OUTPUT_COST + on + tests.map(|test| OUTPUT_COST + test.cost).sum::<f64>()
    }

    /// A hash join, or without keys a loop over all pairs.
    fn hashed(&self, (left, right): (Inputs, Inputs), rows: f64, step: Step) -> Option<Tree> {
        let ((ours, theirs), kind) = (self.sides(left, right)?, self.kind(right));
        let (source, target, filters) = match (step, kind) {
            (Step::LeftFirst, _) => (ours, theirs, self.filters((left, ours.rows), right)),
            (_, JoinKind::Inner | JoinKind::Semi) => (
                theirs,
                ours,
                self.filters((right, theirs.rows), ours.reached),
            ),
            _ => (theirs, ours, Vec::new()),
        };
        let doubt = if target.last.is_some() { DOUBT } else { 0.0 };
        let reduced = |(inputs, cost): (Inputs, f64)| {
            let own = filters.iter().filter(|filter| filter.targets & inputs != 0);
            match own.map(|filter| filter.share).reduce(f64::min) {
                Some(share) => (
                    inputs | source.reached,
                    cost * (share + (1.0 - share) * doubt),
                ),
                None => (inputs, cost),
            }
        };
        let mut probe = (ours.reached, ours.rows * PROBE_COST);
        let mut build = (theirs.reached, theirs.rows * self.build_cost);
        let mut startup = ours.startup + theirs.total + build.1;
        if step == Step::LeftFirst {
            (probe.1, build) = (probe.1 + ours.rows * BUILD_COST, reduced(build));
            startup = f64::INFINITY;
        } else if kind != JoinKind::Inner
            || self.graph.links.iter().any(|of| of.connects(left, right))
        {
            probe = reduced(probe);
        } else {
            probe = (left | right, ours.rows * theirs.rows * ROW_COST);
        }
        let reached = ours.reached | theirs.reached;
        let parts = target.parts.iter().copied().map(reduced);
        let parts = parts.chain(source.parts.iter().copied());
        let filtering = (
            target.reached,
            filters.len() as f64 * target.rows * FILTER_ROW_COST,
        );
        let own = [
            probe,
            build,
            filtering,
            (reached, rows * self.row_cost(left, right)),
        ];
        let tree = Tree {
            last: Some((left, step)),
            rows,
            startup,
            total: 0.0,
            fixed: ours.fixed
                + theirs.fixed
                + filters
                    .iter()
                    .map(|of| of.values * FILTER_KEY_COST)
                    .sum::<f64>(),
            parts: parts.chain(own).collect(),
            reached,
        };
        Some(tree.summed())
    }

    /// A nested loop.
    fn looked_up(&self, (left, right): (Inputs, Inputs), rows: f64, each: Lookup) -> Option<Tree> {
        let ours = self.trees[left].as_ref()?;
        // Common values find more rows than others.
        let usual = (each.rows * ours.rows).max(1.0);
        let cost = ours.rows
            * (each.cost + (each.cost - SEEK_COST).max(0.0) * (rows / usual - 1.0).max(0.0))
            + rows * self.row_cost(left, right);
        let tree = Tree {
            last: Some((left, Step::Lookup)),
            rows,
            startup: ours.startup + each.cost,
            parts: [&ours.parts[..], &[(ours.reached, cost)]].concat(),
            ..*ours
        };
        Some(tree.summed())
    }

    fn offer(&mut self, set: Inputs, tree: Option<Tree>) {
        if let Some(tree) = tree
            && (self.trees[set].as_ref()).is_none_or(|best| tree.total < best.total)
        {
            self.trees[set] = Some(tree);
        }
    }
}

impl Optimizer<'_> {
    /// The cheapest plan for all rows. `None` if the search cannot be made, or would not repay a plan of this `cost`.
    pub(super) fn searched_order(&mut self, joins: &Joins, cost: f64) -> Result<Option<Planned>> {
        let count = joins.sides.len() + joins.later.len();
        if count > INPUTS_MAX || self.access_paths == AccessPaths::Off {
            return Ok(None);
        }
        let cost = cost + self.hidden_rows(joins);
        let splits = ((cost / SPLIT_COST) as usize).min(self.splits_left);
        let skipped = 3_usize.pow(count as u32) / SKIPS_PER_SPLIT;
        if cost < COSTLY || splits <= skipped {
            return Ok(None);
        }
        let floor = self.splits_left - splits;
        self.splits_left -= skipped;
        let Some(graph) = self.join_graph(joins)? else {
            return Ok(None);
        };
        let mut search = Search {
            graph: &graph,
            trees: vec![],
            lookups: FxHashMap::default(),
            build_cost: self.avoidable(BUILD_COST),
        };
        // A set comes after all its subsets.
        for set in 0..=graph.all() {
            let leaf = only(set).map(|input| search.leaf(input));
            search.trees.push(leaf);
            if set.count_ones() > 1 {
                self.search_set(&mut search, set)?;
            }
            if self.splits_left <= floor {
                return Ok(None);
            }
        }
        let joined = self.join_tree(&search, graph.all())?;
        Ok(joined.map(|(side, _)| self.filter(side.planned, graph.last.clone())))
    }

    /// The rows that a first plan may have overlooked: those of a common key, which a condition on a small table can select.
    fn hidden_rows(&self, joins: &Joins) -> f64 {
        let rows_of = |(key, other): (&Expr, &Expr)| {
            let slot = other.as_slot()?;
            let side = joins.sides.iter().find(|side| side.slots.contains(&slot))?;
            let is_selected = !side.source.as_ref()?.conditions.is_empty()
                && self.column_size(other)?.0 <= KEPT_ROWS as f64;
            Some(
                self.frequencies(key).filter(|_| is_selected)?.top_share()
                    * self.column_size(key)?.0,
            )
        };
        let pairs = joins.conditions.iter().filter_map(|of| match &of.kind {
            ExprKind::Compare(Comparison::Eq, a, b) => Some([(&**a, &**b), (&**b, &**a)]),
            _ => None,
        });
        pairs.flatten().filter_map(rows_of).sum()
    }

    fn search_set(&mut self, search: &mut Search<'_, '_>, set: Inputs) -> Result<()> {
        let (mut rows, mut right) = (None, (set - 1) & set);
        while right != 0 {
            if search.sides(set ^ right, right).is_some() {
                let rows = *rows.get_or_insert_with(|| search.graph.rows(set));
                self.splits_left = self.splits_left.saturating_sub(1);
                interrupt::spend(SPLIT_UNITS)?;
                search.offer(
                    set,
                    search.hashed((set ^ right, right), rows, Step::RightFirst),
                );
                // An inner join swaps its sides instead.
                if search.kind(right) != JoinKind::Inner {
                    search.offer(
                        set,
                        search.hashed((set ^ right, right), rows, Step::LeftFirst),
                    );
                }
            }
            right = (right - 1) & set;
        }
        let Some((rows, to_beat)) = search.trees[set]
            .as_ref()
            .map(|best| (best.rows, best.total))
        else {
            return Ok(());
        };
        for input in members(set) {
            let (left, right) = (set ^ (1 << input), 1 << input);
            let may_win = (search.sides(left, right))
                .is_some_and(|(ours, _)| ours.total + ours.rows * SEEK_COST < to_beat);
            if may_win && let Some(each) = self.lookup_cost(search, left, input)? {
                search.offer(set, search.looked_up((left, right), rows, each));
            }
        }
        Ok(())
    }

    fn lookup_cost(
        &mut self,
        search: &mut Search<'_, '_>,
        left: Inputs,
        input: usize,
    ) -> Result<Option<Lookup>> {
        let (graph, right) = (search.graph, 1 << input);
        let links = graph.links.iter().map(|link| link.connects(left, right));
        let usable = links.chain(graph.tests.iter().map(|test| test.connects(left, right)));
        let usable = usable.enumerate().filter(|(_, is_usable)| *is_usable);
        let key = (input, usable.map(|(at, _)| at).collect());
        if let Some(cost) = search.lookups.get(&key) {
            return Ok(*cost);
        }
        let (own, conditions) = (
            &graph.inputs[input],
            graph.conditions(&members(left), &[input]),
        );
        let cost = (self.lookup(own.kind, own.side, &conditions)?).map(|(each, cost)| Lookup {
            cost,
            rows: each.estimate.rows,
        });
        search.lookups.insert(key, cost);
        Ok(cost)
    }

    /// The plan of the best tree of a set, and its inputs from left to right.
    fn join_tree(
        &mut self,
        search: &Search<'_, '_>,
        set: Inputs,
    ) -> Result<Option<(Side, Vec<usize>)>> {
        let Some(tree) = &search.trees[set] else {
            return Ok(None);
        };
        let Some((left, step)) = tree.last else {
            return Ok(only(set).map(|at| (search.graph.inputs[at].side.clone(), vec![at])));
        };
        let (Some((ours, first)), Some((theirs, second))) = (
            self.join_tree(search, left)?,
            self.join_tree(search, set ^ left)?,
        ) else {
            return Ok(None);
        };
        let (kind, conditions) = (
            search.kind(set ^ left),
            search.graph.conditions(&first, &second),
        );
        let method = match step {
            Step::Lookup => (self.lookup(kind, &theirs, &conditions)?)
                .map_or(Method::RightFirst, |(each, _)| {
                    Method::Lookup(Box::new(each.plan))
                }),
            Step::RightFirst => Method::RightFirst,
            Step::LeftFirst => Method::LeftFirst,
        };
        let estimate = Estimate {
            startup: tree.startup,
            ..Estimate::of(tree.rows, tree.total)
        };
        let joined = self.join_by(
            Chosen { method, estimate },
            kind,
            (ours, theirs),
            conditions,
        );
        Ok(Some((joined, [first, second].concat())))
    }
}
