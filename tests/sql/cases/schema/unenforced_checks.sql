-- A check that is NOT ENFORCED is only recorded.

CREATE TABLE t (a int CHECK (a > 0) NOT ENFORCED, b int, CONSTRAINT ratio CHECK (a / b > 1) NOT ENFORCED, CHECK (b < 9) ENFORCED);
= CREATE TABLE
CREATE VIEW checks AS
  SELECT conrelid::regclass::text AS rel, conname::text, conenforced, convalidated, conkey, pg_get_constraintdef(oid) AS def
  FROM pg_constraint WHERE contype = 'c' AND connamespace = 'public'::regnamespace;
= CREATE VIEW
INSERT INTO t VALUES (-1, 0);
= INSERT 0 1
INSERT INTO t VALUES (1, 9);
! 23514
ALTER TABLE t ADD CONSTRAINT never CHECK (false) NOT ENFORCED;
= ALTER TABLE
SELECT * FROM t WHERE a < 0;
: a integer | b integer
| -1 | 0
ALTER TABLE t VALIDATE CONSTRAINT ratio;
! 55000
ALTER TABLE t ALTER CONSTRAINT ratio ENFORCED;
! 42809
ALTER TABLE t RENAME a TO c;
= ALTER TABLE
ALTER TABLE t ALTER c TYPE numeric;
= ALTER TABLE
CREATE TABLE copied (LIKE t INCLUDING CONSTRAINTS);
= CREATE TABLE
INSERT INTO copied TABLE t;
= INSERT 0 1
SELECT * FROM checks ORDER BY 1, 2;
: rel text | conname text | conenforced boolean | convalidated boolean | conkey smallint[] | def text
| copied | never | f | f | NULL | CHECK (false) NOT ENFORCED
| copied | ratio | f | f | {1,2} | CHECK (((c / (b)::numeric) > (1)::numeric)) NOT ENFORCED
| copied | t_a_check | f | f | {1} | CHECK ((c > (0)::numeric)) NOT ENFORCED
| copied | t_b_check | t | t | {2} | CHECK ((b < 9))
| t | never | f | f | NULL | CHECK (false) NOT ENFORCED
| t | ratio | f | f | {1,2} | CHECK (((c / (b)::numeric) > (1)::numeric)) NOT ENFORCED
| t | t_a_check | f | f | {1} | CHECK ((c > (0)::numeric)) NOT ENFORCED
| t | t_b_check | t | t | {2} | CHECK ((b < 9))
SELECT constraint_name::text, enforced::text FROM information_schema.table_constraints WHERE table_name = 't' ORDER BY 1;
: constraint_name text | enforced text
| never | NO
| ratio | NO
| t_a_check | NO
| t_b_check | YES
ALTER TABLE t DROP b;
= ALTER TABLE
SELECT conname FROM checks WHERE rel = 't' ORDER BY 1;
: conname text
| never
| t_a_check

CREATE TABLE p (a int) PARTITION BY LIST (a);
= CREATE TABLE
CREATE TABLE p1 PARTITION OF p FOR VALUES IN (-1);
= CREATE TABLE
ALTER TABLE p ADD CHECK (a > 0) NOT ENFORCED;
= ALTER TABLE
CREATE TABLE p2 PARTITION OF p DEFAULT;
= CREATE TABLE
INSERT INTO p VALUES (-1), (-2);
= INSERT 0 2
SELECT * FROM checks WHERE rel LIKE 'p%' ORDER BY 1, 2;
: rel text | conname text | conenforced boolean | convalidated boolean | conkey smallint[] | def text
| p | p_a_check | f | f | {1} | CHECK ((a > 0)) NOT ENFORCED
| p1 | p_a_check | f | f | {1} | CHECK ((a > 0)) NOT ENFORCED
| p2 | p_a_check | f | f | {1} | CHECK ((a > 0)) NOT ENFORCED

-- ENFORCED leaves the timing of a foreign key as it is.
CREATE TABLE tree (id int PRIMARY KEY, up int CONSTRAINT up REFERENCES tree INITIALLY DEFERRED);
= CREATE TABLE
ALTER TABLE tree ALTER CONSTRAINT up ENFORCED;
= ALTER TABLE
SELECT condeferred, conenforced FROM pg_constraint WHERE conname = 'up';
: condeferred boolean | conenforced boolean
| t | t
ALTER TABLE tree ALTER CONSTRAINT up NOT DEFERRABLE ENFORCED;
= ALTER TABLE
SELECT condeferred, conenforced FROM pg_constraint WHERE conname = 'up';
: condeferred boolean | conenforced boolean
| f | t
