//! The *shape* of a page or schema: a hash of its columns, which quickly shows whether two have the same ones.

use crate::splitmix::SplitMix;
use crate::types::DataType;

/// Hashes column ids and types in order. Different columns collide with probability 2^-64, so use it only as an
/// optimization.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Shape(u64);

impl Default for Shape {
    fn default() -> Shape {
        Shape(0xCBF2_9CE4_8422_2325)
    }
}

impl Shape {
    pub(crate) fn add(&mut self, id: u16, data_type: DataType) {
        let word =
            u64::from(id) | u64::from(data_type.code()) << 16 | u64::from(data_type.param()) << 24;
        // One splitmix64 step, so that every input bit affects every output bit.
        self.0 = SplitMix(self.0 ^ word).next();
    }

    pub(crate) fn finish(self) -> u64 {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::Shape;
    use crate::types::DataType;

    fn of(columns: &[(u16, DataType)]) -> u64 {
        let mut shape = Shape::default();
        columns
            .iter()
            .for_each(|(id, data_type)| shape.add(*id, *data_type));
        shape.finish()
    }

    #[test]
    fn ids_types_order_and_number_all_count() {
        let (int, text) = (DataType::Int64, DataType::Text);
        let decimal = |scale| DataType::Decimal {
            precision: 15,
            scale,
        };
        let all = [
            of(&[]),
            of(&[(0, int)]),
            of(&[(1, int)]),
            of(&[(0, text)]),
            of(&[(0, int), (1, text)]),
            of(&[(1, text), (0, int)]),
            of(&[(0, decimal(2))]),
            of(&[(0, decimal(3))]),
        ];
        let different: std::collections::BTreeSet<u64> = all.into_iter().collect();
        assert_eq!(different.len(), all.len());
        assert_eq!(of(&[(0, int), (1, text)]), of(&[(0, int), (1, text)]));
    }
}
