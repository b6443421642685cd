//! What the statements on a subscription ask of its source.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use aurora_datum::custom::parse_lsn;
use aurora_datum::{Error, Result, SqlState};
use aurora_session::Host;
use aurora_sql_catalog::subscriptions::ConnectionInfo;
use aurora_sql_syntax::string_literal;

/// The rows of a result, as texts.
pub type SourceRows = Vec<Vec<Option<String>>>;

/// A connection to a source, for replication.
pub trait SourceLink {
    /// Runs a statement, or a command of the replication protocol.
    fn query(&mut self, text: &str, host: &dyn Host) -> Result<SourceRows>;
}

/// Opens such a connection.
pub type Connector = fn(&ConnectionInfo, &dyn Host) -> Result<Box<dyn SourceLink>>;

static CONNECTOR: OnceLock<Connector> = OnceLock::new();

/// Lets statements reach a source. The client of the protocol lies above this crate.
pub fn install_connector(connector: Connector) {
    CONNECTOR.get_or_init(|| connector);
}

/// The commands of the replication protocol take any name in quotes.
fn in_quotes(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

fn literals(names: &[String]) -> String {
    Vec::from_iter(names.iter().map(|name| string_literal(name))).join(", ")
}

pub(super) struct Source<'h> {
    link: Box<dyn SourceLink>,
    host: &'h dyn Host,
}

impl<'h> Source<'h> {
    pub fn connect(info: &ConnectionInfo, host: &'h dyn Host) -> Result<Source<'h>> {
        let connect = (CONNECTOR.get())
            .ok_or_else(|| Error::unsupported("a connection to a publisher in this program"))?;
        let link = connect(info, host)?;
        Ok(Source { link, host })
    }

    /// A null is empty.
    fn rows<const N: usize>(&mut self, text: &str) -> Result<Vec<[String; N]>> {
        let rows = self.link.query(text, self.host)?.into_iter();
        let texts = rows.map(|row| {
            let mut values = row.into_iter();
            std::array::from_fn(|_| values.next().flatten().unwrap_or_default())
        });
        Ok(texts.collect())
    }

    pub fn missing_publications(&mut self, names: &[String]) -> Result<Vec<String>> {
        let found = self.rows::<1>("SELECT pubname FROM pg_catalog.pg_publication")?;
        let is_missing = |name: &&String| found.iter().all(|[of]| of != *name);
        Ok(names.iter().filter(is_missing).cloned().collect())
    }

    /// The schemas and names of the published tables. A partition is left out if its changes come as an ancestor's.
    pub fn tables(&mut self, publications: &[String]) -> Result<Vec<[String; 2]>> {
        let tables = self.rows::<3>(&format!(
            "SELECT DISTINCT c.oid, t.schemaname, t.tablename FROM pg_catalog.pg_publication_tables t \
             JOIN pg_catalog.pg_namespace n ON n.nspname = t.schemaname \
             JOIN pg_catalog.pg_class c ON c.relnamespace = n.oid AND c.relname = t.tablename \
             WHERE t.pubname IN ({})",
            literals(publications)
        ))?;
        let parents = self.rows::<2>(
            "SELECT i.inhrelid, i.inhparent FROM pg_catalog.pg_inherits i \
             JOIN pg_catalog.pg_class c ON c.oid = i.inhrelid WHERE c.relispartition",
        )?;
        let parents = BTreeMap::from_iter(parents.into_iter().map(|[child, of]| (child, of)));
        let listed = BTreeSet::from_iter(tables.iter().map(|[oid, ..]| oid.clone()));
        let own = tables.into_iter().filter(|[oid, ..]| {
            let ancestors = std::iter::successors(parents.get(oid), |of| parents.get(*of));
            !ancestors.take(parents.len()).any(|of| listed.contains(of))
        });
        Ok(own.map(|[_, schema, name]| [schema, name]).collect())
    }

    /// Returns the position at which the slot begins.
    pub fn create_slot(&mut self, slot: &str, failover: bool) -> Result<u64> {
        let (name, more) = (in_quotes(slot), if failover { ", FAILOVER" } else { "" });
        let command =
            format!("CREATE_REPLICATION_SLOT {name} LOGICAL pgoutput (SNAPSHOT 'nothing'{more})");
        let place = format!("could not create replication slot \"{slot}\"");
        let rows = self.rows::<2>(&command).map_err(|of| of.within(place))?;
        let start = rows.first().and_then(|[_, start]| parse_lsn(start));
        start
            .ok_or_else(|| Error::new(SqlState::PROTOCOL_VIOLATION, "the new slot has no position"))
    }

    pub fn set_failover(&mut self, slot: &str, failover: bool) -> Result<()> {
        let name = in_quotes(slot);
        let command = format!("ALTER_REPLICATION_SLOT {name} (FAILOVER {failover})");
        self.rows::<0>(&command).map(drop)
    }

    /// Waits until nobody reads the slot. Returns false if it does not exist.
    pub fn drop_slot(&mut self, slot: &str) -> Result<bool> {
        match self.rows::<0>(&format!("DROP_REPLICATION_SLOT {} WAIT", in_quotes(slot))) {
            Err(error) if error.state() == SqlState::UNDEFINED_OBJECT => Ok(false),
            dropped => dropped.map(|_| true),
        }
    }
}
