//! Writes multi-page values until the volume grows, and deletes them so that extents are freed. Each value is generated
//! from its row id and a version seed, so a page of another row or version is detected.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use aurora_engine::Mode;
use aurora_page::DataType;

use super::{
    clients, first, make_table, note_seeds, read_mode, rows, seeds, table, write_random_version,
};
use crate::database::client::Client;
use crate::database::session::{ClientContext, Fail, Task};

const ROWS: u64 = 24;

/// The possible version seeds of each row, with 0 for no row. There are several while a commit is in doubt.
type Rows = Rc<RefCell<BTreeMap<i64, Vec<i64>>>>;

pub(super) fn start(context: &Rc<ClientContext>) -> Vec<Task> {
    let known = Rows::default();
    let seen = known.clone();
    let verify = async move |client: &Client| check_rows(client, Some(&seen)).await;
    let mut tasks = vec![first(context, setup, verify)];
    let work = async move |client: &Client| match client.chance(200) {
        true => check_rows(client, None).await,
        false => write(client, &known).await,
    };
    // Each client writes its own rows, so it knows their expected values.
    tasks.extend(clients(context, 1..=3, "large", work));
    tasks
}

async fn setup(client: &Client) -> Result<(), Fail> {
    let columns = [("seed", DataType::Int64), ("body", DataType::Bytes)];
    make_table(client, "large", &columns).await?;
    Ok(())
}

/// Generates the value of a row version from its seed.
fn body(id: i64, seed: i64) -> Vec<u8> {
    let mut rng = crate::env::rng::Rng::new((id as u64) << 32 | seed as u64);
    let len = match rng.below(4) {
        0 => rng.below(60),
        1 => rng.below(2_000),
        _ => rng.below(12_000),
    };
    (0..len).map(|_| rng.bits() as u8).collect()
}

async fn write(client: &Client, known: &Rows) -> Result<(), Fail> {
    let mut txn = client.begin(Mode::ReadWrite).await?;
    let large = table(client, &txn, "large").await?;
    let mut after = BTreeMap::new();
    for _ in 0..client.between(1, 2) {
        let id = i64::from(client.number) * 1000 + client.below(ROWS) as i64;
        let seed = write_random_version(client, &mut txn, &large, id, body).await?;
        after.insert(id, seed);
    }
    let done = client.commit(&mut txn, None).await;
    note_seeds(&mut known.borrow_mut(), after, &done);
    done.map(drop)
}

async fn check_rows(client: &Client, known: Option<&Rows>) -> Result<(), Fail> {
    let mut txn = client.begin(read_mode(client)).await?;
    let large = table(client, &txn, "large").await?;
    let all = rows(client, &txn, &large).await?;
    let found = seeds(client, (all, txn.snapshot()), ("large", body)).await?;
    client.commit(&mut txn, None).await?;
    let Some(known) = known else { return Ok(()) };
    for (id, may_be) in known.borrow().iter() {
        let seed = found.get(id).copied().unwrap_or(0);
        if !may_be.contains(&seed) {
            client.fail(format!(
                "[10] large: row {id} is version {seed}, and should be one of {may_be:?}"
            ));
        }
    }
    Ok(())
}
