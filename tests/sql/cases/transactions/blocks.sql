CREATE TABLE t (id serial PRIMARY KEY, n int);
= CREATE TABLE
BEGIN;
= BEGIN
INSERT INTO t (n) VALUES (1), (2);
= INSERT 0 2
UPDATE t SET n = n * 10;
= UPDATE 2
DELETE FROM t WHERE id = 1;
= DELETE 1
SELECT * FROM t;
: id integer | n integer
| 2 | 20
ROLLBACK;
= ROLLBACK
-- A rollback does not return sequence values.
START TRANSACTION;
= START TRANSACTION
INSERT INTO t (n) VALUES (3);
= INSERT 0 1
BEGIN WORK;
= BEGIN
END;
= COMMIT
ABORT;
= ROLLBACK
COMMIT;
= COMMIT
SELECT * FROM t;
: id integer | n integer
| 3 | 3

-- After an error the transaction refuses statements, and COMMIT rolls it back.
BEGIN;
= BEGIN
DELETE FROM t;
= DELETE 1
SELECT 1 / 0;
! 22012
SELECT 1;
! 25P02
SHOW timezone;
! 25P02
SAVEPOINT late;
! 25P02
BEGIN;
! 25P02
SELEC 1;
! 42601
COMMIT;
= ROLLBACK
SELECT count(*) FROM t;
: count bigint
| 1
-- Errors of parsing and of name resolution abort it too.
BEGIN;
= BEGIN
SELEC 1;
! 42601
SELECT 1;
! 25P02
ROLLBACK;
= ROLLBACK
BEGIN;
= BEGIN
SELECT * FROM missing;
! 42P01
SELECT 1;
! 25P02
ROLLBACK;
= ROLLBACK

BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY;
= BEGIN
SHOW transaction_isolation;
: transaction_isolation text
| repeatable read
= SHOW
SELECT n FROM t;
: n integer
| 3
UPDATE t SET n = 0;
! 25006
ROLLBACK;
= ROLLBACK
BEGIN READ ONLY;
= BEGIN
SELECT n FROM t FOR UPDATE;
! 25006
ROLLBACK;
= ROLLBACK
BEGIN;
= BEGIN
SET TRANSACTION ISOLATION LEVEL SERIALIZABLE;
= SET
SHOW TRANSACTION ISOLATION LEVEL;
: transaction_isolation text
| serializable
= SHOW
SELECT n FROM t FOR UPDATE NOWAIT;
: n integer
| 3
SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
! 25001
ROLLBACK;
= ROLLBACK
SHOW transaction_isolation;
: transaction_isolation text
| read committed
= SHOW
