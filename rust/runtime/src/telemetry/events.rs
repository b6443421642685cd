//! What has happened to a cluster's instances and copies, and how long it took. The latest are kept, also over a restart.
//!
//! Whoever notes an event waits for no disk: the background writes them down (`eventfile`). What brings about another event is noted
//! first: before a fault is on, and while nobody can take the place of a writer that has crashed.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use aurora_store::Disk;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::telemetry::event_log::EventFile;
use crate::util::clock::wall_us;

/// Events that are kept; the oldest go first.
pub(crate) const EVENTS_MAX: usize = 1000;
/// See [`Events::note_rarely`].
const RARELY_US: i64 = 60_000_000;

/// One thing that happened.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// When, in microseconds since 1970.
    pub time_us: i64,
    /// What: `failover`, `replica added`, ...
    pub what: Cow<'static, str>,
    /// The instance or node that it happened to.
    pub who: String,
    /// More, in words.
    pub detail: Option<String>,
    /// How long it took, where it took a while.
    pub took: Option<Duration>,
}

/// Told what is noted.
#[cfg(test)]
type Witness = Box<dyn Fn(&str) + Send + Sync>;

/// The latest events.
#[derive(Default)]
pub(crate) struct Events {
    kept: Mutex<Kept>,
    /// Where they are written down; nowhere on memory disks and for readers. Taken before `kept`.
    file: Mutex<Option<EventFile>>,
    /// Looks, for a test, at what else is so when an event is noted.
    #[cfg(test)]
    pub(crate) witness: std::sync::OnceLock<Witness>,
}

#[derive(Default)]
struct Kept {
    events: VecDeque<Event>,
    /// How many of the newest are not written down.
    unwritten: usize,
}

impl Kept {
    fn push(&mut self, event: Event) {
        if self.events.len() == EVENTS_MAX {
            self.events.pop_front();
        }
        self.events.push_back(event);
    }
}

impl Events {
    /// Goes on with what an earlier owner wrote down, and writes there. What cannot be read is left out.
    pub(crate) fn keep_in(&self, disk: Arc<dyn Disk>, dir: &Path, writes: bool) {
        let (file, before) = EventFile::open(disk, dir);
        let mut kept = self.kept.lock();
        let since = std::mem::take(&mut kept.events);
        before
            .into_iter()
            .chain(since)
            .for_each(|event| kept.push(event));
        drop(kept);
        *self.file.lock() = writes.then_some(file);
    }

    pub(crate) fn note(
        &self,
        what: &'static str,
        who: &str,
        detail: Option<String>,
        took: Option<Duration>,
    ) {
        #[cfg(test)]
        self.witness.get().into_iter().for_each(|told| told(what));
        let mut kept = self.kept.lock();
        kept.push(Event {
            time_us: wall_us(),
            what: what.into(),
            who: who.to_owned(),
            detail,
            took,
        });
        kept.unwritten = (kept.unwritten + 1).min(EVENTS_MAX);
    }

    /// The same of what may happen a thousand times in a row, which would leave no other event: once a minute for each who.
    pub(crate) fn note_rarely(&self, what: &'static str, who: &str, detail: String) {
        let since_us = wall_us() - RARELY_US;
        let kept = self.kept.lock();
        let latest = kept.events.iter().rev();
        let mut latest = latest.take_while(|event| event.time_us > since_us);
        let is_noted = latest.any(|event| event.what == what && event.who == who);
        drop(kept);
        if !is_noted {
            self.note(what, who, Some(detail), None);
        }
    }

    /// Notes a lasting condition, unless the latest events have it.
    pub(crate) fn note_once(&self, what: &'static str, who: &str, detail: &str) {
        let is_same = |event: &Event| {
            event.what == what && event.who == who && event.detail.as_deref() == Some(detail)
        };
        let is_noted = self.kept.lock().events.iter().any(is_same);
        if !is_noted {
            self.note(what, who, Some(detail.into()), None);
        }
    }

    /// Writes down what was not. A disk that refuses keeps nobody from anything: it is tried again with the next event.
    pub(crate) fn write(&self) {
        let mut place = self.file.lock();
        let Some(file) = &mut *place else { return };
        let (all, unwritten) = {
            let mut kept = self.kept.lock();
            if kept.unwritten == 0 {
                return;
            }
            let unwritten = std::mem::take(&mut kept.unwritten);
            (kept.events.iter().cloned().collect::<Vec<_>>(), unwritten)
        };
        file.write(&all, unwritten);
    }

    /// The oldest first.
    pub(crate) fn list(&self) -> Vec<Event> {
        self.kept.lock().events.iter().cloned().collect()
    }
}
