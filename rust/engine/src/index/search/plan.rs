//! Orders and simplifies a search once the sizes of its ranges are known.

use aurora_page::KeyBuf;

use super::{EntryRange, KeySearch};
use crate::txn::inserted_keys::InsertedKeys;

/// Sorting so many entries costs as much as looking up and rechecking one row.
pub const SORTED_ENTRIES_PER_ROW: f64 = 64.0;

/// A search that would have to sort more entries in memory reads the whole table instead.
pub const SORTED_ENTRIES_MAX: f64 = 2_000_000.0;

/// A union of more posting lists is sorted as a whole, because each window visits every list.
const MERGED_LISTS_MAX: usize = 64;

/// Where the primary keys of a list come from.
pub(super) enum Source {
    Range(EntryRange),
    /// The rows that the transaction has inserted into a range.
    Inserted(Vec<KeyBuf>),
}

/// A [`KeySearch`] whose ranges are numbered.
pub(super) enum Node {
    List(usize),
    /// After planning, the sets ascend by size.
    AtLeast(usize, Vec<Node>),
    Except(Box<[Node; 2]>),
}

impl Node {
    pub const NO_ROWS: Node = Node::AtLeast(1, Vec::new());

    /// Moves the ranges of a search to `ranges`, and flattens nested unions and intersections. `own` is set if the
    /// transaction has changed the table.
    pub fn of(search: &KeySearch, own: Option<&InsertedKeys>, ranges: &mut Vec<Source>) -> Node {
        match search {
            KeySearch::Entries(range) => {
                let first = ranges.len();
                ranges.push(Source::Range(EntryRange::clone(range)));
                let inserted = own
                    .zip(range.index.as_ref())
                    .map(|(own, index)| own.rows_between(index.tree.id, range.ends()));
                let Some(rows) = inserted.filter(|rows| !rows.is_empty()) else {
                    return Node::List(first);
                };
                ranges.push(Source::Inserted(rows));
                Node::AtLeast(1, vec![Node::List(first), Node::List(first + 1)])
            }
            // The transaction's entries may be stale, so they cannot rule a row out.
            KeySearch::Except(sets) if own.is_some() => Node::of(&sets[0], own, ranges),
            KeySearch::Except(sets) => Node::Except(Box::new(
                sets.each_ref().map(|set| Node::of(set, own, ranges)),
            )),
            KeySearch::AtLeast(1, sets) if sets.len() == 1 => Node::of(&sets[0], own, ranges),
            KeySearch::AtLeast(needed, sets) => {
                let (needs_all, mut nodes) =
                    (*needed == sets.len(), Vec::with_capacity(sets.len()));
                for set in sets {
                    match Node::of(set, own, ranges) {
                        Node::AtLeast(count, inner) if needs_all && count == inner.len() => {
                            nodes.extend(inner)
                        }
                        Node::AtLeast(1, inner) if *needed == 1 => nodes.extend(inner),
                        node => nodes.push(node),
                    }
                }
                Node::AtLeast(if needs_all { nodes.len() } else { *needed }, nodes)
            }
        }
    }
}

/// What the first block of a range has shown.
pub(super) struct ListFacts {
    pub size: f64,
    pub is_sorted: bool,
    pub is_complete: bool,
}

/// A set that contains the searched one.
pub(super) struct Plan {
    pub node: Node,
    /// An upper estimate. It is 0 only for an empty set.
    rows: f64,
    /// The entries that are yet to be read and sorted.
    unsorted: f64,
    /// Whether it equals the searched set.
    pub is_exact: bool,
}

/// Returns `None` if the search must read the whole table.
pub(super) fn plan(node: Node, lists: &[ListFacts]) -> Option<Plan> {
    let planned = match node {
        Node::List(number) => {
            let ListFacts {
                size,
                is_sorted,
                is_complete,
            } = lists[number];
            let unsorted = if is_sorted || is_complete { 0.0 } else { size };
            Plan {
                node,
                rows: size,
                unsorted,
                is_exact: true,
            }
        }
        Node::Except(sets) => {
            let [kept, removed] = (*sets).map(|set| plan(set, lists));
            let kept = kept?;
            match removed.filter(|removed| removed.is_exact && removed.pays_for(kept.rows)) {
                Some(removed) => Plan {
                    node: Node::Except(Box::new([kept.node, removed.node])),
                    unsorted: kept.unsorted + removed.unsorted,
                    ..kept
                },
                None => Plan {
                    is_exact: false,
                    ..kept
                },
            }
        }
        Node::AtLeast(needed, sets) => plan_at_least(needed, sets, lists)?,
    };
    (planned.unsorted <= SORTED_ENTRIES_MAX).then_some(planned)
}

impl Plan {
    /// Whether reading it is cheaper than rechecking so many rows.
    fn pays_for(&self, rows: f64) -> bool {
        self.unsorted <= rows * SORTED_ENTRIES_PER_ROW
    }
}

fn plan_at_least(needed: usize, sets: Vec<Node>, lists: &[ListFacts]) -> Option<Plan> {
    let count = sets.len();
    let mut plans = Vec::from_iter(sets.into_iter().filter_map(|set| plan(set, lists)));
    plans.sort_by(|a, b| a.rows.total_cmp(&b.rows));
    // A row that is in none of the smallest sets cannot be in enough of the others.
    let rows = plans
        .iter()
        .take((count + 1).saturating_sub(needed))
        .map(|set| set.rows)
        .sum();
    if needed == count {
        let mut position = 0;
        plans.retain(|set| {
            position += 1;
            position == 1 || set.pays_for(rows)
        });
    }
    // A set that was dropped is assumed to have every row.
    let needed = needed
        .checked_sub(count - plans.len())
        .filter(|needed| *needed > 0)?;
    let is_exact = plans.len() == count && plans.iter().all(|set| set.is_exact);
    plans.retain(|set| set.rows > 0.0);
    if plans.len() < needed {
        return Some(Plan {
            node: Node::NO_ROWS,
            rows: 0.0,
            unsorted: 0.0,
            is_exact: true,
        });
    }
    let unsorted = match needed == 1 && plans.len() > MERGED_LISTS_MAX {
        true => rows,
        false => plans.iter().map(|set| set.unsorted).sum(),
    };
    let node = match plans.len() {
        1 => plans.pop()?.node,
        _ => Node::AtLeast(needed, plans.into_iter().map(|set| set.node).collect()),
    };
    Some(Plan {
        node,
        rows,
        unsorted,
        is_exact,
    })
}

/// Replaces the ranges that must be sorted by new lists, numbered after the others. Appends the ranges of each new list
/// to `gathered`.
pub(super) fn gather_unsorted(
    node: &mut Node,
    lists: &[ListFacts],
    gathered: &mut Vec<Vec<usize>>,
) {
    match node {
        Node::List(number) if lists[*number].is_sorted => {}
        Node::List(number) => {
            gathered.push(vec![*number]);
            *number = lists.len() + gathered.len() - 1;
        }
        Node::Except(sets) => sets
            .iter_mut()
            .for_each(|set| gather_unsorted(set, lists, gathered)),
        Node::AtLeast(needed, sets) => {
            let (is_wide, mut united) = (sets.len() > MERGED_LISTS_MAX, Vec::new());
            sets.retain_mut(|set| match set {
                Node::List(number) if *needed == 1 && (is_wide || !lists[*number].is_sorted) => {
                    united.push(*number);
                    false
                }
                _ => {
                    gather_unsorted(set, lists, gathered);
                    true
                }
            });
            if !united.is_empty() {
                sets.push(Node::List(lists.len() + gathered.len()));
                gathered.push(united);
            }
        }
    }
}
