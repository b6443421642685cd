//! What a session runs on: a cluster in this process, or a member of one that another process may own.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use aurora_engine::{Attempt, LeafWalk, LockWait, OverflowReader, Stop};
use aurora_page::{Lsn, OverflowRef};
use aurora_runtime::{
    Cluster, CompletionQueue, Error, Instance, Member, OrderedScan, Owner, RemoteOptions,
    TempLocation, wall_us,
};
use aurora_scan::Job;

/// The engine of an instance.
pub type Engine = aurora_engine::Engine<aurora_runtime::InstanceVolume>;

type Interrupt<'a> = &'a dyn Fn() -> bool;

/// The part of a cluster that every process has. Its methods are those of [`Cluster`].
pub enum Backend {
    /// This process has the cluster for itself. The owner, if any, serves readers in other processes.
    Local(Cluster, Option<Owner>),
    /// This process shares the cluster, or reads one that another process has open.
    Member(Member),
}

/// Calls the method of the same name on either kind.
macro_rules! either {
    ($backend:expr, $it:ident => $call:expr) => {
        match $backend {
            Backend::Local($it, _) => $call,
            Backend::Member($it) => $call,
        }
    };
}

#[expect(missing_docs, reason = "`Cluster` documents them")]
impl Backend {
    /// The cluster, for what only an exclusive open can do.
    pub fn local(&self) -> Result<&Cluster, Error> {
        match self {
            Backend::Local(cluster, _) => Ok(cluster),
            Backend::Member(_) => Err(Error::Unavailable {
                option: "shared",
                fault: "in shared mode each instance is a process of its own; open one with role=, name= and tier=, and read there".into(),
                expected: "a cluster that this process has for itself".into(),
                got: "a shared cluster".into(),
            }),
        }
    }

    /// The member, if this is one.
    #[inline]
    pub fn member(&self) -> Option<&Member> {
        match self {
            Backend::Local(..) => None,
            Backend::Member(member) => Some(member),
        }
    }

    /// Whether the storage nodes are servers.
    pub fn is_distributed(&self) -> bool {
        match self {
            Backend::Local(cluster, _) => cluster.remote_options().is_some(),
            Backend::Member(member) => member.is_distributed(),
        }
    }

    /// Whether a transaction that begins now sees every acknowledged commit; see [`Member::is_current`].
    #[inline]
    pub fn is_current(&self) -> bool {
        self.member().is_none_or(Member::is_current)
    }

    /// See [`Member::publish`].
    #[inline]
    pub fn publish(&self, durable: Lsn) {
        if let Backend::Member(member) = self {
            member.publish(durable);
        }
    }

    /// [`Backend::publish`] for all that a read on `engine` can have seen so far.
    #[inline]
    pub fn publish_read(&self, engine: &Engine) {
        if let Backend::Member(member) = self {
            member.publish(engine.readable());
        }
    }

    pub fn close_unless(&self, interrupt: Interrupt<'_>) -> Result<(), Error> {
        match self {
            Backend::Local(_, Some(owner)) => owner.close_unless(interrupt),
            backend => either!(backend, it => it.close_unless(interrupt)),
        }
    }

    #[inline]
    pub fn engine(&self) -> Arc<Instance> {
        either!(self, it => it.engine())
    }

