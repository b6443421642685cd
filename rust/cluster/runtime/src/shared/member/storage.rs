//! A member of a distributed cluster reads pages from the storage nodes itself, and sends its queries to them.
//!
//! The owner supplies a map of the volume, with the LSN of each protection group's last record. The owner's change
//! stream (the feed) keeps those LSNs current, so each read can state the SCL that a copy needs to serve it [21]. Reads
//! that the nodes cannot serve go to the owner.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, Instant};

use aurora_engine::{LeafWalk, MtrUpdate, Run, Table};
use aurora_instance::query::fold::{Caller, QueryError};
use aurora_instance::query::gather::{Gather, Gathering, Outcome};
use aurora_instance::query::head::Head;
use aurora_instance::query::link::Reach;
use aurora_instance::query::message::ScanPlan;
use aurora_instance::query::on_servers::Servers;
use aurora_instance::query::ordered::Walk;
use aurora_instance::query::pushdown::{Estimate, ResultKind};
use aurora_instance::query::spill::Scanned;
use aurora_instance::query::stats::ScanReport;
use aurora_instance::scan_cache::loose::worth_repacking;
use aurora_node::ReadPoint;
use aurora_os::error::{Error, Result};
use aurora_os::util::interrupt::Interrupt;
use aurora_page::{Geometry, Lsn, Page, PageId};
use aurora_proto::NodeSet;
use aurora_redo::PgId;
use aurora_scan::{Job, ScanError};
use aurora_volume::remote::client::NodeClient;
use aurora_volume::remote::reader::VolumeMap;
use aurora_volume::volume::change_clock::ChangeClock;
use aurora_volume::volume::group_of;
use parking_lot::Mutex;
use rustc_hash::FxHashMap;

use crate::cluster::Cluster;
use crate::shared::member::owner_scan::OwnerLink;
use crate::shared::member::{Core, Member};
use crate::shared::message::Call;
use crate::shared::owner::call::check_read_point;

/// The map is fetched again after this long, because nodes come and go.
const MAP_TTL: Duration = Duration::from_secs(2);

/// A member's connections to the storage nodes, and its cached map of the volume.
pub(super) struct DirectReads {
    pub client: NodeClient,
    /// The bytes of writes that this member has sent to the storage nodes on the owner's behalf.
    pub sent_bytes: AtomicU64,
    changes: ChangeClock,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Counts the feed's restarts, after a gap or a change of timeline. A map from before a restart is stale.
    restarts: u64,
    map: Option<(Arc<VolumeMap>, Instant)>,
    /// The LSN of each protection group's last record in the feed since the last restart.
    tails: FxHashMap<PgId, Lsn>,
}

impl DirectReads {
    pub fn new() -> DirectReads {
        DirectReads {
            client: NodeClient::default(),
            sent_bytes: AtomicU64::new(0),
            changes: ChangeClock::new(Lsn::NONE),
            state: Mutex::default(),
        }
    }

    /// Discards the cached map, because the feed restarts after `at`.
    pub fn restart(&self, at: Lsn) {
        let mut state = self.state.lock();
        *state = State {
            restarts: state.restarts + 1,
            ..State::default()
        };
        self.changes.mark_all(at);
    }

    /// Records the pages that an MTR changed. This must happen before its LSN is used as a read point.
    pub fn follow(&self, geometry: Geometry, update: &MtrUpdate) {
        let mut state = self.state.lock();
        for (page, lsn) in update.pages() {
            state.tails.insert(group_of(geometry, page), lsn);
            self.changes.mark(&[page], lsn);
        }
    }

    /// Returns the nodes of a protection group, and the SCL that a copy needs for a read at `at`.
    fn locate(&self, epoch: u64, pg: PgId, at: Lsn) -> (NodeSet, Lsn) {
        let state = self.state.lock();
        // Use the cached map instead of the one that the caller obtained. The feed may have restarted since then, and
        // `tails` is valid only together with the cached map. That map must still have the caller's epoch.
        let map = state.map.as_ref().filter(|(map, _)| map.epoch == epoch);
        let group = map.and_then(|(map, _)| map.groups.get(pg.0 as usize));
        let followed = state.tails.get(&pg).copied().unwrap_or_default();
        group.map_or((NodeSet::EMPTY, at), |(members, tail)| {
            (*members, followed.max(*tail).min(at))
        })
    }
}

