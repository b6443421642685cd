-- Defaults, comments and auto-increment.
CREATE TABLE t (id int PRIMARY KEY, a bool DEFAULT true, b int unsigned NOT NULL DEFAULT '5' COMMENT 'it''s \\ so', c decimal(8,2) DEFAULT -1.5, d float DEFAULT 1.25, e double DEFAULT 1e20, f bit(3) DEFAULT b'101', g char(3) DEFAULT 'x ', h varchar(9) DEFAULT "a'b", i binary(3) DEFAULT 'a', j varbinary(4) DEFAULT 0xff01, k enum('a', 'b') NOT NULL DEFAULT 'B', l date DEFAULT '2020-1-2', m time(2) DEFAULT '1:2:3', n datetime(1) DEFAULT '2020-01-02 03:04:05', o year DEFAULT 2001, p json DEFAULT (json_array()), q int DEFAULT (1 + 2), r text DEFAULT (_utf8mb4'x'), s int DEFAULT NULL);
= 0
SHOW CREATE TABLE t;
: Table text | Create Table text
| t | "CREATE TABLE `t` (\n  `id` int NOT NULL,\n  `a` tinyint(1) DEFAULT '1',\n  `b` int unsigned NOT NULL DEFAULT '5' COMMENT 'it''s \\\\ so',\n  `c` decimal(8,2) DEFAULT '-1.50',\n  `d` float DEFAULT '1.25',\n  `e` double DEFAULT '1e20',\n  `f` bit(3) DEFAULT b'101',\n  `g` char(3) DEFAULT 'x',\n  `h` varchar(9) DEFAULT 'a''b',\n  `i` binary(3) DEFAULT 'a\\0\\0',\n  `j` varbinary(4) DEFAULT 0xFF01,\n  `k` enum('a','b') NOT NULL DEFAULT 'b',\n  `l` date DEFAULT '2020-01-02',\n  `m` time(2) DEFAULT '01:02:03.00',\n  `n` datetime(1) DEFAULT '2020-01-02 03:04:05.0',\n  `o` year DEFAULT '2001',\n  `p` json DEFAULT (json_array()),\n  `q` int DEFAULT ((1 + 2)),\n  `r` text DEFAULT (_utf8mb4'x'),\n  `s` int DEFAULT NULL,\n  PRIMARY KEY (`id`)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
INSERT INTO t (id) VALUES (1);
= 1
SELECT a, b, c, d, e, f + 0, g, h, hex(i), hex(j), k, l, m, n, o, p, q, r, s FROM t;
: a integer | b integer | c decimal | d float | e double | f + 0 integer | g text | h text | hex(i) text | hex(j) text | k text | l date | m time | n datetime | o year | p json | q integer | r text | s integer
| 1 | 5 | -1.50 | 1.25 | 1e20 | 5 | x | a'b | 610000 | FF01 | b | 2020-01-02 | 01:02:03.00 | 2020-01-02 03:04:05.0 | 2001 | [] | 3 | x | NULL
CREATE TABLE c (id int PRIMARY KEY, a datetime(3) DEFAULT now(3) ON UPDATE current_timestamp(3), b timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP, c varchar(36) DEFAULT (uuid()), d datetime DEFAULT (now()), e date DEFAULT (curdate()));
= 0
SHOW CREATE TABLE c;
: Table text | Create Table text
| c | "CREATE TABLE `c` (\n  `id` int NOT NULL,\n  `a` datetime(3) DEFAULT CURRENT_TIMESTAMP(3) ON UPDATE CURRENT_TIMESTAMP(3),\n  `b` timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP,\n  `c` varchar(36) DEFAULT (uuid()),\n  `d` datetime DEFAULT (now()),\n  `e` date DEFAULT (curdate()),\n  PRIMARY KEY (`id`)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
DESCRIBE c;
: Field text | Type text | Null text | Key text | Default text | Extra text
| id | int | NO | PRI | NULL | ""
| a | datetime(3) | YES | "" | CURRENT_TIMESTAMP(3) | DEFAULT_GENERATED on update CURRENT_TIMESTAMP(3)
| b | timestamp | NO | "" | CURRENT_TIMESTAMP | DEFAULT_GENERATED
| c | varchar(36) | YES | "" | uuid() | DEFAULT_GENERATED
| d | datetime | YES | "" | now() | DEFAULT_GENERATED
| e | date | YES | "" | curdate() | DEFAULT_GENERATED
INSERT INTO c (id) VALUES (1);
= 1
SELECT a <= now(3), b <= now(), length(c), d > '2020-01-01', e > '2020-01-01' FROM c;
: a <= now(3) integer | b <= now() integer | length(c) integer | d > '2020-01-01' integer | e > '2020-01-01' integer
| 1 | 1 | 36 | 1 | 1
CREATE TABLE x (a int DEFAULT 'a');
! 1067
CREATE TABLE x (a tinyint DEFAULT 128);
! 1067
CREATE TABLE x (a varchar(1) DEFAULT 'ab');
! 1067
CREATE TABLE x (a int NOT NULL DEFAULT NULL);
! 1067
CREATE TABLE x (a text DEFAULT 'a');
! 1101
CREATE TABLE x (a enum('a') DEFAULT 'b');
! 1067
CREATE TABLE x (a date DEFAULT '0000-00-00');
! 1067
CREATE TABLE x (a datetime(3) DEFAULT CURRENT_TIMESTAMP);
! 1067
CREATE TABLE x (a int ON UPDATE CURRENT_TIMESTAMP);
! 1294
CREATE TABLE x (a int AUTO_INCREMENT);
! 1075
CREATE TABLE x (a int AUTO_INCREMENT KEY, b int AUTO_INCREMENT UNIQUE);
! 1075
CREATE TABLE x (a int, b int AUTO_INCREMENT, PRIMARY KEY (a, b));
! 1075
CREATE TABLE x (a char(3) AUTO_INCREMENT KEY);
! 1063
CREATE TABLE x (a int AUTO_INCREMENT DEFAULT 1 KEY);
! 1067
CREATE TABLE a (id bigint unsigned AUTO_INCREMENT, v int, KEY (id)) AUTO_INCREMENT = 7;
= 0
INSERT INTO a (v) VALUES (1), (2);
= 2 id 7
SHOW CREATE TABLE a;
: Table text | Create Table text
| a | "CREATE TABLE `a` (\n  `id` bigint unsigned NOT NULL AUTO_INCREMENT,\n  `v` int DEFAULT NULL,\n  KEY `id` (`id`)\n) ENGINE=InnoDB AUTO_INCREMENT=9 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
ALTER TABLE a AUTO_INCREMENT = 100;
= 0
INSERT INTO a (v) VALUES (3);
= 1 id 100
DELETE FROM a WHERE v = 3;
= 1
ALTER TABLE a AUTO_INCREMENT = 1;
= 0
INSERT INTO a (v) VALUES (4);
= 1 id 9
SELECT * FROM a ORDER BY id;
: id integer | v integer
| 7 | 1
| 8 | 2
| 9 | 4
TRUNCATE a;
= 0
INSERT INTO a (v) VALUES (5);
= 1 id 1
SELECT * FROM a;
: id integer | v integer
| 1 | 5
ALTER TABLE a ALTER v SET DEFAULT 9;
= 0
INSERT INTO a () VALUES ();
= 1 id 2
ALTER TABLE a MODIFY id bigint unsigned NOT NULL;
= 0
INSERT INTO a (v) VALUES (6);
! 1364
SELECT * FROM a ORDER BY id;
: id integer | v integer
| 1 | 5
| 2 | 9
