-- SET, ZEROFILL, FLOAT(m,d), and the whole range of TIME.
CREATE TABLE s (id int PRIMARY KEY, v set('z', 'a b', 'c++', 'é') NOT NULL DEFAULT 'c++,z', KEY (v));
= 0
SHOW CREATE TABLE s;
: Table text | Create Table text
| s | "CREATE TABLE `s` (\n  `id` int NOT NULL,\n  `v` set('z','a b','c++','é') NOT NULL DEFAULT 'z,c++',\n  PRIMARY KEY (`id`),\n  KEY `v` (`v`)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
INSERT INTO s VALUES (1, DEFAULT), (2, ''), (3, 'A B,z,z'), (4, 10), (5, '4'), (6, 'z'), (7, 'E');
= 7
INSERT INTO s VALUES (8, 'x');
! 1265
INSERT INTO s VALUES (8, 16);
! 1265
INSERT IGNORE INTO s VALUES (8, 'x,c++'), (9, 17);
= 2
SELECT id, v, v + 0, v & 2, find_in_set('c++', v) > 0 FROM s ORDER BY v, id;
: id integer | v text | v + 0 double | v & 2 integer | find_in_set('c++', v) > 0 integer
| 2 | "" | 0 | 0 | 0
| 6 | z | 1 | 0 | 0
| 9 | z | 1 | 0 | 0
| 3 | z,a b | 3 | 2 | 0
| 5 | c++ | 4 | 0 | 1
| 8 | c++ | 4 | 0 | 1
| 1 | z,c++ | 5 | 0 | 1
| 7 | é | 8 | 0 | 0
| 4 | a b,é | 10 | 2 | 0
SELECT id FROM s WHERE v = 'Z,a b' OR v = 10 ORDER BY id;
: id integer
| 3
| 4
SELECT v, count(*) FROM s GROUP BY v ORDER BY v DESC;
: v text | count(*) integer
| a b,é | 1
| é | 1
| z,c++ | 1
| c++ | 2
| z,a b | 1
| z | 2
| "" | 1
UPDATE s SET v = v | 1 WHERE id = 4;
= 1
ALTER TABLE s MODIFY v set('é', 'c++', 'a b', 'z', 'new');
= 0
SELECT v FROM s ORDER BY id;
: v text
| c++,z
| ""
| a b,z
| é,a b,z
| c++
| z
| é
| c++
| z
CREATE TABLE bad (v set('a,b'));
! 1367
CREATE TABLE bad (v set('a', 'A'));
! 1291
CREATE TABLE n (i int(5) ZEROFILL DEFAULT 3, t tinyint ZEROFILL, b bigint ZEROFILL, c decimal(6,2) ZEROFILL, f float(5,2) DEFAULT 1.5, d double(8,3) UNSIGNED, g float ZEROFILL, h real(6,1) ZEROFILL);
= 0
SHOW CREATE TABLE n;
: Table text | Create Table text
| n | "CREATE TABLE `n` (\n  `i` int(5) unsigned zerofill DEFAULT '00003',\n  `t` tinyint(3) unsigned zerofill DEFAULT NULL,\n  `b` bigint(20) unsigned zerofill DEFAULT NULL,\n  `c` decimal(6,2) unsigned zerofill DEFAULT NULL,\n  `f` float(5,2) DEFAULT '1.50',\n  `d` double(8,3) unsigned DEFAULT NULL,\n  `g` float unsigned zerofill DEFAULT NULL,\n  `h` double(6,1) unsigned zerofill DEFAULT NULL\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
SELECT column_type, numeric_precision, numeric_scale, column_default FROM information_schema.columns WHERE table_schema = 'cases' AND table_name = 'n' ORDER BY ordinal_position;
: COLUMN_TYPE text | NUMERIC_PRECISION integer | NUMERIC_SCALE integer | COLUMN_DEFAULT text
| int(5) unsigned zerofill | 10 | 0 | 00003
| tinyint(3) unsigned zerofill | 3 | 0 | NULL
| bigint(20) unsigned zerofill | 20 | 0 | NULL
| decimal(6,2) unsigned zerofill | 6 | 2 | NULL
| float(5,2) | 5 | 2 | 1.50
| double(8,3) unsigned | 8 | 3 | NULL
| float unsigned zerofill | 12 | NULL | NULL
| double(6,1) unsigned zerofill | 6 | 1 | NULL
INSERT INTO n VALUES (42, 1, 2, 3, 1.234, 2.0006, 1.5, 2.25), (1234567, 0, 0, 0, -999.99, 0.1, 0, 0);
= 2
INSERT INTO n (f) VALUES (999.996);
! 1264
INSERT INTO n (i) VALUES (-1);
! 1264
SELECT * FROM n ORDER BY i;
: i integer | t integer | b integer | c decimal | f float | d double | g float | h double
| 00042 | 001 | 00000000000000000002 | 0003.00 | 1.23 | 2.001 | 0000000001.5 | 0002.2
| 1234567 | 000 | 00000000000000000000 | 0000.00 | -999.99 | 0.100 | 000000000000 | 0000.0
SELECT concat(i), i + 0, length(c), concat(f), f + 1, f * d, f / 3, -i, abs(i), coalesce(i), cast(i AS char), hex(i), round(f, 1), round(c), -f FROM n ORDER BY i;
: concat(i) text | i + 0 integer | length(c) integer | concat(f) text | f + 1 double | f * d double | f / 3 double | -i integer | abs(i) integer | coalesce(i) integer | cast(i AS char) text | hex(i) text | round(f, 1) double | round(c) decimal | -f double
| 00042 | 42 | 7 | 1.23 | 2.23 | 2.461 | 0.410000 | -42 | 42 | 42 | 00042 | 2A | 1.2 | 3 | -1.23
| 1234567 | 1234567 | 7 | -999.99 | -998.99 | -99.999 | -333.329997 | -1234567 | 1234567 | 1234567 | 1234567 | 12D687 | -1000 | 0 | 999.99
SELECT sum(f), avg(d), max(f), min(i), group_concat(i ORDER BY i) FROM n;
: sum(f) double | avg(d) double | max(f) float | min(i) integer | group_concat(i ORDER BY i) text
| -998.76 | 1.0505000 | 1.23 | 42 | 00042,1234567
SELECT i FROM n WHERE f = 1.23 AND i LIKE '000%' AND d = 2.001;
: i integer
| 00042
ALTER TABLE n MODIFY d double(8,1), MODIFY i varchar(10);
= 0
SELECT i, d FROM n ORDER BY d;
: i text | d double
| 1234567 | 0.1
| 00042 | 2.0
CREATE TABLE bad (f float(2,3));
! 1427
CREATE TABLE t (v time PRIMARY KEY, f time(2) DEFAULT '-30:00:00.5');
= 0
INSERT INTO t (v) VALUES ('10:00'), ('-838:59:59'), ('838:59:59'), ('24:00:00'), ('-00:00:01'), ('2 03:00'), (1000000);
= 7
INSERT INTO t (v) VALUES ('839:00:00');
! 1292
SELECT v, f, v + 0, time_to_sec(v), hour(v) FROM t ORDER BY v;
: v time | f time | v + 0 integer | time_to_sec(v) integer | hour(v) integer
| -838:59:59 | -30:00:00.50 | -8385959 | -3020399 | 838
| -00:00:01 | -30:00:00.50 | -1 | -1 | 0
| 10:00:00 | -30:00:00.50 | 100000 | 36000 | 10
| 24:00:00 | -30:00:00.50 | 240000 | 86400 | 24
| 51:00:00 | -30:00:00.50 | 510000 | 183600 | 51
| 100:00:00 | -30:00:00.50 | 1000000 | 360000 | 100
| 838:59:59 | -30:00:00.50 | 8385959 | 3020399 | 838
SELECT v FROM t WHERE v BETWEEN '-01:00' AND '60:00' ORDER BY v DESC;
: v time
| 51:00:00
| 24:00:00
| 10:00:00
| -00:00:01
SELECT min(v), max(v), sec_to_time(sum(time_to_sec(v))) FROM t WHERE v > f;
: min(v) time | max(v) time | sec_to_time(sum(time_to_sec(v))) time
| -00:00:01 | 838:59:59 | 838:59:59
UPDATE IGNORE t SET f = '900:00:00' WHERE v = '24:00';
= 1
ALTER TABLE t MODIFY f time, ADD KEY (f);
= 0
SELECT DISTINCT f FROM t ORDER BY f;
: f time
| -30:00:01
| 838:59:59
