//! A transaction's last lookup by key, which saves the next step of the same write a descent.

use std::sync::{Arc, Weak};

use aurora_page::{KeyBuf, Lsn, ObjectId, Page};

/// The leaf and the slot of the row if there is one, and the highest page LSN on the path.
type Answer = (Option<(Arc<Page>, u16)>, Lsn);

/// A key in a table at a read point, and what was found.
#[derive(Default)]
pub(crate) struct LastLookup {
    place: Option<(ObjectId, Lsn)>,
    key: KeyBuf,
    /// The reference is weak, so that an idle transaction does not keep a commit from reusing the page's memory.
    row: Option<(Weak<Page>, u16)>,
    /// The highest page LSN on the path to the row.
    newest: Lsn,
}

impl LastLookup {
    pub fn new(place: (ObjectId, Lsn), key: &[u8], (row, newest): &Answer) -> LastLookup {
        LastLookup {
            place: Some(place),
            key: KeyBuf::from_slice(key),
            row: row
                .as_ref()
                .map(|(page, slot)| (Arc::downgrade(page), *slot)),
            newest: *newest,
        }
    }

    /// The result of this lookup, if it was for the same key and its page still exists.
    pub fn answer(&self, place: (ObjectId, Lsn), key: &[u8]) -> Option<Answer> {
        if self.place != Some(place) || self.key[..] != *key {
            return None;
        }
        let row = match &self.row {
            Some((page, slot)) => Some((page.upgrade()?, *slot)),
            None => None,
        };
        Some((row, self.newest))
    }
}
