//! The inputs of adjacent joins and the conditions between them, reduced to the numbers that the search needs.
//!
//! The rows of a set of inputs do not depend on the order in which they are joined, so all orders compete on equal terms.

use aurora_datum::Result;
use aurora_sql_plan::{
    Comparison, Expr, ExprKind, JoinKind, Plan, SMALL_TABLE_ROWS, Slot, SlotSet,
};
use aurora_sql_syntax::recurse;

use crate::optimize::Optimizer;
use crate::optimize::conditions::equality;
use crate::optimize::cost::{Estimate, Planned, subquery_cost};
use crate::optimize::estimates::frequencies::{Frequencies, values_in_part};
use crate::optimize::joins::Joins;
use crate::optimize::joins::method::{FILTER_SHARE_MAX, Side};
use crate::optimize::scans::access::{batch_cost, indexed_by};

/// A set of inputs, with a bit for each.
pub(super) type Inputs = usize;

/// An anti join is assumed to keep at least this share of its rows.
const UNMATCHED_SHARE_MIN: f64 = 0.25;

pub(super) struct Input<'j> {
    pub side: &'j Side,
    /// Any kind other than `Inner` joins as the right side alone, with the conditions `on`, once the left has its `needs`.
    pub kind: JoinKind,
    pub on: &'j [Expr],
    pub needs: Inputs,
    pub rows: f64,
    /// The part of its cost that its scans have, which no filter reduces.
    pub scanning: f64,
    /// What it multiplies the rows of a join by.
    factor: f64,
    /// The inputs that it shares a condition with.
    pub neighbors: Inputs,
}

/// An expression over one input, which a join compares with those of others.
pub(super) struct Key {
    pub input: usize,
    value: Expr,
    /// Its distinct values in the rows of its input.
    values: f64,
    /// The most values with which another key filters it. It is zero if no filter reaches a scan.
    pub filter_values_max: f64,
}

/// Keys of different inputs that are all equal.
pub(super) struct Link {
    /// The key whose column has the fewest values comes first.
    pub keys: Vec<Key>,
    pub inputs: Inputs,
    /// For any two keys, the share of the pairs of rows in which they are equal.
    pub shares: Vec<Vec<f64>>,
    /// Whether it stands for one of the conditions `on` an input.
    is_of_input: bool,
}

/// Any other condition on several inputs.
pub(super) struct Test<'j> {
    condition: &'j Expr,
    inputs: Inputs,
    share: f64,
    pub cost: f64,
}

#[derive(Default)]
pub(super) struct Graph<'j> {
    pub inputs: Vec<Input<'j>>,
    pub links: Vec<Link>,
    pub tests: Vec<Test<'j>>,
    /// The conditions that follow all joins.
    pub last: Vec<Expr>,
    /// For each input, the earlier ones with which it has several keys, and how many more rows match than if those keys
    /// were independent.
    composite: Vec<Vec<(usize, f64)>>,
}

/// The keys of a link, each with its input.
type Members<'j> = Vec<(usize, &'j Expr)>;

pub(super) fn has(set: Inputs, input: usize) -> bool {
    set & (1 << input) != 0
}

fn is_within(part: Inputs, set: Inputs) -> bool {
    part & !set == 0
}

/// The input of a set that has exactly one.
pub(super) fn only(set: Inputs) -> Option<usize> {
    set.is_power_of_two().then(|| set.trailing_zeros() as usize)
}

fn inputs_of(members: &Members<'_>) -> Inputs {
    members.iter().fold(0, |set, (input, _)| set | (1 << input))
}

/// Adds an equality. It joins the groups that have its columns, unless one input would then have two keys in a group.
fn add_equality<'j>(groups: &mut Vec<Members<'j>>, pair: [(usize, &'j Expr); 2]) {
    let is_of_columns = |group: &Members<'_>| group.iter().all(|(_, key)| key.as_slot().is_some());
    let mut merged = pair.to_vec();
    let touched: Vec<usize> = (0..groups.len())
        .filter(|at| {
            let group = &groups[*at];
            is_of_columns(group) && pair.iter().any(|member| group.contains(member))
        })
        .collect();
    for member in touched.iter().flat_map(|at| &groups[*at]) {
        if !merged.contains(member) {
            merged.push(*member);
        }
    }
    if !is_of_columns(&merged) || inputs_of(&merged).count_ones() as usize != merged.len() {
        groups.push(pair.to_vec());
        return;
    }
    for at in touched.into_iter().rev() {
        groups.remove(at);
    }
    groups.push(merged);
}

impl Link {
    pub fn connects(&self, left: Inputs, right: Inputs) -> bool {
        self.inputs & left != 0 && self.inputs & right != 0
    }

    /// The position of its first key in a set.
    pub fn first_in(&self, set: Inputs) -> Option<usize> {
        self.keys.iter().position(|key| has(set, key.input))
    }
}

impl Test<'_> {
    pub fn connects(&self, left: Inputs, right: Inputs) -> bool {
        is_within(self.inputs, left | right) && self.inputs & left != 0 && self.inputs & right != 0
    }
}

