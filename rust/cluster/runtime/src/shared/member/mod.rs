//! A member: a process's own engine, which applies the change stream (the *feed*) from the cluster's owner and forwards
//! writes to the owner. In the owner's process, it uses the owner's engine instead. Its long-lived connection to the
//! owner is the *link*.
//!
//! | module | job |
//! |---|---|
//! | `locator` | finds the owner of a distributed cluster |
//! | `join` | finds or becomes the owner, and opens a link |
//! | `link` | the member's thread: applies the feed, and replaces an owner that is gone |
//! | `hand_over` | gives up ownership when another process should have it |
//! | `owning` | runs the member on the sequencer while its process is the owner |
//! | `wait` | waits for the feed, for durability and for locks |
//! | `commit` | forwards commits, and wakes their callers |
//! | `call` | calls to the owner, page fetches among them |
//! | `auto_values` | draws auto-increment values from the owner, and looks up the next one |
//! | `owner_scan` | queries that go to the storage nodes in the owner's process |
//! | `ordered` | chooses where the leaves of an ordered scan come from |
//! | `storage` | reads and queries that go straight to the nodes of a distributed cluster |
//! | `courier` | sends its loads and commits to those nodes |
//! | `shares` | queries that several replicas share |

mod auto_values;
pub(crate) mod call;
pub(crate) mod commit;
pub(crate) mod courier;
mod hand_over;
mod join;
mod link;
mod locator;
mod ordered;
mod owner_scan;
mod owning;
mod shares;
mod storage;
mod wait;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use aurora_engine::member::{FollowedVolume, MemberState, Uplink};
use aurora_engine::{Attempt, Engine, EngineError, Stop};
use aurora_instance::instance::lock_wait::{LOCK_TIMEOUT_DEFAULT, LockWaiters};
use aurora_instance::instance::set::{CLASS_DEFAULT, TIER_DEFAULT};
use aurora_instance::instance::volume::InstanceVolume;
use aurora_instance::instance::{Instance, InstanceSpec, engine_config};
use aurora_net::Backoff;
use aurora_os::encryption::Encryption;
use aurora_os::error::{Error, Result};
use aurora_os::io::temp_file::TempLocation;
use aurora_os::sync::Condvar;
use aurora_os::util::helpers::spawn_named;
use aurora_os::util::interrupt::check_interrupt;
use aurora_page::Lsn;
use aurora_volume::options::{MemberRole, OpenOptions, RemoteOptions, SharedOptions};
use aurora_volume::volume::completions::CompletionQueue;
use parking_lot::{Mutex, RwLock};

use crate::cluster::Cluster;
use crate::shared::member::call::{Channel, Hints};
use crate::shared::member::hand_over::HandOvers;
use crate::shared::member::join::{Joined, OwnerFinder};
use crate::shared::member::storage::DirectReads;
use crate::shared::message::Succession;
use crate::shared::owner::Owner;
use crate::shared::owner::call::Service;
use crate::shared::owner::own_member::Sequencer;
use crate::shared::settings::{Settings, for_reopening};
use crate::startup::key_check::check_key;

