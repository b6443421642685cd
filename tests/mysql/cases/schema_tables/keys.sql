-- Keys, their generated names and their order.
CREATE TABLE t (id int, a int NOT NULL, b varchar(20), c text, d decimal(5,2), KEY (a), PRIMARY KEY (id), UNIQUE (b(5)), UNIQUE (d, a DESC) COMMENT 'k', UNIQUE (a), KEY ((a + 1)), KEY (c(10)) USING BTREE, INDEX named USING HASH (d), CONSTRAINT symbol UNIQUE (b));
= 0
SHOW CREATE TABLE t;
: Table text | Create Table text
| t | "CREATE TABLE `t` (\n  `id` int NOT NULL,\n  `a` int NOT NULL,\n  `b` varchar(20) DEFAULT NULL,\n  `c` text,\n  `d` decimal(5,2) DEFAULT NULL,\n  PRIMARY KEY (`id`),\n  UNIQUE KEY `a_2` (`a`),\n  UNIQUE KEY `d` (`d`,`a` DESC) COMMENT 'k',\n  UNIQUE KEY `symbol` (`b`),\n  UNIQUE KEY `b` (`b`(5)),\n  KEY `a` (`a`),\n  KEY `c` (`c`(10)) USING BTREE,\n  KEY `named` (`d`),\n  KEY `functional_index` (((`a` + 1)))\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
SELECT index_name, non_unique, seq_in_index, column_name, collation, sub_part, nullable, index_comment, expression FROM information_schema.statistics WHERE table_schema = database() ORDER BY index_name, seq_in_index;
: INDEX_NAME text | NON_UNIQUE integer | SEQ_IN_INDEX integer | COLUMN_NAME text | COLLATION text | SUB_PART integer | NULLABLE text | INDEX_COMMENT text | EXPRESSION text
| a | 1 | 1 | a | A | NULL | "" | "" | NULL
| a_2 | 0 | 1 | a | A | NULL | "" | "" | NULL
| b | 0 | 1 | b | A | 5 | YES | "" | NULL
| c | 1 | 1 | c | A | 10 | YES | "" | NULL
| d | 0 | 1 | d | A | NULL | YES | k | NULL
| d | 0 | 2 | a | D | NULL | "" | k | NULL
| functional_index | 1 | 1 | NULL | A | NULL | "" | "" | (`a` + 1)
| named | 1 | 1 | d | A | NULL | YES | "" | NULL
| PRIMARY | 0 | 1 | id | A | NULL | "" | "" | NULL
| symbol | 0 | 1 | b | A | NULL | YES | "" | NULL
DESCRIBE t;
: Field text | Type text | Null text | Key text | Default text | Extra text
| id | int | NO | PRI | NULL | ""
| a | int | NO | UNI | NULL | ""
| b | varchar(20) | YES | UNI | NULL | ""
| c | text | YES | MUL | NULL | ""
| d | decimal(5,2) | YES | MUL | NULL | ""
INSERT INTO t (id, a, b) VALUES (1, 1, 'abcdef');
= 1
INSERT INTO t (id, a, b) VALUES (2, 2, 'ABCDEx');
! 1062
INSERT INTO t (id, a, b) VALUES (2, 2, 'abcdx');
= 1
CREATE TABLE u (a int, b int, KEY a (a), KEY t (b), KEY named (a, b));
= 0
CREATE TABLE named (a int);
= 0
CREATE INDEX a ON u (b);
! 1061
CREATE UNIQUE INDEX both_of ON u (b, a) ALGORITHM = INPLACE LOCK = NONE;
= 0
ALTER TABLE u RENAME INDEX a TO first_of, DROP KEY t;
= 0
DROP INDEX named ON u;
= 0
DROP INDEX named ON u;
! 1091
ALTER TABLE u RENAME KEY nothing TO x;
! 1176
ALTER TABLE u DROP PRIMARY KEY;
! 1091
SHOW CREATE TABLE u;
: Table text | Create Table text
| u | "CREATE TABLE `u` (\n  `a` int DEFAULT NULL,\n  `b` int DEFAULT NULL,\n  UNIQUE KEY `both_of` (`b`,`a`),\n  KEY `first_of` (`a`)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
INSERT INTO u VALUES (1, 1), (1, 2), (NULL, 3);
= 3
ALTER TABLE u ADD UNIQUE (a);
! 1062
ALTER TABLE u ADD PRIMARY KEY (a, b);
! 1138
ALTER TABLE u ADD PRIMARY KEY (b DESC);
= 0
SHOW CREATE TABLE u;
: Table text | Create Table text
| u | "CREATE TABLE `u` (\n  `a` int DEFAULT NULL,\n  `b` int NOT NULL,\n  PRIMARY KEY (`b` DESC),\n  UNIQUE KEY `both_of` (`b`,`a`),\n  KEY `first_of` (`a`)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
ALTER TABLE u DROP PRIMARY KEY, ADD id int AUTO_INCREMENT PRIMARY KEY FIRST;
= 0
SELECT count(DISTINCT id), min(id), max(id) FROM u;
: count(DISTINCT id) integer | min(id) integer | max(id) integer
| 3 | 1 | 3
ALTER TABLE u DROP PRIMARY KEY;
! 1075
ALTER TABLE u DISABLE KEYS;
= 0
ALTER TABLE u ENABLE KEYS;
= 0
-- Keys ignore case as their columns do.
CREATE TABLE c (a varchar(9) PRIMARY KEY, b varchar(9) COLLATE utf8mb4_bin UNIQUE, c varchar(9), UNIQUE ((lower(c))));
= 0
INSERT INTO c VALUES ('a', 'a', 'a');
= 1
INSERT INTO c VALUES ('Á', 'b', 'b');
! 1062
INSERT INTO c VALUES ('b', 'A', 'b');
= 1
INSERT INTO c VALUES ('c', 'c', 'B');
! 1062
ALTER TABLE c MODIFY b varchar(9);
! 1062
ALTER TABLE c MODIFY a varchar(9) COLLATE utf8mb4_bin;
= 0
INSERT INTO c VALUES ('A', 'd', 'd');
= 1
SHOW CREATE TABLE c;
: Table text | Create Table text
| c | "CREATE TABLE `c` (\n  `a` varchar(9) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,\n  `b` varchar(9) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin DEFAULT NULL,\n  `c` varchar(9) DEFAULT NULL,\n  PRIMARY KEY (`a`),\n  UNIQUE KEY `b` (`b`),\n  UNIQUE KEY `functional_index` ((lower(`c`)))\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
CREATE TABLE x (a int PRIMARY KEY, b int PRIMARY KEY);
! 1068
CREATE TABLE x (a int NULL PRIMARY KEY);
! 1171
CREATE TABLE x (a int, KEY (b));
! 1072
CREATE TABLE x (a int, KEY (a, a));
! 1060
CREATE TABLE x (a int, KEY k (a), KEY K (a));
! 1061
CREATE TABLE x (a int, KEY `primary` (a));
! 1280
CREATE TABLE x (a text, KEY (a));
! 1170
CREATE TABLE x (a json, KEY (a));
! 3152
CREATE TABLE x (a int, KEY (a(2)));
! 1089
CREATE TABLE x (a char(2), KEY (a(3)));
! 1089
CREATE TABLE x (a varchar(769), KEY (a));
! 1071
