//! MySQL's rules for names, types, functions and data changes.
//!
//! Every value has a type from the start: `NULL` and a parameter of unknown type are text. A column keeps the type in which
//! it is stored until an operation converts it, so that the optimizer still sees the column.
//!
//! | module | contents |
//! |---|---|
//! | `types`, `convert`, `common` | the classes of values, the conversions between them, and common types |
//! | `collations`, `compare` | common collations, comparisons and `LIKE` |
//! | `arithmetic` | operators and functions whose type follows that of a number |
//! | `digits` | the digits that a computed number shows |
//! | `letters` | functions that follow a collation's letters |
//! | `temporal` | the same for dates and times |
//! | `cast`, `function`, `extreme`, `aggregate`, `fulltext`, `json_value` | the other calls |
//! | `user_variables` | `@name := value` |
//! | `names`, `virtual_columns`, `expr` | columns, literals, and the dispatch over the syntax |
//! | `modes` | what the SQL modes change in an expression |
//! | `group`, `query` | `GROUP BY`, `DISTINCT`, set operations and results |
//! | `index_hints` | `FORCE INDEX` |
//! | `store`, `change`, `insert` | data changes |
//! | `late`, `in_step` | the expressions of a change that must see its earlier rows |
//! | `json_table`, `partitions` | the items of `FROM` that only MySQL has |
//! | `programs` | calls of stored programs, and their variables |

mod aggregate;
mod arithmetic;
mod cast;
mod change;
mod collations;
mod common;
mod compare;
mod convert;
mod digits;
mod expr;
mod extreme;
mod fulltext;
mod function;
mod group;
mod in_step;
mod index_hints;
mod insert;
mod json_table;
mod json_value;
mod late;
mod letters;
mod modes;
mod names;
mod partitions;
mod programs;
mod query;
mod store;
mod temporal;
mod types;
mod user_variables;
mod virtual_columns;

use aurora_datum::{Error, Result, SqlState};

pub(super) use common::{as_column, column_type, conformed_column, unified};
pub(super) use compare::{
    between_operand, collated_with, comparands, compare, constant_for, equality_key, order_key,
    order_of, without_json,
};
pub(super) use convert::converted_to;
pub(super) use digits::materialized;
pub(super) use fulltext::relevance_order;
pub(super) use group::determined_by;
pub(super) use index_hints::force_indexes;
pub(super) use names::{Names, named};
pub(super) use programs::MySqlValue;
pub(super) use query::{check_derived, check_distinct_order, count_found_rows};
pub(super) use store::{copied, cut, label_number};
pub(super) use types::{as_computed, catalog_shape, shape_of};
pub(super) use user_variables::UserVariables;

/// An error with MySQL's number.
fn fault<T>(state: SqlState, number: u16, message: impl Into<String>) -> Result<T> {
    Err(Error::new(state, message).mysql(number))
}
