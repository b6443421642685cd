//! Counters with exactly-once increments. Each increment carries a token that resolves an in-doubt commit. At the end,
//! each counter must equal its number of committed increments.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use aurora_engine::{EngineError, Mode};
use aurora_page::{DataType, Value};

use super::{first, get_for_write, int, level, make_table, populate, repeat, rows, set, table};
use crate::database::client::{Actor, Client};
use crate::database::session::{ClientContext, Fail, Task};

const COUNTERS: i64 = 4;

/// The number of committed increments, by counter id.
pub(super) type Counts = Rc<RefCell<BTreeMap<i64, i64>>>;

pub(super) fn start(context: &Rc<ClientContext>) -> Vec<Task> {
    let counts = Counts::default();
    let seen = counts.clone();
    let verify = async move |client: &Client| verify(client, &seen).await;
    let mut tasks = vec![first(context, setup, verify)];
    tasks.extend((1..=4).map(|number| incrementer(context, number, 'c', &counts)));
    tasks
}

/// Creates a client that increments counters. Its idempotency tokens start with `prefix`.
pub(super) fn incrementer(
    context: &Rc<ClientContext>,
    number: u32,
    prefix: char,
    counts: &Counts,
) -> Task {
    let (counts, turn) = (counts.clone(), Cell::new(0u64));
    repeat(context, number, async move |actor| {
        turn.set(turn.get() + 1);
        let token = format!("{prefix}{number}-{}", turn.get());
        increment(actor, &token, &counts).await;
    })
}

pub(super) async fn setup(client: &Client) -> Result<(), Fail> {
    let table = make_table(client, "counters", &[("n", DataType::Int64)]).await?;
    let row = |id| vec![Value::Int(id), Value::Int(0)];
    populate(client, &table, (0..COUNTERS).map(row)).await
}

/// Increments a counter at most once, retrying after failures.
async fn increment(actor: &Actor, token: &str, counts: &Counts) {
    let id = actor.below(COUNTERS as u64) as i64;
    loop {
        let client = &actor.connect().await;
        match attempt(client, id, token).await {
            Ok(()) => break,
            Err(Fail::InDoubt) => {
                let happened = client.resolve(token).await;
                client.note(format_args!("token {token} was in doubt: {happened}"));
                if happened {
                    break;
                }
                // Sometimes retry with the same token, as a service would. The token makes that harmless.
                if client.chance(500) {
                    continue;
                }
                return;
            }
            Err(Fail::Refused(EngineError::TokenUsed { .. })) => {
                client.note(format_args!("token {token} is used"));
                break;
            }
            Err(Fail::Refused(error)) => {
                return client.fail(format!("register: refused: {error}"));
            }
            Err(_) => client.pause(1_000, 30_000).await,
        }
    }
    *counts.borrow_mut().entry(id).or_default() += 1;
}

async fn attempt(client: &Client, id: i64, token: &str) -> Result<(), Fail> {
    let mut txn = client.begin_isolated(level(client)).await?;
    let table = table(client, &txn, "counters").await?;
    let row = get_for_write(client, &mut txn, &table, id).await?;
    let n = row.map_or(i64::MIN, |row| int(&row, 1));
    if client.chance(300) {
        client.pause(100, 60_000).await;
    }
    let next = Value::Int(n.wrapping_add(1));
    set(client, &mut txn, &table, id, next).await?;
    client.commit(&mut txn, Some(token)).await.map(drop)
}

pub(super) async fn verify(client: &Client, counts: &Counts) -> Result<(), Fail> {
    let mut txn = client.begin(Mode::ReadWrite).await?;
    let table = table(client, &txn, "counters").await?;
    let all = rows(client, &txn, &table).await?;
    client.commit(&mut txn, None).await?;
    for row in &all {
        let (id, n) = (int(row, 0), int(row, 1));
        let happened = counts.borrow().get(&id).copied().unwrap_or(0);
        if n != happened {
            client.fail(format!(
                "[10] register: counter {id} is {n}, and {happened} increments were told to have happened: {}",
                if n < happened { "some are lost" } else { "some happened twice, or were said not to" }
            ));
        }
    }
    if all.len() as i64 != COUNTERS {
        client.fail(format!("register: {} counters", all.len()));
    }
    Ok(())
}
