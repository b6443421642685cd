//! Bulk loads that are interrupted by crashes, aborts, concurrent writes and table drops.
//!
//! Only loads write even keys, and each load must be atomic. Transactions write odd keys concurrently, and a load must
//! preserve their changes. A load commits by *linking* its pages into the table.
//!
//! At the end, no extent of an unlinked load may remain (`check::structure`), and every copy must have all the blobs
//! that its pages need.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use aurora_engine::{EngineError, Load, Mode, Table};
use aurora_page::{DataType, Value};

use super::{first, make_table, note_seeds, rows, seeded_row, seeds, table, write_random_version};
use crate::database::client::Client;
use crate::database::session::{ClientContext, Fail, Task};

/// The number of clients that run bulk loads. Each has its own tables.
const LOADERS: u32 = 2;
/// The maximum number of tables per loader. At the maximum, a loader may drop one.
const TABLES: usize = 2;
/// The exclusive upper bound of the keys.
const KEYS: u64 = 300;
/// Rows between two pauses of a load.
const ROWS_AT_ONCE: usize = 24;

/// Maps each row's key to the random seed from which its current value is generated.
type Rows = BTreeMap<i64, i64>;

/// The possible contents of a table.
#[derive(Clone, Debug, Default)]
struct Contents {
    /// The possible states of the rows with even keys. The table must match one of them entirely. There are several
    /// while a load's commit is in doubt.
    even_states: Vec<Rows>,
    /// The possible seeds of each row with an odd key. Seed 0 means that the row does not exist.
    odd: BTreeMap<i64, Vec<i64>>,
}

/// The existing tables. A table is removed from here just before it is dropped.
#[derive(Default)]
pub(super) struct Known {
    tables: BTreeMap<String, Contents>,
    named: u64,
}

pub(super) type Shared = Rc<RefCell<Known>>;

impl Known {
    /// Names of the tables.
    pub(super) fn names(known: &Shared) -> Vec<String> {
        known.borrow().tables.keys().cloned().collect()
    }
}

pub(super) fn start(context: &Rc<ClientContext>) -> Vec<Task> {
    start_with(context, &Shared::default())
}

/// Starts the workload with a table registry that the caller can read.
pub(super) fn start_with(context: &Rc<ClientContext>, known: &Shared) -> Vec<Task> {
    let seen = known.clone();
    let verify = async move |client: &Client| verify(client, &seen).await;
    let mut tasks = vec![first(context, async |_| Ok(()), verify)];
    tasks.extend(clients(context, known));
    tasks
}

/// Creates the loaders, and one client that changes rows in transactions.
pub(super) fn clients(context: &Rc<ClientContext>, known: &Shared) -> Vec<Task> {
    let known = known.clone();
    super::clients(context, 1..=LOADERS + 1, "load", async move |client| {
        let done = match client.number {
            1..=LOADERS => act(client, &known).await,
            _ => change(client, &known).await,
        };
        match done {
            // These errors are expected: during a load, another client may insert into the empty table, or the
            // table may be dropped.
            Err(Fail::Refused(
                EngineError::TableNotEmpty { .. }
                | EngineError::TableDropped { .. }
                | EngineError::UnknownTable { .. },
            )) => Ok(()),
            done => done,
        }
    })
}

/// Checks every table.
pub(super) async fn verify(client: &Client, known: &Shared) -> Result<(), Fail> {
    for name in Known::names(known) {
        check_rows(client, known, &name).await?;
    }
    Ok(())
}

/// Runs a loader's next random action: create, load, check or drop one of its tables.
async fn act(client: &Client, known: &Shared) -> Result<(), Fail> {
    let own = format!("load{}_", client.number);
    let mut names = Known::names(known);
    names.retain(|name| name.starts_with(&own));
    let chosen = names.get(client.below(names.len() as u64) as usize);
    match (chosen, client.below(10)) {
        (Some(name), 0) if names.len() >= TABLES => drop_table(client, known, name).await,
        (Some(name), 0..3) => check_rows(client, known, name).await,
        (Some(name), 3..7) => load(client, known, name).await,
        (Some(name), _) if names.len() >= TABLES => load(client, known, name).await,
        _ => {
            let count = {
                let mut known = known.borrow_mut();
                known.named += 1;
                known.named
            };
            let name = format!("{own}{count}");
            let columns = [("seed", DataType::Int64), ("body", DataType::Bytes)];
            make_table(client, &name, &columns).await?;
            let empty = Contents {
                even_states: vec![Rows::new()],
                odd: BTreeMap::new(),
            };
            known.borrow_mut().tables.insert(name.clone(), empty);
            load(client, known, &name).await
        }
    }
}

