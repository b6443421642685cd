//! Functions on `bytea`: parts, encodings and digests.

use std::borrow::Cow;
use std::ops::Range;

use base64::Engine;
use base64::engine::general_purpose::{GeneralPurpose, PAD};
use md5::{Digest, Md5};
use ring::digest;

use super::strings::{overlay_ranges, substring_range};
use crate::chunked;
use crate::encoding::Encoding;
use crate::error::{Error, Result, SqlState, check_size};
use crate::function::{Declaration, scalar};
use crate::identifier::{NAME_BYTES_MAX, truncated};
use crate::interrupt::{Pieces, byte_pieces, paced};
use crate::time::Context;
use crate::types::Type;
use crate::value::Datum;
use crate::value::bytes::{from_escaped, from_hex, to_escaped, to_hex, with_hex};

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    PAD.with_decode_allow_trailing_bits(true),
);

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("||(bytea, bytea) bytea", |_, a| {
        concat(&[a[0].bytes(), a[1].bytes()])
    }),
    scalar("length(bytea) int4", |_, a| {
        Ok(Datum::count(a[0].bytes().len()))
    }),
    scalar("substr substring(bytea, int4, int4?) bytea", |_, a| {
        concat(&[slice(&a[0], substring_range(a)?)])
    }),
    scalar("overlay(bytea, bytea, int4, int4?) bytea", |_, a| {
        let (head, tail) = overlay_ranges(a, a[1].bytes().len())?;
        concat(&[slice(&a[0], head), a[1].bytes(), slice(&a[0], tail)])
    }),
    scalar("position(bytea, bytea) int4", |_, a| {
        Ok(Datum::count(
            chunked::find(a[0].bytes(), a[1].bytes())?.map_or(0, |at| at + 1),
        ))
    }),
    scalar("btrim(bytea, bytea) bytea", |_, a| trim(a, true, true)),
    scalar("ltrim(bytea, bytea) bytea", |_, a| trim(a, true, false)),
    scalar("rtrim(bytea, bytea) bytea", |_, a| trim(a, false, true)),
    scalar("get_byte(bytea, int4) int4", |_, a| {
        Ok(Datum::Int(a[0].bytes()[index(a, 1)?].into()))
    }),
    scalar("get_bit(bytea, int8) int4", |_, a| {
        Ok(Datum::Int(
            (a[0].bytes()[index(a, 8)?] >> (a[1].int() % 8) & 1).into(),
        ))
    }),
    scalar("set_byte(bytea, int4, int4) bytea", |_, a| {
        let (bytes, at) = (a[0].bytes(), index(a, 1)?);
        concat(&[&bytes[..at], &[a[2].int() as u8], &bytes[at + 1..]])
    }),
    scalar("set_bit(bytea, int8, int4) bytea", |_, a| {
        let (bytes, at, mask) = (a[0].bytes(), index(a, 8)?, 1 << (a[1].int() % 8));
        let byte = match a[2].int() {
            0 => bytes[at] & !mask,
            1 => bytes[at] | mask,
            _ => return Err(Error::invalid_parameter("new bit must be 0 or 1")),
        };
        concat(&[&bytes[..at], &[byte], &bytes[at + 1..]])
    }),
    scalar("bit_count(bytea) int8", |_, a| bit_count(a[0].bytes())),
    scalar("reverse(bytea) bytea", |_, a| {
        let mut out = Vec::with_capacity(a[0].bytes().len());
        for chunk in chunked::chunks(a[0].bytes()).rev() {
            out.extend(chunk?.iter().rev().copied());
        }
        Datum::long_bytes(out)
    }),
    scalar("crc32(bytea) int8", crc32),
    scalar("crc32c(bytea) int8", |_, a| {
        checksum(a[0].bytes(), 0x82f6_3b78)
    }),
    scalar("md5(T) text for text bytea", |_, a| md5(a[0].bytes())),
    scalar("sha224(bytea) bytea", |_, a| {
        concat(&[&hashed::<sha2::Sha224>(&[a[0].bytes()])?])
    }),
    scalar("sha256(bytea) bytea", |_, a| sha(a, &digest::SHA256)),
    scalar("sha384(bytea) bytea", |_, a| sha(a, &digest::SHA384)),
    scalar("sha512(bytea) bytea", |_, a| sha(a, &digest::SHA512)),
    scalar("int2send(int2) bytea", |c, a| send(c, a, Type::Int2)),
    scalar("int4send(int4) bytea", |c, a| send(c, a, Type::Int4)),
    scalar("int8send(int8) bytea", |c, a| send(c, a, Type::Int8)),
    scalar("float4send(float4) bytea", |c, a| send(c, a, Type::Float4)),
    scalar("float8send(float8) bytea", |c, a| send(c, a, Type::Float8)),
    scalar("uuid_send(uuid) bytea", |c, a| send(c, a, Type::Uuid)),
    scalar("boolsend(bool) bytea", |c, a| send(c, a, Type::Bool)),
    scalar("byteasend(bytea) bytea", |c, a| send(c, a, Type::Bytea)),
    scalar("date_send(date) bytea", |c, a| send(c, a, Type::Date)),
    scalar("interval_send(interval) bytea", |c, a| {
        send(c, a, Type::Interval)
    }),
    scalar("numeric_send(numeric) bytea", |c, a| {
        send(c, a, Type::Numeric)
    }),
    scalar("oidsend(oid) bytea", |c, a| send(c, a, Type::Oid)),
    scalar("time_send(time) bytea", |c, a| send(c, a, Type::Time)),
    scalar("timestamp_send(timestamp) bytea", |c, a| {
        send(c, a, Type::Timestamp)
    }),
    scalar("timestamptz_send(timestamptz) bytea", |c, a| {
        send(c, a, Type::TimestampTz)
    }),
    scalar("textsend(text) bytea stable", |c, a| send(c, a, Type::Text)),
    scalar("encode(bytea, text) text", encode),
    scalar("decode(text, text) bytea", decode),
    scalar("convert_to(text, text) bytea", |_, a| {
        encoded(a[0].str(), &a[1])
    }),
    scalar("convert_from(bytea, text) text", |_, a| {
        Datum::long_text(decoded(a)?)
    }),
    scalar("convert(bytea, text, text) bytea", |_, a| {
        encoded(&decoded(a)?, &a[2])
    }),
    scalar("length(bytea, text) int4", |_, a| {
        Ok(Datum::Int(decoded(a)?.chars().count() as i64))
    }),
    scalar("nameconcatoid(name, oid) name", |_, a| {
        let suffix = format!("_{}", a[1].int());
        let start = truncated(a[0].str(), NAME_BYTES_MAX - suffix.len());
        Ok(Datum::text(format!("{start}{suffix}")))
    }),
    scalar("getdatabaseencoding() name stable", |_, _| {
        Ok(Datum::text("UTF8"))
    }),
    scalar("pg_client_encoding() name stable", |c, _| {
        Ok(Datum::text(c.styles.encoding.name()))
    }),
    scalar("pg_encoding_to_char(int4) name", |_, a| {
        Ok(Datum::text(
            Encoding::name_of(a[0].int()).unwrap_or_default(),
        ))
    }),
    scalar("pg_encoding_max_length(int4) int4", |_, a| {
        Ok(Encoding::char_bytes_max(a[0].int()).map_or(Datum::Null, Datum::Int))
    }),
    scalar("pg_char_to_encoding(text) int4", |_, a| {
        Ok(Datum::Int(
            Encoding::number_of(a[0].str()).map_or(-1, i64::from),
        ))
    }),
];

