//! The former heads of a page, and the *tail*: the redo that leads from the oldest of them to the current head.
//!
//! ```text
//!   version 10 ---- 20, 30 ----> version 30 ---- 40 ----> head at LSN 40
//!
//!   read point 35   version 30
//!   read point 25   a copy of version 10, plus record 20
//!   read point  5   a miss
//! ```
//!
//! They serve readers, and they save commits from copying the page: a commit takes a version that no reader holds, and
//! replays the few records that it lacks. A page that changes rarely thus alternates between two buffers. A page that
//! changes while readers still need its oldest version keeps that one, and alternates between two others.

use std::sync::Arc;

use aurora_page::{Lsn, Page};
use aurora_redo::Record;
use smallvec::SmallVec;

use super::frame::Lookup;
use super::replaces_content;
use super::tail::Tail;

/// The most former heads of one page.
const VERSIONS_MAX: usize = 3;

/// Replaying up to this many ops and bytes is faster than copying a page.
const REPLAY_OPS_MAX: usize = 16;
const REPLAY_BYTES_MAX: usize = 2048;

/// A version that is this many records ahead of the one before it is not reused. It later becomes the oldest version,
/// which trims the tail. The head of a continuously updated page is never durable, so nothing else would.
pub(super) const TAIL_TRIM_RECORDS: usize = 32;

/// A tail of this size no longer grows for the sake of open snapshots. They then read from storage.
pub(super) const TAIL_BYTES_MAX: usize = 32 << 10;

/// A page is *cold* once this many LSNs have become durable since its last change.
pub(super) const COLD_LSNS: u64 = 1 << 14;

/// After this many, its older versions go even from a pool that has room. A page that changes more often would pay for
/// that with a copy each time.
pub(super) const SETTLED_LSNS: u64 = 1 << 19;

fn is_cold(head: Lsn, vdl: Lsn) -> bool {
    vdl.0.saturating_sub(head.0) >= COLD_LSNS
}

fn is_quick_to_replay(records: &[Record]) -> bool {
    records.len() <= REPLAY_OPS_MAX
        && records.iter().map(|record| record.op.len()).sum::<usize>() <= REPLAY_BYTES_MAX
        && Record::count_ops(records) <= REPLAY_OPS_MAX
}

/// An older version with the records that lead to the head.
pub(super) type Base = (Page, Vec<Record>);

/// The read points that older versions are kept for.
#[derive(Clone, Copy)]
pub(super) struct Horizon {
    /// Read points from here on must be served, because storage cannot serve the later ones.
    pub vdl: Lsn,
    /// Read points from here on are probably in use.
    pub oldest_reader: Lsn,
}

/// The tail is empty if there is no version. Otherwise it begins right after the first one.
#[derive(Default)]
pub(super) struct OlderVersions {
    /// In LSN order.
    versions: SmallVec<[Arc<Page>; VERSIONS_MAX]>,
    tail: Tail,
}

impl OlderVersions {
    pub fn is_empty(&self) -> bool {
        self.versions.is_empty()
    }

    /// Looks up a read point below the head's LSN.
    pub fn lookup(&self, at: Lsn) -> Lookup {
        let Some(version) = self.versions.iter().rfind(|version| version.lsn() <= at) else {
            return Lookup::Miss;
        };
        let end = self.tail.count_upto(at);
        let records = &self.tail[self.tail.count_upto(version.lsn())..end];
        if records.is_empty() {
            return Lookup::Hit(version.clone());
        }
        let format = records.iter().rposition(replaces_content);
        Lookup::Rebuild {
            base: format.is_none().then(|| version.clone()),
            records: records[format.unwrap_or(0)..].to_vec(),
            upto: (self.tail.get(end)).map_or(Lsn::MAX, |record| record.lsn.prev()),
        }
    }

    /// Adds the version that `records` have just replaced as the head.
    pub fn push(&mut self, before: Arc<Page>, records: Vec<Record>, vdl: Lsn) {
        // A commit that formats a page takes no draft, which is when versions are otherwise dropped.
        if records.first().is_some_and(replaces_content) {
            while self.is_oldest_unneeded(before.lsn(), vdl) {
                self.drop_oldest();
            }
        }
        self.versions.truncate(VERSIONS_MAX - 1);
        self.versions.push(before);
        self.tail.extend(records);
    }

    /// Removes a version that no reader holds, and returns it with the records that lead to the head, whose LSN is
    /// `head`. Every read point from the horizon on can still be served.
    pub fn take(&mut self, head: Lsn, horizon: Horizon) -> Option<Base> {
        let is_cold = is_cold(head, horizon.vdl);
        while is_cold && self.versions.len() > 1 {
            self.drop_oldest();
        }
        let needed_from = match is_cold || self.tail.weight() >= TAIL_BYTES_MAX {
            true => horizon.vdl,
            false => horizon.vdl.min(horizon.oldest_reader),
        };
        while self.is_oldest_unneeded(head, needed_from) {
            if let Some(taken) = self.take_at(0) {
                return Some(taken);
            }
            self.drop_oldest();
        }
        // The newest version can be rebuilt from the one before it.
        let [.., earlier, newest] = &self.versions[..] else {
            return None;
        };
        let ahead = self.tail.count_upto(newest.lsn()) - self.tail.count_upto(earlier.lsn());
        match ahead < TAIL_TRIM_RECORDS || self.versions.len() == VERSIONS_MAX {
            true => self.take_at(self.versions.len() - 1),
            false => None,
        }
    }

    /// Whether there is an oldest version, and later ones serve all read points from `needed_from` on.
    fn is_oldest_unneeded(&self, head: Lsn, needed_from: Lsn) -> bool {
        !self.is_empty() && self.versions.get(1).map_or(head, |next| next.lsn()) <= needed_from
    }

    /// Removes a version, unless a reader holds it or copying the head would be faster.
    fn take_at(&mut self, index: usize) -> Option<Base> {
        let first = match index {
            0 => 0,
            _ => self.tail.count_upto(self.versions[index].lsn()),
        };
        if !is_quick_to_replay(&self.tail[first..]) {
            return None;
        }
        let taken = Arc::try_unwrap(self.versions.remove(index));
        let page = taken.map_err(|held| self.versions.insert(index, held));
        let page = page.ok()?;
        let records = match self.is_empty() {
            true => self.tail.take(),
            false => self.tail[first..].to_vec(),
        };
        self.trim_tail();
        Some((page, records))
    }

    fn drop_oldest(&mut self) {
        self.versions.remove(0);
        self.trim_tail();
    }

    fn trim_tail(&mut self) {
        match self.versions.first() {
            Some(oldest) => self.tail.drop_upto(oldest.lsn()),
            None => self.tail = Tail::default(),
        }
    }

    /// The memory use in bytes.
    pub fn weight(&self) -> usize {
        let pages = self.versions.iter().map(|page| page.bytes().len());
        pages.sum::<usize>() + self.tail.weight()
    }
}
