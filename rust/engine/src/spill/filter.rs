//! A blocked Bloom filter: each key sets four bits of one word, so a lookup touches one cache line.

use std::hash::BuildHasher;

use rustc_hash::FxBuildHasher;

/// With this many keys per word, about 1% of the lookups of absent keys pass the filter.
const KEYS_PER_WORD: usize = 5;

pub(super) struct Filter(Box<[u64]>);

pub(super) fn hash(key: &[u8]) -> u64 {
    // The filter uses both the high and the low bits, so mix them once more.
    let product = u128::from(FxBuildHasher.hash_one(key)) * 0x9E37_79B9_7F4A_7C15;
    product as u64 ^ (product >> 64) as u64
}

impl Filter {
    pub fn of(hashes: &[u64]) -> Filter {
        let mut filter = Filter(vec![0; hashes.len() / KEYS_PER_WORD + 1].into());
        for hash in hashes {
            let (word, bits) = filter.locate(*hash);
            filter.0[word] |= bits;
        }
        filter
    }

    pub fn may_contain(&self, hash: u64) -> bool {
        let (word, bits) = self.locate(hash);
        self.0[word] & bits == bits
    }

    pub fn bytes(&self) -> usize {
        size_of_val(&*self.0)
    }

    fn locate(&self, hash: u64) -> (usize, u64) {
        let word = ((hash >> 32) * self.0.len() as u64) >> 32;
        let bit = |shift: u32| 1u64 << ((hash >> shift) % 64);
        (word as usize, bit(0) | bit(6) | bit(12) | bit(18))
    }
}
