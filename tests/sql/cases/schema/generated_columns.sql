CREATE TABLE t (
  total numeric(6, 1) GENERATED ALWAYS AS (price * count) STORED NOT NULL CHECK (total < 1000),
  id serial PRIMARY KEY,
  price numeric,
  count int DEFAULT 1,
  name text,
  slug varchar(5) GENERATED ALWAYS AS (lower(name)) STORED UNIQUE,
  twice int GENERATED ALWAYS AS (id * 2) STORED);
= CREATE TABLE
INSERT INTO t (price, name) VALUES (1.25, 'Ab'), (2, NULL) RETURNING *;
: total numeric | id integer | price numeric | count integer | name text | slug character varying | twice integer
| 1.3 | 1 | 1.25 | 1 | Ab | ab | 2
| 2.0 | 2 | 2 | 1 | NULL | NULL | 4
= INSERT 0 2
INSERT INTO t VALUES (DEFAULT, 10, 3, 3, 'C', DEFAULT);
= INSERT 0 1
INSERT INTO t (id, price) SELECT g, g FROM generate_series(11, 12) g;
= INSERT 0 2
UPDATE t SET count = 4, id = 5 WHERE id = 1 RETURNING *;
: total numeric | id integer | price numeric | count integer | name text | slug character varying | twice integer
| 5.0 | 5 | 1.25 | 4 | Ab | ab | 10
= UPDATE 1
UPDATE t SET total = DEFAULT WHERE id = 2 RETURNING total;
: total numeric
| 2.0
= UPDATE 1
INSERT INTO t (id, price, name) VALUES (20, 7, 'AB') ON CONFLICT (slug) DO UPDATE SET price = excluded.total RETURNING *;
: total numeric | id integer | price numeric | count integer | name text | slug character varying | twice integer
| 28.0 | 5 | 7.0 | 4 | Ab | ab | 10
= INSERT 0 1
SELECT * FROM t ORDER BY id;
: total numeric | id integer | price numeric | count integer | name text | slug character varying | twice integer
| 2.0 | 2 | 2 | 1 | NULL | NULL | 4
| 28.0 | 5 | 7.0 | 4 | Ab | ab | 10
| 9.0 | 10 | 3 | 3 | C | c | 20
| 11.0 | 11 | 11 | 1 | NULL | NULL | 22
| 12.0 | 12 | 12 | 1 | NULL | NULL | 24

-- They take no values, and their constraints hold.
INSERT INTO t (total, price) VALUES (1, 1);
! 428C9
INSERT INTO t (total, price) OVERRIDING SYSTEM VALUE VALUES (1, 1);
! 428C9
UPDATE t SET slug = 'x';
! 428C9
INSERT INTO t (id) VALUES (30);
! 23502
UPDATE t SET price = NULL;
! 23502
UPDATE t SET price = 1000;
! 23514
UPDATE t SET price = 1e9;
! 22003
UPDATE t SET name = 'c' WHERE id = 2;
! 23505
UPDATE t SET name = 'too long' WHERE id = 2;
! 22001

SELECT attname, attgenerated, atthasdef FROM pg_attribute WHERE attrelid = 't'::regclass AND attnum > 0;
: attname name | attgenerated "char" | atthasdef boolean
| total | s | t
| id | "" | t
| price | "" | f
| count | "" | t
| name | "" | f
| slug | s | t
| twice | s | t
ALTER TABLE t RENAME name TO title;
= ALTER TABLE
SELECT column_name, column_default, is_generated, generation_expression FROM information_schema.columns
  WHERE table_name = 't' AND column_name IN ('count', 'slug', 'twice');
: column_name name | column_default character varying | is_generated character varying | generation_expression character varying
| count | 1 | NEVER | NULL
| twice | NULL | ALWAYS | (id * 2)
| slug | NULL | ALWAYS | lower(title)