impl Graph<'_> {
    pub fn all(&self) -> Inputs {
        (1 << self.inputs.len()) - 1
    }

    /// The rows of the join of some inputs.
    pub fn rows(&self, set: Inputs) -> f64 {
        if let Some(input) = only(set) {
            return self.inputs[input].rows;
        }
        let mut rows = 1.0;
        for (at, input) in self.inputs.iter().enumerate() {
            if has(set, at) {
                let present = self.composite[at].iter().filter(|(of, _)| has(set, *of));
                rows *= input.factor * present.map(|(_, more)| *more).fold(1.0, f64::max);
            }
        }
        for link in self.links.iter().filter(|link| !link.is_of_input) {
            let mut present = (0..link.keys.len()).filter(|at| has(set, link.keys[*at].input));
            if let Some(first) = present.next() {
                rows *= present.map(|at| link.shares[first][at]).product::<f64>();
            }
        }
        let tests = self.tests.iter().filter(|test| is_within(test.inputs, set));
        (rows * tests.map(|test| test.share).product::<f64>()).clamp(1.0, 1e30)
    }

    /// The distinct values of a link in the `rows` of a set.
    pub fn values(&self, link: &Link, set: Inputs, rows: f64) -> f64 {
        let present = link.keys.iter().filter(|key| has(set, key.input));
        present
            .map(|key| values_in_part(key.values, self.inputs[key.input].rows, rows))
            .fold(rows, f64::min)
    }

    /// The conditions of a join between two lists of inputs. Each link compares the first input of each list that has it.
    pub fn conditions(&self, left: &[usize], right: &[usize]) -> Vec<Expr> {
        if let [input] = right
            && self.inputs[*input].kind != JoinKind::Inner
        {
            return self.inputs[*input].on.to_vec();
        }
        let equalities = self.links.iter().filter(|link| !link.is_of_input);
        let equalities = equalities.filter_map(|link| {
            let key_in = |list: &[usize]| {
                let key_of = |input: &usize| link.keys.iter().find(|key| key.input == *input);
                list.iter().find_map(key_of).map(|key| key.value.clone())
            };
            Some(Expr::equal(key_in(left)?, key_in(right)?))
        });
        let [left, right] =
            [left, right].map(|list| list.iter().fold(0, |set, at| set | (1 << at)));
        let tests = self.tests.iter().filter(|test| test.connects(left, right));
        equalities
            .chain(tests.map(|test| test.condition.clone()))
            .collect()
    }

    /// The inner inputs that an expression reads.
    fn read_by(&self, expr: &Expr) -> Inputs {
        let slots = expr.slots();
        let is_read = |(_, input): &(usize, &Input<'_>)| {
            input.kind == JoinKind::Inner && !input.side.slots.is_disjoint(&slots)
        };
        let read = self.inputs.iter().enumerate().filter(is_read);
        read.fold(0, |set, (at, _)| set | (1 << at))
    }

    fn is_indexed(&self, expr: &Expr) -> bool {
        let mut sources = self.inputs.iter().flat_map(|input| &input.side.source);
        expr.as_slot()
            .is_some_and(|slot| sources.any(|source| indexed_by(&source.plan, slot).is_some()))
    }

    /// A subquery that runs for each row waits for the remaining joins, if those leave fewer rows.
    fn postpone_subqueries(&mut self) {
        let tests = self.tests.extract_if(.., |test| test.cost > 0.0);
        for test in tests.collect::<Vec<_>>() {
            match self.rows(self.all()) < self.rows(test.inputs) {
                true => self.last.push(test.condition.clone()),
                false => self.tests.push(test),
            }
        }
    }
}

