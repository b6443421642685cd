//! JSON text and `jsonb`.

pub(crate) mod edit;
pub(crate) mod jsonb;
pub(crate) mod reader;
pub(crate) mod subtype;

use std::fmt::Write;

use crate::error::{Result, SqlState};
use crate::interrupt::Pieces;

/// Arrays and objects nest at most this deeply, which bounds every recursion over them.
const DEPTH_MAX: usize = 500;

fn check_depth(depth: usize) -> Result<()> {
    if depth > DEPTH_MAX {
        return Err(SqlState::STATEMENT_TOO_COMPLEX
            .error(format!("JSON is nested more than {DEPTH_MAX} levels deep")));
    }
    Ok(())
}

/// Runs one level of a recursion. The caller's thread may have little stack left.
pub(crate) fn descend<R>(level: impl FnOnce() -> R) -> R {
    aurora_stack::with_room(32 << 10, 1 << 20, level)
}

/// Writes `text` as a JSON string.
pub(crate) fn write_string(out: &mut String, text: &str) -> Result<()> {
    out.push('"');
    for piece in Pieces(text) {
        write_escaped(out, piece?);
    }
    out.push('"');
    Ok(())
}

fn write_escaped(out: &mut String, text: &str) {
    let plain = crate::chunked::leading(text, |byte| {
        (byte >= b' ') & (byte != b'"') & (byte != b'\\')
    });
    let (plain, text) = text.split_at(plain);
    out.push_str(plain);
    for c in text.chars() {
        match c {
            '"' | '\\' => out.extend(['\\', c]),
            '\u{8}' => out.push_str("\\b"),
            '\u{c}' => out.push_str("\\f"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            ..' ' => _ = write!(out, "\\u{:04x}", c as u32),
            _ => out.push(c),
        }
    }
}
