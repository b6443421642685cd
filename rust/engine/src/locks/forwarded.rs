//! Locks as a follower sees them: the lock table is at the sequencer, in another process.
//!
//! A step sends its request and returns `Stop::WaitLock`, as if the lock were busy. The reply ends the wait, and the
//! retried step consumes it. Replies are ordered after earlier commits in the feed, so a follower that is granted a
//! lock has already applied the previous holder's changes.
//!
//! While the sequencer is in the member's own process, the calls go to `own_table` instead.
//!
//! A lock's *scope* is the number of the latest lock-releasing savepoint when the lock was taken. A rollback to
//! savepoint `n` releases the locks whose scope is at least `n`.

use std::sync::Arc;

use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

use crate::error::{EngineError, Stop};
use crate::lock_wait::{LockName, LockWait, TxnId};
use crate::locks::grant_cache::{GrantCache, TxnGrants};
use crate::locks::own_table::{OwnLocks, OwnTable, StepAt};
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
}

/// The transaction that asks for a lock.
#[derive(Clone, Copy)]
pub(super) struct Requester {
    pub txn: TxnId,
    pub context: RequestContext,
    pub step_at: StepAt,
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
pub(super) struct TxnLocks {
    pub granted: GrantCache,
    /// Locks that the statement will need soon. The next row lock request carries them as [`Take::ahead`].
    expected: Vec<LockSpec>,
    /// Whether a lock was granted and the snapshot has not been refreshed since.
    pub has_new_grant: bool,
    requests: u64,
    /// An upper bound on the scopes of the locks that the sequencer may hold for the transaction.
    scope_max: u64,
    /// Whether a message that releases locks may still be in flight. Until the next reply, every request then
    /// waits for a reply of its own.
    is_releasing: bool,
    /// The earliest scope of any [`LockAction::ReleaseSince`] that may still be in flight. That release is sent again
    /// after a reconnect.
    unconfirmed_release: Option<u64>,
    pub open: Option<OpenRequest>,
}

impl TxnLocks {
    /// The state of a transaction that has got its locks without this client.
    pub fn holding(granted: GrantCache, has_new_grant: bool) -> TxnLocks {
        TxnLocks {
            scope_max: granted.held.context.scope,
            granted,
            has_new_grant,
            requests: 1,
            ..TxnLocks::default()
        }
    }

    /// See [`ForwardedLocks::try_acquire`].
    fn expect(&mut self, specs: &mut dyn Iterator<Item = LockSpec>) -> usize {
        // Do not count the lock of the open request as held, even if it was granted: the retried step must still
        // consume that reply.
        let open = self.open.as_ref().map(|open| open.take.spec.lock_id);
        let has = |spec: &LockSpec| Some(spec.lock_id) != open && self.has(*spec);
        let (mut specs, mut held) = (specs.peekable(), 0);
        while specs.next_if(has).is_some() {
            held += 1;
        }
        self.expected = specs
            .filter(|spec| !has(spec))
            .take(ADVANCE_LOCKS_MAX)
            .collect();
        held
    }

    #[inline]
    fn has(&self, spec: LockSpec) -> bool {
        self.granted.modes(spec.lock_id).includes(spec.mode)
    }
}

pub(super) struct OpenRequest {
    pub take: Take,
    /// Set once the wait has timed out: the milliseconds waited.
    timed_out_after_ms: Option<u64>,
    pub outcome: Option<Outcome>,
}

/// Where the locks of a member's transactions are. `txns` is empty while there is an `own` table.
#[derive(Default)]
pub(super) struct State {
    pub txns: FxHashMap<TxnId, TxnLocks>,
    pub own: Option<OwnTable>,
    /// The locks of the commits that were running in the `own` table when the member closed.
    pub closing: FxHashMap<TxnId, OwnLocks>,
}

impl State {
    /// Whether the step runs on the engine that the member uses now.
    #[inline]
    fn serves(&self, step_at: StepAt) -> bool {
        let own = self.own.as_ref();
        let current = own.map_or(StepAt::Follower, |own| StepAt::engine_with(&own.locks));
        step_at == current || step_at == StepAt::Anywhere
    }

    #[inline]
    fn check_serves(&self, step_at: StepAt) -> Result<(), Stop> {
        if self.serves(step_at) {
            return Ok(());
        }
        let (what, writer) = ("has changed its role", None);
        Err(EngineError::WriterMoved { what, writer }.into())
    }
}

/// The locks of a follower's transactions. Requests are sent under its mutex, which keeps them in order.
pub struct ForwardedLocks {
    pub(crate) follower: u32,
    pub(super) limits: PackingLimits,
    channel: Arc<dyn LockChannel>,
    pub(super) state: Mutex<State>,
}

impl ForwardedLocks {
    /// Creates the lock client of a follower. Its id `follower` must be below 2^24, and unique among the volume's
    /// followers that write.
    pub fn new(follower: u32, channel: Arc<dyn LockChannel>) -> ForwardedLocks {
        ForwardedLocks {
            follower,
            limits: PackingLimits::default(),
            channel,
            state: Mutex::default(),
        }
    }

