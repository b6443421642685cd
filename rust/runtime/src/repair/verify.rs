//! Compares a repaired copy with its peers before it counts towards a quorum.

use std::sync::Arc;

use aurora_page::{Lsn, PageId, canonical};
use aurora_proto::Job;
use aurora_redo::{BlobId, History, Op};
use aurora_store::{Export, PageChain, StoreError};

use crate::error::Error;
use crate::io::parallel::parallel_map;
use crate::node::Node;
use crate::repair::exchange::Exchange;
use crate::util::cpu_yield::yield_cpu;

/// Pages of a chunk that are compared with a peer's: all of them, unless they are nearly empty.
const COMPARED_MAX: usize = 4096;
/// Of pages that are nothing but a part of a blob, one in so many. Every byte of a blob has been read back and is in the digest that
/// all peers confirm; these come from the disk itself, and show that the records lead to them.
const LOADED_COMPARED_EVERY: usize = 64;
/// Threads that compare: one waits for the disk while another builds its pages.
const THREADS_MAX: usize = 3;
/// Fewer pages are not worth a thread.
const PAGES_PER_THREAD_MIN: usize = 128;

impl Exchange {
    /// What has come is read back with its checksums, and compared with what a peer makes of the same pages at the same LSN: another
    /// peer than the one that it came from, if there is one.
    pub(crate) fn compare(&self, job: &Job, export: &Export, at: Lsn) -> Result<(), Error> {
        let (from, to) = (self.reach(job.from)?.0, self.reach(job.to)?.0);
        let is_third = |node: &&Arc<Node>| {
            let is_other =
                ![job.from, job.to].contains(&node.id()) && !self.tails.contains(node.id());
            is_other && !node.is_lost() && node.has_upto(job.pg, at)
        };
        let peer = self
            .nodes
            .iter()
            .find(is_third)
            .map_or(from, |node| &**node);
        let history = to.with_state(|state| state.history.clone());
        (export.blobs.iter()).try_for_each(|blob| self.compare_blob(to, *blob))?;
        let pages = sample(&export.chains);
        let per_thread = pages.len().div_ceil(THREADS_MAX).max(PAGES_PER_THREAD_MIN);
        let shares: Vec<&[PageId]> = pages.chunks(per_thread).collect();
        let compared = parallel_map("aurora-compare", &shares, |share| {
            let mut pages = share.iter();
            pages.try_for_each(|page| compare_page([to, from, peer], *page, at, &history))
        });
        compared.into_iter().collect()
    }

    /// A blob may have come from any peer, so all that have it must have the same.
    fn compare_blob(&self, to: &Node, blob: BlobId) -> Result<(), Error> {
        let (ours, _) = to.store.blob_digest(blob)?;
        let differs = |peer: &&Node| {
            peer.store
                .blob_digest(blob)
                .is_ok_and(|(theirs, _)| theirs != ours)
        };
        match self.peers_with(to.id(), blob).into_iter().find(differs) {
            None => Ok(()),
            Some(peer) => Err(Error::corrupt(format!(
                "blob {blob} differs between {} and {}",
                to.id(),
                peer.id()
            ))),
        }
    }
}

fn compare_page(
    [to, from, peer]: [&Node; 3],
    page: PageId,
    at: Lsn,
    history: &History,
) -> Result<(), Error> {
    yield_cpu();
    let ours = to.store.materialise(page, at, history);
    let theirs = peer.store.materialise(page, at, history);
    // Each copy gives up the pages of a released group in its own time.
    let is_free = || peer.store.is_free(page, at, history);
    match (ours, theirs) {
        (Err(StoreError::Gap { .. }), _) if is_free() => Ok(()),
        (Ok(ours), Ok(theirs))
            if ours != theirs && canonical(&ours) != canonical(&theirs) && !is_free() =>
        {
            Err(Error::corrupt(format!(
                "page {page} at LSN {at} differs between {} and {}; it was copied from {}",
                to.id(),
                peer.id(),
                from.id()
            )))
        }
        // Collected since, or not there at that LSN, or damaged at the peer, which then is repaired.
        (Ok(_), _) | (_, Err(_)) | (Err(StoreError::BelowFloor { .. }), _) => Ok(()),
        (Err(error), Ok(_)) => Err(error.into()),
    }
}

