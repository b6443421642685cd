-- A partition names each inherited column once.
CREATE TABLE bins (shelf int, load int CONSTRAINT light CHECK (load < 9)) PARTITION BY LIST (shelf);
= CREATE TABLE
CREATE TABLE low_bins PARTITION OF bins (load DEFAULT 1, load DEFAULT 2) FOR VALUES IN (1);
! 42701
CREATE TABLE low_bins PARTITION OF bins (load DEFAULT 1, shelf DEFAULT 1) FOR VALUES IN (1);
= CREATE TABLE

-- ONLY must not take a check away from the partitions.
ALTER TABLE ONLY bins DROP CONSTRAINT light;
! 42P16
INSERT INTO low_bins VALUES (1, 10);
! 23514
ALTER TABLE bins DROP CONSTRAINT light;
= ALTER TABLE
INSERT INTO low_bins VALUES (1, 10);
= INSERT 0 1
