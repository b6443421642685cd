-- Views, and what depends on what.
CREATE TABLE items (id integer PRIMARY KEY, name varchar(20), price numeric(6, 2), spare text);
= CREATE TABLE
INSERT INTO items VALUES (1, 'pen', 1.5, NULL), (2, 'ink', 7, NULL), (3, 'pad', 3, 'x');
= INSERT 0 3
CREATE VIEW cheap AS SELECT id, name, price * 2 AS twice FROM items WHERE price < 5;
= CREATE VIEW
CREATE VIEW everything AS SELECT * FROM items;
= CREATE VIEW
CREATE VIEW totals (n, total) AS WITH c AS (SELECT twice FROM cheap) SELECT count(*), sum(twice) FROM c;
= CREATE VIEW
SELECT * FROM cheap ORDER BY id;
: id integer | name character varying | twice numeric
| 1 | pen | 3.00
| 3 | pad | 6.00
SELECT * FROM totals;
: n bigint | total numeric
| 2 | 9.00
SELECT a.name, b.name FROM cheap a JOIN cheap b ON a.id < b.id;
: name character varying | name character varying
| pen | pad
SELECT name, (SELECT twice FROM cheap WHERE cheap.id = items.id) FROM items ORDER BY id;
: name character varying | twice numeric
| pen | 3.00
| ink | NULL
| pad | 6.00
SELECT public.cheap.name FROM public.cheap WHERE id = 3;
: name character varying
| pad
WITH items AS (SELECT 9 AS id) SELECT count(*) FROM cheap;
: count bigint
| 2
SELECT x FROM cheap AS c (x) ORDER BY x;
: x integer
| 1
| 3
CREATE VIEW cheap AS SELECT 1;
! 42P07
CREATE TABLE cheap (id integer);
! 42P07
CREATE INDEX cheap ON items (name);
! 42P07
CREATE VIEW items AS SELECT 1;
! 42P07
CREATE OR REPLACE VIEW items AS SELECT 1;
! 42809
CREATE VIEW bad AS SELECT id, id FROM items;
! 42701
CREATE VIEW bad (a, b) AS SELECT 1;
! 42601
CREATE VIEW bad AS SELECT missing FROM items;
! 42703
CREATE VIEW bad AS SELECT ROW(1, 2) AS r;
! 42P16

CREATE OR REPLACE VIEW cheap AS SELECT id, name FROM items;
! 42P16
CREATE OR REPLACE VIEW cheap AS SELECT id, name, price::text AS twice FROM items;
! 42P16
CREATE OR REPLACE VIEW cheap AS SELECT id, name, price * 2 AS twice, 'new' AS extra FROM items WHERE price < 2;
= CREATE VIEW
SELECT * FROM cheap ORDER BY id;
: id integer | name character varying | twice numeric | extra text
| 1 | pen | 3.00 | new
SELECT * FROM totals;
: n bigint | total numeric
| 1 | 3.00

-- A view keeps its meaning when names change.
ALTER TABLE items ADD added integer DEFAULT 4;
= ALTER TABLE
ALTER TABLE items RENAME name TO title;
= ALTER TABLE
ALTER TABLE items RENAME TO goods;
= ALTER TABLE
CREATE TABLE items (other integer);
= CREATE TABLE
ALTER VIEW cheap RENAME TO bargains;
= ALTER VIEW
CREATE SCHEMA s;
= CREATE SCHEMA
ALTER TABLE goods SET SCHEMA s;
= ALTER TABLE
ALTER VIEW totals SET SCHEMA s;
= ALTER VIEW
SELECT * FROM everything ORDER BY id;
: id integer | name character varying | price numeric | spare text
| 1 | pen | 1.50 | NULL
| 2 | ink | 7.00 | NULL
| 3 | pad | 3.00 | x
SET search_path = s;
= SET
SELECT * FROM totals;
: n bigint | total numeric
| 1 | 3.00
RESET search_path;
= RESET
TRUNCATE s.goods;
= TRUNCATE TABLE
SELECT * FROM s.totals;
: n bigint | total numeric
| 0 | NULL
INSERT INTO s.goods VALUES (1, 'pen', 1.5);
= INSERT 0 1

