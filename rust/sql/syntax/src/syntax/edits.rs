//! Replaces parts of a text that the binder has picked out, and finds the constants of a stored text.

use std::cell::RefCell;
use std::ops::Range;

use aurora_datum::{Array, Context, Datum, Type};
use rustc_hash::FxHashSet;
use sqlparser::ast;
use sqlparser::tokenizer::{Span, Token};

use super::stored::{Piece, cast_type, edited, is_at, pieces};
use super::text_search::CONFIGURED_FUNCTIONS;
use super::{position, type_of};

/// A new text for some bytes. With an empty range, it is an insertion.
#[derive(Clone)]
pub struct Edit {
    pub range: Range<usize>,
    pub text: String,
}

/// The bytes of a text that a span covers.
pub fn range_of(text: &str, span: Span) -> Option<Range<usize>> {
    let offset = |at| {
        let chars = position(text, Span::new(at, at))?.checked_sub(1)?;
        let starts = text.char_indices().map(|(offset, _)| offset);
        starts.chain([text.len()]).nth(chars)
    };
    Some(offset(span.start)?..offset(span.end)?)
}

/// Applies edits. Of two that overlap, only the first counts.
pub fn with_edits(text: &str, mut edits: Vec<Edit>) -> String {
    edits.sort_by_key(|of| (of.range.start, of.range.end));
    edits.dedup_by(|one, other| one.range == other.range);
    let (mut out, mut done) = (String::new(), 0);
    for edit in edits {
        if edit.range.start >= done {
            out.extend([&text[done..edit.range.start], &edit.text]);
            done = edit.range.end;
        }
    }
    out + &text[done..]
}

/// A value as a string literal.
pub fn string_literal(value: &str) -> String {
    format!("'{}'", value.replace('\'', "''"))
}

fn string_of<'p>(piece: &'p Piece<'_>) -> Option<&'p str> {
    match &piece.token {
        Token::SingleQuotedString(value)
        | Token::EscapedStringLiteral(value)
        | Token::UnicodeStringLiteral(value) => Some(value),
        Token::DollarQuotedString(quoted) => Some(&quoted.value),
        _ => None,
    }
}

/// The values of the string literals in a text, each with the type that it is cast to.
pub fn constants(text: &str) -> Vec<(String, Option<ast::DataType>)> {
    if !text.contains(['\'', '$']) {
        return Vec::new();
    }
    let pieces = pieces(text);
    let constant = |at: usize| {
        let value = string_of(&pieces[at])?.to_owned();
        Some((value, cast_type(&pieces, at + 2).map(|(_, ty)| ty)))
    };
    (0..pieces.len()).filter_map(constant).collect()
}

/// Replaces the values of the string literals that are cast to a type.
pub fn with_constants(
    text: &str,
    replace: &dyn Fn(&str, &ast::DataType) -> Option<String>,
) -> String {
    with_constants_at(text, &|_, _, value, data_type| replace(value, data_type))
}

/// Gets the pieces of a text and the position of a literal, with its value and its type.
type ReplaceConstant<'a> = dyn Fn(&[Piece<'_>], usize, &str, &ast::DataType) -> Option<String> + 'a;

fn with_constants_at(text: &str, replace: &ReplaceConstant<'_>) -> String {
    let (rest, mut is_changed) = (text.trim_start(), false);
    let new = edited(rest, |pieces, at| {
        let new = replace(
            pieces,
            at,
            string_of(&pieces[at])?,
            &cast_type(pieces, at + 2)?.1,
        )?;
        is_changed = true;
        Some((1, string_literal(&new)))
    });
    match is_changed {
        true => format!("{}{new}", &text[..text.len() - rest.len()]),
        false => text.to_owned(),
    }
}

/// Replaces the names or the OIDs in the literals of types like `regtype`, and in those of their arrays. A stored text
/// has the OID of a user's object there. A single `regclass` is left to `with_relations`.
pub fn with_object_literals(text: &str, replace: &dyn Fn(&str, Type) -> Option<String>) -> String {
    with_object_values(text, &|value, ty| {
        let Some(element) = ty.element() else {
            return replace(value, ty);
        };
        let context = Context::default();
        let Ok(Datum::Array(array)) = Datum::parse(&context, value, Type::Array(&Type::Text))
        else {
            return None;
        };
        let items = array.items().iter().map(|item| match item {
            Datum::Text(name) => replace(name, element).map_or(item.clone(), Datum::text),
            _ => item.clone(),
        });
        Datum::from(Array::with_bounds(&array.bounds(), items.collect()).ok()?).to_text(&context)
    })
}

fn with_object_values(text: &str, replace: &dyn Fn(&str, Type) -> Option<String>) -> String {
    if !text.contains('\'') || !text.contains("reg") && !text.contains("REG") {
        return text.to_owned();
    }
    with_constants_at(text, &|pieces, at, value, data_type| {
        let (ty, _) = type_of(data_type, &|_| Ok(None)).ok()?;
        // An index can hold these calls, so the binder finds their objects without the catalog.
        let is_argument_of = |functions: &[&str]| {
            is_at(pieces, at.checked_sub(2), functions) && is_at(pieces, at.checked_sub(1), &["("])
        };
        let is_left = match ty {
            Type::RegConfig => is_argument_of(&CONFIGURED_FUNCTIONS),
            Type::RegDictionary => is_argument_of(&["unaccent"]),
            _ => ty == Type::RegClass || !ty.scalar().is_object_name(),
        };
        (!is_left).then(|| replace(value, ty))?
    })
}

/// The objects that a text depends on through such literals. As in PostgreSQL, arrays do not count.
pub fn object_oids(text: &str) -> Vec<u32> {
    let oids = RefCell::new(Vec::new());
    with_object_values(text, &|value, ty| {
        let oid = value.parse::<u32>().ok().filter(|_| ty != Type::RegRole);
        oids.borrow_mut().extend(oid);
        None
    });
    oids.into_inner()
}

/// The names and keywords in a text.
pub struct Mentions(FxHashSet<String>);

impl Mentions {
    pub fn of(text: &str) -> Mentions {
        Mentions(pieces(text).iter().filter_map(Piece::name).collect())
    }

    pub fn has_word(&self, word: &str) -> bool {
        self.0.contains(word)
    }
}
