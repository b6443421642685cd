//! Unpacks columns of sealed (compressed) leaves into Arrow's layout, many rows at a time.
//!
//! ```text
//!   packed       base + offset, widened in one loop; a plain copy if the widths are equal
//!   dictionary   one lookup per row; a short string is copied as a fixed 16 bytes
//!   strings      one copy for the bytes of all rows, with the offsets rebased
//! ```
//! The caller handles the cases that need a check per value: overflow references, a nearly full batch, and invalid
//! offsets in a corrupt page.

use std::ops::Range;

use arrow_buffer::{BooleanBuffer, Buffer, MutableBuffer, NullBuffer, NullBufferBuilder};
use aurora_page::{PackedArray, SealedColumn, SealedData};

/// Dictionary strings up to this length are padded to it, so that they can be copied with a fixed-size move.
const PADDED_BYTES: usize = 16;

/// Appends `count` zeroed values, and returns them for the caller to fill.
pub(crate) fn grow<const WIDTH: usize>(
    out: &mut MutableBuffer,
    count: usize,
) -> &mut [[u8; WIDTH]] {
    let start = out.len();
    out.resize(start + count * WIDTH, 0);
    let (targets, _) = out.as_slice_mut()[start..].as_chunks_mut::<WIDTH>();
    targets
}

/// Appends the validity bits of a range of rows.
pub(crate) fn append_nulls(
    out: &mut NullBufferBuilder,
    column: &SealedColumn<'_>,
    ranks: Range<usize>,
) {
    match column.nulls {
        Some(bits) if bits.len() * 8 >= ranks.end => {
            let nulls = BooleanBuffer::new(Buffer::from(bits), ranks.start, ranks.len());
            out.append_buffer(&NullBuffer::new(!&nulls));
        }
        Some(_) => ranks.for_each(|rank| out.append(!column.is_null(rank))),
        None => out.append_n_non_nulls(ranks.len()),
    }
}

/// Decodes a range of rows of a fixed-width column, and appends the values to `out`.
pub(crate) fn unpack(
    out: &mut MutableBuffer,
    width: usize,
    column: &SealedColumn<'_>,
    ranks: Range<usize>,
) {
    if let SealedData::Packed { offsets, .. } = column.data
        && offsets.width() == width
        && let Some(plain) = offsets.bytes().get(ranks.start * width..ranks.end * width)
    {
        out.extend_from_slice(plain);
        return;
    }
    match width {
        1 => unpack_each::<1>(out, column, ranks),
        2 => unpack_each::<2>(out, column, ranks),
        4 => unpack_each::<4>(out, column, ranks),
        8 => unpack_each::<8>(out, column, ranks),
        _ => unpack_each::<16>(out, column, ranks),
    }
}

fn unpack_each<const WIDTH: usize>(
    out: &mut MutableBuffer,
    column: &SealedColumn<'_>,
    ranks: Range<usize>,
) {
    let targets = grow::<WIDTH>(out, ranks.len());
    let done = match column.data {
        SealedData::Packed { base, offsets } => widen(targets, base, offsets, ranks.start),
        SealedData::Dictionary { codes, values, .. } => {
            look_up(targets, codes, values, ranks.start)
        }
        SealedData::Var { .. } | SealedData::VarDictionary { .. } => false,
    };
    if !done {
        for (target, rank) in targets.iter_mut().zip(ranks) {
            *target = low_bytes(column.fixed_bits(rank));
        }
    }
}

/// Decodes `base + offset` values. Returns false without writing if the offset width has no fast path.
fn widen<const WIDTH: usize>(
    targets: &mut [[u8; WIDTH]],
    base: i128,
    offsets: PackedArray<'_>,
    start: usize,
) -> bool {
    let bytes = offsets.bytes();
    match offsets.width() {
        0 => targets.fill(low_bytes(base as u128)),
        1 => widen_each(targets, base, (bytes, start), u8::from_le_bytes),
        2 => widen_each(targets, base, (bytes, start), u16::from_le_bytes),
        4 => widen_each(targets, base, (bytes, start), u32::from_le_bytes),
        _ => return false,
    }
    true
}

