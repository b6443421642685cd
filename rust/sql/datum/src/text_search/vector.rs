//! `tsvector`: the sorted lexemes of a document, with their positions and weights.
//!
//! A value is its canonical text, such as `'cat':3 'fat':2A,7`, which is also what a column stores. A query finds a lexeme
//! with a substring search and reads only that lexeme's positions, so a scan does not parse its rows.

use std::borrow::Cow;
use std::cmp::Ordering;

use rustc_hash::FxHashMap;

use super::tokens::is_space;
use crate::comparison::partial_ord_from_ord;
use crate::error::{Error, Result, SqlState, ensure, excerpt};
use crate::interrupt::spend;
use crate::time::Context;
use crate::types::Type;
use crate::value::Datum;
use crate::value::binary::Input;
use crate::value::custom::CustomValue;

pub(crate) const LEXEME_BYTES_MAX: usize = 2046;
/// The limit on the lexemes and positions of one value.
pub(crate) const BYTES_MAX: usize = (1 << 20) - 1;
/// All later words of a document have this position.
pub(crate) const POSITION_MAX: u32 = (1 << 14) - 1;
/// Further positions of a lexeme are dropped.
pub(crate) const POSITIONS_MAX: usize = 256;
/// The letter of each weight.
pub(crate) const WEIGHTS: [char; 4] = ['D', 'C', 'B', 'A'];

pub(crate) fn weight_of(letter: char) -> Option<u8> {
    let upper = letter.to_ascii_uppercase();
    matches!(upper, 'A'..='D').then(|| b'D' - upper as u8)
}

/// One occurrence of a lexeme.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Position {
    pub at: u32,
    pub weight: u8,
}

/// Reads a list like `2A,7`.
#[derive(Clone)]
pub(crate) struct Positions<'a>(&'a [u8]);

impl Positions<'_> {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Iterator for Positions<'_> {
    type Item = Position;

    fn next(&mut self) -> Option<Position> {
        let mut position = self.0.first().map(|_| Position { at: 0, weight: 0 })?;
        while let Some(&byte) = self.0.split_off_first() {
            match byte {
                b',' => break,
                b'0'..=b'9' => {
                    position.at = (position.at * 10 + u32::from(byte - b'0')).min(POSITION_MAX)
                }
                letter => position.weight = weight_of(letter.into()).unwrap_or(3),
            }
        }
        Some(position)
    }
}

/// Reads lexemes with their positions from canonical text.
pub(crate) struct Entries<'a>(pub &'a str);

impl<'a> Iterator for Entries<'a> {
    type Item = (Cow<'a, str>, Positions<'a>);

    fn next(&mut self) -> Option<Self::Item> {
        let (lexeme, rest) = read_quoted(self.0.strip_prefix('\'')?)?;
        let end = rest
            .bytes()
            .position(|byte| byte == b' ')
            .unwrap_or(rest.len());
        self.0 = rest.get(end + 1..).unwrap_or("");
        Some((
            lexeme,
            Positions(rest.as_bytes().get(1..end).unwrap_or(&[])),
        ))
    }
}

/// Reads a lexeme after its opening quote, and returns the text after its closing quote too.
fn read_quoted(text: &str) -> Option<(Cow<'_, str>, &str)> {
    let end = text
        .bytes()
        .position(|byte| byte == b'\'' || byte == b'\\')?;
    if let Some(rest) = text[end..]
        .strip_prefix('\'')
        .filter(|rest| !rest.starts_with('\''))
    {
        return Some((Cow::Borrowed(&text[..end]), rest));
    }
    let (mut lexeme, mut chars) = (String::new(), text.chars());
    loop {
        match chars.next()? {
            '\'' if !chars.as_str().starts_with('\'') => {
                return Some((Cow::Owned(lexeme), chars.as_str()));
            }
            '\'' | '\\' => lexeme.push(chars.next()?),
            c => lexeme.push(c),
        }
    }
}

/// Reads a lexeme with or without quotes, and returns the rest too. One without quotes ends at a space or one of `ends`.
pub(crate) fn read_lexeme<'a>(text: &'a str, ends: &str) -> Option<(Cow<'a, str>, &'a str)> {
    if let Some(quoted) = text.strip_prefix('\'') {
        return read_quoted(quoted).filter(|(lexeme, _)| !lexeme.is_empty());
    }
    let (mut lexeme, mut chars) = (String::new(), text.chars());
    loop {
        let c = chars.next()?;
        lexeme.push(if c == '\\' { chars.next()? } else { c });
        if !chars
            .as_str()
            .starts_with(|c| !is_space(c) && !ends.contains(c))
        {
            return Some((Cow::Owned(lexeme), chars.as_str()));
        }
    }
}

