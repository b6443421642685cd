//! Selects the rows of a page that pass a filter. A condition is evaluated directly on a packed column, once per entry
//! on a dictionary column, and otherwise row by row. Zone maps skip whole pages.
//!
//! The selection is a *mask* with one byte per row position. Each test clears the bytes of the rows that it rejects.

use std::cmp::Ordering;

use aurora_page::{LeafRef, SealedColumn, SealedData, ValueRef, VarCell, zone_prefix};
use memchr::memmem::Finder;

use crate::cpu::kernels;
use crate::error::{OverflowFetcher, ScanError};
use crate::eval::conditions::Test;
use crate::eval::json_filter::JsonFilter;
use crate::eval::number_set::NumberSet;
use crate::eval::row::on_row;
use crate::eval::vector::Rows;
use crate::expr::{Comparison, Datum, Node, Typed};
use crate::view::{ColumnView, Lanes, PageView, extend, number_zone};

/// Whether all numbers of a column fit 64 bits.
fn has_small_numbers(column: &ColumnView<'_>) -> bool {
    number_zone(column).is_some_and(|(low, high)| low > i128::MIN && high < i128::MAX)
}

impl Test {
    pub(crate) fn column(&self) -> Option<usize> {
        match self {
            Test::Range { column, .. }
            | Test::Member { column, .. }
            | Test::Matches { column, .. }
            | Test::Null { column, .. }
            | Test::Single { column, .. } => Some(*column),
            Test::Semi(semi) => semi.column(),
            Test::Any(_) | Test::General(_) => None,
        }
    }

    /// Returns false if the column's zone (its minimum and maximum) proves that no row passes.
    pub(crate) fn may_pass(&self, column: &ColumnView<'_>) -> bool {
        // An empty zone means that all values are null, so no comparison is true.
        let empty = column.zone.0 > column.zone.1;
        match self {
            Test::Range {
                low,
                high,
                negated: false,
                ..
            } => {
                if empty || low > high {
                    return false;
                }
                number_zone(column).is_none_or(|(min, max)| *low <= max && min <= *high)
            }
            Test::Range { .. } | Test::Member { negated: true, .. } => !empty,
            Test::Member { numbers, .. } => {
                !empty && number_zone(column).is_none_or(|(min, max)| numbers.has_any(min, max))
            }
            Test::Matches { .. } => !empty,
            Test::Single { condition, .. } => text_may_pass(condition, column),
            Test::Semi(semi) => semi.may_pass(column),
            Test::Null { .. } | Test::Any(_) | Test::General(_) => true,
        }
    }

    /// Deselects the rows that fail this test.
    pub(crate) fn apply(
        &self,
        page: &PageView<'_>,
        column_map: &[Option<usize>],
        mask: &mut [u8],
        fetch: OverflowFetcher<'_>,
    ) -> Result<(), ScanError> {
        match self {
            Test::Range {
                column,
                low,
                high,
                negated,
            } => {
                let Some(page_column) = column_map[*column] else {
                    mask.fill(0);
                    return Ok(());
                };
                let view = page.column(page_column);
                clear_nulls(&view, mask);
                if let Some(lanes) = view.lanes {
                    keep_range(&lanes, *low, *high, *negated, mask);
                }
                Ok(())
            }
            Test::Member {
                column,
                numbers,
                negated,
            } => {
                let Some(page_column) = column_map[*column] else {
                    mask.fill(0);
                    return Ok(());
                };
                let view = page.column(page_column);
                if *negated {
                    clear_nulls(&view, mask);
                    let mut found = mask.to_vec();
                    keep_members(&view, numbers, &mut found);
                    deselect(mask, &found);
                } else {
                    keep_members(&view, numbers, mask);
                }
                Ok(())
            }
            Test::Matches {
                column,
                pattern,
                condition,
                negated,
            } => {
                let Some(page_column) = column_map[*column] else {
                    mask.fill(0);
                    return Ok(());
                };
                let mut search = |mask: &mut [u8]| {
                    keep_with_needles(page, page_column, pattern.needles(), mask);
                    by_column(condition, *column, page, column_map, mask, &mut *fetch)
                };
                if !negated {
                    return search(mask);
                }
                clear_nulls(&page.column(page_column), mask);
                let mut found = mask.to_vec();
                search(&mut found)?;
                deselect(mask, &found);
                Ok(())
            }
            Test::Null { column, negated } => {
                match column_map[*column].map(|page_column| page.column(page_column).nulls) {
                    Some(Some(nulls)) => keep_bits(nulls, !negated, mask),
                    // A column without a bitmap has no nulls. A column that the page lacks is entirely null.
                    lacks if lacks.is_none() == *negated => mask.fill(0),
                    _ => {}
                }
                Ok(())
            }
            Test::Single { column, condition } => {
                if let Some(page_column) = column_map[*column] {
                    if let Some(filter) = JsonFilter::of(condition) {
                        let passed = filter.decide(page, page_column, mask);
                        by_column(condition, *column, page, column_map, mask, fetch)?;
                        mask.iter_mut()
                            .zip(passed)
                            .for_each(|(keep, passed)| *keep |= passed);
                        return Ok(());
                    }
                    keep_listed_texts(page, page_column, listed_texts(condition), mask);
                }
                by_column(condition, *column, page, column_map, mask, fetch)
            }
            Test::Semi(semi) => semi.apply(page, column_map, mask, fetch),
            Test::Any(branches) => {
                // The selected rows that have not passed a branch yet.
                let (mut undecided, mut passed) = (mask.to_vec(), Vec::new());
                for tests in branches {
                    passed.clone_from(&undecided);
                    for test in tests {
                        if passed.contains(&1) {
                            test.apply(page, column_map, &mut passed, &mut *fetch)?;
                        }
                    }
                    deselect(&mut undecided, &passed);
                }
                deselect(mask, &undecided);
                Ok(())
            }
            Test::General(condition) => by_rows(condition, page, column_map, mask, fetch),
        }
    }
}

