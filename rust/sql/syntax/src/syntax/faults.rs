//! Aurora's fault injection statements: `ALTER SYSTEM CRASH` and `ALTER SYSTEM SIMULATE`.

use std::time::Duration;

use aurora_datum::{Error, Result, SqlState};
use sqlparser::tokenizer::TokenWithSpan;

use super::reader::Reader;
use crate::error::fail;

const DAY_S: u64 = 86_400;
/// The units of an interval, in seconds. As in `extract(epoch FROM interval)`, a month has 30 days.
const UNITS: [(&str, u64); 8] = [
    ("second", 1),
    ("minute", 60),
    ("hour", 3600),
    ("day", DAY_S),
    ("week", 7 * DAY_S),
    ("month", 30 * DAY_S),
    ("quarter", 90 * DAY_S),
    ("year", 365 * DAY_S + DAY_S / 4),
];

#[derive(Debug)]
pub enum FaultStatement {
    /// The dispatcher is the part of the writer that sends redo to storage. The instance also has the connections.
    Crash { of_instance: bool },
    Simulate {
        percent: u8,
        what: Simulated,
        interval: Duration,
    },
}

/// Without a name or a number, all replicas or storage nodes are meant.
#[derive(Debug)]
pub enum Simulated {
    ReplicaFailure(Option<String>),
    DiskFailure(Option<u64>),
    DiskCongestion {
        node: Option<u64>,
        least: Duration,
        most: Duration,
    },
}

/// Returns `None` for any other kind of statement.
pub(super) fn parse(text: &str, tokens: &[TokenWithSpan]) -> Result<Option<FaultStatement>> {
    let mut reader = Reader::new(text, tokens);
    let statement = if reader.take("alter system crash") {
        let of_instance =
            reader.take("instance") || reader.take("node") || !reader.take("dispatcher");
        FaultStatement::Crash { of_instance }
    } else if reader.take("alter system simulate") {
        reader.simulation()?
    } else {
        return Ok(None);
    };
    reader.check_finished().map(|()| Some(statement))
}

impl Reader<'_> {
    fn simulation(&mut self) -> Result<FaultStatement> {
        let percent = self.number_within("the percentage", 0, 100)? as u8;
        self.expect_word("percent")?;
        let what = if self.take("read replica failure") {
            if percent != 100 {
                return Err(Error::unsupported(
                    "a replica failure of less than 100 percent",
                ));
            }
            let is_named = !self.take("to all") && self.take("to");
            Simulated::ReplicaFailure(is_named.then(|| self.value()).transpose()?)
        } else if self.take("disk failure") {
            Simulated::DiskFailure(self.storage_node()?)
        } else {
            self.expect_word("disk congestion between")?;
            let least = self.number_within("the delay", 0, u32::MAX)?;
            self.expect_word("and")?;
            let most = self.number_within("the delay", 0, u32::MAX)?;
            self.expect_word("milliseconds")?;
            Simulated::DiskCongestion {
                node: self.storage_node()?,
                least: Duration::from_millis(least),
                most: Duration::from_millis(most),
            }
        };
        self.expect_word("for interval")?;
        let count = self.number_within("the interval", 1, u32::MAX)?;
        let seconds = self.expect_choice(UNITS)?;
        Ok(FaultStatement::Simulate {
            percent,
            what,
            interval: Duration::from_secs(count * seconds),
        })
    }

    /// A node has one disk, so both have the same number.
    fn storage_node(&mut self) -> Result<Option<u64>> {
        let is_given = self.take("in disk") || self.take("in node") || self.take("node");
        let number = is_given.then(|| self.number_within("the node's number", 0, u32::MAX));
        number.transpose()
    }

    fn number_within(&mut self, what: &str, least: u32, most: u32) -> Result<u64> {
        match self.integer()? {
            number if (least.into()..=most.into()).contains(&number) => Ok(number.unsigned_abs()),
            number => fail(
                SqlState::INVALID_PARAMETER_VALUE,
                format!("{what} must be from {least} to {most}, got {number}"),
            ),
        }
    }
}