pub(crate) fn write_lexeme(out: &mut String, lexeme: &str) {
    out.push('\'');
    match lexeme.bytes().any(|byte| byte == b'\'' || byte == b'\\') {
        true => out.push_str(&lexeme.replace('\\', "\\\\").replace('\'', "''")),
        false => out.push_str(lexeme),
    }
    out.push('\'');
}

pub(crate) fn check_lexeme(lexeme: &str) -> Result<()> {
    ensure(lexeme.len() <= LEXEME_BYTES_MAX, || {
        SqlState::PROGRAM_LIMIT_EXCEEDED.error(format!(
            "word is too long ({} bytes, max {LEXEME_BYTES_MAX} bytes)",
            lexeme.len()
        ))
    })
}

pub(crate) fn syntax_error(ty: &str, text: &str) -> Error {
    SqlState::SYNTAX_ERROR.error(format!("syntax error in {ty}: \"{}\"", excerpt(text)))
}

/// Reads a lexeme of the binary form, which ends with a zero byte.
pub(crate) fn receive_lexeme(context: &Context, input: &mut Input<'_>) -> Result<String> {
    let mut bytes = Vec::new();
    while let [byte @ 1..=u8::MAX] = input.take()? {
        ensure(bytes.len() < LEXEME_BYTES_MAX, || input.invalid())?;
        bytes.push(byte);
    }
    ensure(!bytes.is_empty(), || input.invalid())?;
    Ok(Datum::from_binary(context, &bytes, Type::Text)?
        .str()
        .to_owned())
}

/// The size of PostgreSQL's representation after one more entry. The limit and the order of vectors depend on it.
fn size_with(size: usize, lexeme: &str, positions: usize) -> usize {
    match positions {
        0 => size + lexeme.len(),
        _ => (size + lexeme.len()).next_multiple_of(2) + 2 * (positions + 1),
    }
}

fn check_vector_size(size: usize) -> Result<()> {
    ensure(size <= BYTES_MAX, || {
        SqlState::PROGRAM_LIMIT_EXCEEDED
            .error(format!(
                "string is too long for tsvector (max {BYTES_MAX} bytes)"
            ))
            .with_hint("split the document, or index only its beginning")
    })
}

/// Collects lexemes in any order.
#[derive(Default)]
pub(crate) struct VectorBuilder<'a> {
    /// The positions of each are sorted.
    lexemes: FxHashMap<Cow<'a, str>, Vec<Position>>,
    lexeme_bytes: usize,
}

impl<'a> VectorBuilder<'a> {
    /// The positions that a lexeme has so far. It is added if it is new.
    pub fn entry(&mut self, lexeme: Cow<'a, str>) -> Result<&mut Vec<Position>> {
        let length = lexeme.len();
        check_lexeme(&lexeme)?;
        check_vector_size(self.lexeme_bytes)?;
        spend(length)?;
        Ok(self.lexemes.entry(lexeme).or_insert_with(|| {
            self.lexeme_bytes += length;
            Vec::new()
        }))
    }

    /// Of two equal positions, the one with the higher weight stays.
    pub fn add(
        &mut self,
        lexeme: Cow<'a, str>,
        positions: impl IntoIterator<Item = Position>,
    ) -> Result<()> {
        let known = self.entry(lexeme)?;
        for new in positions {
            spend(1)?;
            match known.binary_search_by_key(&new.at, |of| of.at) {
                Ok(index) => known[index] = known[index].max(new),
                Err(index) => known.insert(index, new),
            }
            known.truncate(POSITIONS_MAX);
        }
        Ok(())
    }

    pub fn finish(self) -> Result<Datum> {
        let mut entries = Vec::from_iter(self.lexemes);
        entries.sort_unstable_by(|a, b| a.0.cmp(&b.0));
        let (mut text, mut size) = (
            String::with_capacity(self.lexeme_bytes + 8 * entries.len()),
            0,
        );
        for (lexeme, positions) in &entries {
            size = size_with(size, lexeme, positions.len());
            check_vector_size(size)?;
            write_entry(&mut text, lexeme, positions);
        }
        Ok(Datum::custom(TsVector(text)))
    }
}