-- Changes of the table.
ALTER TABLE t ADD doc jsonb GENERATED ALWAYS AS (('[' || count::text || ']')::jsonb) STORED NOT NULL;
= ALTER TABLE
ALTER TABLE t ALTER total TYPE numeric(7, 2);
= ALTER TABLE
ALTER TABLE t ALTER price TYPE int;
! 0A000
ALTER TABLE t ALTER twice SET DEFAULT 1;
! 42601
ALTER TABLE t ALTER twice DROP EXPRESSION;
= ALTER TABLE
ALTER TABLE t ALTER twice DROP EXPRESSION;
! 55000
ALTER TABLE t ALTER twice DROP EXPRESSION IF EXISTS;
= ALTER TABLE
UPDATE t SET twice = 0, price = 1.25 WHERE id = 2;
= UPDATE 1
ALTER TABLE t DROP title;
! 2BP01
ALTER TABLE t DROP title CASCADE;
= ALTER TABLE
SELECT * FROM t ORDER BY id;
: total numeric | id integer | price numeric | count integer | twice integer | doc jsonb
| 1.25 | 2 | 1.25 | 1 | 0 | [1]
| 28.00 | 5 | 7.0 | 4 | 10 | [4]
| 9.00 | 10 | 3 | 3 | 20 | [3]
| 11.00 | 11 | 11 | 1 | 22 | [1]
| 12.00 | 12 | 12 | 1 | 24 | [1]

-- As a key, and after the action of a foreign key.
CREATE TABLE c (t int REFERENCES t ON UPDATE CASCADE ON DELETE SET NULL, k int GENERATED ALWAYS AS (coalesce(-t, 0)) STORED PRIMARY KEY);
= CREATE TABLE
CREATE TABLE g (k int REFERENCES c ON UPDATE CASCADE);
= CREATE TABLE
INSERT INTO c VALUES (11), (12);
= INSERT 0 2
INSERT INTO g VALUES (-11), (-12);
= INSERT 0 2
UPDATE t SET id = 13 WHERE id = 11;
= UPDATE 1
DELETE FROM t WHERE id = 12;
= DELETE 1
SELECT * FROM c JOIN g USING (k);
: k integer | t integer
| -13 | 13
| 0 | NULL

CREATE TABLE bad (a int, b int GENERATED ALWAYS AS (b) STORED);
! 42P17
CREATE TABLE bad (a int GENERATED ALWAYS AS (b) STORED, b int GENERATED ALWAYS AS (1) STORED);
! 42P17
CREATE TABLE bad (a float8 GENERATED ALWAYS AS (random()) STORED);
! 42P17
CREATE TABLE bad (a int GENERATED ALWAYS AS (z) STORED);
! 42703
CREATE TABLE bad (a int GENERATED ALWAYS AS (true) STORED);
! 42804
CREATE TABLE bad (a int GENERATED ALWAYS AS ((SELECT 1)) STORED);
! 0A000
CREATE TABLE unstored (a int GENERATED ALWAYS AS (1));
= CREATE TABLE
CREATE TABLE bad (a int DEFAULT 1 GENERATED ALWAYS AS (1) STORED);
! 42601
CREATE TABLE bad (a int GENERATED ALWAYS AS (1) STORED REFERENCES t ON DELETE SET NULL);
! 42601

CREATE TABLE written (n int PRIMARY KEY, f float8, shown text GENERATED ALWAYS AS (n || ' ' || f || f::text) STORED);
= CREATE TABLE
INSERT INTO written VALUES (1, 0.1) RETURNING shown;
: shown text
| 1 0.10.1
= INSERT 0 1
MERGE INTO written USING (VALUES (1), (2)) s (n) ON written.n = s.n
    WHEN MATCHED THEN UPDATE SET f = 2 WHEN NOT MATCHED THEN INSERT VALUES (s.n, 3);
= MERGE 2
SELECT shown FROM written ORDER BY n;
: shown text
| 1 22
| 2 33
CREATE DOMAIN small AS int CHECK (VALUE < 10);
= CREATE DOMAIN
CREATE TYPE two AS (a int, b int);
= CREATE TYPE
CREATE TABLE typed (n int, s small GENERATED ALWAYS AS (n * 2) STORED, t two GENERATED ALWAYS AS ((n, n + 1)) STORED);
= CREATE TABLE
INSERT INTO typed VALUES (1) RETURNING s, t::text;
: s integer | t text
| 2 | (1,2)
= INSERT 0 1
INSERT INTO typed VALUES (5);
! 23514
