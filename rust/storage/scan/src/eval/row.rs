//! Evaluates an expression on one row, fetching overflow values on demand.

use aurora_page::{Value, ValueRef};

use crate::error::{OverflowFetcher, ScanError};
use crate::expr::{Datum, EvalError, Kind, Node, Typed};
use crate::view::PageView;

/// Evaluates on the row at a position, with values in overflow pages fetched when they are needed.
pub(crate) fn on_row<T>(
    typed: &Typed,
    page: &PageView<'_>,
    column_map: &[Option<usize>],
    position: usize,
    fetch: OverflowFetcher<'_>,
    evaluate: impl for<'x> Fn(&Typed, &(dyn Fn(usize) -> ValueRef<'x> + '_)) -> Result<T, EvalError>,
) -> Result<T, ScanError>
where
    T: 'static,
{
    on_values(
        typed,
        &|column| page.value(position, column_map.get(column).copied().flatten()),
        fetch,
        |typed, row| evaluate(typed, row),
    )
}

/// Evaluates on a row given as a column lookup. Retries after fetching each overflow value that turns out to be needed.
pub(crate) fn on_values<'r, T: 'static>(
    typed: &Typed,
    row: &dyn Fn(usize) -> ValueRef<'r>,
    fetch: OverflowFetcher<'_>,
    evaluate: impl for<'x> Fn(&Typed, &(dyn Fn(usize) -> ValueRef<'x> + '_)) -> Result<T, EvalError>,
) -> Result<T, ScanError> {
    let mut fetched: Vec<(usize, Value)> = Vec::new();
    loop {
        let evaluated = {
            let lookup = |column: usize| -> ValueRef<'_> {
                match fetched.iter().find(|(of, _)| *of == column) {
                    Some((_, value)) => value.as_ref(),
                    None => row(column),
                }
            };
            evaluate(typed, &lookup)
        };
        match evaluated {
            Ok(value) => return Ok(value),
            Err(EvalError::LongValue { column, reference }) => {
                let bytes = fetch(reference).map_err(ScanError::Long)?;
                fetched.push((column, long_value(kind_of(typed, column), bytes)));
            }
            Err(source) => {
                return Err(ScanError::Eval {
                    expression: String::new(),
                    source,
                });
            }
        }
    }
}

/// Returns the value of an expression for one row. Fetches overflow values as needed.
pub(crate) fn datum_of<'r>(
    typed: &Typed,
    row: &dyn Fn(usize) -> ValueRef<'r>,
    fetch: OverflowFetcher<'_>,
) -> Result<Datum<'static>, ScanError> {
    on_values(typed, row, fetch, |typed, row| {
        typed.evaluate(row).map(Datum::into_owned)
    })
}

fn kind_of(typed: &Typed, column: usize) -> Kind {
    let mut found = Kind::Text;
    kinds(typed, column, &mut found);
    found
}

fn kinds(typed: &Typed, column: usize, found: &mut Kind) {
    if typed.node == Node::Column(column) {
        *found = typed.kind;
    }
    typed.for_each_child(&mut |below| kinds(below, column, found));
}

/// Converts bytes read from overflow pages to a value. Lossy UTF-8 decoding is safe: only corruption could make the
/// bytes invalid, and the page checksum catches that.
pub fn long_value(kind: Kind, bytes: Vec<u8>) -> Value {
    match kind {
        Kind::Bytes => Value::Bytes(bytes),
        Kind::Json => Value::Json(String::from_utf8_lossy(&bytes).into_owned()),
        _ => Value::Text(String::from_utf8_lossy(&bytes).into_owned()),
    }
}
