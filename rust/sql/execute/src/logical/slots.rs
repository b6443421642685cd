//! Creates, takes, lists and drops replication slots.
//!
//! Whoever uses a slot holds a lock on its name, in a transaction of its own. All writers of a cluster respect that lock,
//! and it ends with its process.

use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_datum::custom::LogPosition;
use aurora_datum::{Context, Datum, Error, NAME_BYTES_MAX, Result, SqlState, Type};
use aurora_engine::{LockMode, LockWaitPolicy, LogHold, Order};
use aurora_session::{Database, Host, Interruptible, Transaction, Via, admin, block};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{EngineCatalog, Objects, living_role, missing, present_objects};
use aurora_sql_syntax::ObjectKind;
use aurora_sql_syntax::error::fail;
use aurora_sql_system::client::{is_standby, take_lock};
use aurora_sql_system::settings::{Settings, parse_number};
use aurora_sql_system::{Directory, Rows};

use super::history::History;
use super::journals;
use super::lsn::end_lsn;
use super::slot::{Loss, Slot, SlotTable, loss_at};

const LOCK_PREFIX: &str = "aurora.internal.slot.";
/// As `max_replication_slots` shows it.
const SLOTS_MAX: usize = 256;
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(5);
const NAME_PAUSE: Duration = Duration::from_millis(5);
const PLUGINS: [&str; 3] = ["pgoutput", "wal2json", "test_decoding"];

fn lock_name(slot: &str) -> String {
    format!("{LOCK_PREFIX}{slot}")
}

fn no_slot(name: &str) -> Error {
    let message = format!("replication slot \"{name}\" does not exist");
    Error::new(SqlState::UNDEFINED_OBJECT, message)
}

/// Refuses a name that no slot can have, here or in PostgreSQL.
pub fn check_slot_name(name: &str) -> Result<()> {
    let is_valid = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_');
    let (state, fault) = match name.len() {
        0 => (SqlState::INVALID_NAME, "is too short"),
        1..=NAME_BYTES_MAX if name.bytes().all(is_valid) => return Ok(()),
        1..=NAME_BYTES_MAX => (SqlState::INVALID_NAME, "contains invalid character"),
        _ => (SqlState::NAME_TOO_LONG, "is too long"),
    };
    Err(
        Error::new(state, format!("replication slot name \"{name}\" {fault}")).with_hint(
            "give the slot a name of 1 to 63 lower case letters, digits and underscores",
        ),
    )
}

pub struct NewSlot<'n> {
    pub name: &'n str,
    pub plugin: &'n str,
    pub is_temporary: bool,
    pub two_phase: bool,
    pub failover: bool,
    /// The id of the transaction whose statement creates it, if there is one.
    pub creator: Option<u64>,
}

/// A slot that nobody else can use.
pub struct HeldSlot {
    pub slot: Slot,
    holder: Transaction,
}

/// The slots of a cluster, as one session uses them.
pub struct Slots<'a> {
    pub db: Database,
    pub settings: Arc<Settings>,
    /// Its time zone and styles are those of the values in the changes.
    pub context: Context,
    pub host: &'a dyn Host,
    /// The executor's function of this name.
    pub with_present_names: fn(&Directory, &Datum, Type) -> Result<Datum>,
}

