//! Checks a list-append history for isolation anomalies, which appear as cycles in the transaction dependency graph.
//!
//! An append-only list reveals its write order: a read of `[3 7 4]` shows that 3, 7 and 4 were appended in that order.
//! This gives four kinds of edge:
//!
//! - *ww*: from the writer of a value to the writer of the next value.
//! - *wr*: from the writer of a value to a reader that saw it as the last value.
//! - *rw*: from a reader to the writer of the first value that it did not see.
//! - *rt* (real time): from a transaction to one that began after it had ended.
//!
//! | Cycle of | Anomaly | Allowed |
//! |---|---|---|
//! | ww | G0 | never |
//! | ww, wr | G1c | never |
//! | ww, wr, rt and one rw | G-single | only if the reader of the rw edge ran at READ COMMITTED |
//! | several rw | G2 | unless all its transactions are serializable |
//!
//! For example, this lost update is a G-single cycle:
//!
//! ```text
//! T0 reads [] and appends 10      T0 -ww-> T1, because 11 follows 10
//! T1 reads [] and appends 11      T1 -rw-> T0, because T1 did not see 10
//! final list: [10 11]
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// A transaction as its client saw it.
#[derive(Clone, Debug, Default)]
pub struct Transaction {
    /// The key and contents of each list that the transaction read, before its own appends.
    pub reads: Vec<(i64, Vec<i64>)>,
    /// The transaction's appends, as (list key, value). Every value is unique.
    pub appends: Vec<(i64, i64)>,
    /// The logical time at which the transaction began.
    pub began: u64,
    /// The logical time at which it ended, or [`u64::MAX`] if the client never learned the outcome.
    pub ended: u64,
    /// Whether the transaction committed. `None` if it is in doubt.
    pub committed: Option<bool>,
    /// Whether it must see every commit acknowledged before it began. False for readers on a superseded writer.
    pub strict: bool,
    /// Was it serializable?
    pub serializable: bool,
    /// Whether all reads used one snapshot. False at READ COMMITTED.
    pub one_snapshot: bool,
}

/// All transactions, and the lists as they are in the end.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The transactions.
    pub transactions: Vec<Transaction>,
    /// The final contents of each list, by key.
    pub lists: BTreeMap<i64, Vec<i64>>,
}

/// An anomaly in a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Anomaly {
    /// The anomaly's standard name, such as G1c.
    pub name: &'static str,
    /// A description of the transactions involved.
    pub description: String,
}

impl fmt::Display for Anomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.name, self.description)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Edge {
    Ww,
    Wr,
    Rt,
    Rw,
}

type Graph = Vec<BTreeMap<usize, Edge>>;

impl History {
    /// Adds a transaction that began at the logical time `began`, and returns its index.
    pub(crate) fn begin(&mut self, began: u64) -> usize {
        self.transactions.push(Transaction {
            began,
            ended: u64::MAX,
            committed: Some(false),
            strict: true,
            ..Transaction::default()
        });
        self.transactions.len() - 1
    }

    /// Returns the first anomaly, if any.
    pub fn check(&self) -> Result<(), Anomaly> {
        let writers = self.check_values()?;
        let graph = self.graph(&writers);
        self.check_cycles(&graph)
    }

    /// Checks for duplicate, lost and aborted values, and that each committed read is a prefix of the final list.
    /// Returns the writer of each value.
    fn check_values(&self) -> Result<BTreeMap<i64, usize>, Anomaly> {
        let mut writers = BTreeMap::new();
        for (index, transaction) in self.transactions.iter().enumerate() {
            for (_, value) in &transaction.appends {
                writers.insert(*value, index);
            }
        }
        for (key, list) in &self.lists {
            let distinct: BTreeSet<&i64> = list.iter().collect();
            if distinct.len() != list.len() {
                return report_anomaly(
                    "duplicate",
                    format!("list {key} has a value twice: {list:?}"),
                );
            }
        }
        for (index, transaction) in self.transactions.iter().enumerate() {
            for (key, seen) in &transaction.reads {
                let list = self.lists.get(key).map_or(&[][..], |list| &list[..]);
                if transaction.committed == Some(true) && !list.starts_with(seen) {
                    let description = format!(
                        "T{index} saw list {key} as {seen:?}, which is not the beginning of what it became: {list:?}"
                    );
                    return report_anomaly("[15] G1a, a read of what did not happen", description);
                }
            }
            for (key, value) in &transaction.appends {
                let is_present = self.lists.get(key).is_some_and(|list| list.contains(value));
                match transaction.committed {
                    Some(true) if !is_present => {
                        let description = format!(
                            "T{index} was told that {value} is in list {key}, and it is not"
                        );
                        return report_anomaly("[10] lost", description);
                    }
                    Some(false) if is_present => {
                        let description = format!(
                            "T{index} was told that it did not happen, and {value} is in list {key}"
                        );
                        return report_anomaly("[15] G1a", description);
                    }
                    _ => {}
                }
            }
        }
        Ok(writers)
    }

