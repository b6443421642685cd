//! Recovers a volume [11].
//!
//! ```text
//!   probe    the servers report; a manifest that is older than one that a node has seen is refused
//!   await    absent nodes may hold commits that crashed ones have lost; nothing has changed so far
//!   claim    CAS of the next epoch, with a spare chosen for each missing node that a write quorum needs [4]
//!   assign   those spares create their nodes
//!   open     the `Opener` fences and copies, and the CAS of its manifest opens the volume
//! ```
//! An attempt that stalls is followed by another, which may find other copies.
//!
//! In the writer's process every lost node is rebuilt now, because that delays nothing.

use std::time::Duration;

use aurora_node::{Reply, ToInstance};
use aurora_page::{Lsn, inject_bug};
use aurora_proto::{
    Cut, EditError, Manifest, Membership, NodeInfo, NodeSet, Plan, RecoveryError, Replacement,
};

use crate::clean_shutdown;
use crate::opener::{Caution, Opener, Patience, Progress};
use crate::servers::fleet::is_write_quorum;
use crate::servers::{
    ANSWER_LIMIT, Assignment, Fleet, NotCreated, Outbox, Probe, Route, STRAGGLER_WAIT, Server,
    Spare, is_due,
};

/// Unanswered messages are repeated this often.
const REPEAT_EVERY: Duration = Duration::from_millis(50);
/// The timeout for fencing the nodes, and for copying records between them in the first attempt. The copying timeout
/// doubles with each further attempt.
const ATTEMPT_LIMIT: Duration = Duration::from_secs(30);
const ATTEMPTS_MAX: u32 = 10;
/// A recovery fails after this many attempts in which no node has stored anything.
const STALLED_ATTEMPTS_MAX: u32 = 2;

/// Why a recovery does not go on.
#[derive(Debug)]
pub enum Refusal {
    /// A node has seen a newer manifest. Another writer has written it, or the manifest's store has lost it.
    Outdated,
    /// A node has promised this later epoch.
    Fenced(u64),
    /// Only these nodes answer.
    NoQuorum(NodeSet, Remedy),
    /// A spare has not created its node.
    NotCreated(NotCreated),
    /// The copies do not add up to the log.
    Log(RecoveryError),
    /// The manifest is in the wrong state.
    Manifest(EditError),
    /// The nodes cannot copy records to each other.
    Stalled,
}

/// What helps if the missing nodes cannot be started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remedy {
    /// Empty servers in their zones.
    Spares,
    /// A salvage, which may lose commits.
    Salvage,
    /// Only a backup.
    Restore,
}

/// What the driver does before the next tick. A `loss` is one that a salvage has accepted.
#[derive(Debug)]
pub enum Step {
    /// Wait for an answer, at most for a [`POLL_INTERVAL`](super::POLL_INTERVAL).
    Wait,
    /// Connect to the servers that are registered.
    Survey,
    /// Hand the stored manifest to the nodes, because its author may have died before that and a fence brings its
    /// timeline. Then write this one.
    Claim {
        /// The manifest of the next epoch.
        manifest: Box<Manifest>,
        /// Why it would have been refused.
        loss: Option<Refusal>,
    },
    /// Send the messages for nodes to the addresses and incarnations in this manifest.
    Route(Box<Manifest>),
    /// Write this manifest. That ends the recovery.
    Open {
        /// The manifest that opens the volume.
        manifest: Box<Manifest>,
        /// It has the plan.
        opener: Box<Opener>,
        /// Why it would have been refused.
        loss: Option<Refusal>,
    },
}

/// See the module.
#[derive(Debug)]
pub struct VolumeRecovery {
    /// How long it waits for absent nodes.
    absent_wait: Duration,
    /// Whether it waits for none, and goes on even without a read quorum or with nodes that are known to lack commits.
    may_salvage: bool,
    stage: Stage,
    /// When the stage's timeout began.
    since: Duration,
    /// The attempts that have ended, and those of them in which no node has stored anything.
    attempts: u32,
    fruitless: u32,
    choice: Choice,
    fenced_by: Option<u64>,
}

#[derive(Debug)]
enum Stage {
    Begin,
    Probing(Probe),
    Awaiting { has_read_quorum: bool },
    Claiming,
    Assigning(Assignment),
    Opening(Opening),
}

