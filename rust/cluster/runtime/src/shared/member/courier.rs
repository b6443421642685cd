//! Lets a member of a distributed cluster act as a courier: it sends its bulk loads, and optionally its commits, to the
//! storage nodes on the owner's behalf. See `remote::courier`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use aurora_os::error::{AtPath, Result};
use aurora_os::util::helpers::spawn_named;
use aurora_os::util::interrupt::Interrupt;
use aurora_os::util::random::random_u64;
use aurora_volume::remote::courier::Parcel;

use crate::shared::member::call::Channel;
use crate::shared::member::{Core, Member};
use crate::shared::message::Call;

/// The pause before a member registers again as the courier of its commits.
const REGISTER_RETRY_PAUSE: Duration = Duration::from_millis(500);

/// A guard for the thread that sends one bulk load's data files (blobs) to the storage nodes. Dropping it stops the
/// thread.
pub struct Courier {
    /// Identifies this courier to the owner. Pass it as [`LoadOptions::courier`](crate::LoadOptions::courier).
    pub ticket: u64,
    has_ended: Arc<AtomicBool>,
}

impl Drop for Courier {
    fn drop(&mut self) {
        self.has_ended.store(true, Ordering::Release);
    }
}

impl Member {
    /// Starts to send the blobs of a load. `None` unless this process has its own network path to the nodes.
    ///
    /// # Errors
    /// As [`Member::sync`].
    pub fn courier(&self, interrupt: Interrupt<'_>) -> Result<Option<Courier>> {
        if !self.core.connects_to_nodes() {
            return Ok(None);
        }
        let (ticket, has_ended) = (random_u64()?, Arc::<AtomicBool>::default());
        let channel = self.core.register_courier(ticket, interrupt)?;
        let (core, ended) = (self.core.clone(), has_ended.clone());
        self.core
            .spawn("aurora-courier", move || {
                core.forward_writes(channel, &|| ended.load(Ordering::Acquire));
            })
            .map(|()| Some(Courier { ticket, has_ended }))
    }
}

impl Core {
    /// Starts the thread that sends this member's commits to the nodes. The thread registers with each new owner.
    pub(super) fn start_commit_courier(self: &Arc<Self>) -> Result<()> {
        let core = self.clone();
        self.spawn("aurora-courier", move || {
            while core.check_open().is_ok() {
                if core.connects_to_nodes()
                    && let Ok(channel) = core
                        .register_courier(core.owner_finder.session, &|| !core.connects_to_nodes())
                {
                    core.forward_writes(channel, &|| false);
                }
                std::thread::sleep(REGISTER_RETRY_PAUSE);
            }
        })
    }

    /// Starts a thread that ends by itself soon after the member is closed.
    pub(super) fn spawn(&self, name: &str, body: impl FnOnce() + Send + 'static) -> Result<()> {
        spawn_named(name, body)
            .map(drop)
            .at_path(&self.owner_finder.dir)
    }

    fn connects_to_nodes(&self) -> bool {
        self.direct.is_some() && self.owner.lock().is_none()
    }

    /// Registers with the owner as the courier for `ticket`.
    fn register_courier(&self, ticket: u64, interrupt: Interrupt<'_>) -> Result<Channel> {
        let registered = |channel: &mut Channel| self.receive::<Vec<Parcel>>(channel, interrupt);
        Ok(self
            .call_with_retry(&Call::RegisterCourier(ticket), interrupt, registered)?
            .0)
    }

    /// Forwards the writes that the owner has prepared (parcels) to the storage nodes, until the owner disconnects or
    /// this member cannot reach a quorum. The owner itself sends any parcel that is dropped here.
    fn forward_writes(&self, mut channel: Channel, has_ended: Interrupt<'_>) {
        while let Ok(parcels) = self.receive::<Vec<Parcel>>(&mut channel, has_ended) {
            let newest = parcels.iter().map(|it| it.pg).max().unwrap_or_default();
            let Ok(Some((direct, _))) = self.map(newest, has_ended) else {
                return;
            };
            if !parcels.iter().all(|it| direct.client.reaches_quorum(it)) {
                return;
            }
            let bytes = direct.client.deliver(&parcels);
            direct.sent_bytes.fetch_add(bytes, Ordering::Relaxed);
        }
    }
}
