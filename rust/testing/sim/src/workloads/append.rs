//! The list-append workload: transactions read and append to lists stored as strings. At the end, [`super::graph`]
//! checks the history for isolation and real-time anomalies.

use std::cell::RefCell;
use std::rc::Rc;

use aurora_engine::{Isolation, Mode};
use aurora_page::{DataType, Value};

use super::graph::History;
use super::{
    clients, first, get, get_for_write, int, level, make_table, read_mode, rows, table, upsert,
};
use crate::database::client::Client;
use crate::database::session::{ClientContext, Fail, Task};

/// The number of lists in use at a time, and the length at which a list is retired.
pub(crate) const LISTS: u64 = 5;
pub(crate) const LONG: usize = 24;

#[derive(Debug, Default)]
struct State {
    history: History,
    /// The first list in use. Earlier lists are retired.
    base: i64,
    value: i64,
}

type Shared = Rc<RefCell<State>>;

pub(super) fn start(context: &Rc<ClientContext>) -> Vec<Task> {
    let shared = Shared::default();
    let seen = shared.clone();
    let verify = async move |client: &Client| verify(client, &seen).await;
    let mut tasks = vec![first(context, setup, verify)];
    let work = async move |client: &Client| transaction(client, &shared).await;
    tasks.extend(clients(context, 1..=5, "append", work));
    tasks
}

async fn setup(client: &Client) -> Result<(), Fail> {
    let columns = [("list", DataType::Text)];
    make_table(client, "lists", &columns).await?;
    Ok(())
}

pub(crate) fn parse(row: Option<&Vec<Value>>) -> Vec<i64> {
    match row.and_then(|row| row.get(1)) {
        Some(Value::Text(text)) => text
            .split_whitespace()
            .filter_map(|n| n.parse().ok())
            .collect(),
        _ => Vec::new(),
    }
}

pub(crate) fn show(list: &[i64]) -> Value {
    Value::Text(
        list.iter()
            .map(|n| n.to_string())
            .collect::<Vec<_>>()
            .join(" "),
    )
}

async fn transaction(client: &Client, shared: &Shared) -> Result<(), Fail> {
    let began = client.context.next_order();
    let txn_index = shared.borrow_mut().history.begin(began);
    let done = run(client, shared, txn_index).await;
    let mut state = shared.borrow_mut();
    let (ended, strict) = (client.context.next_order(), client.is_current());
    let entry = &mut state.history.transactions[txn_index];
    entry.ended = ended;
    match done {
        Ok(()) => entry.committed = Some(true),
        Err(Fail::InDoubt) => (entry.committed, entry.ended) = (None, u64::MAX),
        Err(_) => {}
    }
    // Require real-time order only if the snapshot was certainly fresh: the transaction ran on the current writer, or
    // its write was acknowledged.
    entry.strict = strict || (entry.committed == Some(true) && !entry.appends.is_empty());
    done
}

async fn run(client: &Client, shared: &Shared, txn_index: usize) -> Result<(), Fail> {
    let reads_only = client.chance(300);
    let mut txn = match reads_only {
        true => client.begin(read_mode(client)).await?,
        false => client.begin_isolated(level(client)).await?,
    };
    {
        let entry = &mut shared.borrow_mut().history.transactions[txn_index];
        entry.serializable = txn.isolation() == Isolation::Serializable;
        entry.one_snapshot = txn.isolation() != Isolation::ReadCommitted;
    }
    let lists = table(client, &txn, "lists").await?;
    let mut touched: Vec<i64> = Vec::new();
    for _ in 0..client.between(1, 4) {
        let key = shared.borrow().base + client.below(LISTS) as i64;
        if touched.contains(&key) {
            continue;
        }
        touched.push(key);
        let row = match reads_only {
            true => get(client, &txn, &lists, key).await?,
            false => get_for_write(client, &mut txn, &lists, key).await?,
        };
        let mut list = parse(row.as_ref());
        shared.borrow_mut().history.transactions[txn_index]
            .reads
            .push((key, list.clone()));
        if list.len() >= LONG {
            let mut state = shared.borrow_mut();
            state.base = state.base.max(key + 1);
        } else if !reads_only && client.chance(600) {
            let value = {
                let mut state = shared.borrow_mut();
                state.value += 1;
                let value = state.value;
                state.history.transactions[txn_index]
                    .appends
                    .push((key, value));
                value
            };
            list.push(value);
            let row = vec![Value::Int(key), show(&list)];
            upsert(client, &mut txn, &lists, row).await?;
        }
        if client.chance(300) {
            client.pause(100, 60_000).await;
        }
    }
    client.commit(&mut txn, None).await.map(drop)
}

async fn verify(client: &Client, shared: &Shared) -> Result<(), Fail> {
    let mut txn = client.begin(Mode::ReadWrite).await?;
    let lists = table(client, &txn, "lists").await?;
    let all = rows(client, &txn, &lists).await?;
    client.commit(&mut txn, None).await?;
    let mut history = shared.borrow().history.clone();
    history.lists = all
        .iter()
        .map(|row| (int(row, 0), parse(Some(row))))
        .collect();
    if let Err(found) = history.check() {
        client.fail(format!("append: {found}"));
    }
    Ok(())
}
