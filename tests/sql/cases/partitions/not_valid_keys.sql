-- A foreign key of a partitioned table can be NOT VALID.

CREATE TABLE kinds (id int PRIMARY KEY);
= CREATE TABLE
CREATE TABLE p (k int, kind int) PARTITION BY LIST (k);
= CREATE TABLE
CREATE TABLE p1 PARTITION OF p FOR VALUES IN (1);
= CREATE TABLE
CREATE TABLE p2 PARTITION OF p FOR VALUES IN (2) PARTITION BY LIST (kind);
= CREATE TABLE
CREATE TABLE p2a PARTITION OF p2 DEFAULT;
= CREATE TABLE
INSERT INTO p VALUES (2, 5);
= INSERT 0 1
ALTER TABLE p ADD CONSTRAINT known FOREIGN KEY (kind) REFERENCES kinds NOT VALID;
= ALTER TABLE
INSERT INTO p VALUES (1, 5);
! 23503
ALTER TABLE p1 VALIDATE CONSTRAINT known;
= ALTER TABLE
SELECT conrelid::regclass::text, convalidated FROM pg_constraint WHERE conname = 'known' ORDER BY 1;
: conrelid text | convalidated boolean
| p | f
| p1 | t
| p2 | f
| p2a | f
ALTER TABLE p VALIDATE CONSTRAINT known;
! 23503
INSERT INTO kinds VALUES (5);
= INSERT 0 1
ALTER TABLE p VALIDATE CONSTRAINT known;
= ALTER TABLE

-- Attaching validates the key of the new partition.
CREATE TABLE p3 (k int, kind int);
= CREATE TABLE
INSERT INTO p3 VALUES (3, 6);
= INSERT 0 1
ALTER TABLE p3 ADD CONSTRAINT known FOREIGN KEY (kind) REFERENCES kinds NOT VALID;
= ALTER TABLE
ALTER TABLE p ATTACH PARTITION p3 FOR VALUES IN (3);
! 23503
INSERT INTO kinds VALUES (6);
= INSERT 0 1
ALTER TABLE p ATTACH PARTITION p3 FOR VALUES IN (3);
= ALTER TABLE
SELECT conrelid::regclass::text, convalidated FROM pg_constraint WHERE conname = 'known' ORDER BY 1;
: conrelid text | convalidated boolean
| p | t
| p1 | t
| p2 | t
| p2a | t
| p3 | t
