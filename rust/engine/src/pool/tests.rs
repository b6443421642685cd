//! Tests of the buffer pool's invariants.

use std::sync::Arc;

use aurora_page::{Lsn, Page, PageId, VolumeId};
use aurora_redo::{Mtr, Op, Prev, Record, apply};

use super::idle::{CANDIDATES_PER_PAGE, GRADUAL_MTRS, HOLDING_DIVISOR};
use super::older::{COLD_LSNS, SETTLED_LSNS, TAIL_BYTES_MAX, TAIL_TRIM_RECORDS};
use super::{PAGES_MIN, Pool};
use crate::error::Stop;

const BYTES: usize = 1024;
const ID: PageId = PageId(9);

fn record(page: PageId, lsn: u64, prev: u64, op: &Op<'_>) -> Record {
    Record {
        lsn: Lsn(lsn),
        origin: VolumeId(1),
        prev_pg: Lsn::NONE,
        prev_page: Lsn(prev),
        page,
        cpl: None,
        op: op.encode(),
    }
}

/// The page's history: formatted at 10, then a bit set at 20, 30, 40, 50.
fn history(page: PageId) -> Vec<Record> {
    let format = record(
        page,
        10,
        0,
        &Op::FormatExtentMap {
            first_extent: 0,
            count: 4,
        },
    );
    let used = |n: u64| {
        record(
            page,
            10 + n * 10,
            n * 10,
            &Op::ExtentUse {
                extent: 0,
                bit: n as u8,
            },
        )
    };
    std::iter::once(format).chain((1..=4).map(used)).collect()
}

fn version(page: PageId, at: u64) -> Page {
    let mut version = Page::empty(page, BYTES);
    for record in history(page).iter().filter(|record| record.lsn.0 <= at) {
        apply(&mut version, record).unwrap();
    }
    version
}

fn pool() -> Pool {
    Pool::new(0, BYTES, Lsn(0))
}

/// Commits the record of `history` that has this LSN.
fn commit(pool: &Pool, page: PageId, lsn: u64, vdl: u64) {
    let (before, mut draft) = pool.draft(page, Lsn(vdl)).unwrap();
    let record = history(page)
        .into_iter()
        .find(|record| record.lsn.0 == lsn)
        .unwrap();
    apply(&mut draft, &record).unwrap();
    pool.publish(Some(before), Arc::new(draft), vec![record], Lsn(vdl));
}

fn is_missing(pool: &Pool, at: u64, vdl: u64) -> bool {
    let missing = Stop::NeedPage {
        page: ID,
        at: Lsn(at.min(vdl)),
    };
    matches!(pool.at(ID, Lsn(at), Lsn(vdl)), Err(stop) if stop == missing)
}

#[test]
fn a_stale_fetch_does_not_become_the_head() {
    let pool = pool();
    pool.install(ID, version(ID, 25), Lsn(25), Lsn(25), 0)
        .unwrap();
    commit(&pool, ID, 30, 25);
    pool.evict_all(Lsn(35));
    assert_eq!(pool.stats().pages, 0);
    // A slow fetch that began at LSN 25, before the change.
    pool.install(ID, version(ID, 25), Lsn(25), Lsn(35), 0)
        .unwrap();
    assert!(pool.head(ID, Lsn(35)).is_err());
    assert!(is_missing(&pool, 30, 35));
    assert_eq!(*pool.at(ID, Lsn(25), Lsn(35)).unwrap(), version(ID, 25));
    pool.install(ID, version(ID, 35), Lsn(35), Lsn(35), 0)
        .unwrap();
    assert_eq!(*pool.head(ID, Lsn(35)).unwrap(), version(ID, 35));
}

#[test]
fn every_read_point_since_the_oldest_version_is_served_from_memory() {
    let pool = pool();
    pool.install(ID, version(ID, 10), Lsn(15), Lsn(15), 0)
        .unwrap();
    for lsn in [20, 30, 40] {
        commit(&pool, ID, lsn, 15);
    }
    for at in 10..60 {
        assert_eq!(
            *pool.at(ID, Lsn(at), Lsn(15)).unwrap(),
            version(ID, at.min(40)),
            "at {at}"
        );
    }
    // Once those changes are durable, the next one reuses the oldest version.
    commit(&pool, ID, 50, 45);
    pool.evict_all(Lsn(45));
    assert_eq!(*pool.at(ID, Lsn(49), Lsn(45)).unwrap(), version(ID, 49));
    assert_eq!(*pool.at(ID, Lsn(50), Lsn(45)).unwrap(), version(ID, 50));
}

