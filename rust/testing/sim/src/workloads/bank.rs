//! Transfers between accounts. Every snapshot must show the same total, and the balance index must match the table.

use std::rc::Rc;

use aurora_engine::{IndexSpec, TableSpec, Txn};
use aurora_page::{DataType, Value};

use super::{
    clients, first, get_for_write, int, level, make_table_with, populate, read_mode, rows,
    rows_by_index, schema, set, table,
};
use crate::database::client::Client;
use crate::database::session::{ClientContext, Fail, Task};

const ACCOUNTS: i64 = 12;
const INITIAL_BALANCE: i64 = 1000;

pub(super) fn start(context: &Rc<ClientContext>) -> Vec<Task> {
    let mut tasks = vec![first(context, setup, check_rows)];
    let work = async |client: &Client| match client.chance(250) {
        true => check_rows(client).await,
        false => transfer(client).await,
    };
    tasks.extend(clients(context, 1..=5, "bank", work));
    tasks
}

pub(super) async fn setup(client: &Client) -> Result<(), Fail> {
    let by_balance = IndexSpec::by("by_balance", &[(1, false)], false);
    let spec = TableSpec {
        indexes: vec![by_balance],
        ..TableSpec::new(schema(&[("balance", DataType::Int64)]))
    };
    let table = make_table_with(client, "bank", spec).await?;
    let row = |id| vec![Value::Int(id), Value::Int(INITIAL_BALANCE)];
    populate(client, &table, (0..ACCOUNTS).map(row)).await
}

pub(super) async fn transfer(client: &Client) -> Result<(), Fail> {
    let from = client.below(ACCOUNTS as u64) as i64;
    let to = (from + client.between(1, ACCOUNTS as u64 - 1) as i64) % ACCOUNTS;
    let mut txn = client.begin_isolated(level(client)).await?;
    let bank = table(client, &txn, "bank").await?;
    let mut balances = [0; 2];
    for (id, balance) in [from, to].into_iter().zip(&mut balances) {
        let row = get_for_write(client, &mut txn, &bank, id).await?;
        *balance = row.map_or(i64::MIN, |row| int(&row, 1));
        client.pause(100, 40_000).await;
    }
    if balances.contains(&i64::MIN) {
        client.fail(format!(
            "bank: account {from} or {to} is not there at {}",
            txn.snapshot()
        ));
        return Ok(());
    }
    let amount = client.below(100) as i64;
    for (id, balance) in [(from, balances[0] - amount), (to, balances[1] + amount)] {
        set(client, &mut txn, &bank, id, Value::Int(balance)).await?;
    }
    client.commit(&mut txn, None).await.map(drop)
}

pub(super) async fn check_rows(client: &Client) -> Result<(), Fail> {
    let mut txn = client.begin(read_mode(client)).await?;
    let seen = rows_of(client, &txn).await?;
    client.commit(&mut txn, None).await?;
    check_balances(client, &txn, seen);
    Ok(())
}

/// Checks the accounts in a transaction that reads only durable state, and so needs no commit.
pub(super) async fn check_in(client: &Client, txn: &Txn) -> Result<(), Fail> {
    let seen = rows_of(client, txn).await?;
    check_balances(client, txn, seen);
    Ok(())
}

/// Reads the accounts twice: from the table and through its index.
async fn rows_of(client: &Client, txn: &Txn) -> Result<[Vec<Vec<Value>>; 2], Fail> {
    let bank = table(client, txn, "bank").await?;
    let all = rows(client, txn, &bank).await?;
    let indexed = rows_by_index(client, txn, &bank).await?;
    Ok([all, indexed])
}

fn check_balances(client: &Client, txn: &Txn, [all, indexed]: [Vec<Vec<Value>>; 2]) {
    let at = txn.snapshot();
    let sum: i64 = all.iter().map(|row| int(row, 1)).sum();
    let mut by_balance = all.clone();
    by_balance.sort_by_key(|row| (int(row, 1), int(row, 0)));
    if by_balance != indexed {
        client.fail(format!(
            "bank: at {at} the index has {indexed:?}, and the table {by_balance:?}"
        ));
    }
    if sum != ACCOUNTS * INITIAL_BALANCE {
        client.fail(format!(
            "bank: at {at} the sum of {} accounts is {sum}, not {}",
            all.len(),
            ACCOUNTS * INITIAL_BALANCE
        ));
    }
}
