//! Locks as a follower sees them: the lock table is at the sequencer, in another process.
//!
//! A step sends its request and returns `Stop::WaitLock`, as if the lock were busy. The reply ends the wait, and the
//! retried step consumes it. Replies are ordered after earlier commits in the feed, so a follower that is granted a
//! lock has already applied the previous holder's changes.
//!
//! A follower in the sequencer's own process first tries to take the lock by a call, which saves three thread switches.
//!
//! A lock's *scope* is the number of the latest lock-releasing savepoint when the lock was taken. A rollback to
//! savepoint `n` releases the locks whose scope is at least `n`.

use std::sync::Arc;

use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use crate::error::{EngineError, Stop};
use crate::lock_wait::{LockName, LockWait, TxnId};
use crate::locks::grant_cache::{GrantCache, TxnGrants};
use crate::locks::packed::PackingLimits;
use crate::locks::spec::{Grant, LockId, RequestContext, Target};
use crate::locks::{Acquisition, LockSpec, LockWaitPolicy, RangeLock, ReaderAction};
use crate::sync::Mutex;

/// The most locks that one request acquires in advance.
const ADVANCE_LOCKS_MAX: usize = 16 << 10;

/// Carries requests to the sequencer, in order. It must not block. It may drop requests while there is no sequencer.
pub trait LockChannel: Send + Sync {
    /// Sends one request.
    fn send(&self, request: LockRequest);

    /// Calls [`crate::Guest::take_directly`] if the sequencer is in this process. If this returns false, the caller
    /// sends an ordinary request.
    fn take_directly(&self, _: &DirectRequest) -> bool {
        false
    }
}

/// A lock request made by a function call, to a sequencer in the same process.
pub struct DirectRequest {
    pub(crate) txn: TxnId,
    pub(crate) context: RequestContext,
    pub(crate) specs: SmallVec<[LockSpec; 3]>,
    /// The keys of the range lock among `specs`.
    pub(crate) ranges: Option<RangeLock>,
}

/// A request from a follower's transaction to the lock table.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LockRequest {
    pub(crate) txn: TxnId,
    pub(crate) action: LockAction,
}

