-- A temporary table hides a permanent one.
CREATE TABLE t (a int PRIMARY KEY);
= 0
INSERT INTO t VALUES (1);
= 1
CREATE VIEW v AS SELECT a FROM t;
= 0
DROP TEMPORARY TABLE t;
! 1051
DROP TEMPORARY TABLE IF EXISTS t;
= 0
CREATE TEMPORARY TABLE t (KEY (a)) SELECT a FROM t;
= 1
CREATE TEMPORARY TABLE t (a int);
! 1050
INSERT INTO cases.t VALUES (2);
= 1
SELECT cases.t.a FROM t;
: a integer
| 1
| 2
TABLE v;
: a integer
| 1
CREATE VIEW w AS SELECT a FROM t;
! 1352
ALTER TABLE t ADD b varchar(5) FIRST, ADD UNIQUE (b);
= 0
SHOW CREATE TABLE t;
: Table text | Create Table text
| t | "CREATE TEMPORARY TABLE `t` (\n  `b` varchar(5) DEFAULT NULL,\n  `a` int NOT NULL,\n  UNIQUE KEY `b` (`b`),\n  KEY `a` (`a`)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
UPDATE t SET b = 'x';
! 1062
ALTER TABLE t RENAME u;
= 0
SHOW TABLES;
: Tables_in_cases text
| t
| v
SELECT table_name FROM information_schema.columns WHERE table_schema = DATABASE();
: TABLE_NAME text
| t
| v
DELETE u FROM u JOIN t USING (a);
= 1
LOCK TABLES t READ;
= 0
INSERT INTO u (a) SELECT a + 5 FROM t;
= 1
CREATE TEMPORARY TABLE locked LIKE t;
= 0
UNLOCK TABLES;
= 0
TABLE u;
: b text | a integer
| NULL | 2
| NULL | 6
TRUNCATE u;
= 0
DROP TABLE u, locked;
= 0
TABLE u;
! 1146
CREATE TEMPORARY TABLE u (a int, FOREIGN KEY (a) REFERENCES t (a));
! 1215
CREATE TEMPORARY TABLE nowhere.u (a int);
! 1049

-- Creating or dropping one neither commits nor is rolled back.
CREATE TEMPORARY TABLE old (a int);
= 0
BEGIN;
= 0
TABLE t;
: a integer
| 1
INSERT INTO t VALUES (2);
= 1
INSERT INTO old VALUES (1);
= 1
DROP TEMPORARY TABLE old;
= 0
CREATE TEMPORARY TABLE u (id int AUTO_INCREMENT PRIMARY KEY) SELECT a FROM t;
= 2 id 1
TABLE u;
: id integer | a integer
| 1 | 1
| 2 | 2
SAVEPOINT s;
= 0
CREATE TEMPORARY TABLE later (a int);
= 0
INSERT INTO later VALUES (1);
= 1
ROLLBACK TO s;
= 0
TABLE later;
: a integer
ROLLBACK;
= 0
TABLE t;
: a integer
| 1
TABLE u;
: id integer | a integer
TABLE later;
: a integer
TABLE old;
! 1146
SET autocommit = 0;
= 0
INSERT INTO later VALUES (3);
= 1
CREATE TEMPORARY TABLE kept SELECT * FROM later;
= 1
COMMIT;
= 0
TABLE kept;
: a integer
| 3
