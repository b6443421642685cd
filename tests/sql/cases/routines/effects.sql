-- How often functions that write are run, and from where they can be called.
CREATE TABLE jobs (id int PRIMARY KEY, claims int DEFAULT 0);
= CREATE TABLE
INSERT INTO jobs VALUES (1), (2), (3);
= INSERT 0 3
CREATE FUNCTION claim(int) RETURNS int LANGUAGE sql AS 'UPDATE jobs SET claims = claims + 1 WHERE id = $1 RETURNING id';
= CREATE FUNCTION
DO $$ DECLARE job int; BEGIN SELECT claim(id) INTO job FROM jobs ORDER BY id; END $$;
= DO
CREATE FUNCTION claim_last() RETURNS int LANGUAGE sql AS 'SELECT claim(id) FROM jobs ORDER BY -id';
= CREATE FUNCTION
SELECT claim_last();
: claim_last integer
| 3
SELECT * FROM jobs ORDER BY id;
: id integer | claims integer
| 1 | 1
| 2 | 0
| 3 | 1
CREATE FUNCTION claim_all() RETURNS void LANGUAGE sql AS 'SELECT claim(id) FROM jobs';
= CREATE FUNCTION
CREATE PROCEDURE claim_each() LANGUAGE sql AS 'SELECT claim(id) FROM jobs';
= CREATE PROCEDURE
DO $$ BEGIN PERFORM claim_all(); CALL claim_each(); PERFORM claim(id) FROM jobs; END $$;
= DO
SELECT * FROM jobs ORDER BY id;
: id integer | claims integer
| 1 | 4
| 2 | 3
| 3 | 4
-- An update must not overwrite what its own function has written.
UPDATE jobs SET claims = claim(id) WHERE id = 1;
! 27000
UPDATE jobs SET claims = claims + claim(3) WHERE id < 3;
= UPDATE 2
-- A stable function can call one that writes.
CREATE FUNCTION indirect() RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN claim(3); END';
= CREATE FUNCTION
CREATE FUNCTION distant() RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN indirect(); END';
= CREATE FUNCTION
SELECT id, claims, distant() FROM jobs ORDER BY id;
: id integer | claims integer | distant integer
| 1 | 7 | 3
| 2 | 6 | 3
| 3 | 6 | 3
SELECT distant();
: distant integer
| 3
SELECT * FROM jobs ORDER BY id;
: id integer | claims integer
| 1 | 7
| 2 | 6
| 3 | 10
CREATE FUNCTION locked() RETURNS bool STABLE LANGUAGE plpgsql AS 'BEGIN RETURN pg_try_advisory_xact_lock(1); END';
= CREATE FUNCTION
SELECT locked();
: locked boolean
| t
-- A volatile function sees the rows that its INSERT has written so far, but the source does not.
CREATE FUNCTION next_id() RETURNS int LANGUAGE sql AS 'SELECT max(id) + 1 FROM jobs';
= CREATE FUNCTION
INSERT INTO jobs VALUES (next_id()), (next_id()) RETURNING id;
: id integer
| 4
| 5
= INSERT 0 2
INSERT INTO jobs SELECT next_id(), id FROM jobs ORDER BY id RETURNING *;
: id integer | claims integer
| 6 | 1
| 7 | 2
| 8 | 3
| 9 | 4
| 10 | 5
= INSERT 0 5
ALTER TABLE jobs ALTER id SET DEFAULT next_id();
= ALTER TABLE
INSERT INTO jobs VALUES (DEFAULT, 1), (DEFAULT, 2) ON CONFLICT DO NOTHING RETURNING id;
: id integer
| 11
| 12
= INSERT 0 2
