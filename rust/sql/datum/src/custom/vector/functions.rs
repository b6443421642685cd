//! pgvector's functions, operators and aggregates.

use aurora_vector::{Element, Metric, Space, sparse_bytes, sparse_entries};

use super::{Embedding, invalid};
use crate::builtins::aggregate::basic::fold;
use crate::custom::bits::{bits, fixed};
use crate::error::{Error, Result, ensure};
use crate::float::checked;
use crate::function::{Accumulator, Declaration, aggregate, scalar};
use crate::time::Context;
use crate::value::Datum::{self, Float8};

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("<-> l2_distance(T, T) float8 for vector halfvec sparsevec", |_, a| distance(Metric::L2, a).map(Float8)),
    scalar("<#>(T, T) float8 for vector halfvec sparsevec", |_, a| distance(Metric::InnerProduct, a).map(Float8)),
    scalar("<=> cosine_distance(T, T) float8 for vector halfvec sparsevec", |_, a| distance(Metric::Cosine, a).map(Float8)),
    scalar("<+> l1_distance(T, T) float8 for vector halfvec sparsevec", |_, a| distance(Metric::L1, a).map(Float8)),
    scalar("<~> hamming_distance(bit, bit) float8 in=vector", |_, a| bit_distance(Metric::Hamming, a)),
    scalar("<%> jaccard_distance(bit, bit) float8 in=vector", |_, a| bit_distance(Metric::Jaccard, a)),
    scalar("inner_product(T, T) float8 for vector halfvec sparsevec", |_, a| Ok(Float8(-distance(Metric::InnerProduct, a)?))),
    scalar("vector_negative_inner_product(vector, vector) float8", |_, a| distance(Metric::InnerProduct, a).map(Float8)),
    scalar("vector_l2_squared_distance(vector, vector) float8", |_, a| Ok(Float8((distance(Metric::L2, a)?.powi(2) as f32).into()))),
    scalar("vector_cmp(vector, vector) int4", |_, a| Ok(Datum::Int(vector(&a[0]).cmp(vector(&a[1])) as i64))),
    scalar("vector_dims(T) int4 for vector halfvec", |_, a| Ok(Datum::count(vector(&a[0]).dimensions()))),
    scalar("vector_norm(vector) float8", |_, a| Ok(Float8(norm(vector(&a[0]))))),
    scalar("l2_norm(T) float8 for halfvec sparsevec", |_, a| Ok(Float8(norm(vector(&a[0]))))),
    scalar("l2_normalize(T) T for vector halfvec sparsevec", |_, a| normalize(vector(&a[0]))),
    scalar("binary_quantize(T) bit for vector halfvec", |_, a| {
        fixed(vector(&a[0]).numbers().iter().map(|number| u8::from(*number > 0.0)).collect())
    }),
    scalar("subvector(T, int4, int4) T for vector halfvec", |_, a| subvector(vector(&a[0]), a[1].int(), a[2].int())),
    scalar("+(T, T) T for vector halfvec", |_, a| add(&a[0], &a[1])),
    scalar("-(T, T) T for vector halfvec", |_, a| combine(&a[0], &a[1], |a, b| (a - b, true))),
    scalar("*(T, T) T for vector halfvec", |_, a| combine(&a[0], &a[1], |a, b| (a * b, a == 0.0 || b == 0.0))),
    scalar("||(T, T) T for vector halfvec", |_, a| {
        Embedding::of_bytes(vector(&a[0]).element, [vector(&a[0]).bytes(), vector(&a[1]).bytes()].concat())
    }),
    aggregate("sum(T) T for vector halfvec", || fold(|all, value| add(all, value).map(|new| *all = new))),
    aggregate("avg(T) T for vector halfvec", || Box::new(Mean::default())),
];

fn vector(value: &Datum) -> &Embedding {
    value.get()
}

fn different(a: &Embedding, b: &Embedding) -> Error {
    invalid(format!(
        "different {} dimensions {} and {}",
        a.element.name(),
        a.dimensions(),
        b.dimensions()
    ))
}

