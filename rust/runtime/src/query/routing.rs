//! Routes a scan's reads round-robin, and around nodes that are slow, unreachable or corrupt.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use aurora_page::{Lsn, PageId};
use aurora_proto::Volume;
use aurora_redo::{History, PgId};
use aurora_store::ScanPage;

use crate::error::Error;
use crate::node::Node;
use crate::query::Query;
use crate::query::read_pool::{Batch, ReadPool};
use crate::query::stats::NodeReport;
use crate::storage::fetch::Fetcher;
use crate::volume::EmbeddedVolume;

/// A page that took longer, and so many times as long as at the fastest other node, makes its node a slow one.
const SLOW_US: u64 = 5_000;
const SLOW_TIMES: u64 = 8;

/// How fast a node has been in this scan.
#[derive(Default)]
struct Pace {
    pages: AtomicU64,
    took_us: AtomicU64,
    /// Others read what it would have.
    slow: AtomicBool,
}

/// The nodes that have all pages of a group, by their places, and whose turn it is among them.
#[derive(Clone, Copy)]
pub(crate) struct Turn<'h> {
    pub(crate) holders: &'h [usize],
    pub(crate) number: usize,
}

/// A page, and the place of the node that gave it: none if it had to be looked for among the others.
pub(crate) struct NodePage {
    pub(crate) page: Arc<ScanPage>,
    pub(crate) from: Option<usize>,
}

/// Reads the pages of one scan.
pub(crate) struct ScanReads {
    volume: Arc<EmbeddedVolume>,
    fetcher: Arc<Fetcher>,
    helpers: Arc<ReadPool>,
    pub(crate) nodes: Arc<[Arc<Node>]>,
    paces: Vec<Pace>,
    pages_elsewhere: AtomicU64,
    pub(crate) history: Arc<History>,
    pub(crate) at: Lsn,
}

impl ScanReads {
    pub(crate) fn new(query: &Query, history: Arc<History>, at: Lsn) -> ScanReads {
        let nodes = query.volume.nodes();
        ScanReads {
            volume: query.volume.clone(),
            fetcher: query.storage.fetcher.clone(),
            helpers: query.read_pool.clone(),
            paces: nodes.iter().map(|_| Pace::default()).collect(),
            pages_elsewhere: AtomicU64::new(0),
            nodes,
            history,
            at,
        }
    }

    /// The nodes that have all pages of a group, by their places.
    pub(crate) fn holders(&self, pg: PgId) -> Arc<[usize]> {
        self.volume.full_holders(&self.nodes, pg)
    }

    /// The place of the node whose turn it is, or of the next one that is not slow.
    pub(crate) fn node(&self, turn: Turn<'_>) -> usize {
        let count = turn.holders.len();
        let is_fast = |node: &usize| !self.paces[*node].slow.load(Ordering::Relaxed);
        let mut turns = (0..count).map(|step| turn.holders[(turn.number + step) % count]);
        let fast = turns.clone().find(is_fast);
        fast.or_else(|| turns.next()).unwrap_or_default()
    }

    /// Pages of one group, in this order. A node that is late with one is left, and others give it and the rest. `goes_on` is asked now and
    /// then whether they are still wanted.
    pub(crate) fn pages(
        &self,
        pages: &[PageId],
        turn: Turn<'_>,
        goes_on: &dyn Fn() -> Result<(), Error>,
    ) -> Result<Vec<NodePage>, Error> {
        let mut read = Vec::with_capacity(pages.len());
        while let [next, ..] = &pages[read.len()..] {
            let place = self.node(turn);
            if let Some(node) = self.able(place, *next) {
                let batch = Batch {
                    node: node.clone(),
                    pages: pages[read.len()..].to_vec(),
                    at: self.at,
                    history: self.history.clone(),
                };
                let leaves = |waited| goes_on().map(|()| self.leaves(place, waited, turn));
                let (came, is_over) = self.helpers.read(batch, leaves)?;
                for found in came {
                    self.note(place, found.took);
                    read.push(NodePage {
                        page: Arc::new(found.page),
                        from: Some(place),
                    });
                }
                if !is_over {
                    continue;
                }
            }
            // What the node could not give.
            if let Some(next) = pages.get(read.len()) {
                read.push(self.elsewhere(*next)?);
            }
        }
        Ok(read)
    }

    /// What each node has read so far.
    pub(crate) fn by_node(&self) -> Vec<NodeReport> {
        let report = |(node, pace): (&Arc<Node>, &Pace)| NodeReport {
            node: node.info.path.clone(),
            pages: pace.pages.load(Ordering::Relaxed),
            took_us: pace.took_us.load(Ordering::Relaxed),
        };
        let all = self.nodes.iter().zip(&self.paces).map(report);
        all.filter(|node| node.pages > 0).collect()
    }

    /// Pages that the node whose turn it was could not give.
    pub(crate) fn pages_elsewhere(&self) -> u64 {
        self.pages_elsewhere.load(Ordering::Relaxed)
    }

    /// The node, if it can be asked for a page.
    fn able(&self, place: usize, page: PageId) -> Option<&Arc<Node>> {
        let pg = PgId(self.volume.geometry().segment_of(page) as u32);
        let node = self.nodes.get(place).filter(|node| node.answers())?;
        let able = self.volume.readable(pg, self.at);
        able.contains(node.id()).then_some(node)
    }

    /// From any node that has it, by the rules of every other read.
    fn elsewhere(&self, page: PageId) -> Result<NodePage, Error> {
        let page = self.fetcher.page(&self.volume, page, self.at)?;
        self.pages_elsewhere.fetch_add(1, Ordering::Relaxed);
        Ok(NodePage {
            page: Arc::new(ScanPage::Plain(page)),
            from: None,
        })
    }

    /// Remembers how long a page took; a node that is much slower than another is left alone from then on.
    fn note(&self, place: usize, took: Duration) {
        let (pace, us) = (&self.paces[place], micros(took));
        pace.pages.fetch_add(1, Ordering::Relaxed);
        pace.took_us.fetch_add(us, Ordering::Relaxed);
        if self.is_slow(place, us) {
            pace.slow.store(true, Ordering::Relaxed);
        }
    }

    fn is_slow(&self, place: usize, us: u64) -> bool {
        if us <= SLOW_US {
            return false;
        }
        let mean = |pace: &Pace| {
            let pages = pace.pages.load(Ordering::Relaxed);
            (pages > 0).then(|| pace.took_us.load(Ordering::Relaxed) / pages)
        };
        let others = self.paces.iter().enumerate().filter(|(of, _)| *of != place);
        // As long as no other has been asked, one of them may well be faster.
        let fastest = others.filter_map(|(_, pace)| mean(pace)).min().unwrap_or(0);
        us > fastest.saturating_mul(SLOW_TIMES)
    }

    /// Whether another node is asked for what this one has not given for so long. Where all are slow, each is waited for.
    fn leaves(&self, place: usize, waited: Duration, turn: Turn<'_>) -> bool {
        if self.is_slow(place, micros(waited)) {
            self.paces[place].slow.store(true, Ordering::Relaxed);
        }
        let is_slow = |place: usize| self.paces[place].slow.load(Ordering::Relaxed);
        is_slow(place) && !is_slow(self.node(turn))
    }
}

pub(crate) fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}
