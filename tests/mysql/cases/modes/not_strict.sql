-- Without strict mode, an invalid value is adjusted.
SET sql_mode = '';
= 0
CREATE TABLE t (id int PRIMARY KEY, i tinyint NOT NULL, v varchar(3) NOT NULL, e enum('b', 'a') NOT NULL, d date NOT NULL, m time NOT NULL, x text NOT NULL, KEY (e));
= 0
INSERT INTO t (id) VALUES (1);
= 1
SELECT @@warning_count;
: @@warning_count integer
| 5
INSERT INTO t (id, i) VALUES (2, NULL);
! 1048
INSERT INTO t VALUES (2, NULL, NULL, NULL, NULL, NULL, NULL), (3, 999, 'abcd', 'c', '2020-01-01 x', 'x', 1), (4, '1x', 1234, 'a', 5, '10:61', 1 / 0);
= 3
SELECT @@warning_count;
: @@warning_count integer
| 15
INSERT INTO t (id, i) SELECT 5, NULL;
= 1
UPDATE t SET v = NULL WHERE id = 4;
= 1
INSERT INTO t (id) VALUES (3) ON DUPLICATE KEY UPDATE i = NULL;
! 1048
SELECT *, e + 0 FROM t ORDER BY e, id;
: id integer | i integer | v text | e text | d date | m time | x text | e + 0 double
| 2 | 0 | "" | "" | 0000-00-00 | 00:00:00 | "" | 0
| 3 | 127 | abc | "" | 2020-01-01 | 00:00:00 | 1 | 0
| 1 | 0 | "" | b | 0000-00-00 | 00:00:00 | "" | 1
| 5 | 0 | "" | b | 0000-00-00 | 00:00:00 | "" | 1
| 4 | 1 | "" | a | 0000-00-00 | 00:00:00 | "" | 2
SELECT id FROM t WHERE e = '' ORDER BY id;
: id integer
| 2
| 3
SELECT e FROM t ORDER BY e LIMIT 3;
: e text
| ""
| ""
| b
CREATE TABLE a (id int PRIMARY KEY, n int, v varchar(20), w varchar(20), e enum('a', 'b'), d varchar(20), k int);
= 0
INSERT INTO a VALUES (1, NULL, 'abcdef', '12x', 'b', '2020-00-00', 300), (2, 5, NULL, 'x', 'a', 'junk', -1);
= 2
ALTER TABLE a MODIFY n int NOT NULL;
= 0
ALTER TABLE a MODIFY v varchar(2) NOT NULL, MODIFY w int, MODIFY e enum('a'), MODIFY d date, MODIFY k tinyint UNSIGNED;
= 0
ALTER TABLE a ADD z datetime NOT NULL, ADD s timestamp NOT NULL;
= 0
SELECT * FROM a ORDER BY id;
: id integer | n integer | v text | w integer | e text | d date | k integer | z datetime | s timestamp
| 1 | 0 | ab | 12 | "" | 2020-00-00 | 255 | 0000-00-00 00:00:00 | 0000-00-00 00:00:00
| 2 | 5 | "" | 0 | a | 0000-00-00 | 0 | 0000-00-00 00:00:00 | 0000-00-00 00:00:00
CREATE TABLE bad (i tinyint DEFAULT 999);
! 1067
CREATE TABLE bad (d date DEFAULT 'junk');
! 1067
CREATE TABLE texts (x text NOT NULL DEFAULT '');
= 0
CREATE TABLE odd (y year, m time, e enum('a', 'b'), s set('a', 'b'), d date);
= 0
INSERT INTO odd VALUES ('x', '', 2.5, 2.5, 2.5);
= 1
SELECT * FROM odd;
: y year | m time | e text | s text | d date
| 0000 | 00:00:00 | b | b | 0000-00-00
CREATE TABLE wide (v varchar(70000), b varbinary(70000));
= 0
SHOW CREATE TABLE wide;
: Table text | Create Table text
| wide | "CREATE TABLE `wide` (\n  `v` mediumtext,\n  `b` mediumblob\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
SET sql_mode = 'STRICT_ALL_TABLES';
= 0
INSERT INTO wide (v) VALUES (1 / 0);
= 1
SET sql_mode = 'TRADITIONAL';
= 0
SELECT @@sql_mode;
: @@sql_mode text
| STRICT_TRANS_TABLES,STRICT_ALL_TABLES,NO_ZERO_IN_DATE,NO_ZERO_DATE,ERROR_FOR_DIVISION_BY_ZERO,TRADITIONAL,NO_ENGINE_SUBSTITUTION
INSERT INTO wide (v) VALUES (1 / 0);
! 1365