impl LockRequest {
    /// The transaction that asks.
    pub fn txn(&self) -> TxnId {
        self.txn
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum LockAction {
    Take(Take),
    /// Cancels the wait, unless the lock was already granted. Holds the milliseconds waited, for the timeout error.
    CancelWait(u64),
    /// Upgrades a row lock that was taken for update to the matching write mode. No other transaction can hold a
    /// conflicting lock, so there is no reply.
    MarkWritten(RequestContext, LockSpec),
    JoinGroup(TxnId),
    Unlock(Vec<Grant>),
    /// Releases the locks that were taken since this savepoint.
    ReleaseSince(u64),
    Release,
    /// It comes from the follower's base id, which is no transaction's.
    Readers(ReaderAction),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Take {
    /// A sequence number that matches the reply to this request.
    pub number: u64,
    pub context: RequestContext,
    /// The lock of the row's table. It is taken first, and the reply is [`Outcome::AskAgain`] if that would need a
    /// wait.
    pub table: Option<LockSpec>,
    pub spec: LockSpec,
    pub waiting: LockWaitPolicy,
    pub name: LockName,
    /// Locks that the statement needs next. They are taken in order for as long as they are free.
    pub ahead: Vec<LockSpec>,
    /// The keys, if `spec` is a range lock.
    pub ranges: Option<RangeLock>,
}

/// The sequencer's reply to a request for a lock.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LockReply {
    pub(crate) txn: TxnId,
    pub(crate) number: u64,
    pub(crate) outcome: Outcome,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Outcome {
    /// Granted, together with this many of the locks in [`Take::ahead`].
    Granted(usize),
    Skipped,
    /// The follower must ask again: the table's lock needs a wait, or the commit gate has opened.
    AskAgain,
    Failed(Box<EngineError>),
    /// No answer to a transaction, but the list of closed tables. [`LockReply::number`] is its version.
    Closed(Vec<LockId>),
}

/// The locks that a follower's transactions hold, which it reclaims from a new sequencer after a handover.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct HeldLocks(pub(crate) Vec<(TxnId, TxnGrants)>);

impl HeldLocks {
    /// Whether no transaction holds a lock.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[derive(Default)]
struct TxnLocks {
    granted: GrantCache,
    /// Locks that the statement will need soon. The next row lock request carries them as [`Take::ahead`].
    expected: Vec<LockSpec>,
    /// Whether a lock was granted and the snapshot has not been refreshed since.
    has_new_grant: bool,
    requests: u64,
    /// An upper bound on the scopes of the locks that the sequencer may hold for the transaction.
    scope_max: u64,
    /// Whether a message that releases locks may still be in flight. A [`DirectRequest`] could overtake it, and the
    /// message would then release the new lock. So no direct request is made until the next reply.
    is_releasing: bool,
    /// The earliest scope of any [`LockAction::ReleaseSince`] that may still be in flight. That release is sent again
    /// after a reconnect.
    unconfirmed_release: Option<u64>,
    open: Option<OpenRequest>,
}

impl TxnLocks {
    #[inline]
    fn has(&self, spec: LockSpec) -> bool {
        self.granted.modes(spec.lock_id).includes(spec.mode)
    }
}

struct OpenRequest {
    take: Take,
    /// Set once the wait has timed out: the milliseconds waited.
    timed_out_after_ms: Option<u64>,
    outcome: Option<Outcome>,
}

/// The locks of a follower's transactions. Requests are sent under its mutex, which keeps them in order.
pub struct ForwardedLocks {
    pub(crate) follower: u32,
    pub(super) limits: PackingLimits,
    channel: Arc<dyn LockChannel>,
    txns: Mutex<FxHashMap<TxnId, TxnLocks>>,
}

impl ForwardedLocks {
    /// Creates the lock client of a follower. Its id `follower` must be below 2^24, and unique among the volume's
    /// followers that write.
    pub fn new(follower: u32, channel: Arc<dyn LockChannel>) -> ForwardedLocks {
        ForwardedLocks {
            follower,
            limits: PackingLimits::default(),
            channel,
            txns: Mutex::default(),
        }
    }

    fn send(&self, txn: TxnId, action: LockAction) {
        self.channel.send(LockRequest { txn, action });
    }

    /// Builds and sends a message under the mutex, so that the end of a read cannot overtake its report.
    pub(super) fn tell_of_readers(&self, action: impl FnOnce() -> ReaderAction) {
        let _in_order = self.txns.lock();
        self.send(TxnId::base_of(self.follower), LockAction::Readers(action()));
    }

    pub(crate) fn take(
        &self,
        requester: (TxnId, RequestContext),
        wanted: (LockSpec, LockWaitPolicy),
        name: &dyn Fn() -> LockName,
    ) -> Result<Acquisition, Stop> {
        loop {
            if let Some(taken) = self.request(requester, None, wanted, name)? {
                return Ok(taken);
            }
        }
    }

    /// Takes a row's lock together with its table's. Returns `None` if the table's lock needs a request of its own.
    pub(crate) fn take_with_table(
        &self,
        (txn, context): (TxnId, RequestContext),
        table: LockSpec,
        wanted: (LockSpec, LockWaitPolicy),
        name: &dyn Fn() -> LockName,
    ) -> Result<Option<Acquisition>, Stop> {
        let needs_own_request = self.txns.lock().get(&txn).is_some_and(|locks| {
            let is_open = locks
                .open
                .as_ref()
                .is_some_and(|open| open.take.spec == table);
            is_open || locks.has(wanted.0) && !locks.has(table)
        });
        if needs_own_request {
            return Ok(None);
        }
        self.request((txn, context), Some(table), wanted, name)
    }

    /// Sends a request, or consumes its reply. Returns `None` if the table was busy.
    fn request(
        &self,
        (txn, context): (TxnId, RequestContext),
        table: Option<LockSpec>,
        (spec, waiting): (LockSpec, LockWaitPolicy),
        name: &dyn Fn() -> LockName,
    ) -> Result<Option<Acquisition>, Stop> {
        let mut txns = self.txns.lock();
        let locks = txns.entry(txn).or_default();
        let is_same = |open: &OpenRequest| (open.take.spec, open.take.waiting) == (spec, waiting);
        if let Some(open) = locks.open.as_mut().filter(|open| is_same(open)) {
            let outcome = open
                .outcome
                .take()
                .ok_or(Stop::WaitLock(LockWait { txn }))?;
            locks.open = None;
            return match outcome {
                Outcome::Granted(_) => Ok(Some(Acquisition::Acquired)),
                Outcome::Skipped => Ok(Some(Acquisition::Skipped)),
                Outcome::AskAgain | Outcome::Closed(_) => Ok(None),
                Outcome::Failed(error) => Err(Stop::Failed(error)),
            };
        }
        let held = locks.granted.modes(spec.lock_id);
        if held.includes(spec.mode) {
            return Ok(Some(Acquisition::AlreadyHeld));
        }
        locks.requests += 1;
        locks.scope_max = context.scope;
        // Attach the expected row locks only to a row request, because rows must not be locked before their table.
        let mut ahead = match spec.target {
            Target::Key(..) | Target::Ranges => std::mem::take(&mut locks.expected),
            _ => Vec::new(),
        };
        ahead.retain(|other| *other != spec);
        if locks.open.is_none() && !locks.is_releasing {
            let specs = table
                .into_iter()
                .chain([spec])
                .chain(ahead.iter().copied())
                .collect();
            let direct = DirectRequest {
                txn,
                context,
                specs,
                ranges: locks.granted.offered_for(spec),
            };
            if self.channel.take_directly(&direct) {
                locks.granted.record(&direct.specs, context, self.limits);
                locks.has_new_grant = true;
                return Ok(Some(Acquisition::Acquired));
            }
            if held.reserves(spec.mode) && table.is_none() && ahead.is_empty() {
                self.send(txn, LockAction::MarkWritten(context, spec));
                locks.granted.record(&[spec], context, self.limits);
                return Ok(Some(Acquisition::AlreadyHeld));
            }
        }
        let name = name();
        let take = Take {
            number: locks.requests,
            context,
            table,
            spec,
            waiting,
            name,
            ahead,
            ranges: locks.granted.offered_for(spec),
        };
        self.send(txn, LockAction::Take(take.clone()));
        locks.open = Some(OpenRequest {
            take,
            timed_out_after_ms: None,
            outcome: None,
        });
        Err(Stop::WaitLock(LockWait { txn }))
    }

    /// Returns the length of the prefix of `specs` that the transaction holds. Its next request asks for the rest in
    /// advance.
    pub(crate) fn expect(&self, txn: TxnId, specs: &mut dyn Iterator<Item = LockSpec>) -> usize {
        let mut txns = self.txns.lock();
        let locks = txns.entry(txn).or_default();
        // Do not count the lock of the open request as held, even if it was granted: the retried step must still
        // consume that reply.
        let open = locks.open.as_ref().map(|open| open.take.spec.lock_id);
        let has = |spec: &LockSpec| Some(spec.lock_id) != open && locks.has(*spec);
        let (mut specs, mut held) = (specs.peekable(), 0);
        while specs.next_if(has).is_some() {
            held += 1;
        }
        locks.expected = specs
            .filter(|spec| !has(spec))
            .take(ADVANCE_LOCKS_MAX)
            .collect();
        held
    }

    /// Supplies the keys for the next request, which is for this range lock. It then also asks for the locks `ahead`.
    pub(super) fn offer(
        &self,
        txn: TxnId,
        lock: &RangeLock,
        ahead: &mut dyn Iterator<Item = LockSpec>,
    ) {
        let mut txns = self.txns.lock();
        let locks = txns.entry(txn).or_default();
        locks.granted.offered = Some(lock.clone());
        if let Some(first) = ahead.next() {
            locks.expected =
                (std::iter::once(first).chain(ahead).take(ADVANCE_LOCKS_MAX)).collect();
        }
    }

    /// Records a reply from the sequencer. Returns true if a transaction is waiting for it and must be woken.
    pub(crate) fn receive(&self, reply: LockReply) -> bool {
        let mut txns = self.txns.lock();
        let Some(TxnLocks {
            granted,
            open,
            has_new_grant,
            is_releasing,
            unconfirmed_release,
            ..
        }) = txns.get_mut(&reply.txn)
        else {
            return false;
        };
        let is_awaited =
            |open: &&mut OpenRequest| open.take.number == reply.number && open.outcome.is_none();
        let Some(open) = open.as_mut().filter(is_awaited) else {
            return false;
        };
        (*is_releasing, *unconfirmed_release) = (false, None);
        let take = &open.take;
        let mut record = |specs: &[LockSpec]| granted.record(specs, take.context, self.limits);
        if let Outcome::Granted(_) | Outcome::Skipped = reply.outcome {
            record(take.table.as_slice());
        }
        if let Outcome::Granted(ahead) = reply.outcome {
            *has_new_grant = true;
            record(&[take.spec]);
            record(&take.ahead[..ahead.min(take.ahead.len())]);
        }
        open.outcome = Some(reply.outcome);
        true
    }

    /// Returns and clears the flag that a lock was granted since the transaction last refreshed its snapshot.
    pub(crate) fn take_new_grant(&self, txn: TxnId) -> bool {
        let mut txns = self.txns.lock();
        txns.get_mut(&txn)
            .is_some_and(|locks| std::mem::take(&mut locks.has_new_grant))
    }

    pub(crate) fn is_waiting(&self, txn: TxnId) -> bool {
        let txns = self.txns.lock();
        let open = txns.get(&txn).and_then(|locks| locks.open.as_ref());
        open.is_some_and(|open| open.outcome.is_none())
    }

    /// Asks the sequencer to time out a wait. The wait lasts until the reply, because the sequencer may have granted
    /// the lock already.
    pub fn time_out(&self, wait: &LockWait, waited_ms: u64) {
        let mut txns = self.txns.lock();
        let open = txns
            .get_mut(&wait.txn)
            .and_then(|locks| locks.open.as_mut());
        if let Some(open) =
            open.filter(|open| open.outcome.is_none() && open.timed_out_after_ms.is_none())
        {
            open.timed_out_after_ms = Some(waited_ms);
            self.send(wait.txn, LockAction::CancelWait(waited_ms));
        }
    }

    /// Cancels a request whose step will not be retried.
    pub fn forget(&self, wait: &LockWait) {
        let mut txns = self.txns.lock();
        let Some(locks) = txns.get_mut(&wait.txn) else {
            return;
        };
        if locks.open.take().is_some() {
            self.send(wait.txn, LockAction::CancelWait(0));
        }
    }

    /// Tells the sequencer that the transaction has joined a lock group (the transactions of one session). If the
    /// transaction has made no request yet, its first request carries the group instead.
    pub(super) fn join_group(&self, txn: TxnId, group: TxnId) {
        if let Some(locks) = self.txns.lock().get_mut(&txn) {
            locks.granted.held.context.group = Some(group);
            self.send(txn, LockAction::JoinGroup(group));
        }
    }

    pub(super) fn grant_count(&self, txn: TxnId) -> usize {
        let txns = self.txns.lock();
        txns.get(&txn)
            .map_or(0, |locks| locks.granted.held.grants.0.len())
    }

    pub(super) fn unlock_keys(&self, txn: TxnId, from: usize, only: Option<LockId>) {
        let mut txns = self.txns.lock();
        let Some(locks) = txns.get_mut(&txn) else {
            return;
        };
        let released = locks.granted.held.grants.remove_keys(from, only);
        if !released.is_empty() {
            locks.granted.unlist(&released);
            (locks.is_releasing, locks.open) = (true, None);
            self.send(txn, LockAction::Unlock(released));
        }
    }

    /// Releases the locks that were taken since the savepoint `scope`. Sends nothing if there was no request since.
    pub(super) fn release_since(&self, txn: TxnId, scope: u64) {
        let mut txns = self.txns.lock();
        let Some(locks) = txns.get_mut(&txn) else {
            return;
        };
        locks.expected.clear();
        if locks.scope_max >= scope {
            (locks.scope_max, locks.open) = (scope.saturating_sub(1), None);
            locks.granted.release_since(scope);
            locks.is_releasing = true;
            locks.unconfirmed_release = Some(scope.min(locks.unconfirmed_release.unwrap_or(scope)));
            self.send(txn, LockAction::ReleaseSince(scope));
        }
    }

    pub(crate) fn release(&self, txn: TxnId) {
        let mut txns = self.txns.lock();
        if txns.remove(&txn).is_some_and(|locks| locks.requests > 0) {
            self.send(txn, LockAction::Release);
        }
    }

    /// Forgets a committed transaction, whose locks the sequencer has already released.
    pub(crate) fn committed(&self, txn: TxnId) {
        self.txns.lock().remove(&txn);
    }

    /// The locks to claim from the next sequencer.
    pub fn held(&self) -> HeldLocks {
        let txns = self.txns.lock();
        let all = txns
            .iter()
            .map(|(txn, locks)| (*txn, locks.granted.held.clone()));
        HeldLocks(all.filter(|(_, held)| !held.grants.0.is_empty()).collect())
    }

    /// After a reconnect, repeats the messages that may have been lost: releases for the transactions in `claimed` that
    /// have ended since, and all unanswered requests.
    pub fn resend(&self, claimed: &HeldLocks) {
        let txns = self.txns.lock();
        for (txn, _) in claimed.0.iter().filter(|(txn, _)| !txns.contains_key(txn)) {
            self.send(*txn, LockAction::Release);
        }
        for (txn, locks) in txns.iter() {
            if let Some(scope) = locks.unconfirmed_release {
                self.send(*txn, LockAction::ReleaseSince(scope));
            }
            if let Some(open) = locks.open.as_ref().filter(|open| open.outcome.is_none()) {
                self.send(*txn, LockAction::Take(open.take.clone()));
                if let Some(waited_ms) = open.timed_out_after_ms {
                    self.send(*txn, LockAction::CancelWait(waited_ms));
                }
            }
        }
    }

    /// Ends every wait with an error. Returns the transactions to wake.
    pub(crate) fn fail_waits(&self, error: &EngineError) -> Vec<TxnId> {
        let mut failed = Vec::new();
        for (txn, locks) in self.txns.lock().iter_mut() {
            if let Some(open) = locks.open.as_mut().filter(|open| open.outcome.is_none()) {
                open.outcome = Some(Outcome::Failed(Box::new(error.clone())));
                self.send(*txn, LockAction::CancelWait(0));
                failed.push(*txn);
            }
        }
        failed
    }

    /// Forgets all granted locks, because the sequencer no longer holds them for this follower.
    pub(crate) fn lose_all(&self) {
        let mut txns = self.txns.lock();
        txns.values_mut()
            .for_each(|locks| locks.granted = GrantCache::default());
    }
}
