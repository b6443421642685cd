//! The functions that give the IDs of transactions.

use aurora_datum::custom::{FullXid, Xid};
use aurora_datum::{Datum, Result};

use super::call::Scalar;
use crate::execute::env::Env;

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("txid_current() int8 stable", |env, _| env.transaction_id().map(Datum::Int)),
    ("pg_current_xact_id() xid8 stable", |env, _| env.transaction_id().map(full_xid)),
    ("txid_current_if_assigned() int8 stable", |env, _| Ok(id_if_assigned(env)?.map_or(Datum::Null, Datum::Int))),
    ("pg_current_xact_id_if_assigned() xid8 stable", |env, _| Ok(id_if_assigned(env)?.map_or(Datum::Null, full_xid))),
    ("aurora_row_xmin(int8, int8) xid stable", |env, a| env.xmin(a)),
    ("aurora_xid_age(xid) int4 stable", |env, a| a[0].downcast::<Xid>().map_or(Ok(Datum::Null), |id| env.age(*id))),
];

fn full_xid(id: i64) -> Datum {
    Datum::custom(FullXid(id.cast_unsigned()))
}

impl Env<'_, '_> {
    /// The ID of the current transaction. The first call assigns it.
    pub fn transaction_id(&self) -> Result<i64> {
        let txn = self.run.transaction()?;
        let number = self.waiter.finish(txn.number(self.waiter))?;
        if let Some((activity, id)) = self.run.settings.activity().zip(txn.id()) {
            activity.progress.lock().number = Some((aurora_engine::TxnId(id), number));
        }
        Ok(number)
    }
}

/// In PostgreSQL the first write assigns the ID, so a transaction that has written gets one now.
fn id_if_assigned(env: &Env<'_, '_>) -> Result<Option<i64>> {
    let txn = env.run.transaction()?;
    let is_assigned = txn.has_number() || env.waiter.finish(txn.has_written(env.waiter))?;
    is_assigned.then(|| env.transaction_id()).transpose()
}
