//! The frame of an event, and the events that have no rows.
//!
//! ```text
//! | time: 4 | kind: 1 | server id: 4 | length: 4 | offset of its end: 4 | flags: 2 | body | CRC-32: 4 |
//! ```

use aurora_datum::{Error, Result, SqlMode, SqlState};
use aurora_sql::{Collation, MYSQL_VERSION};
use bytes::BufMut;

use super::gtid::{Uuid, read_uuid};
use super::input::{Input, malformed};

pub(crate) mod kind {
    pub const QUERY: u8 = 2;
    pub const STOP: u8 = 3;
    pub const ROTATE: u8 = 4;
    pub const INTEGER_VARIABLE: u8 = 5;
    pub const RANDOM_SEED: u8 = 13;
    pub const USER_VARIABLE: u8 = 14;
    pub const FORMAT: u8 = 15;
    pub const XID: u8 = 16;
    pub const TABLE_MAP: u8 = 19;
    /// MariaDB still writes the first version of row events.
    pub const WRITE_ROWS_V1: u8 = 23;
    pub const UPDATE_ROWS_V1: u8 = 24;
    pub const DELETE_ROWS_V1: u8 = 25;
    pub const HEARTBEAT: u8 = 27;
    pub const ROWS_QUERY: u8 = 29;
    pub const WRITE_ROWS: u8 = 30;
    pub const UPDATE_ROWS: u8 = 31;
    pub const DELETE_ROWS: u8 = 32;
    pub const GTID: u8 = 33;
    pub const ANONYMOUS_GTID: u8 = 34;
    pub const PREVIOUS_GTIDS: u8 = 35;
    pub const XA_PREPARE: u8 = 38;
    pub const PARTIAL_UPDATE_ROWS: u8 = 39;
    pub const COMPRESSED_TRANSACTION: u8 = 40;
    pub const TAGGED_GTID: u8 = 42;
    pub const MARIADB_ANNOTATE_ROWS: u8 = 160;
    pub const MARIADB_CHECKPOINT: u8 = 161;
    pub const MARIADB_GTID: u8 = 162;
    pub const MARIADB_GTID_LIST: u8 = 163;
    pub const MARIADB_ENCRYPTION: u8 = 164;
}

/// The session's settings in a query event.
mod setting {
    pub const FLAGS: u8 = 0;
    pub const SQL_MODE: u8 = 1;
    pub const AUTO_INCREMENT: u8 = 3;
    pub const CHARSETS: u8 = 4;
    pub const TIME_ZONE: u8 = 5;
    pub const CATALOG: u8 = 6;
    pub const TIME_NAMES: u8 = 7;
    pub const DATABASE_CHARSET: u8 = 8;
    pub const UPDATED_TABLES: u8 = 9;
    pub const RELAYED_BYTES: u8 = 10;
    pub const INVOKER: u8 = 11;
    pub const DATABASES: u8 = 12;
    pub const MICROSECONDS: u8 = 13;
    pub const EXPLICIT_TIMESTAMPS: u8 = 16;
    pub const XID: u8 = 17;
    pub const UTF8MB4_COLLATION: u8 = 18;
    pub const REQUIRES_PRIMARY_KEY: u8 = 19;
    pub const TABLE_ENCRYPTION: u8 = 20;
    pub const MARIADB_MICROSECONDS: u8 = 128;
    pub const MARIADB_XID: u8 = 129;
    pub const MARIADB_COLLATIONS: u8 = 131;
}

pub(crate) const HEADER_BYTES: usize = 19;
pub(crate) const CHECKSUM_BYTES: usize = 4;
/// A file's first event follows its magic number.
pub(crate) const FIRST_OFFSET: u64 = 4;
/// The flag of a query that needs no current database.
const WITHOUT_USE: u16 = 8;
/// The flag of an event that is in no file.
const ARTIFICIAL: u16 = 0x20;
const CRC32: u8 = 1;
pub(crate) const NO_FOREIGN_KEY_CHECKS: u32 = 1 << 26;
/// The mode that accepts every stored value.
pub(super) const LENIENT_MODE: SqlMode =
    SqlMode::NO_AUTO_VALUE_ON_ZERO.with(SqlMode::ALLOW_INVALID_DATES);
/// With it, a schema change keeps every value or fails.
const KEEPING_MODE: SqlMode = LENIENT_MODE.with(SqlMode::STRICT_TRANS_TABLES);
/// The length of the fixed part of each kind of event, from kind 1 on.
const FIXED_BYTES: [u8; 41] = [
    0, 13, 0, 8, 0, 0, 0, 0, 4, 0, 4, 0, 0, 0, 98, 0, 4, 26, 8, 0, 0, 0, 8, 8, 8, 2, 0, 0, 0, 10,
    10, 10, 42, 42, 0, 18, 52, 0, 10, 40, 0,
];

fn checksum(bytes: &[u8]) -> [u8; CHECKSUM_BYTES] {
    let mut crc = flate2::Crc::new();
    crc.update(bytes);
    crc.sum().to_le_bytes()
}

