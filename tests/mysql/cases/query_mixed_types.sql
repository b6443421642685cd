-- Conversions and collations through groups, set operations, subqueries and changes.
CREATE TABLE t (id bigint unsigned AUTO_INCREMENT PRIMARY KEY, a int, s varchar(20), e enum('x','y'), d decimal(10,2), j json, ts timestamp(3) NULL, c char(3), tm time);
= 0
INSERT INTO t (a,s,e,d,j,ts,c,tm) VALUES (1,'a','y',1.5,'{"a":1}','2024-01-01 00:00:00.5','q','01:00'),(2,'B','x',2.25,'[1]',NULL,'Q',NULL),(NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
= 3 id 1
SELECT e, COUNT(*) FROM t GROUP BY e ORDER BY e;
: e text | COUNT(*) integer
| NULL | 1
| x | 1
| y | 1
SELECT DISTINCT e FROM t ORDER BY e DESC;
: e text
| y
| x
| NULL
SELECT s, COUNT(*) FROM t GROUP BY s WITH ROLLUP;
: s text | COUNT(*) integer
| NULL | 1
| a | 1
| B | 1
| NULL | 3
SELECT a FROM t GROUP BY a HAVING MAX(s) = 'b' ORDER BY MIN(d);
: a integer
| 2
SELECT UPPER(s) u, COUNT(*) FROM t GROUP BY u ORDER BY u;
: u text | COUNT(*) integer
| NULL | 1
| A | 1
| B | 1
SELECT d / 3 q FROM t GROUP BY q ORDER BY q;
: q decimal
| NULL
| 0.500000
| 0.750000
SELECT d / 3 FROM t GROUP BY d / 3;
: d / 3 decimal
| 0.500000
| 0.750000
| NULL
SELECT DISTINCT d / 3 FROM t ORDER BY d / 3;
: d / 3 decimal
| NULL
| 0.500000
| 0.750000
SELECT DISTINCT s FROM t ORDER BY t.s;
: s text
| NULL
| a
| B
SELECT DISTINCT a > 1 FROM t ORDER BY a > 1;
: a > 1 integer
| NULL
| 0
| 1
SELECT DATE(ts), COUNT(*) FROM t GROUP BY DATE(ts);
: DATE(ts) date | COUNT(*) integer
| 2024-01-01 | 1
| NULL | 2
SELECT c, COUNT(*) FROM t GROUP BY c HAVING c = 'q';
: c text | COUNT(*) integer
| q | 2
SELECT j, COUNT(*) FROM t GROUP BY j;
: j json | COUNT(*) integer
| {"a": 1} | 1
| [1] | 1
| NULL | 1
SELECT tm + 0, tm > '00:30', ADDTIME(ts, tm), CONCAT(ts), MAX(ts) OVER (), MIN(tm) OVER () FROM t;
: tm + 0 integer | tm > '00:30' integer | ADDTIME(ts, tm) datetime | CONCAT(ts) text | MAX(ts) OVER () timestamp | MIN(tm) OVER () time
| 10000 | 1 | 2024-01-01 01:00:00.500 | 2024-01-01 00:00:00.500 | 2024-01-01 00:00:00.500 | 01:00:00
| NULL | NULL | NULL | NULL | 2024-01-01 00:00:00.500 | 01:00:00
| NULL | NULL | NULL | NULL | 2024-01-01 00:00:00.500 | 01:00:00
SELECT (SELECT MAX(s) FROM t u WHERE u.a <= t.a) FROM t;
: (SELECT MAX(s) FROM t u WHERE u.a <= t.a) text
| a
| B
| NULL
SELECT a, (SELECT COUNT(*) FROM t u WHERE u.s = t.s) FROM t GROUP BY a, s;
: a integer | (SELECT COUNT(*) FROM t u WHERE u.s = t.s) integer
| 1 | 1
| 2 | 1
| NULL | 0
SELECT COUNT(*) FROM t HAVING COUNT(*) > 1;
: COUNT(*) integer
| 3
SELECT a FROM t UNION SELECT d FROM t UNION ALL SELECT id FROM t ORDER BY 1;
: a decimal
| NULL
| 1.00
| 1.00
| 1.50
| 2.00
| 2.00
| 2.25
| 3.00
SELECT ts FROM t UNION SELECT DATE '2020-01-01';
: ts datetime
| 2024-01-01 00:00:00.500
| NULL
| 2020-01-01 00:00:00.000
SELECT e FROM t UNION SELECT c FROM t;
: e text
| y
| x
| NULL
| q
SELECT EXISTS(SELECT 1) UNION SELECT TRUE UNION SELECT NULL;
: EXISTS(SELECT 1) integer
| 1
| NULL
SELECT NULL UNION SELECT 1.5;
: "NULL" decimal
| NULL
| 1.5
SELECT x + 1 FROM (SELECT NULL x) d;
: x + 1 double
| NULL
SELECT a FROM t WHERE a NOT IN (SELECT NULL);
: a integer
SELECT a FROM t WHERE (a, s) IN (SELECT 1, 'A');
: a integer
| 1
SELECT a FROM t WHERE (a, s) IN ((1, 'A'), (2, 'b'));
: a integer
| 1
| 2
SELECT COUNT(NULL), SUM(NULL), MAX(NULL), AVG(NULL), COUNT(DISTINCT NULL), MAX(a > 1) FROM t;
: COUNT(NULL) integer | SUM(NULL) double | MAX(NULL) null | AVG(NULL) double | COUNT(DISTINCT NULL) integer | MAX(a > 1) integer
| 0 | NULL | NULL | NULL | 0 | 1
SELECT `a` FROM `t` WHERE `t`.`s` LIKE BINARY 'B%' OR s LIKE CONCAT('%', 'A', '%');
: a integer
| 1
| 2
SELECT a 'x', a "y" FROM t ORDER BY x;
: x integer | y integer
| NULL | NULL
| 1 | 1
| 2 | 2
UPDATE t SET a = a + 1, s = CONCAT(s, a), d = d * 1.005, e = 1, j = JSON_ARRAY(a) WHERE id <= 2;
= 2
UPDATE t SET a = (SELECT MAX(x) FROM (SELECT a x FROM t) m) + a, d = a;
= 2
UPDATE t a JOIN t b ON a.id = b.id + 1 SET a.c = b.s;
= 2
INSERT INTO t (a, s) SELECT a, MAX(s) FROM t GROUP BY a ORDER BY a;
= 3 id 4
SELECT * FROM t;
: id integer | a integer | s text | e text | d decimal | j json | ts timestamp | c text | tm time
| 1 | 5 | a2 | x | 5.00 | [2] | 2024-01-01 00:00:00.500 | q | 01:00:00
| 2 | 6 | B3 | x | 6.00 | [3] | NULL | a2 | NULL
| 3 | NULL | NULL | NULL | NULL | NULL | NULL | B3 | NULL
| 4 | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL
| 5 | 5 | a2 | NULL | NULL | NULL | NULL | NULL | NULL
| 6 | 6 | B3 | NULL | NULL | NULL | NULL | NULL | NULL
INSERT INTO t (id, a) VALUES (1, 9) ON DUPLICATE KEY UPDATE a = IF(VALUES(a) > a, VALUES(a), a), s = VALUES(s), t.c = 'z';
= 2 id 1
SELECT a FROM (SELECT * FROM t) d WHERE id = 1 FOR UPDATE;
: a integer
| 9
SELECT 1 FROM t NATURAL JOIN (SELECT 1 ID) d;
: 1 integer
| 1
DELETE FROM t WHERE s = 'B3' OR a IS NULL;
= 4
SELECT TIMESTAMPDIFF(SECOND, ts, '2024-01-02'), DATE_FORMAT(ts, '%s'), ts - INTERVAL 1 DAY, CAST(ts AS DATE), UNIX_TIMESTAMP(ts) FROM t;
: TIMESTAMPDIFF(SECOND, ts, '2024-01-02') integer | DATE_FORMAT(ts, '%s') text | ts - INTERVAL 1 DAY datetime | CAST(ts AS DATE) date | UNIX_TIMESTAMP(ts) decimal
| 86399 | 00 | 2023-12-31 00:00:00.500 | 2024-01-01 | 1704067200.500
| NULL | NULL | NULL | NULL | NULL
SELECT ROUND(AVG(d), 1), ROUND(SUM(a) / COUNT(*), 2), FLOOR(AVG(a)), CAST(AVG(a) AS CHAR), ROUND(STDDEV(d), 3), 100 * COUNT(s) / COUNT(*) FROM t;
: ROUND(AVG(d), 1) decimal | ROUND(SUM(a) / COUNT(*), 2) decimal | FLOOR(AVG(a)) integer | CAST(AVG(a) AS CHAR) text | ROUND(STDDEV(d), 3) double | 100 * COUNT(s) / COUNT(*) decimal
| 5.0 | 7.00 | 7 | 7.0000 | 0 | 50.0000
