//! Splits the file of `LOAD DATA` into lines and fields.

use aurora_datum::Result;
use aurora_sql_syntax::mysql::FileFormat;

use crate::session::request::ClientFiles;

/// The bytes of a field; `None` for null.
pub(super) type Field = Option<Vec<u8>>;

pub(super) struct Records<'a> {
    format: &'a FileFormat,
    file: &'a dyn ClientFiles,
    buffer: Vec<u8>,
    /// The offset of the first unread byte in the buffer.
    at: usize,
}

impl<'a> Records<'a> {
    pub fn new(format: &'a FileFormat, file: &'a dyn ClientFiles) -> Records<'a> {
        Records {
            format,
            file,
            buffer: Vec::new(),
            at: 0,
        }
    }

    /// The unread bytes. There are at least `count`, unless the file ends first.
    #[inline]
    fn ahead(&mut self, count: usize) -> Result<&[u8]> {
        while self.buffer.len() - self.at < count {
            self.buffer.drain(..std::mem::take(&mut self.at));
            if !self.file.read(&mut self.buffer)? {
                break;
            }
        }
        Ok(&self.buffer[self.at..])
    }

    #[inline]
    fn take(&mut self, bytes: &[u8]) -> Result<bool> {
        let ahead = self.ahead(bytes.len())?;
        let is_next = ahead.iter().take(bytes.len()).eq(bytes);
        self.at += if is_next { bytes.len() } else { 0 };
        Ok(is_next)
    }

    #[inline]
    fn byte(&mut self) -> Result<Option<u8>> {
        let byte = self.ahead(1)?.first().copied();
        self.at += usize::from(byte.is_some());
        Ok(byte)
    }

    pub fn is_at_end(&mut self) -> Result<bool> {
        Ok(self.ahead(1)?.is_empty())
    }

    /// If both terminators are the same, only the number of fields tells where a line ends.
    fn has_lines(&self) -> bool {
        self.format.line_end != self.format.field_end
    }

    /// Skips the rest of a line. Returns whether that had any bytes.
    pub fn skip_line(&mut self) -> Result<bool> {
        let (format, mut has_bytes) = (self.format, false);
        while !self.take(&format.line_end)?
            && let Some(byte) = self.byte()?
        {
            has_bytes = true;
            if Some(byte) == format.escape && format.escape != format.quote {
                self.byte()?;
            }
        }
        Ok(has_bytes)
    }

    /// Up to `count` fields of the next line, and whether it has more. Returns `None` at the end of the file.
    pub fn next_line(&mut self, count: usize) -> Result<Option<(Vec<Field>, bool)>> {
        let format = self.format;
        while !self.take(&format.line_start)? && self.byte()?.is_some() {}
        let (mut fields, mut has_ended) = (Vec::with_capacity(count), false);
        while fields.len() < count && !has_ended && !self.is_at_end()? {
            let (field, is_last) = self.field()?;
            fields.push(field);
            has_ended = is_last;
        }
        let has_more = !has_ended && self.has_lines() && self.skip_line()?;
        Ok((!fields.is_empty()).then_some((fields, has_more)))
    }

    /// Takes a terminator if one is next, and tells whether it ends the line.
    #[inline]
    fn terminator(&mut self) -> Result<Option<bool>> {
        let format = self.format;
        if self.take(&format.line_end)? {
            return Ok(Some(self.has_lines()));
        }
        if self.take(&format.field_end)? {
            return Ok(Some(false));
        }
        Ok(self.is_at_end()?.then_some(true))
    }

    /// The next field, and whether it is the last of its line.
    fn field(&mut self) -> Result<(Field, bool)> {
        let FileFormat { quote, escape, .. } = *self.format;
        let is_quoted = quote.is_some() && self.take(quote.as_slice())?;
        let (mut value, mut has_escape) = (Vec::new(), false);
        let is_last = loop {
            if !is_quoted && let Some(is_last) = self.terminator()? {
                break is_last;
            }
            let Some(mut byte) = self.byte()? else {
                // A quote that is never closed is part of the value.
                value.splice(..0, quote);
                break true;
            };
            if Some(byte) == escape && escape != quote {
                (byte, has_escape) = (self.byte()?.map_or(byte, unescaped), true);
            } else if Some(byte) == quote && (is_quoted || escape == quote) {
                let is_doubled = self.take(&[byte])?;
                if is_quoted
                    && !is_doubled
                    && let Some(is_last) = self.terminator()?
                {
                    break is_last;
                }
            }
            if value.len() == value.capacity() {
                aurora_memory::reserve(2 * value.len())?;
            }
            value.push(byte);
        };
        let is_null =
            has_escape && value == b"N" || quote.is_some() && !is_quoted && value == b"NULL";
        Ok(((!is_null).then_some(value), is_last))
    }
}

fn unescaped(byte: u8) -> u8 {
    match byte {
        b'0' => 0,
        b'b' => 8,
        b'n' => b'\n',
        b'r' => b'\r',
        b't' => b'\t',
        b'Z' => 26,
        other => other,
    }
}
