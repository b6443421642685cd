//! Reads of pages over the network: the production router chooses a copy, and a second one is asked when the first is late.

use std::rc::Rc;
use std::sync::Arc;

use aurora_page::{Lsn, Page, PageId};
use aurora_proto::{NodeId, NodeSet, ReadRouter};
use aurora_redo::PgId;
use aurora_store::StoreError;

use crate::database::TaskId;
use crate::database::members::Member;
use crate::database::session::{Response, Session};
use crate::env::net::InstanceId;
use crate::injected_bug::InjectedBug;
use crate::storage::machine::{Machine, Out};
use crate::world::World;
use crate::world::messages::{Event, ToInstance, ToNode};

/// A read that nobody answers is given up.
pub(crate) const READ_US_MAX: u64 = 6_000_000;
/// A read is asked of another copy after so long at the latest.
pub(crate) const ASK_AGAIN_US_MAX: u64 = 120_000;

/// A read on its way.
#[derive(Debug)]
pub(crate) struct Read {
    pub(crate) task: TaskId,
    pub(crate) ticket: u64,
    pub(crate) session: Rc<Session>,
    pub(crate) member: Rc<Member>,
    pub(crate) page: PageId,
    pub(crate) at: Lsn,
    pub(crate) asked: NodeSet,
    /// Copies that have failed since somebody was last asked anew.
    pub(crate) too_old: bool,
    pub(crate) began_us: u64,
}

/// What a node says instead of a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoPage {
    /// What was to be read is collected.
    TooOld,
    /// Its copy is damaged, or it does not hold the epoch.
    Other,
}

/// One of `candidates` that was not `asked` yet, and the time after which to ask again. When all were asked, the round starts over.
pub(crate) fn choose_copy(
    router: &mut ReadRouter,
    candidates: NodeSet,
    asked: &mut NodeSet,
) -> (Option<NodeId>, u64) {
    let Some(node) = router.choose(candidates.difference(*asked)) else {
        *asked = NodeSet::EMPTY;
        return (None, ASK_AGAIN_US_MAX);
    };
    asked.insert(node);
    (
        Some(node),
        router.hedge_after_us(node).min(ASK_AGAIN_US_MAX),
    )
}

impl World {
    /// Asks the next copy for a page, and sees to it that another one is asked if it does not answer.
    pub(crate) fn ask_copy(&mut self, ticket: u64) {
        let anywhere = self.config.has(InjectedBug::ReadAnywhere);
        let Some(base) = &mut self.base else { return };
        let Some(read) = base.reads.get_mut(&ticket) else {
            return;
        };
        let pg = PgId((read.page.0 / self.config.segment_pages) as u32);
        let writer = read.session.volume.writer();
        let candidates = match anywhere {
            true => writer.membership(pg).map_or(NodeSet::EMPTY, |m| m.nodes()),
            false => writer.readable(pg, read.at).difference(self.tails),
        };
        let epoch = writer.epoch();
        drop(writer);
        let (node, delay) = choose_copy(&mut base.router, candidates, &mut read.asked);
        let (from, page, at) = (read.session.id, read.page, read.at);
        self.queue.after(delay, Event::AskAgain(ticket));
        if let Some(node) = node {
            let message = ToNode::Read {
                read: ticket,
                page,
                at,
                epoch,
            };
            self.send(from, vec![(node, message)]);
        }
    }

    pub(crate) fn on_ask_again(&mut self, ticket: u64) {
        let now = self.queue.now_us();
        let Some(base) = &mut self.base else { return };
        let Some(read) = base.reads.get(&ticket) else {
            return self.ask_to_scan(ticket);
        };
        if now - read.began_us > READ_US_MAX {
            return self.end_read(ticket, Response::Gone);
        }
        self.ask_copy(ticket);
    }

    fn end_read(&mut self, ticket: u64, response: Response) {
        if let Some(base) = &mut self.base
            && let Some(Read { task, ticket, .. }) = base.reads.remove(&ticket)
        {
            self.on_wake(task, ticket, response);
        }
    }

    /// A copy has answered a read.
    pub(crate) fn on_page(&mut self, node: NodeId, ticket: u64, page: Result<Arc<Page>, NoPage>) {
        let now = self.queue.now_us();
        let Some(base) = &mut self.base else { return };
        let Some(read) = base.reads.get_mut(&ticket) else {
            return;
        };
        match page {
            Ok(page) => {
                base.router.on_reply(node, now - read.began_us);
                let installed = read.member.install(read.page, (*page).clone(), read.at);
                if let Err(error) = installed {
                    return self.fail(format!("{node} sends a page that cannot be: {error}"));
                }
                self.end_read(ticket, Response::Done);
            }
            Err(NoPage::TooOld) if read.too_old => self.end_read(ticket, Response::TooOld),
            Err(no_page) => {
                base.router.on_error(node);
                // One copy may have been told of a floor for another time: ask a second one.
                read.too_old |= no_page == NoPage::TooOld;
            }
        }
    }
}

impl Machine {
    pub(crate) fn on_read(
        &mut self,
        id: NodeId,
        from: InstanceId,
        (read, page, at, epoch): (u64, PageId, Lsn, u64),
        outs: &mut Vec<Out>,
    ) {
        let Some(node) = self.alive(id) else { return };
        let Some(store) = &node.store else { return };
        let page = match node.installed == epoch {
            false => Err(NoPage::Other),
            true => match store.materialise(page, at, &node.history) {
                Ok(page) => Ok(Arc::new(page)),
                Err(StoreError::BelowFloor { .. }) => Err(NoPage::TooOld),
                Err(error) => {
                    outs.push(Out::Note(format!(
                        "{id} cannot read page {page} at {at}: {error}"
                    )));
                    Err(NoPage::Other)
                }
            },
        };
        outs.push(Out::Reply {
            to: from,
            node: id,
            message: ToInstance::Page { read, page },
        });
    }
}
