//! Scripts: runs whose faults follow a plan, so that they reach a rare case with most seeds.
//!
//! ```text
//! # A node crashes between an install and its sync.
//! kind pages                                 the scenario
//! set machines 6                             a parameter that the seed would choose
//! inject FenceIgnored [10]                   a bug, and the checker that must catch it
//! after 20..40: cut n0 n1, kill-writer       a step: so many milliseconds after the last one, these faults
//! on "a node installs an epoch": crash it    a step: when the product reaches this mark; `it` is the mark's node
//! on "a node is restored" at it              a step may have no faults, and may wait for one node's mark
//! repeat                                     start over; without this, the faults end after the last step
//! ```
//!
//! The steps run in order, in place of the random faults. The seed still chooses everything else. A script is *through*
//! when its last step has run. It is stale if no seed gets it through, and its test then fails.

mod faults;
mod parse;

use std::ops::RangeInclusive;
use std::sync::Arc;

use aurora_page::injected_bug::Bug;
use aurora_page::mark;
use aurora_proto::NodeId;

use crate::config::{Config, Scenario};
use crate::simulation::Simulation;
use faults::{Fault, Target};

/// See the module.
#[derive(Debug)]
pub struct Script {
    /// Its file.
    pub path: String,
    /// The bug that it injects, and the start of the failure's message that must follow.
    pub catches: Option<(Bug, String)>,
    kind: Scenario,
    settings: Vec<(Setting, u64)>,
    steps: Vec<Step>,
    repeats: bool,
}

type Setting = fn(&mut Config, u64);

#[derive(Debug)]
struct Step {
    /// Its line in the script.
    text: String,
    trigger: Trigger,
    faults: Vec<Fault>,
}

#[derive(Debug)]
enum Trigger {
    After(RangeInclusive<u64>),
    On(String, Option<Target>),
}

/// How far a run is in its script.
#[derive(Debug, Default)]
pub(crate) struct Progress {
    next: usize,
    /// When the next step runs, if it waits for a time.
    due_us: Option<u64>,
    /// The node of the last mark that had one.
    it: Option<NodeId>,
    is_through: bool,
}

impl Script {
    /// The parameters of a run of this script.
    pub fn config(self: &Arc<Script>, seed: u64) -> Config {
        let mut config = Config {
            faults_max: 0,
            bug: self.catches.as_ref().map(|(bug, _)| *bug),
            script: Some(Arc::clone(self)),
            ..Config::of(seed, self.kind)
        };
        for (set, value) in &self.settings {
            set(&mut config, *value);
        }
        config
    }
}

impl Simulation {
    /// Runs the steps that the last event has triggered.
    pub(crate) fn follow_script(&mut self) {
        let Some(script) = self.config.script.clone() else {
            return;
        };
        let marks = mark::take();
        for (name, node) in &marks {
            let node = node.map_or(String::new(), |node| format!(" at {}", NodeId(node)));
            self.note(format_args!("mark: {name}{node}"));
        }
        let mut marks = marks.into_iter();
        while let Some(step) = script.steps.get(self.progress.next)
            && self.is_triggered(&step.trigger, &mut marks)
        {
            self.note(format_args!("script: {}", step.text));
            // A mark still counts while the run comes to rest, but a fault would keep it from that.
            if self.ending && !step.faults.is_empty() {
                return;
            }
            for fault in &step.faults {
                self.inject(fault);
                // The remaining marks are from before the fault.
                marks = Vec::new().into_iter();
            }
            (self.progress.next, self.progress.due_us) = (self.progress.next + 1, None);
            if self.progress.next == script.steps.len() {
                self.progress.is_through = true;
                match script.repeats {
                    true => self.progress.next = 0,
                    false => self.config.end_us = self.queue.now_us(),
                }
                return;
            }
        }
    }

    fn is_triggered(
        &mut self,
        trigger: &Trigger,
        marks: &mut impl Iterator<Item = mark::Reached>,
    ) -> bool {
        match trigger {
            Trigger::After(ms) => {
                let (now_us, rng) = (self.queue.now_us(), &mut self.fault_rng);
                let due_us = || now_us + rng.between(ms.start() * 1_000, ms.end() * 1_000);
                !self.ending && *self.progress.due_us.get_or_insert_with(due_us) <= now_us
            }
            Trigger::On(awaited, at) => {
                let nodes = at.map(|at| self.nodes_of(at));
                let is_there = |node: Option<u16>| {
                    nodes.is_none_or(|all| node.is_some_and(|it| all.contains(NodeId(it))))
                };
                let found = marks.find(|(name, node)| name == awaited && is_there(*node));
                let node = found.and_then(|(_, node)| node).map(NodeId);
                self.progress.it = node.or(self.progress.it);
                found.is_some()
            }
        }
    }

    /// The step that a script waits for, unless it is through.
    pub(crate) fn unreached_step(&self) -> Option<String> {
        let step = self.config.script.as_ref()?.steps.get(self.progress.next)?;
        (!self.progress.is_through).then(|| step.text.clone())
    }
}
