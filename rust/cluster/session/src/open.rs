//! Opens a cluster for this process alone, as one of several, or as a reader beside its owner.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use aurora_runtime::{Cluster, Encryption, Error, Member, OpenOptions, Owner, ServedCall, Target};

use crate::admin::{CloneTo, CloneToUrl};
use crate::backend::Backend;
use crate::database::Database;
use crate::error::Result;
use crate::fork::watch_forks;
use crate::step::Waiter;
use crate::{admin, changes, ddl, load};

/// How long a member looks for an owner, unless the caller says otherwise. It covers the owner's recovery, apart from a wait for
/// absent nodes.
const JOIN_TIMEOUT: Duration = Duration::from_secs(30);
/// The cache of an attachment, which reads only the change log.
const ATTACHED_CACHE_BYTES: u64 = 16 << 20;
/// The pause between two attempts to get the directory.
const RETRY: Duration = Duration::from_millis(10);
/// The same for the writer's lease in etcd.
const RETRY_REMOTE: Duration = Duration::from_millis(200);

impl Database {
    /// Opens a cluster. It waits up to `timeout` for processes that keep it out to close the cluster.
    pub fn open(
        waiter: impl Waiter,
        options: OpenOptions,
        timeout: Option<Duration>,
    ) -> Result<Database> {
        watch_forks();
        let join_timeout = match options.remote {
            Some(_) => JOIN_TIMEOUT.saturating_add(options.recovery_wait),
            None => JOIN_TIMEOUT,
        };
        let join = |interrupt: &dyn Fn() -> bool| {
            let member = Member::open(
                options.clone(),
                serve,
                timeout.unwrap_or(join_timeout),
                interrupt,
            );
            member.map(|member| Database::on(Backend::Member(member)))
        };
        waiter.block(|interrupt| {
            let begun = Instant::now();
            loop {
                let joins = match options.read_only {
                    // The nodes of a distributed cluster can be read only under a writer's epoch.
                    true => options.remote.is_some(),
                    false => options.shared.is_some(),
                };
                let opened = match joins {
                    true => join(interrupt),
                    false => match Cluster::open_unless(
                        OpenOptions {
                            shared: None,
                            ..options.clone()
                        },
                        interrupt,
                    ) {
                        Err(taken) if is_taken(&taken) && options.read_only => {
                            // Only the owner's user can attach.
                            join(interrupt)
                                .map_err(|error| if is_denied(&error) { taken } else { error })
                        }
                        opened => opened.map(Database::serving),
                    },
                };
                match opened {
                    Err(error)
                        if is_taken(&error)
                            && timeout.is_some_and(|timeout| begun.elapsed() < timeout) => {}
                    opened => return opened,
                }
                if interrupt() {
                    return Err(Error::Interrupted);
                }
                std::thread::sleep(options.remote.as_ref().map_or(RETRY, |_| RETRY_REMOTE));
            }
        })
    }

    /// Attaches as a reader to a cluster that another handle has open. It never takes the directory's lock.
    pub fn attach(path: &Path, interrupt: &dyn Fn() -> bool) -> Result<Database> {
        watch_forks();
        let options = OpenOptions {
            read_only: true,
            create: false,
            cache_bytes: ATTACHED_CACHE_BYTES,
            encryption: Encryption::unchecked(),
            ..OpenOptions::at(path)
        };
        let member = Member::open(options, serve, JOIN_TIMEOUT, interrupt)?;
        Ok(Database::on(Backend::Member(member)))
    }

    /// Wraps a cluster that was opened in this process, and lets readers in other processes attach to it.
    pub fn serving(cluster: Cluster) -> Database {
        let owner = Owner::exclusive(&cluster, serve);
        Database::on(Backend::Local(cluster, owner))
    }

