//! Carries the requests of a parallel query, as the production [`Dispatch`] decides.
//!
//! A unit of work is a page. A node returns the pages themselves, and the client folds each reply that counts.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use aurora_coordinator::{Attempt, Dispatch, Pace, Task, read_point};
use aurora_node::{NoPage, Scanned, ToNode};
use aurora_page::{Lsn, PageId};
use aurora_proto::{NodeSet, Volume};
use aurora_redo::PgId;
use aurora_store::ScanPage;

use crate::database::TaskId;
use crate::database::reads::{READ_US_MAX, failure_response};
use crate::database::session::{Response, Session};
use crate::simulation::Simulation;
use crate::simulation::messages::Event;

/// The maximum number of pages per reply. It is small, so that a copy can fail partway through a task.
const PAGES_MAX: usize = 4;
const POLL_US: u64 = 25_000;

/// A scan in flight.
#[derive(Debug)]
pub(crate) struct PendingScan {
    task: TaskId,
    pub(crate) session: Rc<Session>,
    pages: Vec<PageId>,
    at: Lsn,
    dispatch: Dispatch,
    pace: Pace,
    /// Every request so far, by its id. The network may repeat a reply at any time.
    attempts: BTreeMap<u64, Attempt>,
    replies: Vec<Vec<Arc<ScanPage>>>,
    is_too_old: bool,
}

impl PendingScan {
    /// Makes a task of each extent. `tails` are the log-only nodes.
    pub(crate) fn new(
        (task, session): (TaskId, &Rc<Session>),
        (pages, at): (Vec<PageId>, Lsn),
        tails: NodeSet,
    ) -> PendingScan {
        let (geometry, mut end) = (session.volume.geometry(), 0);
        let extents = pages.chunk_by(|a, b| geometry.extent_of(*a) == geometry.extent_of(*b));
        let tasks = extents.enumerate().map(|(turn, pages)| {
            let copies = session
                .volume
                .writer()
                .recipients(group_of(session, pages[0]));
            end += pages.len();
            Task {
                turn,
                limit_us: READ_US_MAX,
                ..Task::new(end - pages.len()..end, copies.difference(tails))
            }
        });
        PendingScan {
            task,
            session: session.clone(),
            dispatch: Dispatch::new(tasks),
            pages,
            at,
            pace: Pace::default(),
            attempts: BTreeMap::new(),
            replies: Vec::new(),
            is_too_old: false,
        }
    }
}

fn group_of(session: &Session, page: PageId) -> PgId {
    PgId(session.volume.geometry().segment_of(page) as u32)
}

impl Simulation {
    /// Sends the requests that are due, now and at intervals.
    pub(crate) fn poll_scan(&mut self, ticket: u64) {
        if (self.database.as_ref()).is_some_and(|it| it.scans.contains_key(&ticket)) {
            self.queue.after(POLL_US, Event::RetryRead(ticket));
            self.advance_scan(ticket);
        }
    }

    fn advance_scan(&mut self, ticket: u64) {
        let Some(database) = &mut self.database else {
            return;
        };
        let Some(mut scan) = database.scans.remove(&ticket) else {
            return;
        };
        let due = (scan.dispatch).due(&mut scan.pace, NodeSet::ALL, self.queue.now_us());
        if scan.dispatch.has_given_up() {
            return self.on_wake(scan.task, ticket, failure_response(scan.is_too_old));
        }
        if scan.dispatch.is_done() {
            database.context.scanned.replace(scan.replies);
            return self.on_wake(scan.task, ticket, Response::Done);
        }
        let (from, mut requests) = (scan.session.id, Vec::new());
        for attempt in due {
            let pages = &scan.pages[attempt.units.clone()];
            let (pages, read) = (
                pages[..pages.len().min(PAGES_MAX)].to_vec(),
                database.ticket(),
            );
            let pg = group_of(&scan.session, pages[0]);
            let (point, _) = read_point(&scan.session.volume.writer(), pg, scan.at);
            requests.push((attempt.node, ToNode::Scan { read, pages, point }));
            scan.attempts.insert(read, attempt);
        }
        database.scans.insert(ticket, scan);
        self.send(from, requests);
    }

    /// Handles a copy's reply to a scan request.
    pub(crate) fn on_scanned(&mut self, read: u64, pages: Vec<Scanned>) {
        let mut scans = self.database.iter_mut().flat_map(|it| &mut it.scans);
        let Some((&ticket, scan)) = scans.find(|(_, it)| it.attempts.contains_key(&read)) else {
            return;
        };
        scan.is_too_old |= pages.iter().any(|it| matches!(it.1, Err(NoPage::TooOld)));
        let found: Vec<_> = pages.into_iter().map_while(|it| it.1.ok()).collect();
        let (attempt, now_us) = (&scan.attempts[&read], self.queue.now_us());
        let counted = (scan.dispatch).on_answer(&mut scan.pace, attempt, found.len(), now_us);
        scan.replies.extend(counted.map(|_| found));
        self.advance_scan(ticket);
    }
}
