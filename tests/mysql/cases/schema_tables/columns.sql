-- ALTER TABLE on the columns of a table with rows.
CREATE TABLE t (id int PRIMARY KEY, a varchar(5), b int, KEY (a, b), UNIQUE (b));
= 0
INSERT INTO t VALUES (1, '10', 300), (2, NULL, -1);
= 2
ALTER TABLE t ADD c int NOT NULL, ADD COLUMN d varchar(3) NOT NULL, ADD (e enum('x', 'y') NOT NULL, f decimal(4,1) DEFAULT 2), ADD g double NOT NULL;
= 0
SELECT * FROM t ORDER BY id;
: id integer | a text | b integer | c integer | d text | e text | f decimal | g double
| 1 | 10 | 300 | 0 | "" | x | 2.0 | 0
| 2 | NULL | -1 | 0 | "" | x | 2.0 | 0
INSERT INTO t (id) VALUES (3);
! 1364
ALTER TABLE t ADD h int DEFAULT 7 FIRST, ADD i binary(2) NOT NULL AFTER id, DROP g;
= 0
SELECT h, id, hex(i), a FROM t ORDER BY id;
: h integer | id integer | hex(i) text | a text
| 7 | 1 | 0000 | 10
| 7 | 2 | 0000 | NULL
ALTER TABLE t DROP h, DROP COLUMN i, DROP c, DROP d;
= 0
ALTER TABLE t MODIFY b tinyint;
! 1264
ALTER TABLE t MODIFY b int unsigned;
! 1264
ALTER TABLE t MODIFY a varchar(5) NOT NULL;
! 1138
ALTER TABLE t MODIFY a varchar(20) DEFAULT 'new' COMMENT 'wider';
= 0
ALTER TABLE t CHANGE b bb bigint NOT NULL AFTER e;
= 0
ALTER TABLE t RENAME COLUMN A TO aa;
= 0
ALTER TABLE t MODIFY e enum('w', 'x', 'y');
= 0
SHOW CREATE TABLE t;
: Table text | Create Table text
| t | "CREATE TABLE `t` (\n  `id` int NOT NULL,\n  `aa` varchar(20) DEFAULT 'new' COMMENT 'wider',\n  `e` enum('w','x','y') DEFAULT NULL,\n  `bb` bigint NOT NULL,\n  `f` decimal(4,1) DEFAULT '2.0',\n  PRIMARY KEY (`id`),\n  UNIQUE KEY `b` (`bb`),\n  KEY `a` (`aa`,`bb`)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
SELECT * FROM t ORDER BY id;
: id integer | aa text | e text | bb integer | f decimal
| 1 | 10 | x | 300 | 2.0
| 2 | NULL | x | -1 | 2.0
ALTER TABLE t MODIFY aa int, MODIFY bb varchar(4), MODIFY f int, MODIFY e varchar(3);
= 0
SELECT * FROM t ORDER BY id;
: id integer | aa integer | e text | bb text | f integer
| 1 | 10 | x | 300 | 2
| 2 | NULL | x | -1 | 2
ALTER TABLE t CHANGE aa bb int, CHANGE bb aa varchar(4);
= 0
SELECT * FROM t ORDER BY id;
: id integer | bb integer | e text | aa text | f integer
| 1 | 10 | x | 300 | 2
| 2 | NULL | x | -1 | 2
ALTER TABLE t DROP aa;
= 0
ALTER TABLE t DROP f, ADD f int DEFAULT 3, ADD aa char(2) DEFAULT 'n';
= 0
ALTER TABLE t ALTER COLUMN aa SET DEFAULT 'm', COMMENT = 'table';
= 0
SHOW CREATE TABLE t;
: Table text | Create Table text
| t | "CREATE TABLE `t` (\n  `id` int NOT NULL,\n  `bb` int DEFAULT NULL,\n  `e` varchar(3) DEFAULT NULL,\n  `f` int DEFAULT '3',\n  `aa` char(2) DEFAULT 'm',\n  PRIMARY KEY (`id`),\n  KEY `a` (`bb`)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci COMMENT='table'"
SELECT * FROM t ORDER BY id;
: id integer | bb integer | e text | f integer | aa text
| 1 | 10 | x | 3 | n
| 2 | NULL | x | 3 | n
ALTER TABLE t MODIFY aa int;
! 1366
ALTER TABLE t ADD id int;
! 1060
ALTER TABLE t ADD x int AFTER nothing;
! 1054
ALTER TABLE t MODIFY nothing int;
! 1054
ALTER TABLE t DROP nothing;
! 1091
ALTER TABLE t RENAME COLUMN aa TO bb;
! 1060
ALTER TABLE nothing ADD a int;
! 1146
-- A failed statement changes nothing.
ALTER TABLE t ADD x int, ADD UNIQUE (aa);
! 1062
DESCRIBE t;
: Field text | Type text | Null text | Key text | Default text | Extra text
| id | int | NO | PRI | NULL | ""
| bb | int | YES | MUL | NULL | ""
| e | varchar(3) | YES | "" | NULL | ""
| f | int | YES | "" | 3 | ""
| aa | char(2) | YES | "" | m | ""
ALTER TABLE t DROP id;
= 0
SHOW CREATE TABLE t;
: Table text | Create Table text
| t | "CREATE TABLE `t` (\n  `bb` int DEFAULT NULL,\n  `e` varchar(3) DEFAULT NULL,\n  `f` int DEFAULT '3',\n  `aa` char(2) DEFAULT 'm',\n  KEY `a` (`bb`)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci COMMENT='table'"
ALTER TABLE t DROP bb, DROP e, DROP f, DROP aa;
! 1090
ALTER TABLE t ADD rowid int, RENAME TO u;
= 0
SELECT * FROM u ORDER BY bb;
: bb integer | e text | f integer | aa text | rowid integer
| NULL | x | 3 | n | NULL
| 10 | x | 3 | n | NULL
