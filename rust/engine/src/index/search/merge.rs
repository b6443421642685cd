//! Combines posting lists a window of primary keys at a time.
//!
//! A window ends where the first of the lists' current leaves ends. Only moving to a window reads pages, so combining the
//! lists within it is never interrupted by a cache miss. An intersection moves all lists to the greatest of their next
//! keys, which skips the leaves of a long list that lie between the rows of a short one.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_page::KeyBuf;
use aurora_proto::Volume;
use smallvec::SmallVec;

use super::plan::{ListFacts, Node, Source, gather_unsorted, plan};
use super::postings::Postings;
use super::row_key::RowKey;
use super::{EntryRange, KeySearch};
use crate::engine::Engine;
use crate::error::Attempt;
use crate::read::cursor::RangeSpec;
use crate::schema::table::Table;
use crate::txn::Txn;
use crate::txn::inserted_keys::InsertedKeys;

/// A call returns after so many blocks or windows, so that its caller can be interrupted.
const STEPS_PER_CALL: usize = 64;
/// It also returns once so many keys are ready.
const READY_KEYS_MIN: usize = 16;

pub(super) struct Merge<K> {
    root: Node,
    lists: Lists<K>,
    phase: Phase<K>,
    /// The keys that were found but not taken yet.
    pub ready: VecDeque<K>,
    pub is_exact: bool,
    /// If set, no key is ready until all are found, and they are taken from the end.
    pub is_reverse: bool,
}

enum Phase<K> {
    /// Opens these ranges.
    Open(Vec<Source>),
    /// Each element names the lists to read into a new one. The second field is the new list that is being filled.
    Gather(VecDeque<Vec<usize>>, Box<Postings<K>>),
    /// The next window begins at this key.
    Window(K),
    Done,
}

struct Lists<K> {
    table: Arc<Table>,
    all: Vec<Postings<K>>,
}

impl<K: RowKey> Merge<K> {
    pub fn new(table: &Arc<Table>, search: &KeySearch, own: Option<&InsertedKeys>) -> Merge<K> {
        let mut ranges = Vec::new();
        Merge {
            root: Node::of(search, own, &mut ranges),
            lists: Lists {
                table: table.clone(),
                all: Vec::with_capacity(ranges.len()),
            },
            phase: Phase::Open(ranges),
            ready: VecDeque::new(),
            is_exact: true,
            is_reverse: false,
        }
    }

    pub fn is_opening(&self) -> bool {
        matches!(self.phase, Phase::Open(_))
    }

    pub fn take(&mut self, most: usize) -> Vec<KeyBuf> {
        let count = most.min(self.ready.len());
        let encoded = |key: K| key.encoded(&self.lists.table);
        match self.is_reverse {
            true => self
                .ready
                .drain(self.ready.len() - count..)
                .rev()
                .map(encoded)
                .collect(),
            false => self.ready.drain(..count).map(encoded).collect(),
        }
    }

    /// See [`super::SearchCursor::advance`].
    pub fn advance<V: Volume>(&mut self, engine: &Engine<V>, txn: &Txn) -> Attempt<Option<usize>> {
        for _ in 0..STEPS_PER_CALL {
            let Lists { table, all } = &mut self.lists;
            match &mut self.phase {
                _ if self.ready.len() >= READY_KEYS_MIN && !self.is_reverse => break,
                Phase::Open(ranges) => match ranges.get(all.len()) {
                    Some(Source::Inserted(rows)) => all.push(Postings::of_rows(rows)),
                    Some(Source::Range(range)) => {
                        all.push(Postings::open(engine, txn, table, range)?)
                    }
                    None => self.phase = self.plan(),
                },
                Phase::Gather(pending, list) => {
                    match pending.front().map(|sources| sources.last().copied()) {
                        Some(Some(source)) => {
                            if list.gather(engine, table, &mut all[source])? {
                                all[source] = Postings::empty();
                                pending[0].pop();
                            }
                        }
                        Some(None) => {
                            list.sort();
                            all.push(std::mem::replace(&mut **list, Postings::empty()));
                            pending.pop_front();
                        }
                        None => self.phase = Phase::Window(K::least()),
                    }
                }
                Phase::Window(from) => {
                    let mut end = None;
                    let next = match self.lists.seek(engine, &self.root, from, &mut end)? {
                        Some(first) if end.as_ref().is_none_or(|end| first < *end) => {
                            self.ready
                                .extend(self.lists.collect(&self.root, end.as_ref())?);
                            end
                        }
                        beyond => beyond,
                    };
                    self.phase = next.map_or(Phase::Done, Phase::Window);
                }
                Phase::Done if self.ready.is_empty() => return Ok(None),
                Phase::Done => break,
            }
        }
        let is_waiting = self.is_reverse && !matches!(self.phase, Phase::Done);
        Ok(Some(if is_waiting { 0 } else { self.ready.len() }))
    }

