-- Cursors and prepared statements.
CREATE TABLE t (a int PRIMARY KEY, b text);
= CREATE TABLE
INSERT INTO t SELECT n, 'row ' || n FROM generate_series(1, 6) n;
= INSERT 0 6
DECLARE c CURSOR FOR SELECT 1;
! 25P01
FETCH c;
! 34000
BEGIN;
= BEGIN
DECLARE c SCROLL CURSOR FOR SELECT a FROM t ORDER BY a;
= DECLARE CURSOR
FETCH 0 c;
: a integer
= FETCH 0
FETCH c;
: a integer
| 1
= FETCH 1
FETCH FORWARD 2 FROM c;
: a integer
| 2
| 3
= FETCH 2
FETCH 0 IN c;
: a integer
| 3
= FETCH 1
FETCH PRIOR c;
: a integer
| 2
= FETCH 1
FETCH RELATIVE 2 c;
: a integer
| 4
= FETCH 1
FETCH ABSOLUTE -2 c;
: a integer
| 5
= FETCH 1
FETCH BACKWARD 2 c;
: a integer
| 4
| 3
= FETCH 2
FETCH -1 c;
: a integer
| 2
= FETCH 1
MOVE ALL c;
= MOVE 4
FETCH NEXT c;
: a integer
= FETCH 0
FETCH BACKWARD c;
: a integer
| 6
= FETCH 1
FETCH FIRST c;
: a integer
| 1
= FETCH 1
MOVE BACKWARD ALL c;
= MOVE 0
FETCH LAST c;
: a integer
| 6
= FETCH 1
MOVE ABSOLUTE 0 c;
= MOVE 0
FETCH ABSOLUTE 9 c;
: a integer
= FETCH 0
FETCH RELATIVE -1 c;
: a integer
| 6
= FETCH 1
SAVEPOINT s;
= SAVEPOINT
DECLARE inner_one CURSOR FOR VALUES (1);
= DECLARE CURSOR
DECLARE c CURSOR FOR SELECT 1;
! 42P03
ROLLBACK TO s;
= ROLLBACK
FETCH inner_one;
! 34000
ROLLBACK TO s;
= ROLLBACK
DECLARE forward_only NO SCROLL CURSOR FOR SELECT a FROM t ORDER BY a;
= DECLARE CURSOR
FETCH ABSOLUTE 2 forward_only;
: a integer
| 2
= FETCH 1
FETCH PRIOR forward_only;
! 55000
ROLLBACK TO s;
= ROLLBACK
DECLARE kept CURSOR WITH HOLD FOR SELECT a, b FROM t ORDER BY a;
= DECLARE CURSOR
DELETE FROM t WHERE a > 4;
= DELETE 2
COMMIT;
= COMMIT
FETCH c;
! 34000
MOVE 4 kept;
= MOVE 4
FETCH ALL kept;
: a integer | b text
| 5 | row 5
| 6 | row 6
= FETCH 2
BEGIN;
= BEGIN
DECLARE lost CURSOR WITH HOLD FOR TABLE t;
= DECLARE CURSOR
ROLLBACK;
= ROLLBACK
FETCH lost;
! 34000
CLOSE kept;
= CLOSE CURSOR
CLOSE kept;
! 34000
CLOSE ALL;
= CLOSE CURSOR ALL
DECLARE c CURSOR WITH HOLD FOR DELETE FROM t;
! 42601
DECLARE c CURSOR WITH HOLD FOR WITH gone AS (SELECT 1) DELETE FROM t;
! 42601

PREPARE find (int, varchar(3)) AS SELECT a, b, $2 AS given FROM t WHERE a = $1;
= PREPARE
PREPARE find AS SELECT 1;
! 42P05
EXECUTE find (1 + 1, 'x');
: a integer | b text | given character varying
| 2 | row 2 | x
EXECUTE find ('3', NULL);
: a integer | b text | given character varying
| 3 | row 3 | NULL
EXECUTE find (1.6, 5);
: a integer | b text | given character varying
| 2 | row 2 | 5
EXECUTE find (1);
! 42601
EXECUTE find (true, 'x');
! 42804
EXECUTE find ('one', 'x');
! 22P02
PREPARE add AS INSERT INTO t VALUES ($1, $2) RETURNING a;
= PREPARE
EXECUTE add (10, 'ten');
: a integer
| 10
= INSERT 0 1
EXECUTE add (10, 'ten');
! 23505
PREPARE none_given AS SELECT count(*) FROM t;
= PREPARE
EXECUTE none_given;
: count bigint
| 5
PREPARE wrong AS SELECT nope FROM t;
! 42703
PREPARE wrong AS DROP TABLE t;
! 42601
DEALLOCATE find;
= DEALLOCATE
EXECUTE find (1, 'x');
! 26000
DEALLOCATE PREPARE find;
! 26000
DEALLOCATE ALL;
= DEALLOCATE ALL
EXECUTE none_given;
! 26000
UNLISTEN *;
= UNLISTEN
DISCARD PLANS;
= DISCARD PLANS
BEGIN;
= BEGIN
DISCARD ALL;
! 25001
ROLLBACK;
= ROLLBACK
DISCARD ALL;
= DISCARD ALL

