//! A protection group whose extents are free on all retained timelines keeps only its extent maps. Not even the images
//! of its freed pages remain.

use crate::common;

use std::ops::RangeInclusive;
use std::sync::Arc;

use aurora_page::{ExtentState, Geometry, Lsn, ObjectId, PageId};
use aurora_redo::{History, Op, PgId};
use aurora_store::{MemDisk, NodeStore, Roots, StoreError};
use common::{ORIGIN, PAGE_BYTES, Writer, batch, config, new_node, open_node, roots, state};

const GROUP: PgId = PgId(0);
const PAGES: usize = 20;
const ALL: RangeInclusive<PageId> = PageId(0)..=PageId(u64::MAX);

fn geometry() -> Geometry {
    Geometry::new(PAGE_BYTES, config().segment_pages)
}

fn pages(extent: u64) -> impl Iterator<Item = u64> {
    geometry().page_range(extent).take(PAGES)
}

/// A node, and a writer that allocates pages as the engine does.
struct Volume {
    disk: MemDisk,
    node: NodeStore,
    writer: Writer,
}

impl Volume {
    /// Creates a volume whose first extent is in use.
    fn new() -> Volume {
        let disk = MemDisk::faulty();
        let (node, writer) = (new_node(&disk, config()), Writer::new());
        let mut volume = Volume { disk, node, writer };
        for (map, first_extent, count) in geometry().map_layout(0).take(2) {
            volume.write(
                map.0,
                &Op::FormatExtentMap {
                    first_extent,
                    count,
                },
            );
        }
        volume.fill(0);
        volume
    }

    fn write(&mut self, page: u64, op: &Op<'_>) {
        self.node.ingest(batch(vec![self.writer.record(page, op)]));
    }

    fn set(&mut self, extent: u64, owner: u64, state: ExtentState) {
        let (map, index) = geometry().map_position(extent);
        let (first, count, owner, load) = (index as u32, 1, ObjectId(owner), 0);
        self.write(
            map.0,
            &Op::ExtentSet {
                first,
                count,
                owner,
                load,
                state,
            },
        );
    }

    fn fill(&mut self, extent: u64) -> u64 {
        self.set(extent, 9, ExtentState::Linked);
        let (map, index) = geometry().map_position(extent);
        for (bit, page) in (0..).zip(pages(extent)) {
            self.write(
                map.0,
                &Op::ExtentUse {
                    extent: index as u32,
                    bit,
                },
            );
            let records = vec![self.writer.format(page, 40), self.writer.insert(page, 1)];
            self.node.ingest(batch(records));
        }
        self.flush()
    }

    fn free(&mut self) -> u64 {
        pages(0).for_each(|page| self.write(page, &Op::Free));
        self.set(0, 0, ExtentState::Free);
        self.flush()
    }

    fn flush(&self) -> u64 {
        self.node.flush(&[state(1, self.writer.last)]).unwrap();
        self.writer.last
    }
}

/// Runs background work until none is left. Returns whether the group is unused.
fn run_maintenance(node: &NodeStore, roots: &Roots) -> Result<bool, StoreError> {
    let is_unused = node.reclaim_if_unused(GROUP, roots)?;
    for _ in 0..10 {
        if node.compact(1 << 20, roots)? + node.collect(1 << 20, roots)? == 0 {
            return Ok(is_unused);
        }
    }
    panic!("expected the work to end, got more after ten rounds");
}

/// The LSNs of all records and images of data pages.
fn stored_lsns(node: &NodeStore) -> Vec<u64> {
    let chains = node.export(ALL, u64::MAX).unwrap().chains;
    let data = chains
        .iter()
        .filter(|c| geometry().extent_of(c.page).is_some());
    data.flat_map(|c| {
        c.images
            .iter()
            .map(|i| i.lsn.0)
            .chain(c.records.iter().map(|r| r.lsn.0))
    })
    .collect()
}

/// Asserts that every page is as the call of `fill` that ended at LSN `filled` left it.
fn check_filled(node: &NodeStore, filled: u64, history: &History) {
    for (nth, page) in (1..).zip(pages(0).map(PageId)) {
        let got = node.materialise(page, Lsn(filled), history).unwrap();
        assert_eq!(got.lsn().0, filled - 3 * (PAGES as u64 - nth), "{page}");
        assert!(!node.is_free(page, Lsn(filled), history));
    }
}