    fn send(&self, txn: TxnId, action: LockAction) {
        self.channel.send(LockRequest { txn, action });
    }

    /// Builds and sends a message under the mutex, so that the end of a read cannot overtake its report.
    pub(super) fn tell_of_readers(&self, action: impl FnOnce() -> ReaderAction) {
        match &self.state.lock().own {
            Some(own) => own.serve_readers(action()),
            None => self.send(TxnId::base_of(self.follower), LockAction::Readers(action())),
        }
    }

    pub(super) fn take(
        &self,
        requester: Requester,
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
    pub(super) fn take_with_table(
        &self,
        requester: Requester,
        table: LockSpec,
        wanted: (LockSpec, LockWaitPolicy),
        name: &dyn Fn() -> LockName,
    ) -> Result<Option<Acquisition>, Stop> {
        if matches!(requester.step_at, StepAt::Sequencer(_)) {
            return Ok(None);
        }
        let needs_own_request = (self.state.lock().txns.get(&requester.txn)).is_some_and(|locks| {
            let is_open = locks
                .open
                .as_ref()
                .is_some_and(|open| open.take.spec == table);
            is_open || locks.has(wanted.0) && !locks.has(table)
        });
        if needs_own_request {
            return Ok(None);
        }
        self.request(requester, Some(table), wanted, name)
    }

    /// Sends a request, or consumes its reply. Returns `None` if the table was busy.
    fn request(
        &self,
        Requester {
            txn,
            context,
            step_at,
        }: Requester,
        table: Option<LockSpec>,
        (spec, waiting): (LockSpec, LockWaitPolicy),
        name: &dyn Fn() -> LockName,
    ) -> Result<Option<Acquisition>, Stop> {
        let mut state = self.state.lock();
        state.check_serves(step_at)?;
        match &mut state.own {
            Some(_) if table.is_some() => return Ok(None),
            Some(own) => return own.take((txn, context), (spec, waiting), name).map(Some),
            None => {}
        }
        let locks = state.txns.entry(txn).or_default();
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
        if locks.open.is_none()
            && !locks.is_releasing
            && held.reserves(spec.mode)
            && table.is_none()
            && ahead.is_empty()
        {
            self.send(txn, LockAction::MarkWritten(context, spec));
            locks.granted.record(&[spec], context, self.limits);
            return Ok(Some(Acquisition::AlreadyHeld));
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

    /// Returns the length of the prefix of `specs` that the transaction holds, and whether it has a new lock. Its next
    /// request asks for the rest in advance.
    pub(super) fn try_acquire(
        &self,
        Requester {
            txn,
            context,
            step_at,
        }: Requester,
        specs: &mut dyn Iterator<Item = LockSpec>,
    ) -> (usize, bool) {
        let mut state = self.state.lock();
        if !state.serves(step_at) {
            return (0, false);
        }
        if let Some(own) = &mut state.own {
            return own.try_acquire((txn, context), specs);
        }
        let locks = state.txns.entry(txn).or_default();
        (
            locks.expect(specs),
            std::mem::take(&mut locks.has_new_grant),
        )
    }

    /// Has the transaction's next request also ask for these locks.
    pub(super) fn expect(&self, txn: TxnId, specs: &mut dyn Iterator<Item = LockSpec>) {
        let mut state = self.state.lock();
        if state.own.is_none() {
            state.txns.entry(txn).or_default().expect(specs);
        }
    }

    /// Supplies the keys for the next request, which is for this range lock. It then also asks for the locks `ahead`.
    pub(super) fn offer(
        &self,
        txn: TxnId,
        lock: &RangeLock,
        ahead: &mut dyn Iterator<Item = LockSpec>,
    ) {
        let mut state = self.state.lock();
        if let Some(own) = &mut state.own {
            return own.entry(txn).set.offer(lock, ahead);
        }
        let locks = state.txns.entry(txn).or_default();
        locks.granted.offered = Some(lock.clone());
        if let Some(first) = ahead.next() {
            locks.expected =
                (std::iter::once(first).chain(ahead).take(ADVANCE_LOCKS_MAX)).collect();
        }
    }

    /// Records a reply from the sequencer. Returns true if a transaction is waiting for it and must be woken.
    pub(crate) fn receive(&self, reply: LockReply) -> bool {
        let txns = &mut self.state.lock().txns;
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
    pub(super) fn take_new_grant(&self, Requester { txn, step_at, .. }: Requester) -> bool {
        let state = &mut *self.state.lock();
        state.serves(step_at)
            && match &mut state.own {
                Some(own) => own.set_of(txn).is_some_and(|set| set.take_new_grant()),
                None => (state.txns.get_mut(&txn))
                    .is_some_and(|locks| std::mem::take(&mut locks.has_new_grant)),
            }
    }

    pub(crate) fn is_waiting(&self, txn: TxnId) -> bool {
        let State { txns, own, .. } = &*self.state.lock();
        if let Some(own) = own {
            return own.is_waiting(txn);
        }
        let open = txns.get(&txn).and_then(|locks| locks.open.as_ref());
        open.is_some_and(|open| open.outcome.is_none())
    }

    /// Asks the sequencer to time out a wait. The wait lasts until the reply, because the sequencer may have granted
    /// the lock already.
    pub fn time_out(&self, wait: &LockWait, waited_ms: u64) {
        let State { txns, own, .. } = &mut *self.state.lock();
        if let Some(own) = own {
            return own.cancel_wait(wait.txn, Some(waited_ms));
        }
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
        let State { txns, own, .. } = &mut *self.state.lock();
        if let Some(own) = own {
            return own.cancel_wait(wait.txn, None);
        }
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
        let State { txns, own, .. } = &mut *self.state.lock();
        if let Some(set) = own.as_mut().and_then(|own| own.set_of(txn)) {
            set.join_group(group);
        } else if let Some(locks) = txns.get_mut(&txn) {
            locks.granted.held.context.group = Some(group);
            self.send(txn, LockAction::JoinGroup(group));
        }
    }

    pub(super) fn grant_count(&self, txn: TxnId) -> usize {
        let State { txns, own, .. } = &mut *self.state.lock();
        if let Some(set) = own.as_mut().and_then(|own| own.set_of(txn)) {
            return set.grant_count();
        }
        txns.get(&txn)
            .map_or(0, |locks| locks.granted.held.grants.0.len())
    }

    pub(super) fn unlock_keys(&self, txn: TxnId, from: usize, only: Option<LockId>) {
        let State { txns, own, .. } = &mut *self.state.lock();
        if let Some(set) = own.as_mut().and_then(|own| own.set_of(txn)) {
            return set.unlock_keys(from, only);
        }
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
        let State { txns, own, .. } = &mut *self.state.lock();
        if let Some(set) = own.as_mut().and_then(|own| own.set_of(txn)) {
            return set.release_since(scope);
        }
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

    /// Lets the transaction keep its locks if the member closes. Fails if it has lost them already.
    pub(super) fn begin_commit(
        &self,
        Requester { txn, step_at, .. }: Requester,
    ) -> Result<(), Stop> {
        let mut state = self.state.lock();
        state.check_serves(step_at)?;
        if let Some(own) = state.own.as_mut().and_then(|own| own.txns.get_mut(&txn)) {
            own.is_committing = true;
        }
        Ok(())
    }

    pub(crate) fn release(&self, txn: TxnId) {
        let mut state = self.state.lock();
        if (state.txns.remove(&txn)).is_some_and(|locks| locks.requests > 0) {
            self.send(txn, LockAction::Release);
        }
        let own = state.own.as_mut().and_then(|own| own.txns.remove(&txn));
        let own = own.or_else(|| state.closing.remove(&txn));
        // A large transaction takes long to release its locks.
        drop(state);
        drop(own);
    }

    /// Forgets a committed transaction, whose locks a sequencer in another process has already released.
    pub(crate) fn committed(&self, txn: TxnId) {
        self.state.lock().txns.remove(&txn);
    }

    /// The locks to claim from the next sequencer.
    pub fn held(&self) -> HeldLocks {
        let txns = &self.state.lock().txns;
        let all = txns
            .iter()
            .map(|(txn, locks)| (*txn, locks.granted.held.clone()));
        HeldLocks(all.filter(|(_, held)| !held.grants.0.is_empty()).collect())
    }

    /// After a reconnect, repeats the messages that may have been lost: releases for the transactions in `claimed` that
    /// have ended since, and all unanswered requests.
    pub fn resend(&self, claimed: &HeldLocks) {
        let txns = &self.state.lock().txns;
        for (txn, _) in claimed.0.iter().filter(|(txn, _)| !txns.contains_key(txn)) {
            self.send(*txn, LockAction::Release);
        }
        for (txn, locks) in txns {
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

    /// Ends every wait that needs the link with an error. Returns the transactions to wake.
    pub(crate) fn fail_waits(&self, error: &EngineError) -> Vec<TxnId> {
        let State { txns, own, .. } = &mut *self.state.lock();
        if let Some(own) = own {
            return own.fail_early_waits(error);
        }
        let mut failed = Vec::new();
        for (txn, locks) in txns {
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
        let txns = &mut self.state.lock().txns;
        txns.values_mut()
            .for_each(|locks| locks.granted = GrantCache::default());
    }
}
