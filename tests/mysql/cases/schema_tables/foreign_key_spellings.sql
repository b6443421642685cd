-- A restored row may spell its parent's key differently. It still gets the action of its foreign key.
SET foreign_key_checks = 0;
= 0
CREATE TABLE city (id int PRIMARY KEY, land varchar(5), FOREIGN KEY (land) REFERENCES land (code) ON DELETE CASCADE ON UPDATE CASCADE);
= 0
INSERT INTO city VALUES (1, 'de'), (2, 'DE'), (3, 'Dé'), (4, 'fr'), (5, 'it'), (6, 'def'), (7, 'es');
= 7
CREATE TABLE land (code varchar(5) PRIMARY KEY, n int, tag char(4), UNIQUE (n, tag));
= 0
INSERT INTO land VALUES ('DE', 1, 'A'), ('FR', 2, 'A'), ('IT', 3, 'B'), ('DEF', 4, 'B'), ('ES', 5, 'C');
= 5
CREATE TABLE flag (land varchar(5), n int, PRIMARY KEY (land, n), FOREIGN KEY (land) REFERENCES land (code));
= 0
INSERT INTO flag VALUES ('it', 1);
= 1
CREATE TABLE note (id int PRIMARY KEY, n int, tag char(6), KEY (n DESC, tag DESC), FOREIGN KEY (n, tag) REFERENCES land (n, tag) ON DELETE SET NULL ON UPDATE RESTRICT);
= 0
INSERT INTO note VALUES (1, 1, 'a'), (2, 2, 'a');
= 2
CREATE TABLE tree (k varchar(5) PRIMARY KEY, up varchar(5), FOREIGN KEY (up) REFERENCES tree (k) ON DELETE CASCADE);
= 0
INSERT INTO tree VALUES ('a', 'A'), ('b', 'A'), ('c', 'B'), ('d', NULL);
= 4
SET foreign_key_checks = 1;
= 0
DELETE FROM land WHERE code = 'de';
= 1
UPDATE land SET code = 'F' WHERE code = 'fr';
= 1
UPDATE land SET code = 'Es' WHERE code = 'es';
= 1
DELETE FROM land WHERE code = 'it';
! 1451
UPDATE land SET tag = 'Z' WHERE n = 2;
! 1451
SELECT * FROM city ORDER BY id;
: id integer | land text
| 4 | F
| 5 | it
| 6 | def
| 7 | Es
SELECT * FROM note ORDER BY id;
: id integer | n integer | tag text
| 1 | NULL | NULL
| 2 | 2 | a
DELETE FROM tree WHERE k = 'a';
= 1
SELECT k FROM tree;
: k text
| d
-- The transaction's own changes count.
BEGIN;
= 0
DELETE FROM flag;
= 1
UPDATE city SET land = 'F' WHERE id = 6;
= 1
DELETE FROM land WHERE tag = 'b';
= 2
COMMIT;
= 0
SELECT * FROM city ORDER BY id;
: id integer | land text
| 4 | F
| 6 | F
| 7 | Es
-- Trailing spaces are another spelling, except in the collations of MySQL 8.
SET foreign_key_checks = 0;
= 0
CREATE TABLE p_ci (a varchar(5), b varchar(5), n int, PRIMARY KEY (a, b)) COLLATE utf8mb4_general_ci;
= 0
CREATE TABLE c_ci (id int PRIMARY KEY, a varchar(5), b varchar(5), FOREIGN KEY (a, b) REFERENCES p_ci (a, b) ON DELETE CASCADE) COLLATE utf8mb4_general_ci;
= 0
INSERT INTO p_ci VALUES ('a', 'x', 1), ('b ', 'x', 2), ('c', 'x', 3);
= 3
INSERT INTO c_ci VALUES (1, 'a ', 'x'), (2, 'a', 'x   '), (3, 'A  ', 'X '), (4, 'a  b', 'x'), (5, 'a ', 'y'), (6, 'b', 'x'), (7, 'b ', 'x'), (8, 'b  ', 'x'), (9, 'c ', 'x');
= 9
SET foreign_key_checks = 1;
= 0
DELETE FROM p_ci WHERE n < 3;
= 2
UPDATE p_ci SET b = 'z';
! 1451
SELECT id FROM c_ci ORDER BY id;
: id integer
| 4
| 5
| 9
SET foreign_key_checks = 0;
= 0
CREATE TABLE p_bin (a varchar(5), b varchar(5), n int, PRIMARY KEY (a, b)) COLLATE utf8mb4_bin;
= 0
CREATE TABLE c_bin (id int PRIMARY KEY, a varchar(5), b varchar(5), FOREIGN KEY (a, b) REFERENCES p_bin (a, b) ON DELETE CASCADE) COLLATE utf8mb4_bin;
= 0
INSERT INTO p_bin VALUES ('a', 'x', 1), ('b ', 'x', 2), ('c', 'x', 3);
= 3
INSERT INTO c_bin VALUES (1, 'a ', 'x'), (2, 'a', 'x   '), (3, 'A  ', 'X '), (4, 'a  b', 'x'), (5, 'a ', 'y'), (6, 'b', 'x'), (7, 'b ', 'x'), (8, 'b  ', 'x'), (9, 'c ', 'x');
= 9
SET foreign_key_checks = 1;
= 0
DELETE FROM p_bin WHERE n < 3;
= 2
UPDATE p_bin SET b = 'z';
! 1451
SELECT id FROM c_bin ORDER BY id;
: id integer
| 3
| 4
| 5
| 9
SET foreign_key_checks = 0;
= 0
CREATE TABLE p_down (a varchar(5), b varchar(5), n int, PRIMARY KEY (a, b)) COLLATE utf8mb4_unicode_ci;
= 0
CREATE TABLE c_down (id int PRIMARY KEY, a varchar(5), b varchar(5), KEY (a DESC, b DESC), FOREIGN KEY (a, b) REFERENCES p_down (a, b) ON DELETE CASCADE) COLLATE utf8mb4_unicode_ci;
= 0
INSERT INTO p_down VALUES ('a', 'x', 1), ('b ', 'x', 2), ('c', 'x', 3);
= 3
INSERT INTO c_down VALUES (1, 'a ', 'x'), (2, 'a', 'x   '), (3, 'A  ', 'X '), (4, 'a  b', 'x'), (5, 'a ', 'y'), (6, 'b', 'x'), (7, 'b ', 'x'), (8, 'b  ', 'x'), (9, 'c ', 'x');
= 9
SET foreign_key_checks = 1;
= 0
DELETE FROM p_down WHERE n < 3;
= 2
UPDATE p_down SET b = 'z';
! 1451
SELECT id FROM c_down ORDER BY id;
: id integer
| 4
| 5
| 9
SET foreign_key_checks = 0;
= 0
CREATE TABLE p_new (a varchar(5), b varchar(5), n int, PRIMARY KEY (a, b)) COLLATE utf8mb4_0900_ai_ci;
= 0
CREATE TABLE c_new (id int PRIMARY KEY, a varchar(5), b varchar(5), FOREIGN KEY (a, b) REFERENCES p_new (a, b) ON DELETE CASCADE) COLLATE utf8mb4_0900_ai_ci;
= 0
INSERT INTO p_new VALUES ('a', 'x', 1), ('b ', 'x', 2), ('c', 'x', 3);
= 3
INSERT INTO c_new VALUES (1, 'a ', 'x'), (2, 'a', 'x   '), (3, 'A  ', 'X '), (4, 'a  b', 'x'), (5, 'a ', 'y'), (6, 'b', 'x'), (7, 'b ', 'x'), (8, 'b  ', 'x'), (9, 'c ', 'x');
= 9
SET foreign_key_checks = 1;
= 0
DELETE FROM p_new WHERE n < 3;
= 2
UPDATE p_new SET b = 'z';
= 1
SELECT id FROM c_new ORDER BY id;
: id integer
| 1
| 2
| 3
| 4
| 5
| 6
| 8
| 9
-- A parent that takes its child's spelling has changed all the same.
SET foreign_key_checks = 0;
= 0
CREATE TABLE word (k varchar(5) PRIMARY KEY) COLLATE utf8mb4_general_ci;
= 0
INSERT INTO word VALUES ('A'), ('B'), ('C'), ('D'), ('E'), ('F'), ('G');
= 7
CREATE TABLE uses (id int PRIMARY KEY, nulled varchar(5), restricted varchar(5), plain varchar(5), cascaded varchar(5), FOREIGN KEY (nulled) REFERENCES word (k) ON UPDATE SET NULL, FOREIGN KEY (restricted) REFERENCES word (k) ON UPDATE RESTRICT, FOREIGN KEY (plain) REFERENCES word (k), FOREIGN KEY (cascaded) REFERENCES word (k) ON UPDATE CASCADE ON DELETE CASCADE) COLLATE utf8mb4_general_ci;
= 0
INSERT INTO uses VALUES (1, 'a', 'b', 'c', 'd'), (2, 'E ', NULL, NULL, 'D '), (3, NULL, NULL, NULL, 'g');
= 3
SET foreign_key_checks = 1;
= 0
UPDATE word SET k = 'a' WHERE k = 'A';
= 1
UPDATE word SET k = 'b' WHERE k = 'B';
! 1451
UPDATE word SET k = 'c' WHERE k = 'C';
! 1451
UPDATE word SET k = 'd' WHERE k = 'D';
= 1
UPDATE word SET k = 'E ' WHERE k = 'E';
= 1
UPDATE word SET k = 'f' WHERE k = 'F';
= 1
REPLACE INTO word VALUES ('g');
= 2
REPLACE INTO word VALUES ('c');
! 1451
SELECT * FROM uses ORDER BY id;
: id integer | nulled text | restricted text | plain text | cascaded text
| 1 | NULL | b | c | d
| 2 | NULL | NULL | NULL | d
-- A cascade sets only the columns that have changed.
CREATE TABLE pair_parent (a varchar(5), b int, PRIMARY KEY (a, b));
= 0
CREATE TABLE pair_child (a varchar(5), b int, FOREIGN KEY (a, b) REFERENCES pair_parent (a, b) ON UPDATE CASCADE);
= 0
INSERT INTO pair_parent VALUES ('a', 1);
= 1
INSERT INTO pair_child VALUES ('A', 1);
= 1
UPDATE pair_parent SET b = 2;
= 1
SELECT * FROM pair_child;
: a text | b integer
| A | 2
UPDATE pair_parent SET a = 'á';
= 1
SELECT * FROM pair_child;
: a text | b integer
| á | 2
