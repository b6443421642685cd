CREATE TABLE t (id int PRIMARY KEY, a int, s text);
= CREATE TABLE
INSERT INTO t VALUES (1, 1, 'x'), (2, 1, 'X'), (3, NULL, NULL), (4, NULL, NULL);
= INSERT 0 4
CREATE UNIQUE INDEX t_a ON t (a);
! 23505
CREATE INDEX t_a ON t USING btree (a DESC, s ASC);
= CREATE INDEX
CREATE INDEX t_a ON t (s);
! 42P07
CREATE INDEX IF NOT EXISTS t_a ON t (s);
= CREATE INDEX
CREATE UNIQUE INDEX ON t (s);
= CREATE INDEX
INSERT INTO t VALUES (5, 5, 'x');
! 23505
-- A value is free again once its row has changed.
UPDATE t SET s = 'y' WHERE s = 'x';
= UPDATE 1
INSERT INTO t VALUES (5, 5, 'x');
= INSERT 0 1
SELECT id FROM t WHERE s >= 'x' ORDER BY s;
: id integer
| 5
| 1
DROP INDEX t_s_idx;
= DROP INDEX
INSERT INTO t VALUES (6, 6, 'x');
= INSERT 0 1
-- Tables and indexes share one namespace.
CREATE INDEX t ON t (a);
! 42P07
CREATE TABLE t_a (a int);
! 42P07
DROP TABLE t_a;
! 42809
DROP INDEX t;
! 42809
CREATE INDEX ON t (missing);
! 42703
CREATE INDEX ON missing (a);
! 42P01
DROP INDEX missing;
! 42704
DROP INDEX IF EXISTS missing, t_a;
= DROP INDEX
DROP INDEX t_pkey;
! 2BP01
SELECT id FROM t WHERE a = 1;
: id integer
| 2
| 1
