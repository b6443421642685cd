//! Reads of pages and commit times. A node refuses a read for which its copy is not complete [21].

use std::sync::Arc;

use aurora_page::{Lsn, PageId, inject_bug, mark};
use aurora_proto::NodeId;
use aurora_redo::{History, PgId};
use aurora_store::{NodeStore, StoreError};

use crate::host::{At, Host, Task};
use crate::message::{CommitQuery, FoundCommit, NoPage, Out, ReadPoint, Scanned, ToInstance};
use crate::node::Sender;

/// What a read needs of a node, so that it can run without the host.
struct Reader {
    sender: Sender,
    store: Arc<NodeStore>,
    history: Arc<History>,
    outs: Vec<Out>,
}

impl Reader {
    /// Turns the store's answer into one for an instance.
    fn answer<T>(&mut self, found: Result<T, StoreError>) -> Result<T, NoPage> {
        found.map_err(|error| match error {
            StoreError::BelowFloor { .. } => NoPage::TooOld,
            error => {
                let what = format!("{} cannot read: {error}", self.sender.node);
                self.outs.push(Out::Note(what));
                NoPage::Unreadable
            }
        })
    }
}

impl Host {
    fn reading(
        &self,
        (id, from): At,
        read: impl FnOnce(&mut Reader) -> ToInstance + Send + 'static,
    ) -> Option<Task> {
        let node = self.nodes.get(&id)?;
        let mut reader = Reader {
            sender: node.sender(),
            store: node.store.clone()?,
            history: Arc::clone(&node.history),
            outs: Vec::new(),
        };
        Some(Box::new(move || {
            let answer = read(&mut reader);
            reader.outs.push(reader.sender.reply(from, answer));
            reader.outs
        }))
    }

    /// Whether a node may answer a read of a group [21]. A log-only node never may.
    fn serves_group(&self, id: NodeId, pg: PgId, (epoch, need): (u64, Lsn)) -> bool {
        self.nodes.get(&id).is_some_and(|node| {
            let is_complete = node.scl(pg) >= need;
mark!("a copy that is behind is asked for a page" if !is_complete && node.installed == epoch, id);
            inject_bug!(IncompleteCopyServes => let is_complete = true);
            let is_installed = node.installed == epoch;
            inject_bug!(InstallAssumed => let is_installed = true);
            is_complete && is_installed && !self.tails.contains(id)
        })
    }

    /// Those of some groups that a node may serve under an epoch. `needs` says how far each must be complete.
    pub fn complete_groups(&self, id: NodeId, epoch: u64, needs: &[(PgId, Lsn)]) -> Vec<PgId> {
        let served = (needs.iter()).filter(|(pg, need)| self.serves_group(id, *pg, (epoch, *need)));
        served.map(|(pg, _)| *pg).collect()
    }

    fn serves(&self, id: NodeId, page: PageId, point: ReadPoint) -> Result<(), NoPage> {
        let pg = u32::try_from(page.0 / self.config.segment_pages);
        match pg.is_ok_and(|pg| self.serves_group(id, PgId(pg), (point.epoch, point.need))) {
            true => Ok(()),
            false => Err(NoPage::NotReady),
        }
    }

    pub(super) fn read(&self, at: At, read: u64, page: PageId, point: ReadPoint) -> Option<Task> {
        let serves = self.serves(at.0, page, point);
        self.reading(at, move |reader| {
            let page = serves.and_then(|()| {
                let found = reader.store.materialise(page, point.at, &reader.history);
                reader.answer(found).map(Arc::new)
            });
            ToInstance::Page { read, page }
        })
    }

    pub(super) fn scan(
        &self,
        at: At,
        read: u64,
        pages: Vec<PageId>,
        point: ReadPoint,
    ) -> Option<Task> {
        let served = |page| (page, self.serves(at.0, page, point));
        let pages: Vec<_> = pages.into_iter().map(served).collect();
        self.reading(at, move |reader| {
            let scan = |(page, serves): (PageId, Result<(), NoPage>)| {
                let found = serves.and_then(|()| {
                    let found = reader.store.scan_page(page, point.at, &reader.history);
                    reader.answer(found).map(Arc::new)
                });
                Scanned(page, found)
            };
            let pages = pages.into_iter().map(scan).collect();
            ToInstance::Scanned { read, pages }
        })
    }

    pub(super) fn find_commit(
        &self,
        at: At,
        read: u64,
        (query, history): (CommitQuery, Arc<History>),
        (epoch, needs): (u64, &[(PgId, Lsn)]),
    ) -> Option<Task> {
        let complete = self.complete_groups(at.0, epoch, needs);
        self.reading(at, move |reader| {
            let found = query.ask(&reader.store, &history);
            let found = reader.answer(found.map(|commit| FoundCommit { commit, complete }));
            ToInstance::Commit { read, found }
        })
    }
}
