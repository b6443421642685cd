//! Chooses what a scan reads: the whole table, ranges of its key or of an index, or a union of several indexes.

use aurora_datum::{Datum, Result};
use aurora_engine::Index;
use aurora_page::DataType;
use aurora_sql_catalog::mysql::notes;
use aurora_sql_catalog::{AccessPaths, SqlTable};
use aurora_sql_plan::lower::can_push_down;
use aurora_sql_plan::{
    Access, Comparison, Expr, ExprKind, Plan, Restriction, SMALL_TABLE_ROWS, Scan, Search, SetKind,
    Slot, SortKey,
};

use crate::optimize::Optimizer;
use crate::optimize::conditions::add_implied_bounds;
use crate::optimize::cost::{Estimate, Goal, ROW_COST, SEEK_COST, subquery_cost};
use crate::optimize::estimates::estimate::{TABLE_ROWS_MIN, UNKNOWN_SHARE};
use crate::optimize::inverted::{PUSHED_RECHECK_COST, RECHECK_COST, SearchSize};
use crate::optimize::scans::facts::{Choice, Fact, Facts, is_own, settled_columns};
use crate::optimize::scans::forced::keep_forced;
use crate::optimize::scans::nearest::wanted_distance;
use crate::optimize::scans::partial::{PROVEN_BRANCHES_MAX, implied_by};
use crate::optimize::scans::paths::{Found, Order, Path, key_columns};

/// Reading the row of an index's entry. The pages of a small table are in the CPU's cache.
pub(in crate::optimize) const INDEX_ROW_COST: f64 = 10.0;
const SMALL_INDEX_ROW_COST: f64 = 1.5;
/// A long range of the primary key is read in batches, and filtered where it is stored.
const BATCH_ROW_COST: f64 = 0.05;
/// Its first rows cost more, because the storage nodes and the threads are not yet all at work.
const EARLY_ROWS: f64 = 300_000.0;
const EARLY_ROW_COST: f64 = 0.15;
/// The costs above include so many comparisons for each row. Each further one adds its own.
const USUAL_TESTS: usize = 4;
const TEST_COST: f64 = 0.2;
/// For a range of so few rows, trying the conditions on a sample takes longer than the scan.
const FEW_ROWS: f64 = 200.0;
/// Sorting so many equal rows costs more than seeking the pieces of their range.
const MANY_TIES: f64 = 16.0;
/// The assumed share of rows between two unknown bounds, or with an unknown beginning.
const NARROW_SHARE: f64 = 0.01;

/// Ranges that cover the rows of a scan.
pub(in crate::optimize) struct Candidate {
    pub access: Access,
    /// The rows in the ranges.
    pub rows: f64,
    pub seeks: f64,
    pub order: Order,
    /// Set if it reads an inverted index.
    pub search: Option<SearchSize>,
}

/// What is expected of a scan, whichever candidate it reads.
struct Expected {
    /// The rows that pass.
    rows: f64,
    /// The shares of the table before the first of them and after the last.
    skipped: [f64; 2],
    table_rows: f64,
    /// The comparisons for each row, beyond the usual ones.
    tests: f64,
    /// Whether a scan in batches would have to test all its rows in the executor.
    is_filtered_here: bool,
    /// Whether an inverted index serves one of the conditions, which is then costly to evaluate.
    has_search: bool,
}

fn comparisons(condition: &Expr) -> usize {
    match &condition.kind {
        ExprKind::And(parts) | ExprKind::Or(parts) => parts
            .iter()
            .map(|part| aurora_sql_syntax::recurse(|| comparisons(part)))
            .sum(),
        _ => 1,
    }
}

/// The position in an index's entries of each of some columns, if it has them all.
/// A column of `None` is not needed.
pub(in crate::optimize) fn entry_columns(
    table: &SqlTable,
    index: &Index,
    columns: impl Iterator<Item = Option<usize>>,
) -> Option<Vec<Option<usize>>> {
    let places = key_columns(table, Some(index));
    let place = |position: usize| {
        // An entry stays as it is when 0 becomes -0.
        let is_float = matches!(
            table.columns[position].stored,
            DataType::Float32 | DataType::Float64
        );
        places
            .iter()
            .position(|own| *own == Some(position) && !is_float)
    };
    columns
        .map(|column| column.map_or(Some(None), |position| place(position).map(Some)))
        .collect()
}

