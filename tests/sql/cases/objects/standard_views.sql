CREATE DOMAIN code AS varchar(4);
= CREATE DOMAIN
CREATE TYPE pair AS (a int, b int);
= CREATE TYPE
CREATE TABLE stays (id int PRIMARY KEY, room code NOT NULL UNIQUE NULLS NOT DISTINCT, length interval day to second(2), rest interval(3) UNIQUE);
= CREATE TABLE
SELECT constraint_type, nulls_distinct, check_clause FROM information_schema.table_constraints
  LEFT JOIN information_schema.check_constraints USING (constraint_name) WHERE table_name = 'stays';
: constraint_type character varying | nulls_distinct character varying | check_clause character varying
| CHECK | NULL | room IS NOT NULL
| CHECK | NULL | id IS NOT NULL
| PRIMARY KEY | NULL | NULL
| UNIQUE | NO | NULL
| UNIQUE | YES | NULL
SELECT check_clause FROM information_schema.check_constraints
  WHERE constraint_name = 'stays_room_not_null';
: check_clause character varying
| room IS NOT NULL
SELECT check_clause FROM information_schema.check_constraints WHERE constraint_name LIKE 'stays%not_null';
: check_clause character varying
| id IS NOT NULL
| room IS NOT NULL
SELECT column_name, interval_type FROM information_schema.columns WHERE table_name = 'stays';
: column_name name | interval_type character varying
| id | NULL
| length | DAY TO SECOND(2)
| rest | NULL
| room | NULL
SELECT attname::information_schema.sql_identifier, information_schema._pg_interval_type(atttypid, atttypmod),
  information_schema._pg_datetime_precision(atttypid, atttypmod),
  information_schema._pg_char_octet_length(information_schema._pg_truetypid(a.*, t.*), information_schema._pg_truetypmod(a, t))
  FROM pg_attribute a JOIN pg_type t ON t.oid = atttypid WHERE attrelid = 'stays'::regclass AND attnum > 0;
: attname name | _pg_interval_type text | _pg_datetime_precision integer | _pg_char_octet_length integer
| id | NULL | NULL | NULL
| room | NULL | NULL | 16
| length | DAY TO SECOND(2) | 2 | NULL
| rest | NULL | 3 | NULL
SELECT object_name, object_type, is_grantable FROM information_schema.usage_privileges WHERE object_schema = 'public';
: object_name name | object_type character varying | is_grantable character varying
| code | DOMAIN | NO
| code | DOMAIN | YES
SELECT udt_name, privilege_type, is_grantable FROM information_schema.udt_privileges WHERE udt_schema = 'public';
: udt_name name | privilege_type character varying | is_grantable character varying
| pair | TYPE USAGE | NO
| pair | TYPE USAGE | YES
| stays | TYPE USAGE | NO
| stays | TYPE USAGE | YES
SELECT implementation_info_name, integer_value FROM information_schema.sql_implementation_info WHERE integer_value > 0;
: implementation_info_name character varying | integer_value integer
| CURSOR COMMIT BEHAVIOR | 1
| DEFAULT TRANSACTION ISOLATION | 2
| IDENTIFIER CASE | 3
| TRANSACTION CAPABLE | 2
SELECT sizing_name, supported_value FROM information_schema.sql_sizing WHERE sizing_id IN (100, 10005);
: sizing_name character varying | supported_value integer
| MAXIMUM COLUMNS IN SELECT | 1664
| MAXIMUM IDENTIFIER LENGTH | 63
SELECT pg_tablespace_size('pg_default') >= pg_database_size(current_database()), pg_last_xact_replay_timestamp();
: ?column? boolean | pg_last_xact_replay_timestamp timestamp with time zone
| t | NULL
SELECT pg_tablespace_size('nowhere');
! 42704
SELECT pg_is_wal_replay_paused();
! 55000
SELECT pg_stat_get_tuples_inserted(1), pg_stat_get_last_vacuum_time(1), pg_stat_get_db_deadlocks(2);
: pg_stat_get_tuples_inserted bigint | pg_stat_get_last_vacuum_time timestamp with time zone | pg_stat_get_db_deadlocks bigint
| 0 | NULL | 0
