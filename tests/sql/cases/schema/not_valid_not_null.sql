-- A NOT NULL constraint that is NOT VALID holds for new rows only.

CREATE TABLE t (id int PRIMARY KEY, a int, b text);
= CREATE TABLE
INSERT INTO t VALUES (1, NULL, NULL), (2, 2, 'x');
= INSERT 0 2
ALTER TABLE t ADD CONSTRAINT has_a NOT NULL a NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD NOT NULL b NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD NOT NULL b NOT VALID;
= ALTER TABLE
ALTER TABLE t ADD CONSTRAINT other NOT NULL a NOT VALID;
! 55000
CREATE VIEW rules AS
  SELECT conrelid::regclass::text AS rel, conname::text, convalidated, conislocal, pg_get_constraintdef(oid) AS def
  FROM pg_constraint WHERE contype IN ('n', 'c') AND connamespace = 'public'::regnamespace;
= CREATE VIEW
SELECT * FROM rules ORDER BY 1, 2;
: rel text | conname text | convalidated boolean | conislocal boolean | def text
| t | has_a | f | t | NOT NULL a NOT VALID
| t | t_b_not_null | f | t | NOT NULL b NOT VALID
| t | t_id_not_null | t | t | NOT NULL id
SELECT attname::text, attnotnull FROM pg_attribute WHERE attrelid = 't'::regclass AND attnum > 0 ORDER BY attnum;
: attname text | attnotnull boolean
| id | t
| a | t
| b | t
SELECT id FROM t WHERE a IS NULL;
: id integer
| 1
SELECT count(a), count(*) FROM t;
: count bigint | count bigint
| 1 | 2
INSERT INTO t VALUES (3, NULL, 'x');
! 23502
INSERT INTO t VALUES (2, NULL, 'x') ON CONFLICT DO NOTHING;
! 23502
UPDATE t SET b = 'y' WHERE id = 1;
! 23502
UPDATE t SET a = NULL WHERE id = 2;
! 23502
ALTER TABLE t VALIDATE CONSTRAINT has_a;
! 23502
ALTER TABLE t ALTER a SET NOT NULL;
! 23502

-- It outlasts changes of its column, and a copy of it is valid.
COMMENT ON CONSTRAINT has_a ON t IS 'needed';
= COMMENT
ALTER TABLE t ALTER a TYPE numeric;
= ALTER TABLE
ALTER TABLE t RENAME a TO amount;
= ALTER TABLE
ALTER TABLE t RENAME CONSTRAINT has_a TO has_amount;
= ALTER TABLE
ALTER TABLE t DROP CONSTRAINT t_pkey;
= ALTER TABLE
ALTER TABLE t ADD PRIMARY KEY (amount);
! 55000
CREATE TABLE copied (LIKE t INCLUDING ALL);
= CREATE TABLE
SELECT * FROM rules ORDER BY 1, 2;
: rel text | conname text | convalidated boolean | conislocal boolean | def text
| copied | has_amount | t | t | NOT NULL amount
| copied | t_b_not_null | t | t | NOT NULL b
| copied | t_id_not_null | t | t | NOT NULL id
| t | has_amount | f | t | NOT NULL amount NOT VALID
| t | t_b_not_null | f | t | NOT NULL b NOT VALID
| t | t_id_not_null | t | t | NOT NULL id
INSERT INTO t VALUES (3, NULL, 'x');
! 23502
UPDATE t SET amount = 1, b = '' WHERE id = 1;
= UPDATE 1
ALTER TABLE t VALIDATE CONSTRAINT has_amount;
= ALTER TABLE
SELECT obj_description(oid, 'pg_constraint') FROM pg_constraint WHERE conname = 'has_amount' AND conrelid = 't'::regclass;
: obj_description text
| needed
ALTER TABLE t DROP CONSTRAINT t_b_not_null;
= ALTER TABLE
INSERT INTO t VALUES (3, 3, NULL);
= INSERT 0 1
SELECT * FROM rules WHERE rel = 't' ORDER BY 2;
: rel text | conname text | convalidated boolean | conislocal boolean | def text
| t | has_amount | t | t | NOT NULL amount
| t | t_id_not_null | t | t | NOT NULL id
ALTER TABLE t ADD NOT NULL b NOT VALID;
= ALTER TABLE
ALTER TABLE t ALTER b DROP NOT NULL;
= ALTER TABLE
INSERT INTO t VALUES (4, 4, NULL);
= INSERT 0 1
ALTER TABLE t ADD NOT NULL b NOT VALID;
= ALTER TABLE
ALTER TABLE t DROP b;
= ALTER TABLE
SELECT * FROM rules WHERE rel = 't' ORDER BY 2;
: rel text | conname text | convalidated boolean | conislocal boolean | def text
| t | has_amount | t | t | NOT NULL amount
| t | t_id_not_null | t | t | NOT NULL id
DROP TABLE t, copied;
= DROP TABLE

-- Partitions.
CREATE TABLE p (id int, a int) PARTITION BY LIST (id);
= CREATE TABLE
CREATE TABLE p1 PARTITION OF p FOR VALUES IN (1);
= CREATE TABLE
CREATE TABLE p2 PARTITION OF p (a NOT NULL) FOR VALUES IN (2);
= CREATE TABLE
INSERT INTO p VALUES (1, NULL);
= INSERT 0 1
ALTER TABLE p ADD CONSTRAINT has_a NOT NULL a NOT VALID;
= ALTER TABLE
CREATE TABLE p3 PARTITION OF p FOR VALUES IN (3);
= CREATE TABLE
CREATE TABLE p4 (id int, a int);
= CREATE TABLE
ALTER TABLE p ATTACH PARTITION p4 FOR VALUES IN (4);
! 42804
ALTER TABLE p4 ADD CONSTRAINT own NOT NULL a NOT VALID;
= ALTER TABLE
ALTER TABLE p ATTACH PARTITION p4 FOR VALUES IN (4);
= ALTER TABLE
SELECT * FROM rules ORDER BY 1, 2;
: rel text | conname text | convalidated boolean | conislocal boolean | def text
| p | has_a | f | t | NOT NULL a NOT VALID
| p1 | has_a | f | f | NOT NULL a NOT VALID
| p2 | p2_a_not_null | t | t | NOT NULL a
| p3 | has_a | t | f | NOT NULL a
| p4 | own | f | f | NOT NULL a NOT VALID
INSERT INTO p VALUES (1, NULL);
! 23502
ALTER TABLE p1 ALTER a DROP NOT NULL;
! 42P16
ALTER TABLE p VALIDATE CONSTRAINT has_a;
! 23502
DELETE FROM p;
= DELETE 1
ALTER TABLE p VALIDATE CONSTRAINT has_a;
= ALTER TABLE
SELECT * FROM rules ORDER BY 1, 2;
: rel text | conname text | convalidated boolean | conislocal boolean | def text
| p | has_a | t | t | NOT NULL a
| p1 | has_a | t | f | NOT NULL a
| p2 | p2_a_not_null | t | t | NOT NULL a
| p3 | has_a | t | f | NOT NULL a
| p4 | own | t | f | NOT NULL a
CREATE TABLE p5 (id int, a int);
= CREATE TABLE
ALTER TABLE p5 ADD NOT NULL a NOT VALID;
= ALTER TABLE
ALTER TABLE p ATTACH PARTITION p5 FOR VALUES IN (5);
! 42P17
