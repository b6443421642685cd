-- Foreign keys to unique columns.
CREATE TABLE countries (id int PRIMARY KEY, code text UNIQUE, name text, UNIQUE (name, code));
= CREATE TABLE
CREATE TABLE cities (id int PRIMARY KEY, country text REFERENCES countries (code) ON UPDATE CASCADE ON DELETE SET NULL);
= CREATE TABLE
CREATE TABLE wrong (name text REFERENCES countries (name));
! 42830
CREATE TABLE wrong (code int REFERENCES countries (code));
! 42804
CREATE TABLE pairs (code text, name text, FOREIGN KEY (code, name) REFERENCES countries (code, name) ON UPDATE SET NULL);
= CREATE TABLE
INSERT INTO countries VALUES (1, 'de', 'Germany'), (2, 'fr', 'France'), (3, NULL, 'Nowhere');
= INSERT 0 3
INSERT INTO cities VALUES (1, 'de'), (2, 'fr'), (3, NULL);
= INSERT 0 3
INSERT INTO cities VALUES (4, 'xx');
! 23503
INSERT INTO pairs VALUES ('de', 'Germany'), ('xx', NULL);
= INSERT 0 2
INSERT INTO pairs VALUES ('de', 'France');
! 23503
UPDATE countries SET id = 10 WHERE id = 1;
= UPDATE 1
DELETE FROM countries WHERE id = 10;
! 23503
UPDATE countries SET code = 'DE' WHERE id = 10;
= UPDATE 1
DELETE FROM countries WHERE id IN (2, 3);
= DELETE 2
SELECT * FROM cities ORDER BY id;
: id integer | country text
| 1 | DE
| 2 | NULL
| 3 | NULL
SELECT * FROM pairs ORDER BY code;
: code text | name text
| xx | NULL
| NULL | NULL
UPDATE countries SET code = NULL;
= UPDATE 1
SELECT * FROM cities ORDER BY id;
: id integer | country text
| 1 | NULL
| 2 | NULL
| 3 | NULL
ALTER TABLE countries DROP CONSTRAINT countries_code_key;
! 2BP01
ALTER TABLE countries DROP CONSTRAINT countries_code_key CASCADE;
= ALTER TABLE
INSERT INTO cities VALUES (4, 'xx');
= INSERT 0 1

-- A cascade changes keys on several levels.
CREATE TABLE a (id int PRIMARY KEY);
= CREATE TABLE
CREATE TABLE b (a int REFERENCES a ON UPDATE CASCADE ON DELETE CASCADE, n int, PRIMARY KEY (a, n));
= CREATE TABLE
CREATE TABLE c (a int, n int, s text UNIQUE, FOREIGN KEY (a, n) REFERENCES b ON UPDATE CASCADE ON DELETE CASCADE);
= CREATE TABLE
CREATE TABLE d (a bigint DEFAULT 0 CHECK (a < 100) REFERENCES a ON UPDATE SET DEFAULT ON DELETE SET DEFAULT);
= CREATE TABLE
INSERT INTO a VALUES (1), (2);
= INSERT 0 2
INSERT INTO b VALUES (1, 1), (1, 2), (2, 1);
= INSERT 0 3
INSERT INTO c VALUES (1, 2, 'x'), (2, 1, 'y');
= INSERT 0 2
UPDATE a SET id = id + 10;
= UPDATE 2
SELECT * FROM c ORDER BY s;
: a integer | n integer | s text
| 11 | 2 | x
| 12 | 1 | y
SELECT * FROM b ORDER BY a, n;
: a integer | n integer
| 11 | 1
| 11 | 2
| 12 | 1
INSERT INTO d VALUES (11), (12);
= INSERT 0 2
INSERT INTO d VALUES (-5000000000);
! 23503
UPDATE a SET id = 5 WHERE id = 11;
! 23503
INSERT INTO a VALUES (0);
= INSERT 0 1
UPDATE a SET id = 5 WHERE id = 11;
= UPDATE 1
DELETE FROM a WHERE id = 12;
= DELETE 1
SELECT * FROM d;
: a bigint
| 0
| 0
SELECT * FROM c;
: a integer | n integer | s text
| 5 | 2 | x
DELETE FROM a WHERE id = 0;
! 23503

