-- NOT VALID checks only new and changed rows, also after a rewrite.
CREATE TABLE p (id integer PRIMARY KEY);
= CREATE TABLE
CREATE TABLE c (id integer, p integer, n integer);
= CREATE TABLE
INSERT INTO p VALUES (1), (2);
= INSERT 0 2
BEGIN;
= BEGIN
INSERT INTO c VALUES (1, 9, -1), (2, 1, 1);
= INSERT 0 2
ALTER TABLE c ADD CONSTRAINT fk FOREIGN KEY (p) REFERENCES p NOT VALID, ADD CONSTRAINT positive CHECK (n > 0) NO INHERIT NOT VALID;
= ALTER TABLE
COMMIT;
= COMMIT
INSERT INTO c VALUES (3, 8, 1);
! 23503
INSERT INTO c VALUES (3, 1, 0);
! 23514
UPDATE c SET id = 5 WHERE id = 1;
! 23514
DELETE FROM p WHERE id = 1;
! 23503
ALTER TABLE c ADD PRIMARY KEY (id);
= ALTER TABLE
ALTER TABLE p ADD r float DEFAULT random();
= ALTER TABLE
ALTER TABLE c ALTER n TYPE bigint;
= ALTER TABLE
SELECT conname, convalidated, connoinherit, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'c'::regclass;
: conname name | convalidated boolean | connoinherit boolean | pg_get_constraintdef text
| fk | f | t | FOREIGN KEY (p) REFERENCES p(id) NOT VALID
| c_id_not_null | t | f | NOT NULL id
| c_pkey | t | t | PRIMARY KEY (id)
| positive | f | t | CHECK ((n > 0)) NO INHERIT NOT VALID
ALTER TABLE c VALIDATE CONSTRAINT fk;
! 23503
ALTER TABLE c VALIDATE CONSTRAINT positive;
! 23514
UPDATE c SET n = 1;
= UPDATE 2
UPDATE c SET p = 1;
= UPDATE 2
ALTER TABLE c VALIDATE CONSTRAINT fk, VALIDATE CONSTRAINT positive;
= ALTER TABLE
SELECT bool_and(convalidated) FROM pg_constraint WHERE conrelid = 'c'::regclass;
: bool_and boolean
| t
ALTER TABLE c VALIDATE CONSTRAINT c_pkey;
! 42809
ALTER TABLE c VALIDATE CONSTRAINT missing;
! 42704
ALTER TABLE c ADD UNIQUE (n) NOT VALID;
! 0A000

-- ALTER CONSTRAINT.
ALTER TABLE c ALTER CONSTRAINT fk DEFERRABLE INITIALLY DEFERRED;
= ALTER TABLE
BEGIN;
= BEGIN
INSERT INTO c VALUES (3, 3, 1);
= INSERT 0 1
INSERT INTO p VALUES (3);
= INSERT 0 1
COMMIT;
= COMMIT
ALTER TABLE c ALTER CONSTRAINT fk NOT DEFERRABLE;
= ALTER TABLE
ALTER TABLE c ALTER CONSTRAINT positive DEFERRABLE;
! 42809

-- Each table's triggers enforce its own side of a foreign key.
ALTER TABLE c DISABLE TRIGGER USER;
= ALTER TABLE
INSERT INTO c VALUES (4, 40, 1);
! 23503
ALTER TABLE c DISABLE TRIGGER ALL;
= ALTER TABLE
INSERT INTO c VALUES (4, 40, 1);
= INSERT 0 1
INSERT INTO c VALUES (5, 1, 0);
! 23514
DELETE FROM p WHERE id = 3;
! 23503
ALTER TABLE c ENABLE TRIGGER ALL;
= ALTER TABLE
BEGIN;
= BEGIN
ALTER TABLE p DISABLE TRIGGER ALL;
= ALTER TABLE
ALTER TABLE c DISABLE TRIGGER ALL;
= ALTER TABLE
DELETE FROM p WHERE id = 3;
= DELETE 1
INSERT INTO c VALUES (5, 50, 1);
= INSERT 0 1
ALTER TABLE p ENABLE TRIGGER ALL;
= ALTER TABLE
ALTER TABLE c ENABLE TRIGGER ALL;
= ALTER TABLE
COMMIT;
= COMMIT
INSERT INTO c VALUES (6, 60, 1);
! 23503
SELECT id, p FROM c;
: id integer | p integer
| 1 | 1
| 2 | 1
| 3 | 3
| 4 | 40
| 5 | 50
ALTER TABLE c DISABLE TRIGGER missing;
! 42704

