//! Rebuilds a manifest that etcd has lost. The decisions are in [`plan_manifest`] and [`rebuild_manifest`].
//!
//! The rebuild does not take the writer's lease, because a writer that is still running may hold it. Instead, the nodes
//! promise a new epoch, which fences that writer.

use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_coordinator::servers::ANSWER_LIMIT;
use aurora_coordinator::{Doubt, Rebuilt, plan_manifest, rebuild_manifest};
use aurora_net::{Dialer, Etcd};
use aurora_node::Testimony;
use aurora_node::wire::Identity;
use aurora_os::encryption::wrapped_key;
use aurora_os::error::Error;
use aurora_os::util::random::random_u64;
use aurora_proto::{Manifest, MetaStore};

use crate::meta::etcd_store::EtcdMetaStore;
use crate::options::RemoteOptions;
use crate::remote::client::{NodeClient, Route};
use crate::remote::endpoint::Endpoint;
use crate::remote::work::{Lane, Work, result_of};
use crate::remote::{TICK, reach};

/// The result of [`recover_manifest`].
#[derive(Clone, Debug)]
pub struct RecoveredManifest {
    /// The epoch of the newest manifest copy found on a node.
    pub copy_epoch: u64,
    /// The epoch that the nodes have promised.
    pub epoch: u64,
    /// The names of the snapshots.
    pub snapshots: Vec<String>,
    /// The addresses of the nodes that did not answer.
    pub absent: Vec<String>,
}

/// Rebuilds the manifest of a distributed cluster from its nodes, and fences every earlier writer. After a failure it
/// can be called again.
///
/// # Errors
/// [`Error::Unreachable`] for etcd or the nodes, and [`Error::Unavailable`] if the manifest is not lost, or if the
/// newest copy found on the nodes cannot be trusted to be current.
pub fn recover_manifest(at: &RemoteOptions) -> Result<RecoveredManifest, Error> {
    let (etcd, dialer) = reach(at)?;
    let (url, client) = (etcd.url().to_string(), NodeClient::default());
    let store = EtcdMetaStore::new(etcd.clone(), random_u64()?);
    let begun = Instant::now();
    let (mut nodes, stored, plan) = loop {
        let nodes = find_nodes(&etcd, &dialer, &client)?;
        let reports = collect_manifest_reports(&client, &nodes, None)?;
        let stored = read_intact(&store)?;
        let plan = plan_manifest(stored.as_ref(), &reports);
        // Retry while nodes are missing, because they take a few seconds to register in a new etcd.
        let is_final = match &plan {
            Ok(plan) => plan.absent.is_empty(),
            Err(doubt) => *doubt == Doubt::NotLost,
        };
        if is_final || begun.elapsed() >= ANSWER_LIMIT {
            break (nodes, stored, plan);
        }
        std::thread::sleep(5 * TICK);
    };
    let planned = plan.map_err(|doubt| refusal(&url, &doubt, "nothing was changed"))?;
    let Manifest { cluster, epoch, .. } = planned.manifest;
    nodes.retain(|it| it.identity.cluster == cluster);
    let reports = collect_manifest_reports(&client, &nodes, Some(epoch))?;
    let Rebuilt {
        manifest,
        copy_epoch,
        absent,
    } = rebuild_manifest(stored.as_ref(), &reports, epoch)
        .map_err(|doubt| refusal(&url, &doubt, "the last writer may be fenced"))?;
    store.cas(stored.map_or(0, |it| it.version), &manifest)?;
    let is_encrypted = wrapped_key(&manifest).is_some();
    let name = |it: aurora_proto::Snapshot| match is_encrypted {
        true => "(encrypted name)".into(),
        false => it.name,
    };
    Ok(RecoveredManifest {
        copy_epoch,
        epoch,
        snapshots: manifest.snapshots.into_iter().map(name).collect(),
        absent,
    })
}

/// Reads the manifest from etcd. A corrupt one is treated as missing, so that it gets replaced.
fn read_intact(store: &EtcdMetaStore) -> Result<Option<Manifest>, Error> {
    match store.read_latest().map_err(Error::from) {
        Err(Error::Corrupt { .. }) => Ok(None),
        read => read,
    }
}

/// The servers that answer and hold a node.
fn find_nodes(etcd: &Etcd, dialer: &Dialer, client: &NodeClient) -> Result<Vec<Route>, Error> {
    let servers = aurora_net::survey(etcd.url().clone(), dialer.tls.clone())?.servers;
    let route = |(address, identity): (&String, Identity)| {
        let endpoint = Arc::new(Endpoint::of_member((dialer, address), &client.calls, false));
        Route { identity, endpoint }
    };
    let reports = servers.iter();
    let nodes = reports.filter_map(|(address, it)| Some((address, it.as_ref().ok()?.identity?)));
    let (nodes, begun): (Vec<Route>, _) = (nodes.map(route).collect(), Instant::now());
    while nodes.iter().any(|it| it.endpoint.is_connecting()) && begun.elapsed() < ANSWER_LIMIT {
        std::thread::sleep(Duration::from_millis(5));
    }
    Ok(nodes)
}

/// Asks each node for its copy of the manifest and its epochs. With `promise`, the node first promises that epoch.
/// Returns the answers that arrive in time.
fn collect_manifest_reports(
    client: &NodeClient,
    nodes: &[Route],
    promise: Option<u64>,
) -> Result<Vec<Testimony>, Error> {
    let (call, mut exchange) = (
        Work::ReportManifest { promise }.encode()?,
        client.exchange(),
    );
    let asked: Vec<&Route> = nodes.iter().filter(|it| it.is_up(Lane::Bulk)).collect();
    for node in &asked {
        exchange.send(node, call.clone(), ());
    }
    let answers = asked.iter().map_while(|_| exchange.next(ANSWER_LIMIT));
    let reports = answers.filter_map(|((), called)| result_of(&called)?.ok());
    Ok(reports.collect())
}

/// The error for a manifest that cannot be rebuilt. `effect` describes what the attempt has changed.
fn refusal(url: &str, doubt: &Doubt, effect: &str) -> Error {
    const START: &str = "with this release and this URL, and repeat the command";
    let (fault, remedy) = match doubt {
        Doubt::NotLost => (
            "etcd has the current one".into(),
            "open the cluster as usual".into(),
        ),
        Doubt::NoCopy => (
            "no storage node with a copy of it answers".into(),
            format!("check the name at the end of the URL, or start the nodes {START}"),
        ),
        Doubt::SeveralClusters => (
            "etcd and the storage nodes have more than one cluster under this name".into(),
            "stop the nodes of the other cluster, and give this one a name of its own".into(),
        ),
        Doubt::Absent(nodes) => (
            format!(
                "the nodes at {} do not answer with their data, and may have newer commits or a newer manifest",
                nodes.join(", ")
            ),
            format!("start them {START}, or restore a backup"),
        ),
        Doubt::Outdated { epoch, node } => (
            format!(
                "its newest copy, of epoch {epoch}, is older than the data of node {}, and would hide commits",
                node.0
            ),
            "start any node that is missing and repeat the command, bring back etcd's data directory, or restore a backup".to_owned(),
        ),
    };
    let detail = format!("cannot rebuild the manifest of {url}: {fault}; {effect}; {remedy}");
    match doubt {
        Doubt::NoCopy | Doubt::Absent(_) => Error::Unreachable { detail },
        _ => Error::unavailable("path", detail, "a lost manifest and its newest copy", fault),
    }
}
