//! COPY's text and CSV formats.

use std::io::BufRead;
use std::ops::Range;

use aurora_datum::{Encoding, Error, Result, SqlState};

pub(super) const BAD_FORMAT: SqlState = SqlState("22P04");

/// These bound the memory that malformed data takes.
pub(super) const RECORD_BYTES_MAX: usize = 256 << 20;
/// A long line is read in pieces, between which it asks the memory budget for so many copies.
const PIECE_BYTES: usize = 256 << 10;
const RECORD_COPIES: usize = 4;
const FIELDS_MAX: usize = 2048;

/// A field's text, or `None` for null.
pub(super) type Field = Option<String>;

pub(super) struct Format {
    pub delimiter: u8,
    pub null: String,
    /// The text of a field that asks for its column's default.
    pub default: Option<String>,
    /// The quote and the escape character; `None` for the text format.
    pub csv: Option<(u8, u8)>,
    pub encoding: Encoding,
}

/// Whether CSV's null marker counts in a column without quotes, and within them.
pub(super) type NullRule = (bool, bool);

const CONTROLS: [(u8, u8); 6] = [
    (b'b', 8),
    (b'f', 12),
    (b'n', b'\n'),
    (b'r', b'\r'),
    (b't', b'\t'),
    (b'v', 11),
];

/// An error of the client's connection is passed on as it is.
pub(super) fn io_error(error: std::io::Error, path: &str) -> Error {
    let error = match error.downcast::<Error>() {
        Ok(own) => return own,
        Err(other) => other,
    };
    let state = match error.kind() {
        std::io::ErrorKind::NotFound => SqlState("58P01"),
        std::io::ErrorKind::PermissionDenied => SqlState("42501"),
        std::io::ErrorKind::IsADirectory => SqlState::WRONG_OBJECT_TYPE,
        _ => SqlState::IO_ERROR,
    };
    Error::new(state, format!("cannot use file \"{path}\": {error}"))
}

/// The fields of one record. Its buffers serve all records of a file.
#[derive(Default)]
pub(super) struct Record {
    pub bytes: Vec<u8>,
    /// `None` for null.
    pub fields: Vec<Option<Range<usize>>>,
    /// The indexes of those that ask for their defaults.
    pub defaults: Vec<usize>,
}

impl Record {
    pub fn clear(&mut self) {
        self.bytes.clear();
        self.fields.clear();
        self.defaults.clear();
    }

    pub fn field(&self, index: usize) -> Option<&[u8]> {
        self.fields[index].clone().map(|range| &self.bytes[range])
    }

    /// A field as a part of `text`, which is all the record's bytes.
    #[inline]
    pub fn field_in<'t>(&self, text: &'t str, index: usize) -> Option<&'t str> {
        text.get(self.fields[index].clone()?)
    }
}

#[inline]
fn add_field(fields: &mut Vec<Option<Range<usize>>>, field: Option<Range<usize>>) -> Result<()> {
    fields.push(field);
    match fields.len() > FIELDS_MAX {
        true => Err(Error::new(
            BAD_FORMAT,
            "the line has more fields than a table can have columns",
        )),
        false => Ok(()),
    }
}

fn remove_byte_order_mark(line: &mut Vec<u8>, encoding: Encoding) -> Result<()> {
    let (actual, remedy) = match line[..] {
        [0xef, 0xbb, 0xbf, ..] if encoding.is_utf8() => {
            line.drain(..3);
            return Ok(());
        }
        [0xef, 0xbb, 0xbf, ..] => ("UTF-8", "add ENCODING 'UTF8'"),
        [0xff, 0xfe, ..]
        | [0xfe, 0xff, ..]
        | [0, 1..=255, 0, ..]
        | [1..=255, 0, 1..=255, 0, ..]
            if encoding.is_utf8() || line.contains(&0) =>
        {
            ("UTF-16", "save it as UTF-8")
        }
        _ => return Ok(()),
    };
    let message = format!("the data is in {actual}, and not in {}", encoding.name());
    Err(Error::new(SqlState::CHARACTER_NOT_IN_REPERTOIRE, message).with_hint(remedy))
}

/// Reads the records of a file.
pub(super) struct Records<'a, R> {
    pub format: &'a Format,
    pub input: R,
    pub path: &'a str,
    /// The number of the last line that was read.
    pub line: u64,
    /// The last byte of the first record: a newline, or the carriage return with which some programs end their lines.
    pub ending: Option<u8>,
}

