//! The spellings of a key that MySQL finds equal: `'a'` and `'A'` in some collations, and `'a'` and `'a '` in most.

use std::ops::Bound;
use std::sync::{Arc, OnceLock};

use aurora_page::{KeyBuf, Value};
use aurora_scan::collation;

use crate::schema::index::Index;
use crate::schema::table::Table;

/// A text with this after it sorts above the text with any number of spaces.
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
    /// Whether case and accents are ignored.
    pub ignores_case: bool,
    /// Whether trailing spaces are ignored.
    pub pads: bool,
}

impl TextEquality {
    /// What is equal for all spellings of a value.
    pub fn key(self, value: &Value) -> Value {
        self.key_with(value, "")
    }

    /// A text gets `suffix` in place of its padding.
    fn key_with(self, value: &Value, suffix: &str) -> Value {
        let Value::Text(text) = value else {
            return value.clone();
        };
        let text = [
            text.trim_end_matches(|c: char| self.pads && c == ' '),
            suffix,
        ]
        .concat();
        match self.ignores_case {
            true => Value::Bytes(collation::key(&text)),
            false => Value::Text(text),
        }
    }
}

impl Index {
    /// The prefix of the entries for the spellings of `values` that have no padding. The index must ignore case where
    /// `columns` do.
    pub fn unpadded_prefix(&self, columns: &[TextEquality], values: &[Value]) -> Option<KeyBuf> {
        let keys = columns.iter().zip(values).map(|(of, value)| of.key(value));
        self.tree.key(&Vec::from_iter(keys)).ok()
    }

    /// The lower and upper bounds of the entries for the other spellings. A few entries between them have other values.
    pub fn padded_bounds(
        &self,
        columns: &[TextEquality],
        values: &[Value],
    ) -> Vec<[Bound<KeyBuf>; 2]> {
        let (mut all, mut prefix) = (Vec::new(), Vec::<Value>::new());
        for ((column, value), (_, descending)) in columns.iter().zip(values).zip(self.parts()) {
            if column.pads && matches!(value, Value::Text(_)) {
                let key = |suffix: &str| {
                    let values = [&prefix[..], &[column.key_with(value, suffix)]].concat();
                    self.tree.key(&values).ok()
                };
                // A suffix can make the key too long for an index.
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
    /// The child's index that ignores case where `columns` do.
    pub index: Arc<Index>,
    pub parent: Arc<Table>,
    /// The parent's unique index that does so too, if any column ignores case.
    pub parent_index: Option<Arc<Index>>,
}

impl Spellings {
    /// Whether these are spellings of one key.
    pub fn are_equal(&self, a: &[Value], b: &[Value]) -> bool {
        let prefix = |values: &[Value]| self.index.unpadded_prefix(&self.columns, values);
        prefix(a).is_some_and(|a| Some(a) == prefix(b))
    }
}