    fn graph(&self, writers: &BTreeMap<i64, usize>) -> Graph {
        let mut graph: Graph = vec![BTreeMap::new(); self.transactions.len()];
        let mut add = |from: usize, to: usize, edge: Edge| {
            if from != to {
                let known = graph[from].entry(to).or_insert(edge);
                *known = edge.min(*known);
            }
        };
        let happened = |index: usize| self.happened(index);
        let mut next_of: BTreeMap<(i64, Option<i64>), usize> = BTreeMap::new();
        for (key, list) in &self.lists {
            let mut before: Option<i64> = None;
            for value in list {
                let Some(writer) = writers.get(value).copied() else {
                    continue;
                };
                if let Some(earlier) = before.and_then(|value| writers.get(&value)) {
                    add(*earlier, writer, Edge::Ww);
                }
                next_of.insert((*key, before), writer);
                before = Some(*value);
            }
        }
        for (index, transaction) in self.transactions.iter().enumerate() {
            if !happened(index) {
                continue;
            }
            for (key, seen) in &transaction.reads {
                if let Some(writer) = seen.last().and_then(|value| writers.get(value)) {
                    add(*writer, index, Edge::Wr);
                }
                if let Some(writer) = next_of.get(&(*key, seen.last().copied())) {
                    add(index, *writer, Edge::Rw);
                }
            }
        }
        self.real_time(&mut add);
        graph
    }

    fn happened(&self, index: usize) -> bool {
        let transaction = &self.transactions[index];
        let seen = |(key, value): &(i64, i64)| {
            self.lists.get(key).is_some_and(|list| list.contains(value))
        };
        match transaction.committed {
            Some(happened) => happened,
            None => transaction.appends.iter().any(seen),
        }
    }

    /// Adds the real-time edges, except those that follow by transitivity.
    fn real_time(&self, add: &mut impl FnMut(usize, usize, Edge)) {
        let mut events: Vec<(u64, usize, bool)> = Vec::new();
        for (index, transaction) in self.transactions.iter().enumerate() {
            if transaction.committed == Some(true) {
                events.push((transaction.began, index, false));
                events.push((transaction.ended, index, true));
            }
        }
        events.sort_unstable();
        let mut ended: Vec<usize> = Vec::new();
        for (_, index, end) in events {
            let transaction = &self.transactions[index];
            if end {
                ended.retain(|earlier| {
                    !transaction.strict || self.transactions[*earlier].ended > transaction.began
                });
                ended.push(index);
            } else if transaction.strict {
                ended
                    .iter()
                    .for_each(|earlier| add(*earlier, index, Edge::Rt));
            }
        }
    }

    fn check_cycles(&self, graph: &Graph) -> Result<(), Anomaly> {
        // A topological order exists exactly if the ww, wr and rt edges have no cycle.
        let Some(order) = order(graph, Edge::Rt) else {
            for (limit, name) in [
                (Edge::Ww, "G0"),
                (Edge::Wr, "G1c"),
                (Edge::Rt, "G1c in real time"),
            ] {
                for from in 0..graph.len() {
                    if let Some(path) = self.path(graph, from, from, limit, |_| true) {
                        return report_anomaly(name, self.description(graph, &path));
                    }
                }
            }
            return Ok(());
        };
        for (from, edges) in graph.iter().enumerate() {
            for (to, edge) in edges {
                // An rw edge that points forward in that order cannot close a cycle by itself.
                let allowed = !self.transactions[from].one_snapshot;
                if *edge != Edge::Rw || allowed || order[*to] > order[from] {
                    continue;
                }
                let between = |at: usize| order[at] <= order[from];
                if let Some(mut path) = self.path(graph, *to, from, Edge::Rt, between) {
                    path.insert(0, from);
                    return report_anomaly("G-single", self.description(graph, &path));
                }
            }
        }
        let serializable = |index: usize| self.transactions[index].serializable;
        if order_of(graph, Edge::Rw, serializable).is_some() {
            return Ok(());
        }
        for from in (0..graph.len()).filter(|index| serializable(*index)) {
            if let Some(path) = self.path(graph, from, from, Edge::Rw, serializable) {
                return report_anomaly("G2", self.description(graph, &path));
            }
        }
        Ok(())
    }