impl<R: BufRead> Records<'_, R> {
    /// Appends the next line with its ending. Returns false at the end of the file.
    fn read_line(&mut self, into: &mut Vec<u8>) -> Result<bool> {
        let start = into.len();
        while self
            .read_piece(into)
            .map_err(|error| io_error(error, self.path))?
            && into.len() < RECORD_BYTES_MAX
        {
            aurora_memory::reserve(RECORD_COPIES * into.len())?;
        }
        if into.len() >= RECORD_BYTES_MAX {
            return Err(Error::new(
                SqlState::PROGRAM_LIMIT_EXCEEDED,
                "a row exceeds 256 MiB; check the line endings and the quotes",
            ));
        }
        if into.len() == start {
            return Ok(false);
        }
        self.line += 1;
        let encoding = self.format.encoding;
        if self.line == 1 {
            remove_byte_order_mark(into, encoding)?;
        }
        if !encoding.is_utf8() && !into[start..].is_ascii() {
            // A delimiter or a backslash may be the second byte of a character, but a line ending may not.
            let line = into.split_off(start);
            into.extend_from_slice(encoding.decode(&line)?.as_bytes());
        }
        Ok(true)
    }

    /// Appends a part of a line. Returns whether the line goes on.
    fn read_piece(&mut self, into: &mut Vec<u8>) -> std::io::Result<bool> {
        let buffer = self.input.fill_buf()?;
        let piece = &buffer[..buffer.len().min(PIECE_BYTES)];
        let end = memchr::memchr2(b'\n', self.ending.unwrap_or(b'\r'), piece);
        let length = end.map_or(piece.len(), |at| at + 1);
        into.extend_from_slice(&piece[..length]);
        self.input.consume(length);
        if end.is_some() && into.ends_with(b"\r") && self.input.fill_buf()?.starts_with(b"\n") {
            into.push(b'\n');
            self.input.consume(1);
        }
        Ok(end.is_none() && length > 0)
    }

    /// Reads the next record. Returns false at the end.
    pub fn next(&mut self, rules: &[NullRule], record: &mut Record) -> Result<bool> {
        record.clear();
        if !self.read_line(&mut record.bytes)? || self.is_end_marker(&record.bytes)? {
            return Ok(false);
        }
        let escape = self.format.csv.map_or(b'\\', |(quote, _)| quote);
        let line = &record.bytes;
        let is_plain = self.ending == Some(b'\n')
            && self.format.default.is_none()
            && memchr::memchr2_iter(escape, b'\r', line).all(|at| self.is_usual_null(line, at));
        match is_plain {
            true => self.split(rules, record),
            false => self.unescape(rules, record),
        }
        .map(|()| true)
    }

    /// In CSV, `\.` is a value. As the last line it is still the marker, because psql sends it so before version 18.
    fn is_end_marker(&mut self, line: &[u8]) -> Result<bool> {
        if !matches!(line, b"\\." | b"\\.\n" | b"\\.\r\n" | b"\\.\r") {
            return Ok(false);
        }
        if self.format.csv.is_none() {
            return Ok(true);
        }
        let rest = self.input.fill_buf();
        Ok(rest.map_err(|error| io_error(error, self.path))?.is_empty())
    }

    /// Whether a whole field at this position is `\N`, and that means null.
    fn is_usual_null(&self, line: &[u8], at: usize) -> bool {
        let Format {
            delimiter,
            null,
            csv,
            ..
        } = self.format;
        csv.is_none()
            && null == "\\N"
            && line[..at].last().is_none_or(|before| before == delimiter)
            && matches!(&line[at..], [b'\\', b'N', after, ..] if after == delimiter || *after == b'\n')
    }

    /// Splits a line whose fields stand in it as they are.
    fn split(&self, rules: &[NullRule], record: &mut Record) -> Result<()> {
        let (end, mut start) = (
            record.bytes.len() - usize::from(record.bytes.ends_with(b"\n")),
            0,
        );
        let (bytes, fields) = (&record.bytes[..end], &mut record.fields);
        for stop in memchr::memchr_iter(self.format.delimiter, bytes).chain([end]) {
            let is_null = bytes[start..stop] == *self.format.null.as_bytes()
                && rules.get(fields.len()).is_none_or(|rule| rule.0);
            add_field(fields, (!is_null).then_some(start..stop))?;
            start = stop + 1;
        }
        Ok(())
    }

    /// Splits any other line, and reads further ones if a field goes on.
    fn unescape(&mut self, rules: &[NullRule], record: &mut Record) -> Result<()> {
        let (mut bytes, mut at) = (std::mem::take(&mut record.bytes), 0);
        loop {
            let rule = rules
                .get(record.fields.len())
                .copied()
                .unwrap_or((true, false));
            let first = at;
            let field = match self.format.csv {
                Some(marks) => self.csv_field(&mut bytes, &mut at, marks, rule)?,
                None => self.text_field(&mut bytes, &mut at)?,
            };
            if (self.format.default.as_ref())
                .is_some_and(|text| *text.as_bytes() == bytes[first..at])
            {
                record.defaults.push(record.fields.len());
            }
            let start = record.bytes.len();
            record
                .bytes
                .extend_from_slice(field.as_deref().unwrap_or_default());
            add_field(&mut record.fields, field.map(|_| start..record.bytes.len()))?;
            match &bytes[at..] {
                [] => return Ok(()),
                [last @ (b'\n' | b'\r')] | [b'\r', last @ b'\n']
                    if *self.ending.get_or_insert(*last) == *last =>
                {
                    return Ok(());
                }
                b"\n" | b"\r\n" => {
                    return Err(Error::new(
                        BAD_FORMAT,
                        "a newline is in the data, whose first line ends with a carriage return; quote or escape it",
                    ));
                }
                [b'\r', ..] => {
                    return Err(Error::new(
                        BAD_FORMAT,
                        "a carriage return is in the data; quote or escape it, and end lines with a newline",
                    ));
                }
                _ => at += 1,
            }
        }
    }

    fn ends_field(&self, byte: u8) -> bool {
        byte == self.format.delimiter || matches!(byte, b'\n' | b'\r')
    }

    fn csv_field(
        &mut self,
        bytes: &mut Vec<u8>,
        at: &mut usize,
        (quote, escape): (u8, u8),
        (bare, quoted): NullRule,
    ) -> Result<Option<Vec<u8>>> {
        let (mut value, mut is_quoted, mut has_quotes) = (Vec::new(), false, false);
        loop {
            if *at == bytes.len() && is_quoted && !self.read_line(bytes)? {
                return Err(
                    Error::new(BAD_FORMAT, "a quoted field has no closing quote").with(
                        aurora_datum::Field::Message,
                        "unterminated CSV quoted field",
                    ),
                );
            }
            match (bytes.get(*at).copied(), bytes.get(*at + 1).copied()) {
                (None, _) => break,
                (Some(byte), _) if !is_quoted && self.ends_field(byte) => break,
                (Some(byte), Some(next))
                    if is_quoted && byte == escape && (next == quote || next == escape) =>
                {
                    value.push(next);
                    *at += 1;
                }
                (Some(byte), _) if byte == quote => (is_quoted, has_quotes) = (!is_quoted, true),
                (Some(byte), _) => value.push(byte),
            }
            *at += 1;
        }
        let is_null =
            value == self.format.null.as_bytes() && if has_quotes { quoted } else { bare };
        Ok((!is_null).then_some(value))
    }

    fn text_field(&mut self, bytes: &mut Vec<u8>, at: &mut usize) -> Result<Option<Vec<u8>>> {
        let (mut value, start) = (Vec::new(), *at);
        while let Some(byte) = bytes
            .get(*at)
            .copied()
            .filter(|byte| !self.ends_field(*byte))
        {
            *at += 1;
            let Some(next) = bytes.get(*at).copied().filter(|_| byte == b'\\') else {
                value.push(byte);
                continue;
            };
            if next == b'.' {
                let message = "end-of-copy marker is not alone on its line";
                return Err(Error::new(BAD_FORMAT, message)
                    .with_hint("write a backslash in the data as two"));
            }
            let (first, radix, most) = if next == b'x' {
                (*at + 1, 16, 2)
            } else {
                (*at, 8, 3)
            };
            let digits: Vec<u32> = bytes[first..]
                .iter()
                .take(most)
                .map_while(|digit| char::from(*digit).to_digit(radix))
                .collect();
            if digits.is_empty() {
                value.push(
                    CONTROLS
                        .iter()
                        .find(|(letter, _)| *letter == next)
                        .map_or(next, |(_, control)| *control),
                );
                *at += 1;
            } else {
                value.push(
                    digits
                        .iter()
                        .fold(0, |number, digit| number * radix + digit) as u8,
                );
                *at = first + digits.len();
            }
            if matches!(next, b'\n' | b'\r') && *at == bytes.len() {
                self.read_line(bytes)?;
            }
        }
        Ok((bytes[start..*at] != *self.format.null.as_bytes()).then_some(value))
    }
}

