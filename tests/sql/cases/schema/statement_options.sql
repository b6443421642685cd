-- The options and clauses that statements have gained since PostgreSQL 15.
CREATE TABLE t (id int PRIMARY KEY, v text);
= CREATE TABLE
CREATE TABLE p (id int) PARTITION BY RANGE (id);
= CREATE TABLE

VACUUM (SKIP_DATABASE_STATS, ANALYZE, BUFFER_USAGE_LIMIT '256kB', PROCESS_MAIN false) t;
= VACUUM
VACUUM (ONLY_DATABASE_STATS);
= VACUUM
VACUUM (ONLY_DATABASE_STATS, TRUNCATE, SKIP_LOCKED false, BUFFER_USAGE_LIMIT 0);
= VACUUM
VACUUM (FULL, ANALYZE, BUFFER_USAGE_LIMIT 128) ONLY t (v), ONLY p;
= VACUUM
ANALYZE (BUFFER_USAGE_LIMIT '16 GB') ONLY (t), t *, ONLY p (id);
= ANALYZE
VACUUM (ONLY_DATABASE_STATS) t;
! 0A000
VACUUM (ONLY_DATABASE_STATS, ANALYZE);
! 0A000
VACUUM (ONLY_DATABASE_STATS, SKIP_DATABASE_STATS);
! 0A000
VACUUM (FULL, BUFFER_USAGE_LIMIT '1MB') t;
! 0A000
VACUUM (BUFFER_USAGE_LIMIT 127) t;
! 22023
VACUUM (BUFFER_USAGE_LIMIT '17GB') t;
! 22023
ANALYZE (BUFFER_USAGE_LIMIT 'much') t;
! 22023
VACUUM (BUFFER_USAGE_LIMIT) t;
! 42601
ANALYZE (PROCESS_MAIN) t;
! 42601
ANALYZE ONLY missing;
! 42P01
REINDEX DATABASE;
= REINDEX
REINDEX SYSTEM;
= REINDEX
REINDEX TABLE;
! 42601

CREATE TABLE stored (a text STORAGE EXTERNAL COMPRESSION pglz COLLATE "C" NOT NULL, b int STORAGE PLAIN, c text STORAGE DEFAULT, storage numeric STORAGE extended DEFAULT 1);
= CREATE TABLE
ALTER TABLE stored ADD d text STORAGE MAIN;
= ALTER TABLE
SELECT attname, attstorage, attcompression FROM pg_attribute WHERE attrelid = 'stored'::regclass AND attnum > 0;
: attname name | attstorage "char" | attcompression "char"
| a | e | p
| b | p | ""
| c | x | ""
| storage | x | ""
| d | m | ""
ALTER TABLE stored ALTER a SET STORAGE DEFAULT, ALTER b SET STATISTICS 50, ALTER c SET STATISTICS 50, SET ACCESS METHOD DEFAULT;
= ALTER TABLE
ALTER TABLE stored ALTER b SET STATISTICS DEFAULT;
= ALTER TABLE
SELECT attname, attstorage, coalesce(attstattarget, -1)::int FROM pg_attribute WHERE attrelid = 'stored'::regclass AND attnum > 0;
: attname name | attstorage "char" | coalesce integer
| a | x | -1
| b | p | -1
| c | x | 50
| storage | x | -1
| d | m | -1
CREATE TABLE wrong (a int STORAGE EXTERNAL);
! 0A000
CREATE TABLE wrong (a text STORAGE elsewhere);
! 22023

CREATE STATISTICS ON a, b FROM stored;
= CREATE STATISTICS
CREATE STATISTICS (ndistinct) ON a, b FROM stored;
= CREATE STATISTICS
CREATE STATISTICS ON lower(a), b FROM stored;
= CREATE STATISTICS
CREATE STATISTICS IF NOT EXISTS ON a, b FROM stored;
! 42601
ALTER STATISTICS stored_a_b_stat SET STATISTICS 5;
= ALTER STATISTICS
ALTER STATISTICS stored_a_b_stat SET STATISTICS DEFAULT;
= ALTER STATISTICS
SELECT stxname, coalesce(stxstattarget, -1)::int FROM pg_statistic_ext;
: stxname name | coalesce integer
| stored_a_b_stat1 | -1
| stored_expr_b_stat | -1
| stored_a_b_stat | -1

CREATE TABLE kept (a int CHECK (a > 0) ENFORCED, b int REFERENCES t ENFORCED, c int, period int, FOREIGN KEY (c) REFERENCES t DEFERRABLE ENFORCED, CHECK (c > 0) ENFORCED, UNIQUE (c, period));
= CREATE TABLE
INSERT INTO kept (a) VALUES (0);
! 23514
INSERT INTO kept (b) VALUES (1);
! 23503
SELECT conname, condeferrable FROM pg_constraint WHERE conrelid = 'kept'::regclass;
: conname name | condeferrable boolean
| kept_a_check | f
| kept_c_check | f
| kept_c_period_key | f
| kept_b_fkey | f
| kept_c_fkey | t
CREATE TABLE wrong (a int, UNIQUE (a) ENFORCED);
! 0A000

CREATE TABLE vacuumed (a int) WITH (autovacuum_vacuum_max_threshold = 5, vacuum_max_eager_freeze_failure_rate = 0.1);
= CREATE TABLE
SELECT reloptions FROM pg_class WHERE relname = 'vacuumed';
: reloptions text[]
| {autovacuum_vacuum_max_threshold=5,vacuum_max_eager_freeze_failure_rate=0.1}
ALTER TABLE vacuumed SET (autovacuum_vacuum_max_threshold = -2);
! 22023
ALTER TABLE vacuumed SET (vacuum_max_eager_freeze_failure_rate = 2);
! 22023

-- The subscript is that of vacuumdb --missing-stats-only.
SELECT a[3 OPERATOR(pg_catalog.-) 1::pg_catalog.int2], a[1 | 2], a[1 # 3 : 1 << 2] FROM (SELECT ARRAY[5, 6, 7] a) s;
: a integer | a integer | a integer[]
| 6 | 7 | {6,7}

CREATE DOMAIN present AS int;
= CREATE DOMAIN
ALTER DOMAIN present ADD NOT NULL;
= ALTER DOMAIN
SELECT NULL::present;
! 23502

CREATE FUNCTION difference() RETURNS int LANGUAGE plpgsql AS $$
DECLARE c CURSOR (a int, b int) FOR SELECT a - b; n int;
BEGIN OPEN c (b => 1, a => 5); FETCH c INTO n; RETURN n; END $$;
= CREATE FUNCTION
SELECT difference();
: difference integer
| 4

EXPLAIN (GENERIC_PLAN, ANALYZE) SELECT 1;
! 22023
EXPLAIN (SERIALIZE) SELECT 1;
! 22023
EXPLAIN (SERIALIZE true, ANALYZE) SELECT 1;
! 22023
EXPLAIN (MEMORY much) SELECT 1;
! 42601

SET transaction_timeout = '1h';
= SET
SHOW transaction_timeout;
: transaction_timeout text
| 1h
= SHOW
SET transaction_timeout = -1;
! 22023
RESET transaction_timeout;
= RESET
SELECT setting, unit FROM pg_settings WHERE name = 'transaction_timeout';
: setting text | unit text
| 0 | ms
