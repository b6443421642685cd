//! The functions that syntax implies. No statement can name them, and the binder gives their arguments the right types.
//!
//! | module | contents |
//! |---|---|
//! | `catalog_rows` | the system columns of the catalog's tables |
//! | `parts` | assignments to subscripts of arrays and of `jsonb` |
//! | `row_ids` | `ctid` |
//! | `sample` | TABLESAMPLE |

mod catalog_rows;
mod parts;
mod row_ids;
mod sample;

use std::sync::LazyLock;

pub use row_ids::{ROWS_PER_BLOCK, key_limit, row_id};

use crate::function::{Declaration, Function, scalar};
use crate::value::Datum;

/// A function that syntax implies.
#[derive(Clone, Copy, Debug)]
pub enum Implied {
    /// Takes an array, an element and its subscripts.
    SetElement,
    /// Takes an array, the new elements, and both bounds for each dimension. `false` stands for an omitted bound.
    SetSlice,
    /// Takes a `jsonb` value, the new part and its subscripts.
    SetJson,
    /// Takes a row's place, the number of its key's columns, their values, and the row's other values. Gives its `ctid`.
    RowId,
    /// Takes the `tableoid` and the values of a row of the catalog. Gives its `ctid`.
    CatalogRowId,
    /// The same for its `xmin`.
    CatalogRowVersion,
    /// Computes [`key_limit`].
    KeyLimit,
    /// Takes a `ctid`, a position and the number of a key's columns. Gives the text of that column, if it has such a key.
    KeyPart,
    /// Gives the texts of the keys in an array of `ctid`, for a key of one column.
    Keys,
    /// Takes a percentage, a seed, whether that alone decides, and the values of a primary key. Tells whether a sample has the row.
    IsSampled,
    /// Gives its argument, so that any expression can stand where a plan needs a call.
    Value,
}

/// In the order of [`Implied`]. None is declared immutable, so that no stored or pushed-down expression names one.
const DECLARATIONS: [Declaration; 11] = [
    scalar("set_element(any...) any stable nulls", parts::set_element),
    scalar("set_slice(any...) any stable nulls", parts::set_slice),
    scalar("set_json(any...) jsonb stable nulls", parts::set_json),
    scalar("ctid(any...) tid stable nulls", row_ids::ctid),
    scalar("catalog_ctid(any...) tid stable nulls", catalog_rows::ctid),
    scalar("catalog_xmin(any...) xid stable nulls", catalog_rows::xmin),
    scalar("key_limit(tid, bool) int8 stable", |_, a| {
        Ok(Datum::Int(key_limit(
            a[0].get(),
            matches!(a[1], Datum::Bool(true)),
        )))
    }),
    scalar("key_part(tid, int4, int4) text stable", |_, a| {
        Ok(row_ids::key_part(
            &a[0],
            a[1].int() as usize,
            a[2].int() as usize,
        ))
    }),
    scalar("keys(tid[]) text[] stable", row_ids::keys),
    scalar("is_sampled(any...) bool stable nulls", sample::is_sampled),
    scalar("value(any) any stable nulls", |_, a| Ok(a[0].clone())),
];

impl Implied {
    /// The function to call.
    pub fn function(self) -> &'static Function {
        static FUNCTIONS: LazyLock<Vec<Function>> = LazyLock::new(|| {
            let mut functions = Vec::new();
            DECLARATIONS
                .iter()
                .for_each(|declaration| declaration.expand(&mut functions));
            functions
        });
        &FUNCTIONS[self as usize]
    }
}
