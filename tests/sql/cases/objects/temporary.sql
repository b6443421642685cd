-- A temporary table hides a permanent one, unless search_path lists pg_temp later.
SELECT pg_my_temp_schema(), to_regclass('pg_temp.t');
: pg_my_temp_schema oid | to_regclass regclass
| 0 | NULL
DROP TABLE IF EXISTS pg_temp.t;
= DROP TABLE
CREATE TABLE t (a text PRIMARY KEY);
= CREATE TABLE
INSERT INTO t VALUES ('permanent');
= INSERT 0 1
SELECT * FROM t;
: a text
| permanent
CREATE TEMP TABLE t (id serial PRIMARY KEY, a text UNIQUE, n bigserial);
= CREATE TABLE
INSERT INTO t (a) VALUES ('temporary');
= INSERT 0 1
SELECT * FROM t;
: id integer | a text | n bigint
| 1 | temporary | 1
SELECT * FROM public.t, pg_temp.t AS own;
: a text | id integer | a text | n bigint
| permanent | 1 | temporary | 1
SET search_path = public, pg_temp;
= SET
SELECT * FROM t;
: a text
| permanent
RESET ALL;
= RESET
SELECT * FROM t;
: id integer | a text | n bigint
| 1 | temporary | 1
SELECT relname, relkind, relpersistence, pg_table_is_visible(oid) FROM pg_class WHERE relnamespace = pg_my_temp_schema();
: relname name | relkind "char" | relpersistence "char" | pg_table_is_visible boolean
| t_id_seq | S | t | t
| t_n_seq | S | t | t
| t | r | t | t
| t_pkey | i | t | t
| t_a_key | i | t | t
SELECT nspname LIKE 'pg\_temp\_%' AS named, nspname = (current_schemas(true))[1] AS first, pg_is_other_temp_schema(oid), current_schema() FROM pg_namespace WHERE oid = pg_my_temp_schema();
: named boolean | first boolean | pg_is_other_temp_schema boolean | current_schema name
| t | t | f | public
SELECT table_type::text FROM information_schema.tables WHERE table_name = 't';
: table_type text
| BASE TABLE
| LOCAL TEMPORARY
CREATE INDEX ON t (lower(a));
= CREATE INDEX
ALTER TABLE t ALTER n TYPE integer, ADD b boolean DEFAULT true;
= ALTER TABLE
ALTER TABLE t RENAME TO u;
= ALTER TABLE
ANALYZE u;
= ANALYZE
SELECT * FROM u;
: id integer | a text | n integer | b boolean
| 1 | temporary | 1 | t
ALTER TABLE u SET SCHEMA public;
! 0A000
ALTER TABLE t SET SCHEMA pg_temp;
! 0A000
CREATE TEMP TABLE public.wrong (a integer);
! 42P16
CREATE UNLOGGED TABLE pg_temp.wrong (a integer);
! 42P16
CREATE TABLE wrong (a integer REFERENCES u);
! 42P16
CREATE TEMP TABLE wrong (a text REFERENCES t);
! 42P16
CREATE TABLE wrong (a integer) ON COMMIT DROP;
! 42P16

-- Views and sequences. A view on a temporary table is temporary.
CREATE VIEW v AS SELECT a FROM u;
= CREATE VIEW
CREATE VIEW public.wrong AS SELECT a FROM u;
! 42P16
CREATE TEMPORARY VIEW w AS SELECT a FROM t;
= CREATE VIEW
CREATE OR REPLACE TEMP VIEW w AS SELECT a, 1 AS one FROM t;
= CREATE VIEW
CREATE TEMP SEQUENCE s START 5;
= CREATE SEQUENCE
SELECT *, nextval('s') FROM v, w;
: a text | a text | one integer | nextval bigint
| temporary | permanent | 1 | 5
SELECT relname, relpersistence FROM pg_class WHERE relname IN ('v', 'w', 's');
: relname name | relpersistence "char"
| s | t
| v | t
| w | t
DROP TABLE u;
! 2BP01
DROP TABLE t;
! 2BP01
BEGIN;
= BEGIN
DISCARD TEMP;
= DISCARD TEMP
SELECT * FROM v;
! 42P01
ROLLBACK;
= ROLLBACK
SELECT * FROM v;
: a text
| temporary
DISCARD TEMP;
= DISCARD TEMP
SELECT count(*) FROM pg_class WHERE relnamespace = pg_my_temp_schema();
: count bigint
| 0
CREATE TABLE pg_temp.named AS SELECT 1 AS a;
= SELECT 1
SELECT 2 AS b INTO TEMP selected;
= SELECT 1
SELECT * FROM named, selected;
: a integer | b integer
| 1 | 2
DISCARD ALL;
= DISCARD ALL
SELECT * FROM named;
! 42P01

-- ON COMMIT.
CREATE TEMP TABLE gone (a integer) ON COMMIT DROP;
= CREATE TABLE
SELECT * FROM gone;
! 42P01
BEGIN;
= BEGIN
CREATE TEMP TABLE gone ON COMMIT DROP AS SELECT 1 AS a;
= SELECT 1
CREATE VIEW gone_too AS SELECT * FROM gone;
= CREATE VIEW
CREATE TEMP TABLE parent (id serial PRIMARY KEY) ON COMMIT DELETE ROWS;
= CREATE TABLE
CREATE TEMP TABLE child (id integer REFERENCES parent INITIALLY DEFERRED) ON COMMIT DELETE ROWS;
= CREATE TABLE
INSERT INTO parent DEFAULT VALUES;
= INSERT 0 1
SELECT * FROM gone_too, parent;
: a integer | id integer
| 1 | 1
COMMIT;
= COMMIT
SELECT to_regclass('gone') AS gone, to_regclass('gone_too') AS gone_too, count(*) FROM parent;
: gone regclass | gone_too regclass | count bigint
| NULL | NULL | 0
INSERT INTO parent DEFAULT VALUES RETURNING id;
: id integer
| 2
= INSERT 0 1
BEGIN;
= BEGIN
INSERT INTO child VALUES (3);
= INSERT 0 1
INSERT INTO parent DEFAULT VALUES;
= INSERT 0 1
SELECT * FROM parent, child;
: id integer | id integer
| 3 | 3
COMMIT;
= COMMIT
SELECT id FROM parent UNION ALL SELECT id FROM child;
: id integer
INSERT INTO child VALUES (7);
! 23503
CREATE TEMP TABLE wrong (id integer REFERENCES parent);
! 0A000
BEGIN;
= BEGIN
CREATE TEMP TABLE undone (a integer);
= CREATE TABLE
ROLLBACK;
= ROLLBACK
SELECT * FROM undone;
! 42P01
SET search_path = pg_temp, public;
= SET
CREATE TABLE by_path (a integer);
= CREATE TABLE
SELECT relpersistence FROM pg_class WHERE relname = 'by_path';
: relpersistence "char"
| t