#[derive(Debug)]
struct Opening {
    opener: Box<Opener>,
    /// The manifest that lets the nodes reach each other meanwhile.
    peers: Box<Manifest>,
    stored_bytes: u64,
    sent: Option<Duration>,
}

/// What an attempt has decided before it takes its epoch.
#[derive(Debug, Default)]
struct Choice {
    replace: Vec<Replacement>,
    spares: Vec<Spare>,
    accepts_loss: bool,
    /// The nodes that were awaited in vain, and those whose data is gone.
    given_up: NodeSet,
    closed_at: Option<Lsn>,
}

impl Choice {
    /// Leaves out the spares that have not created their nodes, if the others are enough. Returns whether they are.
    fn do_without_failed(&mut self, manifest: &Manifest, fleet: &Fleet) -> bool {
        let rebuilt = Vec::from_iter(self.replace.iter().map(|it| it.with.clone()));
        let serving = fleet.serving(&manifest.with_rebuilt_nodes(&rebuilt));
        let is_enough = can_write(manifest, fleet, serving, self.accepts_loss);
        if is_enough {
            self.replace.retain(|it| serving.contains(it.lost));
        }
        is_enough
    }
}

impl VolumeRecovery {
    /// A recovery that waits so long for absent nodes, unless it `may_salvage`.
    pub fn new(absent_wait: Duration, may_salvage: bool) -> VolumeRecovery {
        VolumeRecovery {
            absent_wait,
            may_salvage,
            stage: Stage::Begin,
            since: Duration::ZERO,
            attempts: 0,
            fruitless: 0,
            choice: Choice::default(),
            fenced_by: None,
        }
    }

    /// Goes on as far as it can. `stored` is the manifest that the driver has read or written last. `wall_us` makes
    /// incarnations unique, and is not used for timeouts.
    ///
    /// # Errors
    /// Why the recovery has ended.
    pub fn tick(
        &mut self,
        (now, wall_us): (Duration, u64),
        stored: &Manifest,
        fleet: &Fleet,
        out: &mut Outbox,
    ) -> Result<Step, Refusal> {
        loop {
            let next = match &mut self.stage {
                Stage::Begin
                    if self.attempts == ATTEMPTS_MAX || self.fruitless == STALLED_ATTEMPTS_MAX =>
                {
                    return Err(Refusal::Stalled);
                }
                Stage::Begin => {
                    self.stage = Stage::Probing(Probe::new(now));
                    return Ok(Step::Survey);
                }
                Stage::Probing(probe) => {
                    if !probe.tick(now, fleet, fleet.has_write_quorum(stored), out) {
                        return Ok(Step::Wait);
                    }
                    check_is_newest(stored, fleet)?;
                    Stage::Awaiting {
                        has_read_quorum: false,
                    }
                }
                Stage::Awaiting { has_read_quorum } => {
                    // It waits for a read quorum, and then as long again for the rest.
                    if !*has_read_quorum && is_read_quorum(stored, fleet.serving(stored)) {
                        (*has_read_quorum, self.since) = (true, now);
                    }
                    let (awaited, wiped) = absent_nodes(stored, fleet);
                    let is_patient = self.attempts == 0
                        && !self.may_salvage
                        && clean_shutdown::closed_at(stored).is_none();
                    if is_patient && !awaited.is_empty() && now - self.since < self.absent_wait {
                        return Ok(Step::Wait);
                    }
                    return self.claim(stored, fleet, awaited.union(wiped), wall_us);
                }
                Stage::Claiming => Stage::Assigning(Assignment::new(
                    &self.with_rebuilt(stored),
                    &self.choice.spares,
                    now,
                )),
                Stage::Assigning(assignment) => {
                    let has_failed = |it: &Spare| {
                        fleet
                            .servers
                            .get(&it.address)
                            .is_some_and(Server::has_failed)
                    };
                    match assignment.tick(now, fleet, out) {
                        None => return Ok(Step::Wait),
                        Some(Ok(())) => return self.begin_opening(now, stored, fleet),
                        Some(Err(_)) if self.choice.do_without_failed(stored, fleet) => {
                            return self.begin_opening(now, stored, fleet);
                        }
                        // The next attempt will not choose a server whose disk has failed.
                        Some(Err(_))
                            if self.attempts + 1 < ATTEMPTS_MAX
                                && self.choice.spares.iter().any(has_failed) =>
                        {
                            self.attempts += 1;
                            Stage::Begin
                        }
                        Some(Err(fault)) => return Err(Refusal::NotCreated(fault)),
                    }
                }
                Stage::Opening(_) => match self.open(now, fleet, out)? {
                    Some(step) => return Ok(step),
                    None => continue,
                },
            };
            (self.stage, self.since) = (next, now);
        }
    }