-- A table that refers to itself.
CREATE TABLE tree (id int PRIMARY KEY, up int REFERENCES tree ON UPDATE CASCADE);
= CREATE TABLE
INSERT INTO tree VALUES (1, 2), (2, 1), (3, 3), (4, 1);
= INSERT 0 4
UPDATE tree SET id = id * 10;
= UPDATE 4
SELECT * FROM tree ORDER BY id;
: id integer | up integer
| 10 | 20
| 20 | 10
| 30 | 30
| 40 | 10
DELETE FROM tree WHERE id = 10;
! 23503
DELETE FROM tree WHERE id <> 30;
= DELETE 3
UPDATE tree SET id = 7, up = 8;
! 23503
SELECT * FROM tree;
: id integer | up integer
| 30 | 30

-- NO ACTION accepts another row with the same key at the statement's end, and RESTRICT does not.
CREATE TABLE slots (id int PRIMARY KEY, n int UNIQUE DEFERRABLE);
= CREATE TABLE
INSERT INTO slots VALUES (2, 1), (1, 2);
= INSERT 0 2
CREATE TABLE lenient (slot int REFERENCES slots);
= CREATE TABLE
CREATE TABLE strict (slot int REFERENCES slots ON UPDATE RESTRICT ON DELETE RESTRICT);
= CREATE TABLE
CREATE TABLE wrong (n int REFERENCES slots (n));
! 55000
INSERT INTO lenient VALUES (1);
= INSERT 0 1
INSERT INTO strict VALUES (2);
= INSERT 0 1
UPDATE slots SET id = 3 WHERE id = 1;
! 23503
UPDATE slots SET id = 3 WHERE id = 2;
! 23001
UPDATE slots SET id = id, n = 3 - n;
= UPDATE 2
UPDATE slots SET n = 1;
! 23505
SELECT * FROM slots ORDER BY id;
: id integer | n integer
| 1 | 1
| 2 | 2

