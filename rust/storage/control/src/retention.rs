//! Computes the GC horizon, and how long abandoned timelines are kept.
//!
//! Page versions below the horizon may be garbage collected on every timeline. A *root* is an LSN that may still be
//! read, and the horizon never passes a root. The horizon is stored in the manifest before anything is collected, so
//! that a reopened cluster never offers a point in time that is gone.

use aurora_page::{Lsn, invariant};
use aurora_proto::Manifest;

/// The LSNs that must stay readable.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Roots {
    /// The volume durable LSN: new reads begin there.
    pub vdl: Lsn,
    /// Read points of transactions, views, cursors and replicas that are open.
    pub open_reads: Vec<Lsn>,
    /// The oldest LSN of the backtrack window, or [`Lsn::NONE`] if the volume is younger than the window.
    pub window_start: Lsn,
    /// The LSNs pinned by unfinished snapshots, clones and uploads.
    pub pinned: Vec<Lsn>,
}

/// The highest GC horizon that preserves every root. It is never below the manifest's, because collection is
/// irreversible.
pub fn collection_floor(manifest: &Manifest, roots: &Roots) -> Lsn {
    // Undoing a backtrack needs every version since the abandoned timeline diverged from the current one.
    let branch_points = manifest
        .abandoned
        .iter()
        .map(|past| past.history.common_prefix(&manifest.history));
    let oldest = roots
        .open_reads
        .iter()
        .chain(&roots.pinned)
        .copied()
        .chain(branch_points);
    let floor = oldest.fold(roots.vdl.min(roots.window_start), Lsn::min);
    invariant!(
        floor <= roots.vdl && roots.open_reads.iter().all(|read| floor <= *read),
        "[19] the GC horizon {floor} passes a read point or the VDL"
    );
    floor.max(manifest.collection_floor)
}

/// The cutoff time: timelines abandoned before it can be dropped.
pub fn timeline_expiry_cutoff_us(now_us: i64, window_us: u64) -> i64 {
    now_us.saturating_sub(i64::try_from(window_us).unwrap_or(i64::MAX))
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::testing::manifest_of;

    fn manifest() -> Manifest {
        manifest_of(vec![])
    }

    #[test]
    fn the_floor_is_the_lowest_root() {
        let m = manifest();
        let all = Roots {
            vdl: Lsn(900),
            open_reads: vec![Lsn(850), Lsn(700)],
            window_start: Lsn(600),
            pinned: vec![Lsn(500)],
        };
        assert_eq!(collection_floor(&m, &all), Lsn(500));
        let no_pins = Roots {
            pinned: vec![],
            ..all.clone()
        };
        assert_eq!(collection_floor(&m, &no_pins), Lsn(600));
        let late_window = Roots {
            window_start: Lsn(2000),
            ..no_pins
        };
        assert_eq!(collection_floor(&m, &late_window), Lsn(700));
        let idle = Roots {
            open_reads: vec![],
            ..late_window
        };
        assert_eq!(collection_floor(&m, &idle), Lsn(900), "never above the VDL");
        assert_eq!(
            collection_floor(
                &m,
                &Roots {
                    window_start: Lsn::NONE,
                    ..idle
                }
            ),
            Lsn::NONE
        );
    }

    #[test]
    fn the_floor_never_falls() {
        let m = manifest().with_floor(Lsn(650)).unwrap();
        let roots = Roots {
            vdl: Lsn(900),
            window_start: Lsn(600),
            ..Roots::default()
        };
        assert_eq!(collection_floor(&m, &roots), Lsn(650));
    }

    #[test]
    fn an_abandoned_history_holds_the_floor_where_it_parted() {
        let m = manifest().backtracked(Lsn(600), Lsn(900), 10).unwrap();
        let roots = Roots {
            vdl: Lsn(1100),
            window_start: Lsn(1050),
            ..Roots::default()
        };
        assert_eq!(collection_floor(&m, &roots), Lsn(600));
        let later = m
            .without_expired_timelines(timeline_expiry_cutoff_us(100, 50))
            .unwrap();
        assert_eq!(collection_floor(&later, &roots), Lsn(1050));
    }

    #[test]
    fn times_far_away() {
        assert_eq!(timeline_expiry_cutoff_us(100, 30), 70);
        assert_eq!(timeline_expiry_cutoff_us(-5, u64::MAX), i64::MIN);
    }
}
