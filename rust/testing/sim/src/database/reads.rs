//! Reads of pages over the network: the production router chooses a copy, and a second one is asked when the first is
//! late.

use std::rc::Rc;
use std::sync::Arc;

use aurora_coordinator::{Next, read_point};
use aurora_node::{NoPage, ToNode};
use aurora_page::{Lsn, Page, PageId};
use aurora_proto::{NodeId, NodeSet};
use aurora_redo::PgId;

use crate::database::TaskId;
use crate::database::engine_set::SimEngine;
use crate::database::session::{Response, Session};
use crate::simulation::Simulation;
use crate::simulation::messages::Event;

/// The timeout of a read, across all copies.
pub(crate) const READ_US_MAX: u64 = 6_000_000;
const CACHED_READ_US: u64 = 20;

/// A page read in flight.
#[derive(Debug)]
pub(crate) struct Read {
    pub(crate) task: TaskId,
    pub(crate) ticket: u64,
    pub(crate) session: Rc<Session>,
    pub(crate) engine: Rc<SimEngine>,
    pub(crate) page: PageId,
    pub(crate) at: Lsn,
    pub(crate) copies: aurora_coordinator::Read,
    pub(crate) began_us: u64,
}

impl Simulation {
    /// Serves a read from the disk cache, or else asks a copy.
    pub(crate) fn begin_read(&mut self, ticket: u64) {
        let read = self
            .database
            .as_mut()
            .and_then(|it| it.reads.remove(&ticket));
        let Some(read) = read else {
            return;
        };
        let Some(page) = self.cached_page(&read) else {
            if let Some(database) = &mut self.database {
                database.reads.insert(ticket, read);
            }
            return self.ask_copy(ticket);
        };
        match read.engine.install(read.page, page, read.at) {
            Ok(_) => self.wake_after(CACHED_READ_US, (read.task, ticket), Response::Done),
            Err(error) => self.fail(format!("the disk cache has a page that cannot be: {error}")),
        }
    }

    /// Requests the page from the next copy, and schedules a retry at another copy.
    fn ask_copy(&mut self, ticket: u64) {
        let Some(database) = &mut self.database else {
            return;
        };
        let Some(read) = database.reads.get_mut(&ticket) else {
            return;
        };
        let pg = PgId((read.page.0 / self.config.segment_pages) as u32);
        let writer = read.session.volume.writer();
        let (point, mut candidates) = read_point(&writer, pg, read.at);
        if self.config.is_stressed {
            candidates = writer.membership(pg).map_or(NodeSet::EMPTY, |m| m.nodes());
        }
        let candidates = candidates.difference(self.tails);
        drop(writer);
        let next = (read.copies).next(&mut database.router, candidates, self.queue.now_us());
        match next {
            Next::Ask(node, again_us) => {
                let request = ToNode::Read {
                    read: ticket,
                    page: read.page,
                    point,
                };
                let from = read.session.id;
                self.queue.after(again_us, Event::RetryRead(ticket));
                self.send(from, vec![(node, request)]);
            }
            Next::Wait(again_us) => self.queue.after(again_us, Event::RetryRead(ticket)),
            Next::Failed(why) => self.end_read(ticket, failure_response(why == NoPage::TooOld)),
        }
    }

    pub(crate) fn on_retry_read(&mut self, ticket: u64) {
        let now = self.queue.now_us();
        let Some(database) = &mut self.database else {
            return;
        };
        let Some(read) = database.reads.get(&ticket) else {
            return self.poll_scan(ticket);
        };
        if now - read.began_us > READ_US_MAX {
            let response = failure_response(read.copies.is_too_old());
            return self.end_read(ticket, response);
        }
        self.ask_copy(ticket);
    }

    fn end_read(&mut self, ticket: u64, response: Response) {
        if let Some(database) = &mut self.database
            && let Some(Read { task, ticket, .. }) = database.reads.remove(&ticket)
        {
            self.on_wake(task, ticket, response);
        }
    }

    /// Handles a copy's reply to a page read.
    pub(crate) fn on_page(&mut self, node: NodeId, ticket: u64, page: Result<Arc<Page>, NoPage>) {
        let now = self.queue.now_us();
        let Some(database) = &mut self.database else {
            return;
        };
        let Some(read) = database.reads.get_mut(&ticket) else {
            return;
        };
        match page {
            Ok(page) => {
                read.copies.on_found(&mut database.router, node, true, now);
                (read.session.disk_cache.iter()).for_each(|it| it.offer(&page, read.at));
                let installed = read.engine.install(read.page, (*page).clone(), read.at);
                if let Err(error) = installed {
                    return self.fail(format!("{node} sends a page that cannot be: {error}"));
                }
                self.end_read(ticket, Response::Done);
            }
            Err(why) => _ = read.copies.on_refusal(&mut database.router, node, why),
        }
    }
}

/// The client's response for a read that no copy has served.
pub(crate) fn failure_response(is_too_old: bool) -> Response {
    match is_too_old {
        true => Response::TooOld,
        false => Response::Gone,
    }
}
