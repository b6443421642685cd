//! Checks and names the members that join, and tells their failover order and status.

use std::sync::Arc;
use std::time::Duration;

use aurora_backup::redact;
use aurora_engine::member::{Newcomer, Outlet, Profile};
use aurora_instance::instance::set::{CLASS_DEFAULT, TIER_DEFAULT};
use aurora_os::encryption::wrapped_key;
use aurora_os::error::{Error, Result};
use aurora_os::util::clock::wall_us;
use aurora_os::util::text::plural;
use aurora_proto::Volume;
use aurora_volume::options::{MemberRole, REPLICAS_MAX};
use aurora_volume::remote::registry::own_process;

use crate::cluster::status::{CacheStatus, InstanceStatus};
use crate::shared::message::{ClusterDetails, Hello, Notice};
use crate::shared::owner::hub::{Attached, Peer};
use crate::shared::owner::{Server, Stage, wait_until};
use crate::shared::socket::Socket;

/// After a takeover, a new writer or replica waits this long, so that returning members first get back their names and
/// their places within the limits on writers and replicas.
const RETURN_WAIT: Duration = Duration::from_millis(500);

impl Server {
    /// Registers a member, and queues its `Welcome` message and the first messages of its change stream.
    pub(super) fn admit(
        self: &Arc<Self>,
        hello: &Hello,
        socket: &Arc<Socket>,
        outbox: &Arc<dyn Outlet>,
    ) -> Result<Arc<Peer>> {
        if self.presence.is_some() && hello.session != self.own_session {
            self.wait_for_own_member();
        }
        if let Some(took_over) = self.took_over
            && hello.returning.is_none()
            && hello.session != self.own_session
            && matches!(
                hello.details.member.role,
                MemberRole::Writer | MemberRole::Replica
            )
        {
            let wait = RETURN_WAIT.min(self.settings.lease() / 2);
            std::thread::sleep(wait.saturating_sub(took_over.elapsed()));
        }
        // Close any earlier connection of this member and wait for its thread, which may still be running a commit.
        for earlier in self
            .hub
            .peers()
            .iter()
            .filter(|peer| peer.session == hello.session)
        {
            earlier.outbox.close();
            drop(earlier.serving.lock());
            self.remove_member(earlier);
        }
        let storage = &self.cluster.parts().storage;
        let current_key = || storage.with_recent_manifest(|it| wrapped_key(it).map(String::from));
        let wrapped_key = storage.key.is_encrypted().then(current_key).flatten();
        let _admitting = self.admitting.lock();
        let new = self.accept(hello, socket, outbox)?;
        let (engine, parts) = (self.cluster.engine(), self.cluster.parts());
        if self.presence.is_none() && self.hub.peers().is_empty() {
            self.hub
                .subscribe_to(&engine, || Arc::unwrap_or_clone(parts.volume.history()));
        }
        if hello.session != self.own_session {
            self.resume_feed();
        }
        self.start_ticker();
        let details = ClusterDetails {
            settings: self.settings.clone(),
            wrapped_key,
            backup_url: parts.backups.active().map(|it| redact(&it.url)),
        };
        let peer = (self.hub).admit(&**self, (hello, new), (engine.name(), details));
        self.admitted.notify_all();
        self.send_ranks(None);
        Ok(peer)
    }

    /// Waits for the member in this process to join. It must be first, because the owner takes its name from that
    /// member, and hand-overs go through it.
    fn wait_for_own_member(&self) {
        let is_own = |peer: &Arc<Peer>| peer.is_own;
        wait_until(self.settings.lease() / 2, || {
            self.stage() != Stage::Serving || self.hub.peers().iter().any(is_own)
        });
    }

    /// Checks a member against the cluster's options, and chooses its id and name.
    fn accept(
        &self,
        hello: &Hello,
        socket: &Arc<Socket>,
        outbox: &Arc<dyn Outlet>,
    ) -> Result<Newcomer<Attached>> {
        let (member, dir) = (&hello.details.member, &self.cluster.parts().storage.dir);
        let remote = self.cluster.parts().storage.remote.as_ref();
        member.check()?;
        let is_reader = member.role == MemberRole::Reader;
        if !is_reader && self.presence.is_none() {
            let (path, pid) = (dir.clone(), Some(std::process::id()));
            return Err(match remote {
                Some(remote) => Error::WriterExists {
                    url: remote.url(),
                    holder: own_process(),
                },
                None => Error::AlreadyOpen { path, pid },
            });
        }
        if let Some(settings) = &hello.details.settings {
            settings.check(&self.cluster, is_reader)?;
        }
        let origin = self.cluster.parts().volume.origin();
        if (hello.returning.as_ref()).is_some_and(|it| it.origin != origin) {
            return Err(Error::NotACluster {
                path: dir.clone(),
                expected: "it to au.open() again after closing this handle".into(),
                got: "now a different cluster".into(),
            });
        }
        let member_id = self.hub.member_id_for(hello, member.role).map_err(|id| {
            Error::corrupt(format!(
                "two members have the number {id}; open the cluster again"
            ))
        })?;
        let pid = remote.map_or_else(|| socket.peer_pid(), |_| hello.details.pid);
        let profile = Profile {
            role: member.role,
            tier: member.tier.unwrap_or(TIER_DEFAULT),
            kind: member.kind,
            opener: member.opener,
            is_returning: hello.returning.is_some(),
        };
        // Only replicas lag. Other members catch up before they read.
        let lags = member.role == MemberRole::Replica && hello.session != self.own_session;
        let unapplied = lags.then(|| self.cluster.engine().open_link().0);
        Ok(Newcomer {
            member_id,
            name: self.name_for(hello, &self.hub.peers(), pid)?,
            profile,
            outbox: outbox.clone(),
            local: Attached::new(socket.clone(), unapplied),
        })
    }

