CREATE TYPE region AS ENUM ('north', 'south');
= CREATE TYPE
CREATE TABLE sales (id int PRIMARY KEY, region region, amount numeric(6,2), note text);
= CREATE TABLE
INSERT INTO sales VALUES (1, 'north', 10), (2, 'north', 5.5), (3, 'south', 7);
= INSERT 0 3
CREATE MATERIALIZED VIEW totals (area) AS SELECT region, sum(amount) AS total FROM sales GROUP BY region WITH NO DATA;
= CREATE MATERIALIZED VIEW
CREATE MATERIALIZED VIEW IF NOT EXISTS totals AS SELECT 1;
= CREATE MATERIALIZED VIEW
CREATE VIEW best AS SELECT max(total) FROM totals;
= CREATE VIEW
TABLE best;
! 55000
REFRESH MATERIALIZED VIEW CONCURRENTLY totals;
! 0A000
REFRESH MATERIALIZED VIEW totals;
= REFRESH MATERIALIZED VIEW
CREATE MATERIALIZED VIEW northern AS SELECT id, amount FROM sales WHERE region = 'north';
= SELECT 2
INSERT INTO sales VALUES (4, 'south', 20);
= INSERT 0 1
TABLE totals;
: area region | total numeric
| north | 15.50
| south | 7.00
REFRESH MATERIALIZED VIEW CONCURRENTLY totals;
! 55000
CREATE UNIQUE INDEX totals_area ON totals (area);
= CREATE INDEX
REFRESH MATERIALIZED VIEW CONCURRENTLY totals WITH NO DATA;
! 42601
REFRESH MATERIALIZED VIEW CONCURRENTLY totals;
= REFRESH MATERIALIZED VIEW
SELECT total, (TABLE best) FROM totals WHERE area = 'south';
: total numeric | max numeric
| 27.00 | 27.00
BEGIN;
= BEGIN
DELETE FROM sales;
= DELETE 4
REFRESH MATERIALIZED VIEW totals;
= REFRESH MATERIALIZED VIEW
TABLE totals;
: area region | total numeric
ROLLBACK;
= ROLLBACK
TABLE totals;
: area region | total numeric
| north | 15.50
| south | 27.00
CREATE UNIQUE INDEX ON northern (amount);
= CREATE INDEX
INSERT INTO sales VALUES (5, 'north', 10);
= INSERT 0 1
REFRESH MATERIALIZED VIEW northern;
! 23505
DELETE FROM sales WHERE id = 5;
= DELETE 1
TABLE northern;
: id integer | amount numeric
| 1 | 10.00
| 2 | 5.50

-- Only a refresh changes it.
INSERT INTO totals VALUES ('north', 1);
! 42809
WITH gone AS (DELETE FROM totals RETURNING 1) TABLE gone;
! 42809
TRUNCATE totals;
! 42809
SELECT * FROM totals FOR UPDATE;
! 42809
ALTER TABLE totals ADD extra int;
! 42809
CREATE TABLE child (area region REFERENCES totals (area));
! 42809
DROP TABLE totals;
! 42809
DROP VIEW totals;
! 42809
DROP MATERIALIZED VIEW sales;
! 42809
REFRESH MATERIALIZED VIEW sales;
! 0A000

-- It follows what it uses, and keeps that from being dropped.
ALTER TABLE sales RENAME amount TO price;
= ALTER TABLE
ALTER TABLE sales RENAME TO orders;
= ALTER TABLE
ALTER TYPE region RENAME VALUE 'north' TO 'upper';
= ALTER TYPE
ALTER TABLE orders DROP note;
= ALTER TABLE
ALTER TABLE orders DROP price;
! 2BP01
ALTER TABLE orders ALTER price TYPE float;
! 0A000
ALTER MATERIALIZED VIEW northern RENAME COLUMN amount TO paid;
= ALTER MATERIALIZED VIEW
ALTER MATERIALIZED VIEW northern RENAME TO upper_orders;
= ALTER MATERIALIZED VIEW
COMMENT ON MATERIALIZED VIEW upper_orders IS 'Kept';
= COMMENT
REFRESH MATERIALIZED VIEW upper_orders;
= REFRESH MATERIALIZED VIEW
SELECT *, obj_description('upper_orders'::regclass) FROM upper_orders;
: id integer | paid numeric | obj_description text
| 1 | 10.00 | Kept
| 2 | 5.50 | Kept
REFRESH MATERIALIZED VIEW totals WITH NO DATA;
= REFRESH MATERIALIZED VIEW
SELECT matviewname, hasindexes, ispopulated FROM pg_matviews;
: matviewname name | hasindexes boolean | ispopulated boolean
| totals | t | f
| upper_orders | t | t
SELECT relkind, relispopulated, relhastriggers FROM pg_class WHERE relname = 'totals';
: relkind "char" | relispopulated boolean | relhastriggers boolean
| m | f | f
SELECT table_name::text FROM information_schema.tables WHERE table_schema = 'public';
: table_name text
| best
| orders

-- A refresh runs as the owner.
CREATE ROLE view_keeper;
= CREATE ROLE
ALTER MATERIALIZED VIEW totals OWNER TO view_keeper;
= ALTER MATERIALIZED VIEW
REFRESH MATERIALIZED VIEW totals;
! 42501
GRANT SELECT ON orders TO view_keeper;
= GRANT
ALTER TABLE orders ENABLE ROW LEVEL SECURITY;
= ALTER TABLE
CREATE POLICY small ON orders USING (price < 8);
= CREATE POLICY
REFRESH MATERIALIZED VIEW totals;
= REFRESH MATERIALIZED VIEW
SET ROLE view_keeper;
= SET
TABLE totals;
: area region | total numeric
| upper | 5.50
| south | 7.00
TABLE upper_orders;
! 42501
REFRESH MATERIALIZED VIEW upper_orders;
! 42501
RESET ROLE;
= RESET
DROP MATERIALIZED VIEW totals;
! 2BP01
DROP TABLE orders;
! 2BP01
DROP TABLE orders CASCADE;
= DROP TABLE
SELECT count(*) FROM pg_matviews;
: count bigint
| 0
DROP ROLE view_keeper;
= DROP ROLE
