CREATE TABLE t (id int PRIMARY KEY, code text UNIQUE);
= CREATE TABLE
SAVEPOINT a;
! 25P01
ROLLBACK TO a;
! 25P01
RELEASE a;
! 25P01
BEGIN;
= BEGIN
INSERT INTO t VALUES (1, 'x');
= INSERT 0 1
SAVEPOINT a;
= SAVEPOINT
UPDATE t SET id = 2, code = 'y';
= UPDATE 1
SAVEPOINT b;
= SAVEPOINT
DELETE FROM t;
= DELETE 1
ROLLBACK TO SAVEPOINT b;
= ROLLBACK
SELECT * FROM t;
: id integer | code text
| 2 | y
ROLLBACK TO a;
= ROLLBACK
SELECT * FROM t WHERE code = 'x';
: id integer | code text
| 1 | x
-- Rolling back to a savepoint removes the later ones, keeps that one, and ends the aborted state.
RELEASE b;
! 3B001
RELEASE a;
! 25P02
ROLLBACK TO a;
= ROLLBACK
INSERT INTO t VALUES (2, 'y'), (3, 'x');
! 23505
ROLLBACK TO a;
= ROLLBACK
INSERT INTO t VALUES (2, 'y');
= INSERT 0 1
-- A repeated name hides the earlier savepoint until it is released.
SAVEPOINT a;
= SAVEPOINT
INSERT INTO t VALUES (3, 'z');
= INSERT 0 1
RELEASE SAVEPOINT a;
= RELEASE
SELECT count(*) FROM t;
: count bigint
| 3
ROLLBACK TO A;
= ROLLBACK
COMMIT;
= COMMIT
SELECT * FROM t;
: id integer | code text
| 1 | x

-- READ ONLY ends with the savepoint within which it was set.
CREATE TABLE afterwards (n int);
= CREATE TABLE
BEGIN;
= BEGIN
SAVEPOINT looking;
= SAVEPOINT
SET TRANSACTION READ ONLY;
= SET
SELECT count(*) FROM afterwards;
: count bigint
| 0
RELEASE looking;
= RELEASE
SHOW transaction_read_only;
: transaction_read_only text
| off
= SHOW
INSERT INTO afterwards VALUES (1);
= INSERT 0 1
SET TRANSACTION READ ONLY;
= SET
SAVEPOINT looking;
= SAVEPOINT
RELEASE looking;
= RELEASE
INSERT INTO afterwards VALUES (2);
! 25006
ROLLBACK;
= ROLLBACK
