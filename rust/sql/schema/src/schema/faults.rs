//! Runs the fault injection statements, with the mechanisms of the runtime's `faults` module.

use aurora_datum::{Result, SqlState};
use aurora_runtime::Fault;
use aurora_session::{Database, Via, admin};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{FaultStatement, Simulated};
use aurora_sql_system::client::Signal;
use aurora_sql_system::settings::Settings;

use super::Ddl;

impl Ddl<'_> {
    /// Checks that the session may inject a fault, and returns the command tag.
    pub fn permit_fault(&self) -> Result<String> {
        self.begin(true)?;
        self.require_superuser("ALTER SYSTEM")?;
        Ok("ALTER SYSTEM".to_owned())
    }
}

/// Injects a fault. Call it after the statement's transaction: a crash would abort that, and a retry would crash again.
pub fn inject_fault(
    db: &Database,
    waiter: Via<'_>,
    settings: &Settings,
    statement: &FaultStatement,
) -> Result<()> {
    let (percent, what, interval) = match *statement {
        FaultStatement::Simulate {
            percent,
            ref what,
            interval,
        } => (percent, what, interval),
        FaultStatement::Crash { of_instance } => {
            db.call(waiter, admin::CrashWriter { at_commit: None })
                .or_sql()?;
            if of_instance {
                let clients = settings.activities.iter().flat_map(|all| all.list());
                clients.for_each(|client| client.send(Signal::Terminate));
            }
            return Ok(());
        }
    };
    let name_of = |node: Option<u64>| node.map(|number| node_name(db, waiter, number)).transpose();
    let fault = match *what {
        Simulated::ReplicaFailure(ref to) => Fault::ReplicaFailure { to: to.clone() },
        Simulated::DiskFailure(node) => Fault::DiskFailure {
            node: name_of(node)?,
            percent,
        },
        Simulated::DiskCongestion { node, least, most } => Fault::DiskCongestion {
            node: name_of(node)?,
            least,
            most,
            percent,
        },
    };
    db.call(waiter, admin::StartFaultFor { fault, interval })
        .map(drop)
        .or_sql()
}

/// The directory of the storage node that has this number in the status.
fn node_name(db: &Database, waiter: Via<'_>, number: u64) -> Result<String> {
    let nodes = db.call(waiter, admin::Status {}).or_sql()?.nodes;
    if let Some(node) = nodes.iter().find(|node| u64::from(node.id.0) == number) {
        return Ok(node.path.clone());
    }
    let numbers: Vec<String> = nodes.iter().map(|node| node.id.0.to_string()).collect();
    fail(
        SqlState::INVALID_PARAMETER_VALUE,
        format!(
            "storage node {number} does not exist; use one of {}",
            numbers.join(", ")
        ),
    )
}
