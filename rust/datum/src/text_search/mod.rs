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
//! | `trigram`, `trigram_patterns` | the extension `pg_trgm` |
//! | `fulltext` | MySQL's `MATCH ... AGAINST` |
//! | `classes` | the keys of indexes, and the conditions on them |

mod checksum;
mod classes;
mod configuration;
mod dictionary;
mod document;
mod french;
pub mod fulltext;
mod functions;
mod headline;
mod matching;
mod query;
mod query_syntax;
mod rank;
mod rewrite;
mod statistics;
mod tokens;
mod trigram;
mod trigram_patterns;
mod vector;

use std::borrow::Cow;

pub(crate) use classes::CLASSES;
pub use classes::FULLTEXT;
pub use configuration::{BuiltIn, Configuration};
pub use dictionary::{Dictionary, Language};
pub use functions::{stored_vector, tokens_of, vector_of_texts};
pub use statistics::LexemeCounts;
pub use tokens::TOKEN_KINDS;
pub(crate) use trigram::FUNCTIONS as TRIGRAM_FUNCTIONS;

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
    receive: |context, input, _| query::TsQuery::receive(context, input),
    ..CustomType::new(
        ["_tsquery", "tsquery"],
        [3615, 3645],
        ("tsquery", [3612, 3613, 3641, 3640]),
        |_, text, _| query_syntax::with_operators(None, text),
    )
};

/// The settings of a session that searches depend on.
#[derive(Clone, Debug, PartialEq)]
pub struct SearchSettings {
    /// `default_text_search_config`
    pub configuration: Cow<'static, str>,
    /// The thresholds of `pg_trgm` for similarity, word similarity and strict word similarity.
    pub thresholds: [f64; 3],
}

/// The settings of a session that has changed none of them.
pub static DEFAULT_SETTINGS: SearchSettings = SearchSettings {
    configuration: Cow::Borrowed("pg_catalog.english"),
    thresholds: [0.3, 0.6, 0.5],
};

impl SearchSettings {
    /// The settings that are in force.
    pub fn of(context: &Context) -> &SearchSettings {
        context.search.as_deref().unwrap_or(&DEFAULT_SETTINGS)
    }
}
