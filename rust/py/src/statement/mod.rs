//! The operations of a transaction, shared by the blocking and the asyncio classes.

pub(crate) mod commit;
pub(crate) mod control;
mod label_order;
pub(crate) mod load;
pub(crate) mod lookup;
pub(crate) mod many;
mod many_rows;
pub(crate) mod ops;
pub(crate) mod range;
pub(crate) mod triggered;
pub(crate) mod txn;
pub(crate) mod waiting;
