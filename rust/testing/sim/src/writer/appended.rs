//! Passes the MTRs that an engine has appended to the model and to the copies.

use std::collections::BTreeMap;

use aurora_node::reference;
use aurora_page::{Lsn, PageId, unseal};
use aurora_redo::{History, Record};

use crate::check::model::{Change, ModelMtr};
use crate::simulation::{ORIGIN, Simulation};

impl Simulation {
    /// Checks the engines' new MTRs, records them in the model and sends them to the copies.
    pub(crate) fn collect_appended(&mut self) {
        let Some(database) = &self.database else {
            return;
        };
        for session in database.sessions.clone() {
            let appended = session.volume.take_appended();
            if appended.is_empty() {
                continue;
            }
            for one in appended {
                let (id, epoch) = (session.id, session.epoch);
                let aurora_proto::AssignedLsns { base, last } = one.numbered;
                self.note(format_args!("{id} numbers {base}..{last}"));
                let page_bytes = self.config.page_bytes;
                if let Some(what) = self.find_broken_back_link(&session.history, &one.records) {
                    self.fail(what);
                }
                if let Some(what) = self.find_unstored_blob(epoch, &one.records) {
                    self.fail(what);
                }
                let changes: Vec<(PageId, Change)> = one
                    .records
                    .into_iter()
                    .map(|record| (record.page, self.change_of(record, page_bytes)))
                    .collect();
                let mtr = ModelMtr {
                    origin: ORIGIN,
                    base,
                    last,
                    time_us: one.time_us,
                    epoch,
                    acknowledged: false,
                };
                if let Some(earlier) = self.model.newest_time(epoch, base)
                    && earlier >= mtr.time_us
                {
                    self.fail(format!(
                        "clock: a commit at {} follows one at {earlier}",
                        mtr.time_us
                    ));
                }
                if let Err(what) = self.model.record_mtr(mtr, &changes) {
                    self.fail(what);
                }
            }
            let mut sends = Vec::new();
            if let Some(writing) = self.writing_of(session.id) {
                writing.send(&mut sends);
            }
            self.send(session.id, sends);
        }
    }

    /// Converts a record to a change of the model. A blob reference is resolved to its page.
    fn change_of(&self, record: Record, page_bytes: usize) -> Change {
        let database = self.database.as_ref();
        let loaded = reference(&record).and_then(|(blob, index)| {
            let blobs = database?.context.blobs.borrow();
            let sealed = blobs.get(&blob)?.pages.get(index)?.clone();
            unseal(&sealed, record.page, page_bytes).ok()
        });
        match loaded {
            Some(page) => Change::Loaded(Box::new(record), Box::new(page)),
            None => Change::Logged(Box::new(record), page_bytes),
        }
    }

    /// Reports a record whose back link is not its page's newest change [5].
    fn find_broken_back_link(&self, history: &History, records: &[Record]) -> Option<String> {
        let mut newest: BTreeMap<PageId, Lsn> = BTreeMap::new();
        for record in records {
            let before = newest.insert(record.page, record.lsn);
            if record.initializes_page() {
                continue;
            }
            let before = before
                .unwrap_or_else(|| self.model.newest_change(record.page, record.lsn, history));
            if record.prev_page != before {
                return Some(format!(
                    "[5] record {} of page {} follows {}, but the page's newest change is {before}",
                    record.lsn, record.page, record.prev_page
                ));
            }
        }
        None
    }
}
