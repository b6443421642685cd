//! Recovers a volume on storage servers [11].

use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_backup::record_salvage;
use aurora_coordinator::{Caution, Opener, Patience, Progress};
use aurora_node::wire::Request;
use aurora_node::{Caller, Reply, ToInstance};
use aurora_os::error::{Error, Result};
use aurora_os::util::clock::micros;
use aurora_proto::{
    Manifest, Membership, MetaStore, NodeInfo, NodeSet, Plan, RecoveryError, Replacement,
    WriterStart,
};

use crate::meta::clean_shutdown;
use crate::meta::etcd_store::recovery_hint;
use crate::meta::manifest_store::Meta;
use crate::remote::client::Routes;
use crate::remote::placement::Spare;
use crate::remote::{Phase, Remote};

/// How long an open waits for the servers that it needs.
pub(super) const ANSWER_LIMIT: Duration = Duration::from_secs(10);
/// How long an open waits for the remaining servers once it has enough.
pub(super) const STRAGGLER_WAIT: Duration = Duration::from_millis(100);
/// Unanswered messages of a recovery are repeated this often.
const REPEAT_EVERY: Duration = Duration::from_millis(50);
/// The timeout for fencing the nodes, and for copying records between them in the first attempt. The copying timeout
/// doubles with each further attempt.
const ATTEMPT_LIMIT: Duration = Duration::from_secs(30);
const ATTEMPTS_MAX: u32 = 10;
/// A recovery fails after this many attempts in which no node has stored anything.
const STALLED_ATTEMPTS_MAX: u32 = 2;

/// The advice that error messages give when too few nodes respond.
const START_NODES_HINT: &str = "start these nodes; if half of all nodes are left, an empty node in the zone of a missing one will do";
const START_OR_SALVAGE_HINT: &str = "start these nodes, or restore a backup; as a last resort, start an empty node in the zone of \
                                each and open with salvage=True, which may lose the newest commits";
const START_OR_ACCEPT_HINT: &str = "start these nodes, or restore a backup; as a last resort, open with salvage=True, which loses commits";
const START_OR_RESTORE_HINT: &str =
    "no node with the pages answers; start these nodes, or restore a backup";

/// The nodes to rebuild, the spare server for each, and the quorum error that a salvage has overridden, if any.
type RebuildPlan = (Vec<Replacement>, Vec<Spare>, Option<Error>);

impl Remote {
    /// Waits for a status report from every server. Once `is_enough` returns true, waits only briefly for the rest.
    pub(super) fn probe(&self, is_enough: impl Fn(&Remote) -> bool) {
        let is_unresponsive = |it: &Arc<super::Endpoint>| {
            it.report(self.silent_after).is_none() && it.fault().is_none()
        };
        let is_complete = |_: &Phase| {
            let unresponsive: Vec<_> = self
                .all_endpoints()
                .into_iter()
                .filter(is_unresponsive)
                .collect();
            unresponsive
                .iter()
                .for_each(|it| it.request(&Request::Heartbeat { writer: None }));
            unresponsive.is_empty()
        };
        self.wait_for(ANSWER_LIMIT, |phase| is_complete(phase) || is_enough(self));
        self.wait_for(STRAGGLER_WAIT, is_complete);
    }

