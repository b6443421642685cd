-- A sequence knows whether it was set or has counted.
CREATE SEQUENCE ticket START 10 INCREMENT 5;
= CREATE SEQUENCE
SELECT setval('ticket', 100, false);
: setval bigint
| 100
SELECT last_value, is_called, pg_sequence_last_value('ticket') FROM ticket;
: last_value bigint | is_called boolean | pg_sequence_last_value bigint
| 100 | f | NULL
SELECT nextval('ticket');
: nextval bigint
| 100
SELECT last_value, is_called FROM ticket;
: last_value bigint | is_called boolean
| 100 | t
SELECT setval('ticket', 5);
: setval bigint
| 5
SELECT last_value, is_called FROM ticket;
: last_value bigint | is_called boolean
| 5 | t
ALTER SEQUENCE ticket INCREMENT 2;
= ALTER SEQUENCE
SELECT nextval('ticket');
: nextval bigint
| 7
ALTER SEQUENCE ticket RESTART 50;
= ALTER SEQUENCE
ALTER SEQUENCE ticket INCREMENT 20;
= ALTER SEQUENCE
SELECT last_value, is_called FROM ticket;
: last_value bigint | is_called boolean
| 50 | f
SELECT nextval('ticket');
: nextval bigint
| 50
CREATE TABLE entry (id serial, n int);
= CREATE TABLE
ALTER SEQUENCE entry_id_seq RESTART 7;
= ALTER SEQUENCE
SELECT last_value, is_called FROM entry_id_seq;
: last_value bigint | is_called boolean
| 7 | f
SELECT setval('entry_id_seq', 30, false);
: setval bigint
| 30
TRUNCATE entry;
= TRUNCATE TABLE
ALTER TABLE entry ADD PRIMARY KEY (id);
= ALTER TABLE
SELECT last_value, is_called FROM entry_id_seq;
: last_value bigint | is_called boolean
| 30 | f
-- No rollback gives a value again that was drawn after a TRUNCATE or a rewrite.
BEGIN;
= BEGIN
TRUNCATE entry;
= TRUNCATE TABLE
INSERT INTO entry (n) VALUES (1), (2) RETURNING id;
: id integer
| 30
| 31
= INSERT 0 2
SAVEPOINT emptied;
= SAVEPOINT
ALTER TABLE entry ALTER n TYPE text;
= ALTER TABLE
SELECT nextval('entry_id_seq');
: nextval bigint
| 32
ROLLBACK TO emptied;
= ROLLBACK
INSERT INTO entry (n) SELECT generate_series(1, 1500);
= INSERT 0 1500
SELECT max(id) FROM entry;
: max integer
| 1532
ROLLBACK;
= ROLLBACK
INSERT INTO entry (n) VALUES (3) RETURNING id;
: id integer
| 1533
= INSERT 0 1
BEGIN;
= BEGIN
TRUNCATE entry;
= TRUNCATE TABLE
SELECT setval('entry_id_seq', 5000);
: setval bigint
| 5000
ROLLBACK;
= ROLLBACK
BEGIN;
= BEGIN
TRUNCATE entry;
= TRUNCATE TABLE
INSERT INTO entry (n) VALUES (4) RETURNING id;
: id integer
| 5001
= INSERT 0 1
COMMIT;
= COMMIT
-- A restart is rolled back with what was drawn after it.
BEGIN;
= BEGIN
TRUNCATE entry RESTART IDENTITY;
= TRUNCATE TABLE
INSERT INTO entry (n) VALUES (5) RETURNING id;
: id integer
| 1
= INSERT 0 1
ROLLBACK;
= ROLLBACK
INSERT INTO entry (n) VALUES (6) RETURNING id;
: id integer
| 5002
= INSERT 0 1
