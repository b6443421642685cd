//! Splits CSV into cells.
//!
//! An unquoted field ends at the next delimiter or line end. `csv_core` reads the quoted ones. It
//! accepts any input, so this module compares each with its source: a quote must close, and it must
//! close at the end of its field.

use csv_core::{ReadFieldResult, Reader, ReaderBuilder};

use crate::cells::{Cells, Form, Span, line_breaks};

/// The syntax of a file.
#[derive(Clone, Copy)]
pub struct Dialect {
    /// The byte between fields.
    pub delimiter: u8,
    /// The byte around fields, or `None` if quotes are ordinary characters.
    pub quote: Option<u8>,
    /// Whether the spaces after a delimiter belong to it.
    pub skips_spaces: bool,
    /// Whether a row whose fields are all blank is skipped. Empty lines are always skipped.
    pub skips_blank_rows: bool,
    /// Whether a quoted field that encloses what look like whole rows is a flaw.
    pub doubts_quotes: bool,
}

/// Why a record is not a row.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Flaw {
    /// A quote does not close at the end of a field.
    OpenQuote,
    /// The quotes are balanced, but the lines between them look like rows.
    QuotedRows,
    /// The record has this number of fields, which differs from the header's.
    Width(usize),
}

/// The first record that is not a row.
#[derive(Clone, Copy, Debug)]
pub struct BadRecord {
    /// What is wrong.
    pub flaw: Flaw,
    /// The line of the opening quote, or else of the record.
    pub line: u64,
    /// The field that has the quote.
    pub column: Option<usize>,
}

/// The complete rows at the start of some input.
pub struct Split {
    /// The rows.
    pub cells: Cells,
    /// The bytes of input that they took. The caller passes the rest again, with more input.
    pub consumed: usize,
    /// The line on which the rest begins.
    pub line: u64,
    /// The record that ended the rows, if one did.
    pub bad: Option<BadRecord>,
}

/// Splits blocks of one dialect. It keeps no input between calls.
pub struct Splitter {
    dialect: Dialect,
    reader: Reader,
}

/// A position in the input.
#[derive(Clone, Copy)]
struct Cursor {
    read: usize,
    line: u64,
}

/// The input, and the fields that were found in it.
struct Block<'a> {
    input: &'a [u8],
    is_last: bool,
    /// A copy of the input in which each quoted field is replaced by its value.
    content: Vec<u8>,
    spans: Vec<Span>,
}

impl Splitter {
    /// Prepares to read a dialect.
    pub fn new(dialect: Dialect) -> Splitter {
        let reader = ReaderBuilder::new()
            .delimiter(dialect.delimiter)
            .quote(dialect.quote.unwrap_or(b'"'))
            .build();
        Splitter { dialect, reader }
    }

    /// Splits `input`, which begins on `line`, into rows of `width` fields. Without a width, it
    /// returns only the first record. `is_last` says that the file ends with `input`.
    pub fn split(&mut self, input: &[u8], line: u64, width: Option<usize>, is_last: bool) -> Split {
        // A final CR may be half of a CRLF.
        let input = match input {
            [rest @ .., b'\r'] if !is_last => rest,
            _ => input,
        };
        self.reader.reset();
        let mut block = Block {
            input,
            is_last,
            content: input.to_vec(),
            spans: Vec::new(),
        };
        let (mut lines, mut kept) = (Vec::new(), 0);
        let mut done = Cursor { read: 0, line };
        let bad = loop {
            block.spans.truncate(kept);
            self.skip_empty_lines(input, width, &mut done);
            if done.read == input.len() {
                break None;
            }
            let next = match self.record(&mut block, done) {
                Ok(Some(next)) => next,
                Ok(None) => break None,
                Err(bad) => break Some(bad),
            };
            if self.dialect.skips_blank_rows && self.is_blank(&input[done.read..next.read]) {
                done = next;
                continue;
            }
            if let Some(bad) =
                width.and_then(|width| self.flaw(input, &block.spans[kept..], width, done, next))
            {
                break Some(bad);
            }
            lines.push(done.line);
            (done, kept) = (next, block.spans.len());
            if width.is_none() {
                break None;
            }
        };
        block.spans.truncate(kept);
        block.content.truncate(done.read);
        Split {
            cells: Cells::of_spans(block.content, block.spans, lines),
            consumed: done.read,
            line: done.line,
            bad,
        }
    }

    /// Checks the record between two positions, whose quotes are in order.
    #[inline]
    fn flaw(
        &self,
        input: &[u8],
        fields: &[Span],
        width: usize,
        from: Cursor,
        to: Cursor,
    ) -> Option<BadRecord> {
        let (flaw, column) = if fields.len() != width {
            (Flaw::Width(fields.len()), None)
        } else if to.line > from.line && self.encloses_rows(&input[from.read..to.read], width) {
            let first_break = from.read + memchr::memchr2(b'\r', b'\n', &input[from.read..])?;
            (
                Flaw::QuotedRows,
                fields.iter().rposition(|field| field.start < first_break),
            )
        } else {
            return None;
        };
        let line = from.line;
        Some(BadRecord { flaw, line, column })
    }