/// The pages of a chunk that are compared.
fn sample(chains: &[PageChain]) -> Vec<PageId> {
    let (loaded, changed): (Vec<_>, Vec<_>) = chains.iter().partition(|chain| is_as_loaded(chain));
    // Pages with hardly anything on them are many to a chunk: some of those, evenly.
    let every = changed.len().div_ceil(COMPARED_MAX).max(1);
    let loaded = loaded.into_iter().step_by(LOADED_COMPARED_EVERY);
    let chains = changed.into_iter().step_by(every).chain(loaded);
    chains.map(|chain| chain.page).collect()
}

/// Whether all that there is of a page is its place in a blob.
fn is_as_loaded(chain: &PageChain) -> bool {
    chain.images.is_empty()
        && matches!(&chain.records[..], [only] if Op::blob_in(&only.op).is_some())
}

#[cfg(test)]
mod tests {
    use aurora_proto::Volume;
    use aurora_redo::{PgId, Record};
    use bytes::Bytes;

    use super::*;
    use crate::testing::make_table;
    use crate::{Cluster, OpenOptions};

    /// What the comparison says of all pages of the first node at the second, after something was done to those two.
    fn compared(
        tables: usize,
        change: impl Fn(&[Arc<Node>], Lsn, &mut Export),
    ) -> Result<(), Error> {
        let cluster = Cluster::open(OpenOptions::memory()).unwrap();
        for number in 0..tables {
            make_table(&cluster, &format!("t{number}"));
        }
        let (parts, pg) = (cluster.parts(), PgId(0));
        let _work = parts.storage.lock_maintenance().unwrap();
        let (nodes, exchange) = (parts.volume.nodes(), parts.repair.exchange());
        let job = Job {
            pg,
            from: nodes[0].id(),
            to: nodes[1].id(),
            after: Lsn::NONE,
            upto: parts.volume.vdl(),
            pages: true,
        };
        let pages = PageId(0)..=PageId(exchange.segment_pages - 1);
        let mut export = nodes[0].store.export(pages, u64::MAX)?;
        exchange.compare(&job, &export, job.upto).unwrap();
        change(&nodes, job.upto, &mut export);
        exchange.compare(&job, &export, job.upto)
    }

    #[test]
    fn a_page_that_differs_is_found_whichever_thread_has_it() {
        const PAGES: usize = THREADS_MAX * PAGES_PER_THREAD_MIN;
        for place in [PAGES / 10, PAGES / 2, PAGES * 9 / 10] {
            let told = compared(PAGES, |nodes, vdl, export| {
                let mut chain = export.chains[place].clone();
                let last = chain.records.pop().unwrap();
                chain.records = vec![Record {
                    lsn: vdl,
                    prev_page: last.lsn,
                    cpl: None,
                    op: Op::Free.encode(),
                    ..last
                }];
                let freed = Export {
                    chains: vec![chain],
                    ..Export::default()
                };
                nodes[1].store.import(&freed).unwrap();
            });
            let told = told.unwrap_err().to_string();
            assert!(
                told.contains("page ") && told.contains("differs between"),
                "{told}"
            );
        }
    }

    #[test]
    fn a_blob_that_differs_at_any_peer_is_found() {
        let told = compared(1, |nodes, _vdl, export| {
            for (number, node) in nodes.iter().enumerate() {
                let page = Bytes::from(vec![u8::from(number == 5); 100]);
                node.store.put_blob(BlobId(7), 1, &[page]).unwrap();
            }
            export.blobs.push(BlobId(7));
        });
        let told = told.unwrap_err().to_string();
        assert!(
            told.contains("blob ") && told.contains("differs between"),
            "{told}"
        );
    }
}