fn from<T>(lanes: &[T], start: usize) -> &[T] {
    lanes.get(start..).unwrap_or(&[])
}

#[inline(always)]
fn widen_each<const WIDTH: usize, const FROM: usize, T: Into<u64>>(
    targets: &mut [[u8; WIDTH]],
    base: i128,
    (bytes, start): (&[u8], usize),
    number: impl Fn([u8; FROM]) -> T,
) {
    let lanes = from(bytes.as_chunks().0, start);
    // Offsets are below 2^32, so with a base in this range every sum fits in 64 bits.
    let is_narrow =
        (i128::from(i64::MIN)..i128::from(i64::MAX - i64::from(u32::MAX))).contains(&base);
    if WIDTH <= 8 {
        let base = base as u64;
        for (target, lane) in targets.iter_mut().zip(lanes) {
            let value = base.wrapping_add(number(*lane).into());
            target.copy_from_slice(&value.to_le_bytes()[..WIDTH]);
        }
    } else if is_narrow {
        let base = base as i64;
        for (target, lane) in targets.iter_mut().zip(lanes) {
            let value = base.wrapping_add(number(*lane).into() as i64);
            *target = low_bytes(i128::from(value) as u128);
        }
    } else {
        for (target, lane) in targets.iter_mut().zip(lanes) {
            *target = low_bytes((base as u128).wrapping_add(number(*lane).into().into()));
        }
    }
}

/// Decodes dictionary values. Returns false without writing if the code or value width has no fast path.
fn look_up<const WIDTH: usize>(
    targets: &mut [[u8; WIDTH]],
    codes: PackedArray<'_>,
    values: PackedArray<'_>,
    start: usize,
) -> bool {
    if values.width() != WIDTH {
        return false;
    }
    let (values, _) = values.bytes().as_chunks::<WIDTH>();
    let value = |code: usize| values.get(code).copied().unwrap_or([0; WIDTH]);
    match codes.width() {
        0 => targets.fill(value(0)),
        1 => {
            for (target, code) in targets.iter_mut().zip(from(codes.bytes(), start)) {
                *target = value(usize::from(*code));
            }
        }
        2 => {
            let (codes, _) = codes.bytes().as_chunks::<2>();
            for (target, code) in targets.iter_mut().zip(from(codes, start)) {
                *target = value(u16::from_le_bytes(*code).into());
            }
        }
        _ => return false,
    }
    true
}

/// Decodes scattered rows of a fixed-width column, and appends the values to `out`.
pub(crate) fn pick(
    out: &mut MutableBuffer,
    width: usize,
    column: &SealedColumn<'_>,
    ranks: &[u16],
) {
    match width {
        1 => pick_each(grow::<1>(out, ranks.len()), column, ranks),
        2 => pick_each(grow::<2>(out, ranks.len()), column, ranks),
        4 => pick_each(grow::<4>(out, ranks.len()), column, ranks),
        8 => pick_each(grow::<8>(out, ranks.len()), column, ranks),
        _ => pick_each(grow::<16>(out, ranks.len()), column, ranks),
    }
}

fn pick_each<const WIDTH: usize>(
    targets: &mut [[u8; WIDTH]],
    column: &SealedColumn<'_>,
    ranks: &[u16],
) {
    let pairs = targets.iter_mut().zip(ranks);
    macro_rules! from_lanes {
        ($lane:ty, $lanes:expr, $value:expr) => {{
            let (lanes, _) = $lanes.bytes().as_chunks::<{ size_of::<$lane>() }>();
            for (target, rank) in pairs {
                let lane = lanes[usize::from(*rank)];
                *target = $value(<$lane>::from_le_bytes(lane));
            }
        }};
    }
    match column.data {
        SealedData::Packed { base, offsets } if (1..=8).contains(&offsets.width()) => {
            let value = |offset: u64| low_bytes((base as u128).wrapping_add(offset.into()));
            match offsets.width() {
                1 => from_lanes!(u8, offsets, |lane: u8| value(lane.into())),
                2 => from_lanes!(u16, offsets, |lane: u16| value(lane.into())),
                4 => from_lanes!(u32, offsets, |lane: u32| value(lane.into())),
                _ => from_lanes!(u64, offsets, value),
            }
        }
        SealedData::Dictionary { codes, values, .. }
            if codes.width() == 1 && values.width() == WIDTH =>
        {
            let (values, _) = values.bytes().as_chunks::<WIDTH>();
            let value = |code: u8| values.get(usize::from(code)).copied().unwrap_or([0; WIDTH]);
            from_lanes!(u8, codes, value);
        }
        _ => {
            pairs.for_each(|(target, rank)| *target = low_bytes(column.fixed_bits((*rank).into())))
        }
    }
}

