//! Reads, writes, auto-increment, defaults and stale table handles.

use std::sync::Arc;

use aurora_engine::EngineError;
use aurora_page::Value;
use aurora_scan::expr::{Arithmetic, Expr};
use aurora_session::{
    Changes, Defaults, Delete, Error, GetMany, Insert, TableHandle, Thread, Update, Upsert,
    WriteMany,
};

use crate::common::{Bank, engine_error, row};

fn assign(bank: &Bank, id: i64, column: u16, expr: Expr) -> Update {
    let changes = Changes {
        expressions: vec![(column, Arc::new(expr.bind(&bank.table.schema).unwrap()))],
        ..Changes::default()
    };
    Update::new(bank.table.clone(), bank.key(id), changes)
}

#[test]
fn an_insert_returns_only_a_generated_number() {
    let bank = Bank::new();
    let insert = |id| bank.commit(Insert::new(bank.table.clone(), row(id, 5)));
    assert_eq!(insert(Value::Int(50)).unwrap(), None);
    let generated = insert(Value::Null).unwrap().unwrap();
    assert!(generated > 50);
    assert_eq!(bank.balance(generated), Some(5));
    let duplicate = engine_error(insert(Value::Int(50)));
    assert!(matches!(duplicate, EngineError::DuplicateKey { .. }));
}

#[test]
fn an_update_evaluates_expressions_on_the_row() {
    let bank = Bank::new();
    let add = |n| Expr::column("balance").arithmetic(Arithmetic::Add, Expr::int(n));
    bank.commit(assign(&bank, 1, 2, add(5))).unwrap();
    assert_eq!(bank.balance(1), Some(105));
    let overflow = bank.commit(assign(&bank, 1, 2, add(i64::MAX)));
    assert!(matches!(overflow, Err(Error::Assignment { .. })));
    for missing in [assign(&bank, 9, 2, add(1)), bank.set(9, 1)] {
        let result = bank.commit(missing);
        assert!(matches!(result, Err(Error::RowNotFound { .. })));
    }
}

#[test]
fn a_delete_says_whether_the_row_existed() {
    let bank = Bank::new();
    let delete = || bank.commit(Delete::new(bank.table.clone(), bank.key(1)));
    assert!(delete().unwrap());
    assert!(!delete().unwrap());
    assert_eq!(bank.balance(1), None);
}

#[test]
fn long_values_are_read_and_used_in_expressions() {
    let bank = Bank::new();
    let long = "x".repeat(100_000);
    let values = vec![Value::Int(1), Value::Text(long.clone()), Value::Int(0)];
    bank.commit(Upsert::new(bank.table.clone(), values))
        .unwrap();
    let append = Expr::column("owner").arithmetic(Arithmetic::Add, Expr::text("y"));
    bank.commit(assign(&bank, 1, 1, append)).unwrap();
    let found = bank.commit(bank.get(1)).unwrap().unwrap();
    assert!(found[1] == Value::Text(long + "y"));
}

#[test]
fn many_rows_are_written_together_and_read_in_the_order_of_the_keys() {
    let bank = Bank::new();
    let insert = |ids: &[i64]| {
        let mut rows = WriteMany::new(&bank.cluster().engine(), bank.table.clone(), false);
        for id in ids {
            rows.push(row(Value::Int(*id), -id)).unwrap();
        }
        bank.commit(rows)
    };
    assert!(insert(&[3, 1]).is_err());
    assert_eq!(bank.balance(3), None);
    let ids: Vec<i64> = (3..303).rev().collect();
    assert_eq!(insert(&ids).unwrap(), 300);

    let keys = ids.iter().chain([&999]).map(|id| bank.key(*id)).collect();
    let rows = bank.commit(GetMany::new(bank.table.clone(), keys)).unwrap();
    let expected = ids.iter().map(|id| Some(row(Value::Int(*id), -id)));
    assert_eq!(rows, expected.chain([None]).collect::<Vec<_>>());
}

#[test]
fn a_function_overrides_a_stored_default_but_not_auto_increment() {
    let bank = Bank::new();
    let call = |n: &i64| Ok(Value::Int(*n));
    let stored = Defaults::new(&bank.table, |_| Ok::<_, ()>(None)).unwrap();
    assert_eq!(stored.columns().collect::<Vec<_>>(), [1]);
    assert_eq!(stored.value(1, call).unwrap(), Value::Text("nobody".into()));
    let missing = stored.value(2, call);
    assert!(matches!(missing, Err(Error::MissingValue { .. })));

    let computed = Defaults::new(&bank.table, |_| Ok::<_, ()>(Some(7))).unwrap();
    let values = [0, 1, 2].map(|index| computed.value(index, call).unwrap());
    assert_eq!(values, [Value::Null, Value::Int(7), Value::Int(7)]);
}

#[test]
fn a_handle_follows_its_table_and_stays_in_its_cluster() {
    let bank = Bank::new();
    let branch = bank.cluster().engine().branch();
    let handle = TableHandle::new(bank.db.clone(), bank.table.clone(), branch);
    let replacement = |bank: &Bank| bank.begin().replacement(Thread, &handle);
    assert!(replacement(&bank).unwrap().is_none());

    let now_us = bank.cluster().now_us();
    let truncated = bank
        .db
        .step(Thread, |engine| engine.truncate_table("accounts", now_us));
    bank.db.confirm(Thread, truncated.unwrap().1).unwrap();
    let newer = replacement(&bank).unwrap().unwrap();
    assert!(newer.table.since > bank.table.since);

    let foreign = replacement(&Bank::new());
    assert!(matches!(foreign, Err(Error::ForeignTable { .. })));
}
