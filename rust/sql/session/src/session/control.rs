//! Runs the statements that control a session.

use std::sync::Arc;

use aurora_datum::{Error, Field, Result, SqlState};
use aurora_engine::Isolation;
use aurora_session::{Host, Via};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{Control, TransactionModes};
use aurora_sql_system::client::{ChannelRequest, Export};
use aurora_sql_system::settings::Modes;

use super::connection::{Block, Mark, Session};
use super::notifications::{channel_of, notify};
use super::outcome::Outcome;
use super::request::Request;
use super::running::{set_constraints, show};

impl Session {
    pub(super) fn control(&mut self, request: Request<'_>, control: Control) -> Result<Outcome> {
        let host = request.host;
        let tag = match control {
            Control::Show(name) => return show(&name, &self.settings, (&self.database, host)),
            Control::Named(statement) => return self.named(request, statement),
            Control::MySql(statement) => return self.control_mysql(request, &statement),
            Control::Nothing(tag) => tag,
            Control::Do { language, body } => return self.run_do(request, &language, body),
            Control::Listen(name) => self
                .request_channel(ChannelRequest::Listen(channel_of(&name)), host)
                .map(|()| "LISTEN")?,
            Control::Unlisten(name) => self
                .request_channel(
                    ChannelRequest::Unlisten(name.as_deref().map(channel_of)),
                    host,
                )
                .map(|()| "UNLISTEN")?,
            Control::Notify { channel, payload } => {
                return notify(host, &channel, payload, |query| self.dispatch(query));
            }
            Control::SetSnapshot(name) => self.import_snapshot(host, &name).map(|()| "SET")?,
            Control::DiscardAll => self.discard_all(host).map(|()| "DISCARD ALL")?,
            Control::DiscardTemporary => self.discard_temporary(host).map(|()| "DISCARD TEMP")?,
            Control::DiscardSequences => {
                self.discard_sequences();
                "DISCARD SEQUENCES"
            }
            // It has no effect outside a block, but the names must be right.
            Control::SetConstraints {
                names: Some(names),
                deferred,
            } if self.block.is_none() && self.settings.read_at.is_empty() => {
                let txn = self.source().begin(host, &self.settings, true)?;
                return set_constraints(&txn, &self.settings, host, Some(&names), deferred);
            }
            Control::SetConstraints { .. }
                if self.block.is_none() || !self.settings.read_at.is_empty() =>
            {
                "SET CONSTRAINTS"
            }
            Control::SetConstraints { names, deferred } => {
                return set_constraints(
                    &self.transaction(host)?.0,
                    &self.settings,
                    host,
                    names.as_deref(),
                    deferred,
                );
            }
            Control::Begin(modes) => {
                if self.is_in_explicit_block() {
                    self.settings.notify(
                        "WARNING",
                        SqlState::ACTIVE_SQL_TRANSACTION,
                        "there is already a transaction in progress",
                    );
                }
                self.begin()?;
                // Drivers often name the modes that are in force, and a change would copy all settings.
                let mut wanted = self.settings.modes;
                apply(modes, &mut wanted)?;
                if wanted != self.settings.modes {
                    self.set(true, |settings| apply(modes, &mut settings.modes))?;
                }
                if request.starts_with("START") {
                    "START TRANSACTION"
                } else {
                    "BEGIN"
                }
            }
            Control::Commit { chain } => self.end(host, true, chain)?,
            Control::Rollback { chain } => self.end(host, false, chain)?,
            Control::Savepoint(name) => {
                in_block(&mut self.block, "SAVEPOINT")?;
                self.add_mark(host, name)?;
                "SAVEPOINT"
            }
            Control::Release(name) => {
                let index = in_block(&mut self.block, "RELEASE SAVEPOINT")?.find(&name)?;
                self.release_mark(host, index)?;
                "RELEASE"
            }
            Control::RollbackTo(name) => {
                let index = in_block(&mut self.block, "ROLLBACK TO SAVEPOINT")?.find(&name)?;
                self.rollback_to_mark(host, index)?;
                "ROLLBACK"
            }
            Control::SetTransaction(modes) => {
                self.set(true, |settings| apply(modes, &mut settings.modes))?;
                "SET"
            }
            Control::SetSessionCharacteristics(modes) => {
                self.set(false, |settings| apply(modes, &mut settings.default_modes))?;
                "SET"
            }
            Control::Set { name, value, local } => {
                if local && self.block.is_none() {
                    let message = "SET LOCAL can only be used in transaction blocks";
                    self.settings
                        .notify("WARNING", SqlState::NO_ACTIVE_SQL_TRANSACTION, message);
                }
                self.assign(host, &name, value, local)?;
                if request.starts_with("RESET") {
                    "RESET"
                } else {
                    "SET"
                }
            }
            Control::ResetAll => self.reset_all().map(|()| "RESET")?,
        };
        Ok(Outcome::command(tag))
    }

