-- Data changes, their affected rows and insert ids.
CREATE TABLE t (id int AUTO_INCREMENT PRIMARY KEY, name varchar(5) UNIQUE, n int NOT NULL DEFAULT 7);
= 0
INSERT INTO t (name) VALUES ('a'), ('b');
= 2 id 1
SELECT LAST_INSERT_ID(), ROW_COUNT();
: LAST_INSERT_ID() integer | ROW_COUNT() integer
| 1 | 2
INSERT INTO t VALUES (NULL, 'c', 1), (0, 'd', DEFAULT), (DEFAULT, 'e', 2);
= 3 id 3
INSERT INTO t VALUES (10, 'f', 3);
= 1 id 10
INSERT INTO t SET name = 'g', N = 1 + 1;
= 1 id 11
INSERT INTO t VALUES ();
= 1 id 12
INSERT INTO t (name, n) SELECT CONCAT(name, 'x'), n FROM t WHERE id = 1;
= 1 id 13
SELECT * FROM t;
: id integer | name text | n integer
| 1 | a | 7
| 2 | b | 7
| 3 | c | 1
| 4 | d | 7
| 5 | e | 2
| 10 | f | 3
| 11 | g | 2
| 12 | NULL | 7
| 13 | ax | 7
INSERT INTO t VALUES (1, 'z', 1);
! 1062
INSERT INTO t VALUES (20, 'A', 1);
! 1062
INSERT INTO t VALUES (1);
! 1136
INSERT INTO t (id, ID) VALUES (1, 1);
! 1110
INSERT INTO t (nope) VALUES (1);
! 1054
INSERT INTO t (id) VALUES (1), (2, 3);
! 1136
INSERT INTO t VALUES (21, 'ok', 1), (1, 'dup', 1);
! 1062
INSERT IGNORE INTO t VALUES (22, 'h', 1), (1, 'i', 1), (23, 'H', 1), (24, 'toolong', NULL);
= 2 id 24
SELECT * FROM t WHERE id > 19;
: id integer | name text | n integer
| 22 | h | 1
| 24 | toolo | 0
INSERT INTO t VALUES (30, 'A', 5) ON DUPLICATE KEY UPDATE n = n + VALUES(n);
= 2 id 1
INSERT INTO t VALUES (1, 'q', 12) AS new ON DUPLICATE KEY UPDATE n = new.n;
= 0
INSERT INTO t VALUES (31, 'j', 1), (31, 'k', 2), (2, 'l', 3) AS new (a, b, c) ON DUPLICATE KEY UPDATE name = b, n = c + t.n;
= 5 id 2
INSERT INTO t (id, n) SELECT * FROM (SELECT 3 AS k, 40 AS v) d ON DUPLICATE KEY UPDATE n = v;
= 2
INSERT INTO t VALUES (3, 'x', 1) ON DUPLICATE KEY UPDATE name = 'd';
! 1062
INSERT INTO t VALUES (40, 'e', 1) ON DUPLICATE KEY UPDATE id = LAST_INSERT_ID(id);
= 0 id 5
REPLACE INTO t VALUES (41, 'm', 1);
= 1 id 41
REPLACE INTO t VALUES (41, 'm', 2);
= 2 id 41
REPLACE t VALUES (4, 'E', 3);
= 3 id 4
REPLACE INTO t SET id = 41, name = 'n';
= 2 id 41
SELECT * FROM t;
: id integer | name text | n integer
| 1 | a | 12
| 2 | l | 10
| 3 | c | 40
| 4 | E | 3
| 10 | f | 3
| 11 | g | 2
| 12 | NULL | 7
| 13 | ax | 7
| 22 | h | 1
| 24 | toolo | 0
| 31 | k | 3
| 41 | n | 7
UPDATE t SET n = 7 WHERE id IN (1, 41);
= 1
UPDATE t SET n = n + 1, name = n WHERE id = 1;
= 1
UPDATE t SET n = 1, n = n + 1 WHERE id = 2;
= 1
UPDATE t SET name = 'L' WHERE id = 2;
= 1
UPDATE t SET n = DEFAULT, name = DEFAULT(n) WHERE id = 3;
= 1
UPDATE t SET id = id + 1 WHERE id < 5 ORDER BY id;
! 1062
UPDATE t SET id = id + 1 WHERE id < 5 ORDER BY id DESC;
= 4
UPDATE IGNORE t SET name = 'f' WHERE id IN (2, 10);
= 0
UPDATE t AS u SET u.n = 0 ORDER BY id DESC LIMIT 2;
= 2
UPDATE t SET n = NULL;
! 1048
UPDATE t SET nope = 1;
! 1054
DELETE FROM t WHERE id > 10 ORDER BY id LIMIT 2;
= 2
DELETE FROM t AS u WHERE u.name = 'H';
= 1
SELECT * FROM t;
: id integer | name text | n integer
| 2 | 8 | 8
| 3 | L | 2
| 4 | 7 | 7
| 5 | E | 3
| 10 | f | 3
| 13 | ax | 7
| 24 | toolo | 0
| 31 | k | 0
| 41 | n | 0
CREATE TABLE pairs (id int PRIMARY KEY, v int);
= 0
REPLACE INTO pairs VALUES (2, 1), (2, 1), (3, 1), (3, 2), (99, 0);
= 6
UPDATE t JOIN pairs p ON p.id = t.id SET t.n = t.n + p.v;
= 2
UPDATE t, pairs SET t.n = 50, v = 60 WHERE pairs.id = t.id AND t.id = 2;
= 2
UPDATE pairs LEFT JOIN t USING (id) SET v = -1, n = 51 WHERE t.id IS NULL;
= 1
UPDATE pairs JOIN (SELECT MAX(id) m FROM t) d SET v = m WHERE id = 3;
= 1
UPDATE pairs JOIN (SELECT MAX(id) m FROM t) d SET m = 1;
! 1288
UPDATE t, pairs SET v = 1 LIMIT 1;
! 1221
WITH gone AS (SELECT 5 AS id) DELETE FROM t WHERE id IN (SELECT id FROM gone);
= 1
SELECT * FROM t LEFT JOIN pairs USING (id);
: id integer | name text | n integer | v integer
| 2 | 8 | 50 | 60
| 3 | L | 4 | 41
| 4 | 7 | 7 | NULL
| 10 | f | 3 | NULL
| 13 | ax | 7 | NULL
| 24 | toolo | 0 | NULL
| 31 | k | 0 | NULL
| 41 | n | 0 | NULL
DELETE p FROM pairs p LEFT JOIN t ON t.id = p.id WHERE t.id IS NULL;
= 1
DELETE t.*, pairs FROM t JOIN pairs USING (id) WHERE id = 2;
= 2
DELETE FROM pairs USING pairs, t WHERE pairs.id = t.id;
= 1
DELETE nope FROM t;
! 1109
SELECT id FROM t UNION ALL SELECT id FROM pairs;
: id integer
| 4
| 13
| 10
| 31
| 3
| 41
| 24
-- A failed statement leaves the transaction open.
BEGIN;
= 0
INSERT INTO pairs VALUES (1, 1);
= 1
INSERT INTO pairs VALUES (2, 1), (1, 1);
! 1062
COMMIT;
= 0
SELECT * FROM pairs;
: id integer | v integer
| 1 | 1
CREATE TABLE kids (id int PRIMARY KEY, pair int, n int CHECK (n > 0), FOREIGN KEY (pair) REFERENCES pairs (id));
= 0
INSERT INTO kids VALUES (1, 9, 1);
! 1452
INSERT INTO kids VALUES (1, 1, 0);
! 3819
INSERT IGNORE INTO kids VALUES (1, 9, 1), (2, 1, 0), (3, 1, 1);
= 1
DELETE FROM pairs;
! 1451
REPLACE INTO pairs VALUES (1, 2);
! 1451
SELECT * FROM kids;
: id integer | pair integer | n integer
| 3 | 1 | 1
CREATE TABLE stamped (id int PRIMARY KEY, n int, at datetime(3) DEFAULT '2000-01-01' ON UPDATE CURRENT_TIMESTAMP(3));
= 0
INSERT INTO stamped (id, n) VALUES (1, 1), (2, 2), (3, 3), (4, 4);
= 4
UPDATE stamped SET n = 2 WHERE id < 3;
= 1
UPDATE stamped SET n = 0, at = at WHERE id = 3;
= 1
INSERT INTO stamped (id) VALUES (4) ON DUPLICATE KEY UPDATE n = 0;
= 2
SELECT id, at > '2001-01-01' FROM stamped;
: id integer | at > '2001-01-01' integer
| 1 | 1
| 2 | 0
| 3 | 0
| 4 | 1
CREATE TABLE checked (n int CHECK (n % 2 = 0), s varchar(9) CHECK (TRIM(s) <> '' AND s <> 'no'), d date CHECK (YEAR(d) > 2000));
= 0
INSERT INTO checked VALUES (-2, ' a', '2001-01-01');
= 1
INSERT INTO checked (n) VALUES (-3);
! 3819
INSERT INTO checked (s) VALUES ('  ');
! 3819
INSERT INTO checked (s) VALUES ('NO');
! 3819
INSERT INTO checked (d) VALUES ('2000-12-31');
! 3819