#[test]
fn a_draft_made_of_an_older_version_equals_a_copy_of_the_head() {
    let pool = pool();
    pool.install(ID, version(ID, 10), Lsn(15), Lsn(15), 0)
        .unwrap();
    commit(&pool, ID, 20, 15);
    // A version is not reused while a reader holds it.
    let held = pool.at(ID, Lsn(15), Lsn(25)).unwrap();
    assert_eq!(pool.draft(ID, Lsn(25)).unwrap().1, version(ID, 20));
    assert_eq!(*held, version(ID, 10));
    drop(held);
    assert_eq!(pool.draft(ID, Lsn(25)).unwrap().1, version(ID, 20));
    // Now it is gone: the head is still cached, but older read points miss.
    assert_eq!(*pool.at(ID, Lsn(25), Lsn(25)).unwrap(), version(ID, 20));
    assert!(is_missing(&pool, 15, 25));
    commit(&pool, ID, 30, 25);
    assert_eq!(*pool.at(ID, Lsn(25), Lsn(25)).unwrap(), version(ID, 20));
}

#[test]
fn pages_above_the_vdl_stay_and_a_tree_path_still_fits() {
    let pool = pool();
    for id in 0..3 * PAGES_MIN as u64 {
        pool.install(PageId(id), version(PageId(id), 15), Lsn(15), Lsn(15), 0)
            .unwrap();
        commit(&pool, PageId(id), 20, 15);
    }
    assert!((0..3 * PAGES_MIN as u64).all(|id| pool.head(PageId(id), Lsn(15)).is_ok()));
    let path = 1000..1008;
    for _ in 0..2 {
        for id in path.clone() {
            pool.install(PageId(id), version(PageId(id), 15), Lsn(15), Lsn(15), 0)
                .unwrap();
        }
        assert!(
            path.clone()
                .all(|id| pool.head(PageId(id), Lsn(15)).is_ok())
        );
    }
    pool.evict_all(Lsn(25));
    assert_eq!((pool.stats().pages, pool.stats().bytes), (0, 0));
}

#[test]
fn a_page_pinned_before_its_fetch_is_not_evicted() {
    let pool = pool();
    pool.pin(ID);
    pool.install(ID, version(ID, 15), Lsn(15), Lsn(15), 0)
        .unwrap();
    for id in 1000..1000 + 4 * PAGES_MIN as u64 {
        pool.install(PageId(id), version(PageId(id), 15), Lsn(15), Lsn(15), 0)
            .unwrap();
    }
    assert!(pool.head(ID, Lsn(15)).is_ok());
    let stats = pool.stats();
    assert!(stats.bytes <= stats.bytes_max, "{stats:?}");
    pool.unpin(ID);
    pool.evict_all(Lsn(15));
    assert!(pool.head(ID, Lsn(15)).is_err());
}

#[test]
fn a_page_whose_content_came_by_a_blob_is_fetched_once_that_is_durable() {
    let pool = pool();
    pool.install(ID, version(ID, 10), Lsn(15), Lsn(15), 0)
        .unwrap();
    pool.supersede(ID, Lsn(20), Lsn(15));
    pool.install(ID, version(ID, 10), Lsn(15), Lsn(15), 0)
        .unwrap();
    assert!(
        pool.head(ID, Lsn(15)).is_err(),
        "the reference at 20 is newer"
    );
    pool.install(ID, version(ID, 20), Lsn(20), Lsn(20), 0)
        .unwrap();
    assert_eq!(*pool.head(ID, Lsn(20)).unwrap(), version(ID, 20));
}

#[test]
fn a_page_that_is_not_what_was_asked_for_is_refused() {
    let pool = pool();
    let error = pool
        .install(ID, version(ID, 30), Lsn(25), Lsn(25), 0)
        .unwrap_err();
    assert_eq!(
        error.to_string(),
        "page 9 is corrupt at LSN 25: expected page 9 of 1024 bytes, no newer than 25, got page 9 of 1024 bytes, LSN 30"
    );
    assert!(
        pool.install(PageId(8), version(ID, 10), Lsn(25), Lsn(25), 0)
            .is_err()
    );
}

