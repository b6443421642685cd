-- A text column of length 0 holds the empty text or null.
CREATE TABLE z (a char(0), b varchar(0) NOT NULL DEFAULT '');
= 0
INSERT INTO z VALUES ('', ''), (NULL, ''), ('  ', '');
= 3
INSERT INTO z VALUES ('a', '');
! 1406
INSERT INTO z VALUES ('', 'b');
! 1406
INSERT IGNORE INTO z VALUES ('a', 'b');
= 1
SELECT a, b, length(a), a = '' FROM z;
: a text | b text | length(a) integer | a = '' integer
| "" | "" | 0 | 1
| NULL | "" | NULL | NULL
| "" | "" | 0 | 1
| "" | "" | 0 | 1
SHOW CREATE TABLE z;
: Table text | Create Table text
| z | "CREATE TABLE `z` (\n  `a` char(0) DEFAULT NULL,\n  `b` varchar(0) NOT NULL DEFAULT ''\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
SELECT column_type, character_maximum_length FROM information_schema.columns WHERE table_schema = 'cases' AND table_name = 'z' ORDER BY 1;
: COLUMN_TYPE text | CHARACTER_MAXIMUM_LENGTH integer
| char(0) | 0
| varchar(0) | 0
CREATE INDEX i ON z (a);
! 1167
CREATE TABLE d (a char(0) DEFAULT 'x');
! 1067
ALTER TABLE z MODIFY a char(1);
= 0
UPDATE z SET a = 'x' WHERE a IS NULL;
= 1
ALTER TABLE z MODIFY a varchar(0);
! 1406
UPDATE z SET a = NULL;
= 4
ALTER TABLE z MODIFY a char(0);
= 0
UPDATE z SET a = 'x';
! 1406
CREATE TABLE copied SELECT * FROM z;
= 4
DESCRIBE copied;
: Field text | Type text | Null text | Key text | Default text | Extra text
| a | char(0) | YES | "" | NULL | ""
| b | varchar(0) | NO | "" | "" | ""
