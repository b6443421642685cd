//! Planning and running queries.

use std::ops::Bound::Unbounded;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use arrow_array::{ArrayRef, Int64Array};
use arrow_schema::{DataType, Field};
use aurora_engine::RangeSpec;
use aurora_page::Value;
use aurora_runtime::PqMode;
use aurora_scan::expr::{Comparison, Expr, ExprError, Literal};
use aurora_scan::{Aggregate, AggregateFunction};
use aurora_session::{
    Error, Halt, JoinOn, KeyBound, KeyRange, Named, Order, Scan, Thread, Transaction, Typing,
};

use crate::common::{Bank, Interrupted};

/// Accounts 1 to 9, each with a balance of its id modulo 3.
fn bank() -> Bank {
    let bank = Bank::new();
    for id in 1..=9 {
        bank.commit(bank.put(id, id % 3)).unwrap();
    }
    bank
}

fn scan_in(bank: &Bank, txn: Transaction) -> Scan {
    let all = RangeSpec {
        low: Unbounded,
        high: Unbounded,
        reverse: false,
        limit: None,
    };
    Scan::new(Arc::new(txn), &bank.handle(), Order::Key, all)
}

fn scan(bank: &Bank) -> Scan {
    let (view, _) = Transaction::view(bank.db.clone(), Thread, None, None).unwrap();
    scan_in(bank, view)
}

fn column(name: &str) -> Named {
    (name.into(), Expr::column(name))
}

fn compare(name: &str, comparison: Comparison, unscaled: i128) -> Expr {
    let value = Expr::Literal(Literal::Exact { unscaled, scale: 0 });
    Expr::Compare(comparison, Expr::column(name).into(), value.into())
}

fn on_id(anti: bool) -> JoinOn {
    let keys = vec![Expr::column("id")];
    JoinOn {
        left: keys.clone(),
        right: keys,
        anti,
    }
}

/// The integers of the result, row after row.
fn numbers(scan: &Scan) -> Vec<i64> {
    let (mut answer, mut numbers) = (scan.run(Thread).unwrap(), Vec::new());
    while let Some(rows) = answer.next_rows(Thread).unwrap() {
        numbers.extend(rows.into_iter().flatten().map(|value| match value {
            Value::Int(number) => number,
            other => panic!("expected an integer, got {other:?}"),
        }));
    }
    numbers
}

fn ids(scan: Scan) -> Vec<i64> {
    numbers(&scan.select(&[column("id")]).unwrap())
}

#[test]
fn storage_and_instance_give_the_same_groups() {
    let bank = bank();
    let (function, of) = (AggregateFunction::Sum, Some(Expr::column("id")));
    let total = (
        "total".to_owned(),
        Expr::Aggregate(Arc::new(Aggregate { function, of })),
    );
    let query = scan(&bank)
        .filter([&compare("id", Comparison::Gt, 1)])
        .and_then(|scan| scan.group_by(&[column("balance")]))
        .and_then(|groups| groups.aggregate(&[total]))
        .and_then(|scan| scan.filter([&compare("total", Comparison::Gt, 11)]))
        .and_then(|scan| scan.sort(vec![("total".into(), true)]))
        .unwrap();
    for (mode, plan) in [
        (PqMode::Off, "Not using parallel query"),
        (PqMode::Force, "Using parallel query"),
    ] {
        let query = query.clone().parallel_query(Some(mode));
        assert_eq!(numbers(&query), [0, 18, 2, 15]);
        assert_eq!(query.count(Thread).unwrap(), 2);
        let text = query.explain(Thread, true).unwrap();
        assert!(text.contains(plan) && text.contains("2 returned"), "{text}");
    }
}

#[test]
fn a_scan_sees_the_changes_of_its_transaction() {
    let bank = bank();
    let txn = bank.begin();
    txn.execute(Thread, bank.put(10, 0)).unwrap();
    let query = scan_in(&bank, txn).parallel_query(Some(PqMode::Force));
    let query = query
        .filter([&compare("balance", Comparison::Eq, 0)])
        .unwrap();
    assert_eq!(ids(query), [3, 6, 9, 10]);
    assert_eq!(
        bank.db.parallel_query().not_chosen().values().sum::<u64>(),
        1
    );
}

