//! Raw access by slot to a text, bytes or json column, without UTF-8 validation.

use super::layout::Descriptor;
use super::read::LeafRef;
use crate::cell::Cell;
use crate::value::OverflowRef;

/// A variable-length value as it is stored in a page.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum VarCell<'a> {
    /// No value.
    Null,
    /// The value. A text or json column's bytes are UTF-8, unless the page is corrupt.
    Bytes(&'a [u8]),
    /// The value is stored in overflow pages.
    Overflow(OverflowRef),
}

impl<'a> VarCell<'a> {
    #[inline]
    pub(crate) fn of(cell: Cell<'a>) -> VarCell<'a> {
        match cell {
            Cell::Null => VarCell::Null,
            Cell::Fixed(bytes) | Cell::Var(bytes) => VarCell::Bytes(bytes),
            Cell::Overflow(reference) => VarCell::Overflow(OverflowRef::from_bytes(*reference)),
        }
    }
}

/// A view of one variable-length column of a leaf, which reads values by slot.
#[derive(Clone, Copy)]
pub struct VarColumn<'a> {
    leaf: LeafRef<'a>,
    descriptor: Descriptor,
}

impl<'a> LeafRef<'a> {
    /// Returns a view of a variable-length column for scans, or `None` if the column has a fixed width.
    pub fn var_column(&self, column: usize) -> Option<VarColumn<'a>> {
        let descriptor = self.descriptor(column);
        descriptor.is_var().then_some(VarColumn {
            leaf: *self,
            descriptor,
        })
    }
}

impl<'a> VarColumn<'a> {
    /// The value at a slot.
    #[inline]
    pub fn get(&self, slot: u16) -> VarCell<'a> {
        let slot = usize::from(slot);
        if self.descriptor.is_null(self.leaf.bytes, slot) {
            return VarCell::Null;
        }
        VarCell::of(self.leaf.var_cell(self.descriptor, slot))
    }
}
