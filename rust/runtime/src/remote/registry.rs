//! The writer's lease and the list of storage servers, in etcd.
//!
//! The lease only keeps a second process from taking over while the writer is well. Safety comes from the epochs on
//! the nodes [12].

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use aurora_net::{Claim, Etcd, NODES_KEY, WRITER_KEY};
use aurora_proto::NodeSet;

use crate::error::Error;
use crate::remote::Remote;

/// Takes the writer's lease, from its holder only with `takeover`.
pub(super) fn take_lease(
    etcd: &Arc<Etcd>,
    instance: u64,
    lease: Duration,
    takeover: bool,
) -> Result<Claim, Error> {
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let holder = format!(
        "process {} on {}\n{instance}",
        std::process::id(),
        host.trim()
    );
    let mut claim = Claim::new(etcd.clone(), WRITER_KEY.into(), holder.into(), lease);
    let Some(other) = claim.hold(takeover)? else {
        return Ok(claim);
    };
    claim.release();
    Err(Error::WriterExists {
        url: etcd.url().to_string(),
        holder: aurora_net::holder(&other),
    })
}

impl Remote {
    /// Connects to the servers that have registered, and drops those that are gone and hold no node.
    pub(super) fn list_servers(&self) -> Result<(), Error> {
        let listed = self.etcd.list(NODES_KEY);
        self.etcd_answers.store(listed.is_ok(), Ordering::Relaxed);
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

    /// Renews the lease, unless this process cannot commit: then another one may do better.
    pub(super) fn renew(&self) {
        let volume = self.volume();
        if volume.as_ref().is_some_and(|it| it.failure().is_some()) {
            return self.claim.lock().release();
        }
        let is_cut_off = volume.is_some_and(|volume| {
            let members: NodeSet = self.members().1.iter().map(|it| it.identity.node).collect();
            volume.is_blocked_without(members.difference(self.heard_within(self.lease)))
        });
        // `etcd_answers` has the outcome, and a process that has the lease instead fences this one.
        if self.list_servers().is_ok() && !is_cut_off {
            let mut claim = self.claim.lock();
            let _ = (!self.is_closed()).then(|| claim.hold(false));
        }
    }
}
