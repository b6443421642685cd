//! Parallel query: aggregates pages in the form in which storage nodes hold them, while tables are loaded, changed and
//! dropped. Each result must equal a row-by-row evaluation at the same snapshot.

use std::rc::Rc;
use std::sync::Arc;

use aurora_engine::{Mode, Table, Txn};
use aurora_page::{ExtentRef, ExtentState, LeafRef, OverflowRef, PageId, PageKind, Value};
use aurora_proto::Volume;
use aurora_scan::expr::{Arithmetic, Comparison, Expr};
use aurora_scan::{Aggregate, AggregateFunction, Counters, Job, Output, Partial, Plan, ScanError};
use aurora_store::ScanPage;

use super::load::{self, Known};
use super::{clients, rows};
use crate::database::client::Client;
use crate::database::session::{ClientContext, Fail, Task};

/// The ids of the scanning clients.
const SCANNERS: std::ops::RangeInclusive<u32> = 11..=12;

pub(super) fn start(context: &Rc<ClientContext>) -> Vec<Task> {
    let known = load::Shared::default();
    let mut tasks = load::start_with(context, &known);
    let work = async move |client: &Client| {
        let names = Known::names(&known);
        match names.get(client.below(names.len() as u64) as usize) {
            Some(name) => check_rows(client, name).await,
            None => Ok(()),
        }
    };
    tasks.extend(clients(context, SCANNERS, "scans", work));
    tasks
}

async fn check_rows(client: &Client, name: &str) -> Result<(), Fail> {
    let txn = client.begin(Mode::ReadOnly { at: None }).await?;
    let found = client.find_table(&txn, name).await?;
    // Skip a table that has just been dropped.
    let Some(table) = found else { return Ok(()) };
    let plan = plan(client).bind(&table.schema);
    let job = match plan {
        Ok(plan) => Arc::new(Job::new(plan, None, 1 << 20)),
        Err(error) => {
            client.fail(format!("scans: the plan does not fit its table: {error}"));
            return Ok(());
        }
    };
    let got = scan(client, &txn, &table, &job).await?;
    let mut one_by_one = Partial::new(job);
    let expected = rows(client, &txn, &table).await?;
    let expected = expected
        .iter()
        .try_for_each(|row| one_by_one.fold_row(row, &mut reject_overflow))
        .and_then(|()| one_by_one.finish());
    if let Ok(partial) = &got {
        count(client, &partial.counters);
    }
    let (at, got) = (txn.snapshot(), got.and_then(Partial::finish));
    if let (Ok(got), Ok(expected)) = (&got, &expected)
        && sorted(got) == sorted(expected)
    {
        return Ok(());
    }
    client.fail(format!(
        "scans: table {name} at {at} gives {got:?}, and its rows {expected:?}"
    ));
    Ok(())
}

fn count(client: &Client, counters: &Counters) {
    let (sealed, patched) = (counters.pages_sealed, counters.pages_patched);
    let plain = counters.pages - sealed - patched;
    let [all_sealed, all_patched, all_plain] = client.context.pages_scanned.get();
    let all = [
        all_sealed + sealed,
        all_patched + patched,
        all_plain + plain,
    ];
    client.context.pages_scanned.set(all);
}

fn sorted(rows: &[Vec<Value>]) -> Vec<String> {
    let mut texts: Vec<String> = rows.iter().map(|row| format!("{row:?}")).collect();
    texts.sort();
    texts
}

/// An overflow reader that always fails: no plan reads the column with long values.
fn reject_overflow(reference: OverflowRef) -> Result<Vec<u8>, String> {
    Err(format!("{reference:?} was asked for"))
}

/// A random plan: count, sum, min and max, with an optional filter and grouping.
fn plan(client: &Client) -> Plan {
    let column = |name: &str| Expr::column(name);
    let aggregate = |name: &str, function, of| (name.to_owned(), Aggregate { function, of });
    let filter = match client.below(3) {
        0 => Vec::new(),
        1 => vec![column("id").compare(Comparison::Lt, Expr::int(client.below(300) as i64))],
        _ => vec![column("seed").compare(Comparison::Ge, Expr::int(client.below(1 << 30) as i64))],
    };
    let keys = match client.chance(500) {
        true => Vec::new(),
        false => {
            let rest = column("id").arithmetic(Arithmetic::Mod, Expr::int(3));
            vec![("rest".to_owned(), rest)]
        }
    };
    let aggregates = vec![
        aggregate("len", AggregateFunction::Len, None),
        aggregate("sum", AggregateFunction::Sum, Some(column("seed"))),
        aggregate("first", AggregateFunction::Min, Some(column("id"))),
        aggregate("most", AggregateFunction::Max, Some(column("seed"))),
    ];
    Plan {
        filter,
        semi: Vec::new(),
        output: Output::Groups { keys, aggregates },
    }
}

/// Aggregates a table. The catalogue lists the extents, and the extent maps give their used pages.
async fn scan(
    client: &Client,
    txn: &Txn,
    table: &Arc<Table>,
    job: &Arc<Job>,
) -> Result<Result<Partial, ScanError>, Fail> {
    let at = txn.snapshot();
    let runs = client.step(|engine| engine.extents_of(table, at)).await?;
    let mut pages = Vec::new();
    for extent in runs.iter().flat_map(|run| run.first..run.first + run.count) {
        pages.extend(used_pages(client, table, (extent, at)).await?);
    }
    let (mut total, replies) = (Partial::new(job.clone()), client.scan(pages, at).await?);
    let merged = replies.iter().try_for_each(|pages| {
        let mut part = Partial::new(job.clone());
        (pages.iter()).try_for_each(|page| fold(&mut part, table, page))?;
        total.merge_wire(&part.into_wire())
    });
    Ok(merged.map(|()| total))
}

fn fold(part: &mut Partial, table: &Table, page: &ScanPage) -> Result<(), ScanError> {
    let leaf_of = |page| LeafRef::new(page).map_err(|error| ScanError::Long(error.to_string()));
    match page {
        ScanPage::Sealed { leaf, .. } if leaf.header().object == table.id => {
            part.fold_sealed(leaf, &mut reject_overflow)
        }
        ScanPage::Patched(leaf) if leaf.header().object == table.id => {
            part.fold_patched(leaf, &leaf_of(leaf.patches())?, &mut reject_overflow)
        }
        ScanPage::Plain(page) if page.kind() == PageKind::Leaf && page.object() == table.id => {
            part.fold_leaf(&leaf_of(page)?, None, &mut reject_overflow)
        }
        // Skip inner pages, overflow pages and index leaves.
        _ => Ok(()),
    }
}

/// The pages of an extent that the table uses, by its extent map.
async fn used_pages(
    client: &Client,
    table: &Table,
    (extent, at): (u64, aurora_page::Lsn),
) -> Result<Vec<PageId>, Fail> {
    let geometry = client.session.volume.geometry();
    let (map, index) = geometry.map_position(extent);
    let map = client.step(|engine| engine.page_at(map, at)).await?;
    let entry = match ExtentRef::new(&map).and_then(|map| map.get(index)) {
        Ok(entry) => entry,
        Err(error) => {
            client.fail(format!("scans: the map of extent {extent}: {error}"));
            return Ok(Vec::new());
        }
    };
    let is_own = entry.owner == table.id && entry.state == ExtentState::Linked;
    let pages = geometry.page_range(extent).enumerate();
    let used = pages.filter(|(bit, _)| is_own && entry.used >> bit & 1 == 1);
    Ok(used.map(|(_, page)| PageId(page)).collect())
}
