//! Marks in the stored text of a check, an index or a generated column that say which type a name stands for.
//!
//! In `$1::code/*type 16390*/`, the mark has the OID of the domain `code`, so the text keeps its meaning under any
//! search path and after a rename. It is a comment, so the text stays valid for a release that knows no marks.

use aurora_datum::overloads;
use sqlparser::tokenizer::Token;

use super::stored::{Piece, edited, is_at, joined, path_at, pieces};

const START: &str = "/*type ";
const END: &str = "*/";

/// The word before a piece's mark, and the OID in that.
pub(super) fn mark_of<'t>(piece: &Piece<'t>) -> Option<(&'t str, u32)> {
    let (word, oid) = piece
        .text
        .trim_end()
        .strip_suffix(END)?
        .rsplit_once(START)?;
    Some((word, oid.parse().ok()?))
}

/// A name with a mark. The literal that names a text search configuration gets one too.
pub(super) fn marked(name: &str, oid: u32) -> String {
    format!("{name}{START}{oid}{END}")
}

/// Marks the names of types in casts, before literals and in calls.
pub fn with_type_marks(text: &str, oid_of: &dyn Fn(&[String]) -> Option<u32>) -> String {
    edited(text, |pieces, at| {
        let (path, before) = (path_at(pieces, at), at.checked_sub(1));
        let (oid, count) = (oid_of(&path)?, (2 * path.len()).checked_sub(1)?);
        let is_type = match pieces.get(at + count).map(|next| &next.token) {
            _ if is_at(pieces, before, &["::", "as", "returning"]) => true,
            _ if is_at(pieces, before, &[".", "time"]) => false,
            Some(Token::LParen) => path.len() > 1 || overloads(&path[0]).is_empty(),
            next => matches!(next, Some(Token::SingleQuotedString(_))),
        };
        is_type.then(|| (count, marked(&joined(&pieces[at..at + count]), oid)))
    })
}

/// The OIDs in the marks of a text.
pub fn marked_types(text: &str) -> Vec<u32> {
    if !text.contains(START) {
        return Vec::new();
    }
    pieces(text)
        .iter()
        .filter_map(|piece| Some(mark_of(piece)?.1))
        .collect()
}

/// Replaces each marked name, and its mark, by another name.
pub fn without_type_marks(text: &str, name_of: &dyn Fn(u32) -> Option<String>) -> String {
    edited(text, |pieces, at| {
        let count = (2 * path_at(pieces, at).len()).checked_sub(1)?;
        Some((count, name_of(mark_of(&pieces[at + count - 1])?.1)?))
    })
}

/// Replaces the OIDs in the marks.
pub fn renumber_type_marks(text: &mut String, new_oid: &dyn Fn(u32) -> u32) {
    if text.contains(START) {
        *text = edited(text, |pieces, at| {
            let (word, oid) = mark_of(&pieces[at])?;
            Some((1, marked(word, new_oid(oid))))
        });
    }
}