impl Slots<'_> {
    fn objects(&self) -> Result<Arc<Objects>> {
        present_objects(&self.db, None, Via(self.host))
    }

    /// A slot shows all rows of its database, whatever the grants and policies.
    pub fn check_permitted(&self) -> Result<()> {
        let (objects, user) = (self.objects()?, self.settings.identity.current());
        if living_role(&objects, user)?.replicates || objects.is_superuser(user) {
            return Ok(());
        }
        let message = "permission denied to use replication slots";
        Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message)
            .with_detail("Only roles with the REPLICATION attribute may use replication slots."))
    }

    fn check_usable(&self) -> Result<()> {
        self.check_permitted()?;
        if !self.settings.read_at.is_empty() {
            return Err(Error::unsupported("a replication slot with aurora_read_at"));
        } else if is_standby(self.db.cluster().or_sql()?) {
            let error = Error::unsupported("using a replication slot at a replica");
            return Err(error.with_hint("connect to the writer's endpoint"));
        }
        Ok(())
    }

    /// The OID of the session's database.
    pub fn database_oid(&self) -> Result<u32> {
        let (objects, name) = (self.objects()?, &self.settings.path.database);
        let found = objects.databases().find(|of| of.name.database == *name);
        let oid = found.map(|of| of.oid);
        oid.ok_or_else(|| missing(ObjectKind::Database, name))
    }

    /// The id of the cluster. It is empty until the change log has been on.
    pub fn cluster_id(&self) -> Result<String> {
        Ok((self.db.replication_id(Via(self.host)).or_sql()?).unwrap_or_default())
    }

    /// The rows of the table, each with whether it is a slot and whether that is in use. A row stays behind when a
    /// backtrack undoes its database, when its cluster is cloned, and when the process of a temporary slot dies.
    fn rows(&self) -> Result<Vec<(Slot, bool, bool)>> {
        let mut all = SlotTable::all(&self.db, self.host)?;
        if all.is_empty() {
            return Ok(Vec::new());
        }
        let tables = Vec::from_iter(all.iter().map(|slot| lock_name(slot.name())));
        let locks = self
            .db
            .call(Via(self.host), admin::LockEntries { tables })
            .or_sql()?;
        let is_active = |slot: &Slot| {
            let name = lock_name(slot.name());
            (locks.iter()).any(|of| of.name.table == name && of.blockers.is_empty())
        };
        let unheld = all.iter().filter(|of| of.is_temporary && !is_active(of));
        let unheld = Vec::from_iter(unheld.cloned());
        if !unheld.is_empty() {
            // A new slot is temporary at first. Its creator may have finished it, and let go, since the rows were read.
            self.db.sync(Via(self.host)).or_sql()?;
            all = SlotTable::all(&self.db, self.host)?;
        }
        let (objects, cluster) = (self.objects()?, self.cluster_id()?);
        let judged = |slot: Slot| {
            let is_active = is_active(&slot);
            let exists = slot.hold.cluster == cluster
                && objects
                    .databases()
                    .any(|of| of.oid == slot.history.database_oid)
                && !slot.is_among(&unheld);
            (slot, exists, is_active)
        };
        Ok(all.into_iter().map(judged).collect())
    }

    fn lock(&self, name: &str, waiting: LockWaitPolicy) -> Result<Option<Transaction>> {
        let holder = Transaction::read_committed(&self.db, Via(self.host), None).or_sql()?;
        let how = (LockMode::Exclusive, waiting);
        Ok(take_lock(&holder, Via(self.host), &lock_name(name), how)?.then_some(holder))
    }

    fn unlock(&self, holder: Transaction) {
        drop(holder);
        // The owner of a shared cluster answers after it has taken the release. One that fails loses all locks.
        let _ = self.db.sync(Via(self.host));
    }

    /// Deletes the rows that are no slots, and returns the others.
    pub fn sweep(&self) -> Result<Vec<Slot>> {
        let mut slots = Vec::new();
        for (slot, exists, _) in self.rows()? {
            if exists {
                slots.push(slot);
            } else if let Some(holder) = self.lock(slot.name(), LockWaitPolicy::NoWait)? {
                let table = SlotTable::for_change(&self.db, self.host)?;
                // Someone may have created a slot of this name meanwhile.
                if slot.is_among(&table.slots()?) {
                    table.delete(slot.name())?;
                    table.commit()?;
                }
                self.unlock(holder);
            }
        }
        if slots.is_empty() {
            journals::end_if_unused(&self.db, self.host)?;
        }
        Ok(slots)
    }

    fn limit_bytes(&self) -> Result<u64> {
        let megabytes = parse_number(&self.settings.show("aurora_slot_keep_size")?, "MB");
        Ok(megabytes
            .filter(|of| *of >= 0.0)
            .map_or(i64::MAX as u64, |of| (of as u64) << 20))
    }

    fn pid(&self) -> i32 {
        (self.settings.activity()).map_or(std::process::id().cast_signed(), |of| of.id)
    }

    /// Switches the change log on, if it is off. Without a retention, it keeps only what the slots need.
    fn log_end(&self) -> Result<u64> {
        let db = &self.db;
        let end = block(Via(self.host), |interrupt| {
            loop {
                match db.change_log(interrupt)? {
                    Some(log) => return Ok(log.last),
                    None => db.set_change_log(Some(Duration::ZERO), interrupt)?,
                }
            }
        });
        end.or_sql()
    }

    /// Stores a new slot at the end of the log. It stays temporary until [`Slots::finish_creation`].
    fn reserve(&self, new: &NewSlot<'_>) -> Result<HeldSlot> {
        self.check_usable()?;
        check_slot_name(new.name)?;
        if !PLUGINS.contains(&new.plugin) {
            let error = Error::unsupported(format!("the output plugin \"{}\"", new.plugin));
            return Err(error.with_hint(format!("use {}", PLUGINS.join(" or "))));
        } else if new.is_temporary && new.failover {
            let message = "cannot enable failover for a temporary replication slot";
            return fail(SqlState::FEATURE_NOT_SUPPORTED, message);
        } else if new.is_temporary && self.settings.session.is_none() {
            return Err(Error::unsupported(
                "a temporary replication slot without a session",
            ));
        }
        let message = format!("replication slot \"{}\" already exists", new.name);
        let taken = || Error::new(SqlState::DUPLICATE_OBJECT, message.clone());
        let holder = loop {
            let others = self.sweep()?;
            if others.iter().any(|slot| slot.name() == new.name) {
                return Err(taken());
            } else if others.len() >= SLOTS_MAX {
                return fail(
                    SqlState("53400"),
                    "all replication slots are in use; drop one",
                );
            } else if let Some(holder) = self.lock(new.name, LockWaitPolicy::NoWait)? {
                break holder;
            }
            // Another session is about to store a slot of this name, or has just deleted one.
            self.host.check_interrupt().or_sql()?;
            std::thread::sleep(NAME_PAUSE);
        };
        if SlotTable::for_change(&self.db, self.host)?
            .position_of(new.name)?
            .is_some()
        {
            return Err(taken());
        }
        let (position, history) = (self.log_end()?, History::default());
        let mut slot = Slot {
            hold: LogHold {
                name: new.name.to_owned(),
                cluster: self.cluster_id()?,
                position,
                limit_bytes: self.limit_bytes()?,
            },
            plugin: new.plugin.to_owned(),
            is_temporary: true,
            two_phase: new.two_phase,
            failover: new.failover,
            confirmed: end_lsn(position),
            pid: self.pid(),
            stored_us: self.context.statement_us,
            history,
        };
        slot.history.database_oid = self.database_oid()?;
        loop {
            let table = SlotTable::for_change(&self.db, self.host)?;
            table.put(&slot)?;
            table.commit()?;
            // A purge may have come before the row.
            if loss_at(&self.db, self.host, slot.hold.position)?.is_none() {
                return Ok(HeldSlot { slot, holder });
            }
            slot.hold.position = self.log_end()?;
        }
    }

    fn finish_creation(&self, held: &mut HeldSlot, snapshot: &Transaction) -> Result<()> {
        let log = snapshot.change_log(Via(self.host)).or_sql()?;
        // Someone may have switched the log off and on again.
        let is_ordered = journals::order_in(snapshot, self.host)? == Some(Order::Required);
        let Some(log) = log.filter(|log| is_ordered && log.last >= held.slot.hold.position) else {
            return Err(Loss::Removed.error(held.slot.name()));
        };
        let catalog = EngineCatalog::of(snapshot, Via(self.host))?;
        let (slot, database) = (&mut held.slot, &self.settings.path.database);
        slot.history = History::of(&catalog, slot.history.database_oid, database)?;
        (slot.hold.position, slot.confirmed) = (log.last, end_lsn(log.last));
        self.store(held)
    }

    /// Creates a slot. Its changes begin just after the snapshot of the transaction that `begin` gives, which must be a
    /// new one. Returns that, and the slot's LSN. A cluster's only slot waits for the transactions that have written.
    pub fn create(
        &self,
        new: &NewSlot<'_>,
        begin: impl FnOnce() -> Result<Arc<Transaction>>,
    ) -> Result<(Arc<Transaction>, u64)> {
        let mut held = self.reserve(new)?;
        if let Err(error) = journals::require(&self.db, self.host, new.creator) {
            self.abandon(held);
            return Err(error);
        }
        held.slot.is_temporary = new.is_temporary;
        let snapshot = begin()?;
        self.finish_creation(&mut held, &snapshot)?;
        let lsn = held.slot.confirmed;
        self.release(held);
        Ok((snapshot, lsn))
    }

    /// A view of the newest durable state.
    pub fn view(&self) -> Result<Arc<Transaction>> {
        let (view, _) = Transaction::view(self.db.clone(), Via(self.host), None, None).or_sql()?;
        Ok(Arc::new(view))
    }

    /// Creates a slot at the position of another.
    pub fn copy(
        &self,
        source: &str,
        name: &str,
        is_temporary: Option<bool>,
        plugin: Option<&str>,
    ) -> Result<u64> {
        self.check_usable()?;
        let find = || {
            let found = self.sweep()?.into_iter().find(|slot| slot.name() == source);
            let slot = found.ok_or_else(|| no_slot(source))?;
            self.check_database(&slot).map(|()| slot)
        };
        let old = find()?;
        let new = NewSlot {
            name,
            plugin: plugin.unwrap_or(&old.plugin),
            is_temporary: is_temporary.unwrap_or(old.is_temporary),
            two_phase: false,
            failover: false,
            creator: None,
        };
        let mut held = self.reserve(&new)?;
        // Until the copy is stored at its position, only the source keeps the changes.
        loop {
            let old = find()?;
            if let Some(loss) = loss_at(&self.db, self.host, old.hold.position)? {
                return Err(loss.error(source));
            }
            let slot = &mut held.slot;
            (slot.hold.position, slot.confirmed) = (old.hold.position, old.confirmed);
            (slot.history, slot.is_temporary) = (old.history, new.is_temporary);
            let table = SlotTable::for_change(&self.db, self.host)?;
            table.put(slot)?;
            table.commit()?;
            if loss_at(&self.db, self.host, slot.hold.position)?.is_none() {
                self.release(held);
                return Ok(old.confirmed);
            }
        }
    }

    pub(super) fn check_database(&self, slot: &Slot) -> Result<()> {
        match slot.history.database_oid == self.database_oid()? {
            true => Ok(()),
            false => fail(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                format!(
                    "replication slot \"{}\" was not created in this database",
                    slot.name()
                ),
            ),
        }
    }

    /// Takes a slot. With `waits`, it waits until another session gives it up.
    pub fn take(&self, name: &str, waits: bool) -> Result<HeldSlot> {
        self.check_usable()?;
        let own = (self.settings.session.as_ref()).and_then(|of| of.slots.lock().remove(name));
        if let Some(Ok(held)) = own.map(|any| any.downcast::<HeldSlot>())
            && self.confirm_held(&held).is_ok()
        {
            return Ok(*held);
        }
        let find = |slots: Vec<Slot>| {
            (slots.into_iter().find(|slot| slot.name() == name)).ok_or_else(|| no_slot(name))
        };
        let pid = find(self.sweep()?)?.pid;
        let waiting = if waits {
            LockWaitPolicy::Wait
        } else {
            LockWaitPolicy::NoWait
        };
        let Some(holder) = self.lock(name, waiting)? else {
            let message = format!("replication slot \"{name}\" is active for PID {pid}");
            return fail(SqlState::OBJECT_IN_USE, message);
        };
        self.db.sync(Via(self.host)).or_sql()?;
        let mut slot = find(SlotTable::all(&self.db, self.host)?)?;
        if slot.is_temporary {
            // Its session has ended meanwhile.
            return Err(no_slot(name));
        }
        (slot.pid, slot.hold.limit_bytes) = (self.pid(), self.limit_bytes()?);
        Ok(HeldSlot { slot, holder })
    }

    /// Lets others take a slot. A temporary one stays with the session.
    pub fn release(&self, held: HeldSlot) {
        match self
            .settings
            .session
            .as_ref()
            .filter(|_| held.slot.is_temporary)
        {
            Some(session) => {
                let name = held.slot.name().to_owned();
                session.slots.lock().insert(name, Box::new(held));
            }
            None => self.unlock(held.holder),
        }
    }

    /// Takes a slot for some work.
    pub fn with_slot<T>(
        &self,
        name: &str,
        work: impl FnOnce(&mut HeldSlot) -> Result<T>,
    ) -> Result<T> {
        let mut held = self.take(name, false)?;
        let done = work(&mut held);
        self.release(held);
        done
    }

    /// Lets the holder give up its old snapshot. Fails if a failover or a backtrack has taken its lock away.
    pub fn confirm_held(&self, held: &HeldSlot) -> Result<()> {
        let name = lock_name(held.slot.name());
        let confirmed = held.holder.step(Via(self.host), |engine, txn| {
            engine.begin_statement(txn);
            engine.lock_table(txn, &name, LockMode::Exclusive, LockWaitPolicy::NoWait)
        });
        confirmed.or_sql().map(drop)
    }

    /// Makes the state of a slot durable.
    pub fn store(&self, held: &mut HeldSlot) -> Result<()> {
        self.confirm_held(held)?;
        held.slot.stored_us = self.db.cluster().or_sql()?.now_us();
        let (table, slot) = (SlotTable::for_change(&self.db, self.host)?, &held.slot);
        // After a failover, another session may have taken the slot and moved it on. A backtrack may have ended it.
        let is_own =
            |stored: u64| stored <= slot.hold.position && (stored > 0 || slot.hold.position == 0);
        if !table.position_of(slot.name())?.is_some_and(is_own) {
            let message = format!(
                "replication slot \"{}\" was taken by another session",
                slot.name()
            );
            return fail(SqlState::OBJECT_IN_USE, message);
        }
        table.put(slot)?;
        table.commit()
    }

    /// Ends a slot whose consumer has got changes that a backtrack has undone.
    pub(super) fn invalidate(&self, slot: &mut Slot) -> Result<()> {
        slot.hold.position = 0;
        let table = SlotTable::for_change(&self.db, self.host)?;
        if table.position_of(slot.name())?.is_some() {
            table.put(slot)?;
        }
        table.commit()
    }

    fn delete(&self, held: HeldSlot) -> Result<()> {
        let table = SlotTable::for_change(&self.db, self.host)?;
        table.delete(held.slot.name())?;
        table.commit()?;
        self.unlock(held.holder);
        journals::end_if_unused(&self.db, self.host)
    }

    /// Deletes a slot whose creation was interrupted. The next sweep makes up for a failure.
    fn abandon(&self, held: HeldSlot) {
        let _ = self.despite_interrupt(|slots| slots.delete(held));
    }

    /// Does work that only a timeout stops, for a session that may have been interrupted.
    pub(super) fn despite_interrupt<T>(&self, work: impl FnOnce(&Slots<'_>) -> T) -> T {
        let began = Instant::now();
        let is_late = || began.elapsed() > CLEANUP_TIMEOUT;
        work(&Slots {
            db: self.db.clone(),
            settings: self.settings.clone(),
            context: self.context.clone(),
            host: &Interruptible(&is_late),
            with_present_names: self.with_present_names,
        })
    }

    pub fn drop_slot(&self, name: &str, waits: bool) -> Result<()> {
        self.delete(self.take(name, waits)?)
    }

    /// Drops the temporary slots of a session that ends. The next sweep makes up for a failure.
    pub fn drop_temporary(&self) {
        let all = self
            .settings
            .session
            .iter()
            .flat_map(|of| std::mem::take(&mut *of.slots.lock()));
        for held in all.filter_map(|(_, any)| any.downcast::<HeldSlot>().ok()) {
            let _ = self.confirm_held(&held).and_then(|()| self.delete(*held));
        }
    }

    /// The rows of `pg_replication_slots`.
    pub fn view_rows(&self) -> Result<Rows> {
        let (mut rows, objects) = (Rows::new(), self.objects()?);
        let lsn = |lsn: u64| Datum::custom(LogPosition(lsn));
        let when = |holds: bool, value: Datum| if holds { value } else { Datum::Null };
        for (slot, _, is_active) in self.rows()?.into_iter().filter(|(_, exists, _)| *exists) {
            let (hold, oid) = (&slot.hold, slot.history.database_oid);
            let kept = self.db.step(Via(self.host), |engine| {
                engine.log_bytes_after(hold.position)
            });
            let (status, reason) = match kept.as_ref().map(|kept| *kept) {
                _ if hold.position == 0 => ("lost", Datum::text("backtrack")),
                Ok(None) => ("lost", Datum::text("wal_removed")),
                Ok(Some(kept)) if kept > hold.limit_bytes => ("unreserved", Datum::Null),
                Ok(Some(kept)) if kept > hold.limit_bytes / 2 => ("extended", Datum::Null),
                _ => ("reserved", Datum::Null),
            };
            let room = hold.limit_bytes as i64 - kept.or_sql()?.unwrap_or(0) as i64;
            let database = objects.databases().find(|of| of.oid == oid);
            rows.push(vec![
                Datum::text(slot.name()),
                Datum::text(slot.plugin.as_str()),
                Datum::text("logical"),
                Datum::Int(oid.into()),
                database.map_or(Datum::Null, |of| Datum::text(of.name.database.as_str())),
                Datum::Bool(slot.is_temporary),
                Datum::Bool(is_active),
                when(is_active, Datum::Int(slot.pid.into())),
                Datum::Null,
                Datum::Null,
                when(reason.is_null(), lsn(end_lsn(hold.position))),
                lsn(slot.confirmed),
                Datum::text(status),
                when(
                    reason.is_null() && hold.limit_bytes < i64::MAX as u64,
                    Datum::Int(room),
                ),
                Datum::Bool(slot.two_phase),
                Datum::Null,
                when(!is_active, Datum::TimestampTz(slot.stored_us)),
                Datum::Bool(false),
                reason,
                Datum::Bool(slot.failover),
                Datum::Bool(false),
            ]);
        }
        Ok(rows)
    }
}
