//! The relations of MySQL's `information_schema`.

use aurora_datum::{Datum, Result};
use aurora_sql_catalog::mysql::{Charset, Collation};

use super::listing::{Listed, Listing};
use super::tables::{self, CATALOG, named};
use super::{Declaration, constraints, programs, relation};
use crate::system::rows::{Rows, row};

/// The rows about all tables and views.
fn each(listing: &Listing<'_>, rows: fn(&Listing<'_>, &Listed) -> Result<Rows>) -> Result<Rows> {
    let all = listing.relations(None)?;
    Ok(all
        .iter()
        .map(|of| rows(listing, of))
        .collect::<Result<Vec<Rows>>>()?
        .concat())
}

/// The objects of this kind cannot exist here.
pub(super) fn none(_: &Listing<'_>) -> Result<Rows> {
    Ok(Vec::new())
}

pub(super) fn collations(_: &Listing<'_>) -> Result<Rows> {
    let mut all = Vec::from_iter(Collation::all());
    all.sort_by_key(|of| of.name());
    let row = |of: Collation| {
        let sort_length: i32 = match of.id() {
            192..255 => 8,
            255..309 => 0,
            _ => 1,
        };
        let is_default = if of.is_default() { "Yes" } else { "" };
        row![
            of.name(),
            of.charset().name(),
            u32::from(of.id()),
            is_default,
            "Yes",
            sort_length,
            if of.pads() { "PAD SPACE" } else { "NO PAD" }
        ]
    };
    Ok(all.into_iter().map(row).collect())
}

pub(super) fn character_sets(_: &Listing<'_>) -> Result<Rows> {
    let descriptions = [
        "US ASCII",
        "Binary pseudo charset",
        "cp1252 West European",
        "UTF-8 Unicode",
        "UTF-8 Unicode",
    ];
    let all = Charset::ALL.into_iter().zip(descriptions);
    Ok(all
        .map(|(of, text)| {
            row![
                of.name(),
                of.default_collation().name(),
                text,
                of.char_bytes_max()
            ]
        })
        .collect())
}

pub(super) fn engines(_: &Listing<'_>) -> Result<Rows> {
    let comment = "Supports transactions, row-level locking, and foreign keys";
    Ok(vec![row!["InnoDB", "DEFAULT", comment, "YES", "NO", "YES"]])
}

fn schemata(listing: &Listing<'_>) -> Result<Rows> {
    let row = |name: &String| {
        let collation = listing.objects.collation_of(name);
        row![
            CATALOG,
            name,
            collation.charset().name(),
            collation.name(),
            (),
            "NO"
        ]
    };
    Ok(listing.databases()?.iter().map(row).collect())
}

