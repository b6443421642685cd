//! Tests of the lower crates' parts that need a whole cluster around them.

mod growth;
mod instances;
mod interrupts;
mod server_work;
