//! How a relation of the catalog is declared.

use aurora_datum::custom::Xid;
use aurora_datum::{Datum, Numeric};

use super::directory::Directory;

pub type Rows = Vec<Vec<Datum>>;

pub(super) struct Declaration {
    /// PostgreSQL's. Those of views are not fixed there, and begin at [`FIRST_VIEW`](super::directory::FIRST_VIEW).
    pub oid: u32,
    pub name: &'static str,
    /// As `name:type name:type`.
    pub columns: &'static str,
    pub rows: fn(&Directory) -> Rows,
    /// Whether its rows depend on more than the schema and the search path.
    pub is_live: bool,
    /// The names of the columns that `rows` gives, in its order, if the others are always null.
    filled: Option<&'static str>,
    /// Whether the counts and durations among those others are 0 instead.
    has_zeros: bool,
}

impl Declaration {
    pub const fn live(self) -> Declaration {
        Declaration {
            is_live: true,
            ..self
        }
    }

    pub const fn filling(self, columns: &'static str) -> Declaration {
        Declaration {
            filled: Some(columns),
            ..self
        }
    }

    /// As [`Declaration::filling`], for a view of statistics. Monitoring takes a null for a fault.
    pub const fn counting(self, columns: &'static str) -> Declaration {
        Declaration {
            has_zeros: true,
            ..self.filling(columns)
        }
    }

    pub fn position(&self, column: &str) -> usize {
        let mut names = self.columns.split(' ').map(|of| of.split(':').next());
        (names.position(|name| name == Some(column)))
            .unwrap_or_else(|| panic!("{} has no column {column}", self.name))
    }

    /// Adds the columns that are always null or 0.
    pub fn widen(&self, rows: &mut Rows) {
        let Some(filled) = self.filled else { return };
        let positions: Vec<usize> = filled.split(' ').map(|of| self.position(of)).collect();
        let blank = |column: &str| match column.split_once(':').filter(|_| self.has_zeros) {
            Some((_, "int8")) => Datum::Int(0),
            Some((_, "float8")) => Datum::Float8(0.0),
            Some((_, "numeric")) => Datum::Numeric(Numeric::new(0, 0)),
            _ => Datum::Null,
        };
        let blanks: Vec<Datum> = self.columns.split(' ').map(blank).collect();
        for row in rows {
            debug_assert_eq!(row.len(), positions.len(), "{}", self.name);
            let values = std::mem::replace(row, blanks.clone());
            for (position, value) in positions.iter().zip(values) {
                row[*position] = value;
            }
        }
    }
}

pub(super) const fn relation(
    oid: u32,
    name: &'static str,
    columns: &'static str,
    rows: fn(&Directory) -> Rows,
) -> Declaration {
    Declaration {
        oid,
        name,
        columns,
        rows,
        is_live: false,
        filled: None,
        has_zeros: false,
    }
}

pub(super) const fn empty(oid: u32, name: &'static str, columns: &'static str) -> Declaration {
    relation(oid, name, columns, |_| Vec::new())
}

/// A Rust value that a row can hold.
pub(super) trait Cell {
    fn datum(&self) -> Datum;
}

macro_rules! cells {
    ($($ty:ty, $value:ident => $datum:expr;)*) => {
        $(impl Cell for $ty {
            fn datum(&self) -> Datum {
                let $value = self;
                $datum
            }
        })*
    };
}

cells! {
    (), _null => Datum::Null;
    bool, value => Datum::Bool(*value);
    i16, value => Datum::Int((*value).into());
    i32, value => Datum::Int((*value).into());
    u32, value => Datum::Int((*value).into());
    i64, value => Datum::Int(*value);
    u64, value => Datum::Int(value.cast_signed());
    usize, value => Datum::Int(*value as i64);
    f32, value => Datum::Float4(*value);
    str, value => Datum::text(value);
    String, value => Datum::text(value.as_str());
    Xid, value => Datum::custom(*value);
    Datum, value => value.clone();
}

impl<T: Cell + ?Sized> Cell for &T {
    fn datum(&self) -> Datum {
        T::datum(self)
    }
}

impl<T: Cell> Cell for Option<T> {
    fn datum(&self) -> Datum {
        self.as_ref().map_or(Datum::Null, T::datum)
    }
}

macro_rules! row {
    ($($cell:expr),* $(,)?) => { vec![$($crate::system::rows::Cell::datum(&$cell)),*] };
}
pub(super) use row;
