//! The asyncio classes and the futures behind them.

pub(crate) mod classes;
pub(crate) mod in_flight;
pub(crate) mod pending;
pub(crate) mod ready;
