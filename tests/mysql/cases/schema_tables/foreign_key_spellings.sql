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
