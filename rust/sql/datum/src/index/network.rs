//! The classes of `inet` and `cidr`. The key is the family, the network's address and the length of its prefix.
//!
//! The subnets of a network are one range of keys. Its supernets are one key for each shorter prefix.

use std::ops::Bound::{Included, Unbounded};

use super::{IndexOperator, KeyCondition, KeyQuery, Keys, OperatorClass};
use crate::custom::network::{Address, ip};
use crate::error::Result;
use crate::time::Context;
use crate::value::Datum;

pub(super) static CLASSES: &[OperatorClass] = &[
    class("gist", "inet_ops", false),
    class("spgist", "inet_ops", true),
    class("brin", "inet_inclusion_ops", true),
];

const fn class(method: &'static str, name: &'static str, is_default: bool) -> OperatorClass {
    OperatorClass {
        name,
        method,
        extension: None,
        input: "inet",
        is_default,
        keys: Some(keys),
        operators: OPERATORS,
    }
}

const OPERATORS: &[IndexOperator] = &[
    IndexOperator::new("=", 0, |_, a| {
        Ok(KeyQuery::lossy(KeyCondition::Key(key(ip(&a[0])))))
    }),
    IndexOperator::new("<", 0, at_most),
    IndexOperator::new("<=", 0, at_most),
    IndexOperator::new(">", 0, at_least),
    IndexOperator::new(">=", 0, at_least),
    IndexOperator::new("<<", 0, subnets),
    IndexOperator::new("<<=", 0, subnets),
    IndexOperator::new(">>", 1, subnets),
    IndexOperator::new(">>=", 1, subnets),
    IndexOperator::new(">>", 0, supernets),
    IndexOperator::new(">>=", 0, supernets),
    IndexOperator::new("<<", 1, supernets),
    IndexOperator::new("<<=", 1, supernets),
    IndexOperator::new("&&", 0, overlaps),
    IndexOperator::new("&&", 1, overlaps),
];

fn key(address: Address) -> Vec<u8> {
    let mut key = vec![address.width];
    address.write_octets(address.network, &mut key);
    key.push(address.prefix);
    key
}

fn keys(value: &Datum, keys: &mut Keys) -> Result<()> {
    keys.push(&key(ip(value)));
    Ok(())
}

fn at_most(_: &Context, a: &[Datum]) -> Result<KeyQuery> {
    Ok(KeyQuery::lossy(KeyCondition::Range(
        Unbounded,
        Included(key(ip(&a[0]))),
    )))
}

fn at_least(_: &Context, a: &[Datum]) -> Result<KeyQuery> {
    Ok(KeyQuery::lossy(KeyCondition::Range(
        Included(key(ip(&a[0]))),
        Unbounded,
    )))
}

fn subnets(_: &Context, a: &[Datum]) -> Result<KeyQuery> {
    let of = ip(&a[0]);
    let last = Address::new(of.width, of.network | of.host_mask(), of.width);
    Ok(KeyQuery::lossy(KeyCondition::Range(
        Included(key(of)),
        Included(key(last)),
    )))
}

fn supernets(_: &Context, a: &[Datum]) -> Result<KeyQuery> {
    let of = ip(&a[0]);
    let keys = (0..=of.prefix).map(|prefix| key(Address::new(of.width, of.network, prefix)));
    Ok(KeyQuery::lossy(KeyCondition::Or(
        keys.map(KeyCondition::Key).collect(),
    )))
}

fn overlaps(context: &Context, a: &[Datum]) -> Result<KeyQuery> {
    let both = vec![
        subnets(context, a)?.condition,
        supernets(context, a)?.condition,
    ];
    Ok(KeyQuery::lossy(KeyCondition::Or(both)))
}
