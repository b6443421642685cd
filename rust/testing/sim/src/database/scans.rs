//! Fetches the pages of one part of a parallel query (one extent) from storage nodes.
//!
//! Pages are requested a few at a time. As in any read, another copy is tried if one dies, is slow or lacks a page.
//! Replies may be duplicated or come from two copies. The client aggregates the pages once all have arrived.

use std::rc::Rc;
use std::sync::Arc;

use aurora_coordinator::{Read, read_point};
use aurora_node::{Scanned, ToNode};
use aurora_page::{Lsn, PageId};
use aurora_proto::NodeId;
use aurora_redo::PgId;
use aurora_store::ScanPage;

use crate::database::reads::{READ_US_MAX, failure_response};
use crate::database::session::{Response, Session};
use crate::database::{DatabaseLayer, TaskId};
use crate::injected_bug::InjectedBug;
use crate::simulation::Simulation;

/// The maximum number of pages per reply. It is small, so that a copy can fail partway through an extent.
const PAGES_MAX: usize = 4;

/// A scan request in flight.
#[derive(Debug)]
pub(crate) struct PendingScan {
    pub(crate) task: TaskId,
    pub(crate) session: Rc<Session>,
    pub(crate) pages: Vec<PageId>,
    pub(crate) at: Lsn,
    pub(crate) found: Vec<(PageId, Arc<ScanPage>)>,
    pub(crate) copies: Read,
    pub(crate) began_us: u64,
}

impl PendingScan {
    fn lacks(&self, page: PageId) -> bool {
        self.found.iter().all(|(found, _)| *found != page)
    }

    fn missing(&self) -> impl Iterator<Item = PageId> + '_ {
        self.pages.iter().copied().filter(|page| self.lacks(*page))
    }
}

impl Simulation {
    /// Requests some of the missing pages from the next copy.
    pub(crate) fn ask_to_scan(&mut self, ticket: u64) {
        let now = self.queue.now_us();
        let Some(database) = &mut self.database else {
            return;
        };
        let Some(scanning) = database.scans.get_mut(&ticket) else {
            return;
        };
        if now - scanning.began_us > READ_US_MAX {
            let response = failure_response(scanning.copies.is_too_old());
            return self.end_scan(ticket, response);
        }
        let pages: Vec<PageId> = scanning.missing().take(PAGES_MAX).collect();
        let Some(first) = pages.first() else {
            return self.end_scan(ticket, Response::Done);
        };
        let pg = PgId((first.0 / self.config.segment_pages) as u32);
        let writer = scanning.session.volume.writer();
        let (point, candidates) = read_point(&writer, pg, scanning.at);
        drop(writer);
        let next = scanning.copies.next(&mut database.router, candidates, now);
        let (from, read) = (scanning.session.id, ticket);
        let request = ToNode::Scan { read, pages, point };
        if let Some(response) = self.take_step((from, ticket), next, request) {
            self.end_scan(ticket, response);
        }
    }

    fn end_scan(&mut self, ticket: u64, response: Response) {
        let ended = self.database.as_mut().and_then(|database| {
            let scanning = database.scans.remove(&ticket)?;
            let pages = scanning.found.into_iter().map(|(_, page)| page);
            *database.context.scanned.borrow_mut() = pages.collect();
            Some(scanning.task)
        });
        if let Some(task) = ended {
            self.on_wake(task, ticket, response);
        }
    }

    /// Handles a copy's reply to a scan request.
    pub(crate) fn on_scanned(&mut self, node: NodeId, ticket: u64, pages: Vec<Scanned>) {
        let twice = self.config.has(InjectedBug::PagesFoldedTwice);
        let now = self.queue.now_us();
        let Some(DatabaseLayer { scans, router, .. }) = &mut self.database else {
            return;
        };
        let Some(scanning) = scans.get_mut(&ticket) else {
            return;
        };
        let mut refusal = None;
        for Scanned(id, page) in pages {
            match page {
                Ok(page) if twice || scanning.lacks(id) => scanning.found.push((id, page)),
                Ok(_) => {}
                Err(why) => refusal = Some(why),
            }
        }
        match refusal {
            Some(why) => _ = scanning.copies.on_refusal(router, node, why),
            None => {
                scanning.copies.on_found(router, node, false, now);
                self.ask_to_scan(ticket);
            }
        }
    }
}
