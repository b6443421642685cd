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

-- It must compare each column of the partition key with =.
ALTER TABLE stays ADD EXCLUDE USING gist (during WITH &&);
! 0A000
ALTER TABLE stays ADD EXCLUDE USING gist (room WITH <>, during WITH &&);
! 0A000
CREATE TABLE computed (n int, EXCLUDE (n WITH =)) PARTITION BY LIST ((n + 1));
! 0A000

-- One with other operators does not stand for it.
CREATE TABLE stays3 (during int4range, room int, EXCLUDE USING gist (room WITH =, during WITH -|-));
= CREATE TABLE
ALTER TABLE stays ATTACH PARTITION stays3 FOR VALUES IN (3);
= ALTER TABLE
INSERT INTO stays VALUES (3, '[1,3)'), (3, '[2,4)');
! 23P01
INSERT INTO stays VALUES (2, '[2,4)'), (2, '[7,8)') ON CONFLICT DO NOTHING;
= INSERT 0 1
UPDATE stays SET room = 2 WHERE room = 1;
! 23P01
ALTER TABLE stays2 DROP CONSTRAINT stays2_room_during_excl;
! 42P16
ALTER TABLE stays DROP CONSTRAINT apart;
= ALTER TABLE
SELECT conname FROM pg_constraint WHERE contype = 'x' ORDER BY 1;
: conname name
| stays3_room_during_excl
