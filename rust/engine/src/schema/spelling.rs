//! The *spellings* of a key are the texts that MySQL compares as equal: `'a'` and `'A'` in some collations, and `'a'`
//! and `'a '` in most. Trailing spaces that a comparison ignores are called *padding*.

use std::ops::Bound;
use std::sync::{Arc, OnceLock};

use aurora_page::{KeyBuf, Value};
use aurora_scan::collation::Order;

use crate::schema::index::Index;
use crate::schema::table::Table;

/// A suffix for upper bounds: `text + ABOVE_PADDING` sorts above `text` followed by any number of spaces.
const ABOVE_PADDING: &str = "  \u{ffff}";

/// Says whether MySQL ignores trailing spaces in the column at a position of a table.
type PaddingRule = fn(&Table, u16) -> bool;

static PADDING_RULE: OnceLock<PaddingRule> = OnceLock::new();

/// Tells the engine in which columns MySQL ignores trailing spaces. Only the SQL layer can read a column's collation.
pub fn install_padding_rule(rule: PaddingRule) {
    let _ = PADDING_RULE.set(rule);
}

pub(crate) fn pads(table: &Table, position: u16) -> bool {
    PADDING_RULE.get().is_some_and(|rule| rule(table, position))
}

/// How one column of a key compares text.
#[derive(Clone, Copy, Debug)]
pub struct TextEquality {
    /// `None` if it compares code points.
    pub order: Option<Order>,
    /// Whether trailing spaces are ignored.
    pub pads: bool,
}

impl TextEquality {
    /// The normalized form of a value, which is the same for all of its spellings.
    pub fn key(self, value: &Value) -> Value {
        self.key_with(value, "")
    }

    /// As [`TextEquality::key`], but appends `suffix` to a text after removing its padding.
    fn key_with(self, value: &Value, suffix: &str) -> Value {
        let Value::Text(text) = value else {
            return value.clone();
        };
        let text = [
            text.trim_end_matches(|c: char| self.pads && c == ' '),
            suffix,
        ]
        .concat();
        match self.order {
            Some(order) => Value::Bytes(order.key(&text)),
            None => Value::Text(text),
        }
    }
}

impl Index {
    /// The key prefix shared by the index entries of all unpadded spellings of `values`. The index must ignore case in
    /// the same columns as `columns`.
    pub fn unpadded_prefix(&self, columns: &[TextEquality], values: &[Value]) -> Option<KeyBuf> {
        let keys = columns.iter().zip(values).map(|(of, value)| of.key(value));
        self.tree.key(&Vec::from_iter(keys)).ok()
    }

    /// The key ranges, each as a lower and an upper bound, that hold the index entries of the padded spellings of
    /// `values`. They may also hold a few entries of other values, which the caller must filter out.
    pub fn padded_bounds(
        &self,
        columns: &[TextEquality],
        values: &[Value],
    ) -> Vec<[Bound<KeyBuf>; 2]> {
        let (mut all, mut prefix) = (Vec::new(), Vec::<Value>::new());
        for ((column, value), (_, descending)) in columns.iter().zip(values).zip(self.parts()) {
            if column.pads
                && !column.order.is_some_and(Order::pads)
                && matches!(value, Value::Text(_))
            {
                let key = |suffix: &str| {
                    let values = [&prefix[..], &[column.key_with(value, suffix)]].concat();
                    self.tree.key(&values).ok()
                };
                // Appending a space can make the key too long for an index. No entry can then have that padding, so
                // skip the range.
                if let Some(least) = key(" ").map(Bound::Included) {
                    let most = key(ABOVE_PADDING).map_or(Bound::Unbounded, Bound::Included);
                    all.push(if descending {
                        [most, least]
                    } else {
                        [least, most]
                    });
                }
            }
            prefix.push(column.key(value));
        }
        all
    }
}

/// How to find the child rows of a foreign key in every spelling.
pub(crate) struct Spellings {
    pub columns: Vec<TextEquality>,
    /// The child's index that ignores case in the same columns as `columns`.
    pub index: Arc<Index>,
    pub parent: Arc<Table>,
    /// The parent's unique index that ignores case in those columns. `None` if no column ignores case.
    pub parent_index: Option<Arc<Index>>,
}

impl Spellings {
    /// Whether `a` and `b` are spellings of the same key.
    pub fn are_equal(&self, a: &[Value], b: &[Value]) -> bool {
        let prefix = |values: &[Value]| self.index.unpadded_prefix(&self.columns, values);
        prefix(a).is_some_and(|a| Some(a) == prefix(b))
    }
}
