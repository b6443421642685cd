-- Type errors are found before any row is read.
CREATE TABLE t (n int, s text, b bool, day date, u uuid, j json);
= CREATE TABLE
SELECT n = s FROM t;
! 42883
SELECT s + 1 FROM t;
! 42883
SELECT n LIKE '1%' FROM t;
! 42883
SELECT n || n FROM t;
! 42883
SELECT b = 1 FROM t;
! 42883
SELECT u = s FROM t;
! 42883
SELECT n IN (SELECT s FROM t) FROM t;
! 42883
SELECT n IN (1, true) FROM t;
! 42883
SELECT sum(s) FROM t;
! 42883
SELECT length(n) FROM t;
! 42883
SELECT round(n::float8, 2) FROM t;
! 42883
SELECT DISTINCT j FROM t;
! 42883
SELECT j FROM t ORDER BY j;
! 42883
SELECT '1' + '2';
! 42725
SELECT 1 FROM t WHERE n;
! 42804
SELECT b AND n FROM t;
! 42804
SELECT CASE WHEN b THEN n ELSE s END FROM t;
! 42804
SELECT coalesce(n, 'none') FROM t;
! 22P02
SELECT n[1] FROM t;
! 42804
SELECT n = ANY (n) FROM t;
! 42809
SELECT day::int FROM t;
! 42846
SELECT ARRAY[];
! 42P18
SELECT 1 FROM t WHERE n = '';
! 22P02
SELECT 1 FROM t WHERE u = 'abc';
! 22P02
SELECT 1 FROM t WHERE day = 'someday';
! 22007
VALUES (1), (true);
! 42804
UPDATE t SET n = s;
! 42804

-- Errors that depend on the values.
INSERT INTO t (n, s) VALUES (2147483647, 'x'), (0, '1');
= INSERT 0 2
SELECT n + 1 FROM t;
! 22003
SELECT count(*) FROM t WHERE n * 2 > 0;
! 22003
SELECT sum(n + n) FROM t;
! 22003
SELECT max(n::smallint) FROM t;
! 22003
SELECT count(*) FROM t WHERE 1 / n = 0;
! 22012
SELECT sum(1 % n) FROM t;
! 22012
SELECT max(1.0 / n) FROM t;
! 22012
SELECT max(1::float8 / n) FROM t;
! 22012
SELECT max(n * 1e300::float8) FROM t;
! 22003
SELECT s::int FROM t;
! 22P02
SELECT (-n - 1) / -1 FROM t;
! 22003
