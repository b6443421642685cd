-- Generated columns.
CREATE TABLE t (id int PRIMARY KEY, twice int AS (a * 2), a int, more bigint GENERATED ALWAYS AS (twice + 1) STORED NOT NULL, UNIQUE (twice));
= 0
SHOW CREATE TABLE t;
: Table text | Create Table text
| t | "CREATE TABLE `t` (\n  `id` int NOT NULL,\n  `twice` int GENERATED ALWAYS AS ((`a` * 2)) VIRTUAL,\n  `a` int DEFAULT NULL,\n  `more` bigint GENERATED ALWAYS AS ((`twice` + 1)) STORED NOT NULL,\n  PRIMARY KEY (`id`),\n  UNIQUE KEY `twice` (`twice`)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
SELECT column_name, extra, generation_expression FROM information_schema.columns WHERE table_schema = DATABASE();
: COLUMN_NAME text | EXTRA text | GENERATION_EXPRESSION text
| id | "" | ""
| twice | VIRTUAL GENERATED | (`a` * 2)
| a | "" | ""
| more | STORED GENERATED | (`twice` + 1)
INSERT INTO t (id, a) VALUES (1, 1), (2, 2);
= 2
INSERT INTO t VALUES (3, DEFAULT, 3, DEFAULT);
= 1
INSERT INTO t VALUES (4, 8, 4, DEFAULT);
! 3105
INSERT INTO t (id, a) VALUES (4, 1);
! 1062
INSERT INTO t (id, a) VALUES (4, NULL);
! 1048
INSERT IGNORE INTO t (id, a) VALUES (4, 1);
= 0
INSERT INTO t (id, a) VALUES (4, 1) ON DUPLICATE KEY UPDATE a = 10;
= 2
REPLACE INTO t (id, a) VALUES (5, 2);
= 2
UPDATE t SET a = twice, more = DEFAULT WHERE twice = 6;
= 1
UPDATE t SET a = a;
= 0
UPDATE t SET twice = 1;
! 3105
TABLE t;
: id integer | twice integer | a integer | more integer
| 1 | 20 | 10 | 21
| 3 | 12 | 6 | 13
| 5 | 4 | 2 | 5
ALTER TABLE t DROP a;
! 3108
ALTER TABLE t MODIFY twice int;
! 3106
ALTER TABLE t MODIFY twice int AS (a * 3), MODIFY a bigint, ADD half decimal(5, 1) AS (a / 4) STORED, ADD rest decimal(6, 2) AS (half + 0.25);
= 0
ALTER TABLE t MODIFY more bigint;
= 0
UPDATE t SET a = a + 1;
= 3
TABLE t;
: id integer | twice integer | a integer | more integer | half decimal | rest decimal
| 1 | 33 | 11 | 31 | 2.8 | 3.05
| 3 | 21 | 7 | 19 | 1.8 | 2.05
| 5 | 9 | 3 | 7 | 0.8 | 1.05
CREATE TABLE copy LIKE t;
= 0
INSERT INTO copy (id, a) VALUES (1, 1);
= 1
TABLE copy;
: id integer | twice integer | a integer | more integer | half decimal | rest decimal
| 1 | 3 | 1 | NULL | 0.3 | 0.55
ALTER TABLE copy DROP a, DROP twice, DROP half, DROP rest;
= 0
CREATE TABLE bad (a int AS (b), b int AS (1));
! 3107
CREATE TABLE bad (a int AUTO_INCREMENT KEY, b int AS (a));
! 3109
CREATE TABLE bad (a datetime AS (NOW()));
! 3763
CREATE TABLE bad (a int, b int AS (a) PRIMARY KEY);
! 3106
CREATE TABLE bad (a int AS (missing));
! 1054
CREATE TABLE docs (d json, at datetime, gone timestamp NULL, name varchar(20) AS (d->>'$.name'), n int AS (d->'$.n') STORED, day date AS (DATE(at)), month char(7) AS (DATE_FORMAT(at, '%Y-%m')), next datetime AS (at + INTERVAL 1 DAY), live tinyint AS (IF(gone IS NULL, 1, NULL)), hash binary(16) AS (UNHEX(MD5(name))) STORED PRIMARY KEY, size enum('s', 'l') AS (CASE WHEN name LIKE 'a%' THEN 's' ELSE 'l' END), label text AS (CONCAT_WS(' ', UPPER(name), n)), ended date AS (DATE(gone)), KEY (name));
= 0
INSERT INTO docs (d, at) VALUES ('{"name": "Ann", "n": 3}', '2020-01-31 10:00');
= 1
INSERT INTO docs (d) VALUES ('{"name": "Ann"}');
! 1062
SELECT * FROM docs WHERE name = 'ann';
: d json | at datetime | gone timestamp | name text | n integer | day date | month text | next datetime | live integer | hash binary | size text | label text | ended date
| {"n": 3, "name": "Ann"} | 2020-01-31 10:00:00 | NULL | Ann | 3 | 2020-01-31 | 2020-01 | 2020-02-01 10:00:00 | 1 | 0x82e335f7ac0e0e412b2ae15abe662110 | s | ANN 3 | NULL
SELECT index_name, column_name FROM information_schema.statistics WHERE table_schema = DATABASE() AND table_name = 'docs';
: INDEX_NAME text | COLUMN_NAME text
| name | name
| PRIMARY | hash

