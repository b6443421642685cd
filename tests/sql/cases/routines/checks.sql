-- Checks whose functions read tables.
CREATE TABLE sizes (size int);
= CREATE TABLE
INSERT INTO sizes VALUES (1), (2);
= INSERT 0 2
CREATE FUNCTION known(bigint) RETURNS bool STABLE STRICT LANGUAGE sql AS 'SELECT $1 IN (TABLE sizes)';
= CREATE FUNCTION
CREATE TABLE shoes (gone int, id int PRIMARY KEY, size int CHECK (known(size)));
= CREATE TABLE
INSERT INTO shoes VALUES (0, 1, 1), (0, 2, NULL);
= INSERT 0 2
INSERT INTO shoes SELECT 0, n, n FROM generate_series(3, 4) n;
! 23514
UPDATE shoes SET size = 3;
! 23514
UPDATE shoes SET size = 2;
= UPDATE 2
INSERT INTO shoes VALUES (0, 1, 1) ON CONFLICT (id) DO UPDATE SET size = 3;
! 23514
MERGE INTO shoes USING sizes ON id = sizes.size WHEN MATCHED THEN UPDATE SET size = 3;
! 23514
-- The check outlasts changes of the table and of the function.
ALTER TABLE shoes DROP gone, ALTER id TYPE text, DISABLE TRIGGER ALL;
= ALTER TABLE
ALTER TABLE shoes ALTER size TYPE bigint USING size + 1;
! 23514
ALTER TABLE shoes ALTER size TYPE int USING size + 1;
! 23514
ALTER TABLE shoes RENAME CONSTRAINT shoes_size_check TO fits;
= ALTER TABLE
ALTER TABLE shoes RENAME size TO length;
= ALTER TABLE
ALTER FUNCTION known RENAME TO listed;
= ALTER FUNCTION
UPDATE shoes SET length = 3;
! 23514
ALTER TABLE shoes ADD width int DEFAULT 3 CHECK (listed(width));
! 23514
ALTER TABLE shoes ADD CONSTRAINT grows CHECK (listed(length + 1));
! 23514
ALTER TABLE shoes ADD CONSTRAINT grows CHECK (listed(length + 1)) NOT VALID;
= ALTER TABLE
ALTER TABLE shoes VALIDATE CONSTRAINT grows;
! 23514
INSERT INTO sizes VALUES (3);
= INSERT 0 1
ALTER TABLE shoes VALIDATE CONSTRAINT grows;
= ALTER TABLE
TRUNCATE shoes;
= TRUNCATE TABLE
INSERT INTO shoes VALUES ('a', 9);
! 23514
CREATE TABLE boots (LIKE shoes INCLUDING ALL) PARTITION BY LIST (id);
= CREATE TABLE
CREATE TABLE all_boots PARTITION OF boots DEFAULT;
= CREATE TABLE
INSERT INTO boots VALUES ('a', 1);
= INSERT 0 1
INSERT INTO boots VALUES ('b', 3);
! 23514
INSERT INTO all_boots VALUES ('b', 0);
! 23514
-- It holds for the action of a foreign key.
ALTER TABLE sizes ADD UNIQUE (size);
= ALTER TABLE
ALTER TABLE boots ADD FOREIGN KEY (length) REFERENCES sizes (size) ON UPDATE CASCADE;
= ALTER TABLE
UPDATE sizes SET size = 7 WHERE size = 1;
! 23514
-- Only a volatile function sees the earlier rows of its statement.
CREATE TABLE seats (id int);
= CREATE TABLE
CREATE FUNCTION has_room() RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN count(*) < 2 FROM seats; END';
= CREATE FUNCTION
ALTER TABLE seats ADD CHECK (has_room());
= ALTER TABLE
INSERT INTO seats VALUES (1), (2), (3);
! 23514
ALTER FUNCTION has_room STABLE;
= ALTER FUNCTION
INSERT INTO seats VALUES (1), (2), (3);
= INSERT 0 3
INSERT INTO seats VALUES (4);
! 23514
DROP FUNCTION has_room CASCADE;
= DROP FUNCTION
INSERT INTO seats VALUES (4);
= INSERT 0 1
