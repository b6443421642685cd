//! The writer's blocking requests to storage servers: page reads, scans, commit lookups, blob uploads and epoch checks.

use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_coordinator::{CommitSearch, EpochCheck, Next, Read, Upload, read_point};
use aurora_net::Body;
use aurora_node::{Blob, CommitQuery, NoPage, ReadPoint, Reply, Scanned, ToInstance, ToNode};
use aurora_os::error::{Error, Result};
use aurora_page::{Lsn, Page, PageId};
use aurora_proto::{NodeSet, Volume};
use aurora_redo::History;
use aurora_store::{CommitPoint, ScanPage};

use crate::remote::client::{Call, Key};
use crate::remote::courier::Parcel;
use crate::remote::endpoint::Lane;
use crate::remote::{Remote, TICK};
use crate::volume::{ClusterVolume, group_of};

/// The deadline of a call.
const CALL_LIMIT: Duration = Duration::from_secs(60);
/// The deadline while too few nodes answer for the call to succeed.
const OUTAGE_LIMIT: Duration = Duration::from_secs(10);
/// Large requests are repeated, or sent to another copy, after this long.
const BULK_RETRY_AFTER: Duration = Duration::from_secs(2);
/// How long a blob upload waits for free space before it fails. Space may have been freed since the servers last
/// reported.
const FREE_SPACE_WAIT: Duration = Duration::from_secs(4);

impl Call<'_> {
    /// Fails if the volume has failed or the call is past its deadline.
    fn check(
        &self,
        volume: &ClusterVolume,
        can_succeed: bool,
        late: impl FnOnce() -> Error,
    ) -> Result<()> {
        volume.check()?;
        match self.begun.elapsed()
            < if can_succeed {
                CALL_LIMIT
            } else {
                OUTAGE_LIMIT
            } {
            true => Ok(()),
            false => Err(late()),
        }
    }
}

impl Remote {
    /// Reads a page as of `at` from a storage server.
    pub(crate) fn page(&self, volume: &ClusterVolume, page: PageId, at: Lsn) -> Result<Page> {
        let request = |read, point| ToNode::Read { read, page, point };
        let take = |answer| match answer {
            ToInstance::Page { page, .. } => page.map(Arc::unwrap_or_clone),
            _ => Err(NoPage::NotReady),
        };
        self.read(volume, (page, at), Lane::Read, request, take)
    }

    /// Reads pages of one extent as of `at`, for a scan.
    pub(crate) fn scan(
        &self,
        volume: &ClusterVolume,
        pages: &[PageId],
        at: Lsn,
    ) -> Result<Vec<(PageId, ScanPage)>> {
        let Some(first) = pages.first() else {
            return Ok(Vec::new());
        };
        let request = |read, point| ToNode::Scan {
            read,
            pages: pages.to_vec(),
            point,
        };
        let into_owned =
            |Scanned(id, page)| Ok((id, Arc::into_inner(page?).ok_or(NoPage::NotReady)?));
        let take = |answer| match answer {
            ToInstance::Scanned { pages, .. } => pages.into_iter().map(into_owned).collect(),
            _ => Err(NoPage::NotReady),
        };
        let found = self.read(volume, (*first, at), Lane::Bulk, request, take);
        let single = |id: &PageId| Ok((*id, ScanPage::Plain(self.page(volume, *id, at)?)));
        match found {
            // Each copy may have a different corrupt page, so read the pages one by one.
            Err(Error::Corrupt { .. }) => pages.iter().map(single).collect(),
            found => found,
        }
    }

    /// Performs a hedged read: asks one copy, and another whenever the previous one is slow or fails. Returns the first
    /// successful answer.
    fn read<T>(
        &self,
        volume: &ClusterVolume,
        (page, at): (PageId, Lsn),
        lane: Lane,
        request: impl Fn(u64, ReadPoint) -> ToNode,
        take: impl Fn(ToInstance) -> Result<T, NoPage>,
    ) -> Result<T> {
        let pg = group_of(volume.geometry(), page);
        let ((read_id, call), mut read) = (self.client.calls.begin_read(), Read::default());
        let router = &self.client.router;
        loop {
            let (point, complete) = read_point(&volume.writer.lock(), pg, at);
            let complete = complete.difference(volume.lost().union(volume.tails()));
            call.check(volume, !complete.is_empty(), || volume.unreadable(at))?;
            let next = read.next(&mut router.lock(), complete, call.now_us());
            let timeout = match next {
                Next::Ask(node, hedge_us) => {
                    let body = Body::new(&request(read_id, point)).map_err(Error::corrupt)?;
                    self.client.ask(NodeSet::one(node), (lane, false), &body);
                    match lane {
                        Lane::Bulk => BULK_RETRY_AFTER,
                        _ => Duration::from_micros(hedge_us),
                    }
                }
                Next::Wait(pause_us) => Duration::from_micros(pause_us),
                Next::Failed(NoPage::TooOld) => {
                    return Err(Error::lsn_outside(at, self.floor(), volume.vdl()));
                }
                Next::Failed(_) => {
                    return Err(Error::corrupt(format!(
                        "no copy of page {page} is readable at LSN {at}; bring back any missing nodes"
                    )));
                }
            };
            let Ok(Reply { node, message, .. }) = call.answers.recv_timeout(timeout) else {
                continue;
            };
            match take(message) {
                Ok(found) => {
                    let is_typical = !matches!(lane, Lane::Bulk);
                    read.on_found(&mut router.lock(), node, is_typical, call.now_us());
                    volume.meter.read();
                    return Ok(found);
                }
                Err(why) => _ = read.on_refusal(&mut router.lock(), node, why),
            }
        }
    }