/// A table without partitions has one row.
fn partitions(_: &Listing<'_>, of: &Listed) -> Result<Rows> {
    if let Some(rows) = tables::partitions(of) {
        return Ok(rows);
    }
    let rest = [vec![Datum::Null; 19], row!["", "", ()]];
    let is_listed = of.table().is_some() || of.view().is_some();
    Ok(Vec::from_iter(is_listed.then(|| named(of, rest.concat()))))
}

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation("CHARACTER_SETS", "CHARACTER_SET_NAME DEFAULT_COLLATE_NAME DESCRIPTION MAXLEN:int4", character_sets),
    relation("CHECK_CONSTRAINTS", "CONSTRAINT_CATALOG CONSTRAINT_SCHEMA CONSTRAINT_NAME CHECK_CLAUSE",
        |l| each(l, constraints::checks)),
    relation("COLLATIONS", "COLLATION_NAME CHARACTER_SET_NAME ID:int8 IS_DEFAULT IS_COMPILED SORTLEN:int4 PAD_ATTRIBUTE",
        collations),
    relation("COLLATION_CHARACTER_SET_APPLICABILITY", "COLLATION_NAME CHARACTER_SET_NAME",
        |_| Ok(Collation::all().map(|of| row![of.name(), of.charset().name()]).collect())),
    relation("COLUMNS",
        "TABLE_CATALOG TABLE_SCHEMA TABLE_NAME COLUMN_NAME ORDINAL_POSITION:int4 COLUMN_DEFAULT IS_NULLABLE DATA_TYPE \
         CHARACTER_MAXIMUM_LENGTH:int8 CHARACTER_OCTET_LENGTH:int8 NUMERIC_PRECISION:int8 NUMERIC_SCALE:int8 \
         DATETIME_PRECISION:int4 CHARACTER_SET_NAME COLLATION_NAME COLUMN_TYPE COLUMN_KEY EXTRA PRIVILEGES \
         COLUMN_COMMENT GENERATION_EXPRESSION SRS_ID:int4",
        |l| each(l, tables::columns)),
    relation("COLUMN_STATISTICS", "SCHEMA_NAME TABLE_NAME COLUMN_NAME HISTOGRAM:jsonb", none),
    relation("ENGINES", "ENGINE SUPPORT COMMENT TRANSACTIONS XA SAVEPOINTS", engines),
    relation("EVENTS",
        "EVENT_CATALOG EVENT_SCHEMA EVENT_NAME DEFINER TIME_ZONE EVENT_BODY EVENT_DEFINITION EVENT_TYPE \
         EXECUTE_AT:timestamp INTERVAL_VALUE INTERVAL_FIELD SQL_MODE STARTS:timestamp ENDS:timestamp STATUS \
         ON_COMPLETION CREATED:timestamp LAST_ALTERED:timestamp LAST_EXECUTED:timestamp EVENT_COMMENT ORIGINATOR:int8 \
         CHARACTER_SET_CLIENT COLLATION_CONNECTION DATABASE_COLLATION",
        none),
    relation("FILES",
        "FILE_ID:int8 FILE_NAME FILE_TYPE TABLESPACE_NAME TABLE_CATALOG TABLE_SCHEMA TABLE_NAME LOGFILE_GROUP_NAME \
         LOGFILE_GROUP_NUMBER:int8 ENGINE FREE_EXTENTS:int8 TOTAL_EXTENTS:int8 EXTENT_SIZE:int8 INITIAL_SIZE:int8 \
         MAXIMUM_SIZE:int8 AUTOEXTEND_SIZE:int8 DATA_FREE:int8 STATUS EXTRA",
        none),
    relation("KEY_COLUMN_USAGE",
        "CONSTRAINT_CATALOG CONSTRAINT_SCHEMA CONSTRAINT_NAME TABLE_CATALOG TABLE_SCHEMA TABLE_NAME COLUMN_NAME \
         ORDINAL_POSITION:int4 POSITION_IN_UNIQUE_CONSTRAINT:int4 REFERENCED_TABLE_SCHEMA REFERENCED_TABLE_NAME \
         REFERENCED_COLUMN_NAME",
        |l| each(l, constraints::key_columns)),
    relation("PARAMETERS",
        "SPECIFIC_CATALOG SPECIFIC_SCHEMA SPECIFIC_NAME ORDINAL_POSITION:int8 PARAMETER_MODE PARAMETER_NAME DATA_TYPE \
         CHARACTER_MAXIMUM_LENGTH:int8 CHARACTER_OCTET_LENGTH:int8 NUMERIC_PRECISION:int8 NUMERIC_SCALE:int8 \
         DATETIME_PRECISION:int4 CHARACTER_SET_NAME COLLATION_NAME DTD_IDENTIFIER ROUTINE_TYPE",
        |l| Ok(programs::parameters(l))),
    relation("PARTITIONS",
        "TABLE_CATALOG TABLE_SCHEMA TABLE_NAME PARTITION_NAME SUBPARTITION_NAME PARTITION_ORDINAL_POSITION:int4 \
         SUBPARTITION_ORDINAL_POSITION:int4 PARTITION_METHOD SUBPARTITION_METHOD PARTITION_EXPRESSION \
         SUBPARTITION_EXPRESSION PARTITION_DESCRIPTION TABLE_ROWS:int8 AVG_ROW_LENGTH:int8 DATA_LENGTH:int8 \
         MAX_DATA_LENGTH:int8 INDEX_LENGTH:int8 DATA_FREE:int8 CREATE_TIME:timestamp UPDATE_TIME:timestamp \
         CHECK_TIME:timestamp CHECKSUM:int8 PARTITION_COMMENT NODEGROUP TABLESPACE_NAME",
        |l| each(l, partitions)),
    relation("REFERENTIAL_CONSTRAINTS",
        "CONSTRAINT_CATALOG CONSTRAINT_SCHEMA CONSTRAINT_NAME UNIQUE_CONSTRAINT_CATALOG UNIQUE_CONSTRAINT_SCHEMA \
         UNIQUE_CONSTRAINT_NAME MATCH_OPTION UPDATE_RULE DELETE_RULE TABLE_NAME REFERENCED_TABLE_NAME",
        |l| each(l, constraints::references)),
    relation("ROUTINES",
        "SPECIFIC_NAME ROUTINE_CATALOG ROUTINE_SCHEMA ROUTINE_NAME ROUTINE_TYPE DATA_TYPE \
         CHARACTER_MAXIMUM_LENGTH:int8 CHARACTER_OCTET_LENGTH:int8 NUMERIC_PRECISION:int8 NUMERIC_SCALE:int8 \
         DATETIME_PRECISION:int4 CHARACTER_SET_NAME COLLATION_NAME DTD_IDENTIFIER ROUTINE_BODY ROUTINE_DEFINITION \
         EXTERNAL_NAME EXTERNAL_LANGUAGE PARAMETER_STYLE IS_DETERMINISTIC SQL_DATA_ACCESS SQL_PATH SECURITY_TYPE \
         CREATED:timestamp LAST_ALTERED:timestamp SQL_MODE ROUTINE_COMMENT DEFINER CHARACTER_SET_CLIENT \
         COLLATION_CONNECTION DATABASE_COLLATION",
        |l| Ok(programs::routines(l, None))),
    relation("SCHEMATA",
        "CATALOG_NAME SCHEMA_NAME DEFAULT_CHARACTER_SET_NAME DEFAULT_COLLATION_NAME SQL_PATH DEFAULT_ENCRYPTION",
        schemata),
    relation("STATISTICS",
        "TABLE_CATALOG TABLE_SCHEMA TABLE_NAME NON_UNIQUE:int4 INDEX_SCHEMA INDEX_NAME SEQ_IN_INDEX:int4 COLUMN_NAME \
         COLLATION CARDINALITY:int8 SUB_PART:int8 PACKED NULLABLE INDEX_TYPE COMMENT INDEX_COMMENT IS_VISIBLE EXPRESSION",
        |l| each(l, tables::statistics)),
    relation("TABLES",
        "TABLE_CATALOG TABLE_SCHEMA TABLE_NAME TABLE_TYPE ENGINE VERSION:int4 ROW_FORMAT TABLE_ROWS:int8 \
         AVG_ROW_LENGTH:int8 DATA_LENGTH:int8 MAX_DATA_LENGTH:int8 INDEX_LENGTH:int8 DATA_FREE:int8 AUTO_INCREMENT:int8 \
         CREATE_TIME:timestamp UPDATE_TIME:timestamp CHECK_TIME:timestamp TABLE_COLLATION CHECKSUM:int8 CREATE_OPTIONS \
         TABLE_COMMENT",
        |l| each(l, tables::table)),
    relation("TABLE_CONSTRAINTS",
        "CONSTRAINT_CATALOG CONSTRAINT_SCHEMA CONSTRAINT_NAME TABLE_SCHEMA TABLE_NAME CONSTRAINT_TYPE ENFORCED",
        |l| each(l, constraints::all)),
    relation("TRIGGERS",
        "TRIGGER_CATALOG TRIGGER_SCHEMA TRIGGER_NAME EVENT_MANIPULATION EVENT_OBJECT_CATALOG EVENT_OBJECT_SCHEMA \
         EVENT_OBJECT_TABLE ACTION_ORDER:int4 ACTION_CONDITION ACTION_STATEMENT ACTION_ORIENTATION ACTION_TIMING \
         ACTION_REFERENCE_OLD_TABLE ACTION_REFERENCE_NEW_TABLE ACTION_REFERENCE_OLD_ROW ACTION_REFERENCE_NEW_ROW \
         CREATED:timestamp SQL_MODE DEFINER CHARACTER_SET_CLIENT COLLATION_CONNECTION DATABASE_COLLATION",
        |l| programs::triggers(l, None)),
    relation("VIEWS",
        "TABLE_CATALOG TABLE_SCHEMA TABLE_NAME VIEW_DEFINITION CHECK_OPTION IS_UPDATABLE DEFINER SECURITY_TYPE \
         CHARACTER_SET_CLIENT COLLATION_CONNECTION",
        |l| each(l, tables::view)),
];
