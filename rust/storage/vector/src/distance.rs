//! The metrics, with the values of pgvector's operators.

use std::cmp::Ordering;

use serde::{Deserialize, Serialize};

use crate::element::{Element, sparse_entries};
use crate::kernel::{ABSOLUTES, PRODUCTS, PRODUCTS_AND_NORMS, SQUARES, add_terms, sums};

/// A measure of distance. The codes are stored.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Metric {
    /// The Euclidean distance.
    L2 = 0,
    /// The negated inner product.
    InnerProduct = 1,
    /// One minus the cosine of the angle. It is NaN for a vector of zeros.
    Cosine = 2,
    /// The sum of the absolute differences.
    L1 = 3,
    /// The number of bits that differ.
    Hamming = 4,
    /// The share of the set bits that only one vector has.
    Jaccard = 5,
}

impl Metric {
    /// All metrics, in the order of their codes.
    pub const ALL: [Metric; 6] = [
        Metric::L2,
        Metric::InnerProduct,
        Metric::Cosine,
        Metric::L1,
        Metric::Hamming,
        Metric::Jaccard,
    ];

    /// Its SQL operator.
    pub fn operator(self) -> &'static str {
        ["<->", "<#>", "<=>", "<+>", "<~>", "<%>"][self as usize]
    }
}

/// A kind of vector with a metric.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Space {
    /// The kind of vector.
    pub element: Element,
    /// The metric.
    pub metric: Metric,
}

impl Space {
    /// Both codes in one byte.
    pub fn code(self) -> u8 {
        (self.element as u8) << 4 | self.metric as u8
    }

    /// The reverse of [`Space::code`].
    pub fn from_code(code: u8) -> Option<Space> {
        Some(Space {
            element: *Element::ALL.get(usize::from(code >> 4))?,
            metric: *Metric::ALL.get(usize::from(code & 15))?,
        })
    }

    /// The distance between two vectors. `None` if their dimensions differ.
    pub fn distance(self, a: &[u8], b: &[u8]) -> Option<f64> {
        let are_alike = match self.element {
            Element::Sparse => a.get(..4) == b.get(..4),
            _ => a.len() == b.len(),
        };
        are_alike.then(|| match self.metric {
            Metric::L2 => self.sums::<SQUARES>(a, b)[0].sqrt(),
            Metric::InnerProduct => -self.sums::<PRODUCTS>(a, b)[0],
            Metric::Cosine => {
                let [product, a, b] = self.sums::<PRODUCTS_AND_NORMS>(a, b);
                1.0 - (product / (a * b).sqrt()).clamp(-1.0, 1.0)
            }
            Metric::L1 => self.sums::<ABSOLUTES>(a, b)[0],
            Metric::Hamming => count_ones(a, b, |a, b| a ^ b),
            Metric::Jaccard => {
                1.0 - count_ones(a, b, |a, b| a & b) / count_ones(a, b, |a, b| a | b).max(1.0)
            }
        })
    }

    /// The distance as an integer with the same order, which heaps and sorts compare faster.
    #[inline]
    pub(crate) fn rank(self, a: &[u8], b: &[u8]) -> i64 {
        self.distance(a, b).map_or(i64::MAX, rank)
    }

    #[inline]
    fn sums<const SUM: u8>(self, a: &[u8], b: &[u8]) -> [f64; 3] {
        let sums = match self.element {
            Element::Float16 => sums::<SUM, 2>(a, b),
            Element::Sparse => sparse_sums::<SUM>(a, b),
            _ => sums::<SUM, 4>(a, b),
        };
        sums.map(f64::from)
    }
}

fn sparse_sums<const SUM: u8>(a: &[u8], b: &[u8]) -> [f32; 3] {
    let mut sides = [a, b].map(|side| sparse_entries(side).peekable());
    let mut sums = [0.0; 3];
    while let Some(next) = sides
        .iter_mut()
        .filter_map(|side| Some(side.peek()?.0))
        .min()
    {
        let [a, b] = sides.each_mut().map(|side| {
            side.next_if(|(position, _)| *position == next)
                .map_or(0.0, |(_, value)| value)
        });
        add_terms::<SUM>(&mut sums, a, b);
    }
    sums
}

fn count_ones(a: &[u8], b: &[u8], combine: impl Fn(u64, u64) -> u64) -> f64 {
    let ((a, a_rest), (b, b_rest)) = (a.as_chunks(), b.as_chunks());
    let words = a
        .iter()
        .zip(b)
        .map(|(a, b)| combine(u64::from_le_bytes(*a), u64::from_le_bytes(*b)));
    let rest = a_rest
        .iter()
        .zip(b_rest)
        .map(|(a, b)| combine((*a).into(), (*b).into()));
    words.chain(rest).map(u64::count_ones).sum::<u32>().into()
}

#[inline]
fn rank(distance: f64) -> i64 {
    let magnitude = distance.abs().to_bits().cast_signed();
    match distance {
        _ if distance.is_nan() => i64::MAX,
        ..0.0 => -magnitude,
        _ => magnitude,
    }
}

/// SQL's order of floats: NaN comes last, and the two zeros are equal.
pub fn compare_distances(a: f64, b: f64) -> Ordering {
    rank(a).cmp(&rank(b))
}
