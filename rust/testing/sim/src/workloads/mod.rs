//! Client workloads for database runs, and their shared helpers.
//!
//! Each workload has a setup, clients that run until the faults end, and a final verification. Each module's header
//! states its invariants.

pub(crate) mod append;
mod bank;
mod bulk;
mod ddl;
mod endpoints;
mod followed;
mod graph;
mod indexes;
mod large;
mod load;
mod lookups;
mod register;
mod replicas;
mod ring;
mod scans;
mod snapshots;
mod undo;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::sync::Arc;

use aurora_engine::{
    Attempt, Commit, EngineError, IndexCursor, Isolation, LockWaitPolicy, Mode, RangeSpec, RowView,
    Table, TableSpec, Txn,
};
use aurora_page::{DataType, Lsn, Schema, Value};

use crate::database::client::{Actor, Client};
use crate::database::session::{ClientContext, Fail, Task};

pub use graph::{Anomaly, History, Transaction};

/// A client workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Workload {
    /// Rows that point to each other in a ring.
    Ring,
    /// Accounts with a constant sum.
    Bank,
    /// List appends, checked for dependency cycles.
    Append,
    /// Counters whose increments carry idempotency tokens.
    Register,
    /// Values of many pages, and growth through many segments.
    Large,
    /// Tables that are created and dropped while rows are written.
    Ddl,
    /// Snapshots that stay open while old page versions are garbage collected.
    Snapshots,
    /// A table and its indexes, of which one is built and dropped under load.
    Indexes,
    /// Bulk loads with crashes, aborts and concurrent writes.
    Load,
    /// Reads on replicas, and failovers.
    Replicas,
    /// Replicas and failovers during bulk loads and DDL.
    Followed,
    /// Reads and writes during backtracks.
    Undo,
    /// Parallel queries over tables that are loaded and changed.
    Scans,
    /// Sessions at the reader endpoint, and a journal that fills segments.
    Endpoints,
    /// Spilled transactions that change ranges of rows, with replicas and failovers.
    Bulk,
    /// Lookups that read excerpts from a disk cache, with replicas and failovers.
    Lookups,
}

impl Workload {
    /// All workloads.
    pub const ALL: [Workload; 16] = [
        Workload::Ring,
        Workload::Bank,
        Workload::Append,
        Workload::Register,
        Workload::Large,
        Workload::Ddl,
        Workload::Snapshots,
        Workload::Indexes,
        Workload::Load,
        Workload::Replicas,
        Workload::Undo,
        Workload::Scans,
        Workload::Followed,
        Workload::Endpoints,
        Workload::Bulk,
        Workload::Lookups,
    ];

    /// Whether the workload has replicas and failovers.
    pub(crate) fn has_replicas(self) -> bool {
        matches!(
            self,
            Workload::Replicas
                | Workload::Followed
                | Workload::Endpoints
                | Workload::Bulk
                | Workload::Lookups
        )
    }

    /// Creates the workload's tasks: the setup first, then the clients.
    pub(crate) fn start(self, context: &Rc<ClientContext>) -> Vec<Task> {
        match self {
            Workload::Ring => ring::start(context),
            Workload::Bank => bank::start(context),
            Workload::Append => append::start(context),
            Workload::Register => register::start(context),
            Workload::Large => large::start(context),
            Workload::Ddl => ddl::start(context),
            Workload::Snapshots => snapshots::start(context),
            Workload::Indexes => indexes::start(context),
            Workload::Load => load::start(context),
            Workload::Replicas => replicas::start(context),
            Workload::Undo => undo::start(context),
            Workload::Scans => scans::start(context),
            Workload::Followed => followed::start(context),
            Workload::Endpoints => endpoints::start(context),
            Workload::Bulk => bulk::start(context),
            Workload::Lookups => lookups::start(context),
        }
    }
}

/// Creates a client task that waits for the setup and then repeats `work` until the faults end.
fn repeat(context: &Rc<ClientContext>, number: u32, work: impl AsyncFn(&Actor) + 'static) -> Task {
    let actor = Actor::new(context, number);
    Box::pin(async move {
        actor.when_ready().await;
        while !actor.ending() {
            work(&actor).await;
            actor.pause(5_000, 150_000).await;
        }
    })
}

