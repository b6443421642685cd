CREATE TABLE aliases (a int2, b int4, c int8, d float(24), e float, f decimal(5), g character varying, h character,
  i timestamptz, j time without time zone, k integer ARRAY, l smallserial);
= CREATE TABLE
SELECT * FROM aliases;
: a smallint | b integer | c bigint | d real | e double precision | f numeric | g character varying | h character | i timestamp with time zone | j time without time zone | k integer[] | l smallint
CREATE TABLE aliases (a int);
! 42P07
CREATE TABLE IF NOT EXISTS aliases (a int);
= CREATE TABLE
CREATE TABLE "Aliases" ("select" int, "A b" text, "a b" text);
= CREATE TABLE
SELECT * FROM "Aliases";
: select integer | A b text | a b text
CREATE TABLE bad (a int, A text);
! 42701
CREATE TABLE bad (a nosuchtype);
! 42704
CREATE TABLE bad (a int PRIMARY KEY, b int PRIMARY KEY);
! 42P16
CREATE TABLE bad (a int, PRIMARY KEY (b));
! 42703
CREATE TABLE bad (a int DEFAULT 'x');
! 22P02
CREATE TABLE bad (a int DEFAULT true);
! 42804
CREATE TABLE bad (a int CHECK (b > 0));
! 42703
CREATE TABLE bad (a int CHECK (a));
! 42804
CREATE TABLE bad (a varchar(0));
! 22023
SELECT * FROM bad;
! 42P01

-- The key need not be the first column. A CHECK that is null passes, and nulls are distinct in UNIQUE.
CREATE TABLE t (low int CHECK (low >= 0), high int, state text DEFAULT lower('NEW') CHECK (state IN ('new', 'old')),
  id int, CONSTRAINT t_key PRIMARY KEY (id), CHECK (low <= high), UNIQUE (low, high));
= CREATE TABLE
INSERT INTO t (id, low, high) VALUES (1, 1, 2), (2, 1, NULL), (3, 1, NULL);
= INSERT 0 3
INSERT INTO t (id, low, high) VALUES (4, 1, 2);
! 23505
INSERT INTO t (id, low, high) VALUES (4, 3, 2);
! 23514
INSERT INTO t (id, state) VALUES (4, 'odd');
! 23514
UPDATE t SET low = low - 2;
! 23514
SELECT * FROM t;
: low integer | high integer | state text | id integer
| 1 | 2 | new | 1
| 1 | NULL | new | 2
| 1 | NULL | new | 3
-- A default is evaluated for each row.
CREATE TABLE tokens (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), at timestamptz NOT NULL DEFAULT now(), n int);
= CREATE TABLE
INSERT INTO tokens (n) VALUES (1), (2), (3);
= INSERT 0 3
SELECT count(DISTINCT id), count(DISTINCT at) FROM tokens;
: count bigint | count bigint
| 3 | 1

-- CREATE TABLE AS copies types, but no constraints or defaults.
CREATE TABLE duplicate AS SELECT id, state, low * 1.5 AS scaled, 'x' AS label FROM t WHERE id < 3;
= SELECT 2
INSERT INTO duplicate (id) VALUES (1);
= INSERT 0 1
SELECT * FROM duplicate;
: id integer | state text | scaled numeric | label text
| 1 | new | 1.5 | x
| 2 | new | 1.5 | x
| 1 | NULL | NULL | NULL
CREATE TABLE shell (x, y) AS SELECT id, state FROM t WITH NO DATA;
= CREATE TABLE AS
SELECT * FROM shell;
: x integer | y text
CREATE TABLE bad AS SELECT 1 AS a, 2 AS a;
! 42701
CREATE TABLE bad AS SELECT 1 / (id - 3) FROM t;
! 22012
SELECT * FROM bad;
! 42P01

ANALYZE t;
= ANALYZE
ANALYZE;
= ANALYZE
TRUNCATE TABLE t, duplicate;
= TRUNCATE TABLE
INSERT INTO t (id, low, high) VALUES (1, 1, 2);
= INSERT 0 1
CREATE TABLE counted (id serial);
= CREATE TABLE
INSERT INTO counted DEFAULT VALUES;
= INSERT 0 1
TRUNCATE counted;
= TRUNCATE TABLE
INSERT INTO counted DEFAULT VALUES RETURNING id;
: id integer
| 2
= INSERT 0 1
DROP TABLE t, missing;
! 42P01
SELECT count(*) FROM t;
: count bigint
| 1
DROP TABLE IF EXISTS t, missing, duplicate;
= DROP TABLE
CREATE TABLE t (other text);
= CREATE TABLE
SELECT * FROM t;
: other text

CREATE TABLE filled (n integer) WITH (fillfactor = 100);
= CREATE TABLE
VACUUM;
= VACUUM
VACUUM filled;
= VACUUM
VACUUM ANALYZE filled, public.filled;
= VACUUM
VACUUM (ANALYZE) filled;
= VACUUM
VACUUM nowhere;
! 42P01
VACUUM filled filled;
! 42601
BEGIN;
= BEGIN
VACUUM filled;
! 25001
ROLLBACK;
= ROLLBACK
