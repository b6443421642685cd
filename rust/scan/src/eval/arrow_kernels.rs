//! Evaluates less common functions with Arrow's kernels, once for the selected rows of a page.
//!
//! They run before it is known which rows need them, so nothing here fails or fetches. A null in an array only says that the value
//! is not known: an argument is null, lies in overflow pages or has no value, or the kernel has none. A row that does need
//! it evaluates it by itself, and so AND, OR, CASE and COALESCE stay lazy.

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

/// What the outermost kernels of some expressions gave for rows of a page.
#[derive(Default)]
pub(crate) struct KernelResults {
    /// By the address of the node, which stays where it is as long as its job lives.
    arrays: FxHashMap<usize, ArrayRef>,
    /// For each selected position, where its values are in the arrays.
    indexes: Vec<u16>,
}

impl KernelResults {
    /// The values of nodes for the row at a selected position, where they are known.
    pub(crate) fn at(&self, position: usize) -> impl Fn(&Typed) -> Option<Datum<'static>> {
        move |node| {
            let array = self.arrays.get(&std::ptr::from_ref(node).addr())?;
            datum_at(&**array, self.indexes[position].into())
        }
    }
}

impl Rows<'_, '_> {
    /// Runs the kernels that expressions have in them.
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
            typed.each_below(&mut |below| self.run_outermost(below, results));
        }
    }

    /// The values of an expression, as far as they can be known.
    fn array(&self, typed: &Typed) -> ArrayRef {
        if let Node::Kernel(kernel, arguments) = &typed.node {
            let array = |of| recurse(|| self.array(of));
            let arguments: Vec<ArrayRef> = arguments.iter().map(array).collect();
            return kernel.on_columns(&arguments);
        }
        let positions = self.positions.iter().map(|at| usize::from(*at));
        if let (Node::Column(column), Kind::Text) = (&typed.node, typed.kind)
            && let Some(place) = self.places[*column]
            && let Some(sealed) = self.page.column(place).sealed
        {
            let text = |at| Datum::load(sealed.value(at), *column).unwrap_or(Datum::Null);
            return array_of(Kind::Text, positions.map(text));
        }
        if let Ok(Some(vector)) = self.fast(typed) {
            return self.array_of_vector(typed.kind, vector);
        }
        let results = self.run_kernels([typed]);
        let value = |at| {
            let row = |column: usize| self.page.value(at, self.places[column]);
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

    /// A kernel from numbers, dates or times of a kind to others, for our own kernels to go on with; `None` if a row has no value.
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
                let (low, high) = kernels::ends_of(&values);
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