async fn drop_table(client: &Client, known: &Shared, name: &str) -> Result<(), Fail> {
    known.borrow_mut().tables.remove(name);
    let dropped = client
        .step(|engine| engine.drop_table(name, client.now_us()))
        .await?;
    client.confirm(dropped).await
}

/// Generates the value of a row version from its seed. Some values are longer than a page.
fn body(id: i64, seed: i64) -> Vec<u8> {
    let mut rng = crate::env::rng::Rng::new((id as u64) << 32 | seed as u64);
    let len = match rng.below(40) {
        0 => rng.below(6_000),
        1..12 => rng.below(30),
        _ => rng.below(260),
    };
    (0..len).map(|_| rng.bits() as u8).collect()
}

/// Runs one load. An error aborts it, as dropping a load handle does.
async fn load(client: &Client, known: &Shared, name: &str) -> Result<(), Fail> {
    let txn = client.begin(Mode::ReadWrite).await?;
    let table = table(client, &txn, name).await?;
    drop(txn);
    let now = client.now_us();
    let is_empty = client.step(|engine| engine.is_empty(&table)).await?;
    // Use a load that merges with existing rows if the table has any, and sometimes for an empty table too.
    let merges = !is_empty || client.chance(200);
    let mut load = client
        .step(|engine| match merges {
            true => engine.begin_merging_load(&table, now),
            false => engine.begin_load(&table, now),
        })
        .await?;
    let done = fill_and_link(client, known, &table, &mut load).await;
    if done.is_err() {
        client.session.engine().load_abort(&mut load);
    }
    done
}

async fn fill_and_link(
    client: &Client,
    known: &Shared,
    table: &Arc<Table>,
    load: &mut Load,
) -> Result<(), Fail> {
    let count = match client.below(4) {
        0 => client.between(0, 5),
        1 => client.between(5, 60),
        _ => client.between(60, KEYS / 2),
    };
    let mut new = Rows::new();
    for _ in 0..count {
        let id = 2 * client.below(KEYS / 2) as i64;
        new.insert(id, client.between(1, 1 << 30) as i64);
    }
    // A merging load includes the table's existing rows as of the LSN `load.base()`. Keep a snapshot open at that LSN,
    // because linking reads the table there too.
    let at = load.base();
    let txn = match at {
        Some(_) => Some(client.begin(Mode::ReadOnly { at }).await?),
        None => None,
    };
    let stored = match &txn {
        Some(txn) => {
            let all = rows(client, txn, table).await?;
            seeds(client, (all, txn.snapshot()), ("load", body)).await?
        }
        None => Rows::new(),
    };
    load.note_base_rows(stored.len() as u64);
    let mut merged = stored.clone();
    for (id, seed) in &new {
        if merged.insert(*id, *seed).is_some() {
            let key = table.key(&[Value::Int(*id)]).map_err(Fail::Refused)?;
            load.note_overlap(&key);
        }
    }
    let abort_at = match client.chance(150) {
        true => Some(client.below(merged.len() as u64 + 1) as usize),
        false => None,
    };
    for (index, (id, seed)) in merged.iter().enumerate() {
        if abort_at == Some(index) {
            client.note(format_args!("aborts the load of {}", table.name));
            return Err(Fail::Gone);
        }
        let row = seeded_row(*id, *seed, body);
        client
            .step(|engine| engine.load_push(load, &row, client.now_us()))
            .await?;
        store_blobs(client, load).await?;
        if index % ROWS_AT_ONCE == 0 {
            client.pause(500, 60_000).await;
        }
    }
    client
        .step(|engine| engine.load_finish(load, client.now_us()))
        .await?;
    store_blobs(client, load).await?;
    let even = merged.into_iter().filter(|(id, _)| id % 2 == 0).collect();
    link(client, known, load, even).await
}