/// With overlapping commits, a page's head is never durable. Its tail must still be trimmed, because no sweep can free
/// that memory.
#[test]
fn a_page_whose_head_is_never_durable_keeps_a_short_tail() {
    for in_flight in [2, 16, 3 * TAIL_TRIM_RECORDS] {
        let (pool, mut versions) = (
            Pool::new(0, 8 * BYTES, Lsn(0)),
            vec![Page::empty(ID, 8 * BYTES)],
        );
        let format = Op::FormatExtentMap {
            first_extent: 0,
            count: 32,
        };
        let format = record(ID, 1, 0, &format);
        apply(&mut versions[0], &format).unwrap();
        pool.publish(
            None,
            Arc::new(versions[0].clone()),
            vec![format.clone()],
            Lsn(0),
        );
        let bytes_max = 8 * 8 * BYTES + 2 * (TAIL_TRIM_RECORDS + in_flight) * format.weight();
        let lsn = |n: usize| Lsn(n as u64 + 1);
        for n in 1..2_000_usize {
            let durable = n.saturating_sub(in_flight);
            let op = Op::ExtentUse {
                extent: (n / 64) as _,
                bit: (n % 64) as u8,
            };
            let change = record(ID, lsn(n).0, lsn(n - 1).0, &op);
            let (before, mut draft) = pool.draft(ID, lsn(durable)).unwrap();
            assert!(draft == versions[n - 1], "a draft begins as the head");
            apply(&mut draft, &change).unwrap();
            versions.push(draft.clone());
            pool.publish(Some(before), Arc::new(draft), vec![change], lsn(durable));
            for at in [durable, durable.midpoint(n), n] {
                assert!(*pool.at(ID, lsn(at), lsn(durable)).unwrap() == versions[at]);
            }
            assert!(pool.stats().bytes <= bytes_max as u64, "after {n} commits");
        }
    }
}

/// A page that changes during every fetch must still get a head on a replica. Otherwise each view refetches it, and the
/// replica is cold when it is promoted.
#[test]
fn a_fetch_that_redo_overtakes_is_brought_up_to_date() {
    let pool = pool();
    let passes = |lsn: usize| pool.apply(ID, vec![history(ID).swap_remove(lsn / 10 - 1)]);
    let arrives = |at| {
        pool.install(ID, version(ID, at), Lsn(at), Lsn(50), 0)
            .unwrap()
    };
    passes(20);
    arrives(10);
    passes(30);
    arrives(10);
    assert!(!pool.has_head(ID), "record 20 is not known");
    passes(40);
    arrives(30);
    assert_eq!(*pool.head(ID, Lsn(50)).unwrap(), version(ID, 40));
    assert!(passes(50));
    for at in [30, 50] {
        assert_eq!(*pool.at(ID, Lsn(at), Lsn(50)).unwrap(), version(ID, at));
    }
}

/// A page that gets one record for each LSN, and all of its versions.
struct HotPage {
    pool: Pool,
    versions: Vec<Page>,
    /// The number of drafts that were copies of the head.
    copies: usize,
}

impl HotPage {
    fn new() -> HotPage {
        let mut first = Page::empty(ID, 8 * BYTES);
        let format = Op::FormatExtentMap {
            first_extent: 0,
            count: 32,
        };
        apply(&mut first, &record(ID, 1, 0, &format)).unwrap();
        let pool = Pool::new(0, 8 * BYTES, Lsn(0));
        pool.install(ID, first.clone(), Lsn(1), Lsn(1), 0).unwrap();
        HotPage {
            pool,
            versions: vec![first],
            copies: 0,
        }
    }

    fn head(&self) -> u64 {
        self.versions.len() as u64
    }

    fn change(&mut self, vdl: u64) {
        let (head, bytes) = (self.head(), self.pool.stats().bytes);
        let op = Op::ExtentUse {
            extent: (head / 64) as _,
            bit: (head % 64) as u8,
        };
        let change = record(ID, head + 1, head, &op);
        let (before, mut draft) = self.pool.draft(ID, Lsn(vdl)).unwrap();
        assert!(draft == *before, "a draft begins as the head");
        self.copies += usize::from(self.pool.stats().bytes == bytes);
        apply(&mut draft, &change).unwrap();
        self.versions.push(draft.clone());
        (self.pool).publish(Some(before), Arc::new(draft), vec![change], Lsn(vdl));
    }