fn distance(metric: Metric, arguments: &[Datum]) -> Result<f64> {
    let (a, b) = (vector(&arguments[0]), vector(&arguments[1]));
    let element = a.element;
    Space { element, metric }
        .distance(&a.bytes, &b.bytes)
        .ok_or_else(|| different(a, b))
}

fn bit_distance(metric: Metric, arguments: &[Datum]) -> Result<Datum> {
    let (a, b, element) = (bits(&arguments[0]), bits(&arguments[1]), Element::Bit);
    let distance =
        Space { element, metric }.distance(&Element::pack_bits(a), &Element::pack_bits(b));
    distance
        .filter(|_| a.len() == b.len())
        .map(Float8)
        .ok_or_else(|| invalid(format!("different bit lengths {} and {}", a.len(), b.len())))
}

fn norm(of: &Embedding) -> f64 {
    of.element
        .numbers(&of.bytes)
        .into_iter()
        .fold(0.0_f64, |sum, number| sum + f64::from(number).powi(2))
        .sqrt()
}

fn normalize(of: &Embedding) -> Result<Datum> {
    let norm = norm(of).max(f64::MIN_POSITIVE);
    let scaled = |number: f32| (f64::from(number) / norm) as f32;
    if of.element != Element::Sparse {
        return Embedding::of_numbers(
            of.element,
            &Vec::from_iter(of.numbers().into_iter().map(scaled)),
        );
    }
    let mut entries = sparse_entries(&of.bytes).map(|(position, value)| (position, scaled(value)));
    Embedding::of_bytes(
        of.element,
        sparse_bytes(of.dimensions() as u32, &mut entries),
    )
}

fn subvector(of: &Embedding, first: i64, count: i64) -> Result<Datum> {
    let [start, end] =
        [first, first + count].map(|at| (at - 1).clamp(0, of.dimensions() as i64) as usize);
    Embedding::of_numbers(of.element, of.numbers().get(start..end).unwrap_or_default())
}

fn add(a: &Datum, b: &Datum) -> Result<Datum> {
    combine(a, b, |a, b| (a + b, true))
}

/// `operation` also says whether its result may be zero. Otherwise a zero is an underflow.
fn combine(a: &Datum, b: &Datum, operation: fn(f32, f32) -> (f32, bool)) -> Result<Datum> {
    let (a, b) = (vector(a), vector(b));
    ensure(a.dimensions() == b.dimensions(), || different(a, b))?;
    let (results, may_be_zero): (Vec<f32>, Vec<bool>) = a
        .numbers()
        .into_iter()
        .zip(b.numbers())
        .map(|(a, b)| operation(a, b))
        .unzip();
    let bytes = a.element.encode(&results);
    for (rounded, may_be_zero) in a.element.numbers(&bytes).into_iter().zip(may_be_zero) {
        checked(rounded.into(), false, may_be_zero)?;
    }
    Embedding::of_bytes(a.element, bytes)
}

#[derive(Default)]
struct Mean {
    element: Option<Element>,
    sums: Vec<f64>,
    count: f64,
}

impl Accumulator for Mean {
    fn add(&mut self, _: &Context, arguments: &[Datum]) -> Result<()> {
        let value = vector(&arguments[0]);
        if self.element.replace(value.element).is_none() {
            self.sums = vec![0.0; value.dimensions()];
        }
        let (wanted, own) = (self.sums.len(), value.dimensions());
        ensure(wanted == own, || {
            invalid(format!("expected {wanted} dimensions, not {own}"))
        })?;
        self.sums
            .iter_mut()
            .zip(value.numbers())
            .for_each(|(sum, number)| *sum += f64::from(number));
        self.count += 1.0;
        Ok(())
    }

    fn result(&self, _: &Context) -> Result<Datum> {
        let means = Vec::from_iter(self.sums.iter().map(|sum| (sum / self.count) as f32));
        self.element.map_or(Ok(Datum::Null), |element| {
            Embedding::of_numbers(element, &means)
        })
    }
}
