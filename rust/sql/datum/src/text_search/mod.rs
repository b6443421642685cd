//! Full-text search and trigram search.
//!
//! | module | contents |
//! |---|---|
//! | `tokens` | splits a document into words, numbers, addresses and markup |
//! | `dictionary`, `french`, `configuration` | turn tokens into lexemes |
//! | `vector`, `query`, `query_syntax`, `checksum` | the types `tsvector` and `tsquery` |
//! | `document` | makes vectors and headlines from text and JSON |
//! | `matching`, `rank`, `headline`, `rewrite`, `statistics` | the algorithms |
//! | `functions` | their SQL functions and operators |
//! | `trigram` | the extension `pg_trgm` |

mod checksum;
mod configuration;
mod dictionary;
mod document;
mod french;
mod functions;
mod german;
mod headline;
mod matching;
pub(crate) mod query;
mod query_syntax;
mod rank;
mod rewrite;
mod statistics;
pub(crate) mod tokens;
pub(crate) mod trigram;
pub(crate) mod vector;
mod word;

pub use configuration::{BuiltIn, Configuration};
pub use dictionary::{Dictionary, Language};
pub use functions::{stored_vector, tokens_of, vector_of_texts};
pub use statistics::LexemeCounts;
pub use tokens::TOKEN_KINDS;

pub use crate::search_settings::{DEFAULT_SETTINGS, SearchSettings};
use crate::time::Context;
use crate::types::custom::CustomType;

/// `tsvector`
pub static TSVECTOR: CustomType = CustomType {
    receive: |context, input, _| vector::TsVector::receive(context, input),
    functions: functions::FUNCTIONS,
    ..CustomType::new(
        ["_tsvector", "tsvector"],
        [3614, 3643],
        ("tsvector", [3610, 3611, 3639, 3638]),
        |_, text, _| vector::TsVector::parse(text),
    )
};

/// `tsquery`
pub static TSQUERY: CustomType = CustomType {
    storage: "p",
    // `pg_trgm` has no type of its own that could list them.
    functions: trigram::FUNCTIONS,
    receive: |context, input, _| query::TsQuery::receive(context, input),
    ..CustomType::new(
        ["_tsquery", "tsquery"],
        [3615, 3645],
        ("tsquery", [3612, 3613, 3641, 3640]),
        |_, text, _| query_syntax::with_operators(None, text),
    )
};

impl SearchSettings {
    /// The settings that are in force.
    pub fn of(context: &Context) -> &SearchSettings {
        context.search.as_deref().unwrap_or(&DEFAULT_SETTINGS)
    }
}