    /// Chooses the member's name, and enforces the limits on writers and replicas. A returning member is never
    /// rejected, even if a new one has taken its name or the limit has been reached.
    fn name_for(&self, hello: &Hello, peers: &[Arc<Peer>], pid: u32) -> Result<String> {
        let (member, is_new) = (&hello.details.member, hello.returning.is_none());
        let kind = member.role.name();
        let (option, limit) = match member.role {
            MemberRole::Writer => ("writers", self.settings.writers()),
            MemberRole::Replica => ("replicas", REPLICAS_MAX),
            MemberRole::Worker | MemberRole::Reader => return Ok(format!("{kind}-{pid}")),
        };
        // A replica that has become the owner is now the writer, so it does not count towards the replica limit.
        let is_promoted = |peer: &Peer| peer.role == MemberRole::Replica && peer.is_own;
        let alike = peers.iter().filter(|peer| peer.role == member.role);
        let count = alike.filter(|peer| !is_promoted(peer)).count();
        if is_new && count >= limit {
            let expected = format!("at most {} in this cluster", plural(limit, kind));
            let got = match member.role {
                MemberRole::Writer => format!(
                    "{}; open without name= and writers= to write as an unnamed worker",
                    count + 1
                ),
                _ => (count + 1).to_string(),
            };
            return Err(Error::invalid(option, expected, got));
        }
        let is_free = |name: &String| peers.iter().all(|peer| peer.name != *name);
        match &member.name {
            Some(name) if is_free(name) => Ok(name.clone()),
            Some(name) if is_new => Err(Error::invalid(
                "name",
                "a name that no other instance uses",
                name,
            )),
            _ => Ok((1..)
                .map(|n| format!("{kind}-{n}"))
                .find(is_free)
                .unwrap_or_default()),
        }
    }

    /// Forgets a member, and releases its locks and read points.
    pub(super) fn remove_member(&self, peer: &Arc<Peer>) {
        let _admitting = self.admitting.lock();
        if self.hub.dismiss(peer) && self.presence.is_none() {
            self.cluster.engine().subscribe(None);
        }
        self.send_ranks(None);
    }

    /// Sends each member its failover rank, which sets how long it waits before it tries to take over.
    pub(super) fn send_ranks(&self, successor: Option<u64>) {
        self.hub.send_ranks(successor, Notice::Rank);
    }

    /// Returns the status of each member, the owner's own first.
    pub(super) fn members(&self) -> Vec<InstanceStatus> {
        let (sequencer, prefetcher) = (
            self.cluster.engine(),
            &self.cluster.parts().instances.prefetcher,
        );
        let own_cache = CacheStatus::of(&sequencer, prefetcher.fetched());
        let mut peers = self.hub.peers();
        peers.sort_by_key(|peer| (!peer.is_own, peer.role));
        let status = |peer: &Arc<Peer>| {
            let reported = peer.report.lock().as_ref().map(|it| (*it.status).clone());
            let has_reported = reported.is_some();
            let mut status = InstanceStatus {
                name: peer.name.clone(),
                role: peer.role.name(),
                is_worker: peer.role == MemberRole::Worker,
                tier: peer.profile.tier,
                class: CLASS_DEFAULT.to_owned(),
                ..reported.unwrap_or_default()
            };
            if peer.is_own {
                // It runs on the sequencer, and reports seldom while the feed is paused.
                (status.role, status.readable) = ("writer", sequencer.readable());
                status.cache = own_cache;
                status.connections = self.own_follower.get().map_or(0, |it| it.connections());
            }
            if let Some(unapplied) = peer.unapplied.as_ref().filter(|_| has_reported) {
                let (readable, durable) = (status.readable, self.hub.durable());
                status.lag_ms = unapplied.lag_us(readable, durable, wall_us()) as f64 / 1000.0;
                status.lag_lsns = durable.0.saturating_sub(readable.0);
            }
            status
        };
        peers.iter().map(status).collect()
    }
}
