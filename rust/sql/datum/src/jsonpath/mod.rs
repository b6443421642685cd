//! The SQL/JSON path language.
//!
//! | module | contents |
//! |---|---|
//! | `tree` | a parsed path and its canonical text |
//! | `lexer`, `parser` | read a path |
//! | `moment` | the dates and times that `.datetime()` gives |
//! | `item` | the values that a path yields, and their methods |
//! | `conversions` | the methods that convert an item to a type of SQL |
//! | `evaluate` | applies a path to a document |
//! | `dependence` | whether the result of a path depends on the session |

mod conversions;
pub(crate) mod dependence;
pub(crate) mod evaluate;
mod item;
mod lexer;
mod moment;
pub(crate) mod parser;
pub(crate) mod tree;
