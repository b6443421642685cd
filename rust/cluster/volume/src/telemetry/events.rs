//! The recent events of a cluster's instances and copies. They survive a restart.
//!
//! Recording an event does no I/O: the maintenance thread writes it later (see `event_log`). A cause is recorded before
//! its effects. For example, a fault is recorded before it is activated, and a writer crash before a failover can
//! start.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use aurora_os::util::clock::wall_us;
use aurora_store::Disk;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::telemetry::event_log::EventFile;

/// The maximum number of retained events. The oldest are dropped first.
pub(crate) const EVENTS_MAX: usize = 1000;
/// The minimum interval between two events with the same kind and subject, in [`Events::note_rate_limited`]: one
/// minute.
const RATE_LIMIT_US: i64 = 60_000_000;

/// Ends the detail of an event that follows an orderly stop. The event file stores the fact only in this way.
pub const PLANNED: &str = "as planned";

/// One entry of the event log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// When, in microseconds since 1970.
    pub time_us: i64,
    /// The kind of event, such as `failover` or `replica added`.
    pub what: Cow<'static, str>,
    /// The instance or node that it happened to.
    pub who: String,
    /// A free-form description.
    pub detail: Option<String>,
    /// The duration, if the event has one.
    pub took: Option<Duration>,
}

impl Event {
    /// Whether it follows an orderly stop, as a failover or the absence of a node may.
    pub fn is_planned(&self) -> bool {
        self.detail.as_ref().is_some_and(|it| it.ends_with(PLANNED))
    }
}

/// A test callback that receives the kind of each event.
pub(crate) type Witness = Box<dyn Fn(&str) + Send + Sync>;

/// The latest events.
#[derive(Default)]
pub struct Events {
    retained: Mutex<Retained>,
    /// The event file. `None` for in-memory and read-only clusters. Locked before `retained`.
    file: Mutex<Option<EventFile>>,
    witness: OnceLock<Witness>,
}

#[derive(Default)]
struct Retained {
    events: VecDeque<Event>,
    /// The number of newest events that are not in the file yet.
    unwritten: usize,
}

impl Retained {
    fn push(&mut self, event: Event) {
        if self.events.len() == EVENTS_MAX {
            self.events.pop_front();
        }
        self.events.push_back(event);
    }
}

impl Events {
    /// Loads the readable events of earlier owners from `dir`. If `writes` is set, new events are persisted there.
    pub fn persist_in(&self, disk: Arc<dyn Disk>, dir: &Path, writes: bool) {
        let (file, before) = EventFile::open(disk, dir);
        let mut retained = self.retained.lock();
        let since = std::mem::take(&mut retained.events);
        before
            .into_iter()
            .chain(since)
            .for_each(|event| retained.push(event));
        drop(retained);
        *self.file.lock() = writes.then_some(file);
    }

    /// Lets a test inspect other state whenever an event is recorded. Returns false if a witness is already set.
    pub fn set_witness(&self, witness: Witness) -> bool {
        self.witness.set(witness).is_ok()
    }

    /// Records an event, and drops the oldest one if the log is full.
    pub fn note(
        &self,
        what: &'static str,
        who: &str,
        detail: Option<String>,
        took: Option<Duration>,
    ) {
        if let Some(witness) = self.witness.get() {
            witness(what);
        }
        let mut retained = self.retained.lock();
        retained.push(Event {
            time_us: wall_us(),
            what: what.into(),
            who: who.to_owned(),
            detail,
            took,
        });
        retained.unwritten = (retained.unwritten + 1).min(EVENTS_MAX);
    }

    /// Records an event at most once a minute for each `what` and `who`, so that a flood cannot evict all other events.
    pub fn note_rate_limited(&self, what: &'static str, who: &str, detail: String) {
        let since_us = wall_us() - RATE_LIMIT_US;
        let retained = self.retained.lock();
        let latest = retained.events.iter().rev();
        let mut latest = latest.take_while(|event| event.time_us > since_us);
        let is_noted = latest.any(|event| event.what == what && event.who == who);
        drop(retained);
        if !is_noted {
            self.note(what, who, Some(detail), None);
        }
    }

    /// Records a lasting condition, unless an identical event is still retained.
    pub(crate) fn note_once(&self, what: &'static str, who: &str, detail: &str) {
        let is_same = |event: &Event| {
            event.what == what && event.who == who && event.detail.as_deref() == Some(detail)
        };
        let is_noted = self.retained.lock().events.iter().any(is_same);
        if !is_noted {
            self.note(what, who, Some(detail.into()), None);
        }
    }

    /// Persists the unwritten events. An I/O error is ignored, and the write is retried with the next event.
    pub fn write(&self) {
        let mut guard = self.file.lock();
        let Some(file) = &mut *guard else { return };
        let (all, unwritten) = {
            let mut retained = self.retained.lock();
            if retained.unwritten == 0 {
                return;
            }
            let unwritten = std::mem::take(&mut retained.unwritten);
            (
                retained.events.iter().cloned().collect::<Vec<_>>(),
                unwritten,
            )
        };
        file.write(&all, unwritten);
    }

    /// The retained events, oldest first.
    pub fn list(&self) -> Vec<Event> {
        self.retained.lock().events.iter().cloned().collect()
    }
}