    /// Finds a shortest non-empty path. It uses only edge kinds up to `limit`, in the order ww, wr, rt, rw.
    fn path(
        &self,
        graph: &Graph,
        from: usize,
        to: usize,
        limit: Edge,
        through: impl Fn(usize) -> bool,
    ) -> Option<Vec<usize>> {
        let mut came: BTreeMap<usize, usize> = BTreeMap::new();
        let mut todo = std::collections::VecDeque::from([from]);
        while let Some(at) = todo.pop_front() {
            for (next, edge) in &graph[at] {
                if *edge > limit || !through(*next) || came.contains_key(next) {
                    continue;
                }
                came.insert(*next, at);
                if *next == to {
                    let mut path = vec![to];
                    let mut at = at;
                    while at != from {
                        path.push(at);
                        at = came[&at];
                    }
                    path.push(from);
                    path.reverse();
                    return Some(path);
                }
                todo.push_back(*next);
            }
        }
        None
    }

    fn description(&self, graph: &Graph, path: &[usize]) -> String {
        let mut out = String::new();
        for pair in path.windows(2) {
            let word = match graph[pair[0]].get(&pair[1]) {
                Some(Edge::Ww) => "wrote before",
                Some(Edge::Wr) => "was seen by",
                Some(Edge::Rt) => "had ended before the beginning of",
                Some(Edge::Rw) | None => "did not see what was written by",
            };
            out += &format!("T{} {word} T{}; ", pair[0], pair[1]);
        }
        for index in path.iter().collect::<BTreeSet<_>>() {
            let Transaction { reads, appends, .. } = &self.transactions[*index];
            out += &format!("T{index} saw {reads:?} and appended {appends:?}; ");
        }
        out
    }
}

/// Each transaction's position in a topological order of the edges up to `limit`. `None` if they have a cycle.
fn order(graph: &Graph, limit: Edge) -> Option<Vec<usize>> {
    order_of(graph, limit, |_| true)
}

/// Like [`order`], restricted to the transactions that `of` accepts.
fn order_of(graph: &Graph, limit: Edge, of: impl Fn(usize) -> bool) -> Option<Vec<usize>> {
    let mut before = vec![0usize; graph.len()];
    let edges = |from: usize| {
        let edges = graph[from].iter().filter(|(_, edge)| **edge <= limit);
        edges.map(|(to, _)| *to)
    };
    let some: Vec<usize> = (0..graph.len()).filter(|at| of(*at)).collect();
    for from in &some {
        edges(*from)
            .filter(|to| of(*to))
            .for_each(|to| before[to] += 1);
    }
    let mut free: Vec<usize> = some.iter().copied().filter(|at| before[*at] == 0).collect();
    let (mut position, mut next) = (vec![usize::MAX; graph.len()], 0);
    while let Some(at) = free.pop() {
        position[at] = next;
        next += 1;
        for to in edges(at).filter(|to| of(*to)) {
            before[to] -= 1;
            if before[to] == 0 {
                free.push(to);
            }
        }
    }
    (next == some.len()).then_some(position)
}

