//! A look at a distributed cluster from outside. It takes no lease and changes nothing.

use std::collections::BTreeMap;
use std::sync::mpsc::channel;
use std::time::{Duration, Instant};

use aurora_etcd::{ClusterUrl, Etcd, MEMBERS_KEY, MemberEntry, NODES_KEY, NetError, Tls};
use aurora_node::wire::{Report, Request, Response};
use aurora_proto::{Manifest, ManifestError};

use crate::connection::Frame;
use crate::link::{Dialer, LinkState};
use crate::manifest_keys::ManifestKeys;

/// A server that has not reported after this long counts as silent.
const REPORT_LIMIT: Duration = Duration::from_secs(2);
const ASK_EVERY: Duration = Duration::from_millis(10);
/// More than a recovery adds to the manifest.
const CHANGE_BYTES: usize = 64;

/// What etcd and the storage servers say.
#[derive(Debug)]
pub struct Survey {
    /// The manifest. `None` before the cluster is created, and if this release cannot read it.
    pub manifest: Option<Manifest>,
    /// The process that holds the writer's lease.
    pub writer: Option<String>,
    /// The instances that may become the writer, each with whether it holds the lease.
    pub instances: Vec<(MemberEntry, bool)>,
    /// By address: the report of each server that is registered or in the manifest, or why there is none.
    pub servers: BTreeMap<String, Result<Report, String>>,
    /// Whether nodes hold data, and etcd has no manifest or an older one than they have seen.
    pub is_manifest_lost: bool,
    /// Why etcd would refuse the next change of the manifest.
    pub refusal: Option<NetError>,
}

/// Asks etcd and every storage server.
pub fn survey(url: ClusterUrl, tls: Tls) -> Result<Survey, NetError> {
    let (cluster, etcd) = (url.name.clone(), Etcd::new(url, tls.clone())?);
    let manifest = ManifestKeys(&etcd).get()?;
    let manifest = manifest.and_then(|entry| Manifest::decode(&entry.value).ok());
    let registered = etcd.list(NODES_KEY)?.into_iter();
    let registered = registered.map(|entry| entry.key[NODES_KEY.len()..].to_owned());
    let members = manifest.iter().flat_map(|it| &it.nodes);
    let addresses = registered.chain(members.map(|info| info.path.clone()));
    let silent = |address| (address, Err("it does not answer".to_owned()));
    let mut servers: BTreeMap<_, _> = addresses.map(silent).collect();

    let (dialer, (sender, responses)) = (Dialer { tls, cluster }, channel());
    let dial = |address: &String| {
        let (sender, from) = (sender.clone(), address.clone());
        let link = dialer.link(address, None, move |all| {
            drop(sender.send((from.clone(), all)))
        });
        (address.clone(), link)
    };
    let mut links: BTreeMap<_, _> = servers.keys().map(dial).collect();
    let (begun, heartbeat) = (
        Instant::now(),
        Frame::new(&Request::Heartbeat { writer: None }),
    );
    while !links.is_empty() && begun.elapsed() < REPORT_LIMIT {
        links.retain(|address, link| {
            link.send(&heartbeat);
            let LinkState::Down(fault) = link.state() else {
                return true;
            };
            servers.insert(address.clone(), Err(fault));
            false
        });
        if let Ok((address, mut all)) = responses.recv_timeout(ASK_EVERY)
            && let Some(Response::Report(report)) = all.pop()
        {
            links.remove(&address);
            servers.insert(address, Ok(report));
        }
    }
    let (writer, listed) = (etcd.writer()?, etcd.list(MEMBERS_KEY)?);
    let instances = listed.iter().map(MemberEntry::of).map(|member| {
        let holds_lease = writer
            .as_ref()
            .is_some_and(|it| it.instance == member.instance);
        (member, holds_lease)
    });
    // It is read again, because a writer may have sent the nodes a newer one meanwhile.
    let stored = ManifestKeys(&etcd).get()?.map(|entry| entry.value);
    let bytes = stored.as_ref().map_or(0, Vec::len) + CHANGE_BYTES;
    let refusal = ManifestKeys(&etcd).check_write(bytes).err();
    Ok(Survey {
        is_manifest_lost: is_lost(stored.as_deref(), servers.values().flatten()),
        refusal: refusal.filter(|it| matches!(it, NetError::Refused { .. })),
        instances: instances.collect(),
        writer: writer.map(|it| it.process),
        manifest,
        servers,
    })
}

fn is_lost<'r>(stored: Option<&[u8]>, mut reports: impl Iterator<Item = &'r Report>) -> bool {
    match stored.map(Manifest::decode) {
        Some(Ok(manifest)) => reports.any(|it| it.is_ahead_of(&manifest)),
        Some(Err(ManifestError::NewerFormat { .. })) => false,
        Some(Err(_)) | None => reports.any(|it| it.identity.is_some()),
    }
}
