//! The link of a scan to the storage nodes in the owner's process.

use aurora_coordinator::{Attempt, Task};
use aurora_instance::query::link::{ScanLink, Waiter};
use aurora_instance::query::message::{Pages, ScanAnswer, ScanFault, ScanPlan, ScanRequest};
use aurora_instance::query::stats::ScanReport;
use aurora_os::error::{Error, Result};
use aurora_os::util::interrupt::Interrupt;
use aurora_proto::{NodeId, NodeSet};
use parking_lot::Mutex;

use crate::shared::member::Core;
use crate::shared::member::call::{Channel, Failure};
use crate::shared::message::{Call, Reply, ScanEvent};
use crate::shared::socket::frame_of;

/// Makes one call at a time to the owner, which is its only node.
pub(super) struct OwnerLink<'l> {
    core: &'l Core,
    rows: Option<&'l OwnerRows>,
    /// The request that `receive` will send, and a connection on which its scan is open already.
    next: Option<(Attempt, Call, Option<Channel>)>,
}

impl OwnerLink<'_> {
    pub fn new(core: &Core) -> OwnerLink<'_> {
        let (rows, next) = (None, None);
        OwnerLink { core, rows, next }
    }
}

impl ScanLink for OwnerLink<'_> {
    fn tasks(&mut self, pages: &Pages) -> Vec<Task> {
        vec![Task::new(0..pages.count(), NodeSet::one(NodeId(0)))]
    }

    fn send(&mut self, attempt: Attempt, plan: &ScanPlan, pages: Pages) -> Result<()> {
        let open = self.rows.and_then(|rows| rows.idle.lock().pop());
        let plan = open.is_none().then(|| Box::new(plan.clone()));
        self.next = Some((attempt, Call::Scan(ScanRequest { plan, pages }), open));
        Ok(())
    }

    fn receive(&mut self, waiter: Waiter<'_>) -> Result<Option<(Attempt, ScanAnswer)>> {
        let (core, (interrupt, on_progress)) = (self.core, waiter);
        let Some((attempt, call, open)) = self.next.take() else {
            return Ok(None);
        };
        let read = |channel: &mut Channel| loop {
            channel.inbox.expects_large = self.rows.is_some();
            match core.receive(channel, interrupt)? {
                ScanEvent::Done(answer) => return Ok(*answer),
                ScanEvent::Progress(parts) => on_progress(parts),
            }
            if interrupt() {
                return Err(Failure::Aborted(Error::Interrupted));
            }
        };
        let (channel, answer) = match open {
            None => core.call_with_retry(&call, interrupt, read)?,
            Some(mut open) => match send(core, &mut open, &call, interrupt).and_then(read) {
                Ok(answer) => (open, answer),
                // The next owner does not have the plan.
                Err(Failure::Lost) => return Ok(Some((attempt, Err(ScanFault::Unavailable)))),
                Err(Failure::Aborted(error)) => return Err(error),
            },
        };
        match self.rows {
            Some(rows) => rows.idle.lock().extend(answer.is_ok().then_some(channel)),
            None => core.recycle_channel(channel),
        }
        Ok(Some((attempt, answer)))
    }
}

/// The connections that the threads of an ordered scan share. Dropping them ends the scan at the owner.
pub(super) struct OwnerRows {
    /// The connection that represents the scan in the owner's query statistics. It reads no rows: a reading connection
    /// is closed when a `LIMIT` ends the scan early, and the scan would then count as failed.
    counted: Mutex<Option<Channel>>,
    /// Connections on which the scan is open, and that no thread is using.
    idle: Mutex<Vec<Channel>>,
}

impl OwnerRows {
    pub fn begin(core: &Core, interrupt: Interrupt<'_>) -> Result<OwnerRows> {
        let read = |channel: &mut Channel| core.receive::<Reply>(channel, interrupt);
        let (counted, _) = core.call_with_retry(&Call::BeginScan, interrupt, read)?;
        Ok(OwnerRows {
            counted: Mutex::new(Some(counted)),
            idle: Mutex::default(),
        })
    }

    pub fn link<'l>(&'l self, core: &'l Core) -> OwnerLink<'l> {
        let (rows, next) = (Some(self), None);
        OwnerLink { core, rows, next }
    }

    /// Ends the scan at the owner. All rows have arrived, so a failure affects only the owner's statistics.
    pub fn end(&self, core: &Core, report: &ScanReport) {
        let (call, never) = (Call::EndScan(Box::new(report.clone())), &|| false);
        let idle = std::mem::take(&mut *self.idle.lock());
        for mut channel in idle.into_iter().chain(self.counted.lock().take()) {
            channel.inbox.expects_large = false;
            let sent = send(core, &mut channel, &call, never);
            if sent.and_then(|it| core.receive::<Reply>(it, never)).is_ok() {
                core.recycle_channel(channel);
            }
        }
    }
}

fn send<'c>(
    core: &Core,
    channel: &'c mut Channel,
    call: &Call,
    interrupt: Interrupt<'_>,
) -> Result<&'c mut Channel, Failure> {
    let frame = frame_of(call).map_err(|it| Failure::Aborted(Error::corrupt(it)))?;
    core.send_frame(channel, &frame, interrupt)?;
    Ok(channel)
}
