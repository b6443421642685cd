-- Stored rows may fail a constraint. A check on the time has the clock and the time zone of the writing statement.
CREATE TABLE people (id int PRIMARY KEY, born date CHECK (born <= current_date), seen timestamptz DEFAULT now() CHECK (seen = now()), n int);
= CREATE TABLE
INSERT INTO people (id, born) VALUES (1, '1990-01-01'), (2, current_date), (3, NULL);
= INSERT 0 3
INSERT INTO people (id, born) VALUES (4, current_date + 1);
! 23514
INSERT INTO people (id) SELECT id + 10 FROM people;
= INSERT 0 3
UPDATE people SET n = 1;
! 23514
UPDATE people SET n = 1, seen = DEFAULT;
= UPDATE 6
ALTER TABLE people ALTER n TYPE text;
= ALTER TABLE
ALTER TABLE people ADD drawn float8 DEFAULT random();
= ALTER TABLE
ALTER TABLE people ALTER born TYPE date USING born + 1000;
! 23514
ALTER TABLE people ALTER born TYPE timestamp;
= ALTER TABLE
ALTER TABLE people ADD CHECK (age(born) > interval '18 years');
! 23514
ALTER TABLE people ADD CONSTRAINT adult CHECK (born < now() - interval '18 years') NOT VALID;
= ALTER TABLE
ALTER TABLE people VALIDATE CONSTRAINT adult;
! 23514
ALTER TABLE people RENAME CONSTRAINT people_seen_check TO fresh;
= ALTER TABLE
ALTER TABLE people DROP CONSTRAINT people_pkey;
= ALTER TABLE
SELECT conname, convalidated FROM pg_constraint WHERE conrelid = 'people'::regclass;
: conname name | convalidated boolean
| people_id_not_null | t
| people_born_check | t
| adult | f
| fresh | t
CREATE TABLE copied (LIKE people INCLUDING ALL);
= CREATE TABLE
INSERT INTO copied (id, born) VALUES (1, '2999-01-01');
! 23514
CREATE INDEX ON people (id) WHERE born < now();
! 42P17
CREATE TYPE status AS ENUM ('open');
= CREATE TYPE
CREATE TABLE tasks (s status, at timestamptz DEFAULT now(), CONSTRAINT due CHECK (s <> 'open' OR at = now()));
= CREATE TABLE
INSERT INTO tasks VALUES ('open');
= INSERT 0 1
ALTER TYPE status RENAME VALUE 'open' TO 'new';
= ALTER TYPE
SELECT convalidated FROM pg_constraint WHERE conname = 'due';
: convalidated boolean
| t
UPDATE tasks SET s = 'new';
! 23514
CREATE TABLE days (at timestamptz PRIMARY KEY);
= CREATE TABLE
CREATE TABLE shifts (at timestamptz REFERENCES days ON UPDATE CASCADE CHECK (extract(hour FROM at) = 9), ends timestamptz CHECK (ends > at + interval '1 hour'), CHECK (now() > '2000-01-01'));
= CREATE TABLE
SET TIME ZONE 'Asia/Tokyo';
= SET
INSERT INTO days VALUES ('2024-01-01 09:00');
= INSERT 0 1
INSERT INTO shifts TABLE days;
= INSERT 0 1
UPDATE days SET at = at + interval '1 day';
= UPDATE 1
SET TIME ZONE 'UTC';
= SET
UPDATE days SET at = at + interval '1 day';
! 23514

-- Orphans outlive a rewrite of either table, unless it converts the key.
CREATE TABLE parent (id int PRIMARY KEY, n int);
= CREATE TABLE
CREATE TABLE child (parent int REFERENCES parent, n int);
= CREATE TABLE
INSERT INTO parent VALUES (1), (2);
= INSERT 0 2
BEGIN;
= BEGIN
INSERT INTO child VALUES (1), (2);
= INSERT 0 2
ALTER TABLE child DISABLE TRIGGER ALL;
= ALTER TABLE
INSERT INTO child VALUES (7);
= INSERT 0 1
ALTER TABLE child ENABLE TRIGGER ALL;
= ALTER TABLE
COMMIT;
= COMMIT
BEGIN;
= BEGIN
INSERT INTO child VALUES (2);
= INSERT 0 1
ALTER TABLE parent DISABLE TRIGGER ALL;
= ALTER TABLE
DELETE FROM parent WHERE id = 2;
= DELETE 1
ALTER TABLE parent ENABLE TRIGGER ALL;
= ALTER TABLE
COMMIT;
= COMMIT
BEGIN;
= BEGIN
UPDATE child SET n = 1;
= UPDATE 4
ALTER TABLE child ALTER n TYPE text;
= ALTER TABLE
ALTER TABLE parent ALTER n TYPE text;
= ALTER TABLE
COMMIT;
= COMMIT
ALTER TABLE child ALTER parent TYPE bigint;
! 23503
ALTER TABLE parent ALTER id TYPE bigint;
! 23503
INSERT INTO child VALUES (7);
! 23503
DELETE FROM parent;
! 23503
TABLE child;
: parent integer | n text
| 1 | 1
| 2 | 1
| 7 | 1
| 2 | 1
