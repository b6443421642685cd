//! The result of a simulation run.

use std::collections::BTreeMap;

use crate::managed::Occurrence;

/// The maximum number of leading words that classify a failure message.
const KIND_WORDS_MAX: usize = 5;

/// A run's outcome and coverage counters.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// The seed.
    pub seed: u64,
    /// Hash of everything that happened.
    pub hash: u64,
    /// Lines in the trace.
    pub events: u64,
    /// MTRs that were assigned LSNs.
    pub numbered: usize,
    /// MTRs that were acknowledged.
    pub acknowledged: usize,
    /// Recoveries that opened the volume.
    pub opened: u64,
    /// The number of machine restarts after crashes.
    pub boots: u64,
    /// Page versions that were compared with the model.
    pub compared: u64,
    /// Restores from a backup that were compared with the model.
    pub restored: u64,
    /// Restores that correctly reported a lost or corrupted object.
    pub named: u64,
    /// Objects of a backup that were deleted.
    pub objects_deleted: u64,
    /// The number of backtracks.
    pub backtracks: u64,
    /// Backtracks that resumed an abandoned timeline.
    pub resumed: u64,
    /// Backtracks and crashes of the writer after which no recovery ran.
    pub switched_in_place: u64,
    /// Lost manifests that were rebuilt from the nodes.
    pub manifests_rebuilt: u64,
    /// Lost manifests whose rebuild kept failing.
    pub manifests_refused: u64,
    /// Clones that were made.
    pub cloned: u64,
    /// Bytes that log-only copies discarded.
    pub released: u64,
    /// Compared pages that a copy had discarded because their group was unused.
    pub vacated: u64,
    /// Injected faults.
    pub faults: u64,
    /// Acknowledged commits, in-doubt commits and full table reads.
    pub clients: [u64; 3],
    /// The number of pages that parallel queries scanned, by format: sealed (compressed), sealed with later changes,
    /// and uncompressed.
    pub pages_scanned: [u64; 3],
    /// Lock waits that succeeded, and those that ended in a timeout or deadlock.
    pub locks: [u64; 2],
    /// Two counts: all events, including untraced ones, and the pages transferred between nodes.
    pub effort: [u64; 2],
    /// The count of each coverage event.
    pub occurred: BTreeMap<Occurrence, u64>,
    /// Virtual time at the end.
    pub now_us: u64,
    /// The first invariant violation.
    pub failure: Option<String>,
    /// The step at which the run's script got stuck.
    pub unreached_step: Option<String>,
    /// The reason why the volume stopped permanently, which is allowed outside the fault model.
    pub stopped: Option<String>,
    /// The time at which message loss was turned off, because the run missed its first deadline to quiesce.
    pub lossless_since_us: Option<u64>,
    /// The text of the trace, if it was kept.
    pub trace: String,
}

impl Report {
    /// Classifies the failure: its message up to the first run-specific word, such as an LSN or a node name.
    pub fn kind_of_failure(&self) -> Option<String> {
        let text = self.failure.as_deref()?;
        let is_generic = |word: &&str| {
            let invariant = word.starts_with('[') && word.ends_with(']');
            // Keep the name of an isolation anomaly, such as G1c, although it contains a digit.
            let anomaly = word.starts_with('G') && word.len() <= 4;
            invariant || anomaly || !word.contains(|c: char| c.is_ascii_digit())
        };
        let words: Vec<&str> = text.split_whitespace().take_while(is_generic).collect();
        Some(words[..words.len().min(KIND_WORDS_MAX)].join(" "))
    }

    /// An empty report.
    pub(crate) fn blank(seed: u64) -> Report {
        Report {
            seed,
            ..Report::default()
        }
    }
}
