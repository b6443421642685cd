//! Schema changes, and online index and constraint builds.

use std::ops::Bound::Unbounded;
use std::sync::Arc;

use aurora_engine::{Alter, CheckSpec, IndexSpec, NewConstraint, RangeSpec, Table, TableSpec};
use aurora_page::Value;
use aurora_scan::expr::{Comparison, Expr, Literal};
use aurora_session::{Error, Order, Result, Scan, Thread, index_spec};

use crate::common::{Bank, Interrupted};

fn by(bank: &Bank, column: &str, unique: bool) -> Result<IndexSpec> {
    let parts = vec![(Expr::column(column), false)];
    index_spec("accounts", &bank.table.schema, "by", parts, unique)
}

fn balance_above(unscaled: i128) -> NewConstraint {
    let limit = Expr::Literal(Literal::Exact { unscaled, scale: 0 });
    NewConstraint::Check(CheckSpec {
        name: "funded".into(),
        condition: Expr::Compare(Comparison::Gt, Expr::column("balance").into(), limit.into()),
    })
}

#[track_caller]
fn assert_no_index(bank: &Bank) {
    let found = bank.db.find_index(Thread, &bank.handle(), "by");
    assert!(matches!(found, Err(Error::UnknownIndex { .. })));
}

#[test]
fn an_index_is_built_and_orders_a_scan() {
    let bank = Bank::new();
    bank.commit(bank.put(3, 50)).unwrap();
    let (spec, mut rows) = (by(&bank, "balance", false).unwrap(), 0);
    let built = bank
        .db
        .create_index(Thread, &bank.handle(), &spec, false, |read| {
            rows = read;
            Ok(())
        });
    let index = built.unwrap();
    assert!(index.is_ready());
    assert_eq!(rows, 3);

    let all = RangeSpec {
        low: Unbounded,
        high: Unbounded,
        reverse: false,
        limit: None,
    };
    let scan = Scan::new(
        Arc::new(bank.begin()),
        &bank.handle(),
        Order::Index(index),
        all,
    );
    let found = scan
        .run(Thread)
        .unwrap()
        .next_rows(Thread)
        .unwrap()
        .unwrap();
    let ids: Vec<Value> = found.into_iter().map(|mut row| row.remove(0)).collect();
    assert_eq!(ids, [3, 1, 2].map(Value::Int));

    let again = |exist_ok| {
        bank.db
            .create_index(Thread, &bank.handle(), &spec, exist_ok, |_| Ok(()))
    };
    assert!(again(true).is_ok());
    assert!(again(false).is_err());
    bank.db.drop_index(Thread, &bank.handle(), "by").unwrap();
    assert_no_index(&bank);
}

#[test]
fn a_failed_build_leaves_no_index() {
    let bank = Bank::new();
    let (db, table) = (&bank.db, &bank.handle());
    let unique = by(&bank, "balance", true).unwrap();
    assert!(
        db.create_index(Thread, table, &unique, false, |_| Ok(()))
            .is_err()
    );
    assert_no_index(&bank);

    let spec = by(&bank, "balance", false).unwrap();
    let stopped = db.create_index(Thread, table, &spec, false, |_| {
        Err(Error::Caller("stop".into()))
    });
    assert!(matches!(stopped, Err(Error::Caller(_))));
    assert_no_index(&bank);

    assert!(
        db.create_index(Interrupted, table, &spec, false, |_| Ok(()))
            .is_err()
    );
    assert_no_index(&bank);
}

#[test]
fn an_index_of_an_unknown_column_is_rejected() {
    let error = by(&Bank::new(), "nope", false).err().unwrap();
    assert_eq!(
        error.to_string(),
        r#"column "nope" does not exist in table "accounts"; the columns are id, owner, balance"#
    );
}

#[test]
fn a_constraint_is_validated_against_existing_rows() {
    let bank = Bank::new();
    let add = |limit| {
        bank.db
            .add_constraint(Thread, &bank.handle(), &balance_above(limit), |_| Ok(()))
    };
    let checks = || {
        bank.db
            .latest_definition(Thread, &bank.handle())
            .unwrap()
            .checks
            .len()
    };
    assert!(add(100).is_err());
    assert_eq!(checks(), 0);
    add(0).unwrap();
    assert_eq!(checks(), 1);
    bank.db
        .drop_constraint(Thread, &bank.handle(), "funded")
        .unwrap();
    assert_eq!(checks(), 0);
}

#[test]
fn a_table_is_analyzed_renamed_and_truncated() {
    let db = Bank::new().db;
    db.analyze(Thread, "accounts").unwrap();
    let rename = Alter::Rename {
        to: "closed".into(),
    };
    db.alter_table(Thread, "accounts", &rename).unwrap();
    assert!(matches!(
        db.find_table(Thread, "accounts"),
        Err(Error::UnknownTable { .. })
    ));
    assert_eq!(db.statistics(Thread, "closed").unwrap().rows, 2);
    db.truncate_tables(Thread, &["closed".into()]).unwrap();
    assert_eq!(db.statistics(Thread, "closed").unwrap().rows, 0);
}

#[test]
fn a_table_keeps_its_space_only_while_its_transaction_is_open_or_has_committed() {
    let bank = Bank::new();
    let has_space_after_sweep = |table: &Arc<Table>| {
        let now_us = bank.cluster().now_us();
        while bank.db.step(Thread, |engine| engine.sweep(now_us)).unwrap() {}
        let extents = bank.db.step(Thread, |engine| {
            engine.extents_of(table, engine.published())
        });
        !extents.unwrap().is_empty()
    };
    for commits in [false, true] {
        let txn = bank.begin();
        let spec = TableSpec::of(&bank.table);
        let table = txn.schema(Thread).create_table("new", &spec).unwrap();
        assert!(has_space_after_sweep(&table));
        match commits {
            true => drop(
                txn.wait_committed(Thread, txn.submit(Thread).unwrap())
                    .unwrap(),
            ),
            false => txn.rollback(Thread),
        }
        assert_eq!(has_space_after_sweep(&table), commits);
    }
}