    /// Fences the last writer and opens the volume under a new epoch, rebuilding lost nodes as needed.
    ///
    /// With `salvage`, the recovery does not wait for absent nodes. It proceeds even without a read quorum, or with
    /// nodes that are known to lack commits. The callback then receives the error that describes the possible data
    /// loss.
    pub fn recover(
        &self,
        meta: &mut Meta,
        in_flight_max: u64,
        mut salvage: Option<&mut dyn FnMut(Error)>,
    ) -> Result<WriterStart> {
        *self.phase.lock() = Phase::Idle;
        self.backoff.note_activity();
        let mut fruitless = 0;
        let mut wait =
            match salvage.is_some() || clean_shutdown::closed_at(&meta.manifest).is_some() {
                true => Duration::ZERO,
                false => self.recovery_wait,
            };
        for attempt in 0..ATTEMPTS_MAX {
            self.list_servers()?;
            self.find_nodes(&meta.manifest)?;
            let mut given_up = self.await_absent(&meta.manifest, std::mem::take(&mut wait));
            if salvage.is_some() {
                let serving = Remote::serving(&self.routes_of(&meta.manifest), self.silent_after);
                given_up = given_up.union(meta.manifest.members().difference(serving));
            }
            // A close may have ended the wait early. Stop here, so that absent nodes are not replaced prematurely.
            if self.is_closing() {
                return Err(Error::Closed);
            }
            let (replace, spares, loss) = self.plan_rebuilds(&meta.manifest, salvage.is_some())?;
            let (mut recovering, accepts_loss) = (meta.manifest.recovering(), loss.is_some());
            let closed_at = clean_shutdown::closed_at(&meta.manifest);
            if closed_at.is_none() {
                clean_shutdown::forget(&mut recovering);
            }
            if let Some((loss, accept)) = loss.zip(salvage.as_mut()) {
                record_salvage(&mut recovering);
                accept(loss);
            }
            // Fencing installs this manifest's timeline on the nodes. Send them the manifest first, in case the process
            // that wrote it to etcd died before sending it.
            self.replicate_manifest(&meta.manifest);
            meta.advance(recovering)?;
            let rebuilt: Vec<NodeInfo> = replace.iter().map(|it| it.with.clone()).collect();
            let opening = meta.manifest.with_rebuilt_nodes(&rebuilt);
            match self.assign(&opening, &spares) {
                // A spare's disk has failed. Retry, because the next attempt will not choose that server.
                Err(_)
                    if attempt + 1 < ATTEMPTS_MAX
                        && spares.iter().any(|it| it.endpoint.has_failed()) =>
                {
                    continue;
                }
                assigned => assigned?,
            }
            *self.client.routes.write() = Routes {
                caller: Caller {
                    instance: self.instance,
                    stamp: 0,
                },
                nodes: self.routes_of(&opening).into(),
                unavailable: NodeSet::EMPTY,
            };
            let patience = Patience {
                stragglers_us: STRAGGLER_WAIT.as_micros() as u64,
                write_quorum_us: u64::MAX,
                copying_us: (ATTEMPT_LIMIT.as_micros() as u64) << attempt,
            };
            let mut opener =
                Opener::new(&meta.manifest, &replace, patience, 0).map_err(Error::corrupt)?;
            if accepts_loss {
                opener.accept_loss();
            }
            let limit_us = micros(self.absent_limit());
            opener.beware(Caution {
                crashed_us: limit_us,
                given_up,
                damaged_us: salvage.is_none().then_some(limit_us),
                closed_at,
            });
            let stored = self.stored_bytes();
            let peers = self.with_current_addresses(opening, meta.manifest.version);
            if let Some(opener) = self.drive(opener, &peers)?
                && let Some(plan) = opener.plan()
            {
                let mut opened = opened_by(plan)?;
                if let Some((lsn, accept)) =
                    plan.missing_commit().zip(salvage.filter(|_| !accepts_loss))
                {
                    record_salvage(&mut opened);
                    let missing = plan.possibly_ahead();
                    accept(self.refusal(&peers, RecoveryError::MissingCommit { lsn, missing }));
                }
                meta.advance(opened)?;
                return Ok(plan.writer_start(&meta.manifest, in_flight_max));
            }
            fruitless += u32::from(self.stored_bytes() == stored);
            if fruitless == STALLED_ATTEMPTS_MAX {
                break;
            }
        }
        Err(self.unavailable(
            "the nodes cannot copy records to each other; check the network between them",
        ))
    }

    /// How long a recovery waits for a node to answer its fence request, if that node may hold records that the others
    /// have lost. It is at least `ANSWER_LIMIT`, so that a node that has just sent a status report has time to answer
    /// even if `recovery_wait` is zero.
    fn absent_limit(&self) -> Duration {
        self.recovery_wait.max(ANSWER_LIMIT)
    }

    fn refusal(&self, manifest: &Manifest, error: RecoveryError) -> Error {
        match error {
            RecoveryError::MissingCommit { missing, .. } if !missing.is_empty() => {
                let hint = format!("{error}; {START_OR_ACCEPT_HINT}");
                let mut refusal =
                    self.quorum_error(manifest, manifest.members().difference(missing), &hint);
                if let Error::QuorumLost { have, need, .. } = &mut refusal {
                    *need = (*need).max(*have + 1);
                }
                refusal
            }
            RecoveryError::MissingCommit { .. } => Error::corrupt(format!(
                "{error}; restore a backup, or pass salvage=True to open what is left"
            )),
            other => Error::corrupt(other),
        }
    }

    fn stored_bytes(&self) -> u64 {
        let routes = self.client.routes();
        let reports = routes
            .iter()
            .filter_map(|it| it.endpoint.report(Duration::MAX));
        reports.map(|report| report.size.bytes).sum()
    }

