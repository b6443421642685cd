//! The parts of a table's trees that a scan reads.
//!
//! `a = 1 AND b > 5 OR a = 2` on an index of `(a, b)` is one [`Search`] with two [`Range`]s. The first has the point
//! `= 1` and the bound `> 5`.

use std::sync::Arc;

use aurora_datum::EnumType;
use aurora_engine::{Index, Table};
use aurora_sql_catalog::SqlTable;
use aurora_sql_catalog::mysql::{PRIMARY, member_name};

use crate::plan::{Comparison, Expr, Nearest, Probes};

/// Up to this size, a table is read faster by rows than by batches.
pub const SMALL_TABLE_ROWS: f64 = 2000.0;

/// It only has to cover the rows that pass, because the scan tests its conditions anyway.
#[derive(Clone, Debug, PartialEq)]
pub struct Access {
    /// Several searches are read in turn, and a row that two of them find is given once.
    pub searches: Vec<Search>,
    /// The positions of the scan's conditions from which the ranges come.
    pub conditions: Vec<usize>,
    /// Whether the rows must come in the order of the tree.
    pub ordered: bool,
    pub reverse: bool,
    /// In the order of their places.
    pub reordered: Vec<Reordered>,
    /// If the index has all columns that the scan reads, the position of each in its entries.
    /// A column has none if only conditions read it that hold for all entries in the range.
    pub entry_columns: Option<Vec<Option<usize>>>,
    pub intersection: Option<Box<Intersection>>,
    /// Set for a range of an index whose size only the run can tell. With more entries, the whole table is read in batches.
    pub entries_max: Option<usize>,
    pub nearest: Option<Box<Nearest>>,
    /// Set if it reads an inverted index. `searches` then only names the trees, and has no ranges.
    pub probes: Option<Box<Probes>>,
}

/// Ranges of a second index that also cover the rows that pass. A row outside of them need not be looked up.
#[derive(Clone, Debug, PartialEq)]
pub struct Intersection {
    pub search: Search,
    /// It is read once so many rows have been looked up in vain.
    pub after_rows: usize,
    /// It is given up beyond so many entries.
    pub entries_max: usize,
}

/// A part of the key whose values must come in another order than the tree has them.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Reordered {
    pub place: usize,
    /// Whether its nulls must come at the other end.
    pub moves_nulls: bool,
    /// Set if it holds an enum, whose labels are stored as text.
    pub labels: Option<&'static EnumType>,
}

/// Ranges of one tree. They may overlap, and are read in the order of the tree.
#[derive(Clone, Debug, PartialEq)]
pub struct Search {
    /// `None` stands for the primary key.
    pub index: Option<Arc<Index>>,
    pub ranges: Vec<Range>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Range {
    /// The values of the first parts of the key.
    pub points: Vec<Restriction>,
    /// Limits on the next part, whichever way the tree orders it.
    pub bounds: Vec<Restriction>,
    /// Further restrictions that the values of a point must meet, each with the place of that point.
    pub filters: Vec<(usize, Restriction)>,
}

/// What is known about one part of a key. Its expression is computed when the scan starts.
#[derive(Clone, Debug, PartialEq)]
pub enum Restriction {
    /// The value has a type that compares with the part's without a cast.
    Compare(Comparison, Expr),
    /// As an equality, but null finds null.
    Same(Expr),
    /// An array of values.
    Any(Expr),
    /// For a part that holds only the first characters of a column: the column's whole text, or an array of such texts.
    Whole(Expr),
    NotNull,
    /// The text with which the value begins.
    StartsWith(Expr),
}

impl Restriction {
    /// Whether it leaves at most one value.
    pub fn is_single(&self) -> bool {
        matches!(
            self,
            Restriction::Compare(Comparison::Eq, _) | Restriction::Same(_)
        )
    }
}

/// Defines the list of the expressions of a search and an access, by shared or by mutable reference.
macro_rules! traversal {
    ($exprs:ident, $iter:ident $(, $mutable:tt)?) => {
        impl Search {
            pub fn $exprs(&$($mutable)? self) -> impl Iterator<Item = &$($mutable)? Expr> {
                let all = self.ranges.$iter().flat_map(|range| {
                    let filters = range.filters.$iter().map(|(_, filter)| filter);
                    range.points.$iter().chain(range.bounds.$iter()).chain(filters)
                });
                all.filter_map(|restriction| match restriction {
                    Restriction::Compare(_, value)
                    | Restriction::Same(value)
                    | Restriction::Any(value)
                    | Restriction::Whole(value)
                    | Restriction::StartsWith(value) => Some(value),
                    Restriction::NotNull => None,
                })
            }
        }

        impl Access {
            pub fn $exprs(&$($mutable)? self) -> impl Iterator<Item = &$($mutable)? Expr> {
                let second = self.intersection.$iter().map(|second| &$($mutable)? second.search);
                let probes = self.probes.$iter().flat_map(|probes| probes.all.$iter());
                let probed = probes.flat_map(|(_, probe)| probe.$exprs());
                let distance = self.nearest.$iter().map(|nearest| &$($mutable)? nearest.distance);
                self.searches.$iter().chain(second).flat_map(Search::$exprs).chain(probed).chain(distance)
            }
        }
    };
}

traversal!(exprs, iter);
traversal!(exprs_mut, iter_mut, mut);

impl Range {
    /// The number of the key's parts that it restricts.
    pub fn depth(&self) -> usize {
        self.points.len() + usize::from(!self.bounds.is_empty())
    }
}

impl Search {
    #[inline]
    pub fn tree<'t>(&'t self, table: &'t SqlTable) -> &'t Arc<Table> {
        self.index
            .as_ref()
            .map_or(table.table(), |index| &index.tree)
    }

    /// The most parts of the key that one of its ranges restricts.
    pub fn depth(&self) -> usize {
        self.ranges.iter().map(Range::depth).max().unwrap_or(0)
    }

    /// The name of its key in MySQL's dialect.
    pub fn mysql_name(&self, table: &SqlTable) -> String {
        match &self.index {
            Some(index) => member_name(table.table(), index.name()),
            None => PRIMARY.to_owned(),
        }
    }
}

/// The whole table.
impl Default for Access {
    fn default() -> Access {
        Access::of(vec![Search {
            index: None,
            ranges: vec![Range::default()],
        }])
    }
}

impl Access {
    /// Without searches, it reads nothing.
    pub fn of(searches: Vec<Search>) -> Access {
        Access {
            searches,
            conditions: Vec::new(),
            ordered: false,
            reverse: false,
            reordered: Vec::new(),
            entry_columns: None,
            intersection: None,
            entries_max: None,
            nearest: None,
            probes: None,
        }
    }

    /// Its range, if it reads one unbroken stretch of the primary key.
    #[inline]
    pub fn key_range(&self) -> Option<&Range> {
        let [
            Search {
                index: None,
                ranges,
            },
        ] = &self.searches[..]
        else {
            return None;
        };
        match &ranges[..] {
            [range] if range.points.iter().all(Restriction::is_single) => Some(range),
            _ => None,
        }
    }

    /// Whether it reads one row by its whole primary key.
    #[inline]
    pub fn is_key_lookup(&self, table: &SqlTable) -> bool {
        let parts = table.table().schema.key().len();
        self.key_range()
            .is_some_and(|range| range.points.len() == parts)
    }
}
