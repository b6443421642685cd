-- The bytes of a text are those of its character set.
CREATE TABLE t (l varchar(9) CHARSET latin1, a varchar(9) CHARSET ascii, m varchar(9) CHARSET utf8, g varchar(9) COLLATE utf8mb4_general_ci, u varchar(9) COLLATE utf8mb4_unicode_ci, b varchar(9) COLLATE utf8mb4_bin, x varbinary(9));
= 0
INSERT INTO t VALUES ('é€', 'e', 'é€', 'E€', 'é€', 'É€', 'é€');
= 1
SELECT HEX(l), LENGTH(l), BIT_LENGTH(l), CHAR_LENGTH(l), ORD(l), ASCII(l), MD5(l), HEX(UPPER(l)), HEX(CONCAT(l, 'ü')), HEX(CONCAT(l, g)), BINARY l FROM t;
: HEX(l) text | LENGTH(l) integer | BIT_LENGTH(l) integer | CHAR_LENGTH(l) integer | ORD(l) integer | ASCII(l) integer | MD5(l) text | HEX(UPPER(l)) text | HEX(CONCAT(l, 'ü')) text | HEX(CONCAT(l, g)) text | BINARY l binary
| E980 | 2 | 16 | 2 | 233 | 233 | c17ca5490b95aa07bb32d9127125086f | C980 | E980FC | C3A9E282AC45E282AC | 0xe980
SELECT CONVERT('éł😀' USING latin1) l, CONVERT('éł😀' USING ascii) a, CONVERT('éł😀' USING utf8) m, CONVERT(x USING latin1) x, CAST('é' AS CHAR CHARACTER SET latin1) c FROM t;
: l text | a text | m text | x text | c text
| é?? | ??? | éł? | Ã©â‚¬ | é
SELECT CONVERT(BINARY CONVERT('Ã©' USING latin1) USING utf8mb4) repaired, _latin1'é' a, _latin1 x'e9' b, N'é' c, CHAR(233 USING latin1) d, CONVERT(x'ff' USING utf8) e;
: repaired text | a text | b text | c text | d text | e text
| é | Ã© | é | é | é | NULL
SELECT CHARSET(l), COLLATION(m), CHARSET(x), CHARSET(1), COLLATION(CONCAT(l, g)), COLLATION(CONCAT(g, u)), COLLATION(IF(1, a, l)), COLLATION('a'), COLLATION(MAX(g) OVER ()) FROM t;
: CHARSET(l) text | COLLATION(m) text | CHARSET(x) text | CHARSET(1) text | COLLATION(CONCAT(l, g)) text | COLLATION(CONCAT(g, u)) text | COLLATION(IF(1, a, l)) text | COLLATION('a') text | COLLATION(MAX(g) OVER ()) text
| latin1 | utf8mb3_general_ci | binary | binary | utf8mb4_general_ci | utf8mb4_bin | latin1_swedish_ci | utf8mb4_0900_ai_ci | utf8mb4_general_ci
SELECT COERCIBILITY(l), COERCIBILITY('a'), COERCIBILITY(1), COERCIBILITY(NULL), COERCIBILITY(g COLLATE utf8mb4_bin), COERCIBILITY(CONCAT(g, u)) FROM t;
: COERCIBILITY(l) integer | COERCIBILITY('a') integer | COERCIBILITY(1) integer | COERCIBILITY(NULL) integer | COERCIBILITY(g COLLATE utf8mb4_bin) integer | COERCIBILITY(CONCAT(g, u)) integer
| 2 | 4 | 5 | 6 | 0 | 1
SELECT CHARSET(CAST('a' AS CHAR ASCII)) a, COLLATION(CAST('a' AS CHAR BINARY)) b;
: a text | b text
| latin1 | utf8mb4_bin
INSERT INTO t (l) VALUES ('ł');
! 1366
INSERT INTO t (a) VALUES ('é');
! 1366
INSERT INTO t (m) VALUES ('😀');
! 1366
INSERT INTO t (m) VALUES (x'f09f9880');
! 1366

