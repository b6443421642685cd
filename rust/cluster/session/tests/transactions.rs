//! The life of a transaction, under the blocking and the non-blocking driver.

use std::time::Duration;

use aurora_engine::{EngineError, Isolation};
use aurora_page::Value;
use aurora_runtime::Fault;
use aurora_session::{
    Call, Error, Failure, HeldError, Insert, Options, Phase, Progress, Statement, Submitted,
    Thread, Transaction,
};

use crate::common::{Bank, engine_error, failure_of, row};

fn isolated(isolation: Isolation) -> Options {
    Options {
        isolation,
        ..Options::default()
    }
}

#[test]
fn statements_run_only_between_begin_and_end() {
    let bank = Bank::new();
    let txn = Transaction::new(bank.db.clone(), None, Options::default(), None);
    let get = || txn.execute(Thread, bank.get(1));
    assert!(matches!(get(), Err(Error::NotBegun)));
    assert!(matches!(txn.commit(Thread), Err(Error::NotBegun)));
    assert!(txn.try_begin().unwrap());
    assert!(matches!(txn.begin(Thread), Err(Error::AlreadyBegun)));
    txn.execute(Thread, bank.set(1, 0)).unwrap();
    txn.rollback(Thread);
    assert_eq!(txn.phase(), Phase::Ended);
    assert!(matches!(get(), Err(Error::Ended)));
    assert!(matches!(txn.commit(Thread), Err(Error::Ended)));
    assert_eq!(bank.balance(1), Some(100));
}

#[test]
fn only_read_committed_sees_later_commits() {
    let bank = Bank::new();
    let (view, _) = Transaction::view(bank.db.clone(), Thread, None, None).unwrap();
    let snapshot = bank.begin();
    let read_committed = bank.begin_with(isolated(Isolation::ReadCommitted));
    bank.commit(bank.set(1, 7)).unwrap();
    let seen = [view, snapshot, read_committed].map(|txn| bank.balance_in(&txn, 1));
    assert_eq!(seen, [Some(100), Some(100), Some(7)]);
}

#[test]
fn a_rollback_to_a_savepoint_keeps_earlier_changes() {
    let bank = Bank::new();
    let txn = bank.begin();
    txn.execute(Thread, bank.set(1, 1)).unwrap();
    let savepoint = txn.savepoint(Thread, Some("s".into())).unwrap();
    txn.savepoint(Thread, Some("t".into())).unwrap();
    txn.execute(Thread, bank.set(1, 5)).unwrap();
    txn.rollback_to_named(Thread, "t").unwrap();
    assert_eq!(bank.balance_in(&txn, 1), Some(1));
    txn.release_named(Thread, "t").unwrap();
    assert!(txn.rollback_to_named(Thread, "t").is_err());
    txn.execute(Thread, bank.set(2, 2)).unwrap();
    txn.leave_savepoint(Thread, savepoint, true).unwrap();
    assert!(txn.rollback_to(Thread, savepoint).is_err());
    txn.commit(Thread).unwrap();
    assert_eq!((bank.balance(1), bank.balance(2)), (Some(1), Some(100)));
}

#[test]
fn a_locked_row_times_out_a_thread_and_is_reported_to_an_event_loop() {
    let bank = Bank::new();
    let holder = bank.begin();
    holder.execute(Thread, bank.set(1, 1)).unwrap();
    let txn = bank.begin_with(Options {
        lock_timeout: Some(Duration::from_millis(1)),
        ..Options::default()
    });
    let timeout = txn.execute(Thread, bank.set(1, 2));
    assert_eq!(
        failure_of(timeout.as_ref().unwrap_err(), None),
        Failure::Other
    );
    let timeout = engine_error(timeout);
    assert!(matches!(timeout, EngineError::LockTimeout { .. }));

    let (mut call, mut update) = (Call::default(), bank.set(1, 2));
    let polled = txn.poll(&mut call, &mut update);
    assert!(matches!(polled, Ok(Progress::Lock(_))));
    holder.rollback(Thread);
    let polled = txn.poll(&mut call, &mut update);
    assert!(matches!(polled, Ok(Progress::Done(()))));
    let Ok(Progress::Done(submitted)) = txn.try_submit() else {
        panic!("the commit was not submitted")
    };
    assert!(txn.committed().is_none());
    txn.wait_committed(Thread, submitted).unwrap();
    assert_eq!(bank.balance(1), Some(2));
}

/// Submits a statement that cannot become durable until the faults end.
fn submit_while_paused(bank: &Bank, statement: impl Statement) -> Submitted {
    let txn = bank.begin();
    txn.execute(Thread, statement).unwrap();
    let pause = Fault::Pause { node: None };
    bank.cluster().start_fault(pause).unwrap();
    txn.submit(Thread).unwrap()
}

/// Ends the faults, and returns a held error once its cause is durable.
fn released(bank: &Bank, held: HeldError) -> EngineError {
    let cluster = bank.cluster();
    assert!(cluster.vdl() < held.durable_at());
    cluster.end_faults();
    let outcome = cluster.wait_to_acknowledge(held.durable_at(), &|| false);
    engine_error(Err::<(), _>(
        held.release(bank.db.cluster().unwrap(), outcome),
    ))
}

/// Polls a statement that fails because of `cause`, and returns its error.
fn error_after(
    bank: &Bank,
    txn: &Transaction,
    cause: &Submitted,
    mut statement: impl Statement,
) -> EngineError {
    let Ok(Progress::Durable(held)) = txn.poll(&mut Call::default(), &mut statement) else {
        panic!("the error was not held")
    };
    let error = released(bank, held);
    assert!(bank.cluster().vdl() >= error.depends_on_lsn());
    assert!(error.depends_on_lsn() <= cause.durable_at().unwrap());
    error
}

#[test]
fn a_write_conflict_is_reported_only_once_its_cause_is_durable() {
    let bank = Bank::new();
    let txn = bank.begin();
    bank.balance_in(&txn, 1);
    let cause = submit_while_paused(&bank, bank.set(1, 1));
    let error = error_after(&bank, &txn, &cause, bank.set(1, 2));
    assert!(matches!(error, EngineError::WriteConflict { .. }));
}

#[test]
fn a_duplicate_key_is_reported_only_once_its_cause_is_durable() {
    let bank = Bank::new();
    let insert = || Insert::new(bank.table.clone(), row(Value::Int(3), 0));
    let cause = submit_while_paused(&bank, insert());
    let txn = bank.begin_with(isolated(Isolation::ReadCommitted));
    let error = error_after(&bank, &txn, &cause, insert());
    assert!(matches!(error, EngineError::DuplicateKey { .. }));
}

#[test]
fn a_serialization_failure_is_reported_only_once_its_cause_is_durable() {
    let bank = Bank::new();
    let txn = bank.begin_with(isolated(Isolation::Serializable));
    bank.balance_in(&txn, 1);
    txn.execute(Thread, bank.set(2, 0)).unwrap();
    let _cause = submit_while_paused(&bank, bank.set(1, 0));
    let Ok(Progress::Durable(held)) = txn.try_submit() else {
        panic!("the error was not held")
    };
    assert!(!txn.is_open());
    let error = released(&bank, held);
    assert!(matches!(error, EngineError::SerializationFailure { .. }));
    assert!(bank.cluster().vdl() >= error.depends_on_lsn());
}
