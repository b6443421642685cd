//! `scan.join(other, on=..., how="semi" | "anti")`: the other side becomes a set of keys that is pushed down.

use std::sync::Arc;

use arrow_array::cast::AsArray;
use arrow_array::{Array, ArrayRef};
use arrow_schema::{DataType as Arrow, Field};
use aurora_engine::Txn;
use aurora_page::{DataType, Schema};
use aurora_scan::expr::{ColumnName, Expr as Tree, Kind};
use aurora_scan::{
    KeySet, KeySetBuilder, ScanError, SemiJoin, each_row, from_arrow_field, join_key,
};
use pyo3::prelude::*;
use pyo3::types::PyString;
use pyo3_arrow::input::AnyArray;

use crate::exceptions::{Raise, describe, invalid_option};
use crate::expr::expression::{Expr, raise_expr};
use crate::query::answer::Pending;
use crate::query::plan::{Query, raise_scan};
use crate::query::scan::Scan;

/// A set of keys larger than this share of what a query may take stays at the head; a Bloom filter of it is pushed down.
const PUSHED_SHARE: usize = 64;

/// One step of a query: rows with a match, or without.
#[derive(Clone)]
pub struct Join {
    /// Over the table's columns.
    on: Vec<Tree>,
    /// Kinds of the other side's values, and of those that they are held against.
    kinds: Vec<(Kind, Kind)>,
    anti: bool,
    other: Other,
    /// What the other side is called.
    name: String,
}

/// The other side.
#[derive(Clone)]
enum Other {
    /// Arrow data, read when the step was written.
    Keys(Arc<KeySet>),
    /// Columns of a scan, read when the query runs.
    Scan(Arc<Scan>, Vec<usize>),
}

/// What `join` was called with.
pub struct JoinArgs<'a, 'py> {
    pub other: &'a Bound<'py, PyAny>,
    pub on: Option<&'a Bound<'py, PyAny>>,
    pub left_on: Option<&'a Bound<'py, PyAny>>,
    pub right_on: Option<&'a Bound<'py, PyAny>>,
    pub how: &'a str,
}

impl Join {
    /// Checks the step, and reads the other side if that is Arrow data.
    pub fn new(py: Python<'_>, left: &Scan, args: &JoinArgs<'_, '_>) -> PyResult<Join> {
        let anti = match args.how {
            "semi" => false,
            "anti" => true,
            other => {
                let expected = "how=\"semi\" or how=\"anti\" (a join that adds columns is for the engine that reads the scan, such as Polars or DuckDB)";
                return Err(invalid_option(
                    py,
                    "join",
                    expected,
                    &format!("how={other:?}"),
                ));
            }
        };
        let (left_on, right_on) = args.columns(py)?;
        let query = left.query();
        let on: Vec<Tree> = left_on
            .iter()
            .map(|expr| query.resolve(py, left.schema(), expr))
            .collect::<PyResult<_>>()?;
        let join = Join {
            on,
            kinds: Vec::new(),
            anti,
            other: Other::Keys(Arc::new(KeySet::empty(Vec::new()))),
            name: String::new(),
        };
        match args.other.cast::<Scan>() {
            Ok(scan) => join.with_scan(py, left, scan.get(), &right_on),
            Err(_) => join.with_arrow(py, left, args.other, &right_on),
        }
    }

    /// Finds how the keys of both sides are compared.
    fn kinds(&mut self, py: Python<'_>, schema: &Schema, right: &[Kind]) -> PyResult<()> {
        if right.len() != self.on.len() {
            let expected = format!("{} columns of the other side", self.on.len());
            return Err(invalid_option(
                py,
                "join",
                &expected,
                &right.len().to_string(),
            ));
        }
        for (on, right) in self.on.iter_mut().zip(right) {
            let (key, kind) = join_key(on, schema, *right)
                .map_err(|error| raise_expr(py, &format!("join: {on}"), None, error))?;
            *on = key;
            self.kinds.push((*right, kind));
        }
        Ok(())
    }