/// Whether the executor passes a filter on a slot down to a scan in batches.
fn takes_filter(plan: &Plan, slot: Slot) -> bool {
    let below = |input: &Plan, columns: &[(Slot, Expr)]| {
        let computed = columns.iter().find(|(own, _)| *own == slot);
        let origin = computed.map_or(Some(slot), |(_, value)| value.as_slot());
        origin.is_some_and(|slot| takes_filter(input, slot))
    };
    recurse(|| match plan {
        Plan::Scan(scan) => {
            scan.position_of(slot).is_some()
                && scan.access.key_range().is_some()
                && !scan.access.ordered
        }
        Plan::Filter { input, .. } => takes_filter(input, slot),
        Plan::Distinct { input, keys } => keys.contains(&slot) && takes_filter(input, slot),
        Plan::Compute { input, columns } => below(input, columns),
        Plan::Aggregate(of) => of.sets.len() == 1 && below(&of.input, &of.keys),
        Plan::Join(join) if join.kind != JoinKind::Full => {
            let is_inner_hash = join.kind == JoinKind::Inner && !join.keys.is_empty();
            takes_filter(&join.left, slot) || is_inner_hash && takes_filter(&join.right, slot)
        }
        _ => false,
    })
}

impl Optimizer<'_> {
    /// `None` if the order depends on more than the graph can express.
    pub(super) fn join_graph<'j>(&mut self, joins: &'j Joins) -> Result<Option<Graph<'j>>> {
        let mut graph = Graph::default();
        let inner = (joins.sides.iter()).map(|side| (JoinKind::Inner, side, &[][..]));
        let later = (joins.later.iter()).map(|(kind, side, on)| (*kind, side, &on[..]));
        for (kind, side, on) in inner.chain(later) {
            if !side.needs.is_empty() {
                return Ok(None);
            }
            let rows = (side.planned.estimate.rows * self.unpadded_share(side)?).max(1.0);
            let needs = on.iter().fold(0, |set, of| set | graph.read_by(of));
            graph.inputs.push(Input {
                side,
                kind,
                on,
                needs,
                rows,
                scanning: self.scanning_cost(&side.planned)?,
                factor: rows,
                neighbors: 0,
            });
        }
        let Some(groups) = self.classify(&mut graph, &joins.conditions) else {
            return Ok(None);
        };
        for members in groups {
            let link = self.link(&graph, members, false)?;
            graph.links.push(link);
        }
        let links = graph.links.iter().map(|link| link.inputs);
        for set in links.chain(graph.tests.iter().map(|test| test.inputs)) {
            for (at, input) in graph.inputs.iter_mut().enumerate() {
                input.neighbors |= if has(set, at) { set } else { 0 };
            }
        }
        graph.composite = (0..graph.inputs.len())
            .map(|input| self.composite_keys(&graph, input))
            .collect();
        for input in joins.sides.len()..graph.inputs.len() {
            self.link_input(&mut graph, input, &joins.all)?;
        }
        graph.postpone_subqueries();
        Ok(Some(graph))
    }

    fn scanning_cost(&mut self, Planned { plan, estimate }: &Planned) -> Result<f64> {
        if let Plan::Scan(_) = plan {
            return Ok(estimate.total);
        }
        let (mut scans, mut cost) = (Vec::new(), 0.0_f64);
        plan.walk(&mut |part| {
            if let Plan::Scan(scan) = part {
                scans.push(&**scan);
            }
        });
        for scan in scans {
            let rows = self.table_size(scan)?;
            cost += self.avoidable(batch_cost(rows));
        }
        Ok(cost.min(estimate.total))
    }

    /// Adds the tests to a graph, and returns the groups of equal keys.
    fn classify<'j>(
        &self,
        graph: &mut Graph<'j>,
        conditions: &'j [Expr],
    ) -> Option<Vec<Members<'j>>> {
        let (mut groups, mut costly) = (Vec::new(), Vec::new());
        for condition in conditions {
            let (inputs, cost) = (graph.read_by(condition), subquery_cost([condition]));
            if inputs.count_ones() < 2 {
                graph.last.push(condition.clone());
                continue;
            }
            if let ExprKind::Compare(Comparison::Eq, a, b) = &condition.kind
                && let (first @ 1.., second @ 1..) = (graph.read_by(a), graph.read_by(b))
                && first & second == 0
            {
                let pair = [(only(first)?, &**a), (only(second)?, &**b)];
                if cost == 0.0 {
                    add_equality(&mut groups, pair);
                    continue;
                }
                // The value of the subquery may be the best way to find the rows of an input.
                if graph.is_indexed(a) || graph.is_indexed(b) {
                    return None;
                }
                costly.push(inputs);
            }
            let read = graph.inputs.iter().enumerate();
            let read = read.filter(|(at, _)| has(inputs, *at));
            graph.tests.push(Test {
                share: self.share_between(condition, read.map(|(_, input)| input.side)),
                condition,
                inputs,
                cost,
            });
        }
        let is_linked = |set: Inputs| groups.iter().any(|of| is_within(set, inputs_of(of)));
        costly.into_iter().all(is_linked).then_some(groups)
    }

    fn link(
        &mut self,
        graph: &Graph<'_>,
        mut members: Members<'_>,
        is_of_input: bool,
    ) -> Result<Link> {
        members.sort_by(|a, b| self.distinct(a.1).total_cmp(&self.distinct(b.1)));
        let (mut keys, mut known) = (Vec::new(), Vec::new());
        for &(at, value) in &members {
            let Input { side, rows, .. } = graph.inputs[at];
            let (plan, column) = (&side.planned.plan, self.column_size(value));
            let counted = self.counted_values(plan, value)?;
            let values = match (&counted, column, plan) {
                (Some(counted), ..) => counted.values.clamp(1.0, rows),
                (_, Some((all, values)), Plan::Scan(_)) => values_in_part(values, all, rows),
                (_, Some((_, values)), _) => values.min(rows),
                _ => rows,
            };
            let is_reached = value.as_slot().is_some_and(|slot| takes_filter(plan, slot));
            let filtered = column.filter(|(all, _)| is_reached && *all > SMALL_TABLE_ROWS);
            keys.push(Key {
                input: at,
                value: value.clone(),
                values,
                filter_values_max: filtered.map_or(0.0, |(_, values)| values * FILTER_SHARE_MAX),
            });
            known.push((
                counted.or_else(|| self.frequencies(value)),
                self.unpadded_share(side)?,
            ));
        }
        let share = |a: usize, b: usize| {
            let rows = |at: usize| graph.inputs[members[at].0].side.planned.estimate.rows;
            let values = self.join_values(&[(members[a].1, members[b].1)], (rows(a), rows(b)));
            let even = || Frequencies::even((values * known[a].1.min(known[b].1)).max(1.0));
            let [a, b] = [a, b].map(|at| known[at].0.clone().unwrap_or_else(even));
            a.share_of_pairs(&b)
        };
        let places = 0..members.len();
        let row = |a: usize| places.clone().map(|b| share(a, b)).collect();
        Ok(Link {
            shares: places.clone().map(row).collect(),
            inputs: inputs_of(&members),
            keys,
            is_of_input,
        })
    }

    /// See [`Graph::composite`].
    fn composite_keys(&self, graph: &Graph<'_>, input: usize) -> Vec<(usize, f64)> {
        let with = |other: usize| {
            let keys = graph.links.iter().filter_map(|link| {
                let key_of = |input: usize| Some(&link.keys[link.first_in(1 << input)?].value);
                key_of(other).zip(key_of(input))
            });
            let keys: Vec<_> = keys.collect();
            let rows = (graph.inputs[other].rows, graph.inputs[input].rows);
            let apart = keys.chunks(1).map(|key| self.join_values(key, rows));
            let more = apart.product::<f64>() / self.join_values(&keys, rows);
            (more > 1.0).then_some((other, more))
        };
        (0..input).filter_map(with).collect()
    }

    /// Adds the keys of a semi, anti or left join, and estimates what the join does to the number of rows.
    fn link_input(&mut self, graph: &mut Graph<'_>, at: usize, all: &SlotSet) -> Result<()> {
        let Input {
            side,
            kind,
            on,
            needs,
            ..
        } = graph.inputs[at];
        let needed = (0..at).filter(|input| has(needs, *input));
        let rows = needed.map(|of| graph.inputs[of].rows).fold(1.0, f64::max);
        let (plan, estimate) = (Plan::one_row(), Estimate::of(rows, 0.0));
        let left = Side::of(Planned { plan, estimate }, all.clone());
        let matches = self.matches(&left, side, &Vec::from_iter(on)) / rows;
        let mut matched = matches.min(1.0);
        for (ours, theirs) in on.iter().filter_map(|of| equality(of, all, &side.slots)) {
            if let Some(input) = only(graph.read_by(ours)) {
                let link = self.link(graph, vec![(input, ours), (at, theirs)], true)?;
                let values = graph.values(&link, 1 << at, graph.inputs[at].rows);
                matched = matched.min(link.shares[0][1] * values);
                graph.links.push(link);
            }
        }
        graph.inputs[at].factor = match kind {
            JoinKind::Semi => matched,
            JoinKind::Anti => (1.0 - matched).max(UNMATCHED_SHARE_MIN),
            _ => matches.max(1.0),
        };
        Ok(())
    }
}