-- Deferred constraints.
CREATE TABLE hens (id int PRIMARY KEY, egg int NOT NULL, ring int CONSTRAINT ring UNIQUE DEFERRABLE INITIALLY DEFERRED);
= CREATE TABLE
CREATE TABLE eggs (id int PRIMARY KEY, hen int NOT NULL CONSTRAINT laid REFERENCES hens DEFERRABLE);
= CREATE TABLE
ALTER TABLE hens ADD CONSTRAINT hatched FOREIGN KEY (egg) REFERENCES eggs DEFERRABLE INITIALLY DEFERRED;
= ALTER TABLE
INSERT INTO hens VALUES (1, 1, 1);
! 23503
BEGIN;
= BEGIN
INSERT INTO hens VALUES (1, 1, 1), (2, 1, 1);
= INSERT 0 2
INSERT INTO eggs VALUES (1, 1);
= INSERT 0 1
UPDATE hens SET ring = 2 WHERE id = 2;
= UPDATE 1
COMMIT;
= COMMIT
BEGIN;
= BEGIN
INSERT INTO hens VALUES (3, 1, 1);
= INSERT 0 1
SELECT id FROM hens WHERE ring = 1 ORDER BY id;
: id integer
| 1
| 3
COMMIT;
! 23505
BEGIN;
= BEGIN
DELETE FROM eggs;
= DELETE 1
COMMIT;
! 23503
BEGIN;
= BEGIN
DELETE FROM eggs;
= DELETE 1
INSERT INTO eggs VALUES (1, 2);
= INSERT 0 1
COMMIT;
= COMMIT
BEGIN;
= BEGIN
INSERT INTO eggs VALUES (2, 9);
! 23503
ROLLBACK;
= ROLLBACK
BEGIN;
= BEGIN
SET CONSTRAINTS laid DEFERRED;
= SET CONSTRAINTS
INSERT INTO eggs VALUES (2, 9);
= INSERT 0 1
SAVEPOINT before;
= SAVEPOINT
SET CONSTRAINTS ALL IMMEDIATE;
! 23503
ROLLBACK TO before;
= ROLLBACK
INSERT INTO hens VALUES (9, 2, 9);
= INSERT 0 1
SET CONSTRAINTS ALL IMMEDIATE;
= SET CONSTRAINTS
INSERT INTO hens VALUES (10, 10, 10);
! 23503
ROLLBACK;
= ROLLBACK
BEGIN;
= BEGIN
SAVEPOINT before;
= SAVEPOINT
INSERT INTO hens VALUES (10, 10, 1);
= INSERT 0 1
ROLLBACK TO before;
= ROLLBACK
INSERT INTO hens VALUES (11, 11, 11);
= INSERT 0 1
DELETE FROM hens WHERE id = 11;
= DELETE 1
COMMIT;
= COMMIT
BEGIN;
= BEGIN
SET CONSTRAINTS missing DEFERRED;
! 42704
ROLLBACK;
= ROLLBACK
BEGIN;
= BEGIN
SET CONSTRAINTS hens_pkey DEFERRED;
! 42809
ROLLBACK;
= ROLLBACK
INSERT INTO hens VALUES (12, 1, 1) ON CONFLICT (ring) DO NOTHING;
! 55000
SELECT * FROM hens JOIN eggs ON eggs.id = egg ORDER BY hens.id;
: id integer | egg integer | ring integer | id integer | hen integer
| 1 | 1 | 1 | 1 | 2
| 2 | 1 | 2 | 1 | 2

-- Actions run after the statement's own writes.
CREATE TABLE chain (tenant int, id int, up int, s text, PRIMARY KEY (tenant, id),
  FOREIGN KEY (tenant, up) REFERENCES chain ON UPDATE CASCADE ON DELETE RESTRICT);
= CREATE TABLE
INSERT INTO chain VALUES (1, 1, NULL, 'old'), (1, 2, 1, 'old'), (1, 3, 2, 'old');
= INSERT 0 3
UPDATE chain SET tenant = 2, s = 'new';
= UPDATE 3
SELECT * FROM chain ORDER BY id;
: tenant integer | id integer | up integer | s text
| 2 | 1 | NULL | new
| 2 | 2 | 1 | new
| 2 | 3 | 2 | new
UPDATE chain SET id = id - 1, up = up;
= UPDATE 3
SELECT * FROM chain ORDER BY id;
: tenant integer | id integer | up integer | s text
| 2 | 0 | NULL | new
| 2 | 1 | 0 | new
| 2 | 2 | 1 | new
BEGIN;
= BEGIN
SAVEPOINT before;
= SAVEPOINT
UPDATE chain SET id = least(id + 10, 11);
! 23505
ROLLBACK TO before;
= ROLLBACK
UPDATE chain SET s = 'last';
= UPDATE 3
COMMIT;
= COMMIT
SELECT * FROM chain ORDER BY id;
: tenant integer | id integer | up integer | s text
| 2 | 0 | NULL | last
| 2 | 1 | 0 | last
| 2 | 2 | 1 | last
DELETE FROM chain;
= DELETE 3

-- NaN is a key like any other.
CREATE TABLE levels (level float8 PRIMARY KEY);
= CREATE TABLE
CREATE TABLE readings (level float8 REFERENCES levels ON DELETE CASCADE);
= CREATE TABLE
INSERT INTO levels VALUES ('NaN'), (0);
= INSERT 0 2
INSERT INTO readings VALUES ('NaN'), ('-0');
= INSERT 0 2
DELETE FROM levels;
= DELETE 2
SELECT * FROM readings;
: level double precision