fn write_entry(out: &mut String, lexeme: &str, positions: &[Position]) {
    if !out.is_empty() {
        out.push(' ');
    }
    write_lexeme(out, lexeme);
    for (index, position) in positions.iter().enumerate() {
        out.push(if index == 0 { ':' } else { ',' });
        for unit in [10_000, 1000, 100, 10, 1] {
            if position.at >= unit {
                out.push(char::from(b'0' + (position.at / unit % 10) as u8));
            }
        }
        if position.weight > 0 {
            out.push(WEIGHTS[usize::from(position.weight)]);
        }
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
pub(crate) struct TsVector(pub String);

impl TsVector {
    pub fn entries(&self) -> Entries<'_> {
        Entries(&self.0)
    }

    pub fn parse(text: &str) -> Result<Datum> {
        let is_position = |item: &str| {
            let number = item.trim_end_matches(|c| c == '*' || weight_of(c).is_some());
            item[number.len()..].trim_start_matches(['d', 'D']).len() <= 1
                && number.bytes().all(|byte| byte.is_ascii_digit())
                && number.bytes().any(|byte| byte != b'0')
        };
        let invalid = || syntax_error("tsvector", text);
        let (mut builder, mut rest) = (VectorBuilder::default(), text.trim_start_matches(is_space));
        while !rest.is_empty() {
            let (lexeme, mut after) = read_lexeme(rest, ":").ok_or_else(invalid)?;
            let mut list = "";
            if let Some(tail) = after.strip_prefix(':') {
                (list, after) = tail.split_once(is_space).unwrap_or((tail, ""));
                ensure(list.split(',').all(is_position), invalid)?;
            }
            builder.add(lexeme, Positions(list.as_bytes()))?;
            rest = after.trim_start_matches(is_space);
        }
        builder.finish()
    }

    pub fn receive(context: &Context, input: &mut Input<'_>) -> Result<Datum> {
        let mut builder = VectorBuilder::default();
        for _ in 0..input.count()? {
            let (lexeme, mut positions) = (receive_lexeme(context, input)?, Vec::new());
            for _ in 0..u16::from_be_bytes(input.take()?) {
                let bits = u32::from(u16::from_be_bytes(input.take()?));
                ensure(bits & POSITION_MAX > 0, || input.invalid())?;
                positions.push(Position {
                    at: bits & POSITION_MAX,
                    weight: (bits >> 14) as u8,
                });
            }
            builder.add(lexeme.into(), positions)?;
        }
        builder.finish()
    }

    /// The entries for which `edit` returns true. It may remove positions and change weights.
    pub fn edited(&self, edit: &dyn Fn(&str, &mut Vec<Position>) -> bool) -> Datum {
        let (mut text, mut positions) = (String::with_capacity(self.0.len()), Vec::new());
        for (lexeme, old) in self.entries() {
            positions.clear();
            positions.extend(old);
            if edit(&lexeme, &mut positions) {
                write_entry(&mut text, &lexeme, &positions);
            }
        }
        Datum::custom(TsVector(text))
    }

    /// The positions of `other` continue after the last one of this vector.
    pub fn concat(&self, other: &TsVector) -> Result<Datum> {
        let (mut builder, mut last) = (VectorBuilder::default(), 0);
        for (lexeme, positions) in self.entries() {
            builder.add(lexeme, positions.inspect(|of| last = last.max(of.at)))?;
        }
        for (lexeme, positions) in other.entries() {
            builder.add(
                lexeme,
                positions.map(|of| Position {
                    at: (of.at + last).min(POSITION_MAX),
                    ..of
                }),
            )?;
        }
        builder.finish()
    }

    /// PostgreSQL sorts by size first, and puts more and later positions before fewer and earlier ones.
    fn key(&self) -> Vec<u8> {
        let (mut key, mut size, mut count) = (Vec::new(), 0, 0_u32);
        for (lexeme, positions) in self.entries() {
            let length = positions.clone().count();
            (size, count) = (size_with(size, &lexeme, length), count + 1);
            key.push(u8::from(length == 0));
            key.extend(
                lexeme
                    .bytes()
                    .chain([0])
                    .chain((!(length as u16)).to_be_bytes()),
            );
            key.extend(
                positions
                    .flat_map(|of| (!((of.at as u16) << 2 | u16::from(of.weight))).to_be_bytes()),
            );
        }
        [
            &(size as u32 + 4 * count).to_be_bytes()[..],
            &count.to_be_bytes(),
            &key,
        ]
        .concat()
    }
}

impl Ord for TsVector {
    fn cmp(&self, other: &TsVector) -> Ordering {
        if self == other {
            Ordering::Equal
        } else {
            self.key().cmp(&other.key())
        }
    }
}

partial_ord_from_ord!(TsVector);

impl CustomValue for TsVector {
    fn ty(&self) -> Type {
        super::TSVECTOR.ty()
    }

    fn text(&self, _: &Context) -> Result<String> {
        Ok(self.0.clone())
    }

    fn send(&self, context: &Context, out: &mut Vec<u8>) -> Result<()> {
        out.extend((self.entries().count() as u32).to_be_bytes());
        for (lexeme, positions) in self.entries() {
            context.styles.encoding.encode(&lexeme, out)?;
            out.push(0);
            out.extend((positions.clone().count() as u16).to_be_bytes());
            out.extend(
                positions.flat_map(|of| (u16::from(of.weight) << 14 | of.at as u16).to_be_bytes()),
            );
        }
        Ok(())
    }

    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        out.extend(self.key());
        Ok(())
    }

    fn heap_bytes(&self) -> usize {
        self.0.len()
    }
}
