//! The results of SHOW. Most are some columns of a relation of `information_schema`.

use aurora_datum::Result;
use aurora_sql_catalog::MYSQL_DATABASE;
use aurora_sql_catalog::mysql::{Charset, mysql_name};
use aurora_sql_syntax::mysql::ddl::programs::ProgramKind::{self, Function, Procedure};

use super::information_schema::{character_sets, collations, engines, picked};
use super::listing::Listing;
use super::relations::{Contents, relation};
use super::{grant_tables, grants, privileges, programs, server, status, tables};
use crate::system::rows::{Rows, row};

const ROUTINE_STATUS: &str = "Db Name Type Language Definer Modified:timestamp Created:timestamp Security_type Comment \
    character_set_client collation_connection Database-Collation";

fn routine_status(listing: &Listing<'_>, kind: ProgramKind) -> Result<Rows> {
    listing.check_routines_for_dump(kind)?;
    Ok(picked(
        programs::routines(listing, Some(kind)),
        &[2, 3, 4, 17, 27, 24, 23, 22, 26, 28, 29, 30],
    ))
}

fn table_names(listing: &Listing<'_>) -> Result<Rows> {
    let (database, all) = (listing.subject()?.database, listing.shown_relations()?);
    let own =
        (all.into_iter().map(|of| of.name.name)).filter(|_| !listing.hides_tables_of(&database));
    let omitted = listing.omitted_names(&database)?;
    Ok(own.chain(omitted).map(|name| row![name]).collect())
}

fn table_status(listing: &Listing<'_>) -> Result<Rows> {
    let all = listing.shown_relations()?;
    let rows = all
        .iter()
        .map(|of| tables::table(listing, of))
        .collect::<Result<Vec<Rows>>>()?;
    Ok(picked(
        rows.concat(),
        &Vec::from_iter([2].into_iter().chain(4..21)),
    ))
}

fn create_database(listing: &Listing<'_>, condition: &str) -> Result<Rows> {
    let name = listing.subject()?.database;
    let collation = listing.objects.collation_of(&name);
    let mut encoding = collation.charset().name().to_owned();
    if !collation.is_default() || collation.charset() == Charset::Utf8mb4 {
        encoding.extend([" COLLATE ", collation.name()]);
    }
    let mut text = format!(
        "CREATE DATABASE {condition}{} /*!40100 DEFAULT CHARACTER SET {encoding} */ /*!80016 DEFAULT ENCRYPTION='N' */",
        mysql_name(&name)
    );
    if name == MYSQL_DATABASE {
        for statement in listing.follows_mysql_database()? {
            text.extend([";\n", &statement]);
        }
    }
    Ok(vec![row![name, text]])
}

