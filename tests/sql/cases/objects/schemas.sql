-- Schemas and search_path.
CREATE SCHEMA sales;
= CREATE SCHEMA
CREATE SCHEMA sales;
! 42P06
CREATE SCHEMA IF NOT EXISTS sales;
= CREATE SCHEMA
CREATE SCHEMA pg_mine;
! 42939
CREATE SCHEMA "Odd.Name";
= CREATE SCHEMA
CREATE TABLE sales.t (id serial PRIMARY KEY, note text UNIQUE);
= CREATE TABLE
CREATE TABLE t (id serial PRIMARY KEY, note text UNIQUE);
= CREATE TABLE
CREATE TABLE "Odd.Name"."a.b" (id integer REFERENCES sales.t);
= CREATE TABLE
CREATE TABLE nowhere.t (id integer);
! 3F000
INSERT INTO sales.t (note) VALUES ('in sales') RETURNING t.id, sales.t.note;
: id integer | note text
| 1 | in sales
= INSERT 0 1
INSERT INTO t (note) VALUES ('in public');
= INSERT 0 1
INSERT INTO "Odd.Name"."a.b" VALUES (1);
= INSERT 0 1
INSERT INTO "Odd.Name"."a.b" VALUES (2);
! 23503
SELECT * FROM nowhere.t;
! 42P01
SELECT sales.t.note, public.t.note FROM sales.t JOIN public.t ON sales.t.id = public.t.id;
: note text | note text
| in sales | in public
SELECT t.note FROM sales.t, public.t;
! 42P09
SELECT public.t.note FROM sales.t;
! 42P01

-- One text has another meaning under each path.
SELECT note FROM t;
: note text
| in public
SET search_path = sales, public;
= SET
SHOW search_path;
: search_path text
| sales, public
= SHOW
SELECT note FROM t;
: note text
| in sales
SELECT current_schema(), current_schemas(false), current_schemas(true);
: current_schema name | current_schemas name[] | current_schemas name[]
| sales | {sales,public} | {pg_catalog,sales,public}
SET search_path TO missing, "Odd.Name";
= SET
SHOW search_path;
: search_path text
| missing, "Odd.Name"
= SHOW
SELECT current_schema, id FROM "a.b";
: current_schema name | id integer
| Odd.Name | 1
SELECT note FROM t;
! 42P01
SET search_path = missing;
= SET
SELECT current_schema();
: current_schema name
| NULL
CREATE TABLE u (id integer);
! 3F000
SET search_path = '';
= SET
SELECT count(*) FROM public.t;
: count bigint
| 1
BEGIN;
= BEGIN
SET LOCAL search_path = sales;
= SET
UPDATE t SET note = upper(note) RETURNING note;
: note text
| IN SALES
= UPDATE 1
COMMIT;
= COMMIT
RESET search_path;
= RESET
SHOW search_path;
: search_path text
| "\"$user\", public"
= SHOW
SELECT note FROM t;
: note text
| in public

-- A new table or schema hides one that a cached plan uses.
CREATE TABLE hidden (n integer);
= CREATE TABLE
INSERT INTO hidden VALUES (1);
= INSERT 0 1
SET search_path = late, sales, public;
= SET
SELECT n FROM hidden;
: n integer
| 1
CREATE TABLE hidden (n text);
= CREATE TABLE
SELECT n FROM hidden;
: n text
CREATE SCHEMA late;
= CREATE SCHEMA
CREATE VIEW hidden AS SELECT 2.5 AS n;
= CREATE VIEW
SELECT n FROM hidden;
: n numeric
| 2.5
DROP SCHEMA late;
! 2BP01
DROP SCHEMA late CASCADE;
= DROP SCHEMA
DROP TABLE hidden;
= DROP TABLE
SELECT n FROM hidden;
: n integer
| 1
RESET search_path;
= RESET

-- Each schema has its own names of indexes.
CREATE INDEX by_note ON sales.t (note DESC);
= CREATE INDEX
CREATE INDEX by_note ON t (note DESC);
= CREATE INDEX
ALTER INDEX sales.by_note RENAME TO by_text;
= ALTER INDEX
DROP INDEX by_text;
! 42704
DROP INDEX sales.by_text;
= DROP INDEX
DROP INDEX CONCURRENTLY IF EXISTS nowhere.by_text;
= DROP INDEX

ALTER TABLE t SET SCHEMA sales;
! 42P07
ALTER TABLE t RENAME TO moved;
= ALTER TABLE
ALTER TABLE moved SET SCHEMA sales;
! 42P07
ALTER TABLE hidden SET SCHEMA nowhere;
! 3F000
ALTER TABLE hidden SET SCHEMA sales;
= ALTER TABLE
SELECT * FROM sales.hidden;
: n integer
| 1
ALTER SCHEMA sales RENAME TO public;
! 42P06
ALTER SCHEMA sales RENAME TO shop;
= ALTER SCHEMA
INSERT INTO shop.t (note) VALUES ('second') RETURNING id;
: id integer
| 2
= INSERT 0 1
DELETE FROM shop.t WHERE id = 1;
! 23503
ALTER TABLE IF EXISTS sales.t ADD n integer;
= ALTER TABLE
DROP TABLE sales.t;
! 3F000
DROP TABLE IF EXISTS sales.t;
= DROP TABLE

BEGIN;
= BEGIN
CREATE SCHEMA brief;
= CREATE SCHEMA
CREATE TABLE brief.t (id integer PRIMARY KEY, up integer REFERENCES brief.t);
= CREATE TABLE
INSERT INTO brief.t VALUES (1, 1);
= INSERT 0 1
DROP SCHEMA shop CASCADE;
= DROP SCHEMA
ROLLBACK;
= ROLLBACK
SELECT * FROM brief.t;
! 42P01
SELECT count(*) FROM shop.t;
: count bigint
| 2
DROP SCHEMA shop, missing CASCADE;
! 3F000
DROP SCHEMA IF EXISTS shop, missing CASCADE;
= DROP SCHEMA
INSERT INTO "Odd.Name"."a.b" VALUES (7);
= INSERT 0 1
DROP SCHEMA public CASCADE;
= DROP SCHEMA
SELECT * FROM moved;
! 42P01
CREATE TABLE t (id integer);
! 3F000
CREATE SCHEMA public;
= CREATE SCHEMA
CREATE TABLE t (id integer);
= CREATE TABLE
BEGIN;
= BEGIN
CREATE DATABASE other;
! 25001
ROLLBACK;
= ROLLBACK
DROP DATABASE missing;
! 3D000
DROP DATABASE IF EXISTS missing;
= DROP DATABASE
