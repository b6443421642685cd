//! Turns the text of CSV and JSON Lines files into typed Arrow batches.
//!
//! ```text
//!   UTF-8 bytes --Splitter--> Cells --convert--> RecordBatch
//!                               '----Guess-----> DataType
//! ```
//! The caller reads, decompresses and decodes the file, finds its header, and words the errors.
//! Nothing here rounds or guesses a value: a field that has two readings is reported as
//! [`Miss::Unsettled`] until the caller has chosen one, usually from [`convention`].
//!
//! A module imports only from those listed before it.
//!
//! | Module | Role |
//! |---|---|
//! | `cells` | a block of rows whose fields are still text |
//! | `csv` | splits CSV into cells, and checks its quotes |
//! | `style` | how a column spells its values |
//! | `number` | numbers with decimal commas and digit groups |
//! | `moment` | dates, times and timestamps |
//! | `convert` | cells as Arrow arrays |
//! | `guess` | infers a column's type and convention |

#![forbid(unsafe_code)]

mod cells;
mod convert;
mod csv;
mod guess;
mod moment;
mod number;
mod style;

pub use cells::Cells;
pub use convert::{BadField, Target, convert};
pub use csv::{BadRecord, Dialect, Flaw, Split, Splitter};
pub use guess::{Convention, Guess, convention};
pub use style::{Dates, Mark, Miss, Style};
