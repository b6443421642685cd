//! What a run came to.

use std::collections::BTreeMap;

use crate::managed::Occurrence;

/// Words of a failure's text that tell its kind, at the most.
const KIND_WORDS_MAX: usize = 5;

/// What a run came to.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// The seed.
    pub seed: u64,
    /// Hash of everything that happened.
    pub hash: u64,
    /// Events.
    pub events: u64,
    /// MTRs that were numbered.
    pub numbered: usize,
    /// MTRs that were acknowledged.
    pub acknowledged: usize,
    /// Recoveries that opened the volume.
    pub opened: u64,
    /// Starts of machines after crashes.
    pub boots: u64,
    /// Page versions that were compared with the model.
    pub compared: u64,
    /// Moments that were restored from a backup and compared.
    pub restored: u64,
    /// Restores that ended with the name of an object that the store had lost or changed.
    pub named: u64,
    /// Objects of a backup that were deleted.
    pub objects_deleted: u64,
    /// How often the volume went to another moment.
    pub travels: u64,
    /// Of these, those to what had been left.
    pub resumed: u64,
    /// Lost manifests that were rebuilt from the nodes.
    pub manifests_rebuilt: u64,
    /// Those that were not, because the procedure kept refusing.
    pub manifests_refused: u64,
    /// Clones that were made.
    pub cloned: u64,
    /// Bytes that tails have given up.
    pub released: u64,
    /// Pages that a copy had given up with their vacant group when they were compared.
    pub vacated: u64,
    /// Things that went wrong with the world by design.
    pub faults: u64,
    /// Commits that clients were told of, those of which they never knew, and whole tables that they read.
    pub clients: [u64; 3],
    /// Pages of parallel queries that were compared: sealed ones, those with patches, plain ones.
    pub pages_scanned: [u64; 3],
    /// Waits for locks that came, and those that were given up: too late, or a circle.
    pub locks: [u64; 2],
    /// Events, those of which the trace says nothing too, and pages that were given from node to node.
    pub effort: [u64; 2],
    /// How often what happened, in a world that looks after itself.
    pub occurred: BTreeMap<Occurrence, u64>,
    /// Virtual time at the end.
    pub now_us: u64,
    /// What went wrong.
    pub failure: Option<String>,
    /// Why it has stopped for good, which it may where more was lost than it promises to bear.
    pub stopped: Option<String>,
    /// When its network stopped losing messages, because it had missed the first deadline for coming to rest.
    pub lossless_since_us: Option<u64>,
    /// What happened, line by line, if it was kept.
    pub trace: String,
}

impl Report {
    /// What kind of failure it is: its text up to the first thing that is of this run only, such as an LSN or a name.
    pub fn kind_of_failure(&self) -> Option<String> {
        let text = self.failure.as_deref()?;
        let is_of_all = |word: &&str| {
            let invariant = word.starts_with('[') && word.ends_with(']');
            // A circle among transactions.
            let circle = word.starts_with('G') && word.len() <= 4;
            invariant || circle || !word.contains(|c: char| c.is_ascii_digit())
        };
        let words: Vec<&str> = text.split_whitespace().take_while(is_of_all).collect();
        Some(words[..words.len().min(KIND_WORDS_MAX)].join(" "))
    }

    /// Of a world in which nothing has happened.
    pub(crate) fn blank(seed: u64) -> Report {
        Report {
            seed,
            ..Report::default()
        }
    }
}
