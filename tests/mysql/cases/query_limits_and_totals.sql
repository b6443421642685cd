-- WITH ROLLUP has no total without rows.
CREATE TABLE s (g int, h int);
= 0
SELECT g, COUNT(*) FROM s GROUP BY g WITH ROLLUP;
: g integer | COUNT(*) integer
SELECT g, h, GROUPING(g) FROM s GROUP BY g, h WITH ROLLUP HAVING GROUPING(g);
: g integer | h integer | GROUPING(g) integer
INSERT INTO s VALUES (1, 1), (2, NULL);
= 2
SELECT g, SUM(h) FROM s WHERE g > 5 GROUP BY g WITH ROLLUP;
: g integer | SUM(h) decimal
SELECT g, SUM(h) FROM s WHERE g > 1 GROUP BY g WITH ROLLUP;
: g integer | SUM(h) decimal
| 2 | NULL
| NULL | NULL
SELECT g, (SELECT COUNT(*) FROM (SELECT h FROM s i WHERE i.h = s.g GROUP BY h WITH ROLLUP) t) n FROM s;
: g integer | n integer
| 1 | 2
| 2 | 0
-- group_concat_max_len.
SELECT @@group_concat_max_len, LENGTH(GROUP_CONCAT(REPEAT('x', 600))) n FROM s;
: @@group_concat_max_len integer | n integer
| 1024 | 1024
SET group_concat_max_len = 5;
= 0
SELECT GROUP_CONCAT('ééé') a, GROUP_CONCAT(x'41424344') b, GROUP_CONCAT(CONVERT('ééé' USING latin1)) c, GROUP_CONCAT(g) d FROM s;
: a text | b binary | c text | d text
| éé | 0x414243442c | ééé,é | 1,2
SELECT @@warning_count;
: @@warning_count integer
| 3
CREATE TABLE lists (list text);
= 0
INSERT INTO lists SELECT GROUP_CONCAT('abcd') FROM s;
! 1260
SET group_concat_max_len = 1000000;
= 0
SELECT LENGTH(GROUP_CONCAT(REPEAT('x', 600))) n FROM s;
: n integer
| 1201
-- cte_max_recursion_depth.
SET cte_max_recursion_depth = 10;
= 0
WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 10) SELECT COUNT(*) FROM r;
: COUNT(*) integer
| 10
WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 11) SELECT COUNT(*) FROM r;
! 3636
-- The clock moves within a statement.
SELECT SLEEP(0.01) a, SYSDATE(6) > NOW(6) b;
: a integer | b integer
| 0 | 1
SET time_zone = '+09:00';
= 0
SELECT SYSDATE() BETWEEN NOW() AND NOW() + INTERVAL 1 HOUR a;
: a integer
| 1
CREATE TABLE ids (a binary(16) DEFAULT (UUID_TO_BIN(UUID(), 1)), b char(36) DEFAULT (UUID()), c bigint unsigned DEFAULT (UUID_SHORT()), n int);
= 0
INSERT INTO ids (n) VALUES (1), (2), (3), (4), (5), (6);
= 6
INSERT INTO ids (n) SELECT n + 6 FROM ids ORDER BY n;
= 6
SELECT GROUP_CONCAT(n ORDER BY a) a, GROUP_CONCAT(n ORDER BY UUID_TO_BIN(b, 1)) b, GROUP_CONCAT(n ORDER BY c) c, MIN(SUBSTR(b, 15, 1)) version FROM ids;
: a text | b text | c text | version text
| 1,2,3,4,5,6,7,8,9,10,11,12 | 1,2,3,4,5,6,7,8,9,10,11,12 | 1,2,3,4,5,6,7,8,9,10,11,12 | 1
