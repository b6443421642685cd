//! A read goes to one copy, and to another one when that is late or refuses it.

use aurora_node::{NoPage, ReadPoint};
use aurora_page::{Lsn, inject_bug};
use aurora_proto::{NodeId, NodeSet, ReadRouter, Writer};
use aurora_redo::PgId;

/// Another copy is asked after this long at the latest.
const HEDGE_US_MAX: u64 = 120_000;

/// What a read of a group at an LSN asks for, and the copies that are known to have it.
pub fn read_point(writer: &Writer, pg: PgId, at: Lsn) -> (ReadPoint, NodeSet) {
    let point = ReadPoint {
        at,
        need: writer.pgcl(pg).min(at),
        epoch: writer.epoch(),
    };
    inject_bug!(ReadAnywhere => return (ReadPoint { need: Lsn::NONE, ..point }, writer.recipients(pg)));
    (point, writer.readable(pg, at))
}

/// What a read does next. The times are the microseconds until [`Read::next`] is due again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// Send the request to this copy.
    Ask(NodeId, u64),
    /// Every copy was asked. The next call starts another round.
    Wait(u64),
    /// Every copy has refused for good.
    Failed(NoPage),
}

/// One read of pages of a group.
#[derive(Debug, Default)]
pub struct Read {
    /// The copies that were asked in this round.
    asked: NodeSet,
    /// Those that were asked and have not refused.
    awaited: NodeSet,
    /// Those that will never serve it.
    excluded: NodeSet,
    is_too_old: bool,
    /// The requests since the last good answer, with their times.
    sent: Vec<(NodeId, u64)>,
}

impl Read {
    /// The next step. `copies` are those that may have the pages now.
    pub fn next(&mut self, router: &mut ReadRouter, copies: NodeSet, now_us: u64) -> Next {
        let candidates = copies.difference(self.excluded);
        if candidates.is_empty() && !copies.is_empty() {
            return Next::Failed(match self.is_too_old {
                true => NoPage::TooOld,
                false => NoPage::Unreadable,
            });
        }
        let Some(node) = router.choose(candidates.difference(self.asked)) else {
            self.asked = NodeSet::EMPTY;
            return Next::Wait(HEDGE_US_MAX);
        };
        (self.asked, self.awaited) = (self.asked.with(node), self.awaited.with(node));
        self.sent.push((node, now_us));
        Next::Ask(node, router.hedge_after_us(node).min(HEDGE_US_MAX))
    }

    /// Whether a copy that was asked may still answer.
    pub fn is_awaiting(&self) -> bool {
        !self.awaited.is_empty()
    }

    /// Whether a copy has said that the version was garbage collected.
    pub fn is_too_old(&self) -> bool {
        self.is_too_old
    }

    /// Takes a good answer, and tells the router how long each copy took. A copy that was overtaken took at least as
    /// long as it was waited for. The winner's time counts only if it `is_typical`, which that of a scan is not.
    pub fn on_found(
        &mut self,
        router: &mut ReadRouter,
        winner: NodeId,
        is_typical: bool,
        now_us: u64,
    ) {
        // It may be asked for the rest of the pages.
        self.asked.remove(winner);
        for (node, since_us) in self.sent.drain(..) {
            if node != winner || is_typical {
                router.on_reply(node, now_us - since_us);
            }
            if node == winner {
                break;
            }
        }
    }

    /// Takes a refusal. Returns whether it is that copy's first one since it was asked.
    pub fn on_refusal(&mut self, router: &mut ReadRouter, node: NodeId, why: NoPage) -> bool {
        if why != NoPage::NotReady {
            self.excluded.insert(node);
        }
        self.is_too_old |= why == NoPage::TooOld;
        let is_first = self.awaited.contains(node);
        if is_first {
            self.awaited.remove(node);
            router.on_error(node);
        }
        is_first
    }
}