#[test]
fn nothing_is_left_once_the_floor_has_passed_and_the_group_can_be_filled_again() {
    let (mut volume, history) = (Volume::new(), History::new(ORIGIN));
    let (filled, freed) = (volume.writer.last, volume.free());
    assert!(!run_maintenance(&volume.node, &roots(freed, filled)).unwrap());
    check_filled(&volume.node, filled, &history);
    assert!(!run_maintenance(&volume.node, &roots(freed, freed - 1)).unwrap());
    assert!(stored_lsns(&volume.node).len() >= PAGES);
    assert!(run_maintenance(&volume.node, &roots(freed, freed)).unwrap());
    assert!(stored_lsns(&volume.node).is_empty());
    let again = volume.fill(0);
    assert!(!run_maintenance(&volume.node, &roots(again, again)).unwrap());
    check_filled(&volume.node, again, &history);
}

#[test]
fn a_load_under_way_in_another_map_page_keeps_the_group() {
    let mut volume = Volume::new();
    let (_, extent, _) = geometry().map_layout(0).nth(1).unwrap();
    volume.set(extent, 9, ExtentState::Loading);
    let freed = volume.free();
    assert!(!run_maintenance(&volume.node, &roots(freed, freed)).unwrap());
}

#[test]
fn a_snapshot_keeps_its_pages_whatever_was_found_without_it() {
    let mut volume = Volume::new();
    let (filled, freed) = (volume.writer.last, volume.free());
    let snapshot = Arc::new(History::new(ORIGIN).clip(Lsn(filled)));
    let (without, mut with) = (roots(freed, freed), roots(freed, freed));
    with.histories.push(snapshot.clone());
    assert!(volume.node.reclaim_if_unused(GROUP, &without).unwrap());
    assert!(!run_maintenance(&volume.node, &with).unwrap());
    check_filled(&volume.node, filled, &snapshot);
    assert!(run_maintenance(&volume.node, &without).unwrap());
    assert!(stored_lsns(&volume.node).is_empty());
}

#[test]
fn an_abandoned_timeline_keeps_the_group() {
    let mut volume = Volume::new();
    let (freed, again) = (volume.free(), volume.fill(0));
    let left = History::new(ORIGIN).clip(Lsn(again));
    let present = left.branch_past(Lsn(freed), Lsn(again), ORIGIN, 100);
    let mut roots = roots(freed, freed);
    roots.histories = vec![Arc::new(present), Arc::new(left.clone())];
    assert!(!run_maintenance(&volume.node, &roots).unwrap());
    check_filled(&volume.node, again, &left);
}

#[test]
fn records_that_prove_a_copy_complete_stay_until_a_flush_says_so() {
    let mut volume = Volume::new();
    let (filled, freed) = (volume.writer.last, volume.free());
    volume.node.flush(&[state(1, filled)]).unwrap();
    run_maintenance(&volume.node, &roots(freed, freed)).unwrap();
    let links = volume.node.links(GROUP, Lsn(filled)).unwrap();
    assert_eq!(links.len() as u64, freed - filled);
    volume.flush();
    run_maintenance(&volume.node, &roots(freed, freed)).unwrap();
    assert!(stored_lsns(&volume.node).is_empty());
}

#[test]
fn a_copy_that_missed_the_frees_reclaims_pages_by_the_extent_map() {
    let (mut volume, behind) = (Volume::new(), Volume::new().node);
    let freed = volume.free();
    let roots = roots(freed, freed);
    assert!(run_maintenance(&volume.node, &roots).unwrap());
    assert!(!run_maintenance(&behind, &roots).unwrap());
    behind
        .import(&volume.node.export(ALL, u64::MAX).unwrap())
        .unwrap();
    behind.flush(&[state(1, freed)]).unwrap();
    assert!(pages(0).all(|page| behind.is_free(PageId(page), Lsn(freed), &roots.histories[0])));
    assert!(run_maintenance(&behind, &roots).unwrap());
    assert!(stored_lsns(&behind).is_empty());
}

#[test]
fn a_crash_at_any_step_loses_nothing_of_the_next_life_and_keeps_nothing_of_the_last() {
    for step in 0.. {
        let mut volume = Volume::new();
        let freed = volume.free();
        volume.node.compact(1 << 20, &roots(freed, 0)).unwrap();
        assert!(
            volume
                .node
                .reclaim_if_unused(GROUP, &roots(freed, freed))
                .unwrap()
        );
        let again = volume.fill(0);
        let roots = roots(again, freed);
        volume.disk.stop_after(step);
        let is_done = run_maintenance(&volume.node, &roots).is_ok();
        let node = open_node(&volume.disk.crash(step), config());
        check_filled(&node, again, &roots.histories[0]);
        run_maintenance(&node, &roots).unwrap();
        check_filled(&node, again, &roots.histories[0]);
        assert!(
            stored_lsns(&node).iter().all(|lsn| *lsn > freed),
            "step {step}"
        );
        if is_done {
            assert!(step > 10, "{step}");
            break;
        }
    }
}
