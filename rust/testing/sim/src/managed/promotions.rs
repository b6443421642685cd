//! Monitors the heartbeats of the engines in one process, like `runtime::failover`. The replica that `choose` picks
//! replaces an unresponsive writer, and an unresponsive replica is restarted.

use std::collections::BTreeMap;
use std::rc::Rc;

use aurora_control::{Detector, choose};
use aurora_engine::InstanceSet;

use super::{DETECTION_TICKS, Occurrence};
use crate::config::{Config, Scenario};
use crate::database::client::Client;
use crate::database::failover::fail_over;

/// The polling interval. `DETECTION_TICKS` polls take one second, which is production's default detection timeout.
const POLL_US: u64 = 100_000;

struct Monitor {
    client: Client,
    detector: Detector,
    /// The number of missed heartbeats of each unresponsive engine, by index.
    missed: BTreeMap<usize, u64>,
}

/// Makes random engines unresponsive and replaces them, for as long as their process lives.
pub(crate) async fn watch_engines(client: Client, config: Config) {
    for engine_index in 0..client.session.engines.count() {
        let rank = (client.below(2) as u8, client.below(4) as u8);
        client.session.engines.at(engine_index).rank.set(rank);
    }
    let mut watch = Monitor {
        detector: Detector::new((DETECTION_TICKS * POLL_US) as i64),
        missed: BTreeMap::new(),
        client: client.clone(),
    };
    while client.session.alive.get() && !(client.ending() && watch.missed.is_empty()) {
        let now_us = client.context.now_us.get();
        if let Err(what) = watch.poll_heartbeats(now_us as i64).await {
            return client.fail(format!("promotion: {what}"));
        }
        if !client.ending() && client.chance(40) {
            watch.stop_one_heartbeat();
        }
        if config.kind == Scenario::Elastic && !client.ending() && client.chance(5) {
            watch.crash_replicas();
        }
        client.sleep(POLL_US).await;
    }
}

impl Monitor {
    /// Stops an engine's heartbeats. The engine either crashes or keeps working.
    fn stop_one_heartbeat(&mut self) {
        let engines = &self.client.session.engines;
        let engine_index = match self.client.chance(500) {
            true => engines.writer(),
            false => self.client.below(engines.count() as u64) as usize,
        };
        // Leave at least one engine to promote.
        if self.missed.len() + 1 < engines.count() {
            self.client.note(format_args!(
                "{:?} stops its heartbeats",
                engines.at(engine_index)
            ));
            self.missed.entry(engine_index).or_default();
            if self.client.chance(500) {
                engines.at(engine_index).crash();
            }
        }
    }

    /// Crashes all replicas, so that readers have only the writer.
    fn crash_replicas(&mut self) {
        let engines = &self.client.session.engines;
        if !self.missed.is_empty() {
            return;
        }
        self.client.note(format_args!("all replicas crash"));
        for engine_index in
            (0..engines.count()).filter(|engine_index| *engine_index != engines.writer())
        {
            self.missed.insert(engine_index, 0);
            engines.at(engine_index).crash();
        }
    }

    async fn poll_heartbeats(&mut self, now_us: i64) -> Result<(), String> {
        let engines = Rc::clone(&self.client.session.engines);
        self.detector.begin_round(now_us, POLL_US as i64);
        let mut dead = Vec::new();
        for engine_index in 0..engines.count() {
            let name = &engines.at(engine_index).name;
            self.missed
                .entry(engine_index)
                .and_modify(|ticks| *ticks += 1);
            let ticks = self.missed.get(&engine_index).copied().unwrap_or(0);
            let is_dead = self.detector.check(name, ticks == 0, now_us).is_some();
            if is_dead != (ticks >= DETECTION_TICKS) {
                return Err(format!(
                    "{name} was missed at {ticks} ticks; taken for dead: {is_dead}"
                ));
            }
            if is_dead {
                dead.push(engine_index);
            }
        }
        for engine_index in dead {
            if engine_index == engines.writer() {
                fail_over(&self.client, Some(self.successor()?), true).await?;
            } else {
                engines.at(engine_index).crash();
                engines.add_follower(Some(engine_index))?;
                self.client.count(Occurrence::ReplicaRestarted);
            }
            self.missed.remove(&engine_index);
            self.detector.watch(&engines.at(engine_index).name, now_us);
        }
        Ok(())
    }

    /// Chooses the replica to promote, and checks its rank.
    fn successor(&self) -> Result<usize, String> {
        let engines = &self.client.session.engines;
        let has_heartbeat = |engine_index: &usize| !self.missed.contains_key(engine_index);
        let mut candidates = engines.candidates();
        candidates.retain(|it| {
            engines
                .index_of(&it.name)
                .as_ref()
                .is_some_and(has_heartbeat)
        });
        let chosen = choose(&candidates).and_then(|chosen| engines.index_of(&chosen.name));
        let chosen = chosen.ok_or("no replica is chosen")?;
        let rank = |engine_index: usize| engines.at(engine_index).rank.get();
        let mut responsive = (0..engines.count()).filter(has_heartbeat);
        responsive.try_for_each(|other| self.check_rank(rank(chosen), rank(other)))?;
        Ok(chosen)
    }

    /// The lowest tier must win, and among equals the largest class.
    fn check_rank(&self, chosen: (u8, u8), other: (u8, u8)) -> Result<(), String> {
        let ((tier, class), (other_tier, other_class)) = (chosen, other);
        if tier < other_tier {
            self.client.count(Occurrence::PromotedByTier);
        } else if tier > other_tier || class < other_class {
            return Err(format!("the wrong replica, {chosen:?} before {other:?}"));
        } else if class > other_class {
            self.client.count(Occurrence::PromotedByClass);
        }
        Ok(())
    }
}
