-- Foreign keys between columns of different types.
CREATE TABLE parent (a numeric(6, 2) PRIMARY KEY, b numeric UNIQUE, c float8 UNIQUE, d timestamp UNIQUE, e numeric(38) UNIQUE, f int UNIQUE);
= CREATE TABLE
INSERT INTO parent VALUES (1, 1.0, 0.5, '2024-01-01', 1, 1), (2.5, 2.5, 0.1, '2024-01-02 12:00', 2, 2);
= INSERT 0 2
CREATE TABLE child (
  plain numeric REFERENCES parent ON UPDATE CASCADE, whole int REFERENCES parent ON UPDATE CASCADE ON DELETE SET NULL,
  fine numeric(8, 3) REFERENCES parent ON UPDATE CASCADE, fixed numeric(4, 1) REFERENCES parent (b) ON UPDATE CASCADE,
  short real REFERENCES parent (c), day date REFERENCES parent (d), long numeric REFERENCES parent (e));
= CREATE TABLE
INSERT INTO child VALUES (1.0000, 1, 1, 1, 0.5, '2024-01-01', 1.0), (2.5, NULL, 2.5, 2.5, NULL, NULL, NULL);
= INSERT 0 2
INSERT INTO child (plain) VALUES (1.001);
! 23503
INSERT INTO child (plain) VALUES (1e50);
! 23503
INSERT INTO child (plain) VALUES ('NaN');
! 23503
INSERT INTO child (whole) VALUES (100);
! 23503
INSERT INTO child (fine) VALUES (0.1);
! 23503
INSERT INTO child (short) VALUES (0.1);
! 23503
INSERT INTO child (day) VALUES ('2024-01-02');
! 23503
INSERT INTO child (long) VALUES (1.1);
! 23503
UPDATE parent SET a = 7, b = 8.500 WHERE a = 1;
= UPDATE 1
SELECT * FROM child ORDER BY plain;
: plain numeric | whole integer | fine numeric | fixed numeric | short real | day date | long numeric
| 2.5 | NULL | 2.500 | 2.5 | NULL | NULL | NULL
| 7.00 | 7 | 7.000 | 8.5 | 0.5 | 2024-01-01 | 1.0
SELECT fine FROM child WHERE whole = 7 AND plain = 7;
: fine numeric
| 7.000
UPDATE parent SET a = 7.25 WHERE a = 7;
! 23503
DELETE FROM parent WHERE a = 2.5;
! 23503
-- Either column can change its type.
ALTER TABLE parent ALTER a TYPE numeric(9, 4);
= ALTER TABLE
ALTER TABLE parent ALTER a TYPE numeric(9);
! 23503
ALTER TABLE child ALTER whole TYPE numeric(9, 4);
= ALTER TABLE
ALTER TABLE child ALTER whole TYPE bigint;
= ALTER TABLE
INSERT INTO child (plain, whole) VALUES (2.50, 7);
= INSERT 0 1
INSERT INTO child (whole) VALUES (70000);
! 23503
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname = 'child_whole_fkey';
: pg_get_constraintdef text
| FOREIGN KEY (whole) REFERENCES parent(a) ON UPDATE CASCADE ON DELETE SET NULL
CREATE TABLE late (a numeric);
= CREATE TABLE
INSERT INTO late VALUES (7), (7.00001);
= INSERT 0 2
ALTER TABLE late ADD FOREIGN KEY (a) REFERENCES parent;
! 23503
ALTER TABLE late ADD FOREIGN KEY (a) REFERENCES parent DEFERRABLE INITIALLY DEFERRED NOT VALID;
= ALTER TABLE
BEGIN;
= BEGIN
INSERT INTO late VALUES (0.123456), (3);
= INSERT 0 2
DELETE FROM late WHERE a < 1;
= DELETE 1
INSERT INTO parent VALUES (3);
= INSERT 0 1
COMMIT;
= COMMIT
ALTER TABLE late ADD FOREIGN KEY (a) REFERENCES parent (f);
! 42804
CREATE TABLE tree (id numeric(5) PRIMARY KEY, above int REFERENCES tree ON DELETE CASCADE);
= CREATE TABLE
INSERT INTO tree VALUES (1, 1), (2, 1), (3, 2);
= INSERT 0 3
DELETE FROM tree WHERE id = 2;
= DELETE 1
SELECT * FROM tree;
: id numeric | above integer
| 1 | 1