/// An event without its length and checksum.
#[derive(Clone, Copy)]
pub(crate) struct Event<'b> {
    pub time_s: u32,
    pub kind: u8,
    pub server_id: u32,
    /// The offset of the next event. As in MySQL, it wraps around in a file of more than 4 GB.
    pub end: u32,
    pub flags: u16,
    pub body: &'b [u8],
}

impl<'b> Event<'b> {
    /// An event that a source makes up for one replica.
    pub fn artificial(kind: u8, server_id: u32, body: &'b [u8]) -> Event<'b> {
        Event {
            time_s: 0,
            kind,
            server_id,
            end: 0,
            flags: if kind == kind::ROTATE { ARTIFICIAL } else { 0 },
            body,
        }
    }

    /// Its bytes in a file.
    pub fn length(&self) -> u64 {
        (HEADER_BYTES + self.body.len() + CHECKSUM_BYTES) as u64
    }

    pub fn put(&self, out: &mut Vec<u8>, has_checksum: bool) {
        let (start, missing) = (out.len(), if has_checksum { 0 } else { CHECKSUM_BYTES });
        out.put_u32_le(self.time_s);
        out.push(self.kind);
        out.put_u32_le(self.server_id);
        out.put_u32_le((self.length() - missing as u64) as u32);
        out.put_u32_le(self.end);
        out.put_u16_le(self.flags);
        out.put_slice(self.body);
        if has_checksum {
            out.extend(checksum(&out[start..]));
        }
    }

    /// Reads an event. A format description updates `has_checksum`, which is for the events after it.
    pub fn read(bytes: &'b [u8], has_checksum: &mut bool) -> Result<Event<'b>> {
        let mut input = Input(bytes, "event");
        let (time_s, kind, server_id) = (input.number(4)?, input.number(1)?, input.number(4)?);
        let (length, end, flags) = (input.number(4)?, input.number(4)?, input.number(2)?);
        if length != bytes.len() as u64 {
            return Err(input.malformed());
        }
        let (mut body, is_format) = (input.0, kind as u8 == kind::FORMAT);
        if is_format || *has_checksum {
            let split = body.split_last_chunk::<CHECKSUM_BYTES>();
            let (rest, given) = split.ok_or_else(|| input.malformed())?;
            body = rest;
            if is_format {
                *has_checksum = body.last() == Some(&CRC32);
            } else if *given != checksum(&bytes[..bytes.len() - CHECKSUM_BYTES]) {
                let message = "an event of the binary log has a wrong checksum";
                return Err(Error::new(SqlState::DATA_CORRUPTED, message));
            }
        }
        Ok(Event {
            time_s: time_s as u32,
            kind: kind as u8,
            server_id: server_id as u32,
            end: end as u32,
            flags: flags as u16,
            body,
        })
    }
}

/// The room for the server's version in a format description.
const VERSION_BYTES: usize = 50;

pub(crate) fn format_description() -> Vec<u8> {
    const BINLOG_VERSION: u16 = 4;
    let mut out = BINLOG_VERSION.to_le_bytes().to_vec();
    out.put_slice(MYSQL_VERSION.as_bytes());
    // A time of creation would tell the replica that the source has restarted.
    out.resize(2 + VERSION_BYTES + 4, 0);
    out.push(HEADER_BYTES as u8);
    out.put_slice(&FIXED_BYTES);
    out.push(CRC32);
    out
}

/// The version of the server that has written a format description.
pub(crate) fn read_version(body: &[u8]) -> Result<&[u8]> {
    let mut input = Input(body, "format description");
    input.number(2)?;
    input.bytes(VERSION_BYTES as u64)
}

pub(crate) fn rotate(file: &str, offset: u64) -> Vec<u8> {
    [&offset.to_le_bytes(), file.as_bytes()].concat()
}

pub(crate) fn read_rotate(body: &[u8]) -> Result<(&str, u64)> {
    let mut input = Input(body, "rotate event");
    let offset = input.number(8)?;
    Ok((input.text(input.0)?, offset))
}

pub(crate) fn gtid(uuid: Uuid, number: u64, time_us: i64, is_statement: bool) -> Vec<u8> {
    const LOGICAL_CLOCK: u8 = 2;
    // A replica ignores the checks of a source that is older than 8.0.16.
    const SERVER_VERSION: u32 = 80_400;
    let mut out = vec![u8::from(is_statement)];
    out.put_u128(uuid.0);
    out.put_u64_le(number);
    // Without a clock's values, the replica applies one transaction after the other.
    out.push(LOGICAL_CLOCK);
    out.put_bytes(0, 16);
    out.put_uint_le(time_us.clamp(0, (1 << 55) - 1) as u64, 7);
    // The length of the transaction is not known yet.
    out.push(0);
    out.put_u32_le(SERVER_VERSION);
    out
}

pub(crate) fn read_gtid(body: &[u8]) -> Result<(Uuid, u64)> {
    let mut input = Input(body, "GTID event");
    input.number(1)?;
    Ok((read_uuid(&mut input)?, input.number(8)?))
}

/// A statement, with those settings of its session that change its meaning.
#[derive(Clone, Default)]
pub(crate) struct Query<'b> {
    pub database: &'b str,
    pub text: &'b [u8],
    /// The number of the error with which it ended.
    pub error: u64,
    pub flags: u32,
    pub sql_mode: u64,
    /// The numbers of the collations of the client, the connection and the server.
    pub collations: [u16; 3],
    pub utf8mb4_collation: u16,
    /// Whether `auto_increment_increment` or `auto_increment_offset` is not 1.
    pub skips_numbers: bool,
    pub has_implicit_timestamps: bool,
    /// The number of `lc_time_names`. That of `en_US` is 0.
    pub time_names: u64,
    /// The code of a setting that is not known here. Those after it cannot be read.
    pub unknown_setting: Option<u8>,
    pub time_zone: Option<&'b str>,
    /// The fraction of the second in which it began.
    pub microseconds: u64,
}

/// The flags and the body of a query event. It may have its `own` mode and connection collation.
pub(crate) fn query(
    database: &str,
    text: &str,
    own: Option<(SqlMode, Collation)>,
) -> (u16, Vec<u8>) {
    let (mode, connection) = own.unwrap_or((KEEPING_MODE, Collation::DEFAULT));
    let mut settings = vec![setting::FLAGS];
    settings.put_u32_le(NO_FOREIGN_KEY_CHECKS);
    settings.push(setting::SQL_MODE);
    settings.put_u64_le(mode.0);
    settings.push(setting::CHARSETS);
    for collation in [Collation::DEFAULT, connection, Collation::DEFAULT] {
        settings.put_u16_le(collation.id());
    }
    settings.extend([setting::TIME_ZONE, 6].iter().chain(b"+00:00"));
    // The thread's id and the statement's duration.
    let mut out = vec![0; 8];
    out.extend([database.len() as u8, 0, 0]);
    out.put_u16_le(settings.len() as u16);
    out.extend([&settings, database.as_bytes(), &[0], text.as_bytes()].concat());
    (if database.is_empty() { WITHOUT_USE } else { 0 }, out)
}

impl<'b> Query<'b> {
    pub fn read(event: &Event<'b>) -> Result<Query<'b>> {
        let mut input = Input(event.body, "query event");
        input.number(8)?;
        let (length, error) = (input.number(1)?, input.number(2)?);
        let settings = Input(input.counted(2)?, input.1);
        let database = input.bytes(length)?;
        input.number(1)?;
        let mut query = Query {
            database: match event.flags & WITHOUT_USE {
                0 => input.text(database)?,
                _ => "",
            },
            text: input.0,
            error,
            collations: [Collation::DEFAULT.id(); 3],
            utf8mb4_collation: Collation::DEFAULT.id(),
            ..Query::default()
        };
        query.read_settings(settings).map(|()| query)
    }

    /// A setting does not state its length.
    fn read_settings(&mut self, mut input: Input<'b>) -> Result<()> {
        const TOO_MANY: u64 = 254;
        while let Ok(code) = input.number(1) {
            match code as u8 {
                setting::FLAGS => self.flags = input.number(4)? as u32,
                setting::SQL_MODE => self.sql_mode = input.number(8)?,
                setting::CHARSETS => {
                    for collation in &mut self.collations {
                        *collation = input.number(2)? as u16;
                    }
                }
                setting::UTF8MB4_COLLATION => self.utf8mb4_collation = input.number(2)? as u16,
                setting::TIME_ZONE => {
                    let name = input.counted(1)?;
                    self.time_zone = Some(input.text(name)?);
                }
                setting::MICROSECONDS | setting::MARIADB_MICROSECONDS => {
                    self.microseconds = input.number(3)?;
                }
                setting::AUTO_INCREMENT => self.skips_numbers = input.bytes(4)? != [1, 0, 1, 0],
                setting::EXPLICIT_TIMESTAMPS => {
                    self.has_implicit_timestamps = input.number(1)? == 0
                }
                setting::TIME_NAMES => self.time_names = input.number(2)?,
                // The others change nothing that a schema change does to tables and rows.
                setting::REQUIRES_PRIMARY_KEY | setting::TABLE_ENCRYPTION => _ = input.bytes(1)?,
                setting::RELAYED_BYTES => _ = input.bytes(4)?,
                setting::MARIADB_COLLATIONS => {
                    let count = input.number(1)?;
                    input.bytes(4 * count)?;
                }
                setting::CATALOG => _ = input.counted(1)?,
                setting::DATABASE_CHARSET => _ = input.bytes(2)?,
                setting::UPDATED_TABLES | setting::XID | setting::MARIADB_XID => {
                    _ = input.bytes(8)?
                }
                setting::INVOKER => _ = (input.counted(1)?, input.counted(1)?),
                setting::DATABASES => {
                    for _ in 0..input.number(1)? % TOO_MANY {
                        let end = input.0.iter().position(|byte| *byte == 0);
                        input.bytes(end.ok_or_else(|| malformed("query event"))? as u64 + 1)?;
                    }
                }
                unknown => {
                    self.unknown_setting = Some(unknown);
                    break;
                }
            }
        }
        Ok(())
    }
}
