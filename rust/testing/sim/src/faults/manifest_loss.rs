//! The metadata store loses its data, and the production procedure rebuilds the manifest from the nodes' copies.
//!
//! The store remembers the lost manifest for the checkers. If the rebuild keeps failing, that manifest is restored.

use aurora_coordinator::{Doubt, Rebuilt, plan_manifest, rebuild_manifest};
use aurora_node::Testimony;
use aurora_proto::{Manifest, VolumeState};

use crate::simulation::Simulation;

/// How long the rebuild is retried.
const REBUILD_TIMEOUT_US: u64 = 60_000;

/// The progress of the current fault.
#[derive(Debug, Default)]
pub(crate) struct ManifestLoss {
    /// The store's version count when the nodes were last handed a manifest.
    last_sent: usize,
    stage: Stage,
    /// When the stage ends.
    until_us: u64,
    /// The highest epoch with which the rebuild has fenced nodes.
    fenced: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Stage {
    #[default]
    Working,
    /// The metadata store is about to lose its data. If `late` is set, new manifests stop reaching the nodes meanwhile,
    /// so their copies become stale.
    AboutToFail {
        late: bool,
    },
    Lost,
    /// The rebuild has chosen this epoch and will fence the nodes with it next.
    Planned(u64),
}

impl Simulation {
    /// Schedules the loss of the metadata store's data. Usually also starts an operation that changes the manifest
    /// shortly before that loss.
    pub(crate) fn schedule_manifest_loss(&mut self) {
        // Let the nodes' copies of the manifest go stale only in runs without membership changes. If several such
        // changes are missing from every node's copy, the rebuild cannot detect them.
        let late = !self.config.regroup && self.fault_rng.chance(400);
        let until_us = self.queue.now_us() + self.fault_rng.below(40_000);
        let loss = self.manifest_loss.as_mut();
        let Some(loss) = loss.filter(|it| it.stage == Stage::Working) else {
            return;
        };
        (loss.stage, loss.until_us) = (Stage::AboutToFail { late }, until_us);
        match self.fault_rng.below(5) {
            0 => _ = self.start_instance(),
            1 => self.grow(),
            2 => self.backtrack(),
            3 => self.snapshot(),
            _ => {}
        }
    }

    /// Whether new manifests no longer reach the nodes.
    pub(crate) fn withholds_manifests(&self) -> bool {
        (self.manifest_loss.as_ref())
            .is_some_and(|it| it.stage == Stage::AboutToFail { late: true })
    }

    /// Has the reachable nodes keep a manifest that was just written, as its author does.
    pub(crate) fn hand_manifest_to_nodes(&mut self) {
        let (count, latest) = (self.meta.count(), self.meta.latest());
        let is_new = |it: &mut ManifestLoss| std::mem::replace(&mut it.last_sent, count) != count;
        if !self.manifest_loss.as_mut().is_some_and(is_new)
            || self.withholds_manifests()
            || latest.state == VolumeState::Recovering
        {
            return;
        }
        for node in self.meta.nodes().difference(self.unreachable_nodes()) {
            // A node that fails to write it gets it with a heartbeat.
            let _ = self.call_node(node, |it| it.keep(&latest));
        }
    }

    /// Advances the fault and the rebuild by one stage. The rest of the run continues between stages.
    pub(crate) fn tick_manifest_loss(&mut self) {
        let Some(mut loss) = self.manifest_loss.take() else {
            return;
        };
        let now_us = self.queue.now_us();
        loss.stage = match loss.stage {
            Stage::AboutToFail { .. } if now_us >= loss.until_us => {
                self.note(format_args!("the manifest's store loses its data"));
                self.meta.lose();
                loss.until_us = now_us + REBUILD_TIMEOUT_US;
                Stage::Lost
            }
            Stage::Lost if now_us >= loss.until_us => {
                self.note(format_args!("the store's data is brought back"));
                self.report.manifests_refused += 1;
                let mut next = self.meta.latest().recovering();
                next.epoch = next.epoch.max(loss.fenced);
                self.restore_manifest(next)
            }
            Stage::Lost if self.fault_rng.chance(500) => {
                let all = self.collect_reports(None);
                let plan = self.check_rebuild_outcome(plan_manifest(None, &all), &all);
                plan.map_or(Stage::Lost, |it| Stage::Planned(it.epoch))
            }
            Stage::Planned(epoch) => {
                loss.fenced = epoch.max(loss.fenced);
                let all = self.collect_reports(Some(epoch));
                match self.check_rebuild_outcome(rebuild_manifest(None, &all, epoch), &all) {
                    // Sometimes skip storing the manifest, to simulate a crash of the rebuild command.
                    Some(rebuilt) if self.fault_rng.chance(850) => {
                        self.note(format_args!("the manifest is rebuilt with e{epoch}"));
                        self.report.manifests_rebuilt += 1;
                        self.restore_manifest(rebuilt)
                    }
                    _ => Stage::Lost,
                }
            }
            unchanged => unchanged,
        };
        self.manifest_loss = Some(loss);
    }

    fn restore_manifest(&mut self, manifest: Manifest) -> Stage {
        self.meta.restore(manifest);
        self.start_instance();
        Stage::Working
    }

    /// Asks the reachable nodes for their copies of the manifest, and for the state that shows whether a copy is stale.
    /// If `promise` is given, first fences the nodes with that epoch.
    fn collect_reports(&mut self, promise: Option<u64>) -> Vec<Testimony> {
        let mut all = Vec::new();
        for node in self.meta.nodes().difference(self.unreachable_nodes()) {
            if !self.fault_rng.chance(50) {
                all.extend(self.call_node(node, |it| it.testify(promise)));
            }
        }
        all
    }

    /// Checks a rebuild's outcome. If any reporting node has the lost manifest, the rebuild must find it, unless too
    /// few nodes answer.
    fn check_rebuild_outcome(
        &mut self,
        outcome: Result<Rebuilt, Doubt>,
        all: &[Testimony],
    ) -> Option<Manifest> {
        let lost = self.meta.latest();
        let has_survived = all.iter().any(|it| it.manifest.as_ref() == Some(&lost));
        let is_right = match &outcome {
            Ok(Rebuilt { manifest, .. }) => {
                *manifest == lost.rebuilt(manifest.epoch, manifest.version)
            }
            Err(doubt) => matches!(doubt, Doubt::Absent(_)),
        };
        if has_survived && !is_right {
            let version = lost.version;
            self.fail(format!(
                "[4] the lost manifest is not rebuilt, though a node has its version {version}: {outcome:?}"
            ));
        }
        if let Err(doubt) = &outcome {
            self.note(format_args!("the manifest is not rebuilt: {doubt:?}"));
        }
        outcome.ok().map(|it| it.manifest)
    }
}
