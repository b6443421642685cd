-- Every column type, as it is declared and as it is shown again.
CREATE TABLE n (a tinyint, b tinyint unsigned, c bool, d tinyint(1), e smallint(5) unsigned, f mediumint, g integer signed, h int unsigned, i bigint(20), j bigint unsigned, k decimal, l numeric(5), m dec(8,2) unsigned, o decimal(65,30), p float, q float(30), r double precision, s real, t bit, u bit(64), v int8);
= 0
SHOW CREATE TABLE n;
: Table text | Create Table text
| n | "CREATE TABLE `n` (\n  `a` tinyint DEFAULT NULL,\n  `b` tinyint unsigned DEFAULT NULL,\n  `c` tinyint(1) DEFAULT NULL,\n  `d` tinyint(1) DEFAULT NULL,\n  `e` smallint unsigned DEFAULT NULL,\n  `f` mediumint DEFAULT NULL,\n  `g` int DEFAULT NULL,\n  `h` int unsigned DEFAULT NULL,\n  `i` bigint DEFAULT NULL,\n  `j` bigint unsigned DEFAULT NULL,\n  `k` decimal(10,0) DEFAULT NULL,\n  `l` decimal(5,0) DEFAULT NULL,\n  `m` decimal(8,2) unsigned DEFAULT NULL,\n  `o` decimal(65,30) DEFAULT NULL,\n  `p` float DEFAULT NULL,\n  `q` double DEFAULT NULL,\n  `r` double DEFAULT NULL,\n  `s` double DEFAULT NULL,\n  `t` bit(1) DEFAULT NULL,\n  `u` bit(64) DEFAULT NULL,\n  `v` bigint DEFAULT NULL\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
CREATE TABLE s (a char, b char(10), c character varying(5), d tinytext, e text, f mediumtext, g longtext, h text(100), i binary, j binary(4), k varbinary(9), l tinyblob, m blob, n mediumblob, o longblob, p blob(70000), q enum('a', 'b''c', 'd '), r json, s nchar(2), t varchar(3) binary, u varchar(3) character set binary, v long);
= 0
SHOW CREATE TABLE s;
: Table text | Create Table text
| s | "CREATE TABLE `s` (\n  `a` char(1) DEFAULT NULL,\n  `b` char(10) DEFAULT NULL,\n  `c` varchar(5) DEFAULT NULL,\n  `d` tinytext,\n  `e` text,\n  `f` mediumtext,\n  `g` longtext,\n  `h` text,\n  `i` binary(1) DEFAULT NULL,\n  `j` binary(4) DEFAULT NULL,\n  `k` varbinary(9) DEFAULT NULL,\n  `l` tinyblob,\n  `m` blob,\n  `n` mediumblob,\n  `o` longblob,\n  `p` mediumblob,\n  `q` enum('a','b''c','d') DEFAULT NULL,\n  `r` json DEFAULT NULL,\n  `s` char(2) CHARACTER SET utf8mb3 COLLATE utf8mb3_general_ci DEFAULT NULL,\n  `t` varchar(3) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin DEFAULT NULL,\n  `u` varbinary(3) DEFAULT NULL,\n  `v` mediumtext\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
CREATE TABLE m (a date, b time, c time(3), d datetime, e datetime(6), f timestamp, g timestamp(2) NOT NULL, h year, i serial);
= 0
SHOW CREATE TABLE m;
: Table text | Create Table text
| m | "CREATE TABLE `m` (\n  `a` date DEFAULT NULL,\n  `b` time DEFAULT NULL,\n  `c` time(3) DEFAULT NULL,\n  `d` datetime DEFAULT NULL,\n  `e` datetime(6) DEFAULT NULL,\n  `f` timestamp NULL DEFAULT NULL,\n  `g` timestamp(2) NOT NULL,\n  `h` year DEFAULT NULL,\n  `i` bigint unsigned NOT NULL AUTO_INCREMENT,\n  UNIQUE KEY `i` (`i`)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
SELECT table_name, column_name, data_type, character_maximum_length, character_octet_length, numeric_precision, numeric_scale, datetime_precision, collation_name, column_type FROM information_schema.columns WHERE table_schema = database() ORDER BY table_name, ordinal_position;
: TABLE_NAME text | COLUMN_NAME text | DATA_TYPE text | CHARACTER_MAXIMUM_LENGTH integer | CHARACTER_OCTET_LENGTH integer | NUMERIC_PRECISION integer | NUMERIC_SCALE integer | DATETIME_PRECISION integer | COLLATION_NAME text | COLUMN_TYPE text
| m | a | date | NULL | NULL | NULL | NULL | NULL | NULL | date
| m | b | time | NULL | NULL | NULL | NULL | 0 | NULL | time
| m | c | time | NULL | NULL | NULL | NULL | 3 | NULL | time(3)
| m | d | datetime | NULL | NULL | NULL | NULL | 0 | NULL | datetime
| m | e | datetime | NULL | NULL | NULL | NULL | 6 | NULL | datetime(6)
| m | f | timestamp | NULL | NULL | NULL | NULL | 0 | NULL | timestamp
| m | g | timestamp | NULL | NULL | NULL | NULL | 2 | NULL | timestamp(2)
| m | h | year | NULL | NULL | NULL | NULL | NULL | NULL | year
| m | i | bigint | NULL | NULL | 20 | 0 | NULL | NULL | bigint unsigned
| n | a | tinyint | NULL | NULL | 3 | 0 | NULL | NULL | tinyint
| n | b | tinyint | NULL | NULL | 3 | 0 | NULL | NULL | tinyint unsigned
| n | c | tinyint | NULL | NULL | 3 | 0 | NULL | NULL | tinyint(1)
| n | d | tinyint | NULL | NULL | 3 | 0 | NULL | NULL | tinyint(1)
| n | e | smallint | NULL | NULL | 5 | 0 | NULL | NULL | smallint unsigned
| n | f | mediumint | NULL | NULL | 7 | 0 | NULL | NULL | mediumint
| n | g | int | NULL | NULL | 10 | 0 | NULL | NULL | int
| n | h | int | NULL | NULL | 10 | 0 | NULL | NULL | int unsigned
| n | i | bigint | NULL | NULL | 19 | 0 | NULL | NULL | bigint
| n | j | bigint | NULL | NULL | 20 | 0 | NULL | NULL | bigint unsigned
| n | k | decimal | NULL | NULL | 10 | 0 | NULL | NULL | decimal(10,0)
| n | l | decimal | NULL | NULL | 5 | 0 | NULL | NULL | decimal(5,0)
| n | m | decimal | NULL | NULL | 8 | 2 | NULL | NULL | decimal(8,2) unsigned
| n | o | decimal | NULL | NULL | 65 | 30 | NULL | NULL | decimal(65,30)
| n | p | float | NULL | NULL | 12 | NULL | NULL | NULL | float
| n | q | double | NULL | NULL | 22 | NULL | NULL | NULL | double
| n | r | double | NULL | NULL | 22 | NULL | NULL | NULL | double
| n | s | double | NULL | NULL | 22 | NULL | NULL | NULL | double
| n | t | bit | NULL | NULL | 1 | NULL | NULL | NULL | bit(1)
| n | u | bit | NULL | NULL | 64 | NULL | NULL | NULL | bit(64)
| n | v | bigint | NULL | NULL | 19 | 0 | NULL | NULL | bigint
| s | a | char | 1 | 4 | NULL | NULL | NULL | utf8mb4_0900_ai_ci | char(1)
| s | b | char | 10 | 40 | NULL | NULL | NULL | utf8mb4_0900_ai_ci | char(10)
| s | c | varchar | 5 | 20 | NULL | NULL | NULL | utf8mb4_0900_ai_ci | varchar(5)
| s | d | tinytext | 255 | 255 | NULL | NULL | NULL | utf8mb4_0900_ai_ci | tinytext
| s | e | text | 65535 | 65535 | NULL | NULL | NULL | utf8mb4_0900_ai_ci | text
| s | f | mediumtext | 16777215 | 16777215 | NULL | NULL | NULL | utf8mb4_0900_ai_ci | mediumtext
| s | g | longtext | 4294967295 | 4294967295 | NULL | NULL | NULL | utf8mb4_0900_ai_ci | longtext
| s | h | text | 65535 | 65535 | NULL | NULL | NULL | utf8mb4_0900_ai_ci | text
| s | i | binary | 1 | 1 | NULL | NULL | NULL | NULL | binary(1)
| s | j | binary | 4 | 4 | NULL | NULL | NULL | NULL | binary(4)
| s | k | varbinary | 9 | 9 | NULL | NULL | NULL | NULL | varbinary(9)
| s | l | tinyblob | 255 | 255 | NULL | NULL | NULL | NULL | tinyblob
| s | m | blob | 65535 | 65535 | NULL | NULL | NULL | NULL | blob
| s | n | mediumblob | 16777215 | 16777215 | NULL | NULL | NULL | NULL | mediumblob
| s | o | longblob | 4294967295 | 4294967295 | NULL | NULL | NULL | NULL | longblob
| s | p | mediumblob | 16777215 | 16777215 | NULL | NULL | NULL | NULL | mediumblob
| s | q | enum | 3 | 12 | NULL | NULL | NULL | utf8mb4_0900_ai_ci | enum('a','b''c','d')
| s | r | json | NULL | NULL | NULL | NULL | NULL | NULL | json
| s | s | char | 2 | 6 | NULL | NULL | NULL | utf8mb3_general_ci | char(2)
| s | t | varchar | 3 | 12 | NULL | NULL | NULL | utf8mb4_bin | varchar(3)
| s | u | varbinary | 3 | 3 | NULL | NULL | NULL | NULL | varbinary(3)
| s | v | mediumtext | 16777215 | 16777215 | NULL | NULL | NULL | utf8mb4_0900_ai_ci | mediumtext
CREATE TABLE x (a decimal(66));
! 1426
CREATE TABLE x (a decimal(40, 31));
! 1425
CREATE TABLE x (a decimal(3, 4));
! 1427
CREATE TABLE x (a char(256));
! 1074
CREATE TABLE x (a varchar(16384));
! 1074
CREATE TABLE x (a varchar);
! 1064
CREATE TABLE x (a bit(65));
! 1439
CREATE TABLE x (a bit(0));
! 3013
CREATE TABLE x (a int(256));
! 1439
CREATE TABLE x (a datetime(7));
! 1426
CREATE TABLE x (a year(2));
! 1818
CREATE TABLE x (a float(54));
! 1063
CREATE TABLE x (a enum('a', 'A'));
! 1291
CREATE TABLE x (a text unsigned);
! 1064
CREATE TABLE x (a nothing);
! 1064
CREATE TABLE x (select int);
! 1064
CREATE TABLE x (a int, A int);
! 1060
CREATE TABLE x (aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa int);
! 1059
CREATE TABLE x (a char(1) CHARACTER SET nothing);
! 1115
CREATE TABLE x (a char(1) COLLATE nothing);
! 1273
CREATE TABLE x (a char(1) CHARACTER SET latin1 COLLATE utf8mb4_bin);
! 1253
CREATE TABLE u (a varchar(3), b varchar(3) CHARSET utf8mb4, c text COLLATE utf8mb4_bin, d char(1) CHARACTER SET latin1) COLLATE utf8mb4_unicode_ci ROW_FORMAT=dynamic, COMMENT 'it''s' ENGINE InnoDB;
= 0
SHOW CREATE TABLE u;
: Table text | Create Table text
| u | "CREATE TABLE `u` (\n  `a` varchar(3) COLLATE utf8mb4_unicode_ci DEFAULT NULL,\n  `b` varchar(3) CHARACTER SET utf8mb4 COLLATE utf8mb4_0900_ai_ci DEFAULT NULL,\n  `c` text CHARACTER SET utf8mb4 COLLATE utf8mb4_bin,\n  `d` char(1) CHARACTER SET latin1 COLLATE latin1_swedish_ci DEFAULT NULL\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_unicode_ci ROW_FORMAT=DYNAMIC COMMENT='it''s'"
CREATE TABLE l (a varchar(3), b text, c varchar(3) COLLATE latin1_bin) DEFAULT CHARSET=latin1;
= 0
SHOW CREATE TABLE l;
: Table text | Create Table text
| l | "CREATE TABLE `l` (\n  `a` varchar(3) DEFAULT NULL,\n  `b` text,\n  `c` varchar(3) CHARACTER SET latin1 COLLATE latin1_bin DEFAULT NULL\n) ENGINE=InnoDB DEFAULT CHARSET=latin1"
INSERT INTO l (a) VALUES ('é€');
= 1
ALTER TABLE l CONVERT TO CHARACTER SET utf8mb4;
= 0
SHOW CREATE TABLE l;
: Table text | Create Table text
| l | "CREATE TABLE `l` (\n  `a` varchar(3) DEFAULT NULL,\n  `b` mediumtext,\n  `c` varchar(3) CHARACTER SET utf8mb4 COLLATE utf8mb4_0900_ai_ci DEFAULT NULL\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
INSERT INTO l (a) VALUES ('日本');
= 1
SELECT a FROM l ORDER BY a;
: a text
| é€
| 日本
