-- A failed migration leaves nothing.
CREATE TABLE users (id serial PRIMARY KEY, name text NOT NULL, age smallint);
= CREATE TABLE
INSERT INTO users (name, age) VALUES ('ann', 30), ('bob', NULL), ('cy', 30);
= INSERT 0 3
BEGIN;
= BEGIN
CREATE TABLE posts (id serial PRIMARY KEY, author int NOT NULL REFERENCES users, title text);
= CREATE TABLE
INSERT INTO posts (author, title) VALUES (1, 'first');
= INSERT 0 1
ALTER TABLE users ADD email text DEFAULT 'none';
= ALTER TABLE
ALTER TABLE users RENAME age TO years;
= ALTER TABLE
CREATE INDEX users_years ON users (years);
= CREATE INDEX
SELECT * FROM users JOIN posts ON author = users.id;
: id integer | name text | years smallint | email text | id integer | author integer | title text
| 1 | ann | 30 | none | 1 | 1 | first
CREATE UNIQUE INDEX users_email ON users (email);
! 23505
SELECT 1;
! 25P02
COMMIT;
= ROLLBACK
SELECT * FROM posts;
! 42P01
SELECT * FROM users ORDER BY id;
: id integer | name text | age smallint
| 1 | ann | 30
| 2 | bob | NULL
| 3 | cy | 30
DROP INDEX users_years;
! 42704
DELETE FROM users WHERE id = 1;
= DELETE 1

-- Rows that were written before a change take its shape.
BEGIN;
= BEGIN
INSERT INTO users VALUES (10, 'dee', 5);
= INSERT 0 1
UPDATE users SET age = 31 WHERE id = 3;
= UPDATE 1
DELETE FROM users WHERE id = 2;
= DELETE 1
ALTER TABLE users ADD score int NOT NULL DEFAULT 7, ALTER age TYPE bigint, ALTER age SET NOT NULL;
= ALTER TABLE
CREATE UNIQUE INDEX users_age ON users (age);
= CREATE INDEX
SELECT * FROM users WHERE age = 31;
: id integer | name text | age bigint | score integer
| 3 | cy | 31 | 7
INSERT INTO users VALUES (11, 'eve', 5000000000, 1);
= INSERT 0 1
UPDATE users SET age = 6 WHERE age = 5;
= UPDATE 1
ALTER TABLE users DROP name;
= ALTER TABLE
COMMIT;
= COMMIT
SELECT * FROM users WHERE age > 0 ORDER BY age;
: id integer | age bigint | score integer
| 10 | 6 | 7
| 3 | 31 | 7
| 11 | 5000000000 | 1
INSERT INTO users VALUES (12, 6, 0);
! 23505
INSERT INTO users VALUES (12, 5, 0);
= INSERT 0 1

-- Savepoints.
BEGIN;
= BEGIN
CREATE TABLE kept (a int PRIMARY KEY);
= CREATE TABLE
INSERT INTO kept VALUES (1);
= INSERT 0 1
SAVEPOINT one;
= SAVEPOINT
ALTER TABLE kept ADD b text DEFAULT 'b' UNIQUE;
= ALTER TABLE
INSERT INTO kept VALUES (2, 'c');
= INSERT 0 1
DROP TABLE users;
= DROP TABLE
CREATE TABLE gone (a int);
= CREATE TABLE
ROLLBACK TO one;
= ROLLBACK
SELECT * FROM kept;
: a integer
| 1
SELECT count(*) FROM users;
: count bigint
| 4
SAVEPOINT two;
= SAVEPOINT
SELECT * FROM gone;
! 42P01
ROLLBACK TO two;
= ROLLBACK
TRUNCATE kept;
= TRUNCATE TABLE
INSERT INTO kept VALUES (3);
= INSERT 0 1
ROLLBACK TO two;
= ROLLBACK
INSERT INTO kept VALUES (4);
= INSERT 0 1
COMMIT;
= COMMIT
SELECT * FROM kept ORDER BY a;
: a integer
| 1
| 4

