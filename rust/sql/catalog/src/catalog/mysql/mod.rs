//! Tables as MySQL sees them, whichever interface made them.
//!
//! A MySQL column has a SQL type that the other interfaces understand. Its MySQL type is an annotation, and a check
//! enforces the limits that the SQL type lacks. A column without the annotation gets the nearest MySQL type.
//!
//! | module | contents |
//! |---|---|
//! | `charset`, `collation`, `types`, `written_types` | character sets, collations and column types |
//! | `text` | quoting, and expressions on a row as text |
//! | `notes` | what MySQL's statements record in a table's definition |
//! | `column`, `default` | columns and their defaults |
//! | `table` | keys, foreign keys and checks |
//! | `partitions` | `PARTITION BY` |
//! | `definition` | the text of SHOW CREATE TABLE |
//! | `field` | what a result's column definition tells about a table's column |
//! | `portable` | adapts a definition to the limits of a real MySQL |
//! | `logged` | what the binary log needs to know about stored rows |
//! | `undescribed` | the errors for what a dump cannot carry |
//! | `names` | the names of tables |
//! | `grants`, `patterns`, `privileges` | the grants that go by name, and what they allow |

mod charset;
mod collation;
mod column;
mod default;
mod definition;
mod digits;
mod extended;
mod field;
mod grants;
mod logged;
mod names;
pub mod notes;
pub mod partitions;
mod patterns;
mod portable;
mod privileges;
mod table;
mod text;
mod types;
mod undescribed;
mod written_types;

pub use charset::Charset;
pub use collation::Collation;
pub use column::{CARRIED_ENUM, MySqlColumn};
pub use default::{MySqlDefault, now_expression};
pub use definition::action_words;
pub use digits::Digits;
pub use extended::column_to_extend;
pub use field::DeclaredField;
pub use grants::{CHANGES, Granted, LOCK_TABLES, MySqlGrant, MySqlGrants, Scope};
pub use logged::{StoredColumn, is_like_myisam, namespace_in, object_in};
pub use names::{no_table, no_target};
pub use patterns::escaped;
pub use portable::{is_portable, portable_name};
pub use privileges::{
    GRANT_OPTION, PRIVILEGES, PrivilegeLevel, equivalent, is_made_by_mysql, no_definer,
};
pub use table::{
    KeyKind, KeySource, MySqlCheck, MySqlForeignKey, MySqlKey, MySqlKeyPart, MySqlTable, PRIMARY,
    member_name,
};
pub use text::{RowText, mysql_name, mysql_string};
pub use types::{IntSize, KEY_BYTES_MAX, LobSize, MySqlType};
pub use undescribed::{ACCOUNTS, not_in_mysql, undescribed};