/// Removes the rows of `other` from `mask`.
fn deselect(mask: &mut [u8], other: &[u8]) {
    for (selected, other) in mask.iter_mut().zip(other) {
        *selected &= other ^ 1;
    }
}

/// Returns the sorted strings of `column = 'x'` or `column IN ('x', ...)`. Empty for any other condition.
fn listed_texts(condition: &Typed) -> &[Datum<'static>] {
    let list = match &condition.node {
        Node::Compare(Comparison::Eq, left, right) => match (&left.node, &right.node) {
            (Node::Column(_), Node::Literal(text)) | (Node::Literal(text), Node::Column(_)) => {
                std::slice::from_ref(text)
            }
            _ => &[],
        },
        Node::In { value, list, .. } if matches!(value.node, Node::Column(_)) => &list[..],
        _ => &[],
    };
    match list.first() {
        Some(Datum::Text(_)) => list,
        _ => &[],
    }
}

/// Whether `text` is in `list`, a sorted list from [`listed_texts`].
fn has_text(list: &[Datum<'_>], text: &[u8]) -> bool {
    let order = |listed: &Datum<'_>| match listed {
        Datum::Text(listed) => listed.as_bytes().cmp(text),
        _ => Ordering::Equal,
    };
    list.binary_search_by(order).is_ok()
}

/// Prefilters rows: deselects strings not in `list` by comparing raw bytes, so that they need not be decoded.
fn keep_listed_texts(page: &PageView<'_>, page_column: usize, list: &[Datum<'_>], mask: &mut [u8]) {
    if list.is_empty() {
        return;
    }
    let is_listed = |text: &[u8]| has_text(list, text);
    if let PageView::Leaf(leaf) = page {
        keep_leaf_texts(leaf, page_column, mask, is_listed);
    } else if let Some(sealed) = page.column(page_column).sealed
        && let SealedData::Var { offsets, bytes } = sealed.data
    {
        let rows = mask.iter_mut().enumerate().filter(|(_, keep)| **keep != 0);
        for (at, keep) in rows.filter(|(at, _)| !sealed.is_overflow(*at)) {
            let text = bytes.get(offsets.get(at) as usize..offsets.get(at + 1) as usize);
            *keep = u8::from(text.is_none_or(is_listed));
        }
    }
}