/// Creates one client task for each id in `numbers`, which runs `work` on the newest writer. A non-retryable engine
/// error fails the run, with `name` in the message.
fn clients(
    context: &Rc<ClientContext>,
    numbers: RangeInclusive<u32>,
    name: &'static str,
    work: impl AsyncFn(&Client) -> Result<(), Fail> + Clone + 'static,
) -> Vec<Task> {
    let turn = async move |actor: &Actor| {
        let client = &actor.connect().await;
        check_refusal(client, name, work(client).await);
    };
    numbers.map(|n| repeat(context, n, turn.clone())).collect()
}

fn check_refusal(client: &Client, name: &str, done: Result<(), Fail>) {
    if let Err(Fail::Refused(error)) = done {
        client.fail(format!("{name}: refused: {error}"));
    }
}

/// Treats the read-only error of a replica or a demoted writer as success.
fn allow_read_only(done: Result<(), Fail>) -> Result<(), Fail> {
    match done {
        Err(Fail::Refused(EngineError::ReadOnlyInstance { .. })) => Ok(()),
        done => done,
    }
}

/// Creates the first client task. It runs `setup`, and then `verify` once the run has quiesced.
fn first(
    context: &Rc<ClientContext>,
    setup: impl AsyncFn(&Client) -> Result<(), Fail> + 'static,
    verify: impl AsyncFn(&Client) -> Result<(), Fail> + 'static,
) -> Task {
    let actor = Actor::new(context, 0);
    Box::pin(async move {
        loop {
            let client = actor.connect().await;
            let done = async {
                let now = client.now_us();
                if let Some(commit) = client.step(|engine| engine.bootstrap(now)).await? {
                    client.durable(commit.lsn).await?;
                }
                setup(&client).await
            };
            match done.await {
                Ok(()) => break,
                Err(Fail::Refused(error)) => {
                    return client.fail(format!("the setup is refused: {error}"));
                }
                Err(_) => client.sleep(30_000).await,
            }
        }
        actor.note(format_args!("the setup is done"));
        if let Some(newest) = &*actor.context.newest.borrow() {
            actor.context.ready_at.set(newest.engine().published());
        }
        actor.context.ready.set(true);
        while !actor.context.verified.get() {
            actor.sleep(200_000).await;
            if !actor.ending() || !actor.context.quiesced.get() {
                continue;
            }
            let client = actor.connect().await;
            let done = async {
                verify(&client).await?;
                list_extents(&client).await
            };
            match done.await {
                Ok(()) => client.context.verified.set(true),
                Err(Fail::Refused(error)) => {
                    return client.fail(format!("the final check is refused: {error}"));
                }
                Err(_) => {}
            }
        }
    })
}

/// Records each table's and index's extents from the catalogue, for the structure check.
async fn list_extents(client: &Client) -> Result<(), Fail> {
    while client.step(|engine| engine.sweep(client.now_us())).await? {}
    let at = client.session.engine().published();
    client.durable(at).await?;
    let tables = client.step(|engine| engine.tables(at)).await?;
    let mut listed = Vec::new();
    for table in tables {
        let trees = table.indexes.iter().map(|index| index.tree.clone());
        for tree in std::iter::once(table.clone()).chain(trees) {
            let runs = client.step(|engine| engine.extents_of(&tree, at)).await?;
            listed.push((tree, runs));
        }
    }
    *client.context.tables.borrow_mut() = listed;
    Ok(())
}

/// Builds a schema with the primary key `id int64`, followed by `columns`.
pub fn schema(columns: &[(&str, DataType)]) -> Schema {
    Schema::not_null(&[&[("id", DataType::Int64)][..], columns].concat(), 1)
        .expect("a valid schema")
}

/// Creates a table unless it exists.
async fn make_table(
    client: &Client,
    name: &str,
    columns: &[(&str, DataType)],
) -> Result<Arc<Table>, Fail> {
    make_table_with(client, name, TableSpec::new(schema(columns))).await
}

/// Creates a table from a specification, which may include indexes, unless it exists.
async fn make_table_with(client: &Client, name: &str, spec: TableSpec) -> Result<Arc<Table>, Fail> {
    let (table, commit) = client
        .step(|engine| engine.create_table_with(name, &spec, true, client.now_us()))
        .await?;
    match commit {
        Some(commit) => drop(client.acknowledged(commit).await?),
        // The table already exists, because an earlier attempt with an unknown outcome created it. Wait until that
        // commit is durable.
        None => {
            let published = client.session.engine().published();
            client.durable(published).await?;
        }
    }
    Ok(table)
}

