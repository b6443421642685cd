//! All rows of a relation of the catalog, kept for as long as the catalog does not change.

use std::sync::{Arc, OnceLock};

use aurora_datum::Datum;
use aurora_sql_catalog::SearchPath;
use parking_lot::Mutex;
use rustc_hash::FxHashMap;

use super::lookup::Sought;
use super::rows::Rows;

/// Each takes 24 bytes, and its text.
const VALUES_MAX: usize = 2 << 20;
const RELATIONS_MAX: usize = 256;

/// The positions of the rows with each value of a column.
type Positions = FxHashMap<Datum, Vec<usize>>;

pub struct Kept {
    pub rows: Rows,
    /// For each column that was searched.
    positions: Vec<OnceLock<Positions>>,
}

impl Kept {
    pub fn new(rows: Rows) -> Kept {
        Kept {
            positions: vec![OnceLock::new(); rows.first().map_or(0, Vec::len)],
            rows,
        }
    }

    fn values(&self) -> usize {
        self.rows.len() * self.positions.len()
    }

    /// The positions of the rows that may have such a value in a column.
    pub fn find(&self, column: usize, sought: &Sought) -> Vec<usize> {
        let (Sought::Values(values), Some(positions)) = (sought, self.positions.get(column)) else {
            let all = 0..self.rows.len();
            return all
                .filter(|at| sought.admits(&self.rows[*at][column]))
                .collect();
        };
        let positions = positions.get().unwrap_or_else(|| {
            let mut all = Positions::default();
            for (at, row) in self.rows.iter().enumerate() {
                all.entry(row[column].clone()).or_default().push(at);
            }
            positions.get_or_init(|| all)
        });
        let found = values.iter().filter_map(|value| positions.get(value));
        let mut found: Vec<usize> = found.flatten().copied().collect();
        found.sort_unstable();
        found
    }
}

/// Rows have names as a search path shows them, so each path has its own. The newest come first. A fork may inherit the
/// mutex locked, so nobody waits for it.
#[derive(Default)]
pub(super) struct KeptRelations(Mutex<Vec<Entry>>);

/// The number of a relation, a search path, and the rows as that path shows them.
type Entry = (usize, Arc<SearchPath>, Arc<Kept>);

impl KeptRelations {
    pub fn get(&self, number: usize, path: &Arc<SearchPath>) -> Option<Arc<Kept>> {
        let all = self.0.try_lock()?;
        let found = all.iter().find(|of| of.0 == number && of.1 == *path)?;
        Some(found.2.clone())
    }

    pub fn insert(&self, number: usize, path: &Arc<SearchPath>, kept: &Arc<Kept>) {
        let Some(mut all) = self.0.try_lock().filter(|_| kept.values() <= VALUES_MAX) else {
            return;
        };
        all.insert(0, (number, path.clone(), kept.clone()));
        all.truncate(RELATIONS_MAX);
        let mut values = 0;
        all.retain(|(.., kept)| {
            values += kept.values();
            values <= VALUES_MAX
        });
    }
}