/// A handle on a cluster that another process may own. Dropping the handle closes it.
pub struct Member {
    core: Arc<Core>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

/// The state shared by a member's threads. Its own locks come last in the lock order of [`MemberState`].
struct Core {
    /// The configuration for finding an owner. It is immutable, so a forked child can read it without a lock.
    owner_finder: OwnerFinder,
    state: MemberState<Core>,
    /// The member's follower, which also stands for the member in names and roles.
    instance: Arc<Instance>,
    volume: Arc<FollowedVolume>,
    /// Set from a takeover until the owner has closed its cluster or been replaced.
    sequencer: RwLock<Option<Arc<Sequencer>>>,
    /// This member's position in the failover order, from [`crate::shared::message::Notice::Rank`].
    rank: AtomicU32,
    /// The cluster-wide options, as the last owner has told them.
    settings: Mutex<Settings>,
    /// What the last owner has left for its successor, until the member has joined that one.
    succession: Mutex<Succession>,
    /// Notified when the link or the durable LSN changes.
    changed: Condvar,
    /// Its activity is a change of the link, and so possibly of this member's role.
    role_changes: Arc<Backoff>,
    /// The member's own connections to the storage nodes. Set only in a distributed cluster.
    direct: Option<DirectReads>,
    /// A durable LSN that every transaction sees, in whichever process it begins now [18].
    published: AtomicU64,
    /// The start time of the last successful check that the owner has not been fenced by a newer epoch.
    confirmed: Mutex<Option<Instant>>,
    completions: Arc<CompletionQueue>,
    lock_waiters: Arc<LockWaiters>,
    channels: Mutex<Vec<Channel>>,
    hints: Arc<Hints>,
    /// The ids of the query fragments that this replica is running for other members.
    shares: Mutex<Vec<u64>>,
    /// Set while this process is the owner.
    owner: Mutex<Option<Arc<Owner>>>,
    hand_overs: HandOvers,
    closed: AtomicBool,
}

impl Member {
    /// Joins the cluster that `options` name. If it has no owner, this process opens or creates it, unless it only
    /// reads. `service` runs the calls of members while this process is the owner.
    ///
    /// # Errors
    /// As [`Cluster::open`]; [`Error::AlreadyOpen`] if no owner admits the member within `timeout`.
    pub fn open(
        options: OpenOptions,
        service: Service,
        timeout: Duration,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Member> {
        options.check()?;
        check_key(&options)?;
        let owner_finder = OwnerFinder::new(options, service)?;
        let settings = Settings::of(&owner_finder.options);
        let (joined, owner) = owner_finder.join_first(0, Some(settings), timeout, interrupt)?;
        Member::start(owner_finder, joined, owner, 0)
    }

    /// Joins the same cluster in the child of a fork, as an anonymous process. It locks none of this member's mutexes,
    /// which another thread may have held at the fork.
    ///
    /// # Errors
    /// As [`Member::open`].
    pub fn reopen_in_fork(&self, timeout: Duration) -> Result<Member> {
        let parent = &self.core.owner_finder;
        let role = match parent.member().role {
            MemberRole::Writer | MemberRole::Worker => MemberRole::Worker,
            MemberRole::Replica | MemberRole::Reader => MemberRole::Reader,
        };
        let mut options = for_reopening(&parent.options);
        options.shared = Some(SharedOptions {
            role,
            name: None,
            tier: None,
            ..parent.member()
        });
        if let Some(remote) = &mut options.remote {
            // Listen on an ephemeral port, because the parent process may need the configured one.
            let host = |listen: &String| Some(format!("{}:0", listen.rsplit_once(':')?.0));
            remote.listen = remote.listen.as_ref().and_then(host);
        }
        let owner_finder = OwnerFinder::new(options, parent.service)?;
        let branch = self.core.instance.branch() + 1;
        let (joined, owner) = owner_finder.join_first(branch, None, timeout, &|| false)?;
        Member::start(owner_finder, joined, owner, branch)
    }

    fn start(
        mut owner_finder: OwnerFinder,
        joined: Joined,
        owner: Option<Owner>,
        branch: u64,
    ) -> Result<Member> {
        let (welcome, dir) = (&joined.welcome, owner_finder.dir.clone());
        let io = |source| Error::io(&dir, source);
        let encryption = &mut owner_finder.options.encryption;
        let key = encryption.unlock(welcome.details.wrapped_key.as_deref(), dir.display())?;
        encryption.remember(&key);
        owner_finder.note_joined(&welcome.name);
        let start = &welcome.admission.start;
        let (uplink, at) = (Arc::<Uplink>::default(), start.at);
        let volume = Arc::new(FollowedVolume::new(
            welcome.origin,
            welcome.geometry,
            at,
            start.durable,
        ));
        let options = &owner_finder.options;
        let config = engine_config(options, options.replica_cache_bytes());
        let followed = Arc::new(InstanceVolume::Followed(volume.clone()));
        let locks = uplink.locks(welcome.member_id);
        let sequencer = owner.as_ref().map(|owner| owner.cluster().engine());
        let engine = match &sequencer {
            Some(sequencer) => sequencer.idle_follower(followed, config, locks)?,
            None => Engine::follower(followed, config, locks, branch)?,
        };
        let completions = Arc::new(CompletionQueue::new().map_err(io)?);
        let lock_waiters = Arc::new(LockWaiters::new(completions.clone()));
        let hints = Arc::<Hints>::default();
        engine.set_lock_waker(lock_waiters.clone());
        engine.set_prefetch(hints.clone());
        sequencer.iter().for_each(|it| engine.run_on(it));
        let spec = InstanceSpec {
            name: welcome.name.clone(),
            tier: owner_finder.member().tier.unwrap_or(TIER_DEFAULT),
            class: CLASS_DEFAULT.to_owned(),
        };
        let identity = (owner_finder.session, owner_finder.member().role);
        let core = Arc::new(Core {
            state: MemberState::new(identity, welcome, volume.clone(), uplink),
            instance: Arc::new(Instance::new(0, spec, engine)),
            volume,
            sequencer: RwLock::default(),
            rank: AtomicU32::new(0),
            settings: Mutex::new(welcome.details.settings.clone()),
            succession: Mutex::default(),
            changed: Condvar::new(),
            role_changes: Arc::default(),
            direct: owner_finder.locator.as_ref().map(|_| DirectReads::new()),
            published: AtomicU64::new(0),
            confirmed: Mutex::default(),
            completions,
            lock_waiters,
            channels: Mutex::default(),
            hints,
            shares: Mutex::default(),
            owner: Mutex::new(owner.map(Arc::new)),
            hand_overs: HandOvers::default(),
            closed: AtomicBool::new(false),
            owner_finder,
        });
        core.owner.lock().iter().for_each(|it| core.run_on(it));
        core.link_up(&joined, None)?;
        let follower = core.clone();
        let thread = spawn_named("aurora-member", move || follower.run(joined)).map_err(io)?;
        let member = Member {
            core,
            thread: Mutex::new(Some(thread)),
        };
        member
            .core
            .instance
            .set_spill_store(Arc::new(member.temp_location()));
        if member.is_distributed() && member.core.owner_finder.member().direct_commits {
            member.core.start_commit_courier()?;
        }
        // A replica must see every commit that was acknowledged before it started.
        member.sync(&|| false)?;
        Ok(member)
    }

    /// Leaves the cluster. If this process is the owner, it hands over.
    ///
    /// # Errors
    /// As [`Cluster::close_unless`].
    pub fn close_unless(&self, interrupt: &dyn Fn() -> bool) -> Result<()> {
        let core = &self.core;
        let Some(thread) = self.thread.lock().take() else {
            return Ok(());
        };
        core.finish_commits();
        core.closed.store(true, Ordering::Release);
        core.link_down();
        thread.thread().unpark();
        // Ignore a panic of the thread, which has already been printed to standard error.
        let _ = thread.join();
        core.lock_waiters.close();
        let owner = core.owner.lock().take();
        let closed = core.close_sequencer(|| match owner {
            Some(owner) => owner.close_unless(interrupt),
            None => core.hand_overs.finish(interrupt),
        });
        // This releases the locks of the commits in flight, so it must follow the end of the owner's threads [16].
        core.fail_waits(&|| Error::Closed);
        core.state.set_counters(core, None);
        core.direct.iter().for_each(|it| it.client.disconnect());
        core.owner_finder.locator.iter().for_each(|it| it.stop());
        closed
    }

    /// Returns the instance that has the member's name, role and connections. Steps run on [`Member::engine`].
    #[inline]
    pub fn instance(&self) -> &Arc<Instance> {
        &self.core.instance
    }

    /// Returns the owner's cluster, if the owner is this process.
    pub fn own_cluster(&self) -> Option<Cluster> {
        self.core.own_cluster()
    }

    /// Returns where this member's spill files go, like [`Cluster::temp_location`].
    pub fn temp_location(&self) -> TempLocation {
        self.core.owner_finder.temp_location()
    }

    /// See [`Cluster::encryption`].
    pub fn encryption(&self) -> Encryption {
        self.core.owner_finder.options.encryption.unlocked()
    }

    /// Returns the cluster's directory, or its URL.
    pub fn dir(&self) -> PathBuf {
        self.core.owner_finder.dir.clone()
    }

    /// Returns the connection options of a distributed cluster, or `None` for an embedded one.
    pub fn remote_options(&self) -> Option<&RemoteOptions> {
        self.core.owner_finder.options.remote.as_ref()
    }

    /// Returns the newest LSN that the member knows to be durable.
    pub fn vdl(&self) -> Lsn {
        let vdl = self.core.vdl();
        self.publish(vdl);
        vdl
    }

    /// Returns the queue on which event loops receive the results of asynchronous waits.
    pub fn completions(&self) -> &CompletionQueue {
        &self.core.completions
    }

    /// Fails with [`Error::Closed`] after a close.
    #[inline]
    pub fn check_open(&self) -> Result<()> {
        self.core.check_open()
    }

    /// Fails if this member is closed, read-only or a replica.
    pub fn check_writable(&self) -> Result<()> {
        self.core.check_writable()
    }

    /// Performs the page fetch, reservation or wait for which a step on `engine` stopped, so that the caller can retry
    /// the step. This is the member's version of [`Cluster::settle`].
    ///
    /// # Errors
    /// The step's own error, or an error from the owner.
    pub fn settle(
        &self,
        engine: &Instance,
        stop: Stop,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        self.core.settle(engine, stop, interrupt)
    }

    /// Retries an engine operation until it completes, servicing each page fetch or wait that it stops for.
    ///
    /// # Errors
    /// As [`Member::settle`].
    pub fn run<T>(
        &self,
        interrupt: &dyn Fn() -> bool,
        step: impl FnMut(&Engine<InstanceVolume>) -> Attempt<T>,
    ) -> Result<T> {
        self.core.run_step(interrupt, step)
    }
}

impl Member {
    /// Lets a thread that follows this member's role rest until the role may change.
    pub fn role_changes(&self) -> Arc<Backoff> {
        self.core.role_changes.clone()
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        // A drop cannot return an error, and the next owner runs recovery.
        let _ = self.close_unless(&|| false);
    }
}

impl Core {
    fn check_writable(&self) -> Result<()> {
        self.check_open()?;
        if self.instance.is_writer() && self.state.member_id != 0 {
            return Ok(());
        }
        Err(match self.state.member_id {
            0 => Error::ReadOnly {
                reason: "it was opened with read_only=True".into(),
            },
            _ => {
                let writer = self.state.link.lock().owner_name.clone();
                EngineError::ReadOnlyInstance { writer }.into()
            }
        })
    }