/// Stores each finished blob on a write quorum, then logs its references.
async fn store_blobs(client: &Client, load: &mut Load) -> Result<(), Fail> {
    while let Some(part) = load.take_part() {
        if client.store(&part).await? {
            client
                .step(|engine| engine.load_stored(load, part.blob, client.now_us()))
                .await?;
        }
    }
    Ok(())
}

async fn link(client: &Client, known: &Shared, load: &mut Load, after: Rows) -> Result<(), Fail> {
    let name = load.table().name.clone();
    let linked = client
        .step(|engine| engine.load_link(load, client.now_us()))
        .await?;
    if let Some(contents) = known.borrow_mut().tables.get_mut(&name) {
        contents.even_states.push(after.clone());
    }
    let rows = after.len();
    client.note(format_args!(
        "links {rows} loaded rows of {name} at {}",
        linked.lsn
    ));
    client.acknowledged(linked).await?;
    if let Some(contents) = known.borrow_mut().tables.get_mut(&name) {
        contents.even_states = vec![after];
    }
    Ok(())
}

/// Upserts and deletes rows with odd keys, concurrently with loads.
async fn change(client: &Client, known: &Shared) -> Result<(), Fail> {
    let names = Known::names(known);
    let Some(name) = names.get(client.below(names.len() as u64) as usize) else {
        return Ok(());
    };
    let mut txn = client.begin(Mode::ReadWrite).await?;
    let found = client.find_table(&txn, name).await?;
    // Skip a table that has just been dropped.
    let Some(table) = found else { return Ok(()) };
    let mut after = BTreeMap::new();
    for _ in 0..client.between(1, 4) {
        let id = 2 * client.below(KEYS / 2) as i64 + 1;
        let seed = write_random_version(client, &mut txn, &table, id, body).await?;
        after.insert(id, seed);
    }
    let done = client.commit(&mut txn, None).await;
    let mut known = known.borrow_mut();
    let Some(contents) = known.tables.get_mut(name) else {
        return Ok(());
    };
    note_seeds(&mut contents.odd, after, &done);
    done.map(drop)
}

/// Checks a table against its possible contents. A durable read on the current writer also resolves in-doubt loads.
async fn check_rows(client: &Client, known: &Shared, name: &str) -> Result<(), Fail> {
    let mut txn = client.begin(Mode::ReadWrite).await?;
    let at = txn.snapshot();
    let table = table(client, &txn, name).await?;
    let all = rows(client, &txn, &table).await?;
    let found = seeds(client, (all, at), ("load", body)).await?;
    client.commit(&mut txn, None).await?;
    let (even, odd): (Rows, Rows) = found.into_iter().partition(|(id, _)| id % 2 == 0);
    let mut known = known.borrow_mut();
    let Some(contents) = known.tables.get_mut(name) else {
        return Ok(());
    };
    if !contents.even_states.contains(&even) {
        let may_be: Vec<usize> = contents.even_states.iter().map(Rows::len).collect();
        let closest = contents.even_states.iter().map(|rows| {
            let same = |(id, seed): &(&i64, &i64)| rows.get(id) == Some(seed);
            even.iter().filter(same).count()
        });
        let same = closest.max().unwrap_or(0);
        client.fail(format!(
            "[10] load: table {name} at {at} has {} loaded rows, of which at most {same} are of one load; it should have all of {may_be:?} rows of one",
            even.len()
        ));
    }
    if client.is_current() {
        contents.even_states = vec![even];
    }
    // Odd keys change concurrently, so they are checked only after the run has quiesced.
    if client.context.quiesced.get() {
        for (id, may_be) in &contents.odd {
            let seed = odd.get(id).copied().unwrap_or(0);
            if !may_be.contains(&seed) {
                client.fail(format!(
                    "[10] load: row {id} of {name} is version {seed}, and should be one of {may_be:?}"
                ));
            }
        }
        if let Some(id) = odd.keys().find(|id| !contents.odd.contains_key(id)) {
            client.fail(format!("load: row {id} of {name} was written by nobody"));
        }
    }
    Ok(())
}
