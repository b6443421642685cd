//! Reads values that are stored in overflow pages.

use aurora_engine::{Attempt, OverflowReader, RowView, Table};
use aurora_page::{DataType, Lsn, OverflowRef, Value, ValueRef};
use aurora_scan::expr::{BoundExpr, EvalError, Kind};
use smallvec::SmallVec;

use crate::step::Engine;

/// The values of a row, by column.
type Lookup<'f, 'r> = dyn Fn(usize) -> ValueRef<'r> + 'f;

/// The long values of one row. They are kept across the attempts of the step that reads them.
#[derive(Default)]
pub struct LongValues(Vec<(OverflowRef, OverflowReader, Option<Vec<u8>>)>);

impl LongValues {
    /// The bytes of a value of a row that was read at `at`.
    pub fn get(&mut self, engine: &Engine, at: Lsn, reference: OverflowRef) -> Attempt<&[u8]> {
        let place = match self.0.iter().position(|(of, _, _)| *of == reference) {
            Some(place) => place,
            None => {
                self.0
                    .push((reference, OverflowReader::new(reference, at), None));
                self.0.len() - 1
            }
        };
        let (_, reader, bytes) = &mut self.0[place];
        match bytes {
            Some(bytes) => Ok(bytes),
            None => Ok(bytes.insert(engine.resume_overflow_read(reader)?)),
        }
    }

    /// Forgets the values of one row before the next.
    pub fn clear(&mut self) {
        self.0.clear();
    }

    /// All values of a row that was read at `at`.
    pub fn row(
        &mut self,
        engine: &Engine,
        at: Lsn,
        table: &Table,
        row: &RowView,
    ) -> Attempt<Vec<Value>> {
        let mut values = row.values()?;
        for (value, column) in values.iter_mut().zip(table.schema.columns()) {
            if let ValueRef::Overflow(reference) = value.as_ref() {
                *value = value_of(column.data_type, self.get(engine, at, reference)?);
            }
        }
        Ok(values)
    }

    /// Runs `evaluate` on the columns of a row that `expr` uses. A long value is read only once the expression needs
    /// it.
    pub fn evaluate<T>(
        &mut self,
        engine: &Engine,
        at: Lsn,
        table: &Table,
        row: &RowView,
        expr: &BoundExpr,
        evaluate: impl Fn(&Lookup<'_, '_>) -> Result<T, EvalError>,
    ) -> Attempt<Result<T, EvalError>> {
        let mut stored: SmallVec<[(usize, ValueRef<'_>); 8]> = SmallVec::new();
        for column in expr.columns() {
            stored.push((*column, row.value(*column)?));
        }
        let mut fetched: Vec<(usize, Value)> = Vec::new();
        loop {
            let lookup = |column: usize| {
                let long = fetched.iter().find(|(of, _)| *of == column);
                let inline = || stored.iter().find(|(of, _)| *of == column);
                long.map(|(_, value)| value.as_ref())
                    .or_else(|| inline().map(|(_, value)| *value))
                    .unwrap_or(ValueRef::Null)
            };
            match evaluate(&lookup) {
                Err(EvalError::LongValue { column, reference }) => {
                    let data_type = table.schema.columns()[column].data_type;
                    let bytes = self.get(engine, at, reference)?;
                    fetched.push((column, value_of(data_type, bytes)));
                }
                result => return Ok(result),
            }
        }
    }
}

fn value_of(data_type: DataType, bytes: &[u8]) -> Value {
    aurora_scan::long_value(Kind::of(data_type), bytes.to_vec())
}