/// Commits `rows` to `table` in one transaction.
async fn populate(
    client: &Client,
    table: &Arc<Table>,
    rows: impl Iterator<Item = Vec<Value>>,
) -> Result<(), Fail> {
    let mut txn = client.begin(Mode::ReadWrite).await?;
    for row in rows {
        upsert(client, &mut txn, table, row).await?;
    }
    client.commit(&mut txn, None).await.map(drop)
}

async fn upsert(
    client: &Client,
    txn: &mut Txn,
    table: &Arc<Table>,
    row: Vec<Value>,
) -> Result<(), Fail> {
    client
        .step(|engine| engine.upsert(txn, table, row.clone()))
        .await
}

/// Deletes one row by id. Returns whether it existed.
async fn delete(client: &Client, txn: &mut Txn, table: &Arc<Table>, id: i64) -> Result<bool, Fail> {
    let key = table.key(&[Value::Int(id)]).map_err(Fail::Refused)?;
    client.step(|engine| engine.delete(txn, table, &key)).await
}

fn values(rows: Vec<RowView>) -> Attempt<Vec<Vec<Value>>> {
    rows.iter().map(RowView::values).collect()
}

/// Reads the remaining rows of an index cursor.
async fn index_rows(
    client: &Client,
    txn: &Txn,
    mut cursor: IndexCursor,
) -> Result<Vec<Vec<Value>>, Fail> {
    let mut all = Vec::new();
    while let Some(block) = client
        .step(|engine| cursor.next_rows(engine, txn)?.map(values).transpose())
        .await?
    {
        all.extend(block);
    }
    Ok(all)
}

/// Generates the value of a row version from its id and seed.
type Body = fn(i64, i64) -> Vec<u8>;

fn seeded_row(id: i64, seed: i64, body: Body) -> Vec<Value> {
    let body = Value::Bytes(body(id, seed));
    vec![Value::Int(id), Value::Int(seed), body]
}

/// Writes a new version of a row and returns its seed, or deletes the row and returns 0.
async fn write_random_version(
    client: &Client,
    txn: &mut Txn,
    table: &Arc<Table>,
    id: i64,
    body: Body,
) -> Result<i64, Fail> {
    if client.chance(300) {
        delete(client, txn, table, id).await?;
        return Ok(0);
    }
    let seed = client.between(1, 1 << 30) as i64;
    upsert(client, txn, table, seeded_row(id, seed, body)).await?;
    Ok(seed)
}

/// Checks that each row (id, seed, body) has the value that `body(id, seed)` generates. Returns each row's seed by id.
async fn seeds(
    client: &Client,
    (rows, at): (Vec<Vec<Value>>, Lsn),
    (name, body): (&str, impl Fn(i64, i64) -> Vec<u8>),
) -> Result<BTreeMap<i64, i64>, Fail> {
    let mut found = BTreeMap::new();
    for row in rows {
        let (id, seed) = (int(&row, 0), int(&row, 1));
        let value = match row.get(2) {
            Some(Value::Bytes(bytes)) => bytes.clone(),
            Some(Value::Overflow(reference)) => {
                client
                    .step(|engine| engine.read_overflow(at, *reference))
                    .await?
            }
            other => {
                client.fail(format!("{name}: row {id} at {at} holds {other:?}"));
                continue;
            }
        };
        if value != body(id, seed) {
            let len = value.len();
            client.fail(format!(
                "{name}: row {id} of version {seed} at {at} has {len} bytes that are not its own"
            ));
        }
        found.insert(id, seed);
    }
    Ok(found)
}

/// Updates the possible versions of each row after a commit. A version is identified by the seed that generates its
/// value, with 0 for a missing row. `written` has the commit's seeds, and `done` is its outcome.
fn note_seeds(
    known: &mut BTreeMap<i64, Vec<i64>>,
    written: BTreeMap<i64, i64>,
    done: &Result<Commit, Fail>,
) {
    for (id, seed) in written {
        let may_be = known.entry(id).or_insert_with(|| vec![0]);
        match done {
            Ok(_) => *may_be = vec![seed],
            Err(Fail::InDoubt) => may_be.push(seed),
            Err(_) => {}
        }
    }
}

