//! The writer's lease and the list of storage servers, in etcd.
//!
//! The lease only keeps a second process from taking over while the writer is healthy. Safety comes from the epochs on
//! the nodes [12].

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use aurora_net::{Claim, Etcd, NODES_KEY, WRITER_KEY, WriterEntry};
use aurora_os::error::{Error, Result};
use aurora_os::util::host::host_name;

use crate::remote::Remote;

/// How often an idle writer lists the servers, and checks that etcd has its manifest.
const IDLE_SURVEY_EVERY: Duration = Duration::from_secs(5);

/// Returns the name that identifies this process in etcd and in error messages.
pub fn own_process() -> String {
    format!("process {} on {}", std::process::id(), host_name())
}

/// Whether a writer has the same host name as this process.
pub fn is_on_this_host(writer: &WriterEntry) -> bool {
    writer.process.ends_with(&format!(" on {}", host_name()))
}

/// Takes the writer's lease. If another instance holds it, fails unless `may_replace` returns true for that instance's
/// id.
pub(super) fn take_lease(
    etcd: &Arc<Etcd>,
    (instance, address): (u64, &str),
    lease: Duration,
    may_replace: impl Fn(u64) -> bool,
) -> Result<Claim> {
    let own = WriterEntry {
        process: own_process(),
        instance,
        address: address.into(),
    };
    let mut claim = Claim::new(etcd.clone(), WRITER_KEY.into(), own.encode(), lease);
    let Some(other) = claim.hold(&|other| may_replace(WriterEntry::of(other).instance))? else {
        return Ok(claim);
    };
    claim.release();
    Err(Error::WriterExists {
        url: etcd.url().to_string(),
        holder: WriterEntry::of(&other).process,
    })
}

impl Remote {
    /// Connects to the servers that are registered in etcd. Disconnects from those that are neither registered nor in
    /// use.
    pub(super) fn list_servers(&self) -> Result<()> {
        let listed = self.etcd.list(NODES_KEY);
        self.is_etcd_reachable
            .store(listed.is_ok(), Ordering::Relaxed);
        let listed = listed?;
        let addresses = listed
            .iter()
            .filter_map(|it| it.key.strip_prefix(NODES_KEY));
        let addresses: Vec<&str> = addresses.collect();
        for address in addresses.iter().filter(|_| !self.is_closed()) {
            self.endpoint(address);
        }
        let is_wanted = |address: &String, endpoint: &mut Arc<_>| {
            addresses.contains(&address.as_str()) || Arc::strong_count(endpoint) > 1
        };
        if self.volume().is_some() {
            self.endpoints.write().retain(is_wanted);
        }
        Ok(())
    }

    /// Renews the lease, unless this process has failed or cannot reach a write quorum. Another process can then take
    /// over. `surveyed` is when the servers were last listed.
    pub(super) fn renew(&self, surveyed: &mut Instant) {
        let volume = self.volume();
        if volume.as_ref().is_some_and(|it| it.failure().is_some()) {
            return self.claim.lock().release();
        }
        let is_cut_off = volume.is_some_and(|volume| {
            let listed = self.client.node_ids();
            volume.is_blocked_without(listed.difference(self.responsive_within(self.lease)))
        });
        let hold = |may_skip_check: bool| {
            let mut claim = self.claim.lock();
            let held = match may_skip_check {
                _ if self.is_closed() => return,
                true => claim.keep(&|_| false),
                false => claim.hold(&|_| false),
            };
            if !matches!(held, Ok(None)) {
                self.backoff.note_activity();
            }
        };
        if self.backoff.is_idle() && !is_cut_off && surveyed.elapsed() < IDLE_SURVEY_EVERY {
            return hold(true);
        }
        *surveyed = Instant::now();
        // Ignore a failed renewal. If etcd is down, `is_etcd_reachable` records that. If another process has taken the
        // lease, that process will fence this one.
        if self.list_servers().is_ok() && !is_cut_off {
            hold(false);
        }
        if !self.is_etcd_reachable() || self.watch_manifest().is_err() {
            self.backoff.note_activity();
        }
    }

    /// Whether a server was stopped in order. It has then removed its key, which outlives a crash by several seconds.
    pub fn has_signed_off(&self, address: &str) -> bool {
        let endpoint = self.endpoints.read().get(address).cloned();
        let key = format!("{NODES_KEY}{address}");
        endpoint.is_some_and(|it| it.fault().is_some())
            && self.is_etcd_reachable()
            && matches!(self.etcd.revision(&key), Ok(None))
    }

    /// A warning for the user if etcd has granted a longer lease than requested.
    pub fn raised_lease(&self) -> Option<String> {
        let (asked, granted) = (self.lease, self.claim.lock().granted());
        (granted > asked).then(|| {
            format!(
                "etcd has raised the lease from {asked:?} to {granted:?}, so a failover can take that long; etcd counts whole \
                 seconds, and grants no less than 1.5 times its --election-timeout"
            )
        })
    }
}
