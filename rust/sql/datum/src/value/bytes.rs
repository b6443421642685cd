//! Bytes as text: the hexadecimal form, the escape form, and UUIDs.

use std::fmt::Write;
use std::ops::RangeInclusive;

use crate::error::{Error, Result, SqlState};
use crate::interrupt::{byte_pieces, step};
use crate::scanner::{Scanner, is_space};

pub(crate) fn to_hex(bytes: &[u8]) -> String {
    let digit = |nibble: u8| char::from(b"0123456789abcdef"[usize::from(nibble)]);
    bytes
        .iter()
        .flat_map(|byte| [digit(byte >> 4), digit(byte & 15)])
        .collect()
}

/// A prefix, and then bytes of any length in hexadecimal.
pub(crate) fn with_hex(prefix: &str, bytes: &[u8]) -> Result<String> {
    let mut out = String::with_capacity(prefix.len() + 2 * bytes.len());
    out.push_str(prefix);
    for piece in byte_pieces(bytes) {
        out.push_str(&to_hex(piece?));
    }
    Ok(out)
}

pub(crate) fn from_hex(text: &str) -> Result<Vec<u8>> {
    let (mut scanner, mut bytes) = (Scanner::new(text), Vec::with_capacity(text.len() / 2));
    loop {
        step(bytes.len())?;
        scanner.take_long(is_space)?;
        if scanner.is_done() {
            return Ok(bytes);
        }
        let byte = scanner.hex(2).ok_or_else(|| {
            Error::invalid_parameter("invalid hexadecimal data: expected pairs of digits")
        })?;
        bytes.push(byte as u8);
    }
}

pub(crate) fn to_escaped(bytes: &[u8]) -> Result<String> {
    escaping_all_but(1..=127, bytes)
}

pub(super) fn escaping_all_but(plain: RangeInclusive<u8>, bytes: &[u8]) -> Result<String> {
    let mut out = String::new();
    for (at, &byte) in bytes.iter().enumerate() {
        step(at)?;
        match byte {
            _ if !plain.contains(&byte) => _ = write!(out, "\\{byte:03o}"),
            b'\\' => out.push_str("\\\\"),
            _ => out.push(byte.into()),
        }
    }
    Ok(out)
}

pub(crate) fn from_escaped(text: &str) -> Result<Vec<u8>> {
    let (mut rest, mut bytes) = (text.as_bytes(), Vec::new());
    loop {
        step(bytes.len())?;
        let (byte, length) = match *rest {
            [] => return Ok(bytes),
            [b'\\', b'\\', ..] => (b'\\', 2),
            [b'\\', a @ b'0'..=b'3', b @ b'0'..=b'7', c @ b'0'..=b'7', ..] => {
                ((a & 7) << 6 | (b & 7) << 3 | c & 7, 4)
            }
            [b'\\', ..] => {
                return Err(SqlState::INVALID_TEXT_REPRESENTATION
                    .error("invalid input syntax for type bytea"));
            }
            [byte, ..] => (byte, 1),
        };
        bytes.push(byte);
        rest = &rest[length..];
    }
}

pub(super) fn parse_uuid(text: &str) -> Option<[u8; 16]> {
    let mut scanner = Scanner::new(text);
    let has_braces = scanner.eat("{");
    let mut uuid = [0; 16];
    for (index, byte) in uuid.iter_mut().enumerate() {
        if index > 0 && index % 2 == 0 {
            scanner.eat("-");
        }
        *byte = scanner.hex(2)? as u8;
    }
    (scanner.rest == if has_braces { "}" } else { "" }).then_some(uuid)
}

pub(crate) fn format_uuid(uuid: &[u8; 16]) -> String {
    [0..4, 4..6, 6..8, 8..10, 10..16]
        .map(|group| to_hex(&uuid[group]))
        .join("-")
}
