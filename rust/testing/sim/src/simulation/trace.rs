//! The trace of a run. Events and their bytes are hashed, so that two runs of one seed can be
//! compared. A failing run is repeated with the trace kept as text.

use std::collections::VecDeque;
use std::fmt::{self, Write};

use aurora_node::{ToInstance, ToNode};

use crate::backup::BackupEvent;
use crate::env::digest::Contents;
use crate::simulation::message_digest::MessageHasher;

const KEPT_LINES: usize = 200_000;

/// The trace of one run.
#[derive(Debug, Default)]
pub struct Trace {
    hash: u64,
    lines: VecDeque<String>,
    line: String,
    events: u64,
    keep: bool,
    contents: Contents,
    hasher: MessageHasher,
}

impl Trace {
    /// Creates a trace that stores the text of its lines as well as their hash.
    pub fn kept() -> Trace {
        Trace {
            keep: true,
            ..Trace::default()
        }
    }

    /// Adds an event to the trace, with its virtual time.
    pub fn note(&mut self, now_us: u64, event: fmt::Arguments<'_>) {
        self.line.clear();
        // Writing to a `String` does not fail.
        let _ = self.line.write_fmt(event);
        let mut hash = self.hash ^ now_us ^ self.contents.sum();
        // Chain each event into the previous hash, so that the result depends on the order of events.
        let (words, rest) = self.line.as_bytes().as_chunks::<8>();
        let mut last = [0; 8];
        last[..rest.len()].copy_from_slice(rest);
        for word in words.iter().chain((!rest.is_empty()).then_some(&last)) {
            hash = (hash ^ u64::from_le_bytes(*word)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
            hash ^= hash >> 29;
        }
        self.hash = hash;
        self.events += 1;
        if self.keep {
            self.lines.push_back(format!("{now_us:>10} {}", self.line));
            if self.lines.len() > KEPT_LINES {
                self.lines.pop_front();
            }
        }
    }

    /// The shared hash of all bytes that are sent or written.
    pub fn contents(&self) -> &Contents {
        &self.contents
    }

    /// Hashes a message to a node.
    pub fn sent_to_node(&mut self, message: &ToNode) {
        self.contents.add(self.hasher.sent_to_node(message).into());
    }

    /// Hashes a message to an instance.
    pub fn sent_to_instance(&mut self, message: &ToInstance) {
        self.contents
            .add(self.hasher.sent_to_instance(message).into());
    }

    /// Hashes a request to the object store.
    pub fn sent_to_store(&mut self, event: &BackupEvent) {
        self.contents.add(self.hasher.sent_to_store(event).into());
    }

    /// The hash of all events and transferred bytes so far.
    pub fn hash(&self) -> u64 {
        self.hash ^ self.contents.sum()
    }

    /// How many events there were.
    pub fn events(&self) -> u64 {
        self.events
    }

    /// The last lines.
    pub fn tail(&self, lines: usize) -> String {
        let skip = self.lines.len().saturating_sub(lines);
        self.lines
            .iter()
            .skip(skip)
            .fold(String::new(), |out, line| out + line + "\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn order_matters_and_the_tail_is_kept() {
        let run = |events: &[&str]| {
            let mut trace = Trace::kept();
            events
                .iter()
                .for_each(|e| trace.note(1, format_args!("{e}")));
            trace
        };
        assert_eq!(run(&["a", "b"]).hash(), run(&["a", "b"]).hash());
        assert_ne!(run(&["a", "b"]).hash(), run(&["b", "a"]).hash());
        assert_eq!(run(&["a", "b"]).tail(1), format!("{:>10} b\n", 1));
    }
}
