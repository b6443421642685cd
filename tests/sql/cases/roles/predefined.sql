-- The predefined roles.
SELECT oid, rolname, rolcanlogin, rolinherit FROM pg_roles WHERE pg_has_role('pg_monitor', oid, 'usage');
: oid oid | rolname name | rolcanlogin boolean | rolinherit boolean
| 3373 | pg_monitor | f | t
| 3374 | pg_read_all_settings | f | t
| 3375 | pg_read_all_stats | f | t
| 3377 | pg_stat_scan_tables | f | t
CREATE ROLE p_reader IN ROLE pg_read_all_data, pg_checkpoint;
= CREATE ROLE
CREATE ROLE p_writer;
= CREATE ROLE
GRANT pg_write_all_data, pg_monitor TO p_writer;
= GRANT ROLE
CREATE SCHEMA s;
= CREATE SCHEMA
CREATE TABLE s.t (id serial, n int);
= CREATE TABLE
CREATE VIEW s.v AS TABLE s.t;
= CREATE VIEW
CREATE TABLE watched ();
= CREATE TABLE
GRANT SELECT ON watched TO pg_read_all_stats;
= GRANT
SET ROLE p_writer;
= SET
INSERT INTO s.t (n) VALUES (1);
= INSERT 0 1
UPDATE s.t SET n = 2;
= UPDATE 1
DELETE FROM s.t WHERE n = 2;
! 42501
TRUNCATE s.t;
! 42501
SELECT count(*) FROM watched;
: count bigint
| 0
SELECT count(*) FROM pg_authid;
! 42501
CHECKPOINT;
! 42501
GRANT pg_read_all_data TO p_writer;
! 42501
SET ROLE p_reader;
= SET
SELECT v.*, last_value FROM s.v, s.t_id_seq;
: id integer | n integer | last_value bigint
| 1 | 2 | 1
SELECT count(*) > 0 FROM pg_authid;
: ?column? boolean
| t
SELECT * FROM "aurora.internal.objects";
! 42P01
SELECT has_table_privilege('s.t', 'select'), has_table_privilege('s.t', 'select with grant option'), has_schema_privilege('s', 'create');
: has_table_privilege boolean | has_table_privilege boolean | has_schema_privilege boolean
| t | f | f
DELETE FROM s.t;
! 42501
SELECT nextval('s.t_id_seq');
! 42501
CHECKPOINT;
= CHECKPOINT
RESET ROLE;
= RESET
REVOKE pg_read_all_data FROM p_reader;
= REVOKE ROLE
SELECT has_table_privilege('p_reader', 's.t', 'select');
: has_table_privilege boolean
| f
ALTER ROLE pg_monitor LOGIN;
! 42939
ALTER ROLE pg_monitor SUPERUSER;
! 42939
ALTER ROLE pg_monitor RENAME TO watcher;
! 42939
ALTER ROLE pg_monitor SET work_mem = '1MB';
! 42939
DROP ROLE pg_monitor;
! 2BP01
SELECT oid, rolname FROM pg_roles WHERE rolname ~ '^pg_.*(server|owner)';
: oid oid | rolname name
| 6171 | pg_database_owner
| 4569 | pg_read_server_files
| 4570 | pg_write_server_files
| 4571 | pg_execute_server_program
SET ROLE p_reader;
= SET
SHOW data_directory;
! 42501
SELECT current_setting('data_directory', true);
! 42501
SELECT count(*) FROM pg_settings WHERE name = 'data_directory';
: count bigint
| 0
SET ROLE p_writer;
= SET
SELECT count(*) FROM pg_settings WHERE name = 'data_directory';
: count bigint
| 1
