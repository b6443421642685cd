//! What a session of MySQL asks of the server's binary log.

use aurora_datum::{Datum, Result, Type};

use crate::execute::Host;
use crate::syntax::mysql::BinlogStatement;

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
    /// The value of `log_bin` (`ON` or `OFF`), `server_id`, `server_uuid`, `gtid_mode`, `gtid_executed` or `gtid_purged`.
    fn variable(&self, name: &str, host: &dyn Host) -> Result<String>;

    /// Answers a statement of a superuser.
    fn show(&self, statement: &BinlogStatement, host: &dyn Host) -> Result<TextRows>;
}
