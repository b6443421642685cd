//! Finds the cluster's owner or becomes it, and opens a *link*: the member's long-lived connection to the owner.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_backup::BackupAccess;
use aurora_engine::member::{FirstCandidacy, RejoinState};
use aurora_engine::{Engine, EngineError};
use aurora_os::error::{AtPath, Error, Result};
use aurora_os::io::dir_lock::{already_open, is_free, kill_owner};
use aurora_os::io::members_file::{has_members, lease_of_members};
use aurora_os::io::temp_file::TempLocation;
use aurora_os::util::interrupt::check_interrupt;
use aurora_os::util::random::random_u64;
use aurora_volume::options::{MemberRole, OpenOptions, SharedOptions};

use crate::backup::home_of;
use crate::shared::member::locator::Locator;
use crate::shared::message::{Hello, MemberDetails, Opening, Succession, Welcome};
use crate::shared::owner::call::Service;
use crate::shared::owner::{CreateSequencer, NewSequencer, Owner};
use crate::shared::settings::Settings;
use crate::shared::socket::{Inbox, POLL, Socket, frame_of};

/// The pause between two attempts to find an owner.
pub(super) const RETRY: Duration = Duration::from_millis(2);
/// The retry pause in a distributed cluster, where an attempt may cost a TLS handshake or a request to etcd.
const RETRY_REMOTE: Duration = Duration::from_millis(20);

/// The configuration with which a member finds an owner or becomes one.
pub(super) struct OwnerFinder {
    pub options: OpenOptions,
    /// The cluster's directory, or its URL.
    pub dir: PathBuf,
    /// Finds the owner through etcd. Set only in a distributed cluster.
    pub locator: Option<Arc<Locator>>,
    pub service: Service,
    pub session: u64,
}

/// A link that an owner has accepted.
pub(super) struct Joined {
    pub socket: Arc<Socket>,
    pub inbox: Inbox,
    pub welcome: Welcome,
    /// A description of the owner's process, for error messages.
    pub process: String,
}

/// Why an attempt to join failed.
pub(super) enum NotJoined {
    /// No process is listening, or the connection was lost.
    NoOwner,
    /// The owner, which has this PID, did not answer within the lease period.
    Unresponsive(u32),
    Refused(Error),
}

impl OwnerFinder {
    pub fn new(mut options: OpenOptions, service: Service) -> Result<OwnerFinder> {
        let path = options.path.take();
        let path = path.ok_or_else(|| {
            let fault = "a cluster in memory cannot be shared; pass a directory";
            Error::unavailable("shared", fault, "a cluster in a directory", "one in memory")
        })?;
        // Make all paths absolute, because the process may change its working directory later.
        let absolute = |path: &Path| std::path::absolute(path).at_path(path);
        let dir = match &mut options.remote {
            Some(remote) => absolute(&remote.tls)
                .map(|tls| remote.tls = tls)
                .map(|()| path)?,
            None => absolute(&path)?,
        };
        options.path = Some(dir.clone());
        if let Some(backup) = options
            .backup
            .as_mut()
            .filter(|backup| !backup.url.is_empty())
        {
            backup.make_absolute()?;
        }
        let shared = options.shared.get_or_insert_default();
        let session = random_u64()?;
        shared.opener.get_or_insert(session);
        if options.read_only {
            shared.role = MemberRole::Reader;
        }
        let locator = options
            .remote
            .as_ref()
            .map(|at| Locator::start(at, options.lease()));
        Ok(OwnerFinder {
            locator: locator.transpose()?,
            options,
            dir,
            service,
            session,
        })
    }

    pub fn member(&self) -> SharedOptions {
        self.options.shared.clone().unwrap_or_default()
    }

    pub fn is_replica(&self) -> bool {
        (self.options.shared.as_ref()).is_some_and(|it| it.role == MemberRole::Replica)
    }

    pub fn can_own(&self) -> bool {
        self.member().role != MemberRole::Reader
    }

