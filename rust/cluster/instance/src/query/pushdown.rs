//! Decides whether a query runs on the storage nodes or through the instance's buffer pool.
//!
//! Pushdown saves the head node (the instance) from reading pages, filters rows early, and runs in parallel.
//! [`PqMode::Auto`] uses pushdown unless there are few pages, or they are cached and the query returns all of their
//! rows.

use std::collections::BTreeSet;
use std::fmt;

use aurora_engine::LeafWalk;
use aurora_os::error::Result;
use aurora_os::util::text::plural;
use aurora_scan::Job;

use crate::instance::Instance;
use crate::query::head::Head;
use crate::query::ordered::Walk;

/// The minimum number of leaves for pushdown. With fewer, the instance can read them all in less time than it takes to
/// start threads.
const PAGES_MIN: u64 = 16;
/// Above this many pages, parallelism pays even if they are cached.
const PAGES_POOLED_MAX: u64 = 512;
const POOLED_PERCENT_MIN: u64 = 90;
/// The leaves sampled to estimate the cached fraction.
const SAMPLES: usize = 32;
/// An unfiltered, unsorted query with a row limit below this value reads only a few leaves at the start of the key
/// range.
const ROWS_MIN: usize = 16 << 10;

/// Whether the storage nodes run queries.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum PqMode {
    /// Never.
    Off,
    /// When the estimate favours it.
    #[default]
    Auto,
    /// Whenever possible.
    Force,
}

/// Why a query runs on the instance instead of the storage nodes.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[expect(missing_docs, reason = "each has its sentence")]
pub enum NotChosen {
    #[error("parallel_query is \"off\"")]
    Off,
    #[error("instance class {0} does not allow it")]
    InstanceClass(String),
    #[error("the transaction has uncommitted changes, which the storage nodes cannot see")]
    OwnChanges,
    #[error("a serializable transaction must track its reads on the compute node")]
    Serializable,
    #[error("index lookups, key ranges and reverse scans use the B-tree")]
    RangeScan,
    #[error("row objects are built from the compute node's pages")]
    RowObjects,
    #[error("the query needs only the first few rows")]
    FewRows,
    #[error("the filter limits the keys to a few pages of the B-tree")]
    KeyLookup,
    #[error("a member of a distributed cluster reads unfiltered rows from their pages")]
    SharedMode,
    #[error("the table is small")]
    SmallTable,
    #[error("the pages are in the buffer pool, and the query returns all their rows")]
    Pooled,
}

impl NotChosen {
    /// Returns the counter's name, after the prefix `Aurora_pq_request_not_chosen_`.
    pub fn counter(&self) -> &'static str {
        match self {
            NotChosen::Off => "off",
            NotChosen::InstanceClass(_) => "instance_class",
            NotChosen::OwnChanges => "own_changes",
            NotChosen::Serializable => "tx_isolation",
            NotChosen::RangeScan => "range_scan",
            NotChosen::RowObjects => "row_objects",
            NotChosen::FewRows => "below_min_rows",
            NotChosen::KeyLookup => "key_lookup",
            NotChosen::SharedMode => "shared_mode",
            NotChosen::SmallTable => "small_table",
            NotChosen::Pooled => "high_buffer_pool_pct",
        }
    }

    /// Returns the reason to skip pushdown if the instance class forbids it, as Aurora's `db.t2` and `db.t3` do.
    pub fn by_class(class: &str) -> Option<NotChosen> {
        let is_refused = class.starts_with("db.t2.") || class.starts_with("db.t3.");
        is_refused.then(|| NotChosen::InstanceClass(class.to_owned()))
    }
}

/// The kind of result that the nodes would return.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ResultKind {
    /// An aggregate state for each group.
    Groups,
    /// The rows that pass a filter, or the top rows of a sort.
    SomeRows,
    /// The first few rows, without a filter or a sort.
    FirstRows,
    /// Every row.
    AllRows,
}

impl ResultKind {
    /// Classifies a plan, given its row limit.
    pub fn of(job: &Job, limit: Option<usize>) -> ResultKind {
        match limit {
            _ if job.plan().is_grouped() => ResultKind::Groups,
            _ if job.plan().drops_rows() => ResultKind::SomeRows,
            Some(_) if job.order().is_some() => ResultKind::SomeRows,
            Some(..ROWS_MIN) => ResultKind::FirstRows,
            _ => ResultKind::AllRows,
        }
    }
}

/// An estimate of a query's input and output.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Estimate {
    /// The approximate number of leaves.
    pub pages: u64,
    /// The extents of those leaves, unless the query reads the whole table.
    pub extents: Option<BTreeSet<u64>>,
    /// The percentage of the leaves that are in the buffer pool, sampled from roughly the first thousand.
    pooled_percent: u64,
    returns: ResultKind,
}

impl Estimate {
    /// Returns the reason why pushdown is not worthwhile, or `None` if it is.
    pub fn reason_to_skip_pushdown(&self) -> Option<NotChosen> {
        if self.pages < PAGES_MIN {
            return Some(match self.extents {
                Some(_) => NotChosen::KeyLookup,
                None => NotChosen::SmallTable,
            });
        }
        let is_pooled = self.pages <= PAGES_POOLED_MAX && self.pooled_percent >= POOLED_PERCENT_MIN;
        (is_pooled && self.returns == ResultKind::AllRows).then_some(NotChosen::Pooled)
    }
}

impl fmt::Display for Estimate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let returns = match self.returns {
            ResultKind::Groups => "groups",
            ResultKind::SomeRows => "some rows",
            ResultKind::FirstRows => "the first rows",
            ResultKind::AllRows => "all rows",
        };
        let Estimate {
            pages,
            pooled_percent,
            ..
        } = self;
        write!(
            f,
            "{}, {pooled_percent}% in the buffer pool; returns {returns}",
            plural(pages, "page")
        )
    }
}

impl Estimate {
    /// Estimates the size of a scan from a sample of the leaves of `walk`.
    pub fn of(
        head: &impl Head,
        instance: &Instance,
        (mut walk, step): (LeafWalk, Walk<'_>),
        returns: ResultKind,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Estimate> {
        let geometry = head.geometry();
        let first = step(&mut walk)?.unwrap_or_default();
        let sample = first.iter().step_by(first.len().div_ceil(SAMPLES).max(1));
        let asked = sample.len().max(1);
        let pooled = sample
            .filter(|leaf| instance.is_resident(leaf.page, walk.at()))
            .count();
        let (mut pages, mut extents) = (0, None);
        if walk.range() != (None, None) {
            let (extents, mut next) = (extents.insert(BTreeSet::new()), Some(first));
            while let Some(leaves) = next {
                pages += leaves.len() as u64;
                extents.extend(
                    leaves
                        .iter()
                        .filter_map(|leaf| geometry.extent_of(leaf.page)),
                );
                next = step(&mut walk)?;
            }
        } else if walk.is_done() {
            pages = first.len() as u64;
        } else {
            let runs = head.extent_runs(walk.table(), walk.at(), interrupt)?;
            pages = runs.iter().map(|run| run.count).sum::<u64>() * geometry.extent_pages;
        }
        Ok(Estimate {
            pages,
            extents,
            pooled_percent: (100 * pooled / asked) as u64,
            returns,
        })
    }
}
