//! The hot loops of a query. Each is compiled twice from the same source, for the baseline
//! architecture and for AVX2, and the version is chosen at run time.
//!
//! A *mask* has one byte per row: 1 if the row is selected, otherwise 0. A *lane* is one little-endian integer of a
//! packed column.

/// Generates a `portable` and an `avx2` version of each function, and a dispatcher that chooses between them.
macro_rules! for_each_processor {
    ($(
        $(#[$doc:meta])*
        fn $name:ident($($argument:ident: $type:ty),* $(,)?) $(-> $result:ty)? $body:block
    )*) => {
        mod portable {
            $(
                #[inline(always)]
                pub(super) fn $name($($argument: $type),*) $(-> $result)? $body
            )*
        }

        #[cfg(target_arch = "x86_64")]
        mod avx2 {
            $(
                #[target_feature(enable = "avx2,bmi1,bmi2,lzcnt,popcnt")]
                pub(super) fn $name($($argument: $type),*) $(-> $result)? {
                    super::portable::$name($($argument),*)
                }
            )*
        }

        $(
            $(#[$doc])*
            pub(crate) fn $name($($argument: $type),*) $(-> $result)? {
                #[cfg(target_arch = "x86_64")]
                if has_avx2() {
                    // SAFETY: the processor has every feature that the function is compiled for; it needs nothing else.
                    return unsafe { avx2::$name($($argument),*) };
                }
                portable::$name($($argument),*)
            }
        )*
    };
}

/// Whether the CPU has the features that the `avx2` module needs. The standard library caches the answer.
#[cfg(target_arch = "x86_64")]
#[inline]
fn has_avx2() -> bool {
    use std::arch::is_x86_feature_detected as has;
    has!("avx2") && has!("bmi1") && has!("bmi2") && has!("lzcnt") && has!("popcnt")
}

/// Packs 64 mask bytes into 64 bits. The multiplication gathers the low bits of eight bytes into the top byte.
#[inline(always)]
fn bits_of(mask: &[u8; 64]) -> u64 {
    let eights = mask.as_chunks::<8>().0.iter().rev();
    eights.fold(0, |bits, eight| {
        bits << 8 | u64::from_le_bytes(*eight).wrapping_mul(0x0102_0408_1020_4080) >> 56
    })
}

/// Whether bit `at` of a bitmap is set. Those past its end are not.
#[inline]
pub(crate) fn is_set(bits: &[u8], at: usize) -> bool {
    bits.get(at / 8)
        .is_some_and(|byte| byte >> (at % 8) & 1 == 1)
}

for_each_processor! {
    /// Deselects rows whose one-byte lane is outside `start..=start + span`. A `flip` of 1 negates the test.
    fn within_1(mask: &mut [u8], lanes: &[[u8; 1]], start: u8, span: u8, flip: u8) {
        for (mask_byte, lane) in mask.iter_mut().zip(lanes) {
            *mask_byte &= u8::from(u8::from_le_bytes(*lane).wrapping_sub(start) <= span) ^ flip;
        }
    }

    /// Like [`within_1`], for two-byte lanes.
    fn within_2(mask: &mut [u8], lanes: &[[u8; 2]], start: u16, span: u16, flip: u8) {
        for (mask_byte, lane) in mask.iter_mut().zip(lanes) {
            *mask_byte &= u8::from(u16::from_le_bytes(*lane).wrapping_sub(start) <= span) ^ flip;
        }
    }

    /// Like [`within_1`], for four-byte lanes.
    fn within_4(mask: &mut [u8], lanes: &[[u8; 4]], start: u32, span: u32, flip: u8) {
        for (mask_byte, lane) in mask.iter_mut().zip(lanes) {
            *mask_byte &= u8::from(u32::from_le_bytes(*lane).wrapping_sub(start) <= span) ^ flip;
        }
    }

    /// Like [`within_1`], for eight-byte lanes.
    fn within_8(mask: &mut [u8], lanes: &[[u8; 8]], start: u64, span: u64, flip: u8) {
        for (mask_byte, lane) in mask.iter_mut().zip(lanes) {
            *mask_byte &= u8::from(u64::from_le_bytes(*lane).wrapping_sub(start) <= span) ^ flip;
        }
    }

    /// Like [`within_1`], for unpacked `i64` values.
    fn within_numbers(mask: &mut [u8], values: &[i64], start: u64, span: u64, flip: u8) {
        for (mask_byte, value) in mask.iter_mut().zip(values) {
            *mask_byte &= u8::from((*value as u64).wrapping_sub(start) <= span) ^ flip;
        }
    }

    /// Keeps only the rows where `values[i] < others[i]`. A `flip` of 1 negates the test.
    fn less_pairs(mask: &mut [u8], values: &[i64], others: &[i64], flip: u8) {
        for ((mask_byte, a), b) in mask.iter_mut().zip(values).zip(others) {
            *mask_byte &= u8::from(a < b) ^ flip;
        }
    }

    /// Keeps only the rows where `values[i] == others[i]`. A `flip` of 1 negates the test.
    fn equal_pairs(mask: &mut [u8], values: &[i64], others: &[i64], flip: u8) {
        for ((mask_byte, a), b) in mask.iter_mut().zip(values).zip(others) {
            *mask_byte &= u8::from(a == b) ^ flip;
        }
    }

    /// Returns the wrapping sum of one group's values. `of` has each row's group number.
    fn sum_of_group(values: &[i64], of: &[u32], group: u32) -> i64 {
        let own = |(value, of): (&i64, &u32)| if *of == group { *value } else { 0 };
        values.iter().zip(of).map(own).fold(0, i64::wrapping_add)
    }

    /// Returns how many rows a group has.
    fn count_of_group(of: &[u32], group: u32) -> u32 {
        of.iter().map(|of| u32::from(*of == group)).sum()
    }

    /// Returns the number of selected rows in a mask.
    fn count_ones(mask: &[u8]) -> usize {
        // The count for 128 rows fits in a byte, so AVX2 can add 32 rows per instruction.
        let (some, rest) = mask.as_chunks::<128>();
        let count = |some: &[u8]| usize::from(some.iter().fold(0, |sum: u8, mask_byte| sum.wrapping_add(*mask_byte)));
        some.iter().map(|some| count(some)).sum::<usize>() + count(rest)
    }

    /// Appends a mixed-radix digit to each number: `number * radix + min(digit, last)`.
    fn combine_codes(numbers: &mut [u16], digits: &[u8], radix: u16, last: u16) {
        for (number, digit) in numbers.iter_mut().zip(digits) {
            *number = number.wrapping_mul(radix).wrapping_add(u16::from(*digit).min(last));
        }
    }

    /// Sets the numbers of unselected rows to `other`.
    fn fill_unselected(numbers: &mut [u16], mask: &[u8], other: u16) {
        for (number, selected) in numbers.iter_mut().zip(mask) {
            *number = if *selected == 0 { other } else { *number };
        }
    }

    /// Converts a mask to the list of selected positions.
    fn positions_of(mask: &[u8], out: &mut Vec<u16>) {
        out.clear();
        out.reserve(mask.len());
        let (words, rest) = mask.as_chunks::<64>();
        for (index, word) in words.iter().enumerate() {
            let first = (index * 64) as u16;
            let mut bits = super::bits_of(word);
            if bits == u64::MAX {
                out.extend((0..64).map(|at| first + at));
                continue;
            }
            // The loop count is the only unpredictable branch for these 64 rows.
            out.extend((0..bits.count_ones()).map(|_| {
                let at = bits.trailing_zeros() as u16;
                bits &= bits - 1;
                first + at
            }));
        }
        let last = (words.len() * 64..).zip(rest).filter(|(_, selected)| **selected != 0);
        out.extend(last.map(|(at, _)| at as u16));
    }

    /// Appends `base + lane` for each unsigned one-byte lane.
    fn widen_1(lanes: &[[u8; 1]], base: i64, out: &mut Vec<i64>) {
        out.extend(lanes.iter().map(|lane| base.wrapping_add(u8::from_le_bytes(*lane).into())));
    }

    /// Like [`widen_1`], for two-byte lanes.
    fn widen_2(lanes: &[[u8; 2]], base: i64, out: &mut Vec<i64>) {
        out.extend(lanes.iter().map(|lane| base.wrapping_add(u16::from_le_bytes(*lane).into())));
    }

    /// Like [`widen_1`], for four-byte lanes.
    fn widen_4(lanes: &[[u8; 4]], base: i64, out: &mut Vec<i64>) {
        out.extend(lanes.iter().map(|lane| base.wrapping_add(u32::from_le_bytes(*lane).into())));
    }

    /// Like [`widen_1`], for eight-byte lanes.
    fn widen_8(lanes: &[[u8; 8]], base: i64, out: &mut Vec<i64>) {
        out.extend(lanes.iter().map(|lane| base.wrapping_add(i64::from_le_bytes(*lane))));
    }

    /// Packs each `value - base` into one byte.
    fn narrow_1(values: &[i64], base: i64, out: &mut Vec<u8>) {
        out.extend(values.iter().map(|value| value.wrapping_sub(base) as u8));
    }

    /// As [`narrow_1`], in two bytes.
    fn narrow_2(values: &[i64], base: i64, out: &mut Vec<u8>) {
        out.resize(values.len() * 2, 0);
        for (lane, value) in out.as_chunks_mut().0.iter_mut().zip(values) {
            *lane = (value.wrapping_sub(base) as u16).to_le_bytes();
        }
    }

    /// As [`narrow_1`], in four bytes.
    fn narrow_4(values: &[i64], base: i64, out: &mut Vec<u8>) {
        out.resize(values.len() * 4, 0);
        for (lane, value) in out.as_chunks_mut().0.iter_mut().zip(values) {
            *lane = (value.wrapping_sub(base) as u32).to_le_bytes();
        }
    }

    /// As [`narrow_1`], in eight bytes.
    fn narrow_8(values: &[i64], base: i64, out: &mut Vec<u8>) {
        out.resize(values.len() * 8, 0);
        for (lane, value) in out.as_chunks_mut().0.iter_mut().zip(values) {
            *lane = value.wrapping_sub(base).to_le_bytes();
        }
    }

    /// Returns the minimum and maximum, or `(i64::MAX, i64::MIN)` for no values.
    fn min_and_max(values: &[i64]) -> (i64, i64) {
        let (mut low, mut high) = (i64::MAX, i64::MIN);
        for value in values {
            (low, high) = (low.min(*value), high.max(*value));
        }
        (low, high)
    }

    /// Adds a constant to each value, wrapping.
    fn add_constant(values: &mut [i64], constant: i64) {
        values.iter_mut().for_each(|value| *value = value.wrapping_add(constant));
    }

    /// Subtracts each value from a constant, wrapping.
    fn subtract_from(values: &mut [i64], constant: i64) {
        values.iter_mut().for_each(|value| *value = constant.wrapping_sub(*value));
    }

    /// Multiplies each value by a constant, wrapping.
    fn multiply_constant(values: &mut [i64], constant: i64) {
        values.iter_mut().for_each(|value| *value = value.wrapping_mul(constant));
    }

    /// Adds values in pairs, wrapping.
    fn add_pairs(values: &mut [i64], others: &[i64]) {
        values.iter_mut().zip(others).for_each(|(a, b)| *a = a.wrapping_add(*b));
    }

    /// Subtracts values in pairs, wrapping.
    fn subtract_pairs(values: &mut [i64], others: &[i64]) {
        values.iter_mut().zip(others).for_each(|(a, b)| *a = a.wrapping_sub(*b));
    }

    /// Multiplies values in pairs, wrapping.
    fn multiply_pairs(values: &mut [i64], others: &[i64]) {
        values.iter_mut().zip(others).for_each(|(a, b)| *a = a.wrapping_mul(*b));
    }

    /// Multiplies the low 32 bits of values in pairs. That takes one SIMD instruction, whereas 64 bits take several.
    fn multiply_low_pairs(values: &mut [i64], others: &[i64]) {
        for (a, b) in values.iter_mut().zip(others) {
            *a = (u64::from(*a as u32) * u64::from(*b as u32)) as i64;
        }
    }

    /// Returns the sum, wrapping.
    fn sum_of(values: &[i64]) -> i64 {
        values.iter().fold(0, |sum: i64, value| sum.wrapping_add(*value))
    }
}

#[cfg(all(test, target_arch = "x86_64"))]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn number() -> impl Strategy<Value = i64> {
        prop_oneof![any::<i64>(), -300i64..300, Just(i64::MIN), Just(i64::MAX)]
    }

    /// Asserts that the portable and AVX2 versions produce the same output.
    macro_rules! twins {
        ($name:ident, $of:expr, $($argument:expr),*) => {{
            let (mut a, mut b) = ($of.clone(), $of.clone());
            portable::$name(&mut a, $($argument),*);
            // SAFETY: the test has checked `has_avx2`.
            unsafe { avx2::$name(&mut b, $($argument),*) };
            prop_assert_eq!(a, b, "{}", stringify!($name));
        }};
    }

    macro_rules! widened {
        ($name:ident, $lanes:expr, $base:expr) => {{
            let (mut a, mut b) = (Vec::new(), Vec::new());
            portable::$name(&$lanes, $base, &mut a);
            // SAFETY: the test has checked `has_avx2`.
            unsafe { avx2::$name(&$lanes, $base, &mut b) };
            prop_assert_eq!(a, b, "{}", stringify!($name));
        }};
    }

    macro_rules! narrowed {
        ($name:ident, $values:expr, $base:expr) => {{
            let (mut a, mut b) = (Vec::new(), Vec::new());
            portable::$name(&$values, $base, &mut a);
            // SAFETY: the test has checked `has_avx2`.
            unsafe { avx2::$name(&$values, $base, &mut b) };
            prop_assert_eq!(a, b, "{}", stringify!($name));
        }};
    }

    proptest! {
        #[test]
        fn every_processor_gives_the_same(
            pairs in prop::collection::vec((number(), number()), 0..200),
            mask in prop::collection::vec(0u8..2, 0..200),
            (start, span) in (any::<u64>(), any::<u64>()),
            flip in 0u8..2,
        ) {
            if !has_avx2() {
                return Ok(());
            }
            let (values, others): (Vec<i64>, Vec<i64>) = pairs.into_iter().unzip();
            twins!(add_constant, values, span as i64);
            twins!(subtract_from, values, span as i64);
            twins!(multiply_constant, values, span as i64);
            twins!(add_pairs, values, &others);
            twins!(subtract_pairs, values, &others);
            twins!(multiply_pairs, values, &others);
            twins!(multiply_low_pairs, values, &others);
            // SAFETY: `has_avx2` was checked above.
            prop_assert_eq!(portable::sum_of(&values), unsafe { avx2::sum_of(&values) });
            let bytes: Vec<u8> = values.iter().flat_map(|value| value.to_le_bytes()).collect();
            let (one, two) = (bytes.as_chunks::<1>().0, bytes.as_chunks::<2>().0);
            let (four, eight) = (bytes.as_chunks::<4>().0, bytes.as_chunks::<8>().0);
            twins!(within_1, mask, one, start as u8, span as u8, flip);
            twins!(within_2, mask, two, start as u16, span as u16, flip);
            twins!(within_4, mask, four, start as u32, span as u32, flip);
            twins!(within_8, mask, eight, start, span, flip);
            twins!(within_numbers, mask, &values, start, span, flip);
            twins!(less_pairs, mask, &values, &others, flip);
            twins!(equal_pairs, mask, &values, &others, flip);
            narrowed!(narrow_1, values, start as i64);
            narrowed!(narrow_2, values, start as i64);
            narrowed!(narrow_4, values, start as i64);
            narrowed!(narrow_8, values, start as i64);
            // SAFETY: `has_avx2` was checked above.
            prop_assert_eq!(portable::min_and_max(&values), unsafe { avx2::min_and_max(&values) });
            widened!(widen_1, one, start as i64);
            widened!(widen_2, two, start as i64);
            widened!(widen_4, four, start as i64);
            widened!(widen_8, eight, start as i64);
            // SAFETY: `has_avx2` was checked above.
            prop_assert_eq!(portable::count_ones(&mask), unsafe { avx2::count_ones(&mask) });
            let of: Vec<u32> = others.iter().map(|other| (*other % 7) as u32).collect();
            let rows = values.iter().zip(&of).filter(|(_, group)| **group == 2);
            let sum = rows.clone().fold(0i64, |sum, (value, _)| sum.wrapping_add(*value));
            let own = (sum, rows.count() as u32);
            prop_assert_eq!((portable::sum_of_group(&values, &of, 2), portable::count_of_group(&of, 2)), own);
            // SAFETY: `has_avx2` was checked above.
            prop_assert_eq!(unsafe { (avx2::sum_of_group(&values, &of, 2), avx2::count_of_group(&of, 2)) }, own);
            let numbers: Vec<u16> = values.iter().map(|value| *value as u16).collect();
            twins!(combine_codes, numbers, &bytes, start as u16, span as u16);
            twins!(fill_unselected, numbers, &mask, start as u16);
            let (mut a, mut b) = (vec![7; 3], Vec::new());
            portable::positions_of(&mask, &mut a);
            // SAFETY: `has_avx2` was checked above.
            unsafe { avx2::positions_of(&mask, &mut b) };
            prop_assert_eq!(&a, &b);
            let expected = (0u16..).zip(&mask).filter(|(_, selected)| **selected == 1);
            prop_assert_eq!(a, expected.map(|(at, _)| at).collect::<Vec<_>>());
        }
    }
}
