//! One page in the pool: its head, and what leads back to older versions.

use std::sync::Arc;

use aurora_page::{Lsn, Page, PageId};
use aurora_redo::Record;
use smallvec::SmallVec;

use super::tail::Tail;
use super::{replaces_content, replay};
use crate::sync::atomic::{AtomicBool, Ordering};

/// Older versions kept per page.
const OLD_MAX: usize = 3;

/// Records that are applied faster than a page is copied.
const REPLAY_MAX: usize = 8;

/// A page with so many records on their way to the disk is likely to be changed again at once.
const HOT_TAIL_MIN: usize = 3;

/// From so many records on the tail is cut as soon as it can be. The head of a page that commits change without a pause is never
/// durable, so its tail does not end by itself.
pub(super) const TAIL_CUT_AT: usize = 64;

/// Redo that is kept for a page without a head: what a hot page gets while it is being fetched.
const PASSED_BYTES_MAX: usize = 256 << 10;

fn is_quick_to_replay(records: &[Record]) -> bool {
    records.len() <= REPLAY_MAX && Record::count_ops(records) <= REPLAY_MAX
}

/// A version that is right for the read points from its LSN to `upto`.
struct Version {
    page: Arc<Page>,
    upto: Lsn,
}

/// What the pool knows of a page at a read point.
pub(super) enum Lookup {
    /// The version.
    Hit(Arc<Page>),
    /// The version is `base` (an empty page if `None`) with these records, right up to `upto`.
    Rebuild {
        /// Where to start.
        base: Option<Arc<Page>>,
        /// What to apply.
        records: Vec<Record>,
        /// The last read point that the result serves.
        upto: Lsn,
    },
    /// Storage must be asked.
    Miss,
}

/// The versions of one page.
///
/// ```text
///   old (loose)      base ---- tail: record, record, record ----> head
///   each with its    a version that was     numbered since        the newest numbered version; serves every
///   range            durable when it        it was durable        read point from its LSN on
///                    became the base
/// ```
#[derive(Default)]
pub(super) struct Frame {
    page: PageId,
    head: Option<Arc<Page>>,
    /// `None` while the tail is empty, or where the tail starts the page's life.
    base: Option<Arc<Page>>,
    tail: Tail,
    /// Of a hot page, a version between base and head: the draft of the next change or, once the tail is long, the next base.
    recent: Option<Arc<Page>>,
    /// At a follower, while there is no head: the page's newest records, of which none is missing.
    passed: Tail,
    old: SmallVec<[Version; OLD_MAX]>,
    /// Set by readers, cleared by the clock hand.
    used: AtomicBool,
    /// Bytes that the shard has counted for this frame.
    booked: usize,
}

impl Frame {
    pub fn new(page: PageId) -> Frame {
        Frame {
            page,
            ..Frame::default()
        }
    }

    pub fn page(&self) -> PageId {
        self.page
    }

    #[inline]
    pub fn head(&self) -> Option<&Arc<Page>> {
        self.head.as_ref()
    }

    /// Readers mark; a store only where it changes something keeps the cache line shared.
    #[inline]
    pub fn mark(&self) {
        if !self.used.load(Ordering::Relaxed) {
            self.used.store(true, Ordering::Relaxed);
        }
    }

    /// The clock hand takes the mark away and says whether there was one.
    pub fn unmark(&mut self) -> bool {
        std::mem::take(self.used.get_mut())
    }

    #[inline]
    pub fn lookup(&self, at: Lsn) -> Lookup {
        match &self.head {
            Some(head) if head.lsn() <= at => Lookup::Hit(head.clone()),
            _ => self.lookup_older(at),
        }
    }

    fn lookup_older(&self, at: Lsn) -> Lookup {
        let right = |version: &&Version| version.page.lsn() <= at && at <= version.upto;
        if let Some(version) = self.old.iter().find(right) {
            return Lookup::Hit(version.page.clone());
        }
        let end = self.tail.count_upto(at);
        let upto = self
            .tail
            .get(end)
            .map_or(Lsn::MAX, |record| record.lsn.prev());
        if let Some(start) = self.tail[..end].iter().rposition(replaces_content) {
            return Lookup::Rebuild {
                base: None,
                records: self.tail[start..end].to_vec(),
                upto,
            };
        }
        match &self.base {
            Some(base) if base.lsn() <= at && end == 0 => Lookup::Hit(base.clone()),
            Some(base) if base.lsn() <= at => Lookup::Rebuild {
                base: Some(base.clone()),
                records: self.tail[..end].to_vec(),
                upto,
            },
            _ => Lookup::Miss,
        }
    }

    /// Keeps an older version beside the others; the one with the lowest range gives way.
    pub fn keep(&mut self, page: Arc<Page>, upto: Lsn) {
        if let Some(same) = self
            .old
            .iter_mut()
            .find(|version| version.page.lsn() == page.lsn())
        {
            same.upto = same.upto.max(upto);
            return;
        }
        if self.old.len() == OLD_MAX {
            let lowest = (0..OLD_MAX).min_by_key(|&n| self.old[n].upto).unwrap_or(0);
            self.old.swap_remove(lowest);
        }
        self.old.push(Version { page, upto });
    }

