//! How the rows of a column are spread over its values.

use std::sync::Arc;

use aurora_datum::Datum;

/// The most common values of a column. All other values are assumed to be equally frequent.
#[derive(Clone)]
pub(in crate::optimize) struct Frequencies {
    /// In ascending order, each with its share of the rows.
    pub common: Arc<[(Datum, f64)]>,
    /// The share of the rows that have another value, and not null.
    pub other_share: f64,
    /// The number of distinct values, with the common ones.
    pub values: f64,
}

impl Frequencies {
    pub fn even(values: f64) -> Frequencies {
        Frequencies {
            common: Arc::new([]),
            other_share: 1.0,
            values,
        }
    }

    /// The exact frequencies of all values of a column.
    pub fn counted(mut values: Vec<&Datum>) -> Frequencies {
        let rows = values.len() as f64;
        values.retain(|value| !value.is_null());
        values.sort_unstable();
        let runs = values.chunk_by(|a, b| a == b);
        let common: Arc<[_]> = runs
            .map(|run| (run[0].clone(), run.len() as f64 / rows))
            .collect();
        Frequencies {
            other_share: 0.0,
            values: common.len() as f64,
            common,
        }
    }

    pub fn is_skewed(&self) -> bool {
        !self.common.is_empty()
    }

    /// The share of the most common value, if there is one.
    pub fn top_share(&self) -> f64 {
        self.common
            .iter()
            .map(|(_, share)| *share)
            .fold(0.0, f64::max)
    }

    fn other_values(&self) -> f64 {
        (self.values - self.common.len() as f64).max(1.0)
    }

    fn common_share(&self, value: &Datum) -> Option<f64> {
        let found = self.common.binary_search_by(|(own, _)| own.cmp(value));
        Some(self.common[found.ok()?].1)
    }

    /// The share of the rows that have a value.
    pub fn share_of(&self, value: &Datum) -> f64 {
        self.common_share(value)
            .unwrap_or(self.other_share / self.other_values())
    }

    /// The distinct values among some of the rows.
    pub fn values_among(&self, rows: f64) -> f64 {
        let is_present = |(_, share): &(Datum, f64)| 1.0 - (1.0 - share).powf(rows);
        let common: f64 = self.common.iter().map(is_present).sum();
        (common + self.other_values().min(rows * self.other_share)).max(1.0)
    }

    /// The share of all pairs of rows from two columns that have equal values.
    ///
    /// Values that are common in both count exactly. Of the remaining values, the column that has fewer is assumed to have
    /// only values of the other.
    pub fn share_of_pairs(&self, other: &Frequencies) -> f64 {
        let (mut pairs, mut both) = (0.0, 0.0);
        let mut unmatched =
            [self, other].map(|of| of.common.iter().map(|(_, share)| share).sum::<f64>());
        for (value, ours) in self.common.iter() {
            if let Some(theirs) = other.common_share(value) {
                (pairs, both) = (pairs + ours * theirs, both + 1.0);
                unmatched = [unmatched[0] - ours, unmatched[1] - theirs];
            }
        }
        // The pairs if each remaining value of `a` occurs in `b`.
        let contained = |(a, a_common): (&Frequencies, f64), (b, b_common): (&Frequencies, f64)| {
            a_common * b.other_share / b.other_values()
                + a.other_share * (b.other_share + b_common) / (b.values - both).max(1.0)
        };
        let (ours, theirs) = ((self, unmatched[0]), (other, unmatched[1]));
        (pairs + contained(ours, theirs).min(contained(theirs, ours))).max(1e-15)
    }
}

/// The distinct values among `taken` of some `rows` that are spread evenly over `values`.
pub(in crate::optimize) fn values_in_part(values: f64, rows: f64, taken: f64) -> f64 {
    let found = match taken < rows {
        true => values * (1.0 - (1.0 - taken / rows).powf(rows / values)),
        false => values,
    };
    found.min(taken).max(1.0)
}
