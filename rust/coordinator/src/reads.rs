//! A read goes to one copy, and to another one when that is late.

use aurora_node::ReadPoint;
use aurora_page::Lsn;
use aurora_proto::{NodeId, NodeSet, ReadRouter, Writer};
use aurora_redo::PgId;

/// Another copy is asked after this long at the latest.
pub const HEDGE_US_MAX: u64 = 120_000;

/// What a read of a group at an LSN asks for, and the copies that are known to have it.
pub fn read_point(writer: &Writer, pg: PgId, at: Lsn) -> (ReadPoint, NodeSet) {
    let point = ReadPoint {
        at,
        need: writer.pgcl(pg).min(at),
        epoch: writer.epoch(),
    };
    (point, writer.readable(pg, at))
}

/// One of `candidates` that was not `asked` yet, and the time after which to ask again. When all were asked, the round starts over.
pub fn next_copy(
    router: &mut ReadRouter,
    candidates: NodeSet,
    asked: &mut NodeSet,
) -> (Option<NodeId>, u64) {
    let Some(node) = router.choose(candidates.difference(*asked)) else {
        *asked = NodeSet::EMPTY;
        return (None, HEDGE_US_MAX);
    };
    asked.insert(node);
    (Some(node), router.hedge_after_us(node).min(HEDGE_US_MAX))
}
