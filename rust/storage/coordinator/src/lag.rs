//! Which copies in the writer's process lack durable records, in which order they catch up, and from whom.

use std::collections::BTreeMap;

use aurora_control::sort_by_urgency;
use aurora_page::Lsn;
use aurora_proto::{NodeId, NodeSet, Summary};
use aurora_redo::PgId;

/// A group, and a node that has a copy of it.
pub type CopyId = (PgId, NodeId);

/// A copy that is to catch up.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Lag {
    /// The copy.
    pub(crate) copy: CopyId,
    /// Its SCL, if it is available and lacks durable records.
    pub(crate) scl: Option<Lsn>,
    /// The group's last durable record.
    pub(crate) upto: Lsn,
    /// The available copies that have it.
    pub(crate) healthy: NodeSet,
}

/// A peer from which a copy may hear.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Source {
    /// The peer.
    pub(crate) id: NodeId,
    /// The SCL of its copy.
    pub(crate) scl: Lsn,
    /// Whether it is log-only.
    pub(crate) is_tail: bool,
    /// Whether it has corruption that is not repaired yet.
    pub(crate) is_damaged: bool,
}

/// Returns the `available` copies that lack durable records, and those that have `begun` to catch up. The most urgent
/// come first.
///
/// `pgcls` has the PGCL of each group. `last_durable` finds a group's last record at or below `vdl`, if the writer or a
/// copy still knows it.
pub(crate) fn find_lagging(
    (vdl, pgcls): (Lsn, &[Lsn]),
    last_durable: impl Fn(PgId) -> Option<Lsn>,
    available: impl IntoIterator<Item = (CopyId, Lsn)>,
    begun: impl IntoIterator<Item = CopyId>,
) -> Vec<Lag> {
    // A later record may still be in flight, and an SCL that is not a record's LSN needs a flush to be durable.
    let group = |(pg, pgcl): (PgId, &Lsn)| match *pgcl > vdl {
        true => (last_durable(pg).unwrap_or(vdl), NodeSet::EMPTY),
        false => (*pgcl, NodeSet::EMPTY),
    };
    let mut groups = Vec::from_iter((0..).map(PgId).zip(pgcls).map(group));
    let mut copies = BTreeMap::from_iter(begun.into_iter().map(|copy| (copy, None)));
    for ((pg, id), scl) in available {
        match groups.get_mut(pg.0 as usize) {
            Some((upto, healthy)) if scl >= *upto => _ = healthy.insert(id),
            Some(_) => _ = copies.insert((pg, id), Some(scl)),
            None => {}
        }
    }
    let mut lags = Vec::from_iter(copies.into_iter().map(|((pg, id), scl)| {
        let (upto, healthy) = groups.get(pg.0 as usize).copied().unwrap_or_default();
        Lag {
            copy: (pg, id),
            scl,
            upto,
            healthy,
        }
    }));
    sort_by_urgency(&mut lags, |it| it.healthy.len());
    lags
}

impl Lag {
    /// The peers that the copy hears from in turn, the best first. Adjacent groups get different ones.
    pub(crate) fn order_sources(&self, mut peers: Vec<Source>) -> Vec<NodeId> {
        let first = self.copy.0.0 as usize % peers.len().max(1);
        peers.rotate_left(first);
        peers.sort_by_key(|peer| (peer.scl < self.upto, peer.is_tail, peer.is_damaged));
        peers.iter().map(|peer| peer.id).collect()
    }

    /// Limits a peer's summary to what is durable.
    pub(crate) fn durable_part(&self, mut summary: Summary) -> Summary {
        summary.gaps.retain(|gap| gap.after < self.upto);
        summary.upto = summary.upto.min(self.upto);
        summary
    }
}
