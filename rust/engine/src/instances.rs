//! The instances of one process: which one serves a reader, which ones can be promoted, and the failover.
//!
//! They share one volume, so a failover needs neither crash recovery nor a new epoch. The old writer is fenced by
//! changing its role under its commit lock.
//!
//! The driver's duties, for one failover at a time:
//!
//! 1. Choose the target. In a planned failover, let it catch up while the old writer still writes.
//! 2. Call [`WriterFailover::begin`]. Nobody can write from then on.
//! 3. Wait until [`WriterFailover::last_assigned_lsn`] is durable, and pass the outcome to [`WriterFailover::finish`].
//! 4. Keep the old writer as a replica or restart it, as the returned [`OldWriter`] says.

use std::ops::Deref;

use aurora_control::Candidate;
use aurora_control::load_balancing::{Reader, pick};
use aurora_page::{Lsn, skip_if_bug};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::engine::replica::{HandOver, Role};

/// What a driver knows of its instances, and the choices that follow from that. No method waits for storage.
pub trait InstanceSet {
    /// The volume that the instances share.
    type Volume: Volume;
    /// A pointer to an instance.
    type Instance: Deref<Target: Deref<Target = Engine<Self::Volume>>>;
    /// The error of a failed failover.
    type Error;

    /// The name of an instance.
    fn name(instance: &Self::Instance) -> &str;
    /// The promotion tier of an instance, and the rank of its class.
    fn rank(instance: &Self::Instance) -> (u8, u8);
    /// The number of views and transactions that are open at an instance.
    fn connections(instance: &Self::Instance) -> usize;
    /// Builds the error for a replica that cannot catch up to `expected`.
    fn lag_error(replica: &Self::Instance, expected: Lsn) -> Self::Error;
    /// All instances but the writer.
    fn replicas(&self) -> Vec<Self::Instance>;
    /// Creates a replica with an empty cache, to be promoted in place of the old writer.
    fn restart(&self, old: &Self::Instance) -> Result<Self::Instance, Self::Error>;
    /// Calls [`Engine::follow_link`] for all pending redo, and returns its result.
    fn follow(&self, replica: &Self::Instance) -> Result<bool, Self::Error>;

    /// The replicas that could become the writer.
    fn candidates(&self) -> Vec<Candidate> {
        let candidate = |replica: &Self::Instance| {
            let (tier, class) = Self::rank(replica);
            Candidate {
                name: Self::name(replica).to_owned(),
                tier,
                class,
                applied: replica.readable(),
            }
        };
        let replicas = self.replicas();
        let living = replicas.iter().filter(|replica| !replica.is_crashed());
        living.map(candidate).collect()
    }

    /// Picks the instance for a new reader, or `None` if all have crashed. `turn` counts the picks, and breaks ties.
    fn pick_reader(among: &[Self::Instance], turn: usize, now_us: i64) -> Option<&Self::Instance> {
        let reader = |instance: &Self::Instance| Reader {
            is_responsive: !instance.is_crashed(),
            connections: Self::connections(instance),
            lag_us: (!instance.link().has_gap()).then(|| instance.link_lag_us(now_us)),
        };
        let readers: Vec<_> = among.iter().map(reader).collect();
        pick(&readers, turn).map(|index| &among[index])
    }
}

/// The fate of the old writer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OldWriter {
    /// The old writer becomes a replica and keeps its cache.
    Follows,
    /// The old writer is fenced and discarded. The driver starts a new replica in its place, unless the failover was a
    /// restart of that same instance.
    Dropped,
}

/// A failover in progress: the old writer has stopped writing, and the new one is not promoted yet.
#[must_use = "nobody can write until it is finished"]
pub struct WriterFailover<S: InstanceSet> {
    old: S::Instance,
    target: Option<S::Instance>,
    handover: HandOver,
    is_forced: bool,
    last_assigned_lsn: Lsn,
}

impl<S: InstanceSet> WriterFailover<S> {
    /// Retires the old writer. Without a target, the writer is restarted.
    pub fn begin(old: S::Instance, target: Option<S::Instance>, is_forced: bool) -> Self {
        let writer = S::name(target.as_ref().unwrap_or(&old)).into();
        WriterFailover {
            handover: old.retire(Role::Fenced { writer }),
            last_assigned_lsn: old.volume().last_assigned_lsn(),
            old,
            target,
            is_forced,
        }
    }

    /// The old writer's last LSN. The next writer begins after it.
    pub fn last_assigned_lsn(&self) -> Lsn {
        self.last_assigned_lsn
    }

    /// Promotes the target, and calls `install` so that the driver routes writes to it.
    ///
    /// # Errors
    /// Fails if `durable` is an error, or if the target cannot be started or cannot catch up. The old writer then
    /// resumes writing, and keeps its in-flight commits.
    pub fn finish<T>(
        self,
        set: &S,
        durable: Result<(), S::Error>,
        install: impl FnOnce(S::Instance, OldWriter) -> T,
    ) -> Result<(T, OldWriter), S::Error> {
        let (old, handover) = (self.old, self.handover);
        // After a forced failover or a crash, only the old writer's last commit time is kept, because commit times must
        // rise.
        let is_trusted = !self.is_forced && handover.is_trusted();
        let follows = is_trusted && self.target.is_some();
        let caught_up = durable.and_then(|()| {
            let target = self.target.map_or_else(|| set.restart(&old), Ok)?;
            skip_if_bug!(
                PromotedBehind,
                catch_up(set, &target, self.last_assigned_lsn)?
            );
            Ok(target)
        });
        let target = match caught_up {
            Ok(target) => target,
            Err(error) => {
                old.resume(handover);
                return Err(error);
            }
        };
        if follows {
            old.begin_following();
        }
        let (name, last_time_us) = (S::name(&target).to_owned(), handover.last_time_us());
        target.promote(is_trusted.then_some(handover), last_time_us);
        for replica in set.replicas().iter().filter(|it| S::name(it) != name) {
            replica.set_writer(&name);
        }
        let fate = match follows {
            true => OldWriter::Follows,
            false => OldWriter::Dropped,
        };
        let installed = install(target, fate);
        // Demote last: a replica rejects writes, whereas a fenced engine makes them wait for the new writer.
        if follows {
            old.set_writer(&name);
        }
        Ok((installed, fate))
    }
}

fn catch_up<S: InstanceSet>(set: &S, target: &S::Instance, upto: Lsn) -> Result<(), S::Error> {
    while target.readable() < upto {
        if !set.follow(target)? && target.readable() < upto {
            return Err(S::lag_error(target, upto));
        }
    }
    Ok(())
}
