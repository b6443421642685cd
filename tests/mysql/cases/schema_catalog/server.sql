-- Keywords, variables, status, and what else describes the server.
SELECT word, reserved FROM information_schema.keywords WHERE word IN ('select', 'action', 'window', 'nothing') ORDER BY 1;
: WORD text | RESERVED integer
| ACTION | 0
| SELECT | 1
| WINDOW | 1
SELECT @@default_week_format, @@block_encryption_mode, @@long_query_time + 0e0, @@optimizer_trace_offset, @@init_file, @@external_user;
: @@default_week_format integer | @@block_encryption_mode text | @@long_query_time + 0e0 double | @@optimizer_trace_offset integer | @@init_file text | @@external_user text
| 0 | aes-128-ecb | 10 | -1 | NULL | NULL
SELECT @@hostname <> '', @@pseudo_thread_id = connection_id(), abs(@@timestamp - unix_timestamp()) < 1000, @@innodb_page_size > 0;
: @@hostname <> '' integer | @@pseudo_thread_id = connection_id() integer | abs(@@timestamp - unix_timestamp()) < 1000 integer | @@innodb_page_size > 0 integer
| 1 | 1 | 1 | 1
SET eq_range_index_dive_limit = 7, long_query_time = 0.25, optimizer_trace_offset = -5, sql_buffer_result = 1, innodb_tmpdir = NULL;
= 0
SHOW VARIABLES WHERE Variable_name IN ('eq_range_index_dive_limit', 'long_query_time', 'optimizer_trace_offset', 'sql_buffer_result');
: Variable_name text | Value text
| eq_range_index_dive_limit | 7
| long_query_time | 0.250000
| optimizer_trace_offset | -5
| sql_buffer_result | ON
SHOW GLOBAL VARIABLES LIKE 'eq\_range%';
: Variable_name text | Value text
| eq_range_index_dive_limit | 200
SET timestamp = DEFAULT, insert_id = 0, default_week_format = 0;
= 0
SET long_query_time = 'x';
! 1232
SET max_connections = 1;
! 1229
SET hostname = 'x';
! 1238
SELECT @@global.timestamp;
! 1238
SELECT @@session.hostname;
! 1238
SHOW GLOBAL VARIABLES LIKE 'last\_insert\_id';
: Variable_name text | Value text
SET autocommit = 0, @name = 'AUTOCOMMIT';
= 0
SELECT variable_value FROM performance_schema.session_variables WHERE variable_name = @name;
: variable_value text
| OFF
SELECT variable_value FROM performance_schema.global_variables WHERE variable_name = @name;
: variable_value text
| ON
SHOW VARIABLES WHERE Variable_name = @name;
: Variable_name text | Value text
| autocommit | OFF
SET autocommit = 1;
= 0
SELECT variable_name FROM performance_schema.global_status WHERE variable_name IN ('uptime', 'com_select', 'compression');
: variable_name text
| Uptime
SELECT id = connection_id(), command, info FROM information_schema.processlist WHERE id = connection_id();
: id = connection_id() integer | command text | info text
| 1 | Query | SELECT id = connection_id(), command, info FROM information_schema.processlist WHERE id = connection_id()
SELECT plugin_name, plugin_status, plugin_type FROM information_schema.plugins WHERE plugin_name IN ('innodb', 'ngram') ORDER BY 1;
: plugin_name text | plugin_status text | plugin_type text
| InnoDB | ACTIVE | STORAGE ENGINE
| ngram | ACTIVE | FTPARSER
SELECT count(*) FROM performance_schema.events_statements_summary_by_program;
: count(*) integer
| 0
TABLE performance_schema.nothing;
! 1146
DELETE FROM performance_schema.global_status;
! 1142
SHOW REPLICA STATUS;
: Replica_IO_State text | Source_Host text | Source_User text | Source_Port integer | Connect_Retry integer | Source_Log_File text | Read_Source_Log_Pos integer | Relay_Log_File text | Relay_Log_Pos integer | Relay_Source_Log_File text | Replica_IO_Running text | Replica_SQL_Running text | Replicate_Do_DB text | Replicate_Ignore_DB text | Replicate_Do_Table text | Replicate_Ignore_Table text | Replicate_Wild_Do_Table text | Replicate_Wild_Ignore_Table text | Last_Errno integer | Last_Error text | Skip_Counter integer | Exec_Source_Log_Pos integer | Relay_Log_Space integer | Until_Condition text | Until_Log_File text | Until_Log_Pos integer | Source_SSL_Allowed text | Source_SSL_CA_File text | Source_SSL_CA_Path text | Source_SSL_Cert text | Source_SSL_Cipher text | Source_SSL_Key text | Seconds_Behind_Source integer | Source_SSL_Verify_Server_Cert text | Last_IO_Errno integer | Last_IO_Error text | Last_SQL_Errno integer | Last_SQL_Error text | Replicate_Ignore_Server_Ids text | Source_Server_Id integer | Source_UUID text | Source_Info_File text | SQL_Delay integer | SQL_Remaining_Delay integer | Replica_SQL_Running_State text | Source_Retry_Count integer | Source_Bind text | Last_IO_Error_Timestamp text | Last_SQL_Error_Timestamp text | Source_SSL_Crl text | Source_SSL_Crlpath text | Retrieved_Gtid_Set text | Executed_Gtid_Set text | Auto_Position integer | Replicate_Rewrite_DB text | Channel_Name text | Source_TLS_Version text | Source_public_key_path text | Get_Source_public_key integer | Network_Namespace text
CREATE TABLE p (a int PRIMARY KEY);
= 0
CREATE TABLE c (b int, CONSTRAINT fk FOREIGN KEY (b) REFERENCES p (a) ON DELETE CASCADE);
= 0
SELECT * FROM information_schema.innodb_foreign WHERE id LIKE 'cases/%';
: ID text | FOR_NAME text | REF_NAME text | N_COLS integer | TYPE integer
| cases/fk | cases/c | cases/p | 1 | 33
SELECT * FROM information_schema.innodb_foreign_cols WHERE id LIKE 'cases/%';
: ID text | FOR_COL_NAME text | REF_COL_NAME text | POS integer
| cases/fk | b | a | 1
SELECT * FROM information_schema.columns_extensions WHERE table_schema = 'cases' ORDER BY 3;
: TABLE_CATALOG text | TABLE_SCHEMA text | TABLE_NAME text | COLUMN_NAME text | ENGINE_ATTRIBUTE json | SECONDARY_ENGINE_ATTRIBUTE json
| def | cases | c | b | NULL | NULL
| def | cases | p | a | NULL | NULL
SELECT * FROM information_schema.tables_extensions WHERE table_schema = 'cases' ORDER BY 3;
: TABLE_CATALOG text | TABLE_SCHEMA text | TABLE_NAME text | ENGINE_ATTRIBUTE json | SECONDARY_ENGINE_ATTRIBUTE json
| def | cases | c | NULL | NULL
| def | cases | p | NULL | NULL
SELECT * FROM information_schema.schemata_extensions WHERE schema_name = 'cases';
: CATALOG_NAME text | SCHEMA_NAME text | OPTIONS text
| def | cases | ""
INSERT INTO p VALUES (1), (2), (3);
= 3
SELECT table_rows, data_length > 0, index_length, avg_row_length > 0 FROM information_schema.tables WHERE table_schema = 'cases' AND table_name = 'p';
: TABLE_ROWS integer | data_length > 0 integer | INDEX_LENGTH integer | avg_row_length > 0 integer
| 3 | 1 | 0 | 1
SELECT d > 0 FROM (SELECT data_length AS d FROM information_schema.tables WHERE table_schema = 'cases' AND table_name = 'p') t;
: d > 0 integer
| 1
