//! Compares a repaired copy with its peers before it counts towards a quorum.

use std::sync::Arc;

use aurora_node::{ReadBack, blob_mismatch, pages_to_compare};
use aurora_os::error::{Error, Result};
use aurora_os::io::parallel::parallel_map;
use aurora_os::util::cpu_yield::yield_cpu;
use aurora_page::{Lsn, Page, PageId, canonical};
use aurora_proto::Job;
use aurora_redo::{BlobId, History};
use aurora_store::Export;
use aurora_volume::node::Node;

use crate::repair::exchange::Exchange;

/// The most threads that compare pages. With several, one builds pages while another waits for the disk.
const THREADS_MAX: usize = 3;
/// The minimum number of pages for which another thread is started.
const PAGES_PER_THREAD_MIN: usize = 128;

impl Exchange {
    /// Reads an imported chunk back, and compares its pages at LSN `at` with those of a peer other than the source. If
    /// no other full copy is complete, compares with the source.
    pub(crate) fn compare(&self, job: &Job, export: &Export, at: Lsn) -> Result<()> {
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
        let pages = pages_to_compare(export);
        let per_thread = pages.len().div_ceil(THREADS_MAX).max(PAGES_PER_THREAD_MIN);
        let shares: Vec<&[PageId]> = pages.chunks(per_thread).collect();
        let compared = parallel_map("aurora-compare", &shares, |share| {
            let mut pages = share.iter();
            pages.try_for_each(|page| compare_page([to, from, peer], *page, at, &history))
        });
        compared.into_iter().collect()
    }

    /// Compares a blob's digest with that on every peer that has it, because any of them may have supplied it.
    fn compare_blob(&self, to: &Node, blob: BlobId) -> Result<()> {
        let (ours, _) = to.store.blob_digest(blob)?;
        for peer in self.peers_with(to.id(), blob) {
            if let Some(mismatch) = blob_mismatch(&peer.store, blob, ours) {
                let (to, peer) = (to.id(), peer.id());
                return Err(Error::corrupt(format!(
                    "{mismatch} between {to} and {peer}"
                )));
            }
        }
        Ok(())
    }
}

fn compare_page(
    [to, from, peer]: [&Node; 3],
    page: PageId,
    at: Lsn,
    history: &History,
) -> Result<()> {
    yield_cpu();
    let ours = to.store.materialise(page, at, history);
    let is_same =
        |ours: &&Page, theirs: &Page| *ours == theirs || canonical(ours) == canonical(theirs);
    let read_back = ReadBack::of(ours.as_ref());
    let Some(mismatch) =
        read_back.and_then(|it| it.mismatch(&peer.store, (page, at, history), is_same))
    else {
        return Ok(());
    };
    ours?;
    let [to, from, peer] = [to, from, peer].map(Node::id);
    Err(Error::corrupt(format!(
        "{mismatch} between {to} and {peer}; it was copied from {from}"
    )))
}

#[cfg(test)]
mod tests {
    use aurora_proto::Volume;
    use aurora_redo::{Op, PgId, Record};
    use bytes::Bytes;

    use super::*;
    use crate::testing::make_table;
    use crate::{Cluster, OpenOptions};

    /// Compares node 1's pages as if they came from node 0, after `change` has tampered with the nodes.
    fn compared(tables: usize, change: impl Fn(&[Arc<Node>], Lsn, &mut Export)) -> Result<()> {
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
            let error = compared(PAGES, |nodes, vdl, export| {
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
            let error = error.unwrap_err().to_string();
            assert!(
                error.contains("page ") && error.contains("differs between"),
                "{error}"
            );
        }
    }

    #[test]
    fn a_blob_that_differs_at_any_peer_is_found() {
        let error = compared(1, |nodes, _vdl, export| {
            for (number, node) in nodes.iter().enumerate() {
                let page = Bytes::from(vec![u8::from(number == 5); 100]);
                node.store.put_blob(BlobId(7), 1, &[page]).unwrap();
            }
            export.blobs.push(BlobId(7));
        });
        let error = error.unwrap_err().to_string();
        assert!(
            error.contains("blob ") && error.contains("differs between"),
            "{error}"
        );
    }
}
