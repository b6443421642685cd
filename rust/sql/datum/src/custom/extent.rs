//! Describes what a range or a network covers, for indexes and exclusion constraints, which know only bytes and numbers.

use super::{network, range};
use crate::error::Result;
use crate::value::Datum;

/// The values that a range, a multirange or a network covers.
pub struct Extent {
    /// The start and the exclusive end of each span, in order, as bytes that compare as the bounds do.
    pub spans: Vec<[Vec<u8>; 2]>,
    /// The lowest and the highest bound as numbers. A higher bound never has a lower number. Indexes store them.
    pub positions: [u64; 2],
    /// Whether each of those two bounds is covered.
    pub includes: [bool; 2],
}

impl Extent {
    /// The extent of a range, of a multirange, or of one element. `None` if it is empty.
    pub fn of(value: &Datum) -> Result<Option<Extent>> {
        let spans = range::spans_of(value);
        let Some(hull) = range::hull(&spans) else {
            return Ok(None);
        };
        let ([lower, upper], mut keys) = (hull.bounds(), Vec::new());
        for span in spans.iter() {
            let [mut start, mut end] = [Vec::new(), Vec::new()];
            span.lower.sort_key(&mut start)?;
            span.upper.sort_key(&mut end)?;
            keys.push([start, end]);
        }
        Ok(Some(Extent {
            spans: keys,
            positions: [
                lower.map_or(Ok(0), position)?,
                upper.map_or(Ok(u64::MAX), position)?,
            ],
            includes: hull.includes(),
        }))
    }

    /// As [`Extent::of`], but an `inet` or a `cidr` covers the addresses of its network.
    pub fn of_range_or_network(value: &Datum) -> Result<Option<Extent>> {
        let Some(address) = value.downcast::<network::Address>() else {
            return Extent::of(value);
        };
        let [first, last] = [address.network, address.network | address.host_mask()];
        let key = |bits: u128, side: u8| {
            [&[address.width][..], &bits.to_be_bytes()[..], &[side][..]].concat()
        };
        Ok(Some(Extent {
            spans: vec![[key(first, 0), key(last, 1)]],
            positions: [first, last].map(|bits| (bits >> address.width.saturating_sub(64)) as u64),
            includes: [true; 2],
        }))
    }
}

fn position(value: &Datum) -> Result<u64> {
    let signed = |number: i64| Ok((number ^ i64::MIN) as u64);
    match value {
        Datum::Int(number)
        | Datum::Time(number)
        | Datum::Timestamp(number)
        | Datum::TimestampTz(number) => signed(*number),
        Datum::Date(days) => signed((*days).into()),
        Datum::Numeric(number) => position(&Datum::Float8(
            number.to_string().parse().unwrap_or(f64::NAN),
        )),
        // An element that is itself a range must get the position that `Extent::of` gives to its lower bound.
        Datum::Custom(_) if range::is_range(value) => {
            Ok(Extent::of(value)?.map_or(0, |of| of.positions[0]))
        }
        _ => {
            let mut key = Vec::new();
            value.sort_key(&mut key)?;
            // The first byte only tells that the value is not null.
            Ok(key[1..]
                .iter()
                .chain(&[0; 8])
                .take(8)
                .fold(0, |number, byte| number << 8 | u64::from(*byte)))
        }
    }
}