/// The index, if the access is one search of one.
pub(in crate::optimize) fn only_index(access: &Access) -> Option<&Index> {
    match &access.searches[..] {
        [only] => only.index.as_deref().filter(|index| index.is_ordered()),
        _ => None,
    }
}

/// The scan in a plan that reads the column of a slot, if its primary key or an index begins with that column.
/// Each input of a union must have such a scan.
pub(in crate::optimize) fn indexed_by(plan: &Plan, slot: Slot) -> Option<&Scan> {
    let mut found = None;
    plan.walk(&mut |plan| {
        if let Plan::Set {
            kind: SetKind::Union,
            inputs,
            slots,
            ..
        } = plan
            && let Some(at) = slots.iter().position(|own| *own == slot)
        {
            let scans = inputs
                .iter()
                .map(|input| indexed_by(&input.plan, input.slots[at]));
            found = aurora_sql_syntax::recurse(|| scans.reduce(Option::and)).flatten();
        }
        if let Plan::Scan(scan) = plan
            && let Some(position) = scan.position_of(slot)
        {
            let begins_with_it = |index: &Index| match index.parts().next() {
                Some((aurora_engine::IndexSource::Column(first), _)) => {
                    usize::from(*first) == position
                }
                Some((aurora_engine::IndexSource::Expr(first), _)) => first.columns() == [position],
                None => false,
            };
            let mut indexes = scan.table.table().indexes.iter();
            if scan.table.key().first() == Some(&position)
                || indexes.any(|index| index.is_ordered() && begins_with_it(index))
            {
                found = Some(&**scan);
            }
        }
    });
    found
}

fn is_false(condition: &Expr) -> bool {
    matches!(
        condition.kind,
        ExprKind::Constant(Datum::Bool(false) | Datum::Null)
    )
}

