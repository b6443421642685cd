//! Copy health figures for the cluster status. Their cost grows with the volume, so each takes one pass over the
//! copies.
//!
//! Copies are passed as (group, SCL). `durable` holds, for each group, the SCL that a healthy copy must have reached.

use std::collections::BTreeMap;

use aurora_page::Lsn;
use aurora_proto::{Manifest, NodeId};
use aurora_redo::PgId;

/// The number of groups of which each node has or is getting a copy. Nodes with none are omitted.
pub fn groups_by_node(manifest: &Manifest) -> BTreeMap<NodeId, usize> {
    let mut groups = BTreeMap::new();
    let held = manifest.pgs.iter().flat_map(|pg| pg.nodes().iter());
    held.for_each(|node| *groups.entry(node).or_default() += 1);
    groups
}

/// The lowest SCL among the copies that lack a durable record.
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

/// A histogram of (healthy copies, number of groups), with the most copies first.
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
