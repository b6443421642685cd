-- Zero dates, and dates with a zero or an impossible day.
CREATE TABLE bad (d datetime NOT NULL DEFAULT '0000-00-00 00:00:00');
! 1067
SET sql_mode = '';
= 0
CREATE TABLE t (id int AUTO_INCREMENT PRIMARY KEY, d date NOT NULL DEFAULT '0000-00-00', e datetime(3) NOT NULL DEFAULT 0, s timestamp NOT NULL DEFAULT '0000-00-00 00:00:00', KEY (d), KEY (e), KEY (s));
= 0
SHOW CREATE TABLE t;
: Table text | Create Table text
| t | "CREATE TABLE `t` (\n  `id` int NOT NULL AUTO_INCREMENT,\n  `d` date NOT NULL DEFAULT '0000-00-00',\n  `e` datetime(3) NOT NULL DEFAULT '0000-00-00 00:00:00.000',\n  `s` timestamp NOT NULL DEFAULT '0000-00-00 00:00:00',\n  PRIMARY KEY (`id`),\n  KEY `d` (`d`),\n  KEY `e` (`e`),\n  KEY `s` (`s`)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
INSERT INTO t VALUES ();
= 1 id 1
INSERT INTO t (d, e, s) VALUES ('2020-04-30', '2020-04-30 23:59:59.999', '2020-04-30'), ('2020-05-01', '2020-05-01', '2020-05-01'), ('junk', '', '1960-01-01'), (0, '2020-02-31', '2020-05-00');
= 4 id 2
SELECT @@warning_count;
: @@warning_count integer
| 5
SELECT * FROM t ORDER BY d, id;
: id integer | d date | e datetime | s timestamp
| 1 | 0000-00-00 | 0000-00-00 00:00:00.000 | 0000-00-00 00:00:00
| 4 | 0000-00-00 | 0000-00-00 00:00:00.000 | 0000-00-00 00:00:00
| 5 | 0000-00-00 | 0000-00-00 00:00:00.000 | 0000-00-00 00:00:00
| 2 | 2020-04-30 | 2020-04-30 23:59:59.999 | 2020-04-30 00:00:00
| 3 | 2020-05-01 | 2020-05-01 00:00:00.000 | 2020-05-01 00:00:00
SELECT id FROM t WHERE d = '0000-00-00' AND e = 0 AND s = '0000-00-00 00:00:00' ORDER BY id;
: id integer
| 1
| 4
| 5
SELECT id FROM t WHERE d > '0000-00-00' AND e <> '0000-00-00 00:00:00' AND s > 0 ORDER BY id;
: id integer
| 2
| 3
SELECT id FROM t WHERE d IS NULL ORDER BY id;
: id integer
| 1
| 4
| 5
SELECT id FROM t WHERE d >= '2020-05-00' ORDER BY id;
: id integer
| 3
SELECT id FROM t WHERE e < '2020-05-00' ORDER BY id;
: id integer
| 1
| 2
| 4
| 5
SELECT id FROM t WHERE s > '2020-05-00' ORDER BY id;
: id integer
| 3
SELECT id FROM t WHERE d IN ('0000-00-00', '2020-05-01') ORDER BY id;
: id integer
| 1
| 3
| 4
| 5
SELECT year(e) + 0 y, month(e) m, count(*) FROM t GROUP BY y, m ORDER BY y, m;
: y integer | m integer | count(*) integer
| 0 | 0 | 3
| 2020 | 4 | 1
| 2020 | 5 | 1
SET time_zone = '+05:00';
= 0
SELECT s, unix_timestamp(s), s + 0, date(s) FROM t WHERE id = 1;
: s timestamp | unix_timestamp(s) integer | s + 0 integer | date(s) date
| 0000-00-00 00:00:00 | 0 | 0 | 0000-00-00
SET time_zone = '+00:00';
= 0
INSERT INTO t (d, e) VALUES ('2020-05-00', '2020-05-00 10:00:00.1234');
= 1 id 6
INSERT INTO t (d, e) VALUES ('2020-00-00', '2020-00-15'), (20191231, '0000-00-00 10:00:00'), ('0000-03-04', 20200100000000);
= 3 id 7
SET sql_mode = 'ALLOW_INVALID_DATES';
= 0
INSERT INTO t (d, e) VALUES ('2020-04-31', '2020-04-31 01:00:00');
= 1 id 10
SELECT d FROM t ORDER BY d;
: d date
| 0000-00-00
| 0000-00-00
| 0000-00-00
| 0000-03-04
| 2019-12-31
| 2020-00-00
| 2020-04-30
| 2020-04-31
| 2020-05-00
| 2020-05-01
SELECT e FROM t ORDER BY e DESC LIMIT 7;
: e datetime
| 2020-05-01 00:00:00.000
| 2020-05-00 10:00:00.123
| 2020-04-31 01:00:00.000
| 2020-04-30 23:59:59.999
| 2020-01-00 00:00:00.000
| 2020-00-15 00:00:00.000
| 0000-00-00 10:00:00.000
SELECT min(d), max(d), max(e) FROM t WHERE d BETWEEN '2020-00-00' AND '2020-05-00';
: min(d) date | max(d) date | max(e) datetime
| 2020-00-00 | 2020-05-00 | 2020-05-00 10:00:00.123
SELECT d FROM t WHERE d > '2020-04-30' ORDER BY d;
: d date
| 2020-04-31
| 2020-05-00
| 2020-05-01
SELECT e FROM t WHERE d = '2020-05-00' OR d = 20200000 ORDER BY e;
: e datetime
| 2020-00-15 00:00:00.000
| 2020-05-00 10:00:00.123
SELECT d FROM t WHERE year(d) = 2020 AND day(d) = 0 ORDER BY d;
: d date
| 2020-00-00
| 2020-05-00
SELECT d, dayofweek(d), to_days(d), d + 0, last_day(d), week(d), date_format(d, '%Y %M %d'), datediff(d, '2020-01-01'), cast(d AS datetime), time(e), quarter(d) FROM t WHERE id IN (1, 6, 7, 10) ORDER BY id;
: d date | dayofweek(d) integer | to_days(d) integer | d + 0 integer | last_day(d) date | week(d) integer | date_format(d, '%Y %M %d') text | datediff(d, '2020-01-01') integer | cast(d AS datetime) datetime | time(e) time | quarter(d) integer
| 0000-00-00 | NULL | NULL | 0 | NULL | NULL | NULL | NULL | 0000-00-00 00:00:00 | 00:00:00.000 | 0
| 2020-05-00 | NULL | NULL | 20200500 | 2020-05-31 | NULL | 2020 May 00 | NULL | 2020-05-00 00:00:00 | 10:00:00.123 | 2
| 2020-00-00 | NULL | NULL | 20200000 | NULL | NULL | NULL | NULL | 2020-00-00 00:00:00 | 00:00:00.000 | 0
| 2020-04-31 | 6 | 737911 | 20200431 | 2020-04-30 | 17 | 2020 April 31 | 121 | 2020-04-31 00:00:00 | 01:00:00.000 | 2
SELECT d + INTERVAL 1 DAY, unix_timestamp(d), timestampdiff(DAY, d, e), concat(d), nullif(d, 0) IS NULL, greatest(d, DATE '2020-04-30'), json_array(d) FROM t WHERE id IN (1, 6) ORDER BY id;
: d + INTERVAL 1 DAY date | unix_timestamp(d) integer | timestampdiff(DAY, d, e) integer | concat(d) text | nullif(d, 0) IS NULL integer | greatest(d, DATE '2020-04-30') date | json_array(d) json
| NULL | 0 | NULL | 0000-00-00 | 1 | 2020-04-30 | ["0000-00-00"]
| NULL | 0 | NULL | 2020-05-00 | 0 | 2020-05-00 | ["2020-05-00"]
SELECT str_to_date('2020', '%Y'), cast('0000-00-00' AS date), date('2020-01-00'), year('0000-00-00'), from_days(1);
: str_to_date('2020', '%Y') date | cast('0000-00-00' AS date) date | date('2020-01-00') date | year('0000-00-00') year | from_days(1) date
| 2020-00-00 | 0000-00-00 | 2020-01-00 | 0 | 0000-00-00
SELECT DATE '0000-00-00', TIMESTAMP '2020-00-00 10:00:00';
: DATE '0000-00-00' date | TIMESTAMP '2020-00-00 10:00:00' datetime
| 0000-00-00 | 2020-00-00 10:00:00
ALTER TABLE t MODIFY d datetime NOT NULL, ADD n date NOT NULL FIRST;
= 0
CREATE TABLE copied AS SELECT n, d, date(e) e FROM t;
= 10
SELECT * FROM copied ORDER BY d, e;
: n date | d datetime | e date
| 0000-00-00 | 0000-00-00 00:00:00 | 0000-00-00
| 0000-00-00 | 0000-00-00 00:00:00 | 0000-00-00
| 0000-00-00 | 0000-00-00 00:00:00 | 0000-00-00
| 0000-00-00 | 0000-03-04 00:00:00 | 2020-01-00
| 0000-00-00 | 2019-12-31 00:00:00 | 0000-00-00
| 0000-00-00 | 2020-00-00 00:00:00 | 2020-00-15
| 0000-00-00 | 2020-04-30 00:00:00 | 2020-04-30
| 0000-00-00 | 2020-04-31 00:00:00 | 2020-04-31
| 0000-00-00 | 2020-05-00 00:00:00 | 2020-05-00
| 0000-00-00 | 2020-05-01 00:00:00 | 2020-05-01
CREATE TABLE keyed (d date PRIMARY KEY, u datetime UNIQUE, v date DEFAULT '1999-00-00');
= 0
BEGIN;
= 0
INSERT INTO keyed (d) VALUES ('2020-01-01');
= 1
INSERT INTO keyed (d, u) VALUES ('2020-02-00', '2020-02-00');
= 1
SELECT * FROM keyed ORDER BY d;
: d date | u datetime | v date
| 2020-01-01 | NULL | 1999-00-00
| 2020-02-00 | 2020-02-00 00:00:00 | 1999-00-00
ROLLBACK;
= 0
SELECT * FROM keyed;
: d date | u datetime | v date
LOCK TABLES keyed WRITE;
= 0
INSERT INTO keyed (d, u) VALUES ('2020-02-00', '2020-02-00'), ('2020-01-31', 0);
= 2
UNLOCK TABLES;
= 0
INSERT INTO keyed (d) VALUES ('2020-02-00');
! 1062
UPDATE keyed SET v = 0 WHERE d = '2020-02-00';
= 1
SELECT * FROM keyed ORDER BY d;
: d date | u datetime | v date
| 2020-01-31 | 0000-00-00 00:00:00 | 1999-00-00
| 2020-02-00 | 2020-02-00 00:00:00 | 0000-00-00
CREATE TABLE parts (id int, d date) PARTITION BY HASH (id) PARTITIONS 2;
= 0
INSERT INTO parts VALUES (1, '2020-02-00'), (2, '2020-01-01'), (4, '2021-00-00');
= 3
SELECT * FROM parts WHERE d > '2020-01-15' ORDER BY d;
: id integer | d date
| 1 | 2020-02-00
| 4 | 2021-00-00
CREATE TABLE days (e datetime, d date AS (date(e)));
= 0
INSERT INTO days (e) VALUES (0);
= 1
SELECT * FROM days;
: e datetime | d date
| 0000-00-00 00:00:00 | 0000-00-00
CREATE TABLE parent (d date PRIMARY KEY);
= 0
CREATE TABLE child (d date, FOREIGN KEY (d) REFERENCES parent (d) ON UPDATE CASCADE);
= 0
INSERT INTO parent VALUES ('2020-01-01'), ('2020-01-02');
= 2
INSERT INTO child SELECT * FROM parent;
= 2
UPDATE parent SET d = '2021-00-00' WHERE d = '2020-01-01';
= 1
SELECT * FROM child WHERE d > '2020-01-01' ORDER BY d;
: d date
| 2020-01-02
| 2021-00-00
CREATE TEMPORARY TABLE own (d date);
= 0
INSERT INTO own VALUES ('2020-02-00');
= 1
CREATE TABLE years (d date, y int AS (year(d)) STORED, KEY ((month(d))));
= 0
INSERT INTO years (d) VALUES (0), ('2020-03-04');
= 2
INSERT INTO years (d) VALUES ('2021-03-00');
= 1
SELECT * FROM years ORDER BY d;
: d date | y integer
| 0000-00-00 | 0
| 2020-03-04 | 2020
| 2021-03-00 | 2021
SELECT d FROM years WHERE month(d) = 0;
: d date
| 0000-00-00
SET sql_mode = 'STRICT_TRANS_TABLES';
= 0
INSERT INTO keyed (d) VALUES ('0000-00-00'), ('2021-00-00');
= 2
INSERT INTO keyed (d) VALUES ('2021-02-30');
! 1292
SET sql_mode = 'NO_ZERO_IN_DATE';
= 0
UPDATE keyed SET v = '2020-00-01';
= 3
SET sql_mode = DEFAULT;
= 0
SELECT * FROM keyed ORDER BY d;
: d date | u datetime | v date
| 0000-00-00 | NULL | 0000-00-00
| 2020-01-31 | 0000-00-00 00:00:00 | 0000-00-00
| 2020-02-00 | 2020-02-00 00:00:00 | 0000-00-00
| 2021-00-00 | NULL | 0000-00-00
UPDATE keyed SET v = '0000-00-00';
! 1292
SELECT * FROM t WHERE d = '0000-00-00';
! 1525
SELECT count(*) FROM t WHERE d = 0;
: count(*) integer
| 3
INSERT IGNORE INTO keyed VALUES ('2022-01-01', NULL, 'junk');
= 1
