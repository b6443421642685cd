//! Reads of pages over the network: the production router chooses a copy, and a second one is asked when the first is late.

use std::rc::Rc;
use std::sync::Arc;

use aurora_coordinator::{next_copy, read_point};
use aurora_node::{NoPage, ToNode};
use aurora_page::{Lsn, Page, PageId};
use aurora_proto::{NodeId, NodeSet};
use aurora_redo::PgId;

use crate::database::TaskId;
use crate::database::members::Member;
use crate::database::session::{Response, Session};
use crate::injected_bug::InjectedBug;
use crate::world::World;
use crate::world::messages::Event;

/// A read that nobody answers is given up.
pub(crate) const READ_US_MAX: u64 = 6_000_000;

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
        let (mut point, mut candidates) = read_point(&writer, pg, read.at);
        if anywhere || self.config.is_rough() {
            candidates = writer.membership(pg).map_or(NodeSet::EMPTY, |m| m.nodes());
        }
        if anywhere {
            point.need = Lsn::NONE;
        }
        let candidates = candidates.difference(self.tails);
        drop(writer);
        let (node, delay) = next_copy(&mut base.router, candidates, &mut read.asked);
        let (from, page) = (read.session.id, read.page);
        self.queue.after(delay, Event::AskAgain(ticket));
        if let Some(node) = node {
            let message = ToNode::Read {
                read: ticket,
                page,
                point,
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
