//! Evaluates less common functions with Arrow's kernels, once for the selected rows of a page.
//!
//! Kernels run speculatively, before it is known which rows need them, so they never raise errors or read overflow
//! pages. A null in a result only means "not computed": an argument was null or in overflow pages, or evaluation
//! failed. A row that needs such a value evaluates it individually, so AND, OR, CASE and COALESCE still short-circuit.

use std::sync::Arc;

use arrow_array::cast::AsArray;
use arrow_array::types::{
    Date32Type, Float64Type, Int64Type, Time64MicrosecondType, TimestampMicrosecondType,
};
use arrow_array::{ArrayRef, Int64Array};
use arrow_buffer::NullBuffer;
use arrow_schema::DataType as Arrow;
use rustc_hash::FxHashMap;

use crate::cpu::kernels;
use crate::eval::vector::{Rows, Values, Vector};
use crate::expr::{Datum, Kernel, Kind, Node, Typed, array_of, datum_at};
use crate::stack::recurse;

/// The precomputed results of the outermost kernel nodes of some expressions, for the selected rows of a page.
#[derive(Default)]
pub(crate) struct KernelResults {
    /// Keyed by the expression node's address, which is stable for the lifetime of its job.
    arrays: FxHashMap<usize, ArrayRef>,
    /// Maps each selected page position to its index in the arrays.
    indexes: Vec<u16>,
}

impl KernelResults {
    /// Returns a lookup from expression nodes to their precomputed values for one selected row.
    pub(crate) fn at(&self, position: usize) -> impl Fn(&Typed) -> Option<Datum<'static>> {
        move |node| {
            let array = self.arrays.get(&std::ptr::from_ref(node).addr())?;
            datum_at(&**array, self.indexes[position].into())
        }
    }
}

impl Rows<'_, '_> {
    /// Runs the kernels contained in these expressions.
    pub(crate) fn run_kernels<'t>(
        &self,
        roots: impl IntoIterator<Item = &'t Typed>,
    ) -> KernelResults {
        let mut results = KernelResults::default();
        let Some(last) = self.positions.last() else {
            return results;
        };
        for root in roots {
            self.run_outermost(root, &mut results);
        }
        if !results.arrays.is_empty() {
            results.indexes = vec![0; usize::from(*last) + 1];
            for (index, at) in self.positions.iter().enumerate() {
                results.indexes[usize::from(*at)] = index as u16;
            }
        }
        results
    }

    fn run_outermost(&self, typed: &Typed, results: &mut KernelResults) {
        if let Node::Kernel(..) = typed.node {
            results
                .arrays
                .insert(std::ptr::from_ref(typed).addr(), self.array(typed));
        } else {
            typed.for_each_child(&mut |below| self.run_outermost(below, results));
        }
    }

    /// Evaluates an expression into an array, with null for each value that could not be computed.
    fn array(&self, typed: &Typed) -> ArrayRef {
        if let Node::Kernel(kernel, arguments) = &typed.node {
            let array = |of| recurse(|| self.array(of));
            let arguments: Vec<ArrayRef> = arguments.iter().map(array).collect();
            return kernel.on_columns(&arguments);
        }
        let positions = self.positions.iter().map(|at| usize::from(*at));
        if let (Node::Column(column), Kind::Text) = (&typed.node, typed.kind)
            && let Some(page_column) = self.column_map[*column]
            && let Some(sealed) = self.page.column(page_column).sealed
        {
            let text = |at| Datum::load(sealed.value(at), *column).unwrap_or(Datum::Null);
            return array_of(Kind::Text, positions.map(text));
        }
        if let Ok(Some(vector)) = self.try_vectorized(typed) {
            return self.array_of_vector(typed.kind, vector);
        }
        let results = self.run_kernels([typed]);
        let value = |at| {
            let row = |column: usize| self.page.value(at, self.column_map[column]);
            typed
                .evaluate_with(&row, &results.at(at))
                .unwrap_or(Datum::Null)
        };
        array_of(typed.kind, positions.map(value))
    }

    fn array_of_vector(&self, kind: Kind, vector: Vector) -> ArrayRef {
        match vector.values {
            Values::Small { values, .. } if !matches!(kind, Kind::Bool | Kind::Decimal { .. }) => {
                let valid =
                    |nulls: Vec<bool>| NullBuffer::from_iter(nulls.iter().map(|null| !null));
                let numbers = Int64Array::new(values.into(), vector.nulls.map(valid));
                match kind {
                    Kind::Date => Arc::new(numbers.unary::<_, Date32Type>(|days| days as i32)),
                    Kind::Time => Arc::new(numbers.reinterpret_cast::<Time64MicrosecondType>()),
                    Kind::Timestamp { .. } => {
                        Arc::new(numbers.reinterpret_cast::<TimestampMicrosecondType>())
                    }
                    _ => Arc::new(numbers),
                }
            }
            _ => array_of(
                kind,
                (0..self.positions.len()).map(|at| vector.datum(at, kind)),
            ),
        }
    }

    /// Applies a unary Arrow kernel to a vector of numbers, dates or times. Returns `None` if it fails for any row.
    pub(crate) fn kernel_vector(&self, kernel: &Kernel, kind: Kind, of: Vector) -> Option<Vector> {
        let nulls = of.nulls.clone();
        let arguments = [self.array_of_vector(kind, of)];
        let made = kernel.on_columns(&arguments);
        if made.data_type().is_null() || made.null_count() != arguments[0].null_count() {
            return None;
        }
        let values = match made.as_primitive_opt::<Float64Type>() {
            Some(floats) => Values::Float(floats.values().to_vec()),
            None => {
                let numbers = arrow_cast::cast(&made, &Arrow::Int64).ok()?;
                let values = numbers.as_primitive::<Int64Type>().values().to_vec();
                let (low, high) = kernels::min_and_max(&values);
                Values::Small {
                    values,
                    low: low.into(),
                    high: high.into(),
                }
            }
        };
        Some(Vector { values, nulls })
    }
}