    fn with_scan(
        mut self,
        py: Python<'_>,
        left: &Scan,
        other: &Scan,
        right_on: &[Tree],
    ) -> PyResult<Join> {
        let other = other.same_moment(py, left)?;
        // Of rows that nothing was done with but filters, the different keys are computed where the rows are.
        let (scan, columns) = if other.query().is_collected() || other.query().limit.is_some() {
            let schema = other.output(py)?;
            let columns: PyResult<Vec<usize>> = right_on
                .iter()
                .map(|on| column_of(py, on, schema.columns().iter().map(|column| &*column.name)))
                .collect();
            (other, columns?)
        } else {
            let mut keys = Vec::with_capacity(right_on.len());
            for (index, on) in right_on.iter().enumerate() {
                keys.push((
                    format!("key{index}"),
                    other.query().resolve(py, other.schema(), on)?,
                ));
            }
            let columns = (0..keys.len()).collect();
            (other.grouped(py, keys, None)?, columns)
        };
        let schema = scan.output(py)?;
        let right: Vec<Kind> = columns
            .iter()
            .map(|column| Kind::of(schema.columns()[*column].data_type))
            .collect();
        self.kinds(py, left.schema(), &right)?;
        let right_on: Vec<String> = right_on.iter().map(ToString::to_string).collect();
        self.name = format!("{} of table {:?}", right_on.join(", "), scan.table_name());
        self.other = Other::Scan(Arc::new(scan), columns);
        Ok(self)
    }

    fn with_arrow(
        mut self,
        py: Python<'_>,
        left: &Scan,
        other: &Bound<'_, PyAny>,
        right_on: &[Tree],
    ) -> PyResult<Join> {
        let Ok(data) = other.extract::<AnyArray>() else {
            let expected = "a scan, or Arrow data (anything with __arrow_c_stream__)";
            return Err(invalid_option(py, "join", expected, &describe(other)));
        };
        let field = data.field()?;
        let (fields, columns): (Vec<Arc<Field>>, Option<Vec<usize>>) = match field.data_type() {
            Arrow::Struct(fields) => {
                let names = || fields.iter().map(|field| field.name().as_str());
                let columns = right_on.iter().map(|on| column_of(py, on, names()));
                let columns: Vec<usize> = columns.collect::<PyResult<_>>()?;
                let fields = columns.iter().map(|column| fields[*column].clone());
                (fields.collect(), Some(columns))
            }
            // A column has no name to be asked for.
            _ => (vec![field], None),
        };
        let mut types = Vec::with_capacity(fields.len());
        for field in &fields {
            types.push(match field.data_type() {
                Arrow::Null => None,
                _ => Some(from_arrow_field(field).map_err(|error| {
                    Raise::new(py, "TypeMismatch", format!("join: {error}")).err()
                })?),
            });
        }
        let right: Vec<Kind> = types
            .iter()
            .map(|of| of.map_or(Kind::Null, Kind::of))
            .collect();
        self.kinds(py, left.schema(), &right)?;
        let memory = left.query().memory_bytes();
        let mut builder = KeySetBuilder::new(self.kinds.clone(), memory);
        // Values without a type are all null, and equal nothing.
        let types: Vec<DataType> = types
            .into_iter()
            .map(|of| of.unwrap_or(DataType::Int64))
            .collect();
        let reader = data.into_reader()?;
        let read = py.detach(|| -> Result<KeySet, Stopped> {
            for array in reader {
                let array = array.map_err(|error| Stopped::Arrow(error.to_string()))?;
                add_array(&mut builder, &array, columns.as_deref(), &types)?;
            }
            Ok(builder.finish(memory / PUSHED_SHARE))
        });
        let keys = read.map_err(|stopped| match stopped {
            Stopped::Arrow(error) => {
                let message = format!("join: {error}");
                Raise::new(py, "TypeMismatch", message).err()
            }
            Stopped::Scan(error) => raise_scan(py, error),
        })?;
        self.name = format!("{} of {}", names(right_on), describe(other));
        self.other = Other::Keys(Arc::new(keys));
        Ok(self)
    }