    /// Takes a node's answer.
    pub fn on_reply(&mut self, reply: Reply) {
        let Stage::Opening(Opening { opener, .. }) = &mut self.stage else {
            return;
        };
        match reply.message {
            ToInstance::Stale { epoch } if epoch > opener.epoch() => self.fenced_by = Some(epoch),
            _ if !opener.counts(reply.node, reply.incarnation) => {}
            ToInstance::Ack(ack) => opener.on_ack(&ack),
            ToInstance::Inventory {
                inventory,
                released,
                is_doubtful,
            } => {
                if is_doubtful {
                    opener.on_crash_reported(reply.node);
                }
                // Only the inventory of an unknown group is refused, and no fence has asked for that.
                let _ = opener.on_inventory(inventory, released);
            }
            _ => {}
        }
    }

    /// What happened to the volume, once that is decided.
    pub fn plan(&self) -> Option<&Plan> {
        match &self.stage {
            Stage::Opening(opening) => opening.opener.plan(),
            _ => None,
        }
    }

    /// Why a recovery without a salvage would not begin now, if so.
    pub fn refusal(manifest: &Manifest, fleet: &Fleet) -> Option<Refusal> {
        choose_spares(manifest, fleet, false, 0).err()
    }

    /// Whether a recovery could bring back a write quorum that the writer has lost, by rebuilding nodes.
    pub fn could_rebuild(manifest: &Manifest, fleet: &Fleet) -> bool {
        choose_spares(manifest, fleet, false, 0).is_ok_and(|(choice, _)| !choice.replace.is_empty())
    }

    fn claim(
        &mut self,
        stored: &Manifest,
        fleet: &Fleet,
        mut given_up: NodeSet,
        wall_us: u64,
    ) -> Result<Step, Refusal> {
        if self.may_salvage {
            given_up = given_up.union(stored.nodes_in_groups().difference(fleet.serving(stored)));
        }
        let (choice, loss) = choose_spares(stored, fleet, self.may_salvage, wall_us)?;
        let (mut manifest, closed_at) = (
            Box::new(stored.recovering()),
            clean_shutdown::closed_at(stored),
        );
        if closed_at.is_none() {
            clean_shutdown::forget(&mut manifest);
        }
        self.choice = Choice {
            given_up,
            closed_at,
            ..choice
        };
        self.stage = Stage::Claiming;
        Ok(Step::Claim { manifest, loss })
    }

    fn with_rebuilt(&self, stored: &Manifest) -> Manifest {
        let rebuilt: Vec<NodeInfo> = self
            .choice
            .replace
            .iter()
            .map(|it| it.with.clone())
            .collect();
        stored.with_rebuilt_nodes(&rebuilt)
    }

    /// How long it waits for a node to answer its fence, if that node may hold records that the others have lost. A
    /// node that has just reported has time to answer even if `absent_wait` is zero.
    fn absent_limit(&self) -> Duration {
        self.absent_wait.max(ANSWER_LIMIT)
    }

    fn begin_opening(
        &mut self,
        now: Duration,
        stored: &Manifest,
        fleet: &Fleet,
    ) -> Result<Step, Refusal> {
        let patience = Patience {
            stragglers_us: micros(STRAGGLER_WAIT),
            copying_us: micros(ATTEMPT_LIMIT) << self.attempts,
        };
        let mut opener = Opener::new(stored, &self.choice.replace, patience, micros(now))
            .map_err(Refusal::Log)?;
        if self.choice.accepts_loss {
            opener.accept_loss();
        }
        let limit_us = micros(self.absent_limit());
        opener.beware(Caution {
            crashed_us: limit_us,
            given_up: self.choice.given_up,
            damaged_us: (!self.may_salvage).then_some(limit_us),
            closed_at: self.choice.closed_at,
        });
        // It has the stored version, so that the manifest which ends the recovery supersedes it.
        let rebuilt = self.with_rebuilt(stored);
        let mut peers = Box::new(Manifest {
            version: stored.version,
            ..rebuilt.clone()
        });
        for route in fleet.routes(&rebuilt) {
            if let Some(info) = peers
                .nodes
                .iter_mut()
                .find(|it| it.id == route.identity.node)
            {
                info.path = route.address.into();
            }
        }
        let opening = Opening {
            opener: opener.into(),
            peers: peers.clone(),
            stored_bytes: stored_bytes(&peers, fleet),
            sent: None,
        };
        (self.stage, self.since) = (Stage::Opening(opening), now);
        Ok(Step::Route(peers))
    }

