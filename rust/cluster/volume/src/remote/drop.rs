//! Deletes a distributed cluster: marks its manifest, erases its nodes, and then removes the manifest.

use std::collections::BTreeSet;

use aurora_net::MEMBERS_KEY;
use aurora_os::error::{Error, Result};
use aurora_proto::MetaStore;

use crate::options::{OpenOptions, RemoteOptions};
use crate::remote::Remote;
use crate::remote::client::Route;
use crate::remote::create::mark_dropped;
use crate::remote::work::Work;

/// Deletes a distributed cluster that nobody has open. Its servers become spares. After a failure it can be called
/// again.
///
/// Returns the addresses of the nodes that were not erased, because they do not answer.
///
/// # Errors
/// [`Error::WriterExists`], [`Error::NotACluster`], or [`Error::Unreachable`] for etcd.
pub fn drop_cluster(at: &RemoteOptions) -> Result<Vec<String>> {
    let remote = Remote::connect(at, &OpenOptions::at(&at.url))?;
    let dropped = remote.drop_volume();
    remote.close();
    dropped
}

impl Remote {
    fn drop_volume(&self) -> Result<Vec<String>> {
        let store = self.manifest_store();
        let Some(manifest) = store.read_latest()? else {
            return Err(self.does_not_exist());
        };
        // Also check for registered instances. Holding the lease is not enough, because it is free during a failover.
        if !self.etcd.list(MEMBERS_KEY)?.is_empty() {
            let (url, holder) = (self.url(), "an instance that is about to take over".into());
            return Err(Error::WriterExists { url, holder });
        }
        store.cas(manifest.version, &mark_dropped(&manifest))?;
        self.list_servers()?;
        // Resolve the routes twice. The first call connects to the manifest's addresses. The second uses the servers'
        // reports to find nodes that have changed address.
        self.routes_of(&manifest);
        self.probe(|_| false);
        let routes = self.routes_of(&manifest);
        // Erase every server that holds this cluster's data, including replaced or drained nodes. `not_erased` tracks
        // the manifest's nodes that have not answered.
        let mut not_erased: BTreeSet<String> = routes
            .iter()
            .map(|it| it.endpoint.address.clone())
            .collect();
        for endpoint in self.all_endpoints() {
            let Some(report) = endpoint.report(self.silent_after) else {
                continue;
            };
            not_erased.remove(&endpoint.address);
            if let Some(identity) = report.identity.filter(|it| it.cluster == manifest.cluster) {
                self.work::<()>(&Route { identity, endpoint }, &Work::Erase)?;
            }
        }
        if not_erased.len() == routes.len() {
            return Err(self.unavailable("no storage node answers; start them, and repeat the drop with skip_final_snapshot=True"));
        }
        store.remove()?;
        Ok(not_erased.into_iter().collect())
    }
}
