//! The settings of text search and of `pg_trgm`.

use std::borrow::Cow;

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