fn low_bytes<const WIDTH: usize>(bits: u128) -> [u8; WIDTH] {
    let mut low = [0; WIDTH];
    low.copy_from_slice(&bits.to_le_bytes()[..WIDTH]);
    low
}

/// The offset and data buffers of an Arrow string or binary array.
pub(crate) struct Texts<'o> {
    pub(crate) offsets: &'o mut MutableBuffer,
    pub(crate) bytes: &'o mut MutableBuffer,
    /// The maximum size of the data buffer.
    pub(crate) bytes_max: usize,
}

impl Texts<'_> {
    /// Appends a range of variable-length values. Returns false without appending if they must be handled one by one.
    pub(crate) fn append(&mut self, column: &SealedColumn<'_>, ranks: Range<usize>) -> bool {
        if column.overflow.is_some() {
            return false;
        }
        match column.data {
            // A null occupies no bytes in this encoding, so it needs no special case.
            SealedData::Var { offsets, bytes } => match offsets.width() {
                0 => self.append_empty(ranks.len()),
                1 => self.append_run(bytes, offsets.bytes(), ranks, u8::from_le_bytes),
                2 => self.append_run(bytes, offsets.bytes(), ranks, u16::from_le_bytes),
                4 => self.append_run(bytes, offsets.bytes(), ranks, u32::from_le_bytes),
                _ => false,
            },
            SealedData::VarDictionary {
                codes,
                offsets,
                bytes,
                len,
            } => {
                let Some(entries) = Entries::of(offsets, bytes, len) else {
                    return false;
                };
                let end = self.bytes.len() + ranks.len().saturating_mul(entries.longest);
                if end > self.bytes_max {
                    return false;
                }
                match (codes.width(), column.nulls) {
                    (1, None) => {
                        let codes = codes.bytes().get(ranks).unwrap_or(&[]);
                        self.append_entries(&entries, codes.iter().map(|code| usize::from(*code)));
                    }
                    (_, None) => {
                        self.append_entries(&entries, ranks.map(|rank| codes.get(rank) as usize));
                    }
                    (_, Some(_)) => {
                        // Give null rows an out-of-range code, which yields the empty string.
                        let code = |rank| match column.is_null(rank) {
                            true => usize::MAX,
                            false => codes.get(rank) as usize,
                        };
                        self.append_entries(&entries, ranks.map(code));
                    }
                }
                true
            }
            SealedData::Packed { .. } | SealedData::Dictionary { .. } => false,
        }
    }

    /// Appends scattered rows of a dictionary column without nulls. Returns false without appending for other columns,
    /// and if the rows are too few to pay for reading the dictionary.
    pub(crate) fn pick(&mut self, column: &SealedColumn<'_>, ranks: &[u16]) -> bool {
        let (
            SealedData::VarDictionary {
                codes,
                offsets,
                bytes,
                len,
            },
            None,
            None,
        ) = (column.data, column.nulls, column.overflow)
        else {
            return false;
        };
        let entries = (len <= ranks.len()).then(|| Entries::of(offsets, bytes, len));
        let fits = |entries: &Entries<'_>| {
            self.bytes.len() + ranks.len().saturating_mul(entries.longest) <= self.bytes_max
        };
        let Some(entries) = entries.flatten().filter(fits) else {
            return false;
        };
        self.append_entries(
            &entries,
            ranks.iter().map(|rank| codes.get((*rank).into()) as usize),
        );
        true
    }

    fn append_empty(&mut self, count: usize) -> bool {
        let end = (self.bytes.len() as i32).to_le_bytes();
        grow::<4>(self.offsets, count).fill(end);
        true
    }

    /// Appends strings that are stored contiguously.
    #[inline(always)]
    fn append_run<const FROM: usize, T: Into<u64>>(
        &mut self,
        bytes: &[u8],
        ends: &[u8],
        ranks: Range<usize>,
        number: impl Fn([u8; FROM]) -> T,
    ) -> bool {
        let (ends, _) = ends.as_chunks::<FROM>();
        let Some(([first], ends)) = ends
            .get(ranks.start..=ranks.end)
            .and_then(<[_]>::split_first_chunk)
        else {
            return false;
        };
        let start: u64 = number(*first).into();
        let (mut last, mut ascending) = (start, true);
        for end in ends {
            let end = number(*end).into();
            ascending &= last <= end;
            last = end;
        }
        let Some(run) = bytes
            .get(start as usize..last as usize)
            .filter(|_| ascending)
        else {
            return false;
        };
        if self.bytes.len() + run.len() > self.bytes_max {
            return false;
        }
        let moved = (self.bytes.len() as u64).wrapping_sub(start);
        let targets = grow::<4>(self.offsets, ends.len());
        for (target, end) in targets.iter_mut().zip(ends) {
            // The offset fits, because `bytes_max` is below 2^31.
            *target = (number(*end).into().wrapping_add(moved) as i32).to_le_bytes();
        }
        self.bytes.extend_from_slice(run);
        true
    }

    fn append_entries(
        &mut self,
        entries: &Entries<'_>,
        codes: impl ExactSizeIterator<Item = usize>,
    ) {
        let (start, count) = (self.bytes.len(), codes.len());
        let targets = grow::<4>(self.offsets, count);
        if entries.longest > PADDED_BYTES {
            for (target, code) in targets.iter_mut().zip(codes) {
                self.bytes.extend_from_slice(entries.get(code));
                *target = (self.bytes.len() as i32).to_le_bytes();
            }
            return;
        }
        self.bytes
            .resize(start + count * entries.longest + PADDED_BYTES, 0);
        let out = self.bytes.as_slice_mut();
        let mut end = start;
        for (target, code) in targets.iter_mut().zip(codes) {
            let (text, len) = entries.short(code);
            if let Some(room) = out.get_mut(end..end + PADDED_BYTES) {
                room.copy_from_slice(&text);
            }
            end += len;
            *target = (end as i32).to_le_bytes();
        }
        self.bytes.truncate(end);
    }
}

