//! What a session of MySQL asks of the server's binary log, and how it runs a statement from another server's.

use std::sync::Arc;

use aurora_datum::{Context, Datum, Error, Result, Type};
use aurora_session::{Host, Transaction};
use aurora_sql_syntax::mysql::{BinlogStatement, in_default_syntax};
use aurora_sql_system::settings::LoggedSettings;

use crate::session::planning::Command;
use crate::session::schema_change::change_schema;
use crate::session::{Request, Session};

/// The result of a `SHOW` statement.
#[derive(Default)]
pub struct TextRows {
    /// The name of each column, with `Type::Text` or `Type::Int8`.
    pub columns: Vec<(&'static str, Type)>,
    /// A value for each column.
    pub rows: Vec<Vec<Datum>>,
}

/// The binary log of a server. It is made in a layer above this crate.
pub trait BinaryLog: Send + Sync {
    /// Answers a statement. The caller has checked the privileges.
    fn show(&self, statement: &BinlogStatement, host: &dyn Host) -> Result<TextRows>;
}

impl Session {
    /// Runs a schema change in the caller's transaction, as if at another time and server. The caller rolls back if it fails.
    pub fn change_schema_in(
        &mut self,
        txn: &Arc<Transaction>,
        (time_us, logged): (i64, LoggedSettings),
        request: Request<'_>,
    ) -> Result<()> {
        let text = in_default_syntax(request.text, self.sql_mode());
        let request = Request {
            text: &text,
            ..request
        };
        let Command::SchemaChange(change) = self.admit(request)? else {
            return Err(Error::unsupported("this statement in a binary log"));
        };
        Arc::make_mut(&mut self.settings).mysql.logged = Some(Arc::new(logged));
        let context = Context {
            transaction_us: time_us,
            statement_us: time_us,
            ..self.context()?
        };
        change_schema(request, &change, (txn, true), &self.settings, &context).map(drop)
    }
}
