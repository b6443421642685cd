//! Reads back the values of spilled groups.

use std::borrow::Cow;

use crate::expr::Datum;

/// A cursor over the unread bytes of a spilled group.
pub(crate) struct Reader<'b>(pub(crate) &'b [u8]);

impl<'b> Reader<'b> {
    pub(crate) fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (array, rest) = self.0.split_first_chunk::<N>()?;
        self.0 = rest;
        Some(*array)
    }

    pub(crate) fn number(&mut self) -> Option<u64> {
        self.array().map(u64::from_le_bytes)
    }

    pub(crate) fn len(&mut self) -> Option<usize> {
        self.array().map(|len| u32::from_le_bytes(len) as usize)
    }

    pub(crate) fn bytes(&mut self) -> Option<&'b [u8]> {
        let len = self.len()?;
        let (bytes, rest) = self.0.split_at_checked(len)?;
        self.0 = rest;
        Some(bytes)
    }

    pub(crate) fn datum(&mut self) -> Option<Datum<'b>> {
        let [tag] = self.array()?;
        Some(match tag {
            0 => Datum::Null,
            1 => Datum::Bool(self.array::<1>()? != [0]),
            2 => Datum::Exact(i128::from_le_bytes(self.array()?)),
            3 => Datum::Float(f64::from_bits(self.number()?)),
            4 => Datum::Date(i32::from_le_bytes(self.array()?)),
            5 => Datum::Time(i64::from_le_bytes(self.array()?)),
            6 => Datum::Timestamp(i64::from_le_bytes(self.array()?)),
            7 => Datum::Text(Cow::Borrowed(str::from_utf8(self.bytes()?).ok()?)),
            8 => Datum::Bytes(Cow::Borrowed(self.bytes()?)),
            9 => Datum::Uuid(self.array()?),
            _ => return None,
        })
    }
}