    /// Runs `SET TRANSACTION SNAPSHOT`. The transaction is then read-only: the engine may no longer know what has been
    /// written since the snapshot, and so could miss a conflict.
    fn import_snapshot(&mut self, host: &dyn Host, name: &str) -> Result<()> {
        if self
            .block
            .as_ref()
            .is_some_and(|block| block.txn.is_some() || !block.marks.is_empty())
        {
            return fail(
                SqlState::ACTIVE_SQL_TRANSACTION,
                "SET TRANSACTION SNAPSHOT must be called before any query",
            );
        }
        if self.block.is_none() || self.settings.modes.isolation == Isolation::ReadCommitted {
            return fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                "a snapshot-importing transaction must have isolation level SERIALIZABLE or REPEATABLE READ",
            );
        }
        if !self.settings.read_at.is_empty() {
            return Err(Error::unsupported(
                "SET TRANSACTION SNAPSHOT with aurora_read_at",
            ));
        }
        Arc::make_mut(&mut self.settings).modes.read_only = true;
        let (txn, _) = self.transaction(host)?;
        Export::import(name, &txn, Via(host), &self.settings.path.database)
    }

    /// Runs `COMMIT` or `ROLLBACK`, and returns its tag.
    fn end(&mut self, host: &dyn Host, commits: bool, chain: bool) -> Result<&'static str> {
        if chain {
            in_block(&mut self.block, "AND CHAIN")?;
        }
        if !self.is_in_explicit_block() {
            self.settings.notify(
                "WARNING",
                SqlState::NO_ACTIVE_SQL_TRANSACTION,
                "there is no transaction in progress",
            );
        }
        let is_committed = self.end_block(host, commits, chain)?;
        Ok(if is_committed { "COMMIT" } else { "ROLLBACK" })
    }

    /// Ends the block in either dialect, and returns whether it has committed. A chained block has the same modes.
    pub(super) fn end_block(
        &mut self,
        host: &dyn Host,
        commits: bool,
        chain: bool,
    ) -> Result<bool> {
        let modes = self.settings.modes;
        let is_committed = commits && self.commit(host)?;
        if !commits {
            self.rollback();
        }
        if chain {
            self.begin()?;
            Arc::make_mut(&mut self.settings).modes = modes;
        }
        Ok(is_committed)
    }

    /// Sets a savepoint in the open block, and returns its index.
    pub(super) fn add_mark(&mut self, host: &dyn Host, name: String) -> Result<usize> {
        let block = open_block(&mut self.block);
        let savepoint = block
            .txn
            .as_ref()
            .map(|txn| txn.sql_savepoint(Via(host), !self.settings.is_mysql()))
            .transpose()
            .or_sql()?;
        let (settings, after_commit) = (self.settings.clone(), block.after_commit.clone());
        block.marks.push(Mark {
            name,
            savepoint,
            outbox_position: self.state.outbox.lock().position(),
            first_portal: self.portals.next,
            settings,
            after_commit,
        });
        Ok(block.marks.len() - 1)
    }

    pub(super) fn release_mark(&mut self, host: &dyn Host, index: usize) -> Result<()> {
        let block = open_block(&mut self.block);
        if let (Some(txn), Some(savepoint)) = (&block.txn, block.marks[index].savepoint) {
            txn.release(Via(host), savepoint).or_sql()?;
        }
        // READ ONLY ends with the savepoint within which it was set.
        let read_only = block.marks[index].settings.modes.read_only;
        block.marks.truncate(index);
        if self.settings.modes.read_only != read_only {
            Arc::make_mut(&mut self.settings).modes.read_only = read_only;
        }
        Ok(())
    }

    pub(super) fn rollback_to_mark(&mut self, host: &dyn Host, index: usize) -> Result<()> {
        let block = open_block(&mut self.block);
        block.marks.truncate(index + 1);
        let mark = &block.marks[index];
        self.portals.close_from(mark.first_portal);
        self.state.outbox.lock().rollback_to(mark.outbox_position);
        if let (Some(txn), Some(savepoint)) = (&block.txn, mark.savepoint) {
            txn.rollback_to(Via(host), savepoint).or_sql()?;
        }
        let read_at = self.settings.read_at.clone();
        if !self.settings.is_mysql() {
            self.settings = mark.settings.clone();
        }
        if block.txn.is_some() && self.settings.read_at != read_at {
            // The transaction stays at the state where it began.
            Arc::make_mut(&mut self.settings).set_read_at(&read_at);
        }
        block.after_commit = mark.after_commit.clone();
        block.is_failed = false;
        Ok(())
    }

    fn is_in_explicit_block(&self) -> bool {
        self.block.as_ref().is_some_and(|block| !block.is_implicit)
    }
}

impl Block {
    /// The index of the newest savepoint with this name.
    pub(super) fn find(&self, name: &str) -> Result<usize> {
        self.marks
            .iter()
            .rposition(|mark| mark.name == name)
            .ok_or_else(|| {
                let message = format!("savepoint \"{name}\" does not exist");
                Error::new(SqlState::INVALID_SAVEPOINT_SPECIFICATION, message)
            })
    }
}

fn open_block(block: &mut Option<Block>) -> &mut Block {
    block
        .as_mut()
        .unwrap_or_else(|| unreachable!("the caller has found a block"))
}

fn in_block<'a>(block: &'a mut Option<Block>, what: &str) -> Result<&'a mut Block> {
    block
        .as_mut()
        .filter(|block| !block.is_implicit)
        .ok_or_else(|| {
            let message =
                format!("{what} can only be used in a transaction block; run BEGIN first");
            Error::new(SqlState::NO_ACTIVE_SQL_TRANSACTION, message).with(
                Field::Message,
                format!("{what} can only be used in transaction blocks"),
            )
        })
}

#[expect(
    clippy::unnecessary_wraps,
    reason = "it is one of the changes that `Session::set` takes"
)]
fn apply(given: TransactionModes, modes: &mut Modes) -> Result<()> {
    given.level.and_then(|level| modes.set_level(level));
    modes.is_deferrable = given.is_deferrable.unwrap_or(modes.is_deferrable);
    modes.read_only = given.read_only.unwrap_or(modes.read_only);
    Ok(())
}