#[test]
fn joins_keep_rows_with_or_without_a_match() {
    let bank = bank();
    let all = scan(&bank);
    let empty = all
        .clone()
        .filter([&compare("balance", Comparison::Eq, 0)])
        .unwrap();
    let join = |anti| all.clone().join(Thread, &empty, &on_id(anti)).unwrap();
    assert_eq!(ids(join(false)), [3, 6, 9]);
    assert_eq!(ids(join(true)), [1, 2, 4, 5, 7, 8]);

    let field = Arc::new(Field::new("keys", DataType::Int64, false));
    let keys: ArrayRef = Arc::new(Int64Array::from(vec![8, 2, 99]));
    let joined = all.join_arrow(
        Thread,
        (field, "keys"),
        [Ok(keys)].into_iter(),
        &on_id(false),
    );
    assert_eq!(ids(joined.unwrap()), [2, 8]);
}

#[test]
fn a_join_reads_both_sides_at_one_snapshot() {
    let bank = bank();
    let before = scan(&bank);
    bank.commit(bank.put(10, 0)).unwrap();
    let refused = scan(&bank).join(Thread, &before, &on_id(false));
    assert!(matches!(refused, Err(Error::InvalidArgument { .. })));
    let moved = scan(&bank).floating().join(Thread, &before, &on_id(true));
    assert_eq!(moved.unwrap().count(Thread).unwrap(), 0);
}

#[test]
fn a_bad_step_fails_before_anything_runs() {
    let bank = bank();
    assert!(matches!(
        scan(&bank).select(&[column("nope")]),
        Err(Error::Expression {
            source: ExprError::UnknownColumn { .. },
            ..
        })
    ));
    let late = scan(&bank)
        .limit(1)
        .filter([&compare("id", Comparison::Gt, 1)]);
    assert_eq!(
        late.err().unwrap().to_string(),
        "filter: cannot follow limit; put filter before limit"
    );
}

#[test]
fn a_scan_reports_progress_and_can_be_interrupted() {
    let bank = bank();
    let reports = Arc::new(AtomicUsize::new(0));
    let counter = reports.clone();
    let query = scan(&bank)
        .parallel_query(Some(PqMode::Off))
        .on_progress(move |table| {
            assert_eq!(table, "accounts");
            let counter = counter.clone();
            Ok(Box::new(move |_, _| {
                counter.fetch_add(1, Ordering::Relaxed);
            }))
        });
    let mut answer = query.run(Thread).unwrap();
    assert!(matches!(
        answer.next_batch(Interrupted),
        Err(Error::Cluster(aurora_runtime::Error::Interrupted))
    ));
    assert_eq!(reports.load(Ordering::Relaxed), 1);
}

#[test]
fn a_cursor_applies_the_limit_after_the_filter() {
    let bank = bank();
    let query = scan(&bank)
        .filter([&compare("balance", Comparison::Eq, 1)])
        .unwrap()
        .limit(2);
    let (mut cursor, mut found) = (query.cursor().unwrap().unwrap(), Vec::new());
    while !cursor.is_done() {
        let id = query
            .transaction()
            .step(Thread, |engine, txn| -> Result<_, Halt> {
                let (row, _, _) = cursor.peek(Thread, engine, txn)?.unwrap();
                Ok(row.values()?.remove(0))
            });
        found.push(id.unwrap());
        cursor.advance();
    }
    assert_eq!(found, [Value::Int(1), Value::Int(4)]);
}

#[test]
fn the_parts_of_a_split_scan_cover_it() {
    let bank = bank();
    let parts = scan(&bank).split(Thread, 3).unwrap();
    let found: Vec<i64> = parts.into_iter().flat_map(ids).collect();
    assert_eq!(found, (1..=9).collect::<Vec<_>>());
}

#[test]
fn a_condition_bounds_the_first_key_column() {
    let bank = Bank::new();
    let (above, up_to) = (
        compare("id", Comparison::Gt, 2),
        compare("id", Comparison::Le, 5),
    );
    let range = KeyRange::of(
        &Expr::And(above.into(), up_to.into()),
        Typing::of(&bank.table),
    );
    assert_eq!(
        (range.lo, range.hi),
        (Some(KeyBound::Int(3)), Some(KeyBound::Int(6)))
    );
}
