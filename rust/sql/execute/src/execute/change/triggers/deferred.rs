//! The events of constraint triggers that wait for the commit, or for SET CONSTRAINTS.
//!
//! They are appended to a log, and the transaction notes which ranges of it are pending. So a rollback to a savepoint
//! discards the later events, and makes those that have fired since pending again.

use std::ops::Range;
use std::sync::{Arc, Weak};

use aurora_datum::{Context, Datum, Result, SqlState};
use aurora_engine::{Attempt, Table, Timing};
use aurora_session::{CommitStage, Host, Transaction, Via};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{Catalog, Trigger, User, no_relation, short_name};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::tables::TriggerEvent;
use aurora_sql_system::settings::Settings;
use parking_lot::Mutex;
use rustc_hash::FxHashMap;

use super::set::{Images, TriggerSet};
use super::{Firing, TriggerSupport};
use crate::execute::RowFile;
use crate::execute::env::internal;

#[derive(Clone)]
pub struct DeferredTriggers {
    /// Each entry has the table's name in the engine, the trigger's OID, the old and the new row, and a position in `users`.
    log: Arc<Mutex<RowFile>>,
    pending: Vec<Range<usize>>,
    /// The tables that have pending events.
    tables: Vec<Arc<str>>,
    /// The roles that have caused the events. Each event fires as its own.
    users: Vec<User>,
    /// Those of the statement that deferred the first event.
    pub txn: Weak<Transaction>,
    pub settings: Arc<Settings>,
    pub context: Context,
}

impl DeferredTriggers {
    /// `None` if no event is pending.
    #[inline]
    pub fn of(txn: &Transaction, host: &dyn Host) -> Result<Option<DeferredTriggers>> {
        if !txn.has_stage(CommitStage::Triggers) {
            return Ok(None);
        }
        let state = txn.later_step(Via(host), |_, txn| {
            Attempt::Ok(txn.attached::<Option<DeferredTriggers>>().cloned())
        });
        Ok(state.or_sql()?.flatten())
    }

    fn store(firing: Firing<'_>, mut state: Option<DeferredTriggers>) -> Result<()> {
        firing.step(|_, txn| {
            txn.attach(state.take());
            Ok(())
        })
    }

    /// Whether a trigger is deferred at present.
    pub(super) fn waits(firing: Firing<'_>, table: &Table, trigger: &Trigger) -> Result<bool> {
        let timing = trigger.constraint_timing();
        Ok(timing != Timing::Immediate
            && firing.step(|_, txn| Ok(txn.defers(table.stable_id(), &trigger.name, timing)))?)
    }

    pub(super) fn push(
        firing: Firing<'_>,
        table: &str,
        trigger: &Trigger,
        images: Images,
    ) -> Result<()> {
        firing
            .txn
            .before_commit(CommitStage::Triggers, TriggerSupport::get()?.at_commit);
        let mut state =
            DeferredTriggers::of(firing.txn, firing.host)?.unwrap_or_else(|| DeferredTriggers {
                log: Arc::new(Mutex::new(RowFile::new(Some(firing.txn), 5))),
                pending: Vec::new(),
                tables: Vec::new(),
                users: Vec::new(),
                txn: Arc::downgrade(firing.txn),
                settings: firing.settings.clone(),
                context: firing.context.clone(),
            });
        let user = firing.settings.identity.current();
        let known = state.users.iter().position(|of| of.oid == user.oid);
        let number = known.unwrap_or_else(|| {
            state.users.push(user.clone());
            state.users.len() - 1
        });
        let position = state.log.lock().len();
        state.log.lock().push(
            [Datum::text(table), Datum::Int(trigger.oid.into())]
                .into_iter()
                .chain(images)
                .chain([Datum::Int(number as i64)]),
        )?;
        match state.pending.last_mut() {
            Some(last) if last.end == position => last.end += 1,
            _ => state.pending.push(position..position + 1),
        }
        if state.tables.iter().all(|known| **known != *table) {
            state.tables.push(table.into());
        }
        DeferredTriggers::store(firing, Some(state))
    }

