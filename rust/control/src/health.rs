//! The part of a status that grows with the volume: one pass over its copies for each figure.
//!
//! `durable` has, by group, the LSN up to which a copy must be complete to be healthy. A copy is its group and its SCL.

use std::collections::BTreeMap;

use aurora_page::Lsn;
use aurora_proto::{Manifest, NodeId};
use aurora_redo::PgId;

/// Of how many groups each node has a copy, or is to have one. Nodes without any are left out.
pub fn groups_by_node(manifest: &Manifest) -> BTreeMap<NodeId, usize> {
    let mut groups = BTreeMap::new();
    let held = manifest.pgs.iter().flat_map(|pg| pg.nodes().iter());
    held.for_each(|node| *groups.entry(node).or_default() += 1);
    groups
}

/// The lowest SCL of those copies that lack something durable.
pub fn lowest_behind(
    copies: impl IntoIterator<Item = (PgId, Lsn)>,
    durable: &[Lsn],
) -> Option<Lsn> {
    let is_behind =
        |(pg, scl): &(PgId, Lsn)| durable.get(pg.0 as usize).is_some_and(|upto| scl < upto);
    copies
        .into_iter()
        .filter(is_behind)
        .map(|(_, scl)| scl)
        .min()
}

/// How many groups have so many healthy copies, the most copies first.
pub fn groups_by_health(
    copies: impl IntoIterator<Item = (PgId, Lsn)>,
    durable: &[Lsn],
) -> Vec<(usize, u64)> {
    let mut healthy = vec![0; durable.len()];
    for (pg, scl) in copies {
        let pg = pg.0 as usize;
        if durable.get(pg).is_some_and(|upto| scl >= *upto) {
            healthy[pg] += 1;
        }
    }
    let mut groups = BTreeMap::new();
    for copies in healthy {
        *groups.entry(copies).or_insert(0) += 1;
    }
    groups.into_iter().rev().collect()
}