    /// The instance that has this handle's name, role and connections. A member has the same one for life, whichever
    /// engine it runs on.
    #[inline]
    pub fn instance(&self) -> Cow<'_, Arc<Instance>> {
        match self {
            Backend::Local(cluster, _) => Cow::Owned(cluster.engine()),
            Backend::Member(member) => Cow::Borrowed(member.instance()),
        }
    }

    /// The engine for a step that is `pinned` to an instance, or else follows the writer.
    #[inline]
    pub fn engine_for<'a>(&self, pinned: Option<&'a Arc<Instance>>) -> Cow<'a, Arc<Instance>> {
        match (self, pinned) {
            (Backend::Local(..), Some(instance)) => Cow::Borrowed(instance),
            _ => Cow::Owned(self.engine()),
        }
    }

    pub fn remote_options(&self) -> Option<&RemoteOptions> {
        either!(self, it => it.remote_options())
    }

    pub fn vdl(&self) -> Lsn {
        either!(self, it => it.vdl())
    }

    pub fn now_us(&self) -> i64 {
        wall_us()
    }

    pub fn check_open(&self) -> Result<(), Error> {
        either!(self, it => it.check_open())
    }

    #[inline]
    pub fn check_writable(&self) -> Result<(), Error> {
        either!(self, it => it.check_writable())?;
        self.member().map_or(Ok(()), Member::check_own_volume)
    }

    /// With `pinned`, the step stays at this instance. Otherwise it follows the writer.
    pub fn settle(
        &self,
        instance: &Instance,
        pinned: bool,
        stop: Stop,
        interrupt: Interrupt<'_>,
    ) -> Result<(), Error> {
        match self {
            Backend::Local(cluster, _) if pinned => cluster.settle_on(instance, stop, interrupt),
            Backend::Local(cluster, _) => cluster.settle(instance, stop, interrupt),
            Backend::Member(member) => member.settle(instance, stop, interrupt),
        }
    }

    pub fn run<T>(
        &self,
        interrupt: Interrupt<'_>,
        step: impl FnMut(&Engine) -> Attempt<T>,
    ) -> Result<T, Error> {
        either!(self, it => it.run(interrupt, step))
    }

    pub fn run_on<T>(
        &self,
        instance: &Instance,
        interrupt: Interrupt<'_>,
        step: impl FnMut(&Engine) -> Attempt<T>,
    ) -> Result<T, Error> {
        match self {
            Backend::Local(cluster, _) => cluster.run_on(instance, interrupt, step),
            Backend::Member(member) => member.run(interrupt, step),
        }
    }

    pub fn read_long(
        &self,
        reference: OverflowRef,
        at: Lsn,
        interrupt: Interrupt<'_>,
    ) -> Result<Vec<u8>, Error> {
        let mut reader = OverflowReader::new(reference, at);
        self.run(interrupt, |engine| engine.resume_overflow_read(&mut reader))
    }

    #[inline]
    pub fn is_durable_in_timeline(&self, lsn: Lsn) -> bool {
        either!(self, it => it.is_durable_in_timeline(lsn))
    }

    #[inline]
    pub fn can_acknowledge(&self, lsn: Lsn) -> bool {
        either!(self, it => it.can_acknowledge(lsn))
    }

    pub fn wait_durable(&self, lsn: Lsn, interrupt: Interrupt<'_>) -> Result<(), Error> {
        either!(self, it => it.wait_durable(lsn, interrupt))
    }

    pub fn wait_to_acknowledge(&self, lsn: Lsn, interrupt: Interrupt<'_>) -> Result<(), Error> {
        either!(self, it => it.wait_to_acknowledge(lsn, interrupt))
    }

    pub fn wait_until_visible(
        &self,
        instance: &Instance,
        lsn: Lsn,
        limit: Option<Duration>,
        interrupt: Interrupt<'_>,
    ) -> Result<(), Error> {
        match self {
            Backend::Local(cluster, _) => {
                cluster.wait_until_visible(instance, lsn, limit, interrupt)
            }
            Backend::Member(member) => member.wait_durable(lsn, interrupt),
        }
    }

    pub fn notify_durable(&self, lsn: Lsn, id: u64) {
        either!(self, it => it.notify_durable(lsn, id));
    }

    pub fn completions(&self) -> &CompletionQueue {
        either!(self, it => it.completions())
    }

    pub fn wait_lock(
        &self,
        wait: &LockWait,
        limit: Option<Duration>,
        interrupt: Interrupt<'_>,
    ) -> Result<(), Error> {
        either!(self, it => it.wait_lock(wait, limit, interrupt))
    }

    pub fn lock_waiters(&self) -> usize {
        either!(self, it => it.lock_waiters())
    }

    pub fn notify_lock(&self, wait: &LockWait, id: u64) {
        either!(self, it => it.notify_lock(wait, id));
    }

    pub fn cancel_lock_wait(&self, wait: &LockWait, waited: Duration) -> Result<(), Error> {
        match self {
            Backend::Local(cluster, _) => return cluster.cancel_lock_wait(wait, waited),
            Backend::Member(member) => member.cancel_lock_wait(wait, waited),
        }
        Ok(())
    }

    pub fn abandon_lock_wait(&self, wait: &LockWait) {
        either!(self, it => it.abandon_lock_wait(wait));
    }

    pub fn ordered_scan(
        &self,
        walk: LeafWalk,
        job: Option<Arc<Job>>,
        interrupt: Interrupt<'_>,
    ) -> Result<OrderedScan, Error> {
        either!(self, it => it.ordered_scan(walk, job, interrupt))
    }

    pub fn encryption(&self) -> aurora_runtime::Encryption {
        either!(self, it => it.encryption())
    }

    pub fn temp_location(&self) -> TempLocation {
        either!(self, it => it.temp_location())
    }
}