    fn serves(&self, at: u64) -> bool {
        let found = self.pool.at(ID, Lsn(at), Lsn(self.head()));
        found.is_ok_and(|page| {
            assert!(*page == self.versions[at as usize - 1], "at {at}");
            true
        })
    }

    fn pages_held(&self) -> u64 {
        self.pool.stats().bytes / (8 * BYTES) as u64
    }
}

#[test]
fn a_hot_page_is_rarely_copied_and_serves_all_open_snapshots() {
    for (in_flight, snapshot_age) in [(0, 0), (1, 0), (8, 0), (0, 1), (0, 5), (3, 40)] {
        let mut page = HotPage::new();
        for _ in 0..640 {
            let vdl = page.head().saturating_sub(in_flight).max(1);
            let oldest = page.head().saturating_sub(snapshot_age).max(1);
            page.pool.note_oldest_reader(Lsn(oldest));
            page.change(vdl);
            assert!((vdl.min(oldest)..=page.head()).all(|at| page.serves(at)));
        }
        let most = 640 / TAIL_TRIM_RECORDS + 3;
        assert!(page.copies <= most, "{} copies", page.copies);
    }
}

#[test]
fn a_version_that_a_reader_holds_is_never_changed() {
    let (mut page, mut held) = (HotPage::new(), Vec::new());
    for n in 0..200 {
        page.change(page.head().saturating_sub(n % 5).max(1));
        let at = page.head() - n % 2;
        held.push((at, page.pool.at(ID, Lsn(at), Lsn(at)).unwrap()));
        held.retain(|(other, version)| {
            assert!(**version == page.versions[*other as usize - 1]);
            at.saturating_sub(*other) < n % 7
        });
    }
}

#[test]
fn a_snapshot_that_stays_open_holds_a_bounded_tail() {
    let mut page = HotPage::new();
    page.pool.note_oldest_reader(Lsn(1));
    for _ in 0..2_000 {
        page.change(page.head());
        assert!(page.pool.stats().bytes <= (5 * 8 * BYTES + TAIL_BYTES_MAX) as u64);
    }
    assert!(!page.serves(1));
}

#[test]
fn a_page_that_has_cooled_keeps_one_older_version() {
    let mut page = HotPage::new();
    page.pool.note_oldest_reader(Lsn(1));
    (0..3).for_each(|_| page.change(1));
    assert_eq!(page.pages_held(), 3);
    page.change(page.head() + COLD_LSNS);
    assert_eq!(page.pages_held(), 2);
}

#[test]
fn a_pool_with_room_drops_the_older_versions_of_settled_pages_as_it_grows() {
    let pool = pool();
    let change = |page, vdl| {
        pool.install(page, version(page, 10), Lsn(10), Lsn(10), 0)
            .unwrap();
        commit(&pool, page, 20, vdl);
    };
    change(ID, 10);
    change(PageId(1), 19 + SETTLED_LSNS);
    assert!(pool.has(ID, Lsn(10)));
    change(PageId(2), 20 + SETTLED_LSNS);
    assert!(!pool.has(ID, Lsn(10)) && pool.has(ID, Lsn(20)));
}

const IDLE_US: i64 = 100;

/// Makes the pool look for idle pages, as for an MTR at this time that creates a page.
fn search_idle(pool: &Pool, time_us: i64) {
    (1..GRADUAL_MTRS).for_each(|_| pool.prepare_for(&[], time_us));
    search_idle_in_bulk(pool, time_us);
}

/// The same, but without other MTRs before it.
fn search_idle_in_bulk(pool: &Pool, time_us: i64) {
    let (mut mtr, page) = (Mtr::new(time_us), PageId(1_000));
    mtr.push(page, Prev::Lsn(Lsn::NONE), history(page).remove(0).op);
    pool.prepare_for(&mtr.records, time_us);
}

fn fetch(pool: &Pool, page: u64, vdl: u64) {
    let page = PageId(page);
    (pool.install(page, version(page, 10), Lsn(vdl), Lsn(vdl), 0)).unwrap();
}

#[test]
fn an_idle_page_is_replaced_unless_it_is_needed() {
    let is_replaced = |idle_for, meanwhile: &dyn Fn(&Pool)| {
        let pool = pool().with_idle_limit(Some(IDLE_US));
        fetch(&pool, ID.0, 10);
        meanwhile(&pool);
        search_idle(&pool, 1);
        search_idle(&pool, 1 + idle_for);
        fetch(&pool, 1, 10);
        !pool.has_head(ID)
    };
    assert!(is_replaced(IDLE_US, &|_| {}));
    assert!(!is_replaced(IDLE_US - 1, &|_| {}));
    assert!(!is_replaced(IDLE_US, &|pool| pool.pin(ID)));
    assert!(!is_replaced(IDLE_US, &|pool| commit(pool, ID, 20, 10)));
}

