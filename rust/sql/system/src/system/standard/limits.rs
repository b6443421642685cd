//! The choices and limits that the standard leaves to an implementation, under the standard's numbers.

use crate::system::directory::FIRST_VIEW;
use crate::system::rows::{Declaration, relation, row};

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation(FIRST_VIEW + 1518, "sql_implementation_info",
        "implementation_info_id:varchar implementation_info_name:varchar integer_value:int4 character_value:varchar \
         comments:varchar",
        |d| vec![
            row!["2", "DATA SOURCE NAME", (), ""],
            row!["13", "SERVER NAME", (), ""],
            row!["17", "DBMS NAME", (), "PostgreSQL"],
            row!["18", "DBMS VERSION", (), d.settings.show("server_version").ok()],
            row!["23", "CURSOR COMMIT BEHAVIOR", 1, ()],
            row!["26", "DEFAULT TRANSACTION ISOLATION", 2, ()],
            row!["28", "IDENTIFIER CASE", 3, ()],
            row!["46", "TRANSACTION CAPABLE", 2, ()],
            row!["85", "NULL COLLATION", 0, ()],
            row!["94", "SPECIAL CHARACTERS", (), ""],
            row!["10003", "CATALOG NAME", (), "Y"],
            row!["10004", "COLLATING SEQUENCE", (), "C"],
        ]).filling("implementation_info_id implementation_info_name integer_value character_value"),
    relation(FIRST_VIEW + 1520, "sql_sizing",
        "sizing_id:int4 sizing_name:varchar supported_value:int4 comments:varchar",
        |_| LIMITS.iter().map(|(id, name, value)| row![id, format!("MAXIMUM {name}"), value, ()]).collect()),
];

/// The length of a name that clients can rely on.
const NAME_BYTES: i32 = 63;

const LIMITS: [(i32, &str, i32); 11] = [
    (30, "COLUMN NAME LENGTH", NAME_BYTES),
    (31, "CURSOR NAME LENGTH", NAME_BYTES),
    (32, "SCHEMA NAME LENGTH", NAME_BYTES),
    (34, "CATALOG NAME LENGTH", NAME_BYTES),
    (35, "TABLE NAME LENGTH", NAME_BYTES),
    (100, "COLUMNS IN SELECT", 1664),
    (101, "COLUMNS IN TABLE", 1024),
    (106, "TABLES IN SELECT", 100),
    (107, "USER NAME LENGTH", NAME_BYTES),
    (10005, "IDENTIFIER LENGTH", NAME_BYTES),
    (20000, "STATEMENT OCTETS", 16 << 20),
];
