//! An ordered scan on the storage nodes in another process: lists of leaves go to the owner, and record batches come
//! back.
//!
//! Each thread of the scan has a connection of its own. If the owner disconnects during a request, the member reads
//! those leaves itself.

use aurora_engine::LeafWalk;
use aurora_instance::query::leaf_batches::{BatchMaker, OrderedError, Part, PartOutput};
use aurora_instance::query::stats::ScanReport;
use aurora_os::error::{Error, Result};
use aurora_os::util::interrupt::Interrupt;
use aurora_scan::Job;
use parking_lot::Mutex;
use serde::de::DeserializeOwned;

use crate::shared::member::Core;
use crate::shared::member::call::{Channel, Failure};
use crate::shared::member::owner_scan::encode_for_owner;
use crate::shared::message::Call;
use crate::shared::scan_message::{LeafRows, RowScan, ScanCall, ScanFault};
use crate::shared::socket::frame_of;

/// The connections that the threads of one scan share. Dropping them ends the scan at the owner.
pub(super) struct OwnerRows {
    scan: Box<RowScan>,
    /// The connection that represents the scan in the owner's query statistics. It reads no rows: a reading connection
    /// is closed when a `LIMIT` ends the scan early, and the scan would then count as failed.
    stats_channel: Mutex<Option<Channel>>,
    /// Connections on which the scan is open, and that no thread is using.
    idle: Mutex<Vec<Channel>>,
}

impl OwnerRows {
    /// Opens the scan at the owner. Returns `None` if the owner cannot run it.
    pub fn open(
        core: &Core,
        walk: &LeafWalk,
        job: Option<&Job>,
        interrupt: Interrupt<'_>,
    ) -> Result<Option<OwnerRows>> {
        let job = match job.map(encode_for_owner) {
            Some(None) => return Ok(None),
            encoded => encoded.flatten(),
        };
        let (table, (low, high)) = (walk.table(), walk.range());
        let mut scan = Box::new(RowScan {
            table: table.id,
            schema: table.schema.clone(),
            at: walk.at(),
            job: None,
            bounds: [low, high].map(|key| key.map(|key| key.to_vec())),
        });
        let Some(stats_channel) = connect(core, &scan, true, interrupt)? else {
            return Ok(None);
        };
        scan.job = job;
        Ok(
            connect(core, &scan, false, interrupt)?.map(|reading| OwnerRows {
                scan,
                stats_channel: Mutex::new(Some(stats_channel)),
                idle: Mutex::new(vec![reading]),
            }),
        )
    }

    /// Asks the owner to build record batches from the leaves in `part`. Returns `None` if the caller must build them.
    pub fn make(
        &self,
        core: &Core,
        maker: &BatchMaker,
        part: &Part,
        is_cancelled: Interrupt<'_>,
    ) -> Result<Option<PartOutput>, OrderedError> {
        core.check_open()?;
        if part.has_partly_read_leaf() {
            return Ok(None);
        }
        let idle = self.idle.lock().pop();
        let connected = idle.map_or_else(
            || connect(core, &self.scan, false, is_cancelled),
            |it| Ok(Some(it)),
        );
        let Some(mut channel) = connected? else {
            return Ok(None);
        };
        let leaves = part.leaves.iter().map(|it| (it.page, it.is_cut)).collect();
        let answer = match ask::<LeafRows>(core, &mut channel, ScanCall::Rows(leaves), is_cancelled)
        {
            Ok(answer) => answer,
            Err(Failure::Lost) => return Ok(None),
            Err(Failure::Aborted(error)) => return Err(error.into()),
        };
        self.idle.lock().push(channel);
        let LeafRows { leaves, rows } = match answer {
            Ok(rows) => rows,
            Err(fault) => return fault.into_outcome(),
        };
        let builder = maker.reader.builder(1)?;
        let batches = rows.batches.iter().map(|it| it.decode(builder.schema()));
        let rest = || Part::new(part.leaves.iter().skip(leaves).copied().collect());
        Ok(batches.collect::<Option<_>>().map(|batches| PartOutput {
            batches,
            rest: (leaves < part.leaves.len()).then(rest),
            leaves,
            counters: rows.counters,
            bytes_scanned: rows.bytes_scanned,
        }))
    }

    /// Ends the scan at the owner, and adds the nodes' read statistics to `report`.
    pub fn finish(&self, core: &Core, report: &mut ScanReport) {
        let channels = std::mem::take(&mut *self.idle.lock());
        let stats_channel = self.stats_channel.lock().take();
        for mut channel in channels.into_iter().chain(stats_channel) {
            let end = ScanCall::EndRows(Box::new(report.clone()));
            // All rows have arrived, so a failure only leaves the report incomplete.
            if let Ok(Ok(read)) = ask::<ScanReport>(core, &mut channel, end, &|| false) {
                report.add(read);
                core.recycle_channel(channel);
            }
        }
    }
}

fn connect(
    core: &Core,
    scan: &RowScan,
    is_first: bool,
    interrupt: Interrupt<'_>,
) -> Result<Option<Channel>> {
    let scan = Box::new(scan.clone());
    let call = Call::Scan(ScanCall::OpenRows { scan, is_first });
    let read_reply =
        |channel: &mut Channel| core.read_scan_reply::<()>(channel, interrupt, &|_| ());
    match core.call_with_retry(&call, interrupt, read_reply)? {
        (channel, Ok(())) => Ok(Some(channel)),
        (_, Err(ScanFault::Cluster(error))) => Err(*error),
        (_, Err(_)) => Ok(None),
    }
}

fn ask<T: DeserializeOwned>(
    core: &Core,
    channel: &mut Channel,
    call: ScanCall,
    interrupt: Interrupt<'_>,
) -> Result<Result<T, ScanFault>, Failure> {
    channel.inbox.expects_large = matches!(call, ScanCall::Rows(_));
    let frame = frame_of(&Call::Scan(call)).map_err(|it| Failure::Aborted(Error::corrupt(it)))?;
    core.send_frame(channel, &frame, interrupt)?;
    core.read_scan_reply(channel, interrupt, &|_| ())
}