    fn run_step<T>(
        &self,
        interrupt: &dyn Fn() -> bool,
        mut step: impl FnMut(&Engine<InstanceVolume>) -> Attempt<T>,
    ) -> Result<T> {
        self.check_open()?;
        loop {
            let engine = self.engine();
            let stepped = step(&engine);
            self.publish(engine.readable());
            match stepped {
                Ok(done) => return Ok(done),
                Err(stop) => self.settle(&engine, stop, interrupt)?,
            }
            check_interrupt(interrupt)?;
        }
    }

    fn settle(&self, engine: &Instance, stop: Stop, interrupt: &dyn Fn() -> bool) -> Result<()> {
        self.check_open()?;
        if let Stop::WaitLock(wait) = &stop {
            return self.wait_lock(wait, Some(LOCK_TIMEOUT_DEFAULT), interrupt);
        }
        match self.sequencer() {
            Some(own) if own.runs_on(engine) => {
                let settle = |cluster: &Cluster, interrupt: &dyn Fn() -> bool| {
                    cluster.settle(engine, stop, interrupt)
                };
                self.at_sequencer(&own, interrupt, settle).map(drop)
            }
            None if std::ptr::eq(engine, &*self.instance) => self.settle_following(stop, interrupt),
            // The member has changed its engine since, and the step is retried there.
            _ => Ok(()),
        }
    }

