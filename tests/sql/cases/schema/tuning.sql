-- What only tunes PostgreSQL is validated, and shown in the catalog.
CREATE UNLOGGED TABLE t (id serial PRIMARY KEY WITH (fillfactor = 60) USING INDEX TABLESPACE pg_default, a text COMPRESSION pglz NOT NULL, b integer,
  UNIQUE (a) WITH (fillfactor = 61)) USING heap WITH (fillfactor = 90, autovacuum_enabled = off, toast.vacuum_truncate, oids = false) TABLESPACE pg_default;
= CREATE TABLE
CREATE INDEX i ON t ((b + 1)) WITH (deduplicate_items = off) TABLESPACE pg_default WHERE b > 0;
= CREATE INDEX
CREATE UNLOGGED SEQUENCE s;
= CREATE SEQUENCE
SELECT relname, relpersistence, reloptions FROM pg_class WHERE relnamespace = 'public'::regnamespace;
: relname name | relpersistence "char" | reloptions text[]
| t_id_seq | u | NULL
| t | u | {fillfactor=90,autovacuum_enabled=off}
| t_pkey | u | {fillfactor=60}
| t_a_key | u | {fillfactor=61}
| i | u | {deduplicate_items=off}
| s | u | NULL
CREATE TABLE wrong (id integer REFERENCES t);
! 42P16
ALTER TABLE t SET LOGGED, SET (fillfactor = 70, parallel_workers = 2), RESET (autovacuum_enabled), SET WITHOUT OIDS, SET TABLESPACE pg_default, OWNER TO CURRENT_USER;
= ALTER TABLE
ALTER TABLE t ALTER a SET STATISTICS 500, ALTER a SET STORAGE EXTERNAL, ALTER b SET (n_distinct = -0.5), CLUSTER ON t_pkey, REPLICA IDENTITY USING INDEX t_a_key;
= ALTER TABLE
ALTER INDEX i SET (fillfactor = 20);
= ALTER INDEX
ALTER INDEX i ALTER COLUMN 1 SET STATISTICS 7;
= ALTER INDEX
ALTER INDEX t_pkey RESET (fillfactor);
= ALTER INDEX
ALTER SEQUENCE s SET LOGGED;
= ALTER SEQUENCE
SELECT relname, relpersistence, relreplident, reloptions FROM pg_class WHERE relnamespace = 'public'::regnamespace;
: relname name | relpersistence "char" | relreplident "char" | reloptions text[]
| t_a_key | p | n | {fillfactor=61}
| t_id_seq | p | n | NULL
| t | p | i | {fillfactor=70,parallel_workers=2}
| i | p | n | {deduplicate_items=off,fillfactor=20}
| t_pkey | p | n | NULL
| s | p | n | NULL
SELECT attname, attstattarget, attstorage, attcompression, attoptions FROM pg_attribute WHERE attrelid IN ('t'::regclass, 'i'::regclass) AND attnum > 0;
: attname name | attstattarget smallint | attstorage "char" | attcompression "char" | attoptions text[]
| id | NULL | p | "" | NULL
| a | 500 | e | p | NULL
| b | NULL | p | "" | {n_distinct=-0.5}
| expr | 7 | p | "" | NULL
SELECT pg_get_indexdef(indexrelid), indisclustered, indisreplident FROM pg_index WHERE indrelid = 't'::regclass;
: pg_get_indexdef text | indisclustered boolean | indisreplident boolean
| CREATE UNIQUE INDEX t_pkey ON public.t USING btree (id) | t | f
| CREATE UNIQUE INDEX t_a_key ON public.t USING btree (a) WITH (fillfactor='61') | f | t
| CREATE INDEX i ON public.t USING btree (((b + 1))) WITH (deduplicate_items=off, fillfactor='20') WHERE (b > 0) | f | f
ALTER TABLE t SET (fillfactor = 5);
! 22023
ALTER TABLE t SET (unknown = 5);
! 22023
ALTER TABLE t SET (autovacuum_enabled = maybe);
! 22023
ALTER TABLE t SET TABLESPACE fast;
! 42704
ALTER TABLE t ALTER b SET STORAGE EXTERNAL;
! 0A000
ALTER TABLE t ALTER b SET STATISTICS -2;
! 22023
ALTER TABLE t REPLICA IDENTITY USING INDEX i;
! 42809
CREATE INDEX ON t (b) WITH (autovacuum_enabled = off);
! 22023
CREATE TABLE wrong (a integer) WITH (oids);
! 0A000

-- Maintenance.
VACUUM FULL FREEZE ANALYZE t (a);
= VACUUM
VACUUM (FULL, ANALYZE false) t, pg_class;
= VACUUM
VACUUM t (a);
! 0A000
VACUUM (unknown) t;
! 42601
ANALYZE (SKIP_LOCKED) t (a, b), t;
= ANALYZE
REINDEX TABLE t;
= REINDEX
REINDEX INDEX CONCURRENTLY i;
= REINDEX
REINDEX SCHEMA public;
= REINDEX
REINDEX INDEX t;
! 42809
REINDEX TABLE missing;
! 42P01
CLUSTER t;
= CLUSTER
CLUSTER t USING t_a_key;
= CLUSTER
CLUSTER t USING i;
! 0A000
SELECT indexrelid::regclass FROM pg_index WHERE indisclustered;
: indexrelid regclass
| t_a_key
ALTER TABLE t SET WITHOUT CLUSTER;
= ALTER TABLE
CLUSTER t;
! 42704
CHECKPOINT;
= CHECKPOINT
BEGIN;
= BEGIN
REINDEX INDEX i;
= REINDEX
DROP INDEX CONCURRENTLY i;
! 25001
ROLLBACK;
= ROLLBACK

-- Extended statistics.
CREATE STATISTICS pair (ndistinct, mcv) ON b, a FROM t;
= CREATE STATISTICS
CREATE STATISTICS IF NOT EXISTS pair ON id, a FROM t;
= CREATE STATISTICS
CREATE STATISTICS pair ON id, a FROM t;
! 42710
CREATE STATISTICS single ON a FROM t;
! 42P17
CREATE STATISTICS computed ON id, lower(a), (id + 1) FROM t;
= CREATE STATISTICS
ALTER STATISTICS pair SET STATISTICS 50;
= ALTER STATISTICS
ALTER STATISTICS pair RENAME TO couple;
= ALTER STATISTICS
ALTER STATISTICS couple OWNER TO CURRENT_USER;
= ALTER STATISTICS
ALTER TABLE t RENAME a TO c;
= ALTER TABLE
SELECT stxname, stxrelid::regclass, stxstattarget, stxkeys, stxkind, pg_get_statisticsobjdef(oid), pg_get_statisticsobjdef_columns(oid) FROM pg_statistic_ext;
: stxname name | stxrelid regclass | stxstattarget smallint | stxkeys int2vector | stxkind "char"[] | pg_get_statisticsobjdef text | pg_get_statisticsobjdef_columns text
| computed | t | NULL | 1 | {d,f,m,e} | CREATE STATISTICS public.computed ON id, lower(c), (id + 1) FROM t | id, lower(c), (id + 1)
| couple | t | 50 | 2 3 | {d,m} | CREATE STATISTICS public.couple (ndistinct, mcv) ON c, b FROM t | c, b
ALTER TABLE t DROP b;
= ALTER TABLE
DROP STATISTICS couple;
! 42704
DROP STATISTICS IF EXISTS couple, computed;
= DROP STATISTICS
SELECT count(*) FROM pg_statistic_ext;
: count bigint
| 0