/// The strings of a dictionary.
struct Entries<'a> {
    texts: Vec<&'a [u8]>,
    /// The padded strings and their lengths. Filled only if none is longer than `PADDED_BYTES`.
    short: Vec<([u8; PADDED_BYTES], usize)>,
    longest: usize,
}

impl<'a> Entries<'a> {
    /// Reads the `len` strings of a dictionary. Returns `None` if the offsets are invalid.
    fn of(offsets: PackedArray<'a>, bytes: &'a [u8], len: usize) -> Option<Entries<'a>> {
        let mut texts = Vec::with_capacity(len);
        for code in 0..len {
            let range = offsets.get(code) as usize..offsets.get(code + 1) as usize;
            texts.push(bytes.get(range)?);
        }
        let longest = texts.iter().map(|text| text.len()).max().unwrap_or(0);
        let mut short = Vec::new();
        if longest <= PADDED_BYTES {
            short.extend(texts.iter().map(|text| {
                let mut padded = [0; PADDED_BYTES];
                padded[..text.len()].copy_from_slice(text);
                (padded, text.len())
            }));
        }
        Some(Entries {
            texts,
            short,
            longest,
        })
    }

    #[inline]
    fn get(&self, code: usize) -> &'a [u8] {
        self.texts.get(code).copied().unwrap_or(&[])
    }

    #[inline]
    fn short(&self, code: usize) -> ([u8; PADDED_BYTES], usize) {
        self.short
            .get(code)
            .copied()
            .unwrap_or(([0; PADDED_BYTES], 0))
    }
}