    fn settle_following(&self, stop: Stop, interrupt: &dyn Fn() -> bool) -> Result<()> {
        match stop {
            Stop::NeedPage { page, at } => self.fetch(page, at, interrupt),
            Stop::NeedAutoValues(call) => self.call_for_auto_values(&call, interrupt),
            Stop::WaitLsn(lsn) => self.wait_durable(lsn, interrupt),
            Stop::Yield => {
                // Only an owner ends a hold.
                if self.instance.is_held()
                    && let Some(error) = self.state.link.lock().unavailable()
                {
                    return Err(error.into());
                }
                aurora_instance::instance::steps::yield_step(&self.instance, interrupt)
            }
            // This process is taking over.
            Stop::Failed(error) if matches!(*error, EngineError::WriterMoved { .. }) => {
                self.wait_link(interrupt, |link| link.is_up.then_some(Ok(())))
            }
            Stop::Failed(error) => {
                self.wait_durable(error.depends_on_lsn(), interrupt)?;
                Err((*error).into())
            }
            stop => Err(Error::corrupt(format!(
                "a member's follower stopped for {stop:?}"
            ))),
        }
    }

    fn own_cluster(&self) -> Option<Cluster> {
        let owner = self.owner.lock();
        owner.as_ref().map(|owner| owner.cluster().clone())
    }

    #[inline]
    fn check_open(&self) -> Result<()> {
        match self.closed.load(Ordering::Acquire) {
            true => Err(Error::Closed),
            false => Ok(()),
        }
    }
}
