-- What tools for administration ask: the plan as a table, the difference between roles and users, and KILL.
CREATE TABLE t (a int, b varchar(9), c int, PRIMARY KEY (a, b), KEY by_c (c));
= 0
INSERT INTO t VALUES (1, 'x', 5), (1, 'y', 4), (2, 'x', 3), (2, 'y', NULL), (3, 'x', 1);
= 5
EXPLAIN SELECT 1;
: id integer | select_type text | table text | partitions text | type text | possible_keys text | key text | key_len text | ref text | rows integer | filtered double | Extra text
| 1 | SIMPLE | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | No tables used
EXPLAIN FORMAT=TRADITIONAL SELECT * FROM t WHERE 1 = 0;
: id integer | select_type text | table text | partitions text | type text | possible_keys text | key text | key_len text | ref text | rows integer | filtered double | Extra text
| 1 | SIMPLE | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | Impossible WHERE
EXPLAIN INSERT INTO t VALUES (4, 'x', 0);
: id integer | select_type text | table text | partitions text | type text | possible_keys text | key text | key_len text | ref text | rows integer | filtered double | Extra text
| 1 | INSERT | t | NULL | ALL | NULL | NULL | NULL | NULL | NULL | NULL | NULL

-- A forced index changes no result.
SELECT a, b FROM t FORCE INDEX (PRIMARY)
  WHERE (a > 1 OR a = 1 AND b >= 'Y') AND (a < 2 OR a = 2 AND b <= 'X') ORDER BY a, b;
: a integer | b text
| 1 | y
| 2 | x
SELECT a, b FROM t WHERE (a > 1 OR c = 5) AND (a < 2 OR c IS NULL) ORDER BY a, b;
: a integer | b text
| 1 | x
| 2 | y
SELECT a, b FROM t u FORCE KEY (by_c, PRIMARY) IGNORE INDEX FOR ORDER BY (by_c) WHERE c > 3 OR c IS NULL ORDER BY a, b;
: a integer | b text
| 1 | x
| 1 | y
| 2 | y
SELECT count(*) FROM t FORCE INDEX (by_c) LEFT JOIN t u FORCE INDEX (by_c) ON u.c = t.a;
: count(*) integer
| 5
UPDATE t FORCE INDEX (by_c) SET c = c + 10 WHERE c > 3;
= 2
UPDATE t FORCE INDEX (by_c, PRIMARY), t u FORCE INDEX (by_c) SET t.c = 0 WHERE u.c = 1 AND t.a = u.a;
= 1
DELETE t FROM t FORCE INDEX (by_c) WHERE c = 3;
= 1
SELECT * FROM t ORDER BY a, b;
: a integer | b text | c integer
| 1 | x | 15
| 1 | y | 14
| 2 | y | NULL
| 3 | x | 0

CREATE ROLE d_reader;
= 0
CREATE USER d_ann IDENTIFIED BY 'secret' ACCOUNT LOCK;
= 0
CREATE USER d_bob;
= 0
SHOW CREATE USER d_reader;
: CREATE USER for d_reader@% text
| CREATE USER `d_reader`@`%` IDENTIFIED WITH 'caching_sha2_password' REQUIRE NONE PASSWORD EXPIRE ACCOUNT LOCK PASSWORD HISTORY DEFAULT PASSWORD REUSE INTERVAL DEFAULT PASSWORD REQUIRE CURRENT DEFAULT
ALTER USER d_bob IDENTIFIED WITH 'caching_sha2_password' REQUIRE NONE PASSWORD EXPIRE ACCOUNT LOCK PASSWORD HISTORY DEFAULT;
= 0
SELECT user, account_locked, password_expired FROM mysql.user WHERE user LIKE 'd\_%' ORDER BY user;
: user text | account_locked text | password_expired text
| d_ann | Y | N
| d_bob | Y | Y
| d_reader | Y | Y
DROP USER d_reader, d_ann, d_bob;
= 0

-- Some drivers quote every parameter.
KILL QUERY '4000000001';
! 1094
KILL 4000000001.2;
! 1094
KILL NULL;
! 1094
KILL QUERY concat(connection_id());
! 1317