    /// Creates a clone, which this process has for itself. See `Cluster::clone_to`.
    pub fn clone_to(
        &self,
        waiter: impl Waiter,
        mut options: OpenOptions,
        at: Option<Target>,
    ) -> Result<Database> {
        let key = options.encryption.key().cloned();
        if key.is_none() {
            options.encryption = self.cluster()?.encryption();
        }
        let member = match self.cluster()? {
            Backend::Local(cluster, _) => return clone_here(waiter, cluster, options, at),
            Backend::Member(member) => member,
        };
        if let Some(cluster) = member.own_cluster().filter(|_| member.is_distributed()) {
            return clone_here(waiter, &cluster, options, at);
        }
        if member.is_distributed() || options.remote.is_some() {
            return self.clone_to_url(waiter, options, at);
        }
        let clone_at_owner = |path, region, key| {
            let call = CloneTo {
                path,
                private: options.private,
                target: at,
                region,
                key,
            };
            self.call(waiter, call)
        };
        if let Some(path) = &options.path {
            let path = std::path::absolute(path).map_err(|source| Error::io(path, source))?;
            clone_at_owner(path, options.region.clone(), key)?;
            return open_existing(waiter, options);
        }
        // Only a cluster that is open here can be cloned into this process's memory.
        let scratch = Scratch::beside(&member.dir())?;
        clone_at_owner(scratch.0.clone(), None, None)?;
        let in_scratch = OpenOptions {
            encryption: member.encryption(),
            ..OpenOptions::at(&scratch.0)
        };
        let on_disk = waiter.block(|_| Cluster::open(in_scratch))?;
        clone_here(waiter, &on_disk, options, None)
    }

    /// Has the owner make a distributed clone, and opens it.
    fn clone_to_url(
        &self,
        waiter: impl Waiter,
        options: OpenOptions,
        target: Option<Target>,
    ) -> Result<Database> {
        let Some(remote) = &options.remote else {
            return Err(Error::Unavailable {
                option: "path",
                fault: "only the writer of a distributed cluster can clone it into a directory or into memory; clone it to an aurora:// URL, or restore a backup".into(),
                expected: "an aurora:// URL".into(),
                got: "a directory, or memory".into(),
            }.into());
        };
        let tls = std::path::absolute(&remote.tls).map_err(|it| Error::io(&remote.tls, it))?;
        let (url, region) = (remote.url.clone(), options.region.clone());
        self.call(
            waiter,
            CloneToUrl {
                url,
                tls,
                target,
                region,
                key: options.encryption.key().cloned(),
            },
        )?;
        open_existing(waiter, options)
    }
}

fn open_existing(waiter: impl Waiter, mut options: OpenOptions) -> Result<Database> {
    options.create = false;
    Database::open(waiter, options, None)
}

fn clone_here(
    waiter: impl Waiter,
    source: &Cluster,
    options: OpenOptions,
    at: Option<Target>,
) -> Result<Database> {
    let clone = waiter.block(|interrupt| source.clone_unless(options, at.as_ref(), interrupt))?;
    Ok(Database::serving(clone))
}

fn is_taken(error: &Error) -> bool {
    matches!(
        error,
        Error::AlreadyOpen { .. } | Error::AlreadyShared { .. } | Error::WriterExists { .. }
    )
}

fn is_denied(error: &Error) -> bool {
    matches!(error, Error::Io { source, .. } if source.kind() == std::io::ErrorKind::PermissionDenied)
}

/// Runs a member's call, which starts with its name.
fn serve(served: &ServedCall<'_>, request: &[u8]) -> Result<Vec<u8>, Error> {
    let name = served.peek::<String>(request)?;
    let service = admin::service(&name).or_else(|| ddl::calls::service(&name));
    let unknown = || Error::corrupt(format!("a member made the unknown call {name:?}"));
    service
        .or_else(|| load::service(&name))
        .or_else(|| crate::audit::service(&name))
        .or_else(|| crate::transaction::number::service(&name))
        .or_else(|| changes::settings::service(&name))
        .ok_or_else(unknown)?(served, request)
}

/// A directory that is removed with this value.
struct Scratch(PathBuf);

impl Scratch {
    /// Next to a cluster if that is allowed, so that a clone can link its files. Otherwise among the temporary files.
    fn beside(cluster: &Path) -> Result<Scratch, Error> {
        static MADE: AtomicU64 = AtomicU64::new(0);
        let (pid, number) = (std::process::id(), MADE.fetch_add(1, Ordering::Relaxed));
        let name = format!(
            ".aurora-scratch-{pid}-{number}-{}",
            aurora_runtime::wall_us()
        );
        let create = |path: PathBuf| match std::fs::create_dir(&path) {
            Ok(()) => Ok(Scratch(path)),
            Err(source) => Err(Error::io(&path, source)),
        };
        let real = cluster
            .canonicalize()
            .map_err(|source| Error::io(cluster, source))?;
        create(real.with_file_name(&name)).or_else(|_| create(std::env::temp_dir().join(name)))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}