impl Format {
    /// Writes a record into an empty buffer. Each field comes with whether CSV must quote it.
    pub fn write(
        &self,
        fields: impl Iterator<Item = (Field, bool)>,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        for (position, (field, always_quoted)) in fields.enumerate() {
            out.extend((position > 0).then_some(self.delimiter));
            match (field, self.csv) {
                (None, _) => out.extend(self.null.bytes()),
                (Some(text), Some(marks)) => self.write_csv(&text, marks, always_quoted, out),
                (Some(text), None) => text.bytes().for_each(|byte| {
                    match CONTROLS.iter().find(|(_, control)| *control == byte) {
                        Some((letter, _)) => out.extend([b'\\', *letter]),
                        None if byte == b'\\' || byte == self.delimiter => {
                            out.extend([b'\\', byte])
                        }
                        None => out.push(byte),
                    }
                }),
            }
        }
        out.push(b'\n');
        match self.encoding.is_utf8() || out.is_ascii() {
            true => Ok(()),
            false => self
                .encoding
                .encode(&String::from_utf8_lossy(&std::mem::take(out)), out),
        }
    }

    fn write_csv(
        &self,
        text: &str,
        (quote, escape): (u8, u8),
        always_quoted: bool,
        out: &mut Vec<u8>,
    ) {
        let is_special = |byte| [self.delimiter, quote, b'\n', b'\r'].contains(&byte);
        if !always_quoted && text != self.null && text != "\\." && !text.bytes().any(is_special) {
            return out.extend(text.bytes());
        }
        out.push(quote);
        for byte in text.bytes() {
            out.extend((byte == quote || byte == escape).then_some(escape));
            out.push(byte);
        }
        out.push(quote);
    }
}
