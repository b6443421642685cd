//! The storage server of a distributed cluster, and its certificates.

use std::path::PathBuf;
use std::time::Duration;

use aurora_runtime::{ClusterState, EncryptionKey, NodeOptions, RemoteOptions};
use pyo3::prelude::*;

use crate::convert::errors::raise;
use crate::interpreter::exit::detach;

/// How long a call waits for log lines, which bounds the time until a failed thread is noticed.
const EVENTS_LIMIT: Duration = Duration::from_secs(2);

/// A running storage node. Its threads never need the GIL.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct StorageNode(aurora_runtime::StorageNode);

#[pymethods]
impl StorageNode {
    #[new]
    #[pyo3(signature = (directory, *, zone, listen, advertise, url, tls, cache_bytes=None, encryption_key=None))]
    #[expect(
        clippy::too_many_arguments,
        reason = "each is a keyword argument of Python's"
    )]
    fn new(
        py: Python<'_>,
        directory: PathBuf,
        zone: &str,
        listen: &str,
        advertise: Option<&str>,
        url: &str,
        tls: PathBuf,
        cache_bytes: Option<u64>,
        encryption_key: Option<Vec<u8>>,
    ) -> PyResult<StorageNode> {
        let tls = &tls;
        let key = encryption_key
            .map(|key| EncryptionKey::new(&key))
            .transpose();
        let options = NodeOptions {
            zone,
            listen,
            advertise,
            url,
            tls,
            cache_bytes,
            encryption_key: key.map_err(|error| raise(py, error))?,
        };
        let started = detach(py, || {
            aurora_runtime::StorageNode::start(&directory, &options)
        });
        started.map(StorageNode).map_err(|error| raise(py, error))
    }

    /// The address at which others reach the node.
    #[getter]
    fn address(&self) -> &str {
        self.0.address()
    }

    /// Whether one of its threads has ended by a panic.
    #[getter]
    fn failed(&self) -> bool {
        self.0.has_failed()
    }

    /// Waits a moment for new lines for the log. Each says whether it is a warning.
    fn events(&self, py: Python<'_>) -> Vec<(bool, String)> {
        detach(py, || self.0.take_events(EVENTS_LIMIT))
    }

    /// Stops the node.
    fn close(&self, py: Python<'_>) {
        detach(py, || self.0.stop());
    }
}

/// A running stand-in for etcd. Its thread never needs the GIL.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct MetadataServer(aurora_runtime::MetadataServer);

#[pymethods]
impl MetadataServer {
    #[new]
    fn new(py: Python<'_>, directory: PathBuf, tls: PathBuf) -> PyResult<MetadataServer> {
        let started = detach(py, || aurora_runtime::serve_metadata(&directory, &tls));
        started
            .map(MetadataServer)
            .map_err(|error| raise(py, error))
    }

    /// Its port on 127.0.0.1.
    #[getter]
    fn port(&self) -> u16 {
        self.0.port()
    }

    /// Stops the server.
    fn close(&self, py: Python<'_>) {
        detach(py, || self.0.stop());
    }
}

/// Makes the certificates of a new distributed cluster.
#[pyfunction]
#[pyo3(signature = (directory, hosts, days=None))]
pub fn make_certificates(
    py: Python<'_>,
    directory: PathBuf,
    hosts: Vec<String>,
    days: Option<u16>,
) -> PyResult<()> {
    aurora_runtime::make_certificates(&directory, &hosts, days).map_err(|error| raise(py, error))
}

/// The expiry time and the hosts of each certificate in a PEM file.
#[pyfunction]
pub fn describe_certificates(pem: &[u8]) -> Vec<(u64, Vec<String>)> {
    let all = aurora_runtime::describe_certificates(pem).into_iter();
    all.map(|it| (it.expires_s, it.hosts)).collect()
}

/// Reads a cluster's certificates again. Returns the fault, if the previous ones stay in use.
#[pyfunction]
pub fn reload_certificates(py: Python<'_>, directory: PathBuf) -> Option<String> {
    detach(py, || aurora_runtime::reload_certificates(&directory).err())
}

/// When the certificate that this process has loaded from a directory expires.
#[pyfunction]
pub fn certificate_expiry(directory: PathBuf) -> Option<u64> {
    aurora_runtime::certificate_expiry(&directory)
}

/// Deletes a distributed cluster. Returns the addresses of the nodes that did not answer.
#[pyfunction]
#[pyo3(signature = (url, tls, key=None))]
pub fn drop_distributed(
    py: Python<'_>,
    url: String,
    tls: PathBuf,
    key: Option<Vec<u8>>,
) -> PyResult<Vec<String>> {
    let at = RemoteOptions::at(url, tls);
    let dropped = detach(py, || {
        let key = key.map(|key| EncryptionKey::new(&key)).transpose()?;
        aurora_runtime::check_remote_key(&at, &key.into())?;
        aurora_runtime::drop_cluster(&at)
    });
    dropped.map_err(|error| raise(py, error))
}

/// Rebuilds a lost manifest. Returns the epoch of the newest copy, the new epoch, the snapshots and the absent nodes.
#[pyfunction]
pub fn recover_manifest(
    py: Python<'_>,
    url: String,
    tls: PathBuf,
) -> PyResult<(u64, u64, Vec<String>, Vec<String>)> {
    let at = RemoteOptions::at(url, tls);
    let recovered = detach(py, || aurora_runtime::recover_manifest(&at));
    let it = recovered.map_err(|error| raise(py, error))?;
    Ok((it.copy_epoch, it.epoch, it.snapshots, it.absent))
}

#[derive(IntoPyObject)]
struct Server {
    address: String,
    zone: String,
    node: Option<u16>,
    state: &'static str,
    bytes: u64,
    detail: Option<String>,
}

#[derive(IntoPyObject)]
struct Instance {
    name: String,
    role: String,
    process: String,
    holds_lease: bool,
}

/// A [`ClusterState`] as a dictionary.
#[derive(IntoPyObject)]
pub struct Surveyed {
    writer: Option<String>,
    epoch: Option<u64>,
    servers: Vec<Server>,
    instances: Vec<Instance>,
    has_write_quorum: bool,
    etcd_fault: Option<String>,
}

/// Asks etcd and the storage servers of a distributed cluster.
#[pyfunction]
pub fn survey(py: Python<'_>, url: &str, tls: PathBuf) -> PyResult<Surveyed> {
    let found = detach(py, || aurora_runtime::survey(url, &tls));
    let ClusterState {
        writer,
        instances,
        has_write_quorum,
        epoch,
        servers,
        etcd_fault,
    } = found.map_err(|error| raise(py, error))?;
    let servers = servers.into_iter().map(|it| Server {
        address: it.address,
        zone: it.zone,
        node: it.node.map(|node| node.0),
        state: it.state,
        bytes: it.bytes,
        detail: it.detail,
    });
    let instances = instances.into_iter().map(|(it, holds_lease)| Instance {
        name: it.name,
        role: it.role,
        process: it.process,
        holds_lease,
    });
    Ok(Surveyed {
        writer,
        epoch,
        servers: servers.collect(),
        instances: instances.collect(),
        has_write_quorum,
        etcd_fault,
    })
}