    /// Runs a tick of the opener, if one is due. `None` if another tick follows at once.
    fn open(
        &mut self,
        now: Duration,
        fleet: &Fleet,
        out: &mut Outbox,
    ) -> Result<Option<Step>, Refusal> {
        let limit = ATTEMPT_LIMIT.max(self.absent_limit().saturating_add(ANSWER_LIMIT));
        let Stage::Opening(Opening {
            opener,
            peers,
            sent,
            ..
        }) = &mut self.stage
        else {
            return Ok(None);
        };
        if let Some(epoch) = self.fenced_by {
            return Err(Refusal::Fenced(epoch));
        }
        let is_answered =
            (opener.plan()).map_or_else(|| opener.unfenced().is_empty(), |plan| plan.ready());
        let is_repeat_due = fleet.is_in_process || is_due(sent, now, REPEAT_EVERY);
        if !is_repeat_due && !is_answered {
            return Ok(Some(Step::Wait));
        }
        let mut sends = Vec::new();
        match opener.tick(micros(now), &mut sends).map_err(Refusal::Log)? {
            Progress::Planned => {
                *sent = None;
                Ok(None)
            }
            Progress::Waiting if opener.plan().is_none() && now - self.since >= limit => {
                let silent: NodeSet = opener.unfenced().iter().map(|(_, node)| *node).collect();
                Err(Refusal::NoQuorum(
                    peers.nodes_in_groups().difference(silent),
                    Remedy::Spares,
                ))
            }
            Progress::Waiting => {
                if is_repeat_due {
                    fleet.configure(peers, out);
                    out.sends.append(&mut sends);
                }
                Ok(Some(Step::Wait))
            }
            Progress::Ready | Progress::Stalled => self.end_attempt(fleet),
        }
    }

    fn end_attempt(&mut self, fleet: &Fleet) -> Result<Option<Step>, Refusal> {
        let Stage::Opening(opening) = std::mem::replace(&mut self.stage, Stage::Begin) else {
            return Ok(None);
        };
        let Some(plan) = opening.opener.plan().filter(|plan| plan.ready()) else {
            self.attempts += 1;
            self.fruitless +=
                u32::from(stored_bytes(&opening.peers, fleet) == opening.stored_bytes);
            return Ok(None);
        };
        let mut manifest = Box::new(plan.opened().map_err(Refusal::Manifest)?);
        clean_shutdown::forget(&mut manifest);
        // The writer looks for discarded records on the nodes that a cut names, and only a server reports them itself.
        let is_of_use = |cut: &Cut| !fleet.is_in_process || !cut.possibly_ahead.is_empty();
        if let Some(cut) = plan.cut().filter(is_of_use) {
            manifest.record_cut(cut);
        }
        let (lost, missing) = (
            plan.missing_commit().filter(|_| !self.choice.accepts_loss),
            plan.possibly_ahead(),
        );
        Ok(Some(Step::Open {
            manifest,
            opener: opening.opener,
            loss: lost.map(|lsn| Refusal::Log(RecoveryError::MissingCommit { lsn, missing })),
        }))
    }
}

fn micros(time: Duration) -> u64 {
    time.as_micros().try_into().unwrap_or(u64::MAX)
}

fn check_is_newest(manifest: &Manifest, fleet: &Fleet) -> Result<(), Refusal> {
    match fleet.is_ahead_of(manifest) {
        true => Err(Refusal::Outdated),
        false => Ok(()),
    }
}

fn is_read_quorum(manifest: &Manifest, nodes: NodeSet) -> bool {
    manifest
        .pgs
        .iter()
        .all(|pg| pg.write_quorum().blocked(nodes))
}