-- Invisible columns and keys.
CREATE TABLE i (a int, b int DEFAULT 7 INVISIBLE COMMENT 'x', KEY k (a) INVISIBLE, UNIQUE u (b));
= 0
INSERT INTO i VALUES (1);
= 1
SELECT *, i.*, b FROM i;
: a integer | a integer | b integer
| 1 | 1 | 7
SELECT * FROM (SELECT b FROM i) d;
: b integer
| 7
SELECT * FROM i NATURAL JOIN (SELECT 1 a, 2 b) d;
: a integer | b integer
| 1 | 2
ALTER TABLE i ALTER INDEX u INVISIBLE, ALTER INDEX k VISIBLE;
= 0
INSERT INTO i VALUES (2);
! 1062
SHOW CREATE TABLE i;
: Table text | Create Table text
| i | "CREATE TABLE `i` (\n  `a` int DEFAULT NULL,\n  `b` int DEFAULT '7' /*!80023 INVISIBLE */ COMMENT 'x',\n  UNIQUE KEY `u` (`b`) /*!80000 INVISIBLE */,\n  KEY `k` (`a`)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
SHOW COLUMNS FROM i;
: Field text | Type text | Null text | Key text | Default text | Extra text
| a | int | YES | MUL | NULL | ""
| b | int | YES | UNI | 7 | INVISIBLE
SELECT index_name, is_visible FROM information_schema.statistics WHERE table_schema = DATABASE() AND table_name = 'i';
: INDEX_NAME text | IS_VISIBLE text
| k | YES
| u | NO
ALTER TABLE i ALTER a SET INVISIBLE;
! 4028
ALTER TABLE i ALTER COLUMN b SET VISIBLE;
= 0
TABLE i;
: a integer | b integer
| 1 | 7
CREATE TABLE bad (a int, PRIMARY KEY (a) INVISIBLE);
! 3522
SET sql_generate_invisible_primary_key = ON;
= 0
CREATE TABLE keyless (a int);
= 0
SHOW CREATE TABLE keyless;
: Table text | Create Table text
| keyless | "CREATE TABLE `keyless` (\n  `my_row_id` bigint unsigned NOT NULL AUTO_INCREMENT /*!80023 INVISIBLE */,\n  `a` int DEFAULT NULL,\n  PRIMARY KEY (`my_row_id`)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
INSERT INTO keyless VALUES (5), (5);
= 2 id 1
SELECT *, my_row_id FROM keyless;
: a integer | my_row_id integer
| 5 | 1
| 5 | 2
CREATE TABLE bad (my_row_id int);
! 4108
SET sql_generate_invisible_primary_key = OFF, sql_require_primary_key = ON;
= 0
CREATE TABLE bad (a int);
! 3750
SET sql_require_primary_key = OFF;
= 0

-- Keys on prefixes and on expressions.
CREATE TABLE p (t text, b blob, v varbinary(9), PRIMARY KEY (t(3)), UNIQUE (b(2)), UNIQUE (v(2), t(1))) COLLATE utf8mb4_general_ci;
= 0
SHOW CREATE TABLE p;
: Table text | Create Table text
| p | "CREATE TABLE `p` (\n  `t` text COLLATE utf8mb4_general_ci NOT NULL,\n  `b` blob,\n  `v` varbinary(9) DEFAULT NULL,\n  PRIMARY KEY (`t`(3)),\n  UNIQUE KEY `b` (`b`(2)),\n  UNIQUE KEY `v` (`v`(2),`t`(1))\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci"
INSERT INTO p VALUES (REPEAT('a', 9000), REPEAT('x', 9000), 'abc'), ('b', 'yyy', 'abc');
= 2
INSERT INTO p VALUES ('AAAb', NULL, NULL);
! 1062
INSERT INTO p VALUES ('c', 'xxz', NULL);
! 1062
INSERT INTO p VALUES ('ab', NULL, 'abd');
! 1062
INSERT INTO p VALUES ('c', 'yyz', NULL) ON DUPLICATE KEY UPDATE v = 'new';
= 2
SELECT t, v FROM p WHERE b = 'yyy';
: t text | v binary
| b | 0x6e6577
SELECT t FROM p WHERE b IN ('yy', 'yyz');
: t text
REPLACE INTO p VALUES ('aaa', NULL, NULL);
= 2
TABLE p;
: t text | b binary | v binary
| aaa | NULL | NULL
| b | 0x797979 | 0x6e6577
CREATE TABLE f (d json, e varchar(20), UNIQUE ((CAST(d->>'$.k' AS CHAR(9)))), UNIQUE ((SUBSTRING_INDEX(e, '@', 1))), KEY ((CAST(d->'$.n' AS UNSIGNED))), CHECK (e LIKE '%@X%' AND e REGEXP '^[a-z]'));
= 0
INSERT INTO f VALUES ('{"k": "a", "n": 10}', 'a@x'), ('{"n": 9}', 'c@x');
= 2
INSERT INTO f VALUES ('{"k": "A"}', 'b@x');
! 1062
INSERT INTO f VALUES (NULL, 'A@xy');
! 1062
INSERT INTO f VALUES (NULL, 'b@y');
! 3819
SELECT e FROM f WHERE CAST(d->>'$.k' AS CHAR(9)) = 'A';
: e text
| a@x
SELECT e FROM f WHERE CAST(d->'$.n' AS UNSIGNED) > 9;
: e text
| a@x
