//! The rows of `JSON_TABLE`. Each column comes as a text and a state, and the binder converts that text to its type.

use crate::error::{Error, Result, SqlState, check_size};
use crate::function::{Body, Declaration, scalar, set};
use crate::interrupt::spend;
use crate::json::jsonb::{Jsonb, Node};
use crate::mysql::json::Path;
use crate::time::Context;
use crate::value::Datum;

/// The states of a column without a value. They are the numbers of MySQL's errors.
const MISSING: i64 = 3665;
const NOT_SCALAR: i64 = 3666;

pub(super) const FUNCTIONS: &[Declaration] = &[
    // After the document, it takes a kind and a path for each part of the definition.
    set("_json_table(jsonb, text...) text", |_, a| {
        let mut width = 0;
        let top = Level::read(&mut a[3..].chunks(2), a[2].str(), &mut width)?;
        let mut rows = Vec::new();
        top.add_rows(a[0].jsonb(), &vec![Datum::Null; width], &mut rows)?;
        Ok(Box::new(rows.into_iter().map(Ok)))
    }),
    scalar("_json_table_fault(int8, text) text", |_, a| {
        let message = format!(
            "the JSON_TABLE column '{}' has no value of its type",
            a[1].str()
        );
        Err(Error::new(SqlState::DATA_EXCEPTION, message).mysql(a[0].int() as u16))
    }),
    // Whether the function with a name would report a fault in the other arguments.
    scalar("_fails(text, any...) bool", |c, a| {
        let strict = Context {
            warnings: None,
            ..c.clone()
        };
        Ok(Datum::Bool(
            match super::mysql_function(a[0].str()).map(|of| of.body) {
                Some(Body::Scalar(body)) => body(&strict, &a[1..]).is_err(),
                _ => false,
            },
        ))
    }),
];

struct Level<'a> {
    path: Path,
    /// The position in a row, the kind and the path of each.
    columns: Vec<(usize, &'a str, Path)>,
    nested: Vec<Level<'a>>,
}

impl<'a> Level<'a> {
    fn read(
        parts: &mut std::slice::Chunks<'a, Datum>,
        path: &str,
        width: &mut usize,
    ) -> Result<Level<'a>> {
        let mut level = Level {
            path: Path::parse(path)?,
            columns: Vec::new(),
            nested: Vec::new(),
        };
        while let Some([kind, path]) = parts.next() {
            match kind.str() {
                "end" => break,
                "nested" => level.nested.push(Level::read(parts, path.str(), width)?),
                kind => {
                    level.columns.push((*width, kind, Path::parse(path.str())?));
                    *width += 2;
                }
            }
        }
        Ok(level)
    }

    /// The rows of nested levels follow each other. A value without any gives one row, as in an outer join.
    fn add_rows(&self, json: &Jsonb, outer: &[Datum], rows: &mut Vec<Vec<Datum>>) -> Result<()> {
        for (number, item) in (1_u64..).zip(self.path.find(json)?) {
            let (mut row, earlier) = (outer.to_vec(), rows.len());
            spend(size_of_val(outer))?;
            check_size(earlier * size_of_val(outer))?;
            for (at, kind, path) in &self.columns {
                match cell(kind, &path.find(item)?, number)? {
                    Ok(text) => row[*at] = text,
                    Err(state) => row[at + 1] = Datum::Int(state),
                }
            }
            self.nested
                .iter()
                .try_for_each(|level| level.add_rows(item, &row, rows))?;
            if rows.len() == earlier {
                rows.push(row);
            }
        }
        Ok(())
    }
}

/// The text of a column, or else its state.
fn cell(kind: &str, found: &[&Jsonb], number: u64) -> Result<Result<Datum, i64>> {
    let flag = |holds: bool| Datum::text(if holds { "1" } else { "0" });
    Ok(Ok(match (kind, found) {
        ("ordinality", _) => Datum::text(number.to_string()),
        ("exists", _) => flag(!found.is_empty()),
        (_, []) => return Ok(Err(MISSING)),
        ("json", [only]) if matches!(only.node(), Node::Null) => Datum::Null,
        ("json", [only]) => Datum::text(only.mysql_text()?),
        ("json", _) => {
            Datum::text(Jsonb::array(found.iter().copied().cloned().collect())?.mysql_text()?)
        }
        (_, [only]) => match only.node() {
            Node::Null => Datum::Null,
            Node::Bool(holds) if kind == "number" => flag(*holds),
            Node::Array(_) | Node::Object(_) => return Ok(Err(NOT_SCALAR)),
            _ => Datum::Text(super::json::unquoted(only)?),
        },
        _ => return Ok(Err(NOT_SCALAR)),
    }))
}