    /// Moves past line ends, and past lines of spaces unless they can be a row of one column.
    fn skip_empty_lines(&self, input: &[u8], width: Option<usize>, at: &mut Cursor) {
        let is_space = |byte: &&u8| {
            matches!(byte, b' ' | b'\t') && **byte != self.dialect.delimiter && width != Some(1)
        };
        loop {
            let rest = &input[at.read..];
            let spaces = rest.iter().take_while(is_space).count();
            at.read += match rest[spaces..] {
                [b'\r', b'\n', ..] => spaces + 2,
                [b'\r' | b'\n', ..] => spaces + 1,
                _ => return,
            };
            at.line += 1;
        }
    }

    /// Appends the fields of one record, and returns the position of its line end. Returns `None`
    /// if the record continues after the input.
    fn record(
        &mut self,
        block: &mut Block<'_>,
        mut at: Cursor,
    ) -> Result<Option<Cursor>, BadRecord> {
        let Dialect {
            delimiter,
            quote,
            skips_spaces,
            ..
        } = self.dialect;
        let (input, first) = (block.input, block.spans.len());
        loop {
            let (start, rest) = (at.read, &input[at.read..]);
            let quote = quote.filter(|quote| rest.first() == Some(quote));
            let (length, value_length) = match quote {
                Some(_) => match self.reader.read_field(rest, &mut block.content[start..]) {
                    (ReadFieldResult::Field { .. }, read, written) => (read - 1, written),
                    (_, read, written) => (read, written),
                },
                None => {
                    let length =
                        memchr::memchr3(delimiter, b'\n', b'\r', rest).unwrap_or(rest.len());
                    (length, length)
                }
            };
            if length == rest.len() && !block.is_last {
                return Ok(None);
            }
            let end = start + value_length;
            if let Some(quote) = quote {
                let value = &block.content[start..end];
                if !is_closed(&rest[..length], value, quote) {
                    let (flaw, column) = (Flaw::OpenQuote, Some(block.spans.len() - first));
                    let line = at.line;
                    return Err(BadRecord { flaw, line, column });
                }
                at.line += line_breaks(value);
                // What is left of the source may begin in the middle of a character.
                block.content[end..start + length].fill(b' ');
            }
            let form = quote.map_or(Form::Bare, |_| Form::Quoted);
            block.spans.push(Span { start, end, form });
            at.read += length;
            if input.get(at.read) != Some(&delimiter) {
                return Ok(Some(at));
            }
            at.read += 1;
            while skips_spaces && input.get(at.read) == Some(&b' ') {
                at.read += 1;
            }
        }
    }

    fn is_blank(&self, record: &[u8]) -> bool {
        (record.iter()).all(|byte| matches!(byte, b' ' | b'\t') || *byte == self.dialect.delimiter)
    }

    /// Whether a record of several lines could as well be several rows with two stray quotes, as in
    /// `"Weird Al` and, some rows later, `vinyl 12"`.
    fn encloses_rows(&self, record: &[u8], width: usize) -> bool {
        let delimiter = self.dialect.delimiter;
        let lines = || {
            let lines = record.split(|byte| matches!(byte, b'\r' | b'\n'));
            let lines = lines.filter(|line| line.iter().any(|byte| *byte != b' '));
            lines.map(move |line| line.split(move |byte| *byte == delimiter))
        };
        if !self.dialect.doubts_quotes {
            return false;
        }
        let all = lines().count();
        let rows = lines()
            .map(Iterator::count)
            .filter(|it| *it == width)
            .count();
        if rows >= 3 {
            // One ragged line must not hide the rows around it. Doubled quotes show deliberate quoting.
            let quotes = record
                .iter()
                .filter(|byte| Some(**byte) == self.dialect.quote);
            return rows == all || (rows * 4 >= all * 3 && quotes.count() == 2);
        }
        let is_number = |field: &[u8]| {
            field.iter().any(u8::is_ascii_digit)
                && field.iter().all(|byte| b"0123456789+-.,".contains(byte))
        };
        let has_numbers = |column| lines().all(|mut line| line.nth(column).is_some_and(is_number));
        // An address often has two lines with commas, so those must also agree in a column of numbers.
        rows == all
            && width > 1
            && (delimiter == b'\t' || (width > 2 && (0..width).any(has_numbers)))
    }
}

/// Whether a field's source is exactly its value in quotes, with each inner quote doubled. Spaces
/// may follow.
fn is_closed(source: &[u8], value: &[u8], quote: u8) -> bool {
    let inner = value.iter().filter(|byte| **byte == quote).count();
    source.trim_ascii_end().last() == Some(&quote) && source.len() == value.len() + inner + 2
}
