//! The writer's procedures for its nodes, which it knows only by their reports.
//!
//! Each takes a [`Fleet`] and the time, and fills an [`Outbox`].
//!
//! | Module | Role |
//! |---|---|
//! | `fleet` | which server is which node, and which are spares |
//! | `in_process` | nodes in the writer's process, as such servers |
//! | `probe` | waiting for the servers' reports |
//! | `assignment` | creating nodes on spares |
//! | `replacement` | which spare replaces a lost node, and when |
//! | `heartbeat` | what an open volume sends again, and to whom |
//! | `recovery` | from the first report to the manifest that opens the volume [11] |

mod assignment;
mod fleet;
mod heartbeat;
mod in_process;
mod probe;
mod recovery;
mod replacement;

use std::time::Duration;

pub use assignment::{Assignment, NotCreated};
use aurora_node::wire::Request;
pub use fleet::{Fleet, Route, Server, Spare};
pub use heartbeat::{Beat, Heartbeat};
pub use in_process::Occupant;
pub use probe::Probe;
pub use recovery::{Refusal, Remedy, Step, VolumeRecovery};
pub use replacement::{NodeChange, Replacer, Successor};

use crate::Send;

/// The interval between two heartbeats.
pub const TICK: Duration = Duration::from_millis(100);
/// A server whose report is younger than this has answered one of the last few heartbeats.
pub const RECENT: Duration = TICK.saturating_mul(5);
/// How long a procedure waits for the servers that it needs.
pub const ANSWER_LIMIT: Duration = Duration::from_secs(10);
/// How long it waits for the remaining servers once it has enough.
pub const STRAGGLER_WAIT: Duration = Duration::from_millis(100);
/// A procedure that waits needs a tick at least this often.
pub const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// What a procedure wants sent. Any of it may be lost.
#[derive(Debug, Default)]
pub struct Outbox {
    /// Requests, each with the address of its server. They go first, because a node takes no timeline without its
    /// manifest.
    pub requests: Vec<(String, Request)>,
    /// Messages for nodes. They are repeated, so a link that is still busy may skip them.
    pub sends: Vec<Send>,
}

impl Outbox {
    /// Whether there is nothing to send.
    pub fn is_empty(&self) -> bool {
        self.requests.is_empty() && self.sends.is_empty()
    }
}

/// Whether a repeated request goes out now. `sent` is when it last did.
fn is_due(sent: &mut Option<Duration>, now: Duration, pause: Duration) -> bool {
    let is_due = sent.is_none_or(|at| now - at >= pause);
    if is_due {
        *sent = Some(now);
    }
    is_due
}
