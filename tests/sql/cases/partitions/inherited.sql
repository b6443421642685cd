-- A partition names each inherited column once.
CREATE TABLE bins (shelf int, load int CONSTRAINT light CHECK (load < 9)) PARTITION BY LIST (shelf);
= CREATE TABLE
CREATE TABLE low_bins PARTITION OF bins (load DEFAULT 1, load DEFAULT 2) FOR VALUES IN (1);
! 42701
CREATE TABLE low_bins PARTITION OF bins (load DEFAULT 1, shelf DEFAULT 1) FOR VALUES IN (1);
= CREATE TABLE

-- With ONLY, the partitions keep a check as their own.
ALTER TABLE ONLY bins DROP CONSTRAINT light;
= ALTER TABLE
INSERT INTO low_bins VALUES (1, 10);
! 23514
ALTER TABLE bins DROP CONSTRAINT light;
! 42704
INSERT INTO low_bins VALUES (1, 10);
! 23514
ALTER TABLE low_bins DROP CONSTRAINT light;
= ALTER TABLE
INSERT INTO low_bins VALUES (1, 10);
= INSERT 0 1
