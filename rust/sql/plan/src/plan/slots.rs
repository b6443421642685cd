//! Slots and sets of them.

use std::collections::BTreeSet;

/// The position of a column in a statement's array of values.
pub type Slot = usize;

pub type SlotSet = BTreeSet<Slot>;
