CREATE TABLE parent (id int PRIMARY KEY, name text);
= CREATE TABLE
CREATE TABLE kept (id int PRIMARY KEY, parent int REFERENCES parent);
= CREATE TABLE
CREATE TABLE child (id int PRIMARY KEY, parent bigint REFERENCES parent (id) ON DELETE CASCADE);
= CREATE TABLE
CREATE TABLE grandchild (child int REFERENCES child ON DELETE SET NULL);
= CREATE TABLE
INSERT INTO parent VALUES (1), (2), (3);
= INSERT 0 3
INSERT INTO kept VALUES (1, 1), (2, NULL);
= INSERT 0 2
INSERT INTO child VALUES (10, 1), (20, 2), (21, 2);
= INSERT 0 3
INSERT INTO grandchild VALUES (10), (20);
= INSERT 0 2
INSERT INTO kept VALUES (3, 9);
! 23503
INSERT INTO kept VALUES (3, 9) ON CONFLICT DO NOTHING;
! 23503
UPDATE kept SET parent = 9;
! 23503
DELETE FROM parent;
! 23503
UPDATE parent SET id = 9 WHERE id = 2;
! 23503
UPDATE parent SET id = 4 WHERE id = 3;
= UPDATE 1
UPDATE parent SET id = id, name = 'same key';
= UPDATE 3
-- Rows that a cascade deletes are not counted.
DELETE FROM parent WHERE id = 2;
= DELETE 1
SELECT * FROM child;
: id integer | parent bigint
| 10 | 1
SELECT * FROM grandchild;
: child integer
| 10
| NULL
TRUNCATE parent;
! 0A000
DROP TABLE parent;
! 2BP01
DROP TABLE parent CASCADE;
= DROP TABLE
INSERT INTO kept VALUES (3, 9);
= INSERT 0 1

-- References are checked at the end of the statement.
CREATE TABLE tree (id int PRIMARY KEY, up int REFERENCES tree);
= CREATE TABLE
INSERT INTO tree VALUES (2, 1), (1, NULL), (3, 3), (4, 2);
= INSERT 0 4
DELETE FROM tree WHERE id = 2;
! 23503
DELETE FROM tree;
= DELETE 4

-- A reference with a null in any column is not checked.
CREATE TABLE pair (a int, b text, PRIMARY KEY (a, b));
= CREATE TABLE
CREATE TABLE link (a int, b text, FOREIGN KEY (b, a) REFERENCES pair (b, a) ON DELETE RESTRICT);
= CREATE TABLE
INSERT INTO pair VALUES (1, 'x');
= INSERT 0 1
INSERT INTO link VALUES (1, 'x'), (9, NULL);
= INSERT 0 2
INSERT INTO link VALUES (1, 'y');
! 23503
DELETE FROM pair;
! 23001
CREATE TABLE bad (a int REFERENCES missing);
! 42P01
CREATE TABLE bad (a text REFERENCES tree);
! 42804
CREATE TABLE bad (a int REFERENCES tree (up));
! 42830
CREATE TABLE bad (a int REFERENCES pair);
! 42830

-- RESTRICT has a condition of its own.
CREATE TABLE held (id int PRIMARY KEY);
= CREATE TABLE
CREATE TABLE holder (id int REFERENCES held ON DELETE RESTRICT);
= CREATE TABLE
WITH one AS (INSERT INTO held VALUES (1)) INSERT INTO holder VALUES (1);
= INSERT 0 1
DO $$ BEGIN DELETE FROM held; EXCEPTION WHEN restrict_violation THEN NULL; END $$;
= DO
UPDATE held SET id = 2;
! 23503
