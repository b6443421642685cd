//! Released protection groups: those that no longer hold live data.
//!
//! A released group keeps its id and nodes, because a page's id determines its group. The list only serves to report
//! the volume's size and to find free space. It never causes a deletion: each copy decides that from its own extent
//! maps, the pages that record which page ranges (extents) are allocated.

use std::collections::BTreeSet;

use aurora_redo::PgId;

use crate::manifest::Manifest;

/// The setting that lists the released groups as ranges, such as `1-4 7-7`.
const RELEASED_KEY: &str = "released";

impl Manifest {
    /// The groups that were once used, but in which no retained version of the volume has an allocated extent.
    pub fn released(&self) -> BTreeSet<PgId> {
        let groups = |run: &str| {
            let (first, last) = run.split_once('-')?;
            let run = first.parse::<u32>().ok()?..=last.parse().ok()?;
            Some(run.take_while(|pg| (*pg as usize) < self.pgs.len()))
        };
        let listed = self.config.get(RELEASED_KEY);
        let runs = listed.into_iter().flat_map(|runs| runs.split(' '));
        runs.filter_map(groups).flatten().map(PgId).collect()
    }

    /// Replaces the set of released groups.
    #[must_use]
    pub fn with_released(&self, groups: &BTreeSet<PgId>) -> Manifest {
        let numbers: Vec<u32> = groups.iter().map(|pg| pg.0).collect();
        let runs = numbers.chunk_by(|pg, next| pg + 1 == *next);
        let runs: Vec<String> = runs
            .map(|run| format!("{}-{}", run[0], run[run.len() - 1]))
            .collect();
        self.with_config(RELEASED_KEY, &runs.join(" "))
    }
}
