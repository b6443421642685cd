//! Tells whether a definition uses an expression that needs feature level 17, because release 0.3 could not bind it.

use sqlparser::tokenizer::Token;

use super::queries::JsonKind;
use super::stored::{is_at, pieces};
use super::tokens::is_grouped_or_based;

const FUNCTIONS: &str = "any_value array_reverse array_sample array_shuffle array_sort casefold crc32 crc32c date_add \
    date_subtract erf erfc gamma json_agg_strict json_object_agg_strict json_object_agg_unique \
    json_object_agg_unique_strict jsonb_agg_strict jsonb_object_agg_strict jsonb_object_agg_unique \
    jsonb_object_agg_unique_strict jsonb_populate_record_valid lgamma pg_basetype pg_input_error_info \
    pg_input_is_valid random_normal to_bin to_oct to_regtypemod unicode_assigned unicode_version \
    uuid_extract_timestamp uuid_extract_version uuidv4 uuidv7";

const PATH_METHODS: [&str; 8] = [
    ".bigint(",
    ".boolean(",
    ".date(",
    ".decimal(",
    ".integer(",
    ".number(",
    ".string(",
    ".time",
];

/// It may say so needlessly, as for a user's function of the same name.
pub fn has_newer_expression(text: &str) -> bool {
    let pieces = pieces(text);
    pieces.iter().enumerate().any(|(at, piece)| {
        let is_next = |distance: usize, word: &str| is_at(&pieces, Some(at + distance), &[word]);
        match (&piece.token, piece.name().as_deref()) {
            (Token::Number(digits, _), _) => is_grouped_or_based(digits),
            (Token::SingleQuotedString(path), _) => {
                path.contains("estonian")
                    || path.contains('$')
                        && path.contains(')')
                        && PATH_METHODS.iter().any(|method| path.contains(method))
            }
            (_, Some("is")) => is_next(1, "json") || is_next(1, "not") && is_next(2, "json"),
            (_, Some("at")) => is_next(1, "local"),
            (_, Some("estonian" | "system_user")) => true,
            (_, Some("random")) => is_next(1, "(") && !is_next(2, ")"),
            (_, Some(name)) if is_next(1, "(") => {
                JsonKind::named(name).is_some() || FUNCTIONS.split(' ').any(|known| known == name)
            }
            _ => false,
        }
    })
}
