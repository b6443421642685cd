//! Tests of the lower crates' parts that need a whole cluster around them.

mod gossip;
mod growth;
mod instances;
mod interrupts;
mod log_only_copies;
mod server_work;