fn concat(parts: &[&[u8]]) -> Result<Datum> {
    check_size(parts.iter().map(|part| part.len()).sum())?;
    chunked::concat_bytes(parts.iter().copied()).map(Datum::Bytes)
}

pub(crate) fn bit_count(bytes: &[u8]) -> Result<Datum> {
    let mut count = 0;
    for chunk in chunked::chunks(bytes) {
        count += i64::from(chunk?.iter().map(|byte| byte.count_ones()).sum::<u32>());
    }
    Ok(Datum::Int(count))
}

pub(super) fn crc32(_: &Context, a: &[Datum]) -> Result<Datum> {
    checksum(a[0].bytes(), 0xedb8_8320)
}

/// The CRC with this polynomial, whose bits are reversed.
fn checksum(bytes: &[u8], polynomial: u32) -> Result<Datum> {
    let shift = |sum: u32, _| (sum >> 1) ^ ((sum & 1) * polynomial);
    let add = |sum: u32, byte: &u8| (0..8).fold(sum ^ u32::from(*byte), shift);
    let mut sum = u32::MAX;
    for piece in byte_pieces(bytes) {
        sum = piece?.iter().fold(sum, add);
    }
    Ok(Datum::Int((!sum).into()))
}

/// Each byte as the character with its number, so that a function on characters works on bytes.
pub(super) fn widened(bytes: &[u8]) -> Result<String> {
    let mut out = String::with_capacity(bytes.len());
    for chunk in chunked::chunks(bytes) {
        out.extend(chunk?.iter().map(|byte| char::from(*byte)));
    }
    Ok(out)
}

/// The reverse of [`widened`].
pub(super) fn narrowed(text: &str) -> Result<Datum> {
    let mut out = Vec::with_capacity(text.len());
    for chunk in chunked::text_chunks(text) {
        out.extend(chunk?.chars().map(|c| c as u8));
    }
    Datum::long_bytes(out)
}

/// The binary form of a value, from which applications build their own identifiers.
fn send(context: &Context, a: &[Datum], ty: Type) -> Result<Datum> {
    let mut bytes = Vec::new();
    a[0].write_binary(ty, context, &mut bytes)
        .map(|()| Datum::Bytes(bytes.into()))
}

fn slice(value: &Datum, range: Range<usize>) -> &[u8] {
    let bytes = value.bytes();
    &bytes[range.start.min(bytes.len())..range.end.min(bytes.len())]
}