impl Core {
    /// Returns the volume map for a read at LSN `at`, or `None` if the storage nodes cannot serve that LSN.
    fn map_for(
        &self,
        (at, newest): (Lsn, PgId),
        interrupt: Interrupt<'_>,
    ) -> Result<Option<(&DirectReads, Arc<VolumeMap>)>> {
        if at > self.vdl() || self.sequencer().is_some() {
            return Ok(None);
        }
        // The nodes read on the map's timeline, so it must match the member's timeline and contain `at`.
        Ok(self.map(newest, interrupt)?.filter(|(_, map)| {
            map.history == self.state.link.lock().history && map.history.origin_of(at).is_some()
        }))
    }

    /// Returns a map that includes the protection groups up to `newest`, and connects to its nodes.
    pub(super) fn map(
        &self,
        newest: PgId,
        interrupt: Interrupt<'_>,
    ) -> Result<Option<(&DirectReads, Arc<VolumeMap>)>> {
        let (Some(direct), Some(locator)) = (&self.direct, &self.owner_finder.locator) else {
            return Ok(None);
        };
        let state = direct.state.lock();
        let is_fresh = |(map, since): &(Arc<VolumeMap>, Instant)| {
            since.elapsed() < MAP_TTL && (newest.0 as usize) < map.groups.len()
        };
        let (known, restarts) = (state.map.clone().filter(is_fresh), state.restarts);
        drop(state);
        let map = match known {
            Some((map, _)) => map,
            None => {
                let Some(map) = self.ask::<Option<VolumeMap>>(&Call::VolumeMap, interrupt)? else {
                    return Ok(None);
                };
                let map = Arc::new(map);
                direct.client.follow(
                    &locator.dialer,
                    &map,
                    self.owner_finder.member().direct_commits,
                );
                let mut state = direct.state.lock();
                if state.restarts != restarts {
                    return Ok(None);
                }
                state.map = Some((map.clone(), Instant::now()));
                map
            }
        };
        Ok(Some((direct, map)))
    }

    /// Asks the storage servers for the rest of a parallel query, and returns its result.
    pub(super) fn finish_on_servers(
        &self,
        mut gathering: Gathering<'_>,
        caller: Caller<'_>,
    ) -> Outcome {
        let ScanPlan { at, groups, .. } = gathering.plan;
        let newest = groups.last().copied().unwrap_or_default();
        let done = self.on_servers((*at, newest), caller.0, |it| {
            it.gather(&mut gathering, caller)
        })?;
        // Without that answer, even a complete result may be from another timeline.
        done.map_or(Ok(None), |()| gathering.finish())
    }

    /// Calls `request` with the storage servers of the protection groups up to `newest`. Returns `None` if they cannot
    /// serve the read point.
    pub(super) fn on_servers<T, E: From<Error>>(
        &self,
        (at, newest): (Lsn, PgId),
        interrupt: Interrupt<'_>,
        mut request: impl FnMut(&Servers<'_>) -> Result<Option<T>, E>,
    ) -> Result<Option<T>, E> {
        // On the sequencer no feed keeps the map current, and the owner's own view serves instead.
        while let Some(own) = self.sequencer() {
            let ask = |cluster: &Cluster, _: Interrupt<'_>| {
                check_read_point(cluster, at)?;
                let parts = cluster.parts();
                match (parts.query).on_servers((at, &parts.volume.history()), &mut request) {
                    Ok(None) | Err(_) if own.has_left() => Err(Error::Closed),
                    done => Ok(done),
                }
            };
            if let Some(done) = self.at_sequencer(&own, interrupt, ask)? {
                return done;
            }
        }
        let Some((direct, map)) = self.map_for((at, newest), interrupt)? else {
            return Ok(None);
        };
        let repack = |loose| {
            let loose = worth_repacking(loose);
            if !loose.is_empty() {
                // A failure is harmless: the next query proposes these leaves for repacking again.
                let _ = self.ask::<()>(&Call::Repack(loose, at), interrupt);
            }
        };
        request(&Servers {
            client: &direct.client,
            geometry: self.volume.geometry(),
            epoch: map.epoch,
            changes: &direct.changes,
            locate: &|pg| direct.locate(map.epoch, pg, at),
            slow: NodeSet::EMPTY,
            repack: &repack,
        })
    }

