-- A cursor calls volatile functions only for the rows that are fetched.
CREATE TABLE t (a int PRIMARY KEY, b int);
= CREATE TABLE
INSERT INTO t SELECT n, n / 2 FROM generate_series(1, 6) n;
= INSERT 0 6
CREATE SEQUENCE s;
= CREATE SEQUENCE
BEGIN;
= BEGIN
DECLARE c CURSOR FOR SELECT a, nextval('s') FROM t ORDER BY a;
= DECLARE CURSOR
SELECT last_value, is_called FROM s;
: last_value bigint | is_called boolean
| 1 | f
FETCH 2 c;
: a integer | nextval bigint
| 1 | 1
| 2 | 2
= FETCH 2
SELECT nextval('s');
: nextval bigint
| 3
DELETE FROM t;
= DELETE 6
MOVE 1 c;
= MOVE 1
FETCH c;
: a integer | nextval bigint
| 4 | 5
= FETCH 1
SELECT last_value, is_called FROM s;
: last_value bigint | is_called boolean
| 5 | t
ALTER SEQUENCE s RESTART WITH 100;
= ALTER SEQUENCE
FETCH ALL c;
: a integer | nextval bigint
| 5 | 100
| 6 | 101
= FETCH 2
ROLLBACK;
= ROLLBACK

-- Filters, limits, sorts and joins, after the transaction's own changes.
BEGIN ISOLATION LEVEL REPEATABLE READ;
= BEGIN
UPDATE t SET b = b + 1;
= UPDATE 6
DECLARE c CURSOR FOR SELECT n, nextval('s') FROM generate_series(1, 100) n WHERE nextval('s') % 3 > 0 OFFSET 1 LIMIT 3;
= DECLARE CURSOR
DECLARE d CURSOR FOR SELECT t.a, u.b, nextval('s') FROM t JOIN t u ON u.a = t.b ORDER BY t.a DESC;
= DECLARE CURSOR
FETCH c;
: n integer | nextval bigint
| 4 | 11
= FETCH 1
FETCH d;
: a integer | b integer | nextval bigint
| 6 | 3 | 12
= FETCH 1
SAVEPOINT p;
= SAVEPOINT
DELETE FROM t;
= DELETE 6
FETCH d;
: a integer | b integer | nextval bigint
| 5 | 2 | 13
= FETCH 1
ROLLBACK TO p;
= ROLLBACK
FETCH ALL c;
: n integer | nextval bigint
| 5 | 15
| 6 | 17
= FETCH 2
FETCH d;
: a integer | b integer | nextval bigint
| 4 | 2 | 18
= FETCH 1
COMMIT;
= COMMIT
SELECT last_value, is_called FROM s;
: last_value bigint | is_called boolean
| 18 | t

-- Advisory locks.
BEGIN;
= BEGIN
DECLARE c CURSOR FOR SELECT pg_try_advisory_lock(a) FROM t ORDER BY a;
= DECLARE CURSOR
FETCH c;
: pg_try_advisory_lock boolean
| t
= FETCH 1
SELECT pg_advisory_unlock(1), pg_advisory_unlock(2);
: pg_advisory_unlock boolean | pg_advisory_unlock boolean
| t | f
COMMIT;
= COMMIT

-- A commit computes the rest of a held cursor.
BEGIN;
= BEGIN
DECLARE c NO SCROLL CURSOR WITH HOLD FOR SELECT nextval('s') FROM t;
= DECLARE CURSOR
DECLARE d CURSOR WITH HOLD FOR SELECT pg_try_advisory_lock(a) FROM t;
= DECLARE CURSOR
FETCH c;
: nextval bigint
| 19
= FETCH 1
SELECT last_value, is_called FROM s;
: last_value bigint | is_called boolean
| 19 | t
COMMIT;
= COMMIT
SELECT last_value, is_called FROM s;
: last_value bigint | is_called boolean
| 24 | t
SELECT bool_and(pg_advisory_unlock(a)) FROM t;
: bool_and boolean
| t
CLOSE ALL;
= CLOSE CURSOR ALL
DECLARE c CURSOR WITH HOLD FOR SELECT nextval('s') FROM t;
= DECLARE CURSOR
SELECT last_value, is_called FROM s;
: last_value bigint | is_called boolean
| 30 | t
FETCH 2 c;
: nextval bigint
| 25
| 26
= FETCH 2
CLOSE c;
= CLOSE CURSOR

-- SCROLL, and an error in a row that was read ahead.
BEGIN;
= BEGIN
DECLARE c SCROLL CURSOR FOR SELECT a, nextval('s') > 0 FROM t ORDER BY a;
= DECLARE CURSOR
FETCH 2 c;
: a integer | ?column? boolean
| 1 | t
| 2 | t
= FETCH 2
SELECT last_value, is_called FROM s;
: last_value bigint | is_called boolean
| 32 | t
FETCH PRIOR c;
: a integer | ?column? boolean
| 1 | t
= FETCH 1
FETCH LAST c;
: a integer | ?column? boolean
| 6 | t
= FETCH 1
FETCH FIRST c;
: a integer | ?column? boolean
| 1 | t
= FETCH 1
DECLARE d CURSOR FOR SELECT n, nextval('s') > 0 FROM generate_series(1, 5) n WHERE (SELECT 6 / (3 - n)) > 0;
= DECLARE CURSOR
DELETE FROM t;
= DELETE 6
FETCH 2 d;
: n integer | ?column? boolean
| 1 | t
| 2 | t
= FETCH 2
FETCH d;
! 22012
ROLLBACK;
= ROLLBACK