DROP TABLE s.goods;
! 2BP01
DROP VIEW bargains;
! 2BP01
DROP TABLE bargains;
! 42809
DROP VIEW items;
! 42809
DROP VIEW missing;
! 42P01
DROP VIEW IF EXISTS missing;
= DROP VIEW
TRUNCATE bargains;
! 42809
ALTER TABLE s.goods DROP spare;
! 2BP01
ALTER TABLE s.goods ALTER price TYPE numeric(8, 2);
! 0A000
ALTER TABLE s.goods ALTER added TYPE text;
= ALTER TABLE
ALTER TABLE s.goods DROP added;
= ALTER TABLE
ALTER TABLE s.goods DROP spare CASCADE;
= ALTER TABLE
SELECT * FROM everything;
! 42P01
SELECT * FROM bargains;
: id integer | name character varying | twice numeric | extra text
| 1 | pen | 3.00 | new
BEGIN;
= BEGIN
DROP TABLE s.goods CASCADE;
= DROP TABLE
SAVEPOINT a;
= SAVEPOINT
SELECT * FROM s.totals;
! 42P01
ROLLBACK TO a;
= ROLLBACK
CREATE VIEW bargains AS SELECT 'other' AS a;
= CREATE VIEW
SELECT * FROM bargains;
: a text
| other
ROLLBACK TO a;
= ROLLBACK
SELECT * FROM bargains;
! 42P01
ROLLBACK;
= ROLLBACK
SELECT * FROM s.totals;
: n bigint | total numeric
| 1 | 3.00
DROP VIEW bargains, s.totals;
= DROP VIEW
DROP TABLE s.goods;
= DROP TABLE

-- Columns that only a join, a subquery or a set operation reads.
CREATE TABLE a (k integer, x integer, y integer, z integer, free integer);
= CREATE TABLE
CREATE VIEW reads AS SELECT 1 AS one FROM a JOIN a b USING (k) WHERE EXISTS (SELECT FROM a WHERE x > 0) UNION SELECT y FROM a;
= CREATE VIEW
CREATE VIEW sorted AS SELECT 1 AS one FROM a ORDER BY z;
= CREATE VIEW
ALTER TABLE a DROP k;
! 2BP01
ALTER TABLE a DROP x;
! 2BP01
ALTER TABLE a DROP y;
! 2BP01
ALTER TABLE a DROP z;
! 2BP01
ALTER TABLE a DROP free;
= ALTER TABLE
SELECT * FROM reads;
: one integer

CREATE VIEW one AS SELECT 1 AS n;
= CREATE VIEW
CREATE VIEW two AS SELECT n FROM one;
= CREATE VIEW
CREATE OR REPLACE VIEW one AS SELECT n FROM two;
= CREATE VIEW
SELECT * FROM two;
! 42P17
DROP VIEW one CASCADE;
= DROP VIEW
SELECT * FROM two;
! 42P01
CREATE VIEW own_tables AS SELECT relname FROM pg_class WHERE relkind = 'r' AND relnamespace = 'public'::regnamespace;
= CREATE VIEW
SELECT * FROM own_tables ORDER BY 1;
: relname name
| a
| items

CREATE VIEW names AS SELECT relname AS name, 1 AS n FROM own_tables;
= CREATE VIEW
ALTER VIEW own_tables RENAME COLUMN relname TO title;
= ALTER VIEW
ALTER VIEW names RENAME name TO n;
! 42701
ALTER VIEW names RENAME missing TO x;
! 42703
SELECT title, name FROM own_tables JOIN names ON title = name ORDER BY 1;
: title name | name name
| a | a
| items | items
ALTER TABLE IF EXISTS names ADD x integer;
! 42809
