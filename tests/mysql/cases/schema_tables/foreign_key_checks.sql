-- Without foreign_key_checks, tables and rows come in any order. The keys hold again afterwards.
SET foreign_key_checks = 0;
= 0
CREATE TABLE c (id int PRIMARY KEY, p bigint unsigned, code varchar(5), KEY fk (p), CONSTRAINT fk FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE, FOREIGN KEY (code) REFERENCES p (code));
= 0
INSERT INTO c VALUES (1, 1, 'a'), (2, 2, NULL);
= 2
SHOW CREATE TABLE c;
: Table text | Create Table text
| c | "CREATE TABLE `c` (\n  `id` int NOT NULL,\n  `p` bigint unsigned DEFAULT NULL,\n  `code` varchar(5) DEFAULT NULL,\n  PRIMARY KEY (`id`),\n  KEY `fk` (`p`),\n  KEY `code` (`code`),\n  CONSTRAINT `c_ibfk_1` FOREIGN KEY (`code`) REFERENCES `p` (`code`),\n  CONSTRAINT `fk` FOREIGN KEY (`p`) REFERENCES `p` (`id`) ON DELETE CASCADE\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
SET foreign_key_checks = 1;
= 0
INSERT INTO c VALUES (3, 1, NULL);
! 1452
INSERT INTO c VALUES (3, NULL, NULL);
= 1
CREATE TABLE p (id bigint unsigned AUTO_INCREMENT PRIMARY KEY, code varchar(5) UNIQUE);
= 0
INSERT INTO p VALUES (1, 'a'), (2, 'b');
= 2 id 2
INSERT INTO c VALUES (4, 2, 'b');
= 1
INSERT INTO c VALUES (5, 3, NULL);
! 1452
SET foreign_key_checks = 0;
= 0
DELETE FROM p WHERE id = 1;
= 1
SELECT * FROM c ORDER BY id;
: id integer | p integer | code text
| 1 | 1 | a
| 2 | 2 | NULL
| 3 | NULL | NULL
| 4 | 2 | b
DROP TABLE p;
= 0
SHOW CREATE TABLE c;
: Table text | Create Table text
| c | "CREATE TABLE `c` (\n  `id` int NOT NULL,\n  `p` bigint unsigned DEFAULT NULL,\n  `code` varchar(5) DEFAULT NULL,\n  PRIMARY KEY (`id`),\n  KEY `fk` (`p`),\n  KEY `code` (`code`),\n  CONSTRAINT `c_ibfk_1` FOREIGN KEY (`code`) REFERENCES `p` (`code`),\n  CONSTRAINT `fk` FOREIGN KEY (`p`) REFERENCES `p` (`id`) ON DELETE CASCADE\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
CREATE TABLE later (id bigint unsigned PRIMARY KEY AUTO_INCREMENT, code varchar(5) UNIQUE);
= 0
RENAME TABLE later TO p;
= 0
TRUNCATE p;
= 0
INSERT INTO p VALUES (2, 'c');
= 1 id 2
SET foreign_key_checks = 1;
= 0
INSERT INTO c VALUES (5, 1, NULL);
! 1452
DELETE FROM p;
= 1
SELECT * FROM c ORDER BY id;
: id integer | p integer | code text
| 1 | 1 | a
| 3 | NULL | NULL
-- The setting can change within a transaction.
BEGIN;
= 0
SET foreign_key_checks = 0;
= 0
INSERT INTO c VALUES (6, 6, NULL);
= 1
SET foreign_key_checks = 1;
= 0
INSERT INTO c VALUES (7, 7, NULL);
! 1452
COMMIT;
= 0
SELECT id FROM c ORDER BY id;
: id integer
| 1
| 3
| 6
