//! Looks up commit tokens.

use aurora_engine::EngineError;
use aurora_runtime::Error::{Engine, WriterCrashed};

use crate::admin::LsnAt;
use crate::database::{Commit, Database};
use crate::error::{Error, Result};
use crate::step::Waiter;

impl Database {
    /// The durable commit that was made with a token, if there is one.
    pub fn committed(&self, waiter: impl Waiter, token: &str) -> Result<Option<Commit>> {
        if let Some(member) = self.cluster()?.member() {
            waiter.block(|interrupt| member.wait_token(token, interrupt))?;
        }
        loop {
            waiter.check_interrupt()?;
            self.sync(waiter)?;
            let found = match self.step(waiter, |engine| engine.token_status(token)) {
                // The timeline changed during the lookup: ask the current one.
                Err(Error::Cluster(Engine(EngineError::Branched { .. }))) => continue,
                found => found?,
            };
            let Some(found) = found else { return Ok(None) };
            let cluster = self.cluster()?;
            match waiter.block(|interrupt| cluster.wait_durable(found.lsn, interrupt)) {
                // The writer crashed before storage had the commit.
                Err(Error::Cluster(WriterCrashed)) => continue,
                durable => durable?,
            }
            // The engine knows only an upper bound of the LSN. Within the backtrack window, the time gives the exact one.
            let time_us = found.time_us;
            let lsn = match self.call(waiter, LsnAt { time_us }) {
                Err(Error::Cluster(_)) => found.lsn,
                lsn => lsn?,
            };
            let token = Some(token.to_owned());
            return Ok(Some(Commit {
                lsn,
                time_us,
                token,
            }));
        }
    }
}
