//! A text whose line breaks and indentation are decided last, by PostgreSQL's rules.

use aurora_sql_syntax::recurse;

/// The indentation of a query's clauses.
pub(super) const STEP: i32 = 8;
/// That of a join, of a column, and of the branches of CASE.
pub(super) const HALF_STEP: i32 = 4;
/// Deeper levels get less indentation, and start again from the margin.
const INDENT_MAX: i32 = 40;

/// Joins texts, pieces and other documents.
macro_rules! doc {
    ($($part:expr),* $(,)?) => {{
        let mut doc = Doc::default();
        $(doc.push($part);)*
        doc
    }};
}

#[derive(Clone, PartialEq)]
pub(super) enum Piece {
    Text(String),
    /// A new line, indented by this much more than the present level.
    Line(i32),
    /// Changes the level.
    Indent(i32),
    /// The level is restored after it.
    Query(Doc),
    /// A select list, or the items of FROM. Each gets a new line unless it fits the width.
    List(Vec<Doc>, ListKind),
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum ListKind {
    Outputs,
    From,
}

#[derive(Clone, Default, PartialEq)]
pub(super) struct Doc(Vec<Piece>);

impl From<Piece> for Doc {
    fn from(piece: Piece) -> Doc {
        Doc(vec![piece])
    }
}

impl From<String> for Doc {
    fn from(text: String) -> Doc {
        Piece::Text(text).into()
    }
}

impl From<&str> for Doc {
    fn from(text: &str) -> Doc {
        text.to_owned().into()
    }
}

impl Doc {
    pub fn push(&mut self, part: impl Into<Doc>) {
        self.0.append(&mut part.into().0);
    }

    pub fn enclosed(self) -> Doc {
        doc!["(", self, ")"]
    }

    pub fn joined(parts: impl IntoIterator<Item = impl Into<Doc>>, separator: &str) -> Doc {
        let mut doc = Doc::default();
        for (at, part) in parts.into_iter().enumerate() {
            if at > 0 {
                doc.push(separator);
            }
            doc.push(part);
        }
        doc
    }

    pub fn list(parts: impl IntoIterator<Item = impl Into<Doc>>) -> Doc {
        Doc::joined(parts, ", ")
    }

    /// The keyword of a clause on a new line, `indent` to the right of where its query starts.
    pub fn clause(keyword: &str, indent: i32) -> Doc {
        doc![Piece::Line(indent - STEP), keyword]
    }

    /// Without a width, a list stays on its line.
    pub fn in_lines(&self, level: i32, width: Option<usize>) -> String {
        let mut out = String::new();
        Writer {
            has_lines: true,
            level,
            width,
        }
        .write(self, &mut out);
        out
    }

    pub fn on_one_line(&self) -> String {
        let mut out = String::new();
        Writer::default().write(self, &mut out);
        out
    }
}

#[derive(Default)]
struct Writer {
    has_lines: bool,
    level: i32,
    width: Option<usize>,
}

fn trim(out: &mut String) {
    out.truncate(out.trim_end_matches(' ').len());
}

impl Writer {
    fn write(&mut self, doc: &Doc, out: &mut String) {
        for piece in &doc.0 {
            match piece {
                Piece::Text(text) => out.push_str(text),
                Piece::Line(indent) => self.new_line(*indent, out),
                Piece::Indent(step) => self.level += step,
                Piece::Query(query) => {
                    let level = self.level;
                    recurse(|| self.write(query, out));
                    self.level = level;
                }
                Piece::List(items, kind) => self.list(items, *kind, out),
            }
        }
    }

    /// A negative `indent` is that of a clause, which is measured from one step back.
    fn new_line(&self, indent: i32, out: &mut String) {
        if !self.has_lines {
            return;
        }
        let (level, indent) = match indent < 0 {
            true => (self.level - STEP, indent + STEP),
            false => (self.level, indent),
        };
        let level = match level < INDENT_MAX {
            true => level.max(0),
            false => (INDENT_MAX + (level - INDENT_MAX) / HALF_STEP) % INDENT_MAX,
        };
        trim(out);
        out.push('\n');
        out.extend((0..level + indent).map(|_| ' '));
    }

    fn list(&mut self, items: &[Doc], kind: ListKind, out: &mut String) {
        let mut follows_lines = false;
        for (at, item) in items.iter().enumerate() {
            let mut text = String::new();
            recurse(|| self.write(item, &mut text));
            if at > 0 {
                out.push_str(", ");
            }
            if let Some(width) = self.width {
                let used = out.len() - out.rfind('\n').map_or(0, |at| at + 1);
                if text.starts_with('\n') {
                    trim(out);
                } else if at > 0 && (used + text.len() > width || follows_lines) {
                    self.new_line(HALF_STEP - STEP, out);
                }
                follows_lines = kind == ListKind::Outputs && text.rfind('\n') > Some(0);
            }
            out.push_str(&text);
        }
    }
}
