//! `ts_stat`: how often each lexeme occurs in a set of vectors.

use std::collections::BTreeMap;

use super::vector::{TsVector, weight_of};
use crate::error::{Result, check_size};
use crate::interrupt::spend;
use crate::value::Datum;

/// The documents and the occurrences of each lexeme.
pub struct LexemeCounts {
    /// One bit for each weight that counts. Zero counts everything.
    weights: u8,
    counts: BTreeMap<String, [usize; 2]>,
    bytes: usize,
}

impl LexemeCounts {
    /// `weights` has letters like `AB`, or is empty.
    pub fn new(weights: &str) -> LexemeCounts {
        let weights = weights
            .chars()
            .filter_map(weight_of)
            .fold(0, |all, weight| all | 1 << weight);
        LexemeCounts {
            weights,
            counts: BTreeMap::new(),
            bytes: 0,
        }
    }

    /// Takes a `tsvector` or null.
    pub fn add(&mut self, vector: &Datum) -> Result<()> {
        const ROW_BYTES: usize = 128;
        for (lexeme, positions) in vector.downcast().into_iter().flat_map(TsVector::entries) {
            let occurrences = match self.weights {
                0 => positions.count().max(1),
                weights => positions
                    .filter(|of| weights & (1 << of.weight) != 0)
                    .count(),
            };
            if occurrences > 0 {
                let length = lexeme.len();
                let counts = self.counts.entry(lexeme.into_owned()).or_default();
                self.bytes += if counts[0] == 0 {
                    ROW_BYTES + length
                } else {
                    0
                };
                *counts = [counts[0] + 1, counts[1] + occurrences];
            }
        }
        check_size(self.bytes)?;
        spend(vector.work())
    }

    /// In descending order of the lexemes, as in PostgreSQL.
    pub fn into_rows(self) -> Vec<Vec<Datum>> {
        let row = |(lexeme, [documents, occurrences]): (String, [usize; 2])| {
            vec![
                Datum::text(lexeme),
                Datum::count(documents),
                Datum::count(occurrences),
            ]
        };
        self.counts.into_iter().rev().map(row).collect()
    }
}
