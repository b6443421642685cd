-- The views and functions of monitoring that an instance has once.
CREATE TABLE t (id serial PRIMARY KEY);
= CREATE TABLE
CREATE SEQUENCE unused START 5;
= CREATE SEQUENCE
INSERT INTO t DEFAULT VALUES;
= INSERT 0 1
SELECT seqrelid::regclass, last_value, is_called FROM pg_sequence, pg_get_sequence_data(seqrelid);
: seqrelid regclass | last_value bigint | is_called boolean
| t_id_seq | 1 | t
| unused | 5 | f
SELECT * FROM pg_get_sequence_data('t');
: last_value bigint | is_called boolean
| NULL | NULL
SELECT count(*), min(num_timed + buffers_written) >= 0, min(stats_reset) <= now() FROM pg_stat_checkpointer;
: count bigint | ?column? boolean | ?column? boolean
| 1 | t | t
SELECT reads >= 0, read_bytes >= 0, hits >= 0, evictions >= 0 FROM pg_stat_io
  WHERE (backend_type, object, context) = ('client backend', 'relation', 'normal');
: ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean
| t | t | t | t
SELECT pg_stat_reset_shared('io')::text, pg_stat_reset_shared()::text, pg_stat_reset_shared(NULL)::text, pg_stat_reset_slru()::text;
: pg_stat_reset_shared text | pg_stat_reset_shared text | pg_stat_reset_shared text | pg_stat_reset_slru text
| "" | "" | "" | ""
SELECT pg_stat_reset_shared('nothing');
! 22023
SELECT type, name FROM pg_wait_events WHERE name IN ('ClientRead', 'WalWrite', 'transactionid');
: type text | name text
| Client | ClientRead
| IO | WalWrite
| Lock | transactionid
PREPARE reads (int) AS SELECT $1, 'a';
= PREPARE
PREPARE writes AS DELETE FROM t;
= PREPARE
SELECT name, parameter_types, result_types FROM pg_prepared_statements;
: name text | parameter_types regtype[] | result_types regtype[]
| writes | {} | NULL
| reads | {integer} | {integer,text}
SHOW lc_collate;
! 42704
SHOW scram_iterations;
: scram_iterations text
| 4096
= SHOW
SET debug_parallel_query = off;
= SET
SELECT collname, collprovider, collencoding, collcollate, colllocale FROM pg_collation WHERE collname IN ('C', 'pg_c_utf8', 'ucs_basic', 'unicode');
: collname name | collprovider "char" | collencoding integer | collcollate text | colllocale text
| C | c | -1 | C | NULL
| pg_c_utf8 | b | 6 | NULL | C.UTF-8
| ucs_basic | b | 6 | NULL | C
| unicode | i | -1 | NULL | und
SELECT 'a' < 'B' COLLATE unicode, 'a' < 'B' COLLATE pg_c_utf8, upper('éß' COLLATE pg_c_utf8), upper('éß' COLLATE unicode);
: ?column? boolean | ?column? boolean | upper text | upper text
| t | f | Éß | ÉSS
SELECT to_tsvector('estonian', 'raamatutest ja majades');
: to_tsvector tsvector
| 'ja':2 'maja':3 'raama':1