    pub fn temp_location(&self) -> TempLocation {
        let location = match self.can_own() && self.locator.is_none() {
            true => TempLocation::Cluster(self.dir.clone()),
            false => TempLocation::System,
        };
        location.encrypted_if(self.options.encryption.may_be_encrypted())
    }

    /// Describes how this process would upload the backup at `url` as the owner. `None` if it cannot become the owner.
    pub fn backup_access(&self, url: &str) -> Option<BackupAccess> {
        let home = match self.locator {
            _ if !self.can_own() => return None,
            Some(_) => None,
            None => Some(home_of(&self.dir.canonicalize().ok()?)),
        };
        Some(BackupAccess::new(url, home))
    }

    /// Whether no process owns the cluster.
    pub fn is_free(&self) -> bool {
        (self.locator.as_ref()).map_or_else(|| is_free(&self.dir), |it| it.is_free())
    }

    /// Returns the pause between two attempts to reach an owner.
    pub fn retry(&self) -> Duration {
        self.locator.as_ref().map_or(RETRY, |_| RETRY_REMOTE)
    }

    fn no_owner(&self) -> Error {
        (self.locator.as_ref()).map_or_else(|| already_open(&self.dir), |it| it.unreachable())
    }

    /// Updates the options after the first join: the member keeps its name under later owners, and never creates the
    /// cluster again. In a distributed cluster, also registers the member as a failover candidate.
    pub fn note_joined(&mut self, name: &str) {
        self.options.create = false;
        self.options.shared.get_or_insert_default().name = Some(name.to_owned());
        if let Some(locator) = self.locator.as_ref().filter(|_| self.can_own()) {
            locator.register_candidate(self.session, name, self.member().role.name());
        }
    }

    /// Opens the first link. Also returns the owner, if this process has become it. Its sequencer then begins on `branch`.
    pub fn join_first(
        &self,
        branch: u64,
        settings: Option<Settings>,
        timeout: Duration,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(Joined, Option<Owner>)> {
        let (begun, mut owner) = (Instant::now(), None);
        let own_lease = Settings::of(&self.options).lease();
        let mut candidacy = FirstCandidacy::default();
        loop {
            let lease = lease_of_members(&self.dir).unwrap_or(own_lease);
            let settings = settings.clone().filter(|_| owner.is_none());
            let unresponsive_pid = match self.join(settings, None, lease, interrupt) {
                Ok(joined) => return Ok((joined, owner)),
                Err(NotJoined::Refused(error)) => return Err(error),
                Err(NotJoined::Unresponsive(pid)) if self.options.takeover && self.can_own() => {
                    kill_owner(&self.dir, pid);
                    Some(pid)
                }
                Err(NotJoined::Unresponsive(pid)) => {
                    return Err(unresponsive_error(pid, lease).into());
                }
                Err(NotJoined::NoOwner) => {
                    let is_electing = match &self.locator {
                        Some(locator) if locator.is_free() => locator.has_members(),
                        // A writer holds the lease but is not answering yet, so a reader must keep waiting.
                        Some(_) => !self.can_own(),
                        None => has_members(&self.dir),
                    };
                    let is_free = self.can_own() && self.is_free();
                    let is_due = candidacy.is_turn(begun.elapsed(), is_free, is_electing);
                    if self.can_own() && owner.is_none() && is_due {
                        let create = &mut |new: NewSequencer<'_>| {
                            Ok(Engine::sequencer(new.volume, new.config, branch)?)
                        };
                        let options = self.options.clone();
                        owner = self.try_own(options, Succession::default(), create, interrupt)?;
                        if owner.is_some() {
                            continue;
                        }
                    }
                    if !self.can_own() && !is_electing {
                        return Err(self.no_owner());
                    }
                    None
                }
            };
            check_interrupt(interrupt)?;
            if begun.elapsed() > timeout {
                return Err(match unresponsive_pid {
                    Some(pid) => unresponsive_error(pid, lease).into(),
                    None => self.no_owner(),
                });
            }
            std::thread::sleep(self.retry());
        }
    }