-- An index can have the name of a foreign key or of a check.
CREATE INDEX fk ON c (p);
= CREATE INDEX
CREATE INDEX small ON c (n);
= CREATE INDEX
ALTER TABLE c ADD CONSTRAINT small CHECK (n < 10) NOT DEFERRABLE NOT VALID;
= ALTER TABLE
ALTER TABLE c ADD CONSTRAINT small CHECK (n < 20);
! 42710
ALTER TABLE c VALIDATE CONSTRAINT small, ALTER CONSTRAINT fk DEFERRABLE;
= ALTER TABLE
COMMENT ON CONSTRAINT fk ON c IS 'key';
= COMMENT
SELECT conname, convalidated, obj_description(oid, 'pg_constraint') FROM pg_constraint WHERE conrelid = 'c'::regclass;
: conname name | convalidated boolean | obj_description text
| c_id_not_null | t | NULL
| c_pkey | t | NULL
| fk | t | key
| positive | t | NULL
| small | t | NULL
BEGIN;
= BEGIN
SET CONSTRAINTS public.fk DEFERRED;
= SET CONSTRAINTS
INSERT INTO c VALUES (6, 60, 1);
= INSERT 0 1
COMMIT;
! 23503
ALTER TABLE c RENAME CONSTRAINT small TO tiny;
= ALTER TABLE
ALTER TABLE c DROP CONSTRAINT fk, DROP CONSTRAINT tiny;
= ALTER TABLE
SELECT indexname FROM pg_indexes WHERE tablename = 'c';
: indexname name
| c_pkey
| fk
| small

-- MATCH FULL, and the columns of SET NULL and SET DEFAULT.
CREATE TABLE pair (a integer, b integer, PRIMARY KEY (a, b));
= CREATE TABLE
INSERT INTO pair VALUES (1, 0), (1, 1), (1, 2);
= INSERT 0 3
CREATE TABLE whole (a integer, b integer, FOREIGN KEY (a, b) REFERENCES pair MATCH FULL DEFERRABLE);
= CREATE TABLE
INSERT INTO whole VALUES (1, 0), (NULL, NULL);
= INSERT 0 2
INSERT INTO whole VALUES (1, NULL);
! 23503
UPDATE whole SET a = NULL;
! 23503
BEGIN;
= BEGIN
SET CONSTRAINTS ALL DEFERRED;
= SET CONSTRAINTS
INSERT INTO whole VALUES (1, NULL);
= INSERT 0 1
UPDATE whole SET b = 0 WHERE a = 1;
= UPDATE 2
COMMIT;
= COMMIT
CREATE TABLE part (a integer NOT NULL, b integer, c integer DEFAULT 0,
  FOREIGN KEY (a, b) REFERENCES pair ON DELETE SET NULL (b), FOREIGN KEY (a, c) REFERENCES pair ON DELETE SET DEFAULT (c));