    /// The same, with scans read at the moment of another.
    pub fn at(&self, py: Python<'_>, moment: &Scan) -> PyResult<Join> {
        let other = match &self.other {
            Other::Keys(keys) => Other::Keys(keys.clone()),
            Other::Scan(scan, columns) => {
                Other::Scan(Arc::new(scan.at_moment(py, moment)?), columns.clone())
            }
        };
        Ok(Join {
            other,
            ..self.clone()
        })
    }

    /// What the plan is checked with, before the other side is read.
    pub fn unread(&self) -> SemiJoin {
        let keys = match &self.other {
            Other::Keys(keys) => keys.clone(),
            Other::Scan(..) => Arc::new(KeySet::empty(
                self.kinds.iter().map(|(_, kind)| *kind).collect(),
            )),
        };
        self.with_keys(keys)
    }

    /// What is pushed down: reads the other side.
    pub fn read(&self, py: Python<'_>, memory: usize) -> PyResult<SemiJoin> {
        let (scan, columns) = match &self.other {
            Other::Keys(keys) => return Ok(self.with_keys(keys.clone())),
            Other::Scan(scan, columns) => (scan, columns),
        };
        let mut answer = scan.answer(py, Pending::default())?;
        let mut builder = KeySetBuilder::new(self.kinds.clone(), memory);
        while let Some(rows) = answer.next_rows(py)? {
            let added = py.detach(|| {
                rows.iter().try_for_each(|row| {
                    builder.add(columns.iter().map(|column| row[*column].as_ref()))
                })
            });
            added.map_err(|error| raise_scan(py, error))?;
        }
        let keys = py.detach(|| builder.finish(memory / PUSHED_SHARE));
        Ok(self.with_keys(Arc::new(keys)))
    }

    fn with_keys(&self, keys: Arc<KeySet>) -> SemiJoin {
        SemiJoin {
            on: self.on.clone(),
            anti: self.anti,
            keys,
        }
    }

    /// What it is, and what was pushed down for it if that is known.
    pub fn describe(&self, read: Option<&SemiJoin>) -> String {
        let on: Vec<String> = self.on.iter().map(ToString::to_string).collect();
        let how = if self.anti { "anti" } else { "semi" };
        let mut text = format!(
            "{how} join (pushed down): {} in {}",
            on.join(", "),
            self.name
        );
        let keys = match (&self.other, read) {
            (Other::Keys(keys), _) => Some(keys),
            (_, read) => read.map(|read| &read.keys),
        };
        if let Some(keys) = keys {
            let form = match keys.is_filter() {
                true => "a Bloom filter, checked exactly at the head",
                false => "an exact set",
            };
            let (count, bytes) = (keys.len(), keys.pushed_bytes());
            text += &format!(": {count} keys as {form} of {bytes} bytes");
        }
        text
    }
}

impl Query {
    /// The joins with their other sides read.
    pub fn read_joins(&self, py: Python<'_>) -> PyResult<Vec<SemiJoin>> {
        let memory = self.memory_bytes();
        self.joins
            .iter()
            .map(|join| join.read(py, memory))
            .collect()
    }
}

impl Scan {
    /// This scan at the moment of the other, or the other way round if only this one names one.
    fn same_moment(&self, py: Python<'_>, left: &Scan) -> PyResult<Scan> {
        if !self.same_cluster(left) {
            let (expected, got) = ("a scan of the same cluster", "one of another cluster");
            return Err(invalid_option(py, "join", expected, got));
        }
        if self.floats() || self.same_core(left) {
            return self.at_moment(py, left);
        }
        let moment = |scan: &Scan| {
            scan.core().step(py, |_, _, txn: &mut Txn| {
                Ok((txn.snapshot(), txn.is_writable()))
            })
        };
        let ((ours, changes), (theirs, _)) = (moment(self)?, moment(left)?);
        if ours == theirs && !changes {
            return self.at_moment(py, left);
        }
        let expected = format!(
            "a scan of the same moment (LSN {}): of one view, one transaction, or both of db.scan without at=",
            theirs.0
        );
        let got = match changes {
            true => "one of another transaction".to_owned(),
            false => format!("one of LSN {}", ours.0),
        };
        Err(invalid_option(py, "join", &expected, &got))
    }
}

