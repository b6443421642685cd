-- Functions on encodings, files and recovery.

SELECT string_agg(pg_encoding_max_length(n)::text, '' ORDER BY n) FROM generate_series(-1, 43) AS n;
: string_agg text
| 133343441111111111111111111111111112222432
SELECT to_ascii('a');
! 0A000
CREATE TABLE t (a int);
= CREATE TABLE
SELECT pg_filenode_relation(0, pg_relation_filenode('t')), pg_filenode_relation(0, 7);
: pg_filenode_relation regclass | pg_filenode_relation regclass
| t | NULL
SELECT oid IN (SELECT pg_tablespace_databases(1663)) FROM pg_database WHERE datname = current_database();
: ?column? boolean
| t
SELECT * FROM pg_tablespace_databases(1664);
: pg_tablespace_databases oid
SELECT pg_current_logfile(), pg_current_logfile('csvlog');
: pg_current_logfile text | pg_current_logfile text
| NULL | NULL
SELECT pg_current_logfile('x');
! 22023
SELECT pg_get_wal_replay_pause_state();
! 55000