/// Looks up a table, and fails the run if it is missing.
async fn table(client: &Client, txn: &Txn, name: &str) -> Result<Arc<Table>, Fail> {
    let found = client.find_table(txn, name).await?;
    if found.is_none() {
        let at = txn.snapshot();
        client.fail(format!("[10] table {name} is not there at {at}"));
    }
    found.ok_or(Fail::Gone)
}

/// Reads one row by id.
async fn get(
    client: &Client,
    txn: &Txn,
    table: &Arc<Table>,
    id: i64,
) -> Result<Option<Vec<Value>>, Fail> {
    let key = table.key(&[Value::Int(id)]).map_err(Fail::Refused)?;
    client
        .step(|engine| {
            let row = engine.get(txn, table, &key)?;
            row.map(|row| row.values()).transpose()
        })
        .await
}

/// A random isolation level. Every level prevents lost updates if rows are read with [`get_for_write`].
fn level(client: &Client) -> Isolation {
    match client.below(4) {
        0 => Isolation::ReadCommitted,
        1 => Isolation::Serializable,
        _ => Isolation::Snapshot,
    }
}

/// Reads a row for a read-modify-write. Always locks it at READ COMMITTED, where nothing else detects a concurrent
/// change, and sometimes at other levels.
async fn get_for_write(
    client: &Client,
    txn: &mut Txn,
    table: &Arc<Table>,
    id: i64,
) -> Result<Option<Vec<Value>>, Fail> {
    if txn.isolation() != Isolation::ReadCommitted && client.chance(700) {
        return get(client, txn, table, id).await;
    }
    let key = table.key(&[Value::Int(id)]).map_err(Fail::Refused)?;
    let waiting = match client.chance(100) {
        true => LockWaitPolicy::NoWait,
        false => LockWaitPolicy::Wait,
    };
    if client.session.alive.get() {
        client.session.engine().begin_statement(txn);
    }
    client
        .step(|engine| {
            let row = engine.get_for_update(txn, table, &key, waiting)?;
            row.map(|row| row.values()).transpose()
        })
        .await
}

/// Reads all rows of a table.
async fn rows(client: &Client, txn: &Txn, table: &Arc<Table>) -> Result<Vec<Vec<Value>>, Fail> {
    rows_in(client, txn, table, RangeSpec::default()).await
}

/// Reads the rows of a range.
async fn rows_in(
    client: &Client,
    txn: &Txn,
    table: &Arc<Table>,
    range: RangeSpec,
) -> Result<Vec<Vec<Value>>, Fail> {
    let mut cursor = client
        .step(|engine| engine.range(txn, table, range.clone()))
        .await?;
    let mut all = Vec::new();
    loop {
        let block = client
            .step(|engine| match cursor.next_block(engine)? {
                Some(block) => values(block.rows()?).map(Some),
                None => Ok(None),
            })
            .await?;
        let Some(block) = block else { break };
        all.extend(block);
    }
    client.context.reads.set(client.context.reads.get() + 1);
    Ok(all)
}

/// Reads all rows through the table's first index.
async fn rows_by_index(
    client: &Client,
    txn: &Txn,
    table: &Arc<Table>,
) -> Result<Vec<Vec<Value>>, Fail> {
    let Some(index) = table.indexes.first().cloned() else {
        client.fail(format!("[10] an index of table {} is gone", table.name));
        return Err(Fail::Gone);
    };
    let cursor = client
        .step(|engine| engine.index_range(txn, table, &index, RangeSpec::default()))
        .await?;
    index_rows(client, txn, cursor).await
}

/// Changes one column of one row.
async fn set(
    client: &Client,
    txn: &mut Txn,
    table: &Arc<Table>,
    id: i64,
    value: Value,
) -> Result<bool, Fail> {
    let key = table.key(&[Value::Int(id)]).map_err(Fail::Refused)?;
    client
        .step(|engine| engine.update(txn, table, &key, vec![(1, value.clone())]))
        .await
}

/// Returns the integer in a row's column, or `i64::MIN` if the column holds none.
fn int(row: &[Value], column: usize) -> i64 {
    match row.get(column) {
        Some(Value::Int(n)) => *n,
        _ => i64::MIN,
    }
}

/// Picks a random transaction mode for reading current data. A read-only transaction sees only durable commits. A
/// read-write transaction also sees newer ones, and its commit waits until those are durable.
fn read_mode(client: &Client) -> Mode {
    match client.chance(500) {
        true => Mode::ReadWrite,
        false => Mode::ReadOnly { at: None },
    }
}