impl<'py> JoinArgs<'_, 'py> {
    /// The keys of both sides.
    fn columns(&self, py: Python<'py>) -> PyResult<(Vec<Tree>, Vec<Tree>)> {
        let expected = "either on=, or left_on= and right_on=";
        let refused = |got: &str| invalid_option(py, "join", expected, got);
        let (left, right) = match (self.on, self.left_on, self.right_on) {
            (Some(on), None, None) => (on, on),
            (None, Some(left), Some(right)) => (left, right),
            // The other side may be a column without a name.
            (None, Some(left), None) => (left, left),
            (None, None, _) => return Err(refused("neither on= nor left_on=")),
            (Some(_), _, _) => return Err(refused("both")),
        };
        let (left, right) = (keys_of(left)?, keys_of(right)?);
        if left.is_empty() || left.len() != right.len() {
            let got = format!("{} and {} columns", left.len(), right.len());
            let expected = "at least one column, as many of either side";
            return Err(invalid_option(py, "join", expected, &got));
        }
        Ok((left, right))
    }
}

/// One key, or a sequence of them: names or expressions.
fn keys_of(object: &Bound<'_, PyAny>) -> PyResult<Vec<Tree>> {
    let one = |object: &Bound<'_, PyAny>| match (object.cast::<PyString>(), object.cast::<Expr>()) {
        (Ok(name), _) => Ok(Some(Tree::column(name.to_str()?))),
        (_, Ok(expr)) => Ok(Some(Tree::clone(&expr.get().tree))),
        _ => PyResult::Ok(None),
    };
    if let Some(key) = one(object)? {
        return Ok(vec![key]);
    }
    let expected = "names of columns, or expressions";
    let refused = |of: &Bound<'_, PyAny>| invalid_option(of.py(), "join", expected, &describe(of));
    let items = object.try_iter().map_err(|_| refused(object))?;
    items
        .map(|item| {
            let item = item?;
            one(&item)?.ok_or_else(|| refused(&item))
        })
        .collect()
}

/// The column of this name.
fn column_of<'n>(
    py: Python<'_>,
    on: &Tree,
    mut names: impl Iterator<Item = &'n str> + Clone,
) -> PyResult<usize> {
    let Tree::Column(ColumnName::Name(name)) = on else {
        let expected = "the name of a column of the other side";
        return Err(invalid_option(py, "join", expected, &on.to_string()));
    };
    let known = names.clone();
    names.position(|of| of == name).ok_or_else(|| {
        let expected = known.collect::<Vec<_>>().join(", ");
        let message = format!("join: the other side has no column {name:?}, but {expected}");
        Raise::new(py, "UnknownColumn", message)
            .with("column", name.as_str())
            .with("expected", expected)
            .err()
    })
}

fn names(on: &[Tree]) -> String {
    on.iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join(", ")
}

enum Stopped {
    Arrow(String),
    Scan(ScanError),
}

impl From<String> for Stopped {
    fn from(error: String) -> Stopped {
        Stopped::Arrow(error)
    }
}

fn add_array(
    builder: &mut KeySetBuilder,
    array: &ArrayRef,
    columns: Option<&[usize]>,
    types: &[DataType],
) -> Result<(), Stopped> {
    let arrays: Vec<&dyn Array> = match columns {
        Some(columns) => {
            let table = array.as_struct();
            columns
                .iter()
                .map(|column| table.column(*column).as_ref())
                .collect()
        }
        None => vec![array.as_ref()],
    };
    let columns: Vec<(DataType, &dyn Array)> = types.iter().copied().zip(arrays).collect();
    each_row(&columns, |values| {
        builder.add(values.iter().copied()).map_err(Stopped::Scan)
    })
}