    /// Reads a prefix of `pages` from the storage nodes. The result is empty if they cannot serve the first page.
    pub(super) fn read_directly(
        &self,
        pages: &[PageId],
        at: Lsn,
        interrupt: Interrupt<'_>,
    ) -> Result<Vec<Page>> {
        let group = |page: &PageId| group_of(self.volume.geometry(), *page);
        let of_first = pages.chunk_by(|a, b| group(a) == group(b)).next();
        let Some(pages @ [first, ..]) = of_first else {
            return Ok(Vec::new());
        };
        let Some((direct, map)) = self.map_for((at, group(first)), interrupt)? else {
            return Ok(Vec::new());
        };
        let ((copies, need), epoch) = (direct.locate(map.epoch, group(first), at), map.epoch);
        Ok(direct
            .client
            .read_pages(pages, ReadPoint { at, need, epoch }, copies))
    }
}

impl Head for Member {
    fn geometry(&self) -> Geometry {
        self.core.volume.geometry()
    }

    fn map_at(&self, page: PageId, at: Lsn, interrupt: Interrupt<'_>) -> Result<Arc<Page>> {
        self.run(interrupt, |engine| engine.page_at(page, at))
    }

    fn extent_runs(
        &self,
        table: &Arc<Table>,
        at: Lsn,
        interrupt: Interrupt<'_>,
    ) -> Result<Vec<Run>> {
        self.run(interrupt, |engine| engine.extents_of(table, at))
    }
}

impl Member {
    /// Whether the cluster is distributed, in which case this member connects to the storage nodes directly.
    pub fn is_distributed(&self) -> bool {
        self.core.direct.is_some()
    }

    /// Estimates a query's size, to decide whether to push it down. See [`crate::Cluster::estimate`].
    ///
    /// # Errors
    /// As [`Member::run`].
    pub fn estimate(
        &self,
        walk: (LeafWalk, Walk<'_>),
        returns: ResultKind,
        interrupt: Interrupt<'_>,
    ) -> Result<Estimate> {
        Estimate::of(self, &self.engine(), walk, returns, interrupt)
    }

    /// Runs a parallel query on the storage nodes, like [`crate::Cluster::scan`]. Returns `None` if they cannot run it.
    ///
    /// # Errors
    /// As [`crate::Cluster::scan`].
    pub fn scan(
        &self,
        source: (&Arc<Table>, Option<&BTreeSet<u64>>),
        (job, gather): (&Arc<Job>, Gather),
        at: Lsn,
        caller: (Interrupt<'_>, &(dyn Fn(u64, u64) + Sync)),
    ) -> Result<Result<Option<(Scanned, ScanReport)>, ScanError>> {
        self.wait_durable(at, caller.0)?;
        let (reach, gather) = match self.is_distributed() {
            true => (Reach::Servers, gather),
            false => (Reach::Owner, Gather::All),
        };
        if reach == Reach::Owner
            && let Some(cluster) = self.own_cluster()
        {
            check_read_point(&cluster, at)?;
            let done = cluster.scan(source, (job, gather), at, caller);
            // If a hand-over closed the cluster meanwhile, fall through and run the scan on the next owner.
            if matches!(done, Ok(Ok(_)) | Err(Error::Interrupted)) || !cluster.is_closed() {
                return done;
            }
        }
        let (core, extents) = (&*self.core, self.used_pages(source, at, caller.0)?);
        let pages = (core.volume.geometry(), &extents[..]);
        let Some(plan) = ScanPlan::of_extents((source.0.id, at), pages, job, reach) else {
            return Ok(Ok(None));
        };
        let mut gathering = Gathering::new((&plan, extents), (job, gather), self.temp_location());
        let ask = || {
            if reach == Reach::Owner {
                gathering.ask(&mut OwnerLink::new(core), caller)?;
                return gathering.finish();
            }
            if gather == Gather::All && core.owner_finder.member().share_queries {
                core.gather_from_replicas(&mut gathering, caller)?;
            }
            core.finish_on_servers(gathering, caller)
        };
        QueryError::split(ask())
    }
}
