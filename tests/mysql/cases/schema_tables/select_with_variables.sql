-- The query of CREATE TABLE ... SELECT reads variables.
CREATE TABLE t (id int PRIMARY KEY, name varchar(20) COMMENT 'as in a@b');
= 0
INSERT INTO t VALUES (1, 'ann'), (2, 'bob'), (3, 'c@d');
= 3
SET @least = 2, @label = 'new', @rate = 1.5, @n = 0;
= 0
CREATE TABLE chosen SELECT * FROM t WHERE id >= @least AND name <> '@least';
= 2
SELECT * FROM chosen ORDER BY id;
: id integer | name text
| 2 | bob
| 3 | c@d
CREATE TEMPORARY TABLE labeled AS (SELECT id, @label AS label, id * @rate AS price, @unset AS nothing FROM t);
= 3
SELECT id, label, price + 0e0 AS price, nothing IS NULL AS is_null FROM labeled ORDER BY id;
: id integer | label text | price double | is_null integer
| 1 | new | 1.5 | 1
| 2 | new | 3 | 1
| 3 | new | 4.5 | 1
CREATE TABLE IF NOT EXISTS named WITH one AS (SELECT @least AS a) SELECT a, @least, @@foreign_key_checks FROM one;
= 1
TABLE named;
: a integer | @least integer | @@foreign_key_checks integer
| 2 | 2 | 1
-- It assigns them once for each row.
CREATE TABLE numbered (PRIMARY KEY (n)) SELECT @n := @n + 1 AS n, name FROM t ORDER BY id;
= 3
SELECT n, name, @n FROM numbered ORDER BY n;
: n integer | name text | @n integer
| 1 | ann | 3
| 2 | bob | 3
| 3 | c@d | 3
CREATE TABLE ranked SELECT @r := @r + 1 AS r, name FROM t, (SELECT @r := 0) AS start ORDER BY id DESC;
= 3
SELECT r + 0e0 AS r, name FROM ranked ORDER BY name;
: r double | name text
| 3 | ann
| 2 | bob
| 1 | c@d
SET sql_mode = '';
= 0
CREATE TABLE dated (n int, d date) SELECT @n := @n + 1 AS n, '2020-00-00' AS d;
= 1
SELECT n, @n FROM dated;
: n integer | @n integer
| 4 | 4
-- A prepared statement has parameters beside them.
PREPARE make FROM 'CREATE TABLE prepared SELECT id, @label AS label FROM t WHERE id = ?';
= 0
SET @label = 'later';
= 0
EXECUTE make USING @least;
= 1
TABLE prepared;
: id integer | label text
| 2 | later
-- So has a procedure.
CREATE PROCEDURE make(most int) CREATE TEMPORARY TABLE made SELECT id, @label AS label FROM t WHERE id BETWEEN @least AND most;
= 0
CALL make(2);
= 1
TABLE made;
: id integer | label text
| 2 | later
-- The column of a decimal variable has room for large values.
SET @total = 123456789012.50;
= 0
CREATE TABLE totals (PRIMARY KEY (total)) SELECT @total AS total;
= 1
TABLE totals;
: total decimal
| 123456789012.500000000000000000000000000000
-- A fault leaves no table.
CREATE TABLE failed SELECT @@no_such_variable AS a;
! 1193
CREATE TABLE failed (a int DEFAULT @n) SELECT @least AS b;
! 1064
CREATE TABLE failed SELECT ? AS a;
! 1064
TABLE failed;
! 1146
