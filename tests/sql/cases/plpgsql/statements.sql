-- What the statements of a routine see and change.
CREATE TABLE items (id int PRIMARY KEY, n bigint);
= CREATE TABLE
INSERT INTO items VALUES (1, 0), (2, 0), (3, 0);
= INSERT 0 3
CREATE FUNCTION live_sum() RETURNS bigint VOLATILE LANGUAGE plpgsql AS $$ BEGIN RETURN sum(n) FROM items; END $$;
= CREATE FUNCTION
CREATE FUNCTION first_sum() RETURNS bigint STABLE LANGUAGE plpgsql AS $$ BEGIN RETURN sum(n) FROM items; END $$;
= CREATE FUNCTION
UPDATE items SET n = live_sum() + 1 RETURNING n;
: n bigint
| 1
| 2
| 4
= UPDATE 3
UPDATE items SET n = first_sum() RETURNING n;
: n bigint
| 7
| 7
| 7
= UPDATE 3
CREATE FUNCTION spawn(parent int) RETURNS int LANGUAGE sql AS $$
  UPDATE items SET n = n + 1;
  INSERT INTO items VALUES (parent + 10, 0) RETURNING id $$;
= CREATE FUNCTION
SELECT id, n, spawn(id), first_sum(), (SELECT count(*) FROM items i WHERE i.id >= items.id) FROM items;
: id integer | n bigint | spawn integer | first_sum bigint | count bigint
| 1 | 7 | 11 | 21 | 3
| 2 | 7 | 12 | 21 | 2
| 3 | 7 | 13 | 21 | 1
SELECT count(*), sum(n) FROM items;
: count bigint | sum numeric
| 6 | 33
CREATE FUNCTION sneaky(command text) RETURNS void STABLE LANGUAGE plpgsql AS $$ BEGIN EXECUTE command; END $$;
= CREATE FUNCTION
SELECT sneaky('DELETE FROM items') IS NULL;
! 0A000
SELECT sneaky('SELECT 1 FROM items FOR UPDATE') IS NULL;
! 0A000
SELECT sneaky('DROP TABLE items') IS NULL;
! 0A000
BEGIN READ ONLY;
= BEGIN
SELECT live_sum();
: live_sum bigint
| 33
SELECT spawn(50);
! 25006
ROLLBACK;
= ROLLBACK

-- The statements of a function do not check the foreign keys of the statement that calls it.
CREATE TABLE nodes (id int PRIMARY KEY, parent int REFERENCES nodes, mark int);
= CREATE TABLE
CREATE TABLE marks (id serial PRIMARY KEY, item int REFERENCES items);
= CREATE TABLE
CREATE FUNCTION marked() RETURNS int LANGUAGE sql AS $$ INSERT INTO marks (item) VALUES (1) RETURNING id $$;
= CREATE FUNCTION
ALTER TABLE nodes ALTER mark SET DEFAULT marked();
= ALTER TABLE
INSERT INTO nodes (id, parent) VALUES (1, 2), (2, 3), (3, NULL);
= INSERT 0 3
INSERT INTO nodes (id, parent) VALUES (4, 9), (5, NULL);
! 23503

-- A table cannot be altered under a running statement.
CREATE FUNCTION run(command text) RETURNS int LANGUAGE plpgsql AS $$ BEGIN EXECUTE command; RETURN 1; END $$;
= CREATE FUNCTION
SELECT run('TRUNCATE nodes') FROM nodes;
! 55006
UPDATE nodes SET mark = run('ALTER TABLE nodes DROP COLUMN IF EXISTS parent');
! 55006
DELETE FROM nodes WHERE id = run('DROP TABLE IF EXISTS nodes');
! 55006
INSERT INTO nodes VALUES (7, NULL, run('CREATE INDEX ON nodes (mark)'));
! 55006
SELECT count(*) FROM nodes;
: count bigint
| 3

-- Kept plans follow the schema.
CREATE FUNCTION scratch(low int) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE total bigint;
BEGIN
  CREATE TEMP TABLE chosen ON COMMIT DROP AS SELECT id FROM items WHERE id > low;
  LOCK items IN SHARE MODE;
  EXECUTE 'INSERT INTO chosen VALUES (100); INSERT INTO chosen VALUES (200)';
  SELECT sum(id) INTO total FROM chosen;
  RETURN total;
END $$;
= CREATE FUNCTION
SELECT scratch(3);
: scratch bigint
| 336
SELECT scratch(12);
: scratch bigint
| 313
CREATE FUNCTION base() RETURNS int LANGUAGE sql RETURN 1;
= CREATE FUNCTION
CREATE FUNCTION derived() RETURNS text LANGUAGE plpgsql AS $$
DECLARE item items;
BEGIN SELECT * INTO item FROM items WHERE id = 1; RETURN base() || item::text; END $$;
= CREATE FUNCTION
SELECT derived();
: derived text
| 1(1,10)
BEGIN;
= BEGIN
CREATE OR REPLACE FUNCTION base() RETURNS int LANGUAGE sql RETURN 2;
= CREATE FUNCTION
ALTER TABLE items ADD note text DEFAULT 'new';
= ALTER TABLE
SELECT derived();
: derived text
| 2(1,10,new)
ROLLBACK;
= ROLLBACK
SELECT derived();
: derived text
| 1(1,10)
DO $$ BEGIN FOR i IN 1..12 LOOP
  EXECUTE format('CREATE OR REPLACE FUNCTION base() RETURNS int LANGUAGE sql RETURN %s', i);
  ASSERT base() = i;