    /// Refuses a command that would change the rows or the columns under a pending or running event.
    pub fn check_none_pending(firing: Firing<'_>, table: &str, command: &str) -> Result<()> {
        crate::execute::check_not_in_use(table, command)?;
        match DeferredTriggers::of(firing.txn, firing.host)? {
            Some(state) if state.tables.iter().any(|known| **known == *table) => fail(
                SqlState::OBJECT_IN_USE,
                format!(
                    "cannot {command} \"{}\" because it has pending trigger events",
                    short_name(table)
                ),
            ),
            _ => Ok(()),
        }
    }

    /// Does work as another role. It must defer no event, as in PostgreSQL.
    pub fn refusing_new<T>(firing: Firing<'_>, work: impl FnOnce() -> Result<T>) -> Result<T> {
        let before = DeferredTriggers::of(firing.txn, firing.host)?;
        let result = work()?;
        match (before, DeferredTriggers::of(firing.txn, firing.host)?) {
            (_, None) => Ok(result),
            (Some(old), Some(new))
                if Arc::ptr_eq(&old.log, &new.log) && old.pending == new.pending =>
            {
                Ok(result)
            }
            _ => fail(
                SqlState::INSUFFICIENT_PRIVILEGE,
                "cannot fire deferred trigger within security-restricted operation",
            ),
        }
    }

    /// Fires the events that are no longer deferred. The commit fires all, and those that they cause.
    pub fn fire(firing: Firing<'_>, is_commit: bool) -> Result<()> {
        while let Some(state) = DeferredTriggers::of(firing.txn, firing.host)? {
            firing.host.check_interrupt().or_sql()?;
            DeferredTriggers::store(firing, None)?;
            state.fire_pending(firing, is_commit)?;
            if !is_commit {
                break;
            }
        }
        Ok(())
    }

    fn fire_pending(&self, firing: Firing<'_>, is_commit: bool) -> Result<()> {
        let mut sets = FxHashMap::default();
        for name in &self.tables {
            let table = firing
                .catalog()?
                .table(name)?
                .ok_or_else(|| no_relation(short_name(name)))?;
            sets.insert(&**name, (TriggerSet::of(firing, &table)?, table));
        }
        let settings = Vec::from_iter(self.users.iter().map(|user| {
            let mut settings = firing.settings.clone();
            if settings.identity.current().oid != user.oid {
                let mut identity = settings.identity.clone();
                identity.definer = Some(user.clone());
                Arc::make_mut(&mut settings).set_identity(identity);
            }
            settings
        }));
        for position in self.pending.iter().cloned().flatten() {
            firing.tick(position)?;
            let entry = self.log.lock().row(position)?.to_vec();
            let (Datum::Text(table), Datum::Int(user)) = (&entry[0], &entry[4]) else {
                return Err(internal("a deferred event has no table or no role"));
            };
            let firing = Firing {
                settings: &settings[*user as usize],
                ..firing
            };
            let (table, images): (&str, _) = (table, [entry[2].clone(), entry[3].clone()]);
            let (set, own) = &sets[table];
            // The trigger may have been dropped.
            let Some(index) = set
                .all
                .iter()
                .position(|of| Datum::Int(of.trigger.oid.into()) == entry[1])
            else {
                continue;
            };
            let event = match &images {
                [Datum::Null, _] => TriggerEvent::Insert,
                [_, Datum::Null] => TriggerEvent::Delete,
                _ => TriggerEvent::Update,
            };
            match !is_commit
                && DeferredTriggers::waits(firing, own.table(), &set.all[index].trigger)?
            {
                true => DeferredTriggers::push(firing, table, &set.all[index].trigger, images)?,
                false => drop(set.call(firing, (index, event), images, &[])?),
            }
        }
        Ok(())
    }
}