    /// Returns a temporary manifest with the nodes' new incarnations and current addresses, so that they can reach each
    /// other during a recovery.
    ///
    /// It reuses the `version` stored in etcd, so that the manifest written at the end of the recovery supersedes it.
    fn with_current_addresses(&self, mut opening: Manifest, version: u64) -> Manifest {
        for (info, route) in opening.nodes.iter_mut().zip(self.client.routes().iter()) {
            info.path.clone_from(&route.endpoint.address);
        }
        Manifest { version, ..opening }
    }

    /// Refuses a manifest that is older than one which a node has seen. Recovering from it would hide later commits,
    /// and reuse their LSNs.
    fn check_is_newest(&self, manifest: &Manifest) -> Result<()> {
        let endpoints = self.all_endpoints();
        let reports: Vec<_> = (endpoints.iter())
            .filter_map(|it| it.report(self.silent_after))
            .collect();
        let is_behind = |manifest: &Manifest| reports.iter().any(|it| it.is_ahead_of(manifest));
        if !is_behind(manifest) {
            return Ok(());
        }
        match self.manifest_store().read_latest()? {
            Some(stored) if !is_behind(&stored) => Err(Error::Fenced { by: stored.epoch }),
            _ => Err(Error::corrupt(format!(
                "{}: etcd has an older manifest than the storage nodes have seen, as after a restore from a snapshot; \
                 nothing was changed; {}",
                self.url(),
                recovery_hint(self.url())
            ))),
        }
    }

    /// Waits for the reports of the nodes, and checks the manifest against them.
    fn find_nodes(&self, manifest: &Manifest) -> Result<()> {
        let serving =
            |remote: &Remote| Remote::serving(&remote.routes_of(manifest), self.silent_after);
        serving(self);
        self.probe(|remote| is_write_quorum(manifest, serving(remote)));
        self.check_is_newest(manifest)
    }

    /// Chooses spare servers on which to rebuild the missing nodes that a write quorum needs. Changes nothing, and
    /// fails if there are too few nodes or spares.
    ///
    /// With `may_salvage`, a missing read quorum is tolerated, and its error is returned as part of the result.
    fn plan_rebuilds(&self, manifest: &Manifest, may_salvage: bool) -> Result<RebuildPlan> {
        // Check the manifest again, because more nodes may have reported during the wait.
        self.check_is_newest(manifest)?;
        let alive = Remote::serving(&self.routes_of(manifest), self.silent_after);
        let (mut groups, full) = (manifest.pgs.iter(), alive.difference(manifest.tails()));
        let has_copies = (groups.clone()).all(|pg| !pg.nodes().intersection(full).is_empty());
        let can_read = has_copies && groups.all(|pg| pg.write_quorum().blocked(alive));
        let is_salvage = may_salvage && !can_read && has_copies;
        let (mut spares, mut usable) = (self.spares_of(manifest), alive);
        let (mut replace, mut chosen) = (Vec::new(), Vec::new());
        // First rebuild the nodes whose own servers respond but have lost their data. An unresponsive node may come
        // back, so replace it only if it is still needed after that.
        for same_address_only in [true, false] {
            for info in &manifest.nodes {
                let fits = |it: &Spare| {
                    it.report.zone == info.az
                        && (!same_address_only || it.endpoint.address == info.path)
                };
                let needs_it = |pg: &Membership| {
                    let would_help = !pg.excluded_nodes().contains(info.id)
                        && !pg.write_quorum().satisfied(usable);
                    pg.holds(info.id) && (is_salvage || would_help)
                };
                if !usable.contains(info.id)
                    && manifest.pgs.iter().any(needs_it)
                    && let Some(at) = spares.iter().position(fits)
                {
                    let spare = spares.remove(at);
                    replace.push(Replacement {
                        lost: info.id,
                        with: spare.successor(info),
                    });
                    chosen.push(spare);
                    usable.insert(info.id);
                }
            }
        }
        if can_read && is_write_quorum(manifest, usable) {
            return Ok((replace, chosen, None));
        }
        let hint = match (can_read, has_copies) {
            (true, _) => START_NODES_HINT,
            (false, true) => START_OR_SALVAGE_HINT,
            (false, false) => START_OR_RESTORE_HINT,
        };
        let loss = self.quorum_error(manifest, alive, hint);
        // A salvage must replace every missing node. If one rejoined, it could hold different records at the LSNs that
        // the new writer assigns.
        if is_salvage && manifest.members().is_subset(usable) {
            return Ok((replace, chosen, Some(loss)));
        }
        Err(loss)
    }

    /// Whether a recovery could bring back a write quorum that the writer has lost, by rebuilding nodes.
    pub(super) fn can_recover(&self, manifest: &Manifest) -> bool {
        self.find_nodes(manifest)
            .and_then(|()| self.plan_rebuilds(manifest, false))
            .is_ok_and(|(replace, ..)| !replace.is_empty())
    }