-- set_config and the application's own settings.
SELECT set_config('TimeZone', 'Asia/Tokyo', false);
: set_config text
| Asia/Tokyo
SHOW timezone;
: TimeZone text
| Asia/Tokyo
= SHOW
BEGIN;
= BEGIN
SELECT set_config('app.tenant', '7', true), set_config('statement_timeout', '90000', false);
: set_config text | set_config text
| 7 | 90s
SELECT current_setting('app.tenant'), current_setting('statement_timeout');
: current_setting text | current_setting text
| 7 | 90s
COMMIT;
= COMMIT
SELECT nullif(current_setting('app.tenant', true), ''), current_setting('statement_timeout');
: nullif text | current_setting text
| NULL | 90s
SELECT set_config('statement_timeout', NULL, false);
: set_config text
| 0
SELECT set_config('nope', '1', false);
! 42704
SELECT set_config('row_security', 'maybe', false);
! 22023
SELECT set_config('search_path', '', false);
: set_config text
| ""
SELECT a FROM t;
! 42P01
SET "App".name = 'Shop';
= SET
SELECT current_setting('app.NAME');
: current_setting text
| Shop
SELECT pg_is_in_recovery();
: pg_is_in_recovery boolean
| f

-- Advisory locks are counted.
SELECT pg_try_advisory_lock(1), pg_try_advisory_lock(1), pg_try_advisory_lock_shared(1, 2);
: pg_try_advisory_lock boolean | pg_try_advisory_lock boolean | pg_try_advisory_lock_shared boolean
| t | t | t
SELECT pg_advisory_unlock(1), pg_advisory_unlock(1), pg_advisory_unlock(1), pg_advisory_unlock(1, 2);
: pg_advisory_unlock boolean | pg_advisory_unlock boolean | pg_advisory_unlock boolean | pg_advisory_unlock boolean
| t | t | f | f
SELECT pg_advisory_unlock_all() IS NULL, pg_advisory_unlock_shared(1, 2);
: ?column? boolean | pg_advisory_unlock_shared boolean
| f | f

-- A locking cursor leaves out the rows that its transaction has changed before they are fetched.
RESET search_path;
= RESET
CREATE TABLE seats (hall int, number int, price float8, PRIMARY KEY (hall, number));
= CREATE TABLE
INSERT INTO seats SELECT 1, n, 10 FROM generate_series(1, 7) AS n;
= INSERT 0 7
BEGIN;
= BEGIN
UPDATE seats SET price = 'NaN' WHERE number IN (5, 6);
= UPDATE 2
DECLARE free CURSOR FOR SELECT number, price FROM seats ORDER BY number FOR UPDATE;
= DECLARE CURSOR
FETCH free;
: number integer | price double precision
| 1 | 10
= FETCH 1
UPDATE seats SET price = price WHERE number IN (1, 2);
= UPDATE 2
DELETE FROM seats WHERE number = 3;
= DELETE 1
INSERT INTO seats VALUES (1, 8, 10);
= INSERT 0 1
SAVEPOINT tried;
= SAVEPOINT
UPDATE seats SET price = 0 WHERE number = 4;
= UPDATE 1
ROLLBACK TO tried;
= ROLLBACK
UPDATE seats SET price = 1 WHERE number = 6;
= UPDATE 1
FETCH ABSOLUTE 2 FROM free;
: number integer | price double precision
| 4 | 10
= FETCH 1
FETCH ALL FROM free;
: number integer | price double precision
| 5 | NaN
| 7 | 10
= FETCH 2
ROLLBACK;
= ROLLBACK
