//! Keeps the events of XA transactions until the source commits them.
//!
//! The log has the rows of such a transaction where it was prepared, and its outcome later under another GTID. Nothing is
//! stored in between. Instead the first GTID stays out of the position, so the source sends those rows again after a restart.

use aurora_datum::Result;
use rustc_hash::FxHashMap;

use super::settings::refused;
use crate::binlog::event::{Event, Query, kind};
use crate::binlog::gtid::Uuid;

/// The events of one transaction.
#[derive(Default)]
pub(super) struct Branch {
    /// Each event without its body, and that body.
    events: Vec<(Event<'static>, Vec<u8>)>,
    /// The GTID under which it was prepared.
    pub gtid: Option<(Uuid, u64)>,
}

impl Branch {
    pub fn events(&self) -> impl Iterator<Item = Event<'_>> {
        self.events
            .iter()
            .map(|(head, body)| Event { body, ..*head })
    }
}

/// What an event means for the applier.
pub(super) enum Step {
    /// It is no part of an XA transaction.
    Unrelated,
    Kept,
    /// It ends the log's transaction, but the outcome is still open.
    Prepared,
    /// It ends the log's transaction, and these events are to be applied. There are none after a rollback.
    Decided(Branch),
}

#[derive(Default)]
pub(super) struct Branches {
    /// The one whose events are arriving, with its XID as the log spells it.
    open: Option<(Vec<u8>, Branch)>,
    prepared: FxHashMap<Vec<u8>, Branch>,
}

impl Branches {
    /// `gtid` is that of the event's transaction, if the position is a GTID set.
    pub fn take(&mut self, event: &Event<'_>, gtid: Option<(Uuid, u64)>) -> Result<Step> {
        let text = match event.kind {
            kind::QUERY => Query::read(event)?.text,
            _ => &[],
        };
        let Some((xid, mut branch)) = self.open.take() else {
            return self.take_statement(text);
        };
        if event.kind == kind::XA_PREPARE {
            let has_one_phase = event.body.first() == Some(&1);
            if has_one_phase {
                return Ok(Step::Decided(branch));
            } else if gtid.is_none() {
                return Err(refused(
                    "a prepared XA transaction cannot be followed by file and offset; set gtid_mode=ON at the source, and follow from a GTID set",
                ));
            }
            self.prepared.insert(xid, Branch { gtid, ..branch });
            return Ok(Step::Prepared);
        }
        if !text.starts_with(b"XA END ") {
            let head = Event {
                time_s: event.time_s,
                flags: event.flags,
                ..Event::artificial(event.kind, event.server_id, &[])
            };
            branch.events.push((head, event.body.to_vec()));
        }
        self.open = Some((xid, branch));
        Ok(Step::Kept)
    }

    fn take_statement(&mut self, text: &[u8]) -> Result<Step> {
        if let Some(xid) = text.strip_prefix(b"XA START ") {
            self.open = Some((xid.to_vec(), Branch::default()));
            Ok(Step::Kept)
        } else if let Some(xid) = text.strip_prefix(b"XA COMMIT ") {
            let fault = "an XA transaction was prepared before the position that is followed; follow from a newer dump";
            self.prepared
                .remove(xid)
                .map(Step::Decided)
                .ok_or_else(|| refused(fault))
        } else if let Some(xid) = text.strip_prefix(b"XA ROLLBACK ") {
            let gtid = self.prepared.remove(xid).and_then(|branch| branch.gtid);
            Ok(Step::Decided(Branch {
                gtid,
                events: Vec::new(),
            }))
        } else {
            Ok(Step::Unrelated)
        }
    }
}