    fn quorum_error(&self, manifest: &Manifest, alive: NodeSet, hint: &str) -> Error {
        let describe = |info: &NodeInfo| match self.endpoint(&info.path).fault() {
            Some(fault) => format!("{} ({fault})", info.path),
            None => info.path.clone(),
        };
        let groups = manifest.pgs.iter().map(Membership::nodes);
        let worst = groups.max_by_key(|nodes| nodes.difference(alive).len());
        let worst = worst.unwrap_or_default();
        // List the missing nodes of an excluded zone too. They do not count towards the quorum, but a salvage must
        // replace them.
        let is_missing = |info: &&NodeInfo| worst.difference(alive).contains(info.id);
        let (missing, counted) = (
            manifest.nodes.iter().filter(is_missing),
            worst.difference(manifest.excluded_nodes()),
        );
        let of = counted.len();
        Error::QuorumLost {
            have: counted.intersection(alive).len(),
            of,
            need: of / 2 + 1,
            missing: missing.map(describe).collect(),
            hint: hint.into(),
        }
    }

    /// Drives one recovery attempt until the volume can be opened. Returns `None` if the attempt stalls.
    fn drive(&self, opener: Opener, manifest: &Manifest) -> Result<Option<Box<Opener>>> {
        *self.phase.lock() = Phase::Recovering(Box::new(opener), None);
        let (begun, limit) = (
            Instant::now(),
            ATTEMPT_LIMIT.max(self.absent_limit().saturating_add(ANSWER_LIMIT)),
        );
        let outcome = loop {
            let (mut phase, mut sends) = (self.phase.lock(), Vec::new());
            let opener = match &mut *phase {
                Phase::Recovering(opener, None) if !self.is_closing() => opener,
                Phase::Recovering(_, Some(by)) => break Err(Error::Fenced { by: *by }),
                _ => break Err(Error::Closed),
            };
            match opener.tick(begun.elapsed().as_micros() as u64, &mut sends) {
                Ok(Progress::Planned) => continue,
                Ok(Progress::Waiting) if opener.plan().is_some() || begun.elapsed() < limit => {}
                Ok(Progress::Waiting) => {
                    let unresponsive: NodeSet =
                        opener.unfenced().iter().map(|(_, node)| *node).collect();
                    break Err(self.quorum_error(
                        manifest,
                        manifest.members().difference(unresponsive),
                        START_NODES_HINT,
                    ));
                }
                Ok(progress) => break Ok(progress == Progress::Ready),
                Err(error) => break Err(self.refusal(manifest, error)),
            }
            drop(phase);
            self.configure(manifest);
            self.send_if_idle(sends);
            self.wait_for(REPEAT_EVERY, |phase| match phase {
                Phase::Recovering(it, None) => it
                    .plan()
                    .map_or_else(|| it.unfenced().is_empty(), |plan| plan.ready()),
                _ => true,
            });
        };
        match (
            std::mem::replace(&mut *self.phase.lock(), Phase::Idle),
            outcome?,
        ) {
            (Phase::Recovering(opener, _), true) => Ok(Some(opener)),
            _ => Ok(None),
        }
    }

    pub(super) fn on_recovery_reply(
        opener: &mut Opener,
        fenced_by: &mut Option<u64>,
        reply: Reply,
    ) {
        match reply.message {
            ToInstance::Stale { epoch } if epoch > opener.epoch() => *fenced_by = Some(epoch),
            _ if !opener.counts(reply.node, reply.incarnation) => {}
            ToInstance::Ack(ack) => opener.on_ack(&ack),
            // An inventory is a fenced copy's report of the records that it holds. Ignore the error that an unknown
            // protection group causes.
            ToInstance::Inventory {
                inventory,
                released,
                is_doubtful,
            } => {
                if is_doubtful {
                    opener.on_crash_reported(reply.node);
                }
                let _ = opener.on_inventory(inventory, released);
            }
            _ => {}
        }
    }
}

fn is_write_quorum(manifest: &Manifest, nodes: NodeSet) -> bool {
    let mut groups = manifest.pgs.iter();
    groups.all(|pg| pg.write_quorum().satisfied(nodes))
}

/// Builds the manifest that ends a recovery and opens the volume.
fn opened_by(plan: &Plan) -> Result<Manifest> {
    let mut opened = plan.opened().map_err(Error::corrupt)?;
    clean_shutdown::forget(&mut opened);
    if let Some(cut) = plan.cut() {
        opened.record_cut(cut);
    }
    Ok(opened)
}