-- A name is used again, and two tables swap their names.
BEGIN;
= BEGIN
DROP TABLE kept;
= DROP TABLE
CREATE TABLE kept (z text);
= CREATE TABLE
INSERT INTO kept VALUES ('new');
= INSERT 0 1
CREATE TABLE brief (a int);
= CREATE TABLE
INSERT INTO brief VALUES (1);
= INSERT 0 1
DROP TABLE brief;
= DROP TABLE
ALTER TABLE kept RENAME TO other;
= ALTER TABLE
ALTER TABLE users RENAME TO kept;
= ALTER TABLE
ALTER TABLE other RENAME TO users;
= ALTER TABLE
COMMIT;
= COMMIT
SELECT * FROM users;
: z text
| new
SELECT count(*) FROM kept;
: count bigint
| 4
SELECT * FROM brief;
! 42P01
BEGIN;
= BEGIN
ALTER TABLE kept RENAME TO other;
= ALTER TABLE
ALTER TABLE users RENAME TO kept;
= ALTER TABLE
ALTER TABLE other RENAME TO users;
= ALTER TABLE
INSERT INTO kept VALUES ('newer');
= INSERT 0 1
COMMIT;
= COMMIT
SELECT * FROM kept ORDER BY z;
: z text
| new
| newer

-- Linked tables are renamed and truncated.
CREATE TABLE parent (id int PRIMARY KEY, up int REFERENCES parent);
= CREATE TABLE
CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE CASCADE);
= CREATE TABLE
INSERT INTO parent VALUES (1, NULL), (2, 1);
= INSERT 0 2
INSERT INTO child VALUES (1, 2);
= INSERT 0 1
ALTER TABLE parent RENAME TO mother;
= ALTER TABLE
ALTER TABLE child RENAME TO daughter;
= ALTER TABLE
INSERT INTO daughter VALUES (2, 3);
! 23503
INSERT INTO mother VALUES (3, 4);
! 23503
DELETE FROM mother WHERE id = 2;
= DELETE 1
SELECT * FROM daughter;
: id integer | parent integer
TRUNCATE mother;
! 0A000
BEGIN;
= BEGIN
TRUNCATE mother CASCADE;
= TRUNCATE TABLE
SELECT count(*) FROM mother;
: count bigint
| 0
INSERT INTO mother VALUES (5, 5);
= INSERT 0 1
INSERT INTO daughter VALUES (5, 5);
= INSERT 0 1
ROLLBACK;
= ROLLBACK
SELECT * FROM mother;
: id integer | up integer
| 1 | NULL
DROP TABLE mother;
! 2BP01
DROP TABLE mother CASCADE;
= DROP TABLE
INSERT INTO daughter VALUES (2, 3);
= INSERT 0 1

-- Each isolation level.
BEGIN ISOLATION LEVEL REPEATABLE READ;
= BEGIN
SELECT count(*) FROM users;
: count bigint
| 4
CREATE TABLE second AS SELECT * FROM users;
= SELECT 4
ALTER TABLE second ADD PRIMARY KEY (id);
= ALTER TABLE
COMMIT;
= COMMIT
BEGIN ISOLATION LEVEL SERIALIZABLE;
= BEGIN
UPDATE second SET score = score + 1;
= UPDATE 4
CREATE INDEX ON second (score);
= CREATE INDEX
SELECT id FROM second WHERE score = 8 ORDER BY id;
: id integer
| 3
| 10
COMMIT;
= COMMIT
BEGIN READ ONLY;
= BEGIN
CREATE TABLE third (a int);
! 25006
ROLLBACK;
= ROLLBACK
BEGIN;
= BEGIN
CREATE INDEX CONCURRENTLY ON second (age);
! 25001
ROLLBACK;
= ROLLBACK
CREATE INDEX CONCURRENTLY ON second (age);
= CREATE INDEX

-- Table locks.
LOCK TABLE second;
! 25P01
BEGIN;
= BEGIN
LOCK TABLE second, users IN SHARE MODE;
= LOCK TABLE
LOCK second IN ACCESS EXCLUSIVE MODE NOWAIT;
= LOCK TABLE
SELECT id FROM second WHERE id = 3 FOR SHARE;
: id integer
| 3
SELECT id FROM second WHERE id = 3 FOR UPDATE;
: id integer
| 3
UPDATE second SET score = 0 WHERE id = 3;
= UPDATE 1
LOCK missing;
! 42P01
ROLLBACK;
= ROLLBACK
