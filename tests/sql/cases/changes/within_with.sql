CREATE TABLE jobs (id serial PRIMARY KEY, name text UNIQUE, tries int NOT NULL DEFAULT 0);
= CREATE TABLE
CREATE TABLE log (job int REFERENCES jobs ON DELETE CASCADE, note text);
= CREATE TABLE
CREATE TABLE archive (id int, name text, tries int);
= CREATE TABLE

-- No part sees what another one writes.
WITH new AS (INSERT INTO jobs (name) VALUES ('a'), ('b'), ('c') RETURNING id) SELECT id, (SELECT count(*) FROM jobs) FROM new;
: id integer | count bigint
| 1 | 0
| 2 | 0
| 3 | 0
WITH up (k, n) AS (UPDATE jobs SET tries = 5 WHERE id < 3 RETURNING id, tries) SELECT id, tries, n FROM jobs LEFT JOIN up ON k = id;
: id integer | tries integer | n integer
| 1 | 0 | 5
| 2 | 0 | 5
| 3 | 0 | NULL
WITH gone AS (DELETE FROM jobs WHERE id = 3 RETURNING *) INSERT INTO archive SELECT * FROM gone RETURNING *, (SELECT count(*) FROM jobs);
: id integer | name text | tries integer | count bigint
| 3 | c | 0 | 3
= INSERT 0 1

-- A change runs once and to its end, however much of it is read.
WITH up AS (UPDATE jobs SET tries = tries + 1) SELECT 1 WHERE false;
: ?column? integer
WITH up AS (UPDATE jobs SET tries = tries + 1 RETURNING tries) SELECT a.tries FROM up a, up b LIMIT 1;
: tries integer
| 7
TABLE jobs;
: id integer | name text | tries integer
| 1 | a | 7
| 2 | b | 7

-- A row is changed once. Unread changes come last.
WITH up AS (UPDATE jobs SET tries = 100) UPDATE jobs SET tries = 0 WHERE id = 1;
= UPDATE 1
WITH up AS (UPDATE jobs SET tries = tries + 1 RETURNING id) DELETE FROM jobs WHERE id IN (SELECT id FROM up);
= DELETE 0
WITH gone AS (DELETE FROM jobs WHERE id = 1) INSERT INTO jobs VALUES (1, 'again');
! 23505
WITH gone AS (DELETE FROM jobs WHERE id = 1 RETURNING id) INSERT INTO jobs SELECT id, 'again' FROM gone;
= INSERT 0 1
TABLE jobs;
: id integer | name text | tries integer
| 2 | b | 101
| 1 | again | 0

-- Foreign keys are checked at the end, and a failure undoes all parts.
WITH parent AS (INSERT INTO jobs VALUES (10, 'parent')) INSERT INTO log VALUES (10, 'child first');
= INSERT 0 1
WITH new AS (INSERT INTO jobs VALUES (11, 'lost') RETURNING id) INSERT INTO log SELECT id + 1 FROM new;
! 23503
WITH gone AS (DELETE FROM jobs WHERE id = 10 RETURNING id) SELECT note FROM log JOIN gone ON id = job;
: note text
| child first
SELECT (SELECT count(*) FROM log), count(*) FROM jobs;
: count bigint | count bigint
| 0 | 2

-- ON CONFLICT sees the writes before it, but no query sees its writes.
WITH new AS (INSERT INTO jobs VALUES (20, 'b'), (21, 'x'), (22, 'x') ON CONFLICT DO NOTHING RETURNING id, name)
SELECT * FROM new UNION ALL SELECT id, name FROM jobs WHERE name IN ('b', 'x');
: id integer | name text
| 21 | x
| 2 | b
BEGIN;
= BEGIN
UPDATE jobs SET tries = 7 WHERE id = 21;
= UPDATE 1
WITH up AS (INSERT INTO jobs VALUES (23, 'x') ON CONFLICT (name) DO UPDATE SET tries = jobs.tries + 1 RETURNING *)
SELECT up.tries, jobs.tries FROM up JOIN jobs USING (id);
: tries integer | tries integer
| 8 | 7
COMMIT;
= COMMIT
WITH new AS (INSERT INTO jobs VALUES (30, 'y') RETURNING id) INSERT INTO jobs SELECT id FROM new ON CONFLICT (id) DO UPDATE SET tries = 1;
! 21000
WITH new AS (INSERT INTO jobs VALUES (30, 'y') RETURNING id) INSERT INTO jobs SELECT id FROM new ON CONFLICT DO NOTHING;
= INSERT 0 0
WITH new AS (INSERT INTO log VALUES (99, 'no job') ON CONFLICT DO NOTHING) SELECT 1;
! 23503
WITH new AS (INSERT INTO archive VALUES (9) RETURNING id) UPDATE jobs SET tries = (SELECT id FROM new) WHERE id = 30;
= UPDATE 1
@ ["z"]
WITH up AS (UPDATE jobs SET tries = 1 WHERE name = $1 RETURNING 1) INSERT INTO jobs SELECT 40, $1 WHERE NOT EXISTS (SELECT FROM up);
= INSERT 0 1
TABLE jobs;
: id integer | name text | tries integer
| 2 | b | 101
| 1 | again | 0
| 21 | x | 8
| 30 | y | 9
| 40 | z | 0
CREATE TABLE kept AS WITH gone AS (DELETE FROM archive RETURNING id) SELECT * FROM gone;
= SELECT 2
SELECT id, (SELECT count(*) FROM archive) FROM kept;
: id integer | count bigint
| 3 | 0
| 9 | 0

WITH gone AS (DELETE FROM jobs) SELECT * FROM gone;
! 0A000
SELECT * FROM (WITH gone AS (DELETE FROM jobs RETURNING id) SELECT * FROM gone) s;
! 0A000
WITH RECURSIVE new AS (INSERT INTO archive SELECT * FROM new RETURNING *) SELECT 1;
! 42P19
CREATE VIEW v AS WITH gone AS (DELETE FROM jobs RETURNING id) SELECT * FROM gone;
! 0A000
BEGIN READ ONLY;
= BEGIN
WITH gone AS (DELETE FROM jobs) SELECT 1;
! 25006
ROLLBACK;
= ROLLBACK