fn report_anomaly<T>(name: &'static str, description: String) -> Result<T, Anomaly> {
    Err(Anomaly { name, description })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn transaction(
        began: u64,
        ended: u64,
        reads: &[(i64, &[i64])],
        appends: &[(i64, i64)],
    ) -> Transaction {
        Transaction {
            reads: reads
                .iter()
                .map(|(key, list)| (*key, list.to_vec()))
                .collect(),
            appends: appends.to_vec(),
            began,
            ended,
            committed: Some(true),
            strict: true,
            serializable: false,
            one_snapshot: true,
        }
    }

    fn check(transactions: &[Transaction], lists: &[(i64, &[i64])]) -> Result<(), &'static str> {
        let lists = lists
            .iter()
            .map(|(key, list)| (*key, list.to_vec()))
            .collect();
        let history = History {
            transactions: transactions.to_vec(),
            lists,
        };
        history.check().map_err(|found| found.name)
    }

    #[test]
    fn valid_histories_pass() {
        assert_eq!(check(&[], &[]), Ok(()));
        let one_after_the_other = [
            transaction(1, 2, &[], &[(1, 10)]),
            transaction(3, 4, &[(1, &[10])], &[(1, 11)]),
        ];
        assert_eq!(check(&one_after_the_other, &[(1, &[10, 11])]), Ok(()));
        // Write skew: allowed by snapshots, not if serializable.
        let mut skew = [
            transaction(1, 10, &[(1, &[])], &[(2, 20)]),
            transaction(2, 11, &[(2, &[])], &[(1, 10)]),
        ];
        assert_eq!(check(&skew, &[(1, &[10]), (2, &[20])]), Ok(()));
        skew.iter_mut().for_each(|t| t.serializable = true);
        assert_eq!(check(&skew, &[(1, &[10]), (2, &[20])]), Err("G2"));
    }

    #[test]
    fn cycles_are_classified() {
        let g0 = [
            transaction(1, 10, &[], &[(1, 10), (2, 20)]),
            transaction(2, 11, &[], &[(1, 11), (2, 21)]),
        ];
        assert_eq!(check(&g0, &[(1, &[10, 11]), (2, &[21, 20])]), Err("G0"));
        let g1c = [
            transaction(1, 10, &[(2, &[20])], &[(1, 10)]),
            transaction(2, 11, &[(1, &[10])], &[(2, 20)]),
        ];
        assert_eq!(check(&g1c, &[(1, &[10]), (2, &[20])]), Err("G1c"));
        let lost_update = [
            transaction(1, 10, &[(1, &[])], &[(1, 10)]),
            transaction(2, 11, &[(1, &[])], &[(1, 11)]),
        ];
        assert_eq!(check(&lost_update, &[(1, &[10, 11])]), Err("G-single"));
        let mut fractured = [
            transaction(1, 10, &[(1, &[]), (2, &[20])], &[]),
            transaction(2, 9, &[], &[(1, 10), (2, 20)]),
        ];
        let lists: [(i64, &[i64]); 2] = [(1, &[10]), (2, &[20])];
        assert_eq!(check(&fractured, &lists), Err("G-single"));
        fractured[0].one_snapshot = false;
        assert_eq!(check(&fractured, &lists), Ok(()));
        let stale = [
            transaction(1, 2, &[], &[(1, 10)]),
            transaction(3, 4, &[(1, &[])], &[]),
        ];
        assert_eq!(check(&stale, &[(1, &[10])]), Err("G-single"));
        let backwards = [
            transaction(1, 2, &[(1, &[10])], &[]),
            transaction(3, 4, &[], &[(1, 10)]),
        ];
        assert_eq!(check(&backwards, &[(1, &[10])]), Err("G1c in real time"));
    }

    #[test]
    fn single_values() {
        let mut aborted = transaction(1, 2, &[], &[(1, 10)]);
        assert_eq!(check(&[aborted.clone()], &[(1, &[])]), Err("[10] lost"));
        aborted.committed = Some(false);
        assert_eq!(check(&[aborted.clone()], &[(1, &[10])]), Err("[15] G1a"));
        aborted.committed = None;
        assert_eq!(check(&[aborted.clone()], &[(1, &[10])]), Ok(()));
        assert_eq!(check(&[aborted], &[(1, &[])]), Ok(()));
        let phantom = transaction(1, 2, &[(1, &[7])], &[]);
        assert_eq!(
            check(&[phantom], &[(1, &[])]),
            Err("[15] G1a, a read of what did not happen")
        );
        assert_eq!(check(&[], &[(1, &[7, 7])]), Err("duplicate"));
    }
}
