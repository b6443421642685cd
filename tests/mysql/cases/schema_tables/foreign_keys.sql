-- Foreign keys, with their generated names and keys.
CREATE TABLE p (id int PRIMARY KEY, code varchar(9) UNIQUE, other int, KEY (other));
= 0
CREATE TABLE c (id int PRIMARY KEY, p int, code varchar(9), up int, FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE ON UPDATE RESTRICT, CONSTRAINT by_code FOREIGN KEY (code) REFERENCES p (code) ON UPDATE CASCADE, FOREIGN KEY own (up) REFERENCES c (id) ON DELETE SET NULL);
= 0
SHOW CREATE TABLE c;
: Table text | Create Table text
| c | "CREATE TABLE `c` (\n  `id` int NOT NULL,\n  `p` int DEFAULT NULL,\n  `code` varchar(9) DEFAULT NULL,\n  `up` int DEFAULT NULL,\n  PRIMARY KEY (`id`),\n  KEY `p` (`p`),\n  KEY `by_code` (`code`),\n  KEY `own` (`up`),\n  CONSTRAINT `by_code` FOREIGN KEY (`code`) REFERENCES `p` (`code`) ON UPDATE CASCADE,\n  CONSTRAINT `c_ibfk_1` FOREIGN KEY (`p`) REFERENCES `p` (`id`) ON DELETE CASCADE ON UPDATE RESTRICT,\n  CONSTRAINT `c_ibfk_2` FOREIGN KEY (`up`) REFERENCES `c` (`id`) ON DELETE SET NULL\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
SHOW CREATE TABLE p;
: Table text | Create Table text
| p | "CREATE TABLE `p` (\n  `id` int NOT NULL,\n  `code` varchar(9) DEFAULT NULL,\n  `other` int DEFAULT NULL,\n  PRIMARY KEY (`id`),\n  UNIQUE KEY `code` (`code`),\n  KEY `other` (`other`)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
SELECT constraint_name, column_name, position_in_unique_constraint, referenced_table_name, referenced_column_name FROM information_schema.key_column_usage WHERE table_schema = database() AND table_name = 'c' ORDER BY 1;
: CONSTRAINT_NAME text | COLUMN_NAME text | POSITION_IN_UNIQUE_CONSTRAINT integer | REFERENCED_TABLE_NAME text | REFERENCED_COLUMN_NAME text
| by_code | code | 1 | p | code
| c_ibfk_1 | p | 1 | p | id
| c_ibfk_2 | up | 1 | c | id
| PRIMARY | id | NULL | NULL | NULL
SELECT constraint_name, unique_constraint_name, update_rule, delete_rule, table_name, referenced_table_name FROM information_schema.referential_constraints WHERE constraint_schema = database() ORDER BY 1;
: CONSTRAINT_NAME text | UNIQUE_CONSTRAINT_NAME text | UPDATE_RULE text | DELETE_RULE text | TABLE_NAME text | REFERENCED_TABLE_NAME text
| by_code | code | CASCADE | NO ACTION | c | p
| c_ibfk_1 | PRIMARY | RESTRICT | CASCADE | c | p
| c_ibfk_2 | PRIMARY | NO ACTION | SET NULL | c | c
INSERT INTO p VALUES (1, 'a', 0), (2, 'b', 0);
= 2
INSERT INTO c VALUES (1, 1, 'b', NULL), (2, 2, 'b', 1);
= 2
INSERT INTO c VALUES (3, 3, NULL, NULL);
! 1452
UPDATE p SET code = 'z' WHERE id = 2;
= 1
UPDATE p SET id = 9 WHERE id = 1;
! 1451
DELETE FROM p WHERE id = 1;
= 1
SELECT * FROM c;
: id integer | p integer | code text | up integer
| 2 | 2 | z | NULL
ALTER TABLE p ADD first int FIRST, MODIFY code varchar(12);
= 0
INSERT INTO c VALUES (3, NULL, 'none', NULL);
! 1452
ALTER TABLE c ADD KEY wide (p, id), RENAME COLUMN id TO cid;
! 1072
ALTER TABLE c DROP KEY wide;
! 1091
ALTER TABLE c DROP p;
! 1828
ALTER TABLE p DROP KEY code;
! 1553
ALTER TABLE p DROP code;
! 1829
ALTER TABLE p MODIFY id bigint;
! 3780
ALTER TABLE c MODIFY up int NOT NULL;
! 1830
ALTER TABLE c DROP FOREIGN KEY by_code, DROP FOREIGN KEY c_ibfk_2;
= 0
ALTER TABLE c DROP FOREIGN KEY by_code;
! 1091
RENAME TABLE c TO d, p TO q;
= 0
SHOW CREATE TABLE d;
: Table text | Create Table text
| d | "CREATE TABLE `d` (\n  `id` int NOT NULL,\n  `p` int DEFAULT NULL,\n  `code` varchar(9) DEFAULT NULL,\n  `up` int DEFAULT NULL,\n  PRIMARY KEY (`id`),\n  KEY `p` (`p`),\n  KEY `by_code` (`code`),\n  KEY `own` (`up`),\n  CONSTRAINT `d_ibfk_1` FOREIGN KEY (`p`) REFERENCES `q` (`id`) ON DELETE CASCADE ON UPDATE RESTRICT\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
ALTER TABLE d ADD FOREIGN KEY (cid) REFERENCES d (p);
! 1072
UPDATE d SET up = 77;
= 1
ALTER TABLE d ADD FOREIGN KEY (up) REFERENCES q (id);
! 1452
TRUNCATE q;
! 1701
DROP TABLE q;
! 3730
CREATE TABLE x (a int, FOREIGN KEY (a) REFERENCES nothing (id));
! 1824
CREATE TABLE x (a int, FOREIGN KEY (a) REFERENCES q (nothing));
! 3734
CREATE TABLE x (a int, FOREIGN KEY (a) REFERENCES q (other));
! 6125
CREATE TABLE x (a int unsigned, FOREIGN KEY (a) REFERENCES q (id));
! 3780
CREATE TABLE x (a int, FOREIGN KEY (a) REFERENCES q (id, other));
! 1239
CREATE TABLE x (a int, CONSTRAINT d_ibfk_1 FOREIGN KEY (a) REFERENCES q (id));
! 1826
-- MySQL makes no foreign key of this clause.
CREATE TABLE x (a int REFERENCES q (id));
= 0
INSERT INTO x VALUES (99);
= 1
DROP TABLE q, d, x;
= 0
-- A bigint unsigned can refer to one that is numbered.
CREATE TABLE p (id bigint unsigned AUTO_INCREMENT PRIMARY KEY);
= 0
CREATE TABLE c (p bigint unsigned);
= 0
INSERT INTO p VALUES ();
= 1 id 1
INSERT INTO c VALUES (1);
= 1
ALTER TABLE c ADD FOREIGN KEY (p) REFERENCES p (id);
= 0
INSERT INTO c VALUES (2);
! 1452
