-- A generated column that is declared without strict mode adjusts its values in that mode.
SET sql_mode = '';
= 0
CREATE TABLE t (a int, s varchar(9), small tinyint AS (a * 2) STORED, short char(2) AS (s) STORED, n int AS (s) STORED, plain varchar(9) CHARSET ascii AS (s) STORED, q int AS (1 / a) STORED);
= 0
INSERT INTO t (a, s) VALUES (100, '12é'), (0, 'abc');
= 2
UPDATE t SET a = -100 WHERE a = 100;
= 1
ALTER TABLE t ADD d date AS (s) STORED;
= 0
SELECT * FROM t ORDER BY a;
: a integer | s text | small integer | short text | n integer | plain text | q integer | d date
| -100 | 12é | -128 | 12 | 12 | 12? | 0 | 0000-00-00
| 0 | abc | 0 | ab | 0 | abc | NULL | 0000-00-00
ALTER TABLE t DROP d;
= 0
SET sql_mode = DEFAULT;
= 0
INSERT INTO t (a, s) VALUES (1, '123');
! 1406
INSERT IGNORE INTO t (a, s) VALUES (1, '123');
= 1
DELETE FROM t WHERE a = 0;
= 1
SELECT * FROM t ORDER BY a;
: a integer | s text | small integer | short text | n integer | plain text | q integer
| -100 | 12é | -128 | 12 | 12 | 12? | 0
| 1 | 123 | 2 | 12 | 123 | 123 | 1
-- A default with a zero month or day becomes the zero date where it is not allowed.
CREATE TABLE u (at timestamp DEFAULT '2020-05-00');
! 1067
SET sql_mode = 'NO_ZERO_IN_DATE';
= 0
CREATE TABLE u (at timestamp DEFAULT '2020-05-00', day date DEFAULT '2020-00-05');
= 0
INSERT INTO u VALUES ();
= 1
SELECT * FROM u;
: at timestamp | day date
| 0000-00-00 00:00:00 | 0000-00-00
CREATE TABLE w (at timestamp DEFAULT '1000-01-01');
! 1067
SET sql_mode = '';
= 0
ALTER TABLE u ALTER day SET DEFAULT '2020-05-00';
= 0
INSERT INTO u VALUES ();
= 1
SELECT day FROM u ORDER BY day;
: day date
| 0000-00-00
| 2020-05-00