= CREATE TABLE
INSERT INTO part VALUES (1, 1, 2);
= INSERT 0 1
DELETE FROM pair WHERE b > 0;
= DELETE 2
SELECT * FROM part;
: a integer | b integer | c integer
| 1 | NULL | 0
ALTER TABLE part ADD FOREIGN KEY (a, b) REFERENCES pair MATCH FULL;
! 23503
ALTER TABLE part ADD FOREIGN KEY (a, b) REFERENCES pair MATCH PARTIAL;
! 0A000
ALTER TABLE part ADD FOREIGN KEY (a, b) REFERENCES pair ON DELETE SET NULL (c);
! 42P10
ALTER TABLE part ADD FOREIGN KEY (a, b) REFERENCES pair ON UPDATE SET NULL (b);
! 0A000
SELECT confmatchtype, confdelsetcols, pg_get_constraintdef(oid) FROM pg_constraint WHERE confrelid = 'pair'::regclass;
: confmatchtype "char" | confdelsetcols smallint[] | pg_get_constraintdef text
| f | NULL | FOREIGN KEY (a, b) REFERENCES pair(a, b) MATCH FULL DEFERRABLE
| s | {2} | FOREIGN KEY (a, b) REFERENCES pair(a, b) ON DELETE SET NULL (b)
| s | {3} | FOREIGN KEY (a, c) REFERENCES pair(a, b) ON DELETE SET DEFAULT (c)
SELECT match_option::text FROM information_schema.referential_constraints WHERE constraint_name = 'whole_a_b_fkey';
: match_option text
| FULL
CREATE TABLE required (p integer NOT NULL REFERENCES p ON DELETE SET NULL);
= CREATE TABLE
INSERT INTO required VALUES (2);
= INSERT 0 1
DELETE FROM p WHERE id = 2;
! 23502

-- USING INDEX.
CREATE TABLE u (a integer, b integer, c integer);
= CREATE TABLE
INSERT INTO u VALUES (1, 1, 1), (2, 2, NULL);
= INSERT 0 2
CREATE UNIQUE INDEX ua ON u (a);
= CREATE INDEX
CREATE UNIQUE INDEX ub ON u (b);
= CREATE INDEX
CREATE UNIQUE INDEX uc ON u (c);
= CREATE INDEX
CREATE UNIQUE INDEX descending ON u (c DESC);
= CREATE INDEX
CREATE TABLE to_u (a integer REFERENCES u (a));
= CREATE TABLE
ALTER TABLE u ADD PRIMARY KEY USING INDEX uc;
! 23502
ALTER TABLE u ADD UNIQUE USING INDEX descending;
! 42809
ALTER TABLE u ADD UNIQUE USING INDEX missing;
! 42704
ALTER TABLE u ADD CONSTRAINT u_pkey PRIMARY KEY USING INDEX ua, ADD UNIQUE USING INDEX ub DEFERRABLE;
= ALTER TABLE
ALTER TABLE u ADD UNIQUE USING INDEX ub;
! 55000
ALTER TABLE u ADD PRIMARY KEY USING INDEX uc;
! 42P16
UPDATE u SET b = 3 - b;
= UPDATE 2
INSERT INTO u VALUES (NULL, 5);
! 23502
INSERT INTO to_u VALUES (3);
! 23503
SELECT conname, conindid::regclass, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'u'::regclass;
: conname name | conindid regclass | pg_get_constraintdef text
| u_a_not_null | - | NOT NULL a
| u_pkey | u_pkey | PRIMARY KEY (a)
| ub | ub | UNIQUE (b) DEFERRABLE

-- A deferred violation goes with its foreign key.
CREATE TABLE early (id integer PRIMARY KEY);
= CREATE TABLE
CREATE TABLE late (p integer REFERENCES early INITIALLY DEFERRED);
= CREATE TABLE
BEGIN;
= BEGIN
INSERT INTO late VALUES (99);
= INSERT 0 1
DROP TABLE early CASCADE;
= DROP TABLE
COMMIT;
= COMMIT
SELECT * FROM late;
: p integer
| 99

-- ROLLBACK TO undoes SET CONSTRAINTS.
BEGIN;
= BEGIN
SAVEPOINT s;
= SAVEPOINT
SET CONSTRAINTS ALL DEFERRED;
= SET CONSTRAINTS
ROLLBACK TO s;
= ROLLBACK
UPDATE u SET b = 1;
! 23505
ROLLBACK;
= ROLLBACK