    /// Returns the phase that follows the opening.
    fn plan(&mut self) -> Phase<K> {
        let facts = Vec::from_iter(self.lists.all.iter().map(|list| ListFacts {
            size: list.size,
            is_sorted: list.is_sorted(),
            is_complete: list.is_complete(),
        }));
        let Some(plan) = plan(std::mem::replace(&mut self.root, Node::List(0)), &facts) else {
            self.lists.all.clear();
            self.is_exact = false;
            let (range, shared_prefix) = (RangeSpec::default(), Some(KeyBuf::new()));
            return Phase::Open(vec![Source::Range(EntryRange {
                index: None,
                range,
                shared_prefix,
            })]);
        };
        let mut gathered = Vec::new();
        self.root = plan.node;
        self.is_exact &= plan.is_exact;
        gather_unsorted(&mut self.root, &facts, &mut gathered);
        Phase::Gather(gathered.into(), Box::new(Postings::empty()))
    }
}

impl<K: RowKey> Lists<K> {
    /// Moves the lists of a set to `from`, and lowers `end` to the end of the window. Returns a key below which the set
    /// has no further row, or `None` if it has none at all.
    fn seek<V: Volume>(
        &mut self,
        engine: &Engine<V>,
        node: &Node,
        from: &K,
        end: &mut Option<K>,
    ) -> Attempt<Option<K>> {
        let mut own_end = None;
        let first = match node {
            Node::List(number) => return self.all[*number].seek(engine, &self.table, from, end),
            Node::Except(sets) => {
                let first = self.seek(engine, &sets[0], from, &mut own_end)?;
                if let Some(first) = &first {
                    self.seek(engine, &sets[1], first, &mut own_end)?;
                }
                first
            }
            Node::AtLeast(needed, sets) if *needed == sets.len() => {
                let mut first = from.clone();
                for set in sets {
                    match self.seek(engine, set, &first, &mut own_end)? {
                        Some(next) => first = next,
                        None => return Ok(None),
                    }
                }
                Some(first)
            }
            Node::AtLeast(needed, sets) => {
                let mut firsts = SmallVec::<[K; 16]>::new();
                for set in sets {
                    firsts.extend(self.seek(engine, set, from, &mut own_end)?);
                }
                (firsts.len() >= *needed).then(|| firsts.select_nth_unstable(needed - 1).1.clone())
            }
        };
        // A set that has ended does not limit the window.
        if first.is_some() {
            *end = end.take().into_iter().chain(own_end).min();
        }
        Ok(first)
    }

    /// The rows of a set in the window, in order.
    fn collect(&self, node: &Node, end: Option<&K>) -> Attempt<Vec<K>> {
        let mut keys = Vec::new();
        match node {
            Node::List(number) => self.all[*number].collect(&self.table, end, &mut keys)?,
            Node::Except(sets) => {
                keys = self.collect(&sets[0], end)?;
                let mut counts = vec![0; keys.len()];
                self.count(&sets[1], &keys, &mut counts)?;
                retain_counted(&mut keys, &mut counts, |count| count == 0);
            }
            Node::AtLeast(needed, sets) => {
                // Each row is in one of the smallest sets. The others are only probed.
                let (smallest, others) = sets.split_at(sets.len() + 1 - needed);
                for set in smallest {
                    keys.append(&mut self.collect(set, end)?);
                }
                let mut counts = match smallest {
                    [_] => vec![1; keys.len()],
                    _ => count_repeats(&mut keys),
                };
                for (set, least) in others.iter().zip(2..) {
                    if keys.is_empty() {
                        break;
                    }
                    self.count(set, &keys, &mut counts)?;
                    retain_counted(&mut keys, &mut counts, |count| count >= least);
                }
            }
        }
        Ok(keys)
    }

    /// Adds 1 to the count of each candidate that is in a set.
    fn count(&self, node: &Node, candidates: &[K], counts: &mut [u32]) -> Attempt<()> {
        let counted = |sets: &[Node]| -> Attempt<Vec<u32>> {
            let mut own = vec![0; candidates.len()];
            sets.iter()
                .try_for_each(|set| self.count(set, candidates, &mut own))?;
            Ok(own)
        };
        match node {
            Node::List(number) => self.all[*number].count(&self.table, candidates, counts)?,
            Node::Except(sets) => {
                let pairs = counted(&sets[..1])?.into_iter().zip(counted(&sets[1..])?);
                for (count, (kept, removed)) in counts.iter_mut().zip(pairs) {
                    *count += u32::from(kept > removed);
                }
            }
            Node::AtLeast(needed, sets) => {
                for (count, own) in counts.iter_mut().zip(counted(sets)?) {
                    *count += u32::from(own as usize >= *needed);
                }
            }
        }
        Ok(())
    }
}

/// Sorts keys and removes the repeats. Returns how often each key occurred.
fn count_repeats<K: Ord>(keys: &mut Vec<K>) -> Vec<u32> {
    keys.sort();
    let counts = keys
        .chunk_by(K::eq)
        .map(|equal| equal.len() as u32)
        .collect();
    keys.dedup();
    counts
}

fn retain_counted<K>(keys: &mut Vec<K>, counts: &mut Vec<u32>, is_kept: impl Fn(u32) -> bool) {
    let mut kept = 0;
    for position in 0..keys.len() {
        let count = counts[position];
        keys.swap(kept, position);
        counts[kept] = count;
        kept += usize::from(is_kept(count));
    }
    keys.truncate(kept);
    counts.truncate(kept);
}
