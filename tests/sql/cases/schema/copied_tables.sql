-- LIKE.
CREATE TYPE mood AS ENUM ('good', 'bad');
= CREATE TYPE
CREATE TABLE source (id serial PRIMARY KEY, n integer GENERATED ALWAYS AS IDENTITY (START 10 INCREMENT 5),
  name varchar(9) COLLATE "C" NOT NULL DEFAULT 'x' UNIQUE, m mood DEFAULT 'good', twice integer GENERATED ALWAYS AS (id * 2) STORED, CHECK (id < 100));
= CREATE TABLE
CREATE INDEX named ON source ((id + 1) DESC) WITH (fillfactor = 50) WHERE n > 0;
= CREATE INDEX
COMMENT ON COLUMN source.name IS 'column';
= COMMENT
COMMENT ON INDEX named IS 'index';
= COMMENT
ALTER TABLE source ALTER name SET STORAGE MAIN;
= ALTER TABLE
INSERT INTO source DEFAULT VALUES;
= INSERT 0 1
CREATE TABLE bare (first text, LIKE source, last text);
= CREATE TABLE
CREATE TABLE whole (LIKE source INCLUDING ALL);
= CREATE TABLE
CREATE TEMP TABLE most (LIKE source INCLUDING ALL EXCLUDING INDEXES EXCLUDING COMMENTS);
= CREATE TABLE
INSERT INTO whole DEFAULT VALUES RETURNING *;
: id integer | n integer | name character varying | m mood | twice integer
| 2 | 10 | x | good | 4
= INSERT 0 1
INSERT INTO most (id) VALUES (1), (1) RETURNING *;
: id integer | n integer | name character varying | m mood | twice integer
| 1 | 10 | x | good | 2
| 1 | 15 | x | good | 2
= INSERT 0 2
INSERT INTO most (id) VALUES (100);
! 23514
SELECT attrelid::regclass, attname, format_type(atttypid, atttypmod), attnotnull, atthasdef, attidentity, attgenerated, attstorage, attcollation, col_description(attrelid, attnum)
  FROM pg_attribute WHERE attrelid IN ('bare'::regclass, 'whole'::regclass) AND attnum > 0;
: attrelid regclass | attname name | format_type text | attnotnull boolean | atthasdef boolean | attidentity "char" | attgenerated "char" | attstorage "char" | attcollation oid | col_description text
| bare | first | text | f | f | "" | "" | x | 100 | NULL
| bare | id | integer | t | f | "" | "" | p | 0 | NULL
| bare | n | integer | t | f | "" | "" | p | 0 | NULL
| bare | name | character varying(9) | t | f | "" | "" | x | 950 | NULL
| bare | m | mood | f | f | "" | "" | p | 0 | NULL
| bare | twice | integer | f | f | "" | "" | p | 0 | NULL
| bare | last | text | f | f | "" | "" | x | 100 | NULL
| whole | id | integer | t | t | "" | "" | p | 0 | NULL
| whole | n | integer | t | f | a | "" | p | 0 | NULL
| whole | name | character varying(9) | t | t | "" | "" | m | 950 | column
| whole | m | mood | f | t | "" | "" | p | 0 | NULL
| whole | twice | integer | f | t | "" | s | p | 0 | NULL
SELECT pg_get_indexdef(indexrelid), obj_description(indexrelid, 'pg_class') FROM pg_index WHERE indrelid = 'whole'::regclass;
: pg_get_indexdef text | obj_description text
| CREATE UNIQUE INDEX whole_pkey ON public.whole USING btree (id) | NULL
| CREATE UNIQUE INDEX whole_name_key ON public.whole USING btree (name) | NULL
| CREATE INDEX whole_expr_idx ON public.whole USING btree (((id + 1)) DESC) WITH (fillfactor='50') WHERE (n > 0) | index
SELECT conname, contype FROM pg_constraint WHERE conrelid IN ('bare'::regclass, 'whole'::regclass);
: conname name | contype "char"
| source_id_not_null | n
| source_n_not_null | n
| source_name_not_null | n
| source_id_not_null | n
| source_n_not_null | n
| source_name_not_null | n
| source_id_check | c
| whole_pkey | p
| whole_name_key | u
CREATE VIEW v AS SELECT id, name FROM source;
= CREATE VIEW
CREATE TABLE of_view (LIKE v INCLUDING ALL);
= CREATE TABLE
SELECT * FROM of_view;
: id integer | name character varying
CREATE TABLE wrong (LIKE source, LIKE v);
! 42701
CREATE TABLE wrong (LIKE source INCLUDING INDEXES, k integer PRIMARY KEY);
! 42P16
CREATE TABLE wrong (LIKE source_id_seq);
! 42809
CREATE TABLE wrong (LIKE missing);
! 42P01

-- SELECT INTO and CREATE TABLE AS.
SELECT id, name INTO chosen FROM source WHERE id = 1;
= SELECT 1
WITH one AS (SELECT 1 AS a) SELECT a INTO UNLOGGED TABLE united FROM one UNION SELECT 2;
= SELECT 2
SELECT * FROM chosen, united;
: id integer | name character varying | a integer
| 1 | x | 1
| 1 | x | 2
SELECT 1 INTO chosen;
! 42P07
@ [2, "b"]
CREATE TABLE given (a) WITH (fillfactor = 80) AS SELECT a, $2::text AS b FROM united WHERE a = $1;
= SELECT 1
SELECT * FROM given;
: a integer | b text
| 2 | b
CREATE SEQUENCE s;
= CREATE SEQUENCE
CREATE TABLE numbered AS SELECT nextval('s') FROM united;
= SELECT 2
SELECT * FROM numbered;
: nextval bigint
| 1
| 2
CREATE TABLE moved AS WITH gone AS (DELETE FROM united RETURNING a) SELECT * FROM gone;
= SELECT 2
SELECT (SELECT count(*) FROM united) AS united, count(*) FROM moved;
: united bigint | count bigint
| 0 | 2
CREATE TABLE copied AS TABLE moved WITH NO DATA;
= CREATE TABLE AS
CREATE TABLE no_columns AS SELECT FROM moved;
= SELECT 2
SELECT count(*) FROM no_columns;
: count bigint
| 2
