//! The instances and custom endpoints of a cluster, persisted in the manifest.
//!
//! ```text
//!   setting `roster`    {"instances": [{"name": "instance-1", "tier": 1, "class": "large"}, ...],   writer first
//!                        "endpoints": [["reports", "READER", ["instance-2"], []], ...]}
//! ```
//! Replicas requested by the `replicas=` option last until the close, and are not listed. If one of them is promoted,
//! it replaces the old writer in the list.
//!
//! Adding or removing a replica persists the list without blocking a failover. After a failover, a thread persists it
//! once the new writer is running. A failed write is retried at the next change or at the close.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use aurora_os::encryption::ClusterKey;
use aurora_os::error::{Error, Result};
use aurora_os::util::helpers::spawn_named;
use aurora_proto::Manifest;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::instance::InstanceSpec;
use crate::instance::set::{CLASS_DEFAULT, Instances, ReplicaSpec, TIER_DEFAULT};

/// The manifest setting that stores the instances and endpoints.
const REGISTRY_KEY: &str = "roster";
/// The delay before the list is persisted after a failover, so that it does not compete with the new writer's first
/// commits.
const AFTER_FAILOVER: Duration = Duration::from_secs(1);

/// A custom endpoint: its name, its kind, an optional list of instances to include, and the instances to exclude.
pub type EndpointRule = (String, String, Option<Vec<String>>, Vec<String>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct RegistryEntries {
    /// Never empty. The writer comes first.
    instances: Vec<InstanceSpec>,
    endpoints: Vec<EndpointRule>,
}

impl Default for RegistryEntries {
    fn default() -> RegistryEntries {
        let writer = InstanceSpec {
            name: "instance-1".into(),
            tier: TIER_DEFAULT,
            class: CLASS_DEFAULT.into(),
        };
        RegistryEntries {
            instances: vec![writer],
            endpoints: Vec::new(),
        }
    }
}

impl RegistryEntries {
    /// Parses the lists in a manifest.
    fn of(manifest: &Manifest, key: &ClusterKey) -> Result<RegistryEntries, String> {
        let Some(text) = manifest.config.get(REGISTRY_KEY) else {
            return Ok(RegistryEntries::default());
        };
        let lists: RegistryEntries =
            serde_json::from_str(&key.open_name(text)).map_err(|error| error.to_string())?;
        match lists.instances.is_empty() {
            true => Err("the list of instances has no writer".into()),
            false => Ok(lists),
        }
    }
}

/// The persistent instances and endpoints of an open cluster.
pub struct Registry {
    lists: Mutex<RegistryEntries>,
    /// Whether a thread is scheduled to persist the lists.
    is_due: AtomicBool,
    key: ClusterKey,
}

impl Registry {
    /// Reads the registry from a manifest. If it is unreadable, returns a default with only a writer, and the error.
    pub fn read(manifest: &Manifest, key: &ClusterKey) -> (Registry, Option<String>) {
        let (lists, unread) = match RegistryEntries::of(manifest, key) {
            Ok(lists) => (lists, None),
            Err(error) => (RegistryEntries::default(), Some(error)),
        };
        let registry = Registry {
            lists: Mutex::new(lists),
            is_due: AtomicBool::new(false),
            key: key.clone(),
        };
        (registry, unread)
    }

    /// The listed writer.
    pub fn writer(&self) -> InstanceSpec {
        self.lists.lock().instances[0].clone()
    }

    /// The listed replicas.
    pub fn replicas(&self) -> Vec<InstanceSpec> {
        self.lists.lock().instances[1..].to_vec()
    }

    /// Adds a replica to the list.
    pub(crate) fn add(&self, spec: &InstanceSpec) {
        let mut lists = self.lists.lock();
        // Remove any entry with the same name, which may remain from a replica that failed to start.
        lists.instances.retain(|known| known.name != spec.name);
        lists.instances.push(spec.clone());
    }

    pub(crate) fn remove(&self, name: &str) {
        let mut lists = self.lists.lock();
        lists.instances.retain(|known| known.name != name);
    }

    /// Records a new writer.
    pub fn set_writer(&self, spec: &InstanceSpec) {
        let mut lists = self.lists.lock();
        let instances = &mut lists.instances;
        match instances.iter().position(|known| known.name == spec.name) {
            Some(0) => {}
            Some(at) => {
                let writer = instances.remove(at);
                let before = std::mem::replace(&mut instances[0], writer);
                instances.push(before);
            }
            None => instances[0] = spec.clone(),
        }
    }

    /// Whether a manifest already stores the current instances and endpoints. An unparsable setting is compared as the
    /// default, so it is not overwritten until an instance or endpoint changes.
    pub fn is_in(&self, manifest: &Manifest) -> bool {
        RegistryEntries::of(manifest, &self.key).unwrap_or_default() == *self.lists.lock()
    }

    /// Returns a copy of `manifest` that stores the current instances and endpoints.
    pub fn put_into(&self, manifest: &Manifest) -> Manifest {
        let text = json!(*self.lists.lock()).to_string();
        manifest.with_config(REGISTRY_KEY, &self.key.seal_name(&text))
    }

    /// The custom endpoints.
    pub fn endpoints(&self) -> Vec<EndpointRule> {
        self.lists.lock().endpoints.clone()
    }

    /// Replaces the custom endpoints, without persisting them.
    pub fn set_endpoints(&self, endpoints: Vec<EndpointRule>) {
        self.lists.lock().endpoints = endpoints;
    }
}

impl Instances {
    /// Starts the replicas that belong to the cluster. One that cannot be started is missing until the next open.
    pub fn start_persistent_replicas(&self) {
        let _changing = self.changing.lock();
        for spec in self.registry.replicas() {
            let name = spec.name.clone();
            let started = self.start_replica(ReplicaSpec {
                name: Some(spec.name),
                tier: Some(spec.tier),
                class: Some(spec.class),
                region: None,
            });
            if let Err(error) = started {
                self.storage.note_event("restart failed", &name, error);
            }
        }
    }

    fn persists_registry(&self) -> bool {
        !self.storage.in_memory && self.storage.read_only.is_none()
    }

    /// Persists the list if it has changed. A failure is only recorded as an event, and does not undo the change.
    pub fn persist_registry(&self) {
        match self.write_registry() {
            Ok(()) | Err(Error::Closed) => {}
            Err(error) => {
                let writer = self.writer();
                self.storage
                    .note_event("instance list not saved", writer.name(), error);
            }
        }
    }

    fn write_registry(&self) -> Result<()> {
        if !self.persists_registry() || self.registry.is_in(&self.storage.meta.lock().manifest) {
            return Ok(());
        }
        self.volume.check_or_retry()?;
        self.storage
            .edit(|manifest| Ok(self.registry.put_into(manifest)))
            .map(drop)
    }

    /// Persists the list after `AFTER_FAILOVER`. The caller holds `changing`.
    pub fn persist_registry_soon(self: &Arc<Self>) {
        if !self.persists_registry() || self.registry.is_due.swap(true, Ordering::AcqRel) {
            return;
        }
        let instances = self.clone();
        let body = move || {
            let begun = Instant::now();
            let is_time = || instances.storage.is_closed() || begun.elapsed() >= AFTER_FAILOVER;
            // This wait has no interrupt, so it cannot fail.
            let _ = instances.wait_until(&is_time, &|| false);
            // Clear the flag first, so that a failover from here on schedules another write.
            instances.registry.is_due.store(false, Ordering::Release);
            instances.persist_registry();
        };
        match spawn_named("aurora-roster", body) {
            Ok(thread) => self.join_later(thread),
            Err(_) => self.registry.is_due.store(false, Ordering::Release),
        }
    }
}