#[rustfmt::skip]
pub(super) const CONTENTS: &[Contents] = &[
    relation("show databases", "Database", |l| Ok(l.databases()?.iter().map(|name| row![name]).collect())),
    relation("show tables", "Tables_in_", table_names),
    relation("show full tables", "Tables_in_ Table_type",
        |l| Ok(l.shown_relations()?.iter().map(|of| row![of.name.name, of.kind()]).collect())),
    relation("show table status",
        "Name Engine Version:int4 Row_format Rows:int8 Avg_row_length:int8 Data_length:int8 Max_data_length:int8 \
         Index_length:int8 Data_free:int8 Auto_increment:int8 Create_time:timestamp Update_time:timestamp \
         Check_time:timestamp Collation Checksum:int8 Create_options Comment",
        table_status),
    relation("show triggers",
        "Trigger Event Table Statement Timing Created:timestamp sql_mode Definer character_set_client \
         collation_connection Database-Collation",
        |l| Ok(picked(programs::triggers(l, Some(&l.subject()?.database))?, &[2, 3, 6, 9, 11, 16, 17, 18, 19, 20, 21]))),
    relation("show events",
        "Db Name Definer Time-zone Type Execute-at:timestamp Interval-value Interval-field Starts:timestamp \
         Ends:timestamp Status Originator:int8 character_set_client collation_connection Database-Collation",
        |l| l.subject().map(|_| Rows::new())),
    relation("show procedure status", ROUTINE_STATUS, |l| routine_status(l, Procedure)),
    relation("show function status", ROUTINE_STATUS, |l| routine_status(l, Function)),
    relation("show create procedure", "Procedure sql_mode Create-Procedure character_set_client collation_connection Database-Collation",
        |l| programs::create_routine(l, Procedure)),
    relation("show create function", "Function sql_mode Create-Function character_set_client collation_connection Database-Collation",
        |l| programs::create_routine(l, Function)),
    relation("show create trigger",
        "Trigger sql_mode SQL-Original-Statement character_set_client collation_connection Database-Collation Created:timestamp",
        programs::create_trigger),
    relation("show columns", "Field Type Null Key Default Extra",
        |l| Ok(picked(tables::columns(l, &l.shown_relation()?)?, &[3, 15, 6, 16, 5, 17]))),
    relation("show full columns", "Field Type Collation Null Key Default Extra Privileges Comment",
        |l| Ok(picked(tables::columns(l, &l.shown_relation()?)?, &[3, 15, 14, 6, 16, 5, 17, 18, 19]))),
    relation("show index",
        "Table Non_unique:int4 Key_name Seq_in_index:int4 Column_name Collation Cardinality:int8 Sub_part:int8 Packed \
         Null Index_type Comment Index_comment Visible Expression",
        |l| Ok(picked(tables::statistics(l, &l.shown_relation()?)?, &[2, 3, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17]))),
    relation("show create table", "Table Create-Table", tables::create_table),
    relation("show create view", "View Create-View character_set_client collation_connection", tables::create_view),
    relation("show create database", "Database Create-Database", |l| create_database(l, "")),
    relation("show create database if", "Database Create-Database", |l| create_database(l, "/*!32312 IF NOT EXISTS*/ ")),
    relation("show collation", "Collation Charset Id:int8 Default Compiled Sortlen:int4 Pad_attribute", collations),
    relation("show character set", "Charset Description Default-collation Maxlen:int4",
        |l| Ok(picked(character_sets(l)?, &[0, 2, 1, 3]))),
    relation("show engines", "Engine Support Comment Transactions XA Savepoints", engines),
    relation("show grants", "Grants-for-", grants::rows),
    relation("show create user", "CREATE-USER-for-", grant_tables::create_user),
    relation("show privileges", "Privilege Context Comment", |_| Ok(privileges::grantable())),
    relation("show plugins", "Name Status Type Library License", |_| Ok(picked(server::plugins()?, &[0, 2, 3, 5, 9]))),
    relation("show engine status", "Type Name Status", status::engine_report),
    relation("show global status", "Variable_name Value", |l| status::variables(l, true, true)),
    relation("show session status", "Variable_name Value", |l| status::variables(l, false, true)),
    relation("show global variables", "Variable_name Value", |l| server::variables(l, true)),
    relation("show session variables", "Variable_name Value", |l| server::variables(l, false)),
    relation("show replicas", "Server_Id:int8 Host Port:int8 Source_Id:int8 Replica_UUID", server::replicas),
    relation("show replica status",
        "Replica_IO_State Source_Host Source_User Source_Port:int8 Connect_Retry:int8 Source_Log_File \
         Read_Source_Log_Pos:int8 Relay_Log_File Relay_Log_Pos:int8 Relay_Source_Log_File Replica_IO_Running \
         Replica_SQL_Running Replicate_Do_DB Replicate_Ignore_DB Replicate_Do_Table Replicate_Ignore_Table \
         Replicate_Wild_Do_Table Replicate_Wild_Ignore_Table Last_Errno:int8 Last_Error Skip_Counter:int8 \
         Exec_Source_Log_Pos:int8 Relay_Log_Space:int8 Until_Condition Until_Log_File Until_Log_Pos:int8 \
         Source_SSL_Allowed Source_SSL_CA_File Source_SSL_CA_Path Source_SSL_Cert Source_SSL_Cipher Source_SSL_Key \
         Seconds_Behind_Source:int8 Source_SSL_Verify_Server_Cert Last_IO_Errno:int8 Last_IO_Error Last_SQL_Errno:int8 \
         Last_SQL_Error Replicate_Ignore_Server_Ids Source_Server_Id:int8 Source_UUID Source_Info_File SQL_Delay:int8 \
         SQL_Remaining_Delay:int8 Replica_SQL_Running_State Source_Retry_Count:int8 Source_Bind Last_IO_Error_Timestamp \
         Last_SQL_Error_Timestamp Source_SSL_Crl Source_SSL_Crlpath Retrieved_Gtid_Set Executed_Gtid_Set \
         Auto_Position:int8 Replicate_Rewrite_DB Channel_Name Source_TLS_Version Source_public_key_path \
         Get_Source_public_key:int8 Network_Namespace",
        server::replica_status),
];
