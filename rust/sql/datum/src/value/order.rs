//! The order and the hash of values.

use std::cmp::Ordering;
use std::hash::{Hash, Hasher};

use super::Datum;
use crate::chunked::unpadded;
use crate::float;
use crate::time::mysql_dates::{compare_dates, compare_datetimes};

impl Datum {
    /// Orders different variants.
    fn rank(&self) -> u8 {
        match self {
            Datum::Bool(_) => 0,
            Datum::Int(_) => 1,
            Datum::Float4(_) => 2,
            Datum::Float8(_) => 3,
            Datum::Numeric(_) => 4,
            Datum::Text(_) => 5,
            Datum::Char(_) => 6,
            Datum::Bytes(_) => 7,
            Datum::Date(_) => 8,
            Datum::Time(_) => 9,
            Datum::Timestamp(_) => 10,
            Datum::TimestampTz(_) => 11,
            Datum::Interval(_) => 12,
            Datum::Uuid(_) => 13,
            Datum::Json(_) => 14,
            Datum::Jsonb(_) => 15,
            Datum::Array(_) => 16,
            Datum::Record(_) => 17,
            Datum::Label(_) => 18,
            Datum::Custom(_) => 19,
            Datum::Null => 20,
        }
    }

    /// The cases that are not worth inlining.
    fn compare_other(&self, other: &Datum) -> Ordering {
        match (self, other) {
            (Datum::Bool(a), Datum::Bool(b)) => a.cmp(b),
            (Datum::Float4(a), Datum::Float4(b)) => float::compare((*a).into(), (*b).into()),
            (Datum::Float8(a), Datum::Float8(b)) => float::compare(*a, *b),
            (Datum::Numeric(a), Datum::Numeric(b)) => a.cmp(b),
            (Datum::Char(a), Datum::Char(b)) => unpadded(a).cmp(unpadded(b)),
            (Datum::Bytes(a), Datum::Bytes(b)) => a.cmp(b),
            (Datum::Time(a), Datum::Time(b)) | (Datum::TimestampTz(a), Datum::TimestampTz(b)) => {
                a.cmp(b)
            }
            (Datum::Timestamp(a), Datum::Timestamp(b)) => compare_datetimes(*a, *b),
            (Datum::Interval(a), Datum::Interval(b)) => a.cmp(b),
            (Datum::Uuid(a), Datum::Uuid(b)) => a.cmp(b),
            (Datum::Json(a), Datum::Json(b)) => a.cmp(b),
            (Datum::Jsonb(a), Datum::Jsonb(b)) => a.cmp(b),
            (Datum::Label(a), Datum::Label(b)) => a.number.cmp(&b.number),
            (Datum::Custom(a), Datum::Custom(b)) => a.compare(b),
            (Datum::Array(a), Datum::Array(b)) => a.cmp(b),
            (Datum::Record(a), Datum::Record(b)) => a.values.cmp(&b.values),
            _ => self.rank().cmp(&other.rank()),
        }
    }
}

impl Ord for Datum {
    #[inline]
    fn cmp(&self, other: &Datum) -> Ordering {
        match (self, other) {
            (Datum::Int(a), Datum::Int(b)) => a.cmp(b),
            (Datum::Text(a), Datum::Text(b)) => a.cmp(b),
            (Datum::Date(a), Datum::Date(b)) => compare_dates(*a, *b),
            _ => self.compare_other(other),
        }
    }
}

impl PartialOrd for Datum {
    #[inline]
    fn partial_cmp(&self, other: &Datum) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Datum {
    #[inline]
    fn eq(&self, other: &Datum) -> bool {
        match (self, other) {
            (Datum::Text(a), Datum::Text(b)) => a == b,
            _ => self.cmp(other).is_eq(),
        }
    }
}

impl Eq for Datum {}

impl Hash for Datum {
    fn hash<H: Hasher>(&self, state: &mut H) {
        match self {
            Datum::Null => state.write_u8(2),
            Datum::Bool(value) => value.hash(state),
            Datum::Int(value)
            | Datum::Time(value)
            | Datum::Timestamp(value)
            | Datum::TimestampTz(value) => value.hash(state),
            Datum::Float4(_) | Datum::Float8(_) => {
                // Adding zero turns -0 into 0.
                let value = self.float() + 0.0;
                state.write_u64(if value.is_nan() {
                    u64::MAX
                } else {
                    value.to_bits()
                });
            }
            Datum::Numeric(value) => value.hash(state),
            Datum::Text(text) | Datum::Json(text) => text.hash(state),
            Datum::Char(text) => unpadded(text).hash(state),
            Datum::Bytes(bytes) => bytes.hash(state),
            Datum::Date(days) => days.hash(state),
            Datum::Interval(value) => value.hash(state),
            Datum::Uuid(bytes) => bytes.hash(state),
            Datum::Jsonb(value) => value.hash(state),
            Datum::Label(label) => label.number.hash(state),
            Datum::Custom(value) => value.hash_to(state),
            Datum::Array(array) => array.items().hash(state),
            Datum::Record(record) => record.values.hash(state),
        }
    }
}