-- Coercibility.
SELECT l = g, m = g, a < l, g = b, g = x, g = u COLLATE utf8mb4_general_ci, g = _binary'e€', g = BINARY 'e€', a IN (x'45', x'46'), a LIKE x'45', CONCAT(a, x'45') FROM t;
: l = g integer | m = g integer | a < l integer | g = b integer | g = x integer | g = u COLLATE utf8mb4_general_ci integer | g = _binary'e€' integer | g = BINARY 'e€' integer | a IN (x'45', x'46') integer | a LIKE x'45' integer | CONCAT(a, x'45') text
| 1 | 1 | 1 | 0 | 0 | 1 | 1 | 0 | 1 | 1 | eE
SELECT g = u FROM t;
! 1267
SELECT g LIKE u FROM t;
! 1267
SELECT g IN (u, 'a') FROM t;
! 1270
SELECT g IN (SELECT u FROM t) FROM t;
! 1267
SELECT CONCAT(g, u) = 'a' FROM t;
! 1267
SELECT g FROM t UNION SELECT u FROM t;
! 1271
SELECT g COLLATE utf8mb4_bin = u COLLATE utf8mb4_general_ci FROM t;
! 1267
SELECT l COLLATE utf8mb4_bin FROM t;
! 1253
SELECT CASE g WHEN 'e€ ' THEN 1 END a, NULLIF(b, 'É€ ') b, STRCMP(l, 'E€') c, FIELD(u, 'x', 'E€') d, GREATEST(a, '_') e, LOCATE('E', a) f, (g, 1) = ('e€ ', 1) g FROM t;
: a integer | b text | c integer | d integer | e text | f integer | g integer
| 1 | NULL | 0 | 2 | _ | 1 | 1
SELECT COUNT(*) FROM t JOIN information_schema.columns c ON c.column_name = u;
: COUNT(*) integer
| 0
SELECT b FROM t INTERSECT ALL SELECT b FROM t;
: b text
| É€
SELECT g FROM t EXCEPT ALL SELECT 'e€ ';
: g text
SELECT '😀' = '😁' COLLATE utf8mb4_general_ci a, '😀' LIKE '😁' COLLATE utf8mb4_general_ci b, '😀' = '😁' COLLATE utf8mb4_unicode_ci c, '😀' LIKE '😁' COLLATE utf8mb4_unicode_ci d, '😀' = '😁' COLLATE utf8mb4_unicode_520_ci e;
: a integer | b integer | c integer | d integer | e integer
| 1 | 1 | 1 | 0 | 0
INSERT IGNORE INTO t (l, a, m) VALUES ('ałb', 'aéb', 'a😀b'), (x'e9', x'41', x'c3a9');
= 2
SELECT l, a, m FROM t WHERE g IS NULL;
: l text | a text | m text
| a?b | a?b | a?b
| é | A | é

-- Literals have the collation of the connection.
SET NAMES utf8mb4 COLLATE utf8mb4_bin;
= 0
SELECT 'a' = 'A', 'a' = 'a ', COLLATION(CAST(1 AS CHAR)), COLLATION(CONCAT(1, 'a')), @@collation_connection;
: 'a' = 'A' integer | 'a' = 'a ' integer | COLLATION(CAST(1 AS CHAR)) text | COLLATION(CONCAT(1, 'a')) text | @@collation_connection text
| 0 | 1 | utf8mb4_bin | utf8mb4_bin | utf8mb4_bin
SET NAMES utf8;
= 0
SELECT 'ß' = 's' a, 'a' = 'a ' b, _utf8mb4 x'f09f9880' c, @@character_set_client;
: a integer | b integer | c text | @@character_set_client text
| 1 | 1 | ? | utf8mb3
SET NAMES binary;
= 0
SELECT 'a' = 'A' a, CHAR_LENGTH('é') b, UPPER('a') c, l, g, g = 'e€' d, g LIKE CONCAT('e', '%') e, DATE('2020-01-02') + INTERVAL 1 DAY f FROM t WHERE a = 'E';
: a integer | b integer | c binary | l binary | g binary | d integer | e integer | f date
| 0 | 2 | 0x61 | 0xe980 | 0x45e282ac | 1 | 1 | 2020-01-03
SET NAMES utf8mb4;
= 0
SHOW COLLATION WHERE Id IN (8, 33, 46, 49, 63, 224, 246, 255, 305, 309);
: Collation text | Charset text | Id integer | Default text | Compiled text | Sortlen integer | Pad_attribute text
| binary | binary | 63 | Yes | Yes | 1 | NO PAD
| latin1_general_cs | latin1 | 49 | "" | Yes | 1 | PAD SPACE
| latin1_swedish_ci | latin1 | 8 | Yes | Yes | 1 | PAD SPACE
| utf8mb3_general_ci | utf8mb3 | 33 | Yes | Yes | 1 | PAD SPACE
| utf8mb4_0900_ai_ci | utf8mb4 | 255 | Yes | Yes | 0 | NO PAD
| utf8mb4_0900_as_ci | utf8mb4 | 305 | "" | Yes | 0 | NO PAD
| utf8mb4_0900_bin | utf8mb4 | 309 | "" | Yes | 1 | NO PAD
| utf8mb4_bin | utf8mb4 | 46 | "" | Yes | 1 | PAD SPACE
| utf8mb4_unicode_520_ci | utf8mb4 | 246 | "" | Yes | 8 | PAD SPACE
| utf8mb4_unicode_ci | utf8mb4 | 224 | "" | Yes | 8 | PAD SPACE