impl Optimizer<'_> {
    pub(in crate::optimize) fn scan(
        &mut self,
        scan: &mut Scan,
        mut conditions: Vec<Expr>,
        goal: &Goal,
    ) -> Result<Estimate> {
        add_implied_bounds(&mut conditions);
        // A subquery costs more than the other conditions, which may spare it.
        conditions.sort_by_key(Expr::has_subquery);
        scan.conditions = conditions;
        let estimate = match self.access_paths {
            AccessPaths::Off => self.whole_scan(scan)?,
            _ if scan.conditions.iter().any(is_false) => {
                scan.access = Access::of(Vec::new());
                Estimate::of(1.0, 0.0)
            }
            _ => match wanted_distance(scan, goal) {
                Some(distance) => self.nearest_access(scan, distance, goal)?,
                None if self.is_simple && self.record.is_some() => {
                    self.explained_access(scan, goal)?
                }
                None => self.choose_access(scan, goal)?,
            },
        };
        scan.rows = estimate.rows;
        Ok(estimate)
    }

    /// A simple statement is planned without a sample. EXPLAIN shows that plan, but with the rows that a sample predicts.
    fn explained_access(&mut self, scan: &mut Scan, goal: &Goal) -> Result<Estimate> {
        let mut sampled = scan.clone();
        let estimate = self.choose_access(scan, goal)?;
        self.is_simple = false;
        let informed = self.choose_access(&mut sampled, goal);
        self.is_simple = true;
        scan.rows_read = sampled.rows_read;
        Ok(Estimate {
            rows: informed?.rows,
            ..estimate
        })
    }

    fn whole_scan(&mut self, scan: &Scan) -> Result<Estimate> {
        let table_rows = self.table_rows(scan)?;
        let share = self.sampled(scan, &Vec::from_iter(&scan.conditions))?.share;
        Ok(Estimate::of(
            (table_rows * share).max(1.0),
            batch_cost(table_rows),
        ))
    }

    pub(in crate::optimize) fn choose_access(
        &mut self,
        scan: &mut Scan,
        goal: &Goal,
    ) -> Result<Estimate> {
        let (table, facts) = (scan.table.clone(), Facts::of(scan));
        let certain = Vec::from_iter(&facts.certain);
        let (mut paths, mut partial) = (Vec::new(), Vec::new());
        let indexes = table
            .table()
            .indexes
            .iter()
            .filter(|index| index.is_usable() && index.is_ordered())
            .filter(|index| notes::is_visible(table.table(), index.name()));
        for index in std::iter::once(None).chain(indexes.map(Some)) {
            if index.is_some_and(|index| !self.covers(scan, &facts, index)) {
                partial.extend((!facts.choices.is_empty()).then(|| Path::new(&table, index)));
                continue;
            }
            let path = Path::new(&table, index);
            let found = path.range(&certain);
            if path.is_unique(&found.range) && found.range.points.iter().all(Restriction::is_single)
            {
                return self.one_row(scan, (&path, found), &facts, goal);
            }
            paths.push(path);
        }
        let probes = self.probes(scan, &paths, &facts);
        let has_search = !probes.is_empty();
        // Statistics cannot change the plan of most short statements, which then need not wait for a sample.
        let has_choice =
            has_search || paths.len() > 1 || !facts.choices.is_empty() || !goal.asks_for_all();
        let needs_distinct = !facts.choices.is_empty() || goal.order.len() > 1;
        let table_rows = match (self.is_simple, has_choice) {
            (true, false) => TABLE_ROWS_MIN,
            (true, true) if !needs_distinct => self.table_size(scan)?.max(TABLE_ROWS_MIN),
            _ => self.table_rows(scan)?,
        };
        let assumed = self.assumptions.list.len();
        let mut candidates = self.candidates(scan, table_rows, (&paths, &facts), goal)?;
        for choice in &facts.choices {
            if let Some(searches) =
                self.union_for(scan, table_rows, (&paths, &partial), &certain, choice)
            {
                candidates.push(self.candidate(
                    scan,
                    table_rows,
                    &facts,
                    searches,
                    Order::default(),
                )?);
            }
        }
        if has_search {
            candidates.extend(self.probing_candidate(
                (scan, table_rows),
                probes,
                (&candidates, &facts),
                goal,
            )?);
        }
        // A longer range would get the same access path, and the scan itself decides whether it reads batches.
        if let [only] = &candidates[..]
            && self.is_simple
            && !goal.is_limited()
            && only.access.key_range().is_some()
            && only.order.reverse.is_none()
            && only.rows <= FEW_ROWS
        {
            self.forget_found_rows(assumed);
        }
        let (rows, skipped) = self.passing_rows(scan, table_rows, &candidates, goal)?;
        let table = Expected {
            has_search,
            rows,
            skipped,
            table_rows,
            tests: scan
                .conditions
                .iter()
                .map(comparisons)
                .sum::<usize>()
                .saturating_sub(USUAL_TESTS) as f64,
            is_filtered_here: candidates.iter().all(|candidate| candidate.rows > FEW_ROWS)
                && table_rows > SMALL_TABLE_ROWS
                && !self.filters_in_storage(scan),
        };
        keep_forced(scan, &mut candidates);
        let mut best: Option<(f64, Estimate, usize, bool)> = None;
        for (position, candidate) in candidates.iter().enumerate() {
            for in_batches in [false, true] {
                let Some(estimate) = self.estimate_of(scan, candidate, &table, in_batches) else {
                    continue;
                };
                let cost = self.cost_for(goal, &estimate);
                if best.is_none_or(|(known, ..)| cost < known) {
                    best = Some((cost, estimate, position, in_batches));
                }
            }
        }
        let Some((_, estimate, position, in_batches)) = best else {
            return self.whole_scan(scan);
        };
        scan.rows_read = candidates[position].rows;
        if in_batches
            && candidates[position].rows >= table_rows
            && let Some(range) = candidates.iter().find(|of| has_late_bound(&of.access))
        {
            scan.access = Access {
                entries_max: Some((batch_cost(table_rows) / INDEX_ROW_COST) as usize),
                ..range.access.clone()
            };
            return Ok(estimate);
        }
        let share = self.share_read(goal, &estimate);
        let second = self.intersection(
            scan,
            table_rows,
            (&candidates[position], share),
            &candidates,
        );
        if let Some(mut candidate) = candidates.into_iter().nth(position) {
            candidate.access.intersection = second;
            let first = (candidate.rows * share).ceil() as usize;
            scan.reads_first = (share < 1.0 && !in_batches).then_some(first);
            let order = if in_batches {
                Order::default()
            } else {
                candidate.order
            };
            set_access(scan, candidate.access, order);
        }
        Ok(estimate)
    }

    /// No other plan is better than a lookup by a unique key, whatever the data.
    fn one_row(
        &mut self,
        scan: &mut Scan,
        (path, found): (&Path, Found<'_>),
        facts: &Facts,
        goal: &Goal,
    ) -> Result<Estimate> {
        if !self.is_simple {
            self.table_rows(scan)?;
        }
        scan.rows_read = 1.0;
        let order = path.order(scan, &facts.certain, &goal.order, 0);
        let cost = SEEK_COST + path.index.as_ref().map_or(1.0, |_| INDEX_ROW_COST);
        let access = access_of(scan, facts, vec![(path, vec![found])]);
        let sorted = order.sorted;
        set_access(scan, access, order);
        Ok(Estimate {
            sorted,
            ..Estimate::of(1.0, cost + subquery_cost(&scan.conditions))
        })
    }

    fn candidates(
        &mut self,
        scan: &Scan,
        table_rows: f64,
        (paths, facts): (&[Path], &Facts),
        goal: &Goal,
    ) -> Result<Vec<Candidate>> {
        let (certain, mut all) = (Vec::from_iter(&facts.certain), Vec::new());
        // A scan that runs for each outer row would encode a long list each time.
        let runs_once = scan
            .conditions
            .iter()
            .all(|condition| is_own(scan, condition));
        let tied_keys = self.tied_keys(table_rows, goal);
        for path in paths {
            let order = path.order(scan, &facts.certain, &goal.order, tied_keys);
            let mut found = path.range(&certain);
            if runs_once {
                path.add_filters(&mut found, &certain);
            }
            let is_useful = path.index.is_none()
                || path.is_partial()
                || found.range.depth() > 0
                || order.reverse.is_some();
            let choices = facts.choices.iter();
            let several = choices.filter_map(|choice| ranges_for(path, &certain, choice));
            for ranges in is_useful.then_some(vec![found]).into_iter().chain(several) {
                all.push(self.candidate(
                    scan,
                    table_rows,
                    facts,
                    vec![(path, ranges)],
                    order.clone(),
                )?);
            }
        }
        // One range of the primary key never loses against all of it, but a long list of keys may.
        let has_range = |candidate: &Candidate| candidate.access.key_range().is_some();
        if table_rows > SMALL_TABLE_ROWS && !all.iter().any(has_range) {
            all.push(Candidate {
                access: Access::default(),
                rows: table_rows,
                seeks: 1.0,
                order: Order::default(),
                search: None,
            });
        }
        Ok(all)
    }

    /// The number of a goal's first keys in which many rows of a table are equal.
    fn tied_keys(&self, table_rows: f64, goal: &Goal) -> usize {
        let mut rows = self.avoidable(table_rows);
        let are_tied = |key: &&SortKey| {
            rows /= self.distinct(&key.value);
            rows >= MANY_TIES
        };
        goal.order.iter().take_while(are_tied).count()
    }

    /// The best path for each branch of a choice, unless that is one of `paths` for all. A `partial` index serves the
    /// branches whose rows it has.
    fn union_for<'p, 'f>(
        &mut self,
        scan: &Scan,
        table_rows: f64,
        (paths, partial): (&'p [Path], &'p [Path]),
        certain: &[&'f Fact],
        choice: &'f Choice,
    ) -> Option<Vec<(&'p Path, Vec<Found<'f>>)>> {
        let mut searches: Vec<(&Path, Vec<Found>)> = Vec::new();
        for branch in &choice.branches {
            let facts: Vec<_> = certain.iter().copied().chain(branch).collect();
            let mut usable = Vec::from_iter(paths);
            for path in partial
                .iter()
                .filter(|_| choice.branches.len() <= PROVEN_BRANCHES_MAX)
            {
                let index = path.index.as_ref();
                usable.extend(
                    index
                        .is_some_and(|index| self.has_all_rows(scan, &facts, index))
                        .then_some(path),
                );
            }
            let ranges = usable.into_iter().filter_map(|path| {
                let found = branch_range(path, certain, branch)?;
                Some((self.guess(table_rows, path, &found).0, path, found))
            });
            let (_, path, found) = ranges.min_by(|a, b| a.0.total_cmp(&b.0))?;
            match searches
                .iter_mut()
                .find(|(known, _)| std::ptr::eq(*known, path))
            {
                Some((_, ranges)) => ranges.push(found),
                None => searches.push((path, vec![found])),
            }
        }
        let is_known = matches!(&searches[..], [(only, _)] if paths.iter().any(|path| std::ptr::eq(path, *only)));
        (!is_known).then_some(searches)
    }

    fn candidate(
        &mut self,
        scan: &Scan,
        table_rows: f64,
        facts: &Facts,
        searches: Vec<(&Path, Vec<Found<'_>>)>,
        order: Order,
    ) -> Result<Candidate> {
        let mut guesses = Vec::new();
        for (path, ranges) in &searches {
            let tree_rows = match path.is_partial() {
                true => self.tree_rows(scan, table_rows, path)?,
                false => table_rows,
            };
            let (mut rows, mut seeks, mut is_exact) = (0.0, 0.0, true);
            for found in ranges {
                let guess = self.guess(tree_rows, path, found);
                (rows, seeks) = (rows + guess.0, seeks + guess.1);
                is_exact &= path.is_unique(&found.range) || found.range.depth() == 0;
            }
            guesses.push((rows, seeks, is_exact));
        }
        let access = access_of(scan, facts, searches);
        let (mut rows, mut seeks) = (0.0, 0.0);
        for (search, (guessed_rows, guessed_seeks, is_exact)) in access.searches.iter().zip(guesses)
        {
            let found = match is_exact || table_rows <= TABLE_ROWS_MIN {
                true => None,
                false => self.found_rows(scan, search)?,
            };
            // The guess decides between empty ranges, which the transaction itself may have filled.
            let tie_break = guessed_rows / table_rows;
            let found = found.map(|(rows, seeks)| (rows + tie_break, seeks));
            let found = found.unwrap_or((guessed_rows, guessed_seeks));
            (rows, seeks) = (rows + found.0, seeks + found.1);
        }
        Ok(Candidate {
            access,
            rows: rows.min(table_rows),
            seeks,
            order,
            search: None,
        })
    }

    /// The entries of a partial index.
    fn tree_rows(&mut self, scan: &Scan, table_rows: f64, path: &Path) -> Result<f64> {
        let all = Search {
            index: path.index.clone(),
            ranges: vec![Default::default()],
        };
        let found = match table_rows > TABLE_ROWS_MIN {
            true => self.found_rows(scan, &all)?,
            false => None,
        };
        Ok(found.map_or(table_rows * UNKNOWN_SHARE, |(rows, _)| rows))
    }

    /// The rows and the seeks of a range, if its values are like any others.
    fn guess(&mut self, tree_rows: f64, path: &Path, found: &Found<'_>) -> (f64, f64) {
        use Comparison::{Ge, Gt, Le, Lt};
        let (mut rows, mut seeks) = (tree_rows, 1.0);
        for (point, fact) in found.range.points.iter().zip(&found.facts) {
            let values = match (point, &fact.restriction) {
                (_, Restriction::Any(array)) => self.list_length(array),
                _ => 1.0,
            };
            seeks *= values;
            rows *= (values / self.distinct(&fact.expr)).min(1.0);
        }
        let has = |sides: [Comparison; 2]| {
            let mut bounds = found.range.bounds.iter();
            bounds
                .any(|bound| matches!(bound, Restriction::Compare(side, _) if sides.contains(side)))
        };
        let is_text = |bound: &Restriction| matches!(bound, Restriction::StartsWith(_));
        rows *= match (has([Gt, Ge]), has([Lt, Le])) {
            _ if found.range.bounds.iter().any(is_text) => NARROW_SHARE,
            (true, true) => NARROW_SHARE,
            (false, false) => 1.0,
            _ => UNKNOWN_SHARE,
        };
        match path.is_unique(&found.range) {
            true => (seeks, seeks),
            false => (rows.max(seeks * 1.5).min(tree_rows), seeks),
        }
    }

    /// The rows that meet all conditions, and the shares of the table before the first of them and after the last.
    fn passing_rows(
        &mut self,
        scan: &Scan,
        table_rows: f64,
        candidates: &[Candidate],
        goal: &Goal,
    ) -> Result<(f64, [f64; 2])> {
        let Some(narrowest) = candidates.iter().min_by(|a, b| a.rows.total_cmp(&b.rows)) else {
            return Ok((table_rows, [0.0; 2]));
        };
        // A sample cannot test a search operator, so its index's estimate is the better base.
        let most = narrowest.rows;
        let narrowest = candidates
            .iter()
            .find(|of| of.search.is_some())
            .unwrap_or(narrowest);
        let conditions = scan.conditions.iter().enumerate();
        let others =
            conditions.filter(|(position, _)| !narrowest.access.conditions.contains(position));
        let others: Vec<&Expr> = others.map(|(_, condition)| condition).collect();
        let is_restricted = narrowest.rows < table_rows;
        if is_restricted && narrowest.rows <= FEW_ROWS || self.is_simple && goal.asks_for_all() {
            let share = self.share(others).max(UNKNOWN_SHARE);
            return Ok(((narrowest.rows * share).min(most).max(1.0), [0.0; 2]));
        }
        let sampled = self.sampled(scan, &others)?;
        let skipped = match goal.is_limited() && others.len() < scan.conditions.len() {
            true => {
                self.sampled(scan, &Vec::from_iter(&scan.conditions))?
                    .skipped
            }
            false => sampled.skipped,
        };
        Ok(((narrowest.rows * sampled.share).min(most).max(1.0), skipped))
    }

    /// `None` if the candidate cannot be read in that way.
    fn estimate_of(
        &self,
        scan: &Scan,
        candidate: &Candidate,
        expected: &Expected,
        in_batches: bool,
    ) -> Option<Estimate> {
        let &Expected {
            rows,
            skipped,
            table_rows,
            tests,
            is_filtered_here,
            has_search,
        } = expected;
        let (access, order) = (&candidate.access, &candidate.order);
        let is_whole = access.key_range().is_some_and(|range| range.depth() == 0);
        let subqueries = subquery_cost(&scan.conditions) * rows;
        let [recheck, pushed_recheck] = if has_search {
            [RECHECK_COST, PUSHED_RECHECK_COST]
        } else {
            [0.0; 2]
        };
        if in_batches {
            let is_fixed = access.exprs().all(|value| value.slots().is_empty());
            let is_long =
                access.key_range().is_some() && is_fixed && candidate.rows > SMALL_TABLE_ROWS;
            let cost = batch_cost(candidate.rows)
                + candidate.rows
                    * match is_filtered_here {
                        true => ROW_COST + tests * TEST_COST + recheck,
                        false => tests * BATCH_ROW_COST + pushed_recheck,
                    };
            let cost = self.avoidable(cost);
            return is_long.then(|| {
                Estimate::of(rows, 0.0)
                    .collected(cost)
                    .streamed(subqueries / rows)
            });
        }
        let read_cost = match &access.searches[..] {
            [Search { index: None, .. }] => 1.0,
            _ if self.has_read_columns(scan, access) => 1.0,
            _ if table_rows <= SMALL_TABLE_ROWS => SMALL_INDEX_ROW_COST,
            _ => INDEX_ROW_COST,
        };
        let (opening, row_cost) = match &candidate.search {
            Some(search) => (search.startup(), search.row_cost(table_rows)),
            None => (0.0, read_cost + recheck),
        };
        let row_cost = row_cost + tests * TEST_COST;
        let mut total = opening + candidate.seeks * SEEK_COST + candidate.rows * row_cost;
        if is_whole && order.reverse.is_none() {
            total = self.avoidable(total);
        }
        // Rows that pass are seldom spread evenly, so a walk to the first of them is assumed to be a long one.
        let wasted = (candidate.rows - rows).max(0.0) * row_cost;
        let mut startup = opening + wasted * (SEEK_COST / rows).min(1.0);
        if is_whole {
            startup += wasted * skipped[usize::from(order.reverse == Some(true))];
        }
        Some(Estimate {
            rows,
            startup: (startup + SEEK_COST).min(total),
            total: total + subqueries,
            sorted: order.sorted,
        })
    }

    /// Whether the storage nodes can test one of the scan's conditions, if it has any.
    fn filters_in_storage(&self, scan: &Scan) -> bool {
        let column = |slot| Some(scan.table.columns[scan.position_of(slot)?].clone());
        let mut value = |part: &Expr| match part.is_standalone() {
            true => self.values.of(part),
            false => Some(Datum::Null),
        };
        let mut conditions = scan.conditions.iter();
        scan.conditions.is_empty()
            || conditions.any(|condition| can_push_down(condition, &column, &mut value))
    }

    /// Whether an index is likely to have all columns that the statement reads. `prune` has the last word.
    pub(in crate::optimize) fn has_read_columns(&self, scan: &Scan, access: &Access) -> bool {
        let Some(index) = only_index(access) else {
            return false;
        };
        let settled = settled_columns(scan, access);
        let is_tested = |slot: &Slot| {
            !settled.contains(slot)
                && scan
                    .conditions
                    .iter()
                    .any(|of| of.contains(&|part| part.as_slot() == Some(*slot)))
        };
        let is_filtered = |position: &usize| {
            index
                .filter()
                .is_some_and(|filter| filter.columns().contains(position))
        };
        let read = scan
            .columns
            .iter()
            .filter(|(_, slot)| self.read.contains(slot) || is_tested(slot));
        let read = read
            .map(|(position, _)| *position)
            .filter(|position| !is_filtered(position));
        entry_columns(&scan.table, index, read.map(Some)).is_some()
    }
}

/// Whether it searches a complete index up to a value that the statement computes, as that of a subquery.
fn has_late_bound(access: &Access) -> bool {
    let Some(index) = only_index(access) else {
        return false;
    };
    let is_late = |bound: &Restriction| matches!(bound, Restriction::Compare(_, value) if !value.slots().is_empty());
    let ranges = &access.searches[0].ranges;
    index.filter().is_none() && ranges.iter().flat_map(|range| &range.bounds).any(is_late)
}

pub(in crate::optimize) fn batch_cost(rows: f64) -> f64 {
    rows.min(SMALL_TABLE_ROWS) + rows.min(EARLY_ROWS) * EARLY_ROW_COST + rows * BATCH_ROW_COST
}

/// The range of a path for one branch of a choice, unless the branch adds nothing to what is certain.
fn branch_range<'f>(path: &Path, certain: &[&'f Fact], branch: &'f [Fact]) -> Option<Found<'f>> {
    let found = path.range(&certain.iter().copied().chain(branch).collect::<Vec<_>>());
    let is_own = |used: &&Fact| branch.iter().any(|fact| std::ptr::eq(fact, *used));
    found.facts.iter().any(is_own).then_some(found)
}

fn ranges_for<'f>(path: &Path, certain: &[&'f Fact], choice: &'f Choice) -> Option<Vec<Found<'f>>> {
    let branches = choice.branches.iter();
    branches
        .map(|branch| branch_range(path, certain, branch))
        .collect()
}

