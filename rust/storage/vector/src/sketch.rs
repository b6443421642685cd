//! The copies of vectors by which the linker chooses links.
//!
//! Linking mostly waits for memory, and needs only the rough order of distances. So a long `vector` is copied with 16 bits
//! for each number. Searches never use these copies.

use crate::distance::{Metric, Space};
use crate::element::Element;
use crate::kernel::{PRODUCTS, sums};

/// Short vectors keep their precision. They may be coordinates that differ only in their last digits.
const DIMENSIONS_MIN: u32 = 64;
/// Vectors are scaled to about this length, in the middle of the range of 16 bits.
const LENGTH: f32 = 64.0;

pub(crate) struct Sketcher {
    original: Space,
    /// The space in which sketches are compared.
    pub space: Space,
    scale: Option<f32>,
}

impl Sketcher {
    pub fn new(original: Space, dimensions: u32) -> Sketcher {
        let mut space = original;
        if original.element == Element::Float32 && dimensions >= DIMENSIONS_MIN {
            space.element = Element::Float16;
            // Among vectors of equal length, both metrics have the same order, and this one is cheaper.
            if original.metric == Metric::Cosine {
                space.metric = Metric::L2;
            }
        }
        Sketcher {
            original,
            space,
            scale: None,
        }
    }

    pub fn sketch(&mut self, vector: &[u8]) -> Box<[u8]> {
        if self.space == self.original {
            return vector.into();
        }
        // The cosine ignores lengths. The other metrics need one scale for all vectors.
        if self.scale.is_none() || self.original.metric == Metric::Cosine {
            self.scale = Some(LENGTH / sums::<PRODUCTS, 4>(vector, vector)[0].sqrt())
                .filter(|scale| scale.is_normal());
        }
        let scale = self.scale.unwrap_or(1.0);
        let halves = vector
            .as_chunks()
            .0
            .iter()
            .map(|number| rough_half(f32::from_le_bytes(*number) * scale).to_le_bytes());
        Vec::from_iter(halves).into_flattened().into()
    }
}

/// The nearest normal float of 16 bits. Unlike an exact conversion, this has no branches, and compiles to SIMD.
fn rough_half(number: f32) -> u16 {
    /// The two formats differ by so many bits of the fraction, and by this bias of the exponent.
    const DROPPED_BITS: u32 = 13;
    const BIAS: u32 = 112 << 23;
    let magnitude = number.abs().clamp(1.0 / 16_384.0, 65_504.0).to_bits();
    let rounded = (magnitude - BIAS + (1 << (DROPPED_BITS - 1))) >> DROPPED_BITS;
    (number.to_bits() >> 16 & 0x8000 | rounded) as u16
}