/// A pool of pages 1 to 8, of which only page 1 is idle. The others were last used at time `IDLE_US`.
fn holding_pool() -> Pool {
    let pool = pool().with_idle_limit(Some(IDLE_US));
    fetch(&pool, 1, 10);
    search_idle(&pool, 0);
    (2..=8).for_each(|page| fetch(&pool, page, 10));
    search_idle(&pool, IDLE_US);
    pool
}

const HOLDING_US: i64 = IDLE_US / HOLDING_DIVISOR + 1;

#[test]
fn a_pool_that_holds_its_size_evicts_the_least_recently_used_pages() {
    let pool = holding_pool();
    let evicted = || Vec::from_iter((1..=8).filter(|page| is_evicted(&pool, *page)));
    let read = |page| assert!(pool.has_head(PageId(page)));
    [2, 3, 4, 6, 7, 8].into_iter().for_each(read);
    search_idle(&pool, IDLE_US + 1);
    search_idle(&pool, IDLE_US + 1 + HOLDING_US);
    (9..=10).for_each(|page| fetch(&pool, page, 10));
    assert_eq!(evicted(), [1, 5]);
    // A page that is read after the search is no longer a candidate.
    [2, 3, 4, 7, 8].into_iter().for_each(read);
    (11..=12).for_each(|page| fetch(&pool, page, 10));
    assert_eq!(evicted(), [1, 5, 6]);
}

/// Unlike [`Pool::has_head`], this does not mark the page as used.
fn is_evicted(pool: &Pool, page: u64) -> bool {
    pool.heads().iter().all(|head| head.id() != PageId(page))
}

#[test]
fn a_pool_that_has_outgrown_its_size_evicts_only_idle_pages_for_a_while() {
    let pool = holding_pool();
    let pages_after = |time_us, pages: std::ops::RangeInclusive<u64>| {
        search_idle(&pool, time_us);
        pages.for_each(|page| fetch(&pool, page, 10));
        pool.stats().pages
    };
    assert_eq!(pages_after(IDLE_US, 9..=10), 9);
    assert_eq!(pages_after(IDLE_US + HOLDING_US, 11..=11), 10);
    assert_eq!(pages_after(2 * IDLE_US, 12..=12), 10);
}

#[test]
fn bulk_writes_evict_only_idle_pages() {
    let pool = holding_pool();
    search_idle_in_bulk(&pool, IDLE_US + HOLDING_US);
    (9..=12).for_each(|page| fetch(&pool, page, 10));
    assert!((1..=12).all(|page| is_evicted(&pool, page) == (page == 1)));
}

#[test]
fn the_room_that_older_versions_have_left_is_not_filled_while_pages_are_idle() {
    let pool = pool().with_idle_limit(Some(IDLE_US));
    for page in 1..=8 {
        fetch(&pool, page, 10);
        commit(&pool, PageId(page), 20, 10);
    }
    // This change drops the older versions of all other pages.
    fetch(&pool, 9, 10);
    commit(&pool, PageId(9), 20, 20 + SETTLED_LSNS);
    assert!(!pool.has(PageId(1), Lsn(10)));
    search_idle(&pool, 1);
    search_idle(&pool, 1 + IDLE_US);
    (10..=13).for_each(|page| fetch(&pool, page, 20));
    assert_eq!(pool.stats().pages, 9);
}

#[test]
fn older_versions_replace_idle_pages_too() {
    let pool = holding_pool();
    commit(&pool, PageId(2), 20, 10);
    assert!(pool.has(PageId(2), Lsn(10)) && is_evicted(&pool, 1));
}

#[test]
fn a_new_page_causes_a_bounded_number_of_evictions() {
    let pool = pool().with_idle_limit(Some(IDLE_US));
    (1..=16).for_each(|page| fetch(&pool, page, 10));
    search_idle(&pool, 1);
    search_idle(&pool, 1 + IDLE_US);
    (17..=32).for_each(|page| fetch(&pool, page, 10));
    assert_eq!(pool.stats().pages as usize, 32 - CANDIDATES_PER_PAGE);
}
