//! The retry policy, and exactly-once commits by token.

use std::time::Duration;

use aurora_engine::EngineError;
use aurora_page::Lsn;
use aurora_runtime::CommitCrash;
use aurora_session::{Failure, Next, Options, Retry, Thread};

use crate::common::{Bank, engine_error, transact};

#[test]
fn a_conflict_is_retried_up_to_the_limit() {
    let bank = Bank::new();
    let run = |conflicts: u32, retries| {
        let mut attempts = 0;
        let options = Options::default();
        transact(&bank.db, Thread, options, None, retries, |txn| {
            attempts += 1;
            bank.balance_in(txn, 1);
            if attempts <= conflicts {
                bank.commit(bank.set(1, attempts.into()))?;
            }
            txn.execute(Thread, bank.set(1, -1))?;
            Ok(attempts)
        })
    };
    assert_eq!(run(2, 2).unwrap(), Some(3));
    let error = engine_error(run(3, 2));
    assert!(matches!(error, EngineError::WriteConflict { .. }));
}

#[test]
fn a_token_commits_once_although_the_writer_crashes() {
    for (crash, expected_attempts) in [(CommitCrash::Kept, 1), (CommitCrash::Lost, 2)] {
        let bank = Bank::new();
        bank.cluster().crash_writer_at_commit(crash).unwrap();
        let mut attempts = 0;
        let mut run = || {
            let options = Options::default();
            transact(&bank.db, Thread, options, Some("once"), 50, |txn| {
                attempts += 1;
                let balance = bank.balance_in(txn, 1).unwrap();
                txn.execute(Thread, bank.set(1, balance + 1))
            })
        };
        assert_eq!(run().unwrap(), Some(()));
        assert_eq!(run().unwrap(), None);
        assert_eq!(attempts, expected_attempts);
        assert_eq!(bank.balance(1), Some(101));
    }
}

#[test]
fn a_lookup_before_the_first_attempt_is_retried() {
    let mut retry = Retry::new(1, true);
    retry.failed(Failure::Retryable);
    assert_eq!(retry.next(), Next::LookUp);
    retry.failed(Failure::Retryable);
    assert_eq!(retry.next(), Next::Fail);
}

/// A policy whose first commit, at LSN 5, has an unknown outcome.
fn in_doubt(retries: u64) -> Retry {
    let mut retry = Retry::new(retries, true);
    retry.looked_up(None);
    retry.failed(Failure::CommitUnknown(Lsn(5)));
    assert_eq!(retry.next(), Next::LookUp);
    retry
}

#[test]
fn the_token_resolves_an_unknown_outcome() {
    for (retries, found, next) in [
        (1, Some(Lsn(5)), Next::Committed),
        (1, Some(Lsn(6)), Next::AlreadyDone),
        (1, None, Next::Attempt),
        (0, None, Next::FailUnknown),
    ] {
        let mut retry = in_doubt(retries);
        retry.looked_up(found);
        assert_eq!(retry.next(), next);
    }
    let mut retry = in_doubt(1);
    retry.failed(Failure::Retryable);
    assert_eq!(retry.next(), Next::FailUnknown);
}

#[test]
fn other_failures_are_not_retried() {
    let unknown = Failure::CommitUnknown(Lsn(5));
    for failure in [Failure::Other, unknown] {
        let mut retry = Retry::new(9, false);
        retry.failed(failure);
        assert_eq!(retry.next(), Next::Fail);
    }
}

#[test]
fn pauses_are_random_and_bounded() {
    let mut retry = Retry::new(u64::MAX, false);
    let pauses: Vec<_> = (0..2000)
        .map(|_| retry.failed(Failure::Retryable))
        .collect();
    assert!(pauses[0] <= Duration::from_micros(200));
    assert!(pauses.iter().all(|pause| *pause <= Duration::from_secs(1)));
    assert!(pauses[20..].windows(2).any(|pair| pair[0] != pair[1]));
}