fn stored_bytes(manifest: &Manifest, fleet: &Fleet) -> u64 {
    let reports = fleet
        .routes(manifest)
        .filter_map(|it| it.server.report.as_ref());
    reports.map(|report| report.size.bytes).sum()
}

/// The absent nodes that may hold commits which crashed nodes have lost, and the nodes whose servers answer but no
/// longer have their data.
fn absent_nodes(manifest: &Manifest, fleet: &Fleet) -> (NodeSet, NodeSet) {
    let [mut serving, mut crashed, mut wiped] = [NodeSet::EMPTY; 3];
    for Route {
        identity, server, ..
    } in fleet.routes(manifest)
    {
        let report = server.report(fleet.silent_after);
        let Some(report) = report.filter(|it| it.failure.is_none()) else {
            continue;
        };
        if report.identity == Some(identity) {
            serving.insert(identity.node);
            if report.crashed.is_some() {
                crashed.insert(identity.node);
            }
        } else if report.identity.is_none_or(|it| it.node == identity.node) {
            wiped.insert(identity.node);
        }
    }
    inject_bug!(CrashedNodesTrusted => let crashed = NodeSet::EMPTY);
    match crashed.is_empty() {
        true => (NodeSet::EMPTY, wiped),
        false => (
            manifest.possibly_ahead(serving, crashed).difference(wiped),
            wiped,
        ),
    }
}

/// Whether the volume may open with these nodes.
fn can_write(manifest: &Manifest, fleet: &Fleet, usable: NodeSet, is_salvage: bool) -> bool {
    match is_salvage && !fleet.is_in_process {
        // If a missing server rejoined, it could hold different records at the LSNs that the new writer assigns. A node
        // in the writer's process rejoins only at an open, which checks that.
        true => manifest.nodes_in_groups().is_subset(usable),
        false => is_write_quorum(manifest, usable),
    }
}

/// Chooses spares for the missing nodes that a write quorum needs. With `may_salvage`, a missing read quorum is
/// accepted, and its refusal is a part of the result.
fn choose_spares(
    manifest: &Manifest,
    fleet: &Fleet,
    may_salvage: bool,
    wall_us: u64,
) -> Result<(Choice, Option<Refusal>), Refusal> {
    // More nodes may have reported since the last check.
    check_is_newest(manifest, fleet)?;
    let alive = fleet.serving(manifest);
    let full = alive.difference(manifest.tails());
    let has_copies = (manifest.pgs.iter()).all(|pg| !pg.nodes().intersection(full).is_empty());
    let can_read = has_copies && is_read_quorum(manifest, alive);
    let is_salvage = may_salvage && !can_read && has_copies;
    let (mut spares, mut usable, mut choice) =
        (fleet.spares_of(manifest), alive, Choice::default());
    // First rebuild the nodes whose own servers respond but have lost their data. An unresponsive node may come back,
    // so replace it only if it is still needed after that.
    for same_address_only in [true, false] {
        for info in &manifest.nodes {
            let fits = |it: &Spare| {
                it.report.zone == info.az && (!same_address_only || it.address == info.path)
            };
            let needs_it = |pg: &Membership| {
                let would_help =
                    !pg.excluded_nodes().contains(info.id) && !pg.write_quorum().satisfied(usable);
                pg.holds(info.id) && (is_salvage || would_help)
            };
            if !usable.contains(info.id)
                && (fleet.is_in_process || manifest.pgs.iter().any(needs_it))
                && let Some(at) = spares.iter().position(fits)
            {
                let spare = spares.remove(at);
                choice.replace.push(Replacement {
                    lost: info.id,
                    with: spare.successor(info, wall_us),
                });
                choice.spares.push(spare);
                usable.insert(info.id);
            }
        }
    }
    if can_read && is_write_quorum(manifest, usable) {
        return Ok((choice, None));
    }
    let remedy = match (can_read, has_copies) {
        (true, _) => Remedy::Spares,
        (false, true) => Remedy::Salvage,
        (false, false) => Remedy::Restore,
    };
    let loss = Refusal::NoQuorum(alive, remedy);
    choice.accepts_loss = is_salvage && can_write(manifest, fleet, usable, true);
    match choice.accepts_loss {
        true => Ok((choice, Some(loss))),
        false => Err(loss),
    }
}