    /// Takes a fetched version as the head: the caller knows that nothing newer exists.
    pub fn set_head(&mut self, page: Arc<Page>) {
        debug_assert!(self.head.is_none());
        self.old.retain(|version| version.page.lsn() != page.lsn());
        self.head = Some(page);
        self.passed = Tail::default();
    }

    /// Redo passes, and there is no head to apply it to.
    pub fn note_passed(&mut self, records: Vec<Record>) {
        self.passed.extend(records);
        while self.passed.weight() > PASSED_BYTES_MAX {
            self.passed
                .drop_upto(self.passed[self.passed.len() / 2].lsn);
        }
    }

    /// Makes a head of a fetched version that redo has overtaken, if all that has passed since is known.
    pub fn catch_up(&mut self, version: &Page) {
        let since = &self.passed[self.passed.count_upto(version.lsn())..];
        // A repack does not name the record before it, so nothing would show that one is missing.
        if !self.passed.is_empty()
            && !since.first().is_some_and(Record::is_repack)
            && let Some(head) = replay(version.clone(), since)
        {
            self.set_head(Arc::new(head));
        }
    }

    pub fn publish(
        &mut self,
        old: Option<Arc<Page>>,
        new: Arc<Page>,
        records: Vec<Record>,
        vdl: Lsn,
    ) {
        let first = records.first().map_or(new.lsn(), |record| record.lsn);
        // The new version can be durable and fetched by a reader before it is published: then the fetched head says
        // nothing about what came before.
        let before = match self.head.take() {
            Some(head) if head.lsn() < first => Some(head),
            _ => {
                self.begin_tail(None);
                old
            }
        };
        match before {
            Some(before) if before.lsn() <= vdl || self.tail.is_empty() => {
                self.begin_tail(Some(before));
            }
            Some(before) => self.note_recent(before, vdl),
            None => {}
        }
        self.tail.extend(records);
        self.head = Some(new);
        self.passed = Tail::default();
    }

    fn begin_tail(&mut self, base: Option<Arc<Page>>) {
        (self.base, self.recent) = (base, None);
        self.tail = Tail::default();
    }

    /// A version that is not durable yet has ceased to be the head.
    fn note_recent(&mut self, version: Arc<Page>, vdl: Lsn) {
        let is_long = self.tail.len() >= TAIL_CUT_AT;
        if let Some(base) = self.recent.take_if(|recent| is_long && recent.lsn() <= vdl) {
            self.tail.drop_upto(base.lsn());
            self.base = Some(base);
        }
        let awaits_the_disk = is_long && self.recent.is_some();
        if self.tail.len() >= HOT_TAIL_MIN && !awaits_the_disk {
            self.recent = Some(version);
        }
    }

    /// Takes an older version out, with the records that lead from it to the head: brought up to date it is a draft for the next
    /// change, for which the head then need not be copied. Only one that the next change would drop anyway, and that nobody else
    /// holds.
    pub fn take_older(&mut self, vdl: Lsn) -> Option<(Page, Vec<Record>)> {
        self.take_recent().or_else(|| self.take_base(vdl))
    }

    fn take_recent(&mut self) -> Option<(Page, Vec<Record>)> {
        let since = &self.tail[self.tail.count_upto(self.recent.as_ref()?.lsn())..];
        if self.tail.len() >= TAIL_CUT_AT || !is_quick_to_replay(since) {
            return None;
        }
        Some((take_unshared(&mut self.recent)?, since.to_vec()))
    }

    fn take_base(&mut self, vdl: Lsn) -> Option<(Page, Vec<Record>)> {
        let durable = self.head.as_ref().is_some_and(|head| head.lsn() <= vdl);
        if !durable || self.tail.is_empty() || !is_quick_to_replay(&self.tail) {
            return None;
        }
        let base = take_unshared(&mut self.base)?;
        self.recent = None;
        Some((base, self.tail.take()))
    }

    /// Drops all but the head.
    pub fn shed(&mut self) {
        self.old.clear();
        if self.head.is_some() {
            self.begin_tail(None);
        }
    }

    /// Whether there are loose older versions.
    pub fn has_old(&self) -> bool {
        !self.old.is_empty()
    }

    /// Drops loose older versions.
    pub fn shed_old(&mut self) {
        self.old.clear();
    }

    /// Whether storage can give back everything that is here.
    pub fn is_durable(&self, vdl: Lsn) -> bool {
        self.head.as_ref().is_none_or(|head| head.lsn() <= vdl)
    }

    /// Bytes that are on the shard's books.
    pub fn booked(&self) -> usize {
        self.booked
    }

    /// Books the present weight, and gives what was booked before.
    pub fn rebook(&mut self) -> usize {
        let weight = self.weight();
        std::mem::replace(&mut self.booked, weight)
    }

    /// Bytes, for the budget.
    pub fn weight(&self) -> usize {
        let pages = self
            .head
            .iter()
            .chain(&self.base)
            .chain(&self.recent)
            .map(|page| page.bytes().len());
        let old = self.old.iter().map(|version| version.page.bytes().len());
        size_of::<Frame>()
            + pages.sum::<usize>()
            + old.sum::<usize>()
            + self.tail.weight()
            + self.passed.weight()
    }
}

/// Takes a version out of its place, unless a reader holds it.
fn take_unshared(place: &mut Option<Arc<Page>>) -> Option<Page> {
    let taken = Arc::try_unwrap(place.take()?);
    taken.map_err(|shared| *place = Some(shared)).ok()
}