fn access_of(scan: &Scan, facts: &Facts, searches: Vec<(&Path, Vec<Found<'_>>)>) -> Access {
    let mut access = Access::of(Vec::new());
    for (path, ranges) in searches {
        // A range accounts for all that is known about the parts that it restricts.
        for used in ranges.iter().take(1).flat_map(|found| &found.facts) {
            let alike = facts
                .certain
                .iter()
                .filter(|fact| fact.subject == used.subject);
            let alike = alike.filter(|fact| !matches!(fact.restriction, Restriction::NotNull));
            let positions = alike.map(|fact| fact.condition).chain([used.condition]);
            access.conditions.extend(positions);
        }
        let last_used = ranges.iter().filter_map(|found| found.facts.last());
        access
            .conditions
            .extend(last_used.map(|fact| fact.condition));
        access.searches.push(Search {
            index: path.index.clone(),
            ranges: ranges.into_iter().map(|found| found.range).collect(),
        });
    }
    if let Some(index) = only_index(&access) {
        let implied = implied_by(scan, index);
        access.conditions.extend(implied);
    }
    access.conditions.sort_unstable();
    access.conditions.dedup();
    access
}

fn set_access(scan: &mut Scan, mut access: Access, order: Order) {
    if let Some(index) = only_index(&access) {
        // Without these conditions, the scan may need no column that the index lacks.
        for implied in implied_by(scan, index).into_iter().rev() {
            scan.conditions.remove(implied);
            access.conditions.retain(|position| *position != implied);
            access
                .conditions
                .iter_mut()
                .for_each(|position| *position -= usize::from(*position > implied));
        }
    }
    scan.access = Access {
        ordered: order.reverse.is_some(),
        reverse: order.reverse == Some(true),
        reordered: order.reordered,
        ..access
    };
}