/// Prefilters rows: deselects strings that lack a required substring (needle), so that they need not be decoded.
fn keep_with_needles(
    page: &PageView<'_>,
    page_column: usize,
    needles: &[Finder<'_>],
    mask: &mut [u8],
) {
    let Some((longest, others)) = needles.split_first() else {
        return;
    };
    if let PageView::Leaf(leaf) = page {
        keep_leaf_texts(leaf, page_column, mask, |text| has_all(text, needles));
    } else if let Some(sealed) = page.column(page_column).sealed {
        keep_sealed_with_needles(&sealed, longest, others, mask);
    }
}

/// Deselects the strings of a plain leaf that fail `passes`. Nulls and overflow values stay selected.
#[inline]
fn keep_leaf_texts(
    leaf: &LeafRef<'_>,
    page_column: usize,
    mask: &mut [u8],
    passes: impl Fn(&[u8]) -> bool,
) {
    let Some(texts) = leaf.var_column(page_column) else {
        return;
    };
    for (at, keep) in mask.iter_mut().enumerate().filter(|(_, keep)| **keep != 0) {
        if let VarCell::Bytes(text) = texts.get(at as u16) {
            *keep = u8::from(passes(text));
        }
    }
}

fn has_all(text: &[u8], needles: &[Finder<'_>]) -> bool {
    needles.iter().all(|needle| needle.find(text).is_some())
}

/// Deselects the rows of a sealed (compressed) leaf that lack a required substring. Its strings are contiguous, so one
/// search of the buffer finds the first needle in all rows. Does nothing for a dictionary-encoded column.
fn keep_sealed_with_needles(
    sealed: &SealedColumn<'_>,
    needle: &Finder<'_>,
    others: &[Finder<'_>],
    mask: &mut [u8],
) {
    let SealedData::Var { offsets, bytes } = sealed.data else {
        return;
    };
    let mut row = 0;
    let mut at = 0;
    while let Some(found) = bytes.get(at..).and_then(|rest| needle.find(rest)) {
        let found = at + found;
        while row < mask.len() && offsets.get(row + 1) as usize <= found {
            mask[row] &= u8::from(sealed.is_overflow(row));
            row += 1;
        }
        let Some(end) = (row < mask.len()).then(|| offsets.get(row + 1) as usize) else {
            return;
        };
        if found + needle.needle().len() <= end {
            let text = bytes
                .get(offsets.get(row) as usize..end)
                .unwrap_or_default();
            mask[row] &= u8::from(sealed.is_overflow(row) || has_all(text, others));
            row += 1;
            at = end;
        } else {
            // The match crosses a boundary between strings, so it does not count.
            at = found + 1;
        }
    }
    for (row, selected) in mask.iter_mut().enumerate().skip(row) {
        *selected &= u8::from(sealed.is_overflow(row));
    }
}

/// Keeps only the rows whose value is in the set.
pub(crate) fn keep_members(view: &ColumnView<'_>, numbers: &NumberSet, mask: &mut [u8]) {
    clear_nulls(view, mask);
    let Some(lanes) = view.lanes else { return };
    if has_small_numbers(view) {
        let mut values = Vec::with_capacity(mask.len());
        lanes.append_first(mask.len(), &mut values);
        return numbers.keep(&values, mask);
    }
    for (at, selected) in mask
        .iter_mut()
        .enumerate()
        .filter(|(_, selected)| **selected != 0)
    {
        *selected = u8::from(numbers.contains(lanes.get(at)));
    }
}

fn clear_nulls(view: &ColumnView<'_>, mask: &mut [u8]) {
    if let Some(nulls) = view.nulls {
        keep_bits(nulls, false, mask);
    }
}

/// Keeps only the rows whose bit equals `wanted`, eight rows at a time.
fn keep_bits(bits: &[u8], wanted: bool, mask: &mut [u8]) {
    // Expand 8 bits to 8 bytes: copy them into every byte, keep bit `i` in byte `i`, add 0x7F to carry that into the
    // byte's top bit, and shift it down.
    let spread = |bits: u8| {
        let bits = u64::from(if wanted { bits } else { !bits });
        let own = (bits * 0x0101_0101_0101_0101) & 0x8040_2010_0804_0201;
        (own + 0x7F7F_7F7F_7F7F_7F7F) >> 7 & 0x0101_0101_0101_0101
    };
    let (eights, rest) = mask.as_chunks_mut::<8>();
    let last = spread(bits.get(eights.len()).copied().unwrap_or(0)).to_le_bytes();
    rest.iter_mut()
        .zip(last)
        .for_each(|(selected, keep)| *selected &= keep);
    for (eight, bits) in eights.iter_mut().zip(bits) {
        *eight = (u64::from_le_bytes(*eight) & spread(*bits)).to_le_bytes();
    }
}

/// Keeps only the rows whose value is in `low..=high`, or outside it if `negated`.
///
/// The bounds are converted to the packed representation and the values stay packed, so the loop vectorizes at the
/// stored width. With base 1000 and one-byte offsets, `1010..=2000` becomes `10..=255`.
pub(crate) fn keep_range(lanes: &Lanes<'_>, low: i128, high: i128, negated: bool, mask: &mut [u8]) {
    macro_rules! lanes_within {
        ($type:ty, $unsigned:ty, $within:ident, $bytes:expr, $low:expr, $high:expr) => {{
            // Clamp the range to the stored integer type. If that leaves it empty, no value can be in it.
            let (min, max) = (i128::from(<$type>::MIN), i128::from(<$type>::MAX));
            let (low, high) = ($low.max(min), $high.min(max));
            if low > high {
                if !negated {
                    mask.fill(0);
                }
                return;
            }
            let (start, span) = (low as $type as $unsigned, (high - low) as $unsigned);
            let (values, _) = $bytes.as_chunks::<{ size_of::<$type>() }>();
            kernels::$within(mask, values, start, span, u8::from(negated));
        }};
    }
    match *lanes {
        Lanes::Offset { base, width, bytes } => {
            // Convert the bounds to offsets from `base`. Saturate on overflow, because wrapping could move a bound into
            // the range of the stored offsets.
            let (whole_low, whole_high) = (low, high);
            let (low, high) = (low.saturating_sub(base), high.saturating_sub(base));
            match width {
                0 => {
                    if (low..=high).contains(&0) == negated {
                        mask.fill(0);
                    }
                }
                1 => lanes_within!(u8, u8, within_1, bytes, low, high),
                2 => lanes_within!(u16, u16, within_2, bytes, low, high),
                4 => lanes_within!(u32, u32, within_4, bytes, low, high),
                8 => lanes_within!(u64, u64, within_8, bytes, low, high),
                _ => keep_each(lanes, whole_low, whole_high, negated, mask),
            }
        }
        Lanes::Native { width, bytes } => match width {
            1 => lanes_within!(i8, u8, within_1, bytes, low, high),
            2 => lanes_within!(i16, u16, within_2, bytes, low, high),
            4 => lanes_within!(i32, u32, within_4, bytes, low, high),
            8 => lanes_within!(i64, u64, within_8, bytes, low, high),
            _ => keep_each(lanes, low, high, negated, mask),
        },
        Lanes::Dictionary { codes, values, len } => {
            let passes: Vec<bool> = (0..len)
                .map(|code| {
                    let value = extend(values.get(code), values.width());
                    (low..=high).contains(&value) != negated
                })
                .collect();
            for (at, selected) in mask.iter_mut().enumerate() {
                let code = codes.get(at) as usize;
                *selected &= u8::from(passes.get(code).copied().unwrap_or(false));
            }
        }
    }
}

fn keep_each(lanes: &Lanes<'_>, low: i128, high: i128, negated: bool, mask: &mut [u8]) {
    for (at, selected) in mask.iter_mut().enumerate() {
        *selected &= u8::from((low..=high).contains(&lanes.get(at)) != negated);
    }
}

/// Returns false if the zone map proves that no row passes a comparison with a constant string, bytes or UUID. Zone
/// maps store only the first eight bytes of a value.
fn text_may_pass(condition: &Typed, column: &ColumnView<'_>) -> bool {
    let Node::Compare(comparison, left, right) = &condition.node else {
        return true;
    };
    let (comparison, literal) = match (&left.node, &right.node) {
        (Node::Column(_), Node::Literal(literal)) => (*comparison, literal),
        (Node::Literal(literal), Node::Column(_)) => (comparison.mirrored(), literal),
        _ => return true,
    };
    let prefix = match literal {
        Datum::Text(text) => zone_prefix(ValueRef::Text(text)),
        Datum::Bytes(bytes) => zone_prefix(ValueRef::Bytes(bytes)),
        Datum::Uuid(bytes) => zone_prefix(ValueRef::Uuid(*bytes)),
        _ => return true,
    };
    let (Some(prefix), (min, max)) = (prefix, column.zone) else {
        return true;
    };
    if min > max {
        return false;
    }
    match comparison {
        Comparison::Eq => (min..=max).contains(&prefix),
        Comparison::Lt | Comparison::Le => min <= prefix,
        Comparison::Gt | Comparison::Ge => max >= prefix,
        Comparison::Ne => true,
    }
}

/// Evaluates a single-column condition. For a dictionary column, evaluates only the first selected row with each code.
fn by_column(
    condition: &Typed,
    column: usize,
    page: &PageView<'_>,
    column_map: &[Option<usize>],
    mask: &mut [u8],
    fetch: OverflowFetcher<'_>,
) -> Result<(), ScanError> {
    let Some(sealed) = column_map[column].and_then(|index| page.column(index).sealed) else {
        return by_rows(condition, page, column_map, mask, fetch);
    };
    let (SealedData::Dictionary { codes, len, .. } | SealedData::VarDictionary { codes, len, .. }) =
        sealed.data
    else {
        return by_rows(condition, page, column_map, mask, fetch);
    };
    // Nulls and corrupt out-of-range codes map to `len`.
    let code = |at: usize| match sealed.is_null(at) {
        true => len,
        false => (codes.get(at) as usize).min(len),
    };
    let mut answers = vec![0; len + 1];
    let list = listed_texts(condition);
    if let SealedData::VarDictionary { offsets, bytes, .. } = sealed.data
        && !list.is_empty()
        && sealed.overflow.is_none()
    {
        // For `=` and `IN`, compare the dictionary entries with the constants directly, without the expression
        // evaluator.
        for (code, answer) in answers[..len].iter_mut().enumerate() {
            let text = bytes.get(offsets.get(code) as usize..offsets.get(code + 1) as usize);
            *answer = u8::from(text.is_some_and(|text| has_text(list, text)));
        }
    } else {
        let mut seen = vec![false; len + 1];
        let firsts: Vec<u16> = (0..mask.len())
            .filter(|at| mask[*at] != 0 && !std::mem::replace(&mut seen[code(*at)], true))
            .take(len + usize::from(sealed.nulls.is_some()))
            .map(|at| at as u16)
            .collect();
        let passes = condition_mask(condition, &Rows::new(page, column_map, &firsts), fetch)?;
        for (at, passes) in firsts.iter().zip(passes) {
            answers[code(usize::from(*at))] = passes;
        }
    }
    if codes.width() == 1 && sealed.nulls.is_none() {
        let rows = mask.iter_mut().zip(codes.bytes());
        rows.for_each(|(keep, code)| *keep &= answers[usize::from(*code).min(len)]);
    } else {
        let rows = mask.iter_mut().enumerate().filter(|(_, keep)| **keep != 0);
        rows.for_each(|(at, keep)| *keep = answers[code(at)]);
    }
    Ok(())
}

/// Evaluates a condition on every row that is still selected.
fn by_rows(
    condition: &Typed,
    page: &PageView<'_>,
    column_map: &[Option<usize>],
    mask: &mut [u8],
    fetch: OverflowFetcher<'_>,
) -> Result<(), ScanError> {
    if !mask.contains(&1) {
        return Ok(());
    }
    let mut positions = Vec::new();
    kernels::positions_of(mask, &mut positions);
    let passes = condition_mask(condition, &Rows::new(page, column_map, &positions), fetch)?;
    if passes.len() == mask.len() {
        mask.copy_from_slice(&passes);
        return Ok(());
    }
    for (at, passes) in positions.iter().zip(passes) {
        mask[usize::from(*at)] = passes;
    }
    Ok(())
}

/// Evaluates a condition, and returns one byte per row: 1 where it is true.
fn condition_mask(
    condition: &Typed,
    rows: &Rows<'_, '_>,
    fetch: OverflowFetcher<'_>,
) -> Result<Vec<u8>, ScanError> {
    if let Node::Compare(comparison, left, right) = &condition.node
        && let Some(passes) = rows.compare(*comparison, left, right)?
    {
        return Ok(passes);
    }
    let results = rows.run_kernels([condition]);
    let mut passes = Vec::with_capacity(rows.positions.len());
    for at in rows.positions.iter().map(|at| usize::from(*at)) {
        let known = results.at(at);
        let truth = match known(condition) {
            Some(Datum::Bool(truth)) => Some(truth),
            _ => on_row(
                condition,
                rows.page,
                rows.column_map,
                at,
                &mut *fetch,
                |of, row| of.test_with(row, &known),
            )?,
        };
        passes.push(u8::from(truth == Some(true)));
    }
    Ok(passes)
}