fn trim(a: &[Datum], from_start: bool, from_end: bool) -> Result<Datum> {
    let mut is_trimmed = [false; 256];
    for chunk in chunked::chunks(a[1].bytes()) {
        for &byte in chunk? {
            is_trimmed[usize::from(byte)] = true;
        }
    }
    let mut bytes = a[0].bytes();
    while from_start
        && let [first, rest @ ..] = bytes
        && is_trimmed[usize::from(*first)]
    {
        chunked::tick(bytes.len())?;
        bytes = rest;
    }
    while from_end
        && let [rest @ .., last] = bytes
        && is_trimmed[usize::from(*last)]
    {
        chunked::tick(bytes.len())?;
        bytes = rest;
    }
    concat(&[bytes])
}

/// The byte that holds position `a[1]`, which counts `per_byte` positions in each byte.
fn index(a: &[Datum], per_byte: i64) -> Result<usize> {
    let (position, last) = (a[1].int(), a[0].bytes().len() as i64 * per_byte - 1);
    if !(0..=last).contains(&position) {
        return Err(SqlState::ARRAY_SUBSCRIPT_ERROR
            .error(format!("index {position} out of valid range, 0..{last}")));
    }
    Ok((position / per_byte) as usize)
}

fn sha(a: &[Datum], algorithm: &'static digest::Algorithm) -> Result<Datum> {
    concat(&[digest_of(algorithm, a[0].bytes())?.as_ref()])
}

pub(super) fn digest_of(
    algorithm: &'static digest::Algorithm,
    bytes: &[u8],
) -> Result<digest::Digest> {
    let mut state = digest::Context::new(algorithm);
    for piece in byte_pieces(bytes) {
        state.update(piece?);
    }
    Ok(state.finish())
}

/// The digest in hexadecimal.
pub(super) fn md5(bytes: &[u8]) -> Result<Datum> {
    Ok(Datum::text(to_hex(&hashed::<Md5>(&[bytes])?)))
}

/// The digest of the parts, one after another.
pub(super) fn hashed<D: Digest>(parts: &[&[u8]]) -> Result<Vec<u8>> {
    let mut state = D::new();
    for piece in parts.iter().flat_map(|part| byte_pieces(part)) {
        state.update(piece?);
    }
    Ok(state.finalize().to_vec())
}

fn unknown_encoding(name: &str) -> Error {
    Error::invalid_parameter(format!("unrecognized encoding: \"{name}\""))
}

fn encode(_: &Context, a: &[Datum]) -> Result<Datum> {
    // A full line of Base64 has 76 characters, and a newline after it.
    const LINE_BYTES: usize = 57;
    let bytes = a[0].bytes();
    check_size(bytes.len() * 2)?;
    let text = match a[1].str().to_ascii_lowercase().as_str() {
        "hex" => with_hex("", bytes)?,
        "escape" => to_escaped(bytes)?,
        "base64" => {
            let mut out = String::new();
            for line in paced(bytes.chunks(LINE_BYTES)) {
                let line = line?;
                BASE64.encode_string(line, &mut out);
                out.extend((line.len() == LINE_BYTES).then_some('\n'));
            }
            out
        }
        _ => return Err(unknown_encoding(a[1].str())),
    };
    check_size(text.len()).and_then(|()| Datum::long_text(text))
}

fn decode(_: &Context, a: &[Datum]) -> Result<Datum> {
    let text = a[0].str();
    let bytes = match a[1].str().to_ascii_lowercase().as_str() {
        "hex" => from_hex(text)?,
        "escape" => from_escaped(text)?,
        "base64" => from_base64(&BASE64, text)?
            .ok_or_else(|| Error::invalid_parameter("invalid base64 data"))?,
        _ => return Err(unknown_encoding(a[1].str())),
    };
    Datum::long_bytes(bytes)
}

/// Decodes Base64, which may contain white space. Gives `None` if it is invalid.
pub(super) fn from_base64(engine: &GeneralPurpose, text: &str) -> Result<Option<Vec<u8>>> {
    let digits: String = Pieces(text)
        .map(|piece| Ok(piece?.replace([' ', '\t', '\n', '\r'], "")))
        .collect::<Result<_>>()?;
    let (mut bytes, mut has_ended) = (Vec::with_capacity(digits.len() / 4 * 3), false);
    // A full chunk has whole groups of four digits.
    for chunk in chunked::chunks(digits.as_bytes()) {
        let chunk = chunk?;
        if has_ended || engine.decode_vec(chunk, &mut bytes).is_err() {
            return Ok(None);
        }
        has_ended = chunk.ends_with(b"=");
    }
    Ok(Some(bytes))
}

/// The text of the first argument, in the encoding that the second names.
fn decoded(a: &[Datum]) -> Result<Cow<'_, str>> {
    Encoding::named(a[1].str())?.decode(a[0].bytes())
}

fn encoded(text: &str, encoding: &Datum) -> Result<Datum> {
    check_size(text.len())?;
    let mut bytes = Vec::new();
    Encoding::named(encoding.str())?.encode(text, &mut bytes)?;
    Datum::long_bytes(bytes)
}
