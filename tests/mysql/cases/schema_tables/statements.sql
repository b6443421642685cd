-- Statements on whole tables.
CREATE TABLE t (id int AUTO_INCREMENT PRIMARY KEY, a varchar(5) NOT NULL DEFAULT 'x' COMMENT 'c', b decimal(4,1), UNIQUE (a));
= 0
CREATE TABLE t (a int);
! 1050
CREATE TABLE IF NOT EXISTS t (a int);
= 0
CREATE TABLE T (a int);
= 0
INSERT INTO t (a, b) VALUES ('a', 1.5), ('b', NULL);
= 2 id 1
CREATE TABLE copy LIKE t;
= 0
CREATE TABLE other (LIKE copy);
= 0
SHOW CREATE TABLE other;
: Table text | Create Table text
| other | "CREATE TABLE `other` (\n  `id` int NOT NULL AUTO_INCREMENT,\n  `a` varchar(5) NOT NULL DEFAULT 'x' COMMENT 'c',\n  `b` decimal(4,1) DEFAULT NULL,\n  PRIMARY KEY (`id`),\n  UNIQUE KEY `a` (`a`)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
CREATE TABLE x LIKE nothing;
! 1146
CREATE TABLE filled AS SELECT a, b FROM t;
= 2
SELECT column_name, column_type, is_nullable, column_default FROM information_schema.columns WHERE table_schema = database() AND table_name = 'filled' ORDER BY ordinal_position;
: COLUMN_NAME text | COLUMN_TYPE text | IS_NULLABLE text | COLUMN_DEFAULT text
| a | varchar(5) | NO | x
| b | decimal(4,1) | YES | NULL
CREATE TABLE mixed (n int AUTO_INCREMENT PRIMARY KEY, twice int, KEY (a)) SELECT a, id * 2 AS twice FROM t ORDER BY id;
= 2 id 1
SELECT * FROM mixed ORDER BY n;
: n integer | a text | twice integer
| 1 | a | 2
| 2 | b | 4
CREATE TABLE x SELECT a, a FROM t;
! 1060
CREATE TABLE x (UNIQUE (one)) SELECT 1 AS one FROM t;
! 1062
SELECT * FROM x;
! 1146
RENAME TABLE t TO swap, copy TO t, swap TO copy;
= 0
SELECT count(*) FROM copy;
: count(*) integer
| 2
RENAME TABLE t TO copy;
! 1050
RENAME TABLE nothing TO x;
! 1146
TRUNCATE TABLE nothing;
! 1146
DROP TABLE t, nothing;
! 1051
SELECT count(*) FROM t;
: count(*) integer
| 0
DROP TABLE IF EXISTS t, nothing CASCADE;
= 0
SELECT * FROM t;
! 1146
SELECT * FROM no_such_database.t;
! 1049
CREATE TABLE no_such_database.t (a int);
! 1049
DROP DATABASE no_such_database;
! 1008
DROP DATABASE IF EXISTS no_such_database;
= 0
SELECT table_name, table_type, engine, table_collation FROM information_schema.tables WHERE table_schema = database() ORDER BY table_name COLLATE utf8mb3_bin;
: TABLE_NAME text | TABLE_TYPE text | ENGINE text | TABLE_COLLATION text
| T | BASE TABLE | InnoDB | utf8mb4_0900_ai_ci
| copy | BASE TABLE | InnoDB | utf8mb4_0900_ai_ci
| filled | BASE TABLE | InnoDB | utf8mb4_0900_ai_ci
| mixed | BASE TABLE | InnoDB | utf8mb4_0900_ai_ci
| other | BASE TABLE | InnoDB | utf8mb4_0900_ai_ci
