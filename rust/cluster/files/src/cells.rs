//! A block of rows whose fields are still text.

use std::string::FromUtf8Error;

/// How a field was written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    Bare,
    Quoted,
    /// A null in a format that has its own notation for it.
    Null,
}

/// Where a field is in the bytes of its block, without its quotes.
#[derive(Clone, Copy)]
pub(crate) struct Span {
    pub start: usize,
    pub end: usize,
    pub form: Form,
}

/// One field, without its quotes.
#[derive(Clone, Copy)]
pub(crate) struct Cell<'a> {
    pub bytes: &'a [u8],
    /// The same bytes, if they are UTF-8.
    pub text: Option<&'a str>,
    pub form: Form,
}

/// Rows of equal width.
pub struct Cells {
    /// What the spans point into. Validating it once is much faster than validating each field.
    content: Result<String, Vec<u8>>,
    /// The fields in row order.
    spans: Vec<Span>,
    /// The line of the file on which each row begins.
    lines: Vec<u64>,
    width: usize,
    /// Further columns that have the same value in every row.
    constants: Vec<Option<String>>,
}

impl Cells {
    /// Makes a row for each of `lines` from `fields`, which are in row order. `None` is null.
    /// Returns `None` if the fields do not fill the rows evenly.
    pub fn new<'a>(
        fields: impl Iterator<Item = Option<&'a str>>,
        lines: Vec<u64>,
    ) -> Option<Cells> {
        let (mut content, mut spans) = (Vec::new(), Vec::new());
        for Cell { bytes, form, .. } in fields.map(given) {
            let (start, end) = (content.len(), content.len() + bytes.len());
            content.extend_from_slice(bytes);
            spans.push(Span { start, end, form });
        }
        let cells = Cells::of_spans(content, spans, lines);
        (cells.width * cells.rows() == cells.spans.len()).then_some(cells)
    }

    pub(crate) fn of_spans(content: Vec<u8>, spans: Vec<Span>, lines: Vec<u64>) -> Cells {
        Cells {
            content: String::from_utf8(content).map_err(FromUtf8Error::into_bytes),
            width: spans.len().checked_div(lines.len()).unwrap_or(0),
            spans,
            lines,
            constants: Vec::new(),
        }
    }

    /// Appends a column that has the same value in every row.
    pub fn push_constant(&mut self, value: Option<String>) {
        self.constants.push(value);
    }

    /// The number of rows.
    pub fn rows(&self) -> usize {
        self.lines.len()
    }

    /// The number of columns, including the constant ones.
    pub fn columns(&self) -> usize {
        self.width + self.constants.len()
    }

    /// The line on which a field begins. Quoted fields before it may span lines.
    pub fn line(&self, row: usize, column: usize) -> u64 {
        let before = (0..column.min(self.width)).map(|column| self.get(row, column));
        let quoted = before.filter(|cell| cell.form == Form::Quoted);
        self.lines[row] + quoted.map(|cell| line_breaks(cell.bytes)).sum::<u64>()
    }

    /// The text of a field, for a message.
    pub fn text(&self, row: usize, column: usize) -> String {
        String::from_utf8_lossy(self.get(row, column).bytes).into_owned()
    }

    /// The first row in which a column is not blank.
    pub fn first_filled(&self, column: usize) -> Option<usize> {
        (self.column(column)).position(|cell| !cell.bytes.trim_ascii().is_empty())
    }

    pub(crate) fn column(&self, column: usize) -> impl Iterator<Item = Cell<'_>> {
        (0..self.rows()).map(move |row| self.get(row, column))
    }

    #[inline(always)]
    fn get(&self, row: usize, column: usize) -> Cell<'_> {
        if column >= self.width {
            return given(self.constants[column - self.width].as_deref());
        }
        let Span { start, end, form } = self.spans[row * self.width + column];
        let (bytes, text) = match &self.content {
            Ok(text) => (&text.as_bytes()[start..end], text.get(start..end)),
            Err(bytes) => (&bytes[start..end], str::from_utf8(&bytes[start..end]).ok()),
        };
        Cell { bytes, text, form }
    }
}

fn given(field: Option<&str>) -> Cell<'_> {
    let text = field.unwrap_or_default();
    Cell {
        bytes: text.as_bytes(),
        text: Some(text),
        form: field.map_or(Form::Null, |_| Form::Quoted),
    }
}

/// Counts line breaks as an editor does: LF, CRLF and CR are one each.
pub(crate) fn line_breaks(bytes: &[u8]) -> u64 {
    if memchr::memchr2(b'\r', b'\n', bytes).is_none() {
        return 0;
    }
    let count = |wanted| bytes.iter().filter(|byte| **byte == wanted).count();
    let pairs = || bytes.windows(2).filter(|pair| pair == b"\r\n").count();
    match count(b'\r') {
        0 => count(b'\n') as u64,
        returns => (count(b'\n') + returns - pairs()) as u64,
    }
}