-- Databases and tables hand their collation down.
ALTER DATABASE cases CHARSET binary;
= 1
CREATE TABLE wiki (title varchar(20) NOT NULL DEFAULT '', c char(2), body mediumtext, kind enum('a', 'A') NOT NULL, note varchar(9) CHARSET latin1 BINARY);
= 0
SHOW CREATE TABLE wiki;
: Table text | Create Table text
| wiki | "CREATE TABLE `wiki` (\n  `title` varbinary(20) NOT NULL DEFAULT '',\n  `c` binary(2) DEFAULT NULL,\n  `body` mediumblob,\n  `kind` enum('a','A') NOT NULL,\n  `note` varchar(9) CHARACTER SET latin1 COLLATE latin1_bin DEFAULT NULL\n) ENGINE=InnoDB DEFAULT CHARSET=binary"
INSERT INTO wiki (title, c) VALUES ('é', 'a');
= 1
SELECT *, kind = 'a', kind + 0 FROM wiki;
: title binary | c binary | body binary | kind binary | note text | kind = 'a' integer | kind + 0 double
| 0xc3a9 | 0x6100 | NULL | 0x61 | NULL | 1 | 1
SHOW FULL COLUMNS FROM wiki;
: Field text | Type text | Collation text | Null text | Key text | Default text | Extra text | Privileges text | Comment text
| title | varbinary(20) | NULL | NO | "" | "" | "" | select,insert,update,references | ""
| c | binary(2) | NULL | YES | "" | NULL | "" | select,insert,update,references | ""
| body | mediumblob | NULL | YES | "" | NULL | "" | select,insert,update,references | ""
| kind | enum('a','A') | NULL | NO | "" | NULL | "" | select,insert,update,references | ""
| note | varchar(9) | latin1_bin | YES | "" | NULL | "" | select,insert,update,references | ""
ALTER DATABASE cases COLLATE latin1_general_cs;
= 1
SELECT @@collation_database, @@character_set_database;
: @@collation_database text | @@character_set_database text
| latin1_general_cs | latin1
CREATE TABLE c (a varchar(9) DEFAULT 'é' UNIQUE, b tinytext, e enum('e', 'f'));
= 0
INSERT INTO c VALUES ('é', REPEAT('é', 255), 'e'), ('É', '', 'f');
= 2
SHOW CREATE TABLE c;
: Table text | Create Table text
| c | "CREATE TABLE `c` (\n  `a` varchar(9) COLLATE latin1_general_cs DEFAULT 'é',\n  `b` tinytext COLLATE latin1_general_cs,\n  `e` enum('e','f') COLLATE latin1_general_cs DEFAULT NULL,\n  UNIQUE KEY `a` (`a`)\n) ENGINE=InnoDB DEFAULT CHARSET=latin1 COLLATE=latin1_general_cs"
ALTER TABLE c CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_unicode_ci;
! 1062
ALTER TABLE c MODIFY b text CHARSET ascii;
! 1366
ALTER TABLE c CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_0900_as_cs;
= 0
SHOW CREATE TABLE c;
: Table text | Create Table text
| c | "CREATE TABLE `c` (\n  `a` varchar(9) COLLATE utf8mb4_0900_as_cs DEFAULT 'é',\n  `b` text COLLATE utf8mb4_0900_as_cs,\n  `e` enum('e','f') COLLATE utf8mb4_0900_as_cs DEFAULT NULL,\n  UNIQUE KEY `a` (`a`)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_as_cs"
SELECT HEX(a), LENGTH(b) FROM c;
: HEX(a) text | LENGTH(b) integer
| C3A9 | 510
| C389 | 0
ALTER TABLE c CONVERT TO CHARACTER SET binary;
= 0
SELECT a, e FROM c;
: a binary | e binary
| 0xc3a9 | 0x65
| 0xc389 | 0x66
SELECT column_name, column_type, collation_name FROM information_schema.columns WHERE table_schema = DATABASE() AND table_name = 'c';
: COLUMN_NAME text | COLUMN_TYPE text | COLLATION_NAME text
| a | varbinary(9) | NULL
| b | blob | NULL
| e | enum('e','f') | NULL
CREATE TABLE mojibake SELECT CONVERT('Ã©' USING latin1) a;
= 1
ALTER TABLE mojibake MODIFY a blob;
= 0
ALTER TABLE mojibake MODIFY a text CHARSET utf8mb4;
= 0
TABLE mojibake;
: a text
| é