    /// Looks up a commit of a timeline, asking servers until [`CommitSearch`] has enough answers.
    pub fn find_commit(
        &self,
        volume: &ClusterVolume,
        query: CommitQuery,
        history: &History,
    ) -> Result<Option<CommitPoint>> {
        let ((read, call), timeline_holders) = (
            self.client.calls.begin_read(),
            self.nodes_with_timeline(history),
        );
        let mut search = CommitSearch::new(query, history.clone().into(), &volume.writer.lock());
        while !search.is_done() {
            let (request, nodes) = search.request(&volume.writer.lock(), read);
            let nodes = nodes
                .intersection(timeline_holders)
                .difference(volume.lost().union(volume.tails()));
            call.check(volume, !nodes.is_empty(), || {
                volume.unreadable(volume.vdl())
            })?;
            let body = Body::new(&request).map_err(Error::corrupt)?;
            self.client.ask(nodes, (Lane::Read, true), &body);
            while !search.is_done()
                && let Ok(reply) = call.answers.recv_timeout(TICK)
            {
                if let ToInstance::Commit { found: Ok(it), .. } = reply.message {
                    search.on_found(&volume.writer.lock(), reply.node, &it);
                }
            }
        }
        Ok(search.best())
    }

    /// Confirms that no newer writer has fenced this one, by asking the nodes which epoch they have promised
    /// ([`EpochCheck`]).
    pub(crate) fn confirm_epoch(&self, volume: &ClusterVolume) -> Result<()> {
        let ((read, call), mut check) = (self.client.calls.begin_read(), EpochCheck::default());
        let body = Body::new(&ToNode::Confirm { read }).map_err(Error::corrupt)?;
        loop {
            call.check(volume, false, || volume.quorum_lost())?;
            let nodes = self.client.nodes_where(|it| check.awaits(it.id()));
            self.client.ask(nodes, (Lane::Read, true), &body);
            while let Ok(Reply { node, message, .. }) = call.answers.recv_timeout(TICK) {
                if let ToInstance::Promised { epoch, .. } = message
                    && check.on_promised(&volume.writer.lock(), node, epoch)
                {
                    return Ok(());
                }
            }
        }
    }

    /// Uploads a blob, and resends it until a write quorum has stored it. `courier` optionally identifies another
    /// instance that sends the first attempt on the writer's behalf.
    pub(crate) fn store_blob(
        &self,
        volume: &ClusterVolume,
        blob: Blob,
        courier: Option<u64>,
    ) -> Result<()> {
        let (call, pg) = (self.client.calls.begin(Key::Blob(blob.id)), blob.pg);
        // Send the blob only if a write quorum reports enough free space. Otherwise it would only waste space on the
        // remaining nodes.
        while let Err(full) = self.check_free_space(volume, &blob, volume.nodes_of(pg)) {
            volume.check()?;
            if call.begun.elapsed() >= FREE_SPACE_WAIT {
                return Err(full);
            }
            std::thread::sleep(TICK);
        }
        let blob = Arc::new(blob);
        let mut upload = Upload::new(blob.clone());
        let message = upload.request(volume.epoch());
        let from = self.client.routes.read().caller;
        let first = Parcel {
            from,
            to: volume.nodes_of(pg),
            pg,
            message: message.clone(),
        };
        self.client
            .deliver(&self.couriers.try_enqueue(courier, vec![first]));
        let (mut sent, mut is_repeated) = (Instant::now(), false);
        loop {
            let lacking = self.with_roster(|it| upload.lacking(it, &volume.writer.lock()));
            // `None` means that the upload is complete. During a recovery the writer has no roster (its table of the
            // nodes' states), so keep waiting without sending to any node.
            let Some(lacking) = lacking.unwrap_or(Some(NodeSet::EMPTY)) else {
                return Ok(());
            };
            call.check(volume, !volume.lacks_quorum(), || volume.quorum_lost())?;
            if sent.elapsed() >= BULK_RETRY_AFTER {
                // Skip the space check on the first resend. A node whose reply was lost already has the blob, and needs
                // no more space.
                if std::mem::replace(&mut is_repeated, true) {
                    self.check_free_space(volume, &blob, lacking)?;
                }
                self.couriers.dismiss(courier);
                let body = Body::new(&message).map_err(Error::corrupt)?;
                self.client.ask(lacking, (Lane::Bulk, true), &body);
                sent = Instant::now();
            }
            // Drain all replies before the next space check. A node that has stored the blob includes it in its disk
            // usage, and could look too full for it if its reply were still unread.
            let first = call.answers.recv_timeout(TICK);
            for reply in first.into_iter().chain(call.answers.try_iter()) {
                upload.on_stored(reply.node, reply.incarnation);
            }
        }
    }
}
