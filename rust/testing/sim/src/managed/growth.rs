//! Drives and checks preallocation: the volume gets a new segment when its last one is nearly full.

use aurora_page::Lsn;

use super::Occurrence;
use crate::env::net::InstanceId;
use crate::simulation::Simulation;

impl Simulation {
    /// Preallocates a segment if needed. Checks that this happens exactly at the first control tick after the writer
    /// has written to the last quarter of the last segment.
    pub(super) fn preallocate_segment(&mut self, writer: InstanceId) {
        let (is_due, before) = (
            self.is_in_last_quarter(writer),
            self.meta.latest().pgs.len(),
        );
        let writing = self.instances[&writer].written();
        let is_nearly_full = writing.is_some_and(|writing| writing.volume.growth.is_nearly_full());
        if is_nearly_full {
            self.grow();
        }
        match (is_due, self.meta.latest().pgs.len() > before) {
            (true, true) => self.count_growth(writer),
            (true, false) => self.fail(format!("growth: too late, {before} are nearly full")),
            (false, true) => self.fail(format!("growth: without need, {before} have room")),
            (false, false) => {}
        }
    }

    /// Whether the model shows a write by this writer in the last quarter of the last segment. As in production,
    /// earlier writers' changes do not count.
    fn is_in_last_quarter(&self, writer: InstanceId) -> bool {
        let Some(writing) = self.instances[&writer].written() else {
            return false;
        };
        let end = self.meta.latest().pgs.len() as u64 * self.config.segment_pages;
        let quarter = end - self.config.segment_pages / 4..end;
        let newest = self.model.tail(quarter, Lsn::MAX, &writing.roster.history);
        !newest.is_none() && newest >= writing.roster.history.first_new_lsn()
    }

    fn count_growth(&mut self, writer: InstanceId) {
        self.count(Occurrence::Preallocated);
        if writer != InstanceId(1) {
            self.count(Occurrence::PreallocatedAfterFailover);
        }
        if !self.presence().unresponsive.is_empty() {
            self.count(Occurrence::PreallocatedWithNodeDown);
        }
    }
}
