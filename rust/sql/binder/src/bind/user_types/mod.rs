//! Domains and composite types in expressions.

mod composite;
mod domain;
mod populate;
mod range;
mod records;

pub(super) use composite::{assigned_field, with_field};
pub(super) use domain::InDomain;
pub use domain::{
    DomainRule, bind_domain_check, bind_domain_default, bind_domain_guard, bind_domain_rules,
};
pub(super) use records::Layout;
