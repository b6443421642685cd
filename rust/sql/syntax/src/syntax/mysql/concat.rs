//! Writes the operator of `PIPES_AS_CONCAT` as a call, so that MySQL can read a stored definition in any mode.

use std::cell::RefCell;

use aurora_datum::Result;
use sqlparser::tokenizer::Span;

use super::lexer::CONCAT;

thread_local! {
    /// The spans of the operations and of their operators, while they are collected. The parser's tree has neither.
    static FOUND: RefCell<Option<Vec<[Span; 2]>>> = const { RefCell::new(None) };
}

pub(super) fn note_concat(operation: Span, operator: Span) {
    FOUND.with_borrow_mut(|found| {
        if let Some(found) = found {
            found.push([operation, operator]);
        }
    });
}

/// The text with `concat(a, b)` for each such operation that `parse` finds in it.
pub fn with_concat_calls<T>(text: &str, parse: fn(&str) -> Result<T>) -> Result<String> {
    FOUND.set(Some(Vec::new()));
    let parsed = parse(text);
    let mut found = FOUND.take().unwrap_or_default();
    parsed.map_err(aurora_datum::Error::without_position)?;
    // The parser reads some parts twice.
    found.sort();
    found.dedup();
    let mut edits = Vec::from_iter(found.iter().flat_map(|[operation, operator]| {
        [
            (operation.start, 0, " concat("),
            (operator.start, CONCAT.len(), ","),
            (operation.end, 0, ")"),
        ]
    }));
    edits.sort();
    let (mut out, mut copied) = (String::new(), 0);
    for (place, removed, added) in edits {
        let at = (place.column as usize).saturating_sub(1).max(copied);
        out.extend([&text[copied..at], added]);
        copied = at + removed;
    }
    Ok(out + &text[copied..])
}
