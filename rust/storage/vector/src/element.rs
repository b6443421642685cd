//! How vectors are stored. All numbers are little-endian, so a dense vector has the bytes of a NumPy or Arrow array.
//!
//! ```text
//!   vector      f32 ...
//!   halfvec     f16 ...
//!   sparsevec   dimensions u32 | (position u32, value f32) ...     positions ascend from 0, and no value is zero
//!   bit         eight bits in each byte, the first one highest     only indexes have this form
//! ```

use half::f16;
use serde::{Deserialize, Serialize};

/// A kind of vector. The codes are stored.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Element {
    /// `vector`
    Float32 = 0,
    /// `halfvec`
    Float16 = 1,
    /// `sparsevec`
    Sparse = 2,
    /// `bit`
    Bit = 3,
}

impl Element {
    /// All kinds, in the order of their codes.
    pub const ALL: [Element; 4] = [
        Element::Float32,
        Element::Float16,
        Element::Sparse,
        Element::Bit,
    ];
    /// The most numbers that a vector stores.
    pub const NUMBERS_MAX: usize = 16_000;

    /// The name of its SQL type.
    pub fn name(self) -> &'static str {
        ["vector", "halfvec", "sparsevec", "bit"][self as usize]
    }

    /// The limit of a value's dimensions.
    pub fn dimensions_max(self) -> usize {
        match self {
            Element::Float32 | Element::Float16 => Element::NUMBERS_MAX,
            Element::Sparse | Element::Bit => 1_000_000_000,
        }
    }

    /// The dimensions of a vector. Those of bits are rounded up to whole bytes.
    pub fn dimensions(self, vector: &[u8]) -> usize {
        match self {
            Element::Float32 => vector.len() / 4,
            Element::Float16 => vector.len() / 2,
            Element::Sparse => vector
                .first_chunk()
                .map_or(0, |head| u32::from_le_bytes(*head) as usize),
            Element::Bit => vector.len() * 8,
        }
    }

    /// The numbers that a vector stores. A sparse one stores no zeros.
    pub fn numbers(self, vector: &[u8]) -> Vec<f32> {
        match self {
            Element::Float32 => vector
                .as_chunks()
                .0
                .iter()
                .map(|it| f32::from_le_bytes(*it))
                .collect(),
            Element::Float16 => vector
                .as_chunks()
                .0
                .iter()
                .map(|it| f16::from_le_bytes(*it).to_f32())
                .collect(),
            Element::Sparse => sparse_entries(vector).map(|(_, value)| value).collect(),
            Element::Bit => (0..vector.len() * 8)
                .map(|at| f32::from(vector[at / 8] >> (7 - at % 8) & 1))
                .collect(),
        }
    }

    /// The vector that is nearest to these numbers. A number beyond the range of 16 bits becomes infinite.
    pub fn encode(self, numbers: &[f32]) -> Vec<u8> {
        match self {
            Element::Float32 => numbers.iter().flat_map(|it| it.to_le_bytes()).collect(),
            Element::Float16 => numbers
                .iter()
                .flat_map(|it| f16::from_f32(*it).to_le_bytes())
                .collect(),
            Element::Sparse => sparse_bytes(
                numbers.len() as u32,
                &mut (0..).zip(numbers.iter().copied()),
            ),
            Element::Bit => pack(numbers, |number| number > 0.5),
        }
    }

    /// Packs bits that take a byte each. Only the lowest bit of a byte counts, so the text `0110` works too.
    pub fn pack_bits(bits: &[u8]) -> Vec<u8> {
        pack(bits, |byte| byte & 1 == 1)
    }

    /// Whether the bytes are a vector within the limits, with finite numbers.
    pub fn is_valid(self, vector: &[u8]) -> bool {
        // These folds have no early exit, so that they compile to SIMD.
        let is_well_formed = match self {
            Element::Float32 => {
                let (numbers, rest) = vector.as_chunks();
                numbers.iter().fold(rest.is_empty(), |all, it| {
                    all & f32::from_le_bytes(*it).is_finite()
                })
            }
            Element::Float16 => {
                let (numbers, rest) = vector.as_chunks();
                numbers.iter().fold(rest.is_empty(), |all, it| {
                    all & f16::from_le_bytes(*it).is_finite()
                })
            }
            Element::Sparse => {
                let positions = sparse_entries(vector).map(|(position, _)| position as usize);
                vector.len() % 8 == 4
                    && vector.len() / 8 <= Element::NUMBERS_MAX
                    && positions
                        .chain([self.dimensions(vector)])
                        .is_sorted_by(|a, b| a < b)
                    && sparse_entries(vector).all(|(_, value)| value.is_finite() && value != 0.0)
            }
            Element::Bit => true,
        };
        is_well_formed && (1..=self.dimensions_max()).contains(&self.dimensions(vector))
    }
}

fn pack<T: Copy>(items: &[T], is_set: fn(T) -> bool) -> Vec<u8> {
    let byte = |eight: &[T]| {
        eight
            .iter()
            .enumerate()
            .map(|(at, item)| u8::from(is_set(*item)) << (7 - at))
            .sum::<u8>()
    };
    items.chunks(8).map(byte).collect()
}

/// The positions and values of a sparse vector.
pub fn sparse_entries(vector: &[u8]) -> impl Iterator<Item = (u32, f32)> {
    let entries = vector.get(4..).unwrap_or_default().as_chunks().0.iter();
    entries
        .map(|entry| u64::from_le_bytes(*entry))
        .map(|entry| (entry as u32, f32::from_bits((entry >> 32) as u32)))
}

/// Encodes a sparse vector, and leaves out the zeros.
pub fn sparse_bytes(dimensions: u32, entries: &mut dyn Iterator<Item = (u32, f32)>) -> Vec<u8> {
    let mut bytes = dimensions.to_le_bytes().to_vec();
    for (position, value) in entries.filter(|(_, value)| *value != 0.0) {
        bytes.extend(position.to_le_bytes());
        bytes.extend(value.to_le_bytes());
    }
    bytes
}

/// The vectors that a column or an index takes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Shape {
    /// Their kind.
    pub element: Element,
    /// `None` allows any.
    pub dimensions: Option<u32>,
}

impl Shape {
    /// The shape of a SQL type that is stored as a vector, such as `halfvec(3)`.
    pub fn of_type(name: &str) -> Option<Shape> {
        let (name, dimensions) = match name.split_once('(') {
            Some((name, rest)) => (name, Some(rest.strip_suffix(')')?.parse().ok()?)),
            None => (name, None),
        };
        let element = Element::ALL
            .into_iter()
            .find(|it| it.name() == name && *it != Element::Bit)?;
        Some(Shape {
            element,
            dimensions,
        })
    }

    /// Whether the bytes are a valid vector of this shape.
    pub fn admits(self, vector: &[u8]) -> bool {
        let unit = if self.element == Element::Bit { 8 } else { 1 };
        let fits = |wanted: u32| {
            (wanted as usize).next_multiple_of(unit) == self.element.dimensions(vector)
        };
        self.dimensions.is_none_or(fits) && self.element.is_valid(vector)
    }
}
