//! The distance operator of `btree_gist`: the absolute value of a difference.

use crate::builtins::overloads;
use crate::error::Result;
use crate::function::{Body, Declaration, Declared, scalar};
use crate::time::Context;
use crate::types::Type;
use crate::value::Datum;

#[rustfmt::skip]
pub(in crate::builtins) const FUNCTIONS: &[Declaration] = &[
    scalar("<->(int2, int2) int2 in=btree_gist", |c, a| distance(c, a, Type::Int2)),
    scalar("<->(int4, int4) int4 in=btree_gist", |c, a| distance(c, a, Type::Int4)),
    scalar("<->(int8, int8) int8 in=btree_gist", |c, a| distance(c, a, Type::Int8)),
    scalar("<->(float4, float4) float4 in=btree_gist", |c, a| distance(c, a, Type::Float4)),
    scalar("<->(float8, float8) float8 in=btree_gist", |c, a| distance(c, a, Type::Float8)),
    scalar("<->(date, date) int4 in=btree_gist", |c, a| distance(c, a, Type::Date)),
    scalar("<->(time, time) interval in=btree_gist", |c, a| distance(c, a, Type::Time)),
    scalar("<->(timestamp, timestamp) interval in=btree_gist", |c, a| distance(c, a, Type::Timestamp)),
    scalar("<->(timestamptz, timestamptz) interval in=btree_gist", |c, a| distance(c, a, Type::TimestampTz)),
    scalar("<->(interval, interval) interval in=btree_gist", |c, a| distance(c, a, Type::Interval)),
];

fn distance(context: &Context, a: &[Datum], ty: Type) -> Result<Datum> {
    let minus = overloads("-")
        .iter()
        .find(|of| of.parameters[..] == [Declared::Exact(ty); 2]);
    let Some(Body::Scalar(subtract)) = minus.map(|of| &of.body) else {
        unreachable!("each of these types has a subtraction");
    };
    match a[0] < a[1] {
        true => subtract(context, &[a[1].clone(), a[0].clone()]),
        false => subtract(context, a),
    }
}
