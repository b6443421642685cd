//! Measures a node's disk space.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use aurora_page::Lsn;
use aurora_redo::History;
use aurora_store::{LayerKind, NodeStore};
use serde::{Deserialize, Serialize};

use crate::message::Blob;

/// Every report of a storage server has its usage, so that must stay small.
const REPORTED_DELTAS_MAX: u64 = 32;
/// A load must leave this much free for the WAL and for flushes. A server whose WAL cannot grow stops answering.
const RESERVED_BYTES: u64 = 32 << 20;
/// The pause after an estimate of the share of history. It reads every layer, and flushes wait for it, so the pause is
/// also at least so many times its duration.
const ESTIMATE_PAUSE: Duration = Duration::from_secs(5);
const ESTIMATE_PAUSE_FACTOR: u32 = 50;

impl Blob {
    /// The bytes of its pages.
    pub fn bytes(&self) -> u64 {
        self.pages.iter().map(|page| page.len() as u64).sum()
    }

    /// Whether a storage server with so many free bytes takes it from a load.
    pub fn fits_in(&self, free: u64) -> bool {
        self.bytes() + RESERVED_BYTES <= free
    }
}

/// The log that a node keeps in delta layers, and the space that is left on its disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskUsage {
    /// Nodes on one machine share a disk if this number is equal.
    pub device: u64,
    /// The free bytes, if the file system tells them.
    pub free: Option<u64>,
    /// The LSNs and the bytes of each delta layer.
    pub deltas: Vec<(RangeInclusive<Lsn>, u64)>,
}

impl DiskUsage {
    /// Lists the delta layers of a store.
    pub fn of(store: &NodeStore, device: u64, free: Option<u64>) -> DiskUsage {
        let layers = store.layers().into_iter();
        let deltas = layers.filter(|layer| layer.kind == LayerKind::Delta);
        DiskUsage {
            device,
            free,
            deltas: deltas.map(|layer| (layer.lsns, layer.bytes)).collect(),
        }
    }

    /// Merges neighbouring layers until the list fits in a report.
    pub(crate) fn condensed(mut self) -> DiskUsage {
        let mut layers = std::mem::take(&mut self.deltas);
        layers.sort_by_key(|(lsns, _)| *lsns.end());
        let total: u64 = layers.iter().map(|(_, bytes)| bytes).sum();
        for (lsns, bytes) in layers {
            match self.deltas.last_mut() {
                Some((merged, sum)) if *sum <= total / REPORTED_DELTAS_MAX => {
                    *merged = *merged.start().min(lsns.start())..=*lsns.end();
                    *sum += bytes;
                }
                _ => self.deltas.push((lsns, bytes)),
            }
        }
        self
    }
}

/// Estimates the part of a node's bytes that only past versions need.
#[derive(Debug, Default)]
pub struct HistoryMeter {
    /// The layers of the last estimate.
    measured: Option<Vec<u64>>,
    /// When the next one is due.
    due: Option<Duration>,
}

impl HistoryMeter {
    /// A new estimate between 0 and 1, if one is due. `sample` chooses a full node's store, its timeline and the VDL.
    pub fn estimate(
        &mut self,
        now: impl Fn() -> Duration,
        sample: impl FnOnce() -> Option<(Arc<NodeStore>, Arc<History>, Lsn)>,
    ) -> Option<f64> {
        let begun = now();
        if begun < *self.due.get_or_insert(begun + ESTIMATE_PAUSE) {
            return None;
        }
        let share = sample().and_then(|(store, history, vdl)| self.measure(&store, history, vdl));
        self.due = Some(begun + ESTIMATE_PAUSE.max((now() - begun) * ESTIMATE_PAUSE_FACTOR));
        share
    }

    /// `None` if the layers are unchanged, or if it needs another call.
    fn measure(&mut self, store: &NodeStore, history: Arc<History>, vdl: Lsn) -> Option<f64> {
        let layers = Some(store.layers().iter().map(|layer| layer.layer).collect());
        if self.measured == layers {
            return None;
        }
        // The scrub reports what cannot be read.
        let past = store.history_bytes(history, vdl).ok()??;
        let all = store.used_bytes() + store.unflushed_bytes();
        self.measured = layers;
        Some(past.min(all) as f64 / all.max(1) as f64)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[test]
    fn a_slow_estimate_is_followed_by_a_longer_pause() {
        let (mut meter, clock) = (HistoryMeter::default(), Cell::new(0));
        let is_due = |(second, takes): (u64, u64)| {
            clock.set(second);
            let sample = || {
                clock.set(second + takes);
                None
            };
            meter.estimate(|| Duration::from_secs(clock.get()), sample);
            clock.get() > second
        };
        let due = [(0, 1), (4, 1), (5, 2), (104, 1), (105, 1)].map(is_due);
        assert_eq!(due, [false, false, true, false, true]);
    }

    #[test]
    fn a_report_of_many_layers_is_short_and_keeps_their_bytes() {
        let layer = |n: u64| (Lsn(10 * n + 1)..=Lsn(10 * n + 10), 30);
        let usage = |count| DiskUsage {
            deltas: (0..count).rev().map(layer).collect(),
            ..DiskUsage::default()
        };
        assert_eq!(usage(3).condensed().deltas, [0, 1, 2].map(layer));
        let merged = usage(10_000).condensed().deltas;
        assert_eq!(merged.len() as u64, REPORTED_DELTAS_MAX);
        assert_eq!(merged.iter().map(|it| it.1).sum::<u64>(), 300_000);
        for (lsns, bytes) in merged {
            assert_eq!(3 * (lsns.end().0 - lsns.start().0 + 1), bytes);
        }
    }
}