    /// Becomes the owner, unless another process holds the directory or the lease.
    pub fn try_own(
        &self,
        mut options: OpenOptions,
        succession: Succession,
        create: CreateSequencer<'_>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Option<Owner>> {
        if let Some((remote, locator)) = options.remote.as_mut().zip(self.locator.as_ref()) {
            remote.replaces = locator.dead();
            locator.free_own_port();
        }
        match Owner::shared(
            options,
            self.service,
            self.session,
            (succession, create),
            interrupt,
        ) {
            Ok(owner) => {
                let remote = owner.cluster().parts().storage.remote.as_deref();
                self.locator
                    .iter()
                    .zip(remote)
                    .for_each(|(locator, remote)| locator.own(remote));
                Ok(Some(owner))
            }
            Err(Error::AlreadyOpen { .. } | Error::WriterExists { .. }) => Ok(None),
            Err(Error::Fenced { .. }) if self.locator.is_some() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Makes one attempt to connect to the owner and join the cluster.
    pub fn join(
        &self,
        settings: Option<Settings>,
        returning: Option<RejoinState>,
        lease: Duration,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Joined, NotJoined> {
        let failed = |error: io::Error| match error.kind() {
            ErrorKind::PermissionDenied | ErrorKind::Unsupported | ErrorKind::InvalidData => {
                NotJoined::Refused(Error::io(&self.dir, error))
            }
            _ => (self.locator.as_ref().and_then(|it| it.other_release()))
                .map_or(NotJoined::NoOwner, NotJoined::Refused),
        };
        let locator = self.locator.as_deref();
        let socket = locator.map_or_else(|| Socket::connect(&self.dir), Locator::connect);
        let socket = Arc::new(socket.map_err(failed)?);
        let hello = Opening::Join(Box::new(Hello {
            session: self.session,
            details: MemberDetails {
                pid: std::process::id(),
                member: self.member(),
                settings,
            },
            returning,
        }));
        // The timeout counts polls, not wall time, so that a pause of this process is not blamed on the owner.
        let (waits, is_interrupted) = (std::cell::Cell::new(0), std::cell::Cell::new(false));
        let should_abort = || {
            waits.set(waits.get() + 1);
            is_interrupted.set(interrupt());
            let is_replaced = locator.is_some_and(|it| it.has_lost_lease(!self.can_own()));
            is_interrupted.get() || is_replaced || POLL * waits.get() > lease
        };
        let mut inbox = Inbox::default();
        let sent = frame_of(&hello).and_then(|frame| socket.send_all(&frame, &should_abort));
        match sent.and_then(|()| inbox.receive(&socket, &should_abort)) {
            Ok(Ok(welcome)) => Ok(Joined {
                process: locator.map_or_else(
                    || format!("process {}", socket.peer_pid()),
                    Locator::note_answer,
                ),
                socket,
                inbox,
                welcome,
            }),
            Ok(Err(refusal)) => Err(NotJoined::Refused(refusal)),
            Err(_) if is_interrupted.get() => Err(NotJoined::Refused(Error::Interrupted)),
            Err(error) if error.kind() == ErrorKind::TimedOut => Err(match locator {
                // Wait for the unresponsive owner's lease to expire, unless the user asked for a takeover.
                Some(locator) => {
                    if self.options.takeover && self.can_own() {
                        locator.allow_takeover();
                    }
                    NotJoined::NoOwner
                }
                None => NotJoined::Unresponsive(socket.peer_pid()),
            }),
            Err(error) => Err(failed(error)),
        }
    }
}

pub(super) fn unresponsive_message(lease: Duration) -> String {
    format!(
        "has not answered for {lease:?}; continue it, kill it, or replace it with `aurora-engine serve --takeover`"
    )
}

fn unresponsive_error(pid: u32, lease: Duration) -> EngineError {
    EngineError::OwnerUnavailable {
        owner: format!("process {pid}"),
        fault: unresponsive_message(lease),
    }
}