END LOOP; END $$;
= DO

-- Settings and roles.
CREATE FUNCTION in_tokyo() RETURNS text SET timezone = 'Asia/Tokyo' LANGUAGE plpgsql AS $$
BEGIN
  PERFORM set_config('app.visited', 'yes', true);
  RETURN timestamptz '2020-01-01 00:00Z';
END $$;
= CREATE FUNCTION
SELECT in_tokyo(), current_setting('timezone'), current_setting('app.visited');
: in_tokyo text | current_setting text | current_setting text
| 2020-01-01 09:00:00+09 | UTC | yes
SELECT run('SET app.tenant = 7');
: run integer
| 1
SHOW app.tenant;
: app.tenant text
| 7
= SHOW
CREATE ROLE routine_guest;
= CREATE ROLE
CREATE FUNCTION as_owner(command text) RETURNS boolean SECURITY DEFINER LANGUAGE plpgsql AS $$
BEGIN EXECUTE command; RETURN current_user = session_user; END $$;
= CREATE FUNCTION
SET ROLE routine_guest;
= SET
SELECT live_sum();
! 42501
SELECT as_owner('SELECT live_sum()'), current_user;
: as_owner boolean | current_user name
| t | routine_guest
SELECT as_owner('RESET ROLE');
! 42501
SELECT as_owner('SELECT 1 / 0');
! 22012
SELECT current_user;
: current_user name
| routine_guest
RESET ROLE;
= RESET
REVOKE EXECUTE ON FUNCTION base FROM PUBLIC;
= REVOKE
SET ROLE routine_guest;
= SET
DO $$ DECLARE n int := base(); BEGIN END $$;
! 42501
RESET ROLE;
= RESET
DROP ROLE routine_guest;
= DROP ROLE

-- Procedures.
CREATE TABLE batches (id int PRIMARY KEY);
= CREATE TABLE
CREATE PROCEDURE fill(up_to int, INOUT kept int DEFAULT 0) LANGUAGE plpgsql AS $$
DECLARE numbers CURSOR FOR SELECT generate_series(1, up_to) AS i;
BEGIN
  DELETE FROM batches;
  FOR r IN numbers LOOP
    INSERT INTO batches VALUES (r.i + 0 / (6 - r.i));
    IF r.i % 2 = 1 THEN COMMIT; kept := kept + 1; ELSE ROLLBACK; END IF;
  END LOOP;
END $$;
= CREATE PROCEDURE
CALL fill(4);
: kept integer
| 2
= CALL
CALL fill(kept => 10, up_to => 9);
! 22012
TABLE batches;
: id integer
| 1
| 3
| 5
@ ["3", "5"]
CALL fill($1, $2);
: kept integer
| 7
= CALL
DO $$ DECLARE n numeric := 1; m int := 1; BEGIN CALL fill(1, m); ASSERT m = 2; END $$;
= DO
DO $$ BEGIN CALL fill(1, 1); END $$;
! 42601
DO $$ BEGIN COMMIT; EXCEPTION WHEN division_by_zero THEN END $$;
! 2D000
DO $$ BEGIN
  COMMIT;
  SET TRANSACTION ISOLATION LEVEL REPEATABLE READ;
  COMMIT AND CHAIN;
  ASSERT current_setting('transaction_isolation') = 'repeatable read';
END $$;
= DO
SELECT run('CALL fill(1)');
! 2D000
BEGIN;
= BEGIN
CALL fill(0);
: kept integer
| 0
= CALL
CALL fill(1);
! 2D000
ROLLBACK;
= ROLLBACK
CREATE PROCEDURE counted(OUT total bigint, OUT largest int) LANGUAGE sql AS $$
  INSERT INTO batches VALUES (8);
  SELECT count(*), max(id) FROM batches $$;
= CREATE PROCEDURE
CALL counted(NULL, NULL);
: total bigint | largest integer
| 2 | 8
= CALL
CALL base();
! 42809

-- A check and an index run their functions without a session.
CREATE FUNCTION digit_sum(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$
DECLARE total int;
BEGIN
  SELECT sum(d::int) INTO total FROM regexp_split_to_table(n::text, '') d;
  RETURN CASE WHEN total > 9 THEN digit_sum(total) ELSE total END;
EXCEPTION WHEN invalid_text_representation THEN RETURN 0;
END $$;
= CREATE FUNCTION
CREATE TABLE codes (n int CHECK (digit_sum(n) > 0));
= CREATE TABLE
CREATE UNIQUE INDEX ON codes (digit_sum(n));
= CREATE INDEX
INSERT INTO codes VALUES (12), (99);
= INSERT 0 2
INSERT INTO codes VALUES (-1);
! 23514
INSERT INTO codes VALUES (48);
! 23505
SELECT n FROM codes WHERE digit_sum(n) = 9;
: n integer
| 99
