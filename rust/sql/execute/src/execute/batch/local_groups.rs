//! Finds the rows of a batch that have equal keys, so that a table of groups has to look up only one of them.
//!
//! Reports group by a few attributes with few values. Each key then has a small *code*, the codes combine like the digits
//! of a number, and an array maps that number to its group. This needs no hash and compares no strings:
//!
//! ```text
//!   country   code  year  code   combined   group
//!   France    0     2024  1      0 * 2 + 1  0
//!   Spain     1     2023  0      1 * 2 + 0  1
//!   France    0     2024  1      0 * 2 + 1  0
//! ```

use std::sync::Arc;

use super::column::{Data, Texts};
use super::hash::{ABSENT, hash_of_wide, hash_rows};
use super::key_table::KeyTable;
use super::vector::Vector;

/// The array has at most so many entries for each row of the batch.
const CODES_PER_ROW_MAX: usize = 8;
/// The strings of a larger join table get no codes, because a query may read few of them.
const SHARED_ROWS_MAX: usize = 1 << 16;
/// In a column of so few rows, the number of a row serves as its code.
const FEW_ROWS_MAX: usize = 32;
/// The table for so many short texts fits in the fastest CPU cache.
const SHORT_TEXTS_MAX: usize = 256;

/// The keys of a batch, without most of their repetitions, in the order of their first rows.
pub(crate) struct LocalGroups {
    pub keys: Vec<Vector>,
    pub hashes: Vec<u64>,
    /// For each row, the position of its key. `None` if each row has its own.
    positions: Option<Vec<u32>>,
}

impl LocalGroups {
    pub fn new(mut keys: Vec<Vector>, len: usize) -> LocalGroups {
        let (mut positions, mut count) = (None, len);
        if let Some(mut codes) = combined(&keys, len) {
            let firsts = Arc::new(codes.renumber());
            keys.iter_mut().for_each(|key| *key = key.take(&firsts));
            (positions, count) = (Some(codes.values), firsts.len());
        }
        LocalGroups {
            hashes: hash_rows(&keys, count),
            keys,
            positions,
        }
    }

    /// Turns a number for each key into one for each row.
    pub fn spread(self, numbers: Vec<u32>) -> Vec<u32> {
        let Some(mut positions) = self.positions else {
            return numbers;
        };
        positions
            .iter_mut()
            .for_each(|at| *at = numbers[*at as usize]);
        positions
    }
}

/// A number below `count` for each row. Rows with one number have equal keys.
struct Codes {
    values: Vec<u32>,
    count: usize,
}

impl Codes {
    /// Numbers the codes in the order of their first rows, and returns those.
    fn renumber(&mut self) -> Vec<u32> {
        let (mut numbers, mut firsts) = (vec![ABSENT; self.count], Vec::new());
        for (row, code) in self.values.iter_mut().enumerate() {
            let number = &mut numbers[*code as usize];
            if *number == ABSENT {
                *number = firsts.len() as u32;
                firsts.push(row as u32);
            }
            *code = *number;
        }
        self.count = firsts.len();
        firsts
    }

    fn of_numbers(key: &Vector, numbers: &[i64], count_max: usize) -> Option<Codes> {
        // Most keys that are too far apart show that in their first rows.
        let first = *numbers.first()?;
        if numbers
            .iter()
            .take(16)
            .any(|number| number.abs_diff(first) >= count_max as u64)
        {
            return None;
        }
        let bounds = |(low, high): (i64, i64), number: &i64| (low.min(*number), high.max(*number));
        let (low, high) = numbers.iter().fold((first, first), bounds);
        let null = u32::try_from(high.abs_diff(low))
            .ok()
            .filter(|span| (*span as usize) < count_max)?
            + 1;
        let mut values: Vec<_> = numbers
            .iter()
            .map(|number| number.wrapping_sub(low) as u32)
            .collect();
        let nulls = key.nulls();
        for (code, is_null) in values.iter_mut().zip(&*nulls) {
            *code = if *is_null { null } else { *code };
        }
        let count = null as usize + usize::from(!nulls.is_empty());
        Some(Codes { values, count })
    }

    /// `None` unless the texts are short and have few values. Each then fits in a number, so one pass finds its code.
    fn of_short_texts(key: &Vector, texts: &Texts) -> Option<Codes> {
        let (mut table, mut count) = ([(0, ABSENT); 2 * SHORT_TEXTS_MAX], 0);
        let mut values = vec![0; key.len()];
        for (index, code) in values.iter_mut().enumerate() {
            let row = key.row(index);
            let word = match key.column.is_null(row) {
                true => u128::MAX,
                false => texts.as_number(row)?,
            };
            let mut place = hash_of_wide(word) as usize % table.len();
            while table[place].0 != word && table[place].1 != ABSENT {
                place = (place + 1) % table.len();
            }
            if table[place].1 == ABSENT {
                if count == SHORT_TEXTS_MAX {
                    return None;
                }
                table[place] = (word, count as u32);
                count += 1;
            }
            *code = table[place].1;
        }
        Some(Codes { values, count })
    }

    fn of_values(key: &Vector) -> Codes {
        let (keys, mut table) = (std::slice::from_ref(key), KeyTable::new(1));
        let values = table.number(keys, &hash_rows(keys, key.len()), true);
        let count = table.len();
        Codes { values, count }
    }

    fn of(key: &Vector, count_max: usize) -> Option<Codes> {
        let column = &key.column;
        match (&column.data, &column.codes) {
            (Data::Numbers(_, numbers), _) => {
                Codes::of_numbers(key, &key.gather(numbers), count_max)
            }
            (Data::Texts(_), Some(shared)) if column.len() <= SHARED_ROWS_MAX => {
                let (all, count) = shared.get_or_init(|| {
                    let codes = Codes::of_values(&Vector::whole(column.clone()));
                    (codes.values, codes.count)
                });
                let values = (*count <= count_max).then(|| key.gather(all).into_owned())?;
                Some(Codes {
                    values,
                    count: *count,
                })
            }
            // The results of a CASE are a few constants.
            _ if column.len() <= FEW_ROWS_MAX.min(key.len() / 2) => Some(Codes {
                values: (0..key.len()).map(|index| key.row(index) as u32).collect(),
                count: column.len(),
            }),
            (Data::Texts(texts), _) => {
                Some(Codes::of_short_texts(key, texts).unwrap_or_else(|| Codes::of_values(key)))
            }
            _ => Some(Codes::of_values(key)),
        }
    }
}

/// `None` if the keys have too many values.
fn combined(keys: &[Vector], len: usize) -> Option<Codes> {
    let count_max = len * CODES_PER_ROW_MAX;
    // Numbers come first, because they fail at the least cost.
    let (numbers, others): (Vec<_>, Vec<_>) = keys
        .iter()
        .partition(|key| matches!(key.column.data, Data::Numbers(..)));
    let mut keys = numbers.into_iter().chain(others);
    let mut all = Codes::of(keys.next()?, count_max)?;
    for key in keys {
        let codes = Codes::of(key, count_max)?;
        if all.count * codes.count > count_max {
            all.renumber();
        }
        all.count = Some(all.count * codes.count).filter(|count| *count <= count_max)?;
        for (combined, code) in all.values.iter_mut().zip(codes.values) {
            *combined = *combined * codes.count as u32 + code;
        }
    }
    Some(all)
}
