//! SQL types, values, casts, and the built-in functions, operators and aggregates.
//!
//! The behaviour is that of PostgreSQL 18 with UTF-8 and the collation "C".
//! What is not implemented fails with SQLSTATE 0A000.
//!
//! A [`Datum`] does not carry its full type. The binder knows the types: it resolves each call once
//! and casts the arguments to the parameters' types, so a function's body can rely on their variants.
//!
//! ```
//! use aurora_datum::{Body, Context, Datum, Type, resolve_operator};
//!
//! # fn main() -> aurora_datum::Result<()> {
//! let context = Context::default();
//! let divide = resolve_operator("/", &[Type::Numeric, Type::Unknown])?;
//! let one = Datum::parse(&context, "1", divide.parameters[0])?;
//! let three = Datum::parse(&context, "3", divide.parameters[1])?;
//! let Body::Scalar(body) = divide.function.body else { unreachable!() };
//! let third = body(&context, &[one, three])?;
//! assert_eq!(third.to_text(&context).unwrap(), "0.33333333333333333333");
//! # Ok(())
//! # }
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `identifier` | quotes around names |
//! | `error` | errors and SQLSTATE codes |
//! | `interrupt` | how a timeout or a cancel request stops a long function |
//! | `chunked` | copies and searches of long values that can be stopped |
//! | `comparison` | macros that implement equality, order and hashing |
//! | `types` | types, enums and modifiers |
//! | `scanner` | a cursor over text, for the input functions |
//! | `encoding` | the encodings of clients and files |
//! | `style`, `sql_mode` | the settings that decide the text of values, and which are valid |
//! | `search_settings` | the settings of text search |
//! | `seeded` | the random numbers after `setseed` |
//! | `tid` | the addresses of rows, and their aliases in the binary protocol |
//! | `float` | text and range checks of floating-point numbers |
//! | `numeric` | decimal numbers of arbitrary precision |
//! | `time` | the calendar, time zones, intervals, and their text |
//! | `json` | JSON text and `jsonb` |
//! | `value` | values, their order, their text and their binary form |
//! | `cast` | casts and common types |
//! | `pattern` | `LIKE`, `SIMILAR TO` and regular expressions |
//! | `template` | the templates of `to_char` and `to_timestamp` |
//! | `jsonpath` | the SQL/JSON path language |
//! | `mysql` | MySQL's text, conversions, calendar and JSON paths |
//! | `gtid` | MySQL's global transaction ids |
//! | `function` | how functions are declared |
//! | `builtins` | the functions, operators and aggregates, by topic |
//! | `text_search` | full-text search and trigrams |
//! | `custom` | the types that are one file each, such as `inet` |
//! | `index` | index methods, and the operator classes of inverted indexes |
//! | `extension` | the modules that `CREATE EXTENSION` switches on |
//! | `resolve` | overload resolution |
//! | `implied` | the functions that syntax implies, such as an assignment to a subscript |

mod builtins;
mod cast;
mod chunked;
mod comparison;
pub mod custom;
mod encoding;
mod error;
mod extension;
mod float;
mod function;
pub mod gtid;
mod identifier;
mod implied;
pub mod index;
pub mod interrupt;
mod json;
mod jsonpath;
mod mysql;
mod numeric;
mod pattern;
mod resolve;
mod scanner;
mod search_settings;
mod seeded;
mod sql_mode;
mod style;
mod template;
pub mod text_search;
mod tid;
mod time;
mod types;
mod value;

pub use builtins::datetime::with_session_zone;
pub use builtins::hashes::partition_hash;
pub use builtins::json_search::{JsonMode, JsonOutcome};
pub use builtins::mysql::{mysql_function, mysql_functions};
pub use builtins::user_types::TypeArgument;
pub use builtins::{built_in_functions, overloads};
pub use cast::convert::cast;
pub use cast::rules::{Coercion, cast_is_immutable, coercion, common_type, comparison_type};
pub use encoding::{Encoding, decode_text};
pub use error::{Error, Field, Result, SqlState};
pub use extension::Extension;
pub use function::{Accumulator, Body, Declared, Function, RowIter, Volatility};
pub use identifier::{NAME_BYTES_MAX, quoted, truncated};
pub use implied::{Implied, ROWS_PER_BLOCK, key_limit, row_id};
pub use json::jsonb::{Jsonb, Node as JsonbNode};
pub use json::subtype::JsonSubtype;
pub use jsonpath::dependence::Dependence;
pub use numeric::Numeric;
pub use pattern::ASCII_PATTERN;
pub use resolve::{
    Binding, Resolved, choose_overload, no_overload, overload_hint, resolve_among,
    resolve_function, resolve_operator, resolve_with_intarray,
};
pub use seeded::SeededRandom;
pub use sql_mode::SqlMode;
pub use style::{DateFormat, DateOrder, IntervalStyle, Styles};
pub use time::interval::Interval;
pub use time::zone::{Zone, ZoneState};
pub use time::{Context, Warnings, mysql_dates};
pub use types::custom::CustomType;
pub use types::enums::{EnumType, Label};
pub use types::interval_fields::IntervalFields;
pub use types::user::{
    CompositeField, Definition, Domain, DomainCheck, DomainExpr, UserRange, UserType,
};
pub use types::{Modifier, Type, format_type};
pub use value::array::Array;
pub use value::binary::EPOCH_US;
pub use value::custom::{Custom, CustomValue};
pub use value::modifier::apply_modifier;
pub use value::vector::Vector;
pub use value::{Datum, Record};
