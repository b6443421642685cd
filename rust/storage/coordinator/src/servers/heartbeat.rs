//! What the writer does at each heartbeat: it reads the reports, and sends again what the nodes lack.

use std::ops::Deref;

use aurora_node::wire::Request;
use aurora_page::Lsn;
use aurora_proto::Writer;

use crate::roster::{Roster, ends_of};
use crate::servers::{Fleet, Outbox, RECENT};

/// The resend timeout grows by one heartbeat for every this many bytes in flight.
const BYTES_PER_TICK: u64 = 2 << 20;
/// The most heartbeats by which the resend timeout grows. It is capped, because a batch that really is lost stalls all
/// commits.
const EXTRA_TICKS_MAX: u64 = 20;

/// What a writer keeps between heartbeats.
#[derive(Debug, Default)]
pub struct Heartbeat {
    /// The VDL and the newest assigned LSN.
    points: (Lsn, Lsn),
    /// The number of heartbeats since the VDL last advanced or the batches were last resent.
    stalled_ticks: u64,
}

/// What a heartbeat has found.
#[derive(Clone, Copy, Debug)]
pub struct Beat {
    /// The VDL to tell the nodes.
    pub vdl: Lsn,
    /// Whether it has advanced since the last heartbeat.
    pub has_advanced: bool,
    /// Whether it has not, although records were in flight.
    pub is_stalled: bool,
    /// Whether a node lacks something, or records were in flight since the last heartbeat.
    pub has_work: bool,
    /// The epoch of another writer, if a node has promised one.
    pub fenced_by: Option<u64>,
}

impl Heartbeat {
    /// Runs a heartbeat. `writer` locks the writer, which is held for one node at a time.
    pub fn tick<W: Deref<Target = Writer>>(
        &mut self,
        roster: &Roster,
        writer: impl Fn() -> W,
        fleet: &Fleet,
        out: &mut Outbox,
    ) -> Beat {
        let (manifest, epoch) = (&roster.manifest, roster.manifest.epoch);
        fleet.configure(manifest, out);
        let now = writer().points();
        let (vdl, numbered) = std::mem::replace(&mut self.points, (now.vdl, now.allocated));
        let is_stalled = vdl == now.vdl && vdl < numbered;
        let (mut promised, mut has_doubts) = (epoch, false);
        for route in fleet.routes(manifest) {
            let Some(report) = route.report(RECENT) else {
                continue;
            };
            promised = promised.max(report.promised);
            if let Some(crashed) = report.crashed {
                let ends = ends_of(&writer(), route.identity.node);
                let voucher = Request::Vouch {
                    crashed,
                    epoch,
                    ends,
                };
                out.requests.push((route.address.into(), voucher));
                has_doubts = true;
            }
            roster.ask_if_behind(&writer(), route.identity.node, &mut out.sends);
        }
        roster.remind_of_epoch(&writer(), &mut out.sends);
        let bytes_in_flight = writer().bytes_in_flight();
        if self.is_resend_due(is_stalled, bytes_in_flight) {
            roster.remind_of_batches(&writer(), &mut out.sends);
        }
        let has_work = vdl < now.allocated || !out.sends.is_empty() || has_doubts;
        let responsive = fleet.responsive(manifest);
        out.sends.retain(|(node, _)| responsive.contains(*node));
        Beat {
            vdl: now.vdl,
            has_advanced: vdl < now.vdl,
            is_stalled,
            has_work,
            fenced_by: (promised > epoch).then_some(promised),
        }
    }

    /// Counts a heartbeat, and returns whether to send the batches in flight again. A large batch takes long to write,
    /// and a second copy of it would delay every later commit.
    fn is_resend_due(&mut self, is_stalled: bool, bytes_in_flight: u64) -> bool {
        let waited = std::mem::take(&mut self.stalled_ticks);
        let is_due =
            is_stalled && waited >= (bytes_in_flight / BYTES_PER_TICK).min(EXTRA_TICKS_MAX);
        if is_stalled && !is_due {
            self.stalled_ticks = waited + 1;
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_batch_is_sent_again_only_after_the_time_to_write_it() {
        let mut watch = Heartbeat::default();
        assert!(watch.is_resend_due(true, 1000));
        let mut due = |is_stalled| watch.is_resend_due(is_stalled, 2 * BYTES_PER_TICK);
        let ticks = [true, true, false, true, true, true, true].map(&mut due);
        assert_eq!(ticks, [false, false, false, false, false, true, false]);
    }
}