-- Foreign keys compare in their collation.
CREATE TABLE parent (k varchar(9) PRIMARY KEY, boss varchar(9), FOREIGN KEY (boss) REFERENCES parent (k)) CHARSET utf8;
= 0
CREATE TABLE child (id int PRIMARY KEY, k varchar(9), FOREIGN KEY (k) REFERENCES parent (k) ON DELETE CASCADE ON UPDATE CASCADE) CHARSET utf8;
= 0
CREATE TABLE other (k varchar(9), FOREIGN KEY (k) REFERENCES parent (k)) CHARSET latin1;
! 3780
INSERT INTO parent VALUES ('ann', NULL), ('bo', 'BO'), ('cy', 'Bo '), ('maße', NULL);
= 4
INSERT INTO child VALUES (1, 'ANN'), (2, 'ann '), (3, 'CY');
= 3
INSERT INTO child VALUES (4, 'masse');
! 1452
DELETE FROM parent WHERE k = 'bo';
! 1451
UPDATE parent SET k = 'Ann' WHERE k = 'ann';
= 1
TABLE child;
: id integer | k text
| 1 | Ann
| 2 | Ann
| 3 | CY
ALTER TABLE child ADD n int FIRST;
= 0
ALTER TABLE parent ADD n int FIRST;
= 0
SHOW CREATE TABLE child;
: Table text | Create Table text
| child | "CREATE TABLE `child` (\n  `n` int DEFAULT NULL,\n  `id` int NOT NULL,\n  `k` varchar(9) DEFAULT NULL,\n  PRIMARY KEY (`id`),\n  KEY `k` (`k`),\n  CONSTRAINT `child_ibfk_1` FOREIGN KEY (`k`) REFERENCES `parent` (`k`) ON DELETE CASCADE ON UPDATE CASCADE\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb3"
ALTER TABLE parent CONVERT TO CHARACTER SET utf8mb4;
! 3780
SET foreign_key_checks = 0;
= 0
ALTER TABLE parent CONVERT TO CHARACTER SET utf8mb4;
= 0
ALTER TABLE child CONVERT TO CHARACTER SET utf8mb4;
= 0
SET foreign_key_checks = 1;
= 0
INSERT INTO child (id, k) VALUES (4, 'masse');
= 1
INSERT INTO parent (k) VALUES ('mase');
= 1
DELETE FROM parent WHERE k = 'cy';
= 1
TABLE child;
: n integer | id integer | k text
| NULL | 1 | Ann
| NULL | 2 | Ann
| NULL | 4 | masse
SHOW CREATE TABLE parent;
: Table text | Create Table text
| parent | "CREATE TABLE `parent` (\n  `n` int DEFAULT NULL,\n  `k` varchar(9) NOT NULL,\n  `boss` varchar(9) DEFAULT NULL,\n  PRIMARY KEY (`k`),\n  KEY `boss` (`boss`),\n  CONSTRAINT `parent_ibfk_1` FOREIGN KEY (`boss`) REFERENCES `parent` (`k`)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
