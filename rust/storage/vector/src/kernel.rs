//! Sums over two dense vectors.
//!
//! A storage node, an index and a SQL function must agree on a distance to the last bit, whatever their CPUs are. So the
//! AVX2 code and the portable code add in the same order, and neither fuses a multiplication with an addition.

use half::f16;

/// The sum of `(a - b)²`.
pub(crate) const SQUARES: u8 = 0;
/// The sum of `|a - b|`.
pub(crate) const ABSOLUTES: u8 = 1;
/// The sum of `a × b`.
pub(crate) const PRODUCTS: u8 = 2;
/// The sums of `a × b`, `a²` and `b²`.
pub(crate) const PRODUCTS_AND_NORMS: u8 = 3;

/// A block has this many numbers. Each has a partial sum of its own, so that additions need not wait for each other.
const LANES: usize = 32;

#[inline(always)]
pub(crate) fn add_terms<const SUM: u8>(sums: &mut [f32; 3], a: f32, b: f32) {
    sums[0] += match SUM {
        SQUARES => (a - b) * (a - b),
        ABSOLUTES => (a - b).abs(),
        _ => a * b,
    };
    if SUM == PRODUCTS_AND_NORMS {
        sums[1] += a * a;
        sums[2] += b * b;
    }
}

fn pairs<const WIDTH: usize>(a: &[u8], b: &[u8]) -> impl Iterator<Item = (f32, f32)> {
    let number = |bytes: &[u8]| match *bytes {
        [a, b, c, d] => f32::from_le_bytes([a, b, c, d]),
        _ => f16::from_le_bytes([bytes[0], bytes[1]]).to_f32(),
    };
    a.chunks_exact(WIDTH)
        .map(number)
        .zip(b.chunks_exact(WIDTH).map(number))
}

/// The sums over two vectors of equal length, whose numbers have `WIDTH` bytes.
#[inline]
pub(crate) fn sums<const SUM: u8, const WIDTH: usize>(a: &[u8], b: &[u8]) -> [f32; 3] {
    let whole = a.len() - a.len() % (LANES * WIDTH);
    let mut sums = block_sums::<SUM, WIDTH>(&a[..whole], &b[..whole]);
    pairs::<WIDTH>(&a[whole..], &b[whole..]).for_each(|(a, b)| add_terms::<SUM>(&mut sums, a, b));
    sums
}

#[inline]
fn block_sums<const SUM: u8, const WIDTH: usize>(a: &[u8], b: &[u8]) -> [f32; 3] {
    #[cfg(target_arch = "x86_64")]
    if is_x86_feature_detected!("avx2") && is_x86_feature_detected!("f16c") {
        // SAFETY: The CPU has both features.
        return unsafe { avx2_sums::<SUM, WIDTH>(a, b) };
    }
    portable_sums::<SUM, WIDTH>(a, b)
}

#[inline(always)]
fn total(lanes: [f32; LANES]) -> f32 {
    let eight: [f32; 8] =
        std::array::from_fn(|at| (lanes[at] + lanes[at + 8]) + (lanes[at + 16] + lanes[at + 24]));
    let four: [f32; 4] = std::array::from_fn(|at| eight[at] + eight[at + 4]);
    (four[0] + four[2]) + (four[1] + four[3])
}

#[inline(never)]
pub(crate) fn portable_sums<const SUM: u8, const WIDTH: usize>(a: &[u8], b: &[u8]) -> [f32; 3] {
    let mut lanes = [[0.0; 3]; LANES];
    for (a, b) in a
        .chunks_exact(LANES * WIDTH)
        .zip(b.chunks_exact(LANES * WIDTH))
    {
        for (lane, (a, b)) in lanes.iter_mut().zip(pairs::<WIDTH>(a, b)) {
            add_terms::<SUM>(lane, a, b);
        }
    }
    [0, 1, 2].map(|sum| total(lanes.map(|lane| lane[sum])))
}

#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "avx2,f16c")]
fn avx2_sums<const SUM: u8, const WIDTH: usize>(a: &[u8], b: &[u8]) -> [f32; 3] {
    use std::arch::x86_64::{
        __m256, _mm_loadu_si128, _mm256_add_ps as add, _mm256_andnot_ps, _mm256_cvtph_ps,
        _mm256_loadu_ps, _mm256_mul_ps as multiply, _mm256_set1_ps, _mm256_sub_ps as subtract,
    };
    let load = |block: &[u8], register: usize| {
        let eight = block[register * 8 * WIDTH..][..8 * WIDTH].as_ptr();
        // SAFETY: The slice has eight numbers, and these loads need no alignment.
        unsafe {
            match WIDTH {
                4 => _mm256_loadu_ps(eight.cast()),
                _ => _mm256_cvtph_ps(_mm_loadu_si128(eight.cast())),
            }
        }
    };
    let [mut first, mut second, mut third] = [[_mm256_set1_ps(0.0); LANES / 8]; 3];
    for start in (0..a.len()).step_by(LANES * WIDTH) {
        let (a, b) = (&a[start..][..LANES * WIDTH], &b[start..][..LANES * WIDTH]);
        for at in 0..LANES / 8 {
            let (a, b) = (load(a, at), load(b, at));
            let term = match SUM {
                SQUARES => multiply(subtract(a, b), subtract(a, b)),
                ABSOLUTES => _mm256_andnot_ps(_mm256_set1_ps(-0.0), subtract(a, b)),
                _ => multiply(a, b),
            };
            first[at] = add(first[at], term);
            if SUM == PRODUCTS_AND_NORMS {
                second[at] = add(second[at], multiply(a, a));
                third[at] = add(third[at], multiply(b, b));
            }
        }
    }
    let sum = |registers| {
        // SAFETY: Both types are 32 floats.
        total(unsafe { std::mem::transmute::<[__m256; LANES / 8], [f32; LANES]>(registers) })
    };
    [sum(first), sum(second), sum(third)]
}

/// Starts to load bytes into the CPU's cache.
#[inline]
pub(crate) fn prefetch(bytes: &[u8]) {
    #[cfg(target_arch = "x86_64")]
    for line in bytes.chunks(64) {
        use std::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};
        // SAFETY: Every x86-64 CPU has this instruction, and it cannot fault.
        unsafe { _mm_prefetch::<_MM_HINT_T0>(line.as_ptr().cast()) };
    }
    let _ = bytes;
}
