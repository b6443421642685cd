-- A dump adds an exclusion constraint to each table, and then attaches the indexes.

CREATE EXTENSION btree_gist;
= CREATE EXTENSION
CREATE TABLE stays (room int, during int4range) PARTITION BY LIST (room);
= CREATE TABLE
CREATE TABLE stays1 PARTITION OF stays FOR VALUES IN (1);
= CREATE TABLE
ALTER TABLE ONLY stays ADD CONSTRAINT apart EXCLUDE USING gist (room WITH =, during WITH &&);
= ALTER TABLE
SELECT indisvalid FROM pg_index WHERE indexrelid = 'apart'::regclass;
: indisvalid boolean
| f
ALTER TABLE ONLY stays1 ADD CONSTRAINT apart1 EXCLUDE USING gist (room WITH =, during WITH &&);
= ALTER TABLE
ALTER INDEX apart ATTACH PARTITION apart1;
= ALTER INDEX
SELECT indisvalid FROM pg_index WHERE indexrelid = 'apart'::regclass;
: indisvalid boolean
| t
CREATE TABLE stays2 PARTITION OF stays FOR VALUES IN (2);
= CREATE TABLE
INSERT INTO stays VALUES (1, '[1,3)'), (2, '[1,3)');
= INSERT 0 2
INSERT INTO stays VALUES (1, '[2,4)');
! 23P01
INSERT INTO stays VALUES (2, '[2,4)');
! 23P01
