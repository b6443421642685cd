-- A statement with many rows shares work among its triggers' calls, and writes in batches. No trigger may notice.
CREATE TABLE t (id int PRIMARY KEY, n serial, v int CHECK (v < 9000), twice int GENERATED ALWAYS AS (v * 2) STORED, up int REFERENCES t);
= CREATE TABLE
CREATE FUNCTION counted() RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN (SELECT count(*) FROM t); END $$;
= CREATE FUNCTION
CREATE SEQUENCE calls;
= CREATE SEQUENCE
CREATE FUNCTION before_row() RETURNS trigger LANGUAGE plpgsql AS $$ DECLARE fresh int; BEGIN
  IF fresh IS NOT NULL OR FOUND OR OLD.id IS NOT NULL THEN RAISE 'stale'; END IF; fresh := 1; OLD := NEW; CASE NEW.v
  WHEN -1 THEN RETURN NULL; WHEN -2 THEN NEW.v := (SELECT count(*) FROM t); WHEN -3 THEN NEW.v := counted(); WHEN -4
  THEN NEW.v := nextval('calls') + currval('t_n_seq') - NEW.n; WHEN -5 THEN NEW.v := 1 / (NEW.v + 5); WHEN -6
  THEN DELETE FROM t; WHEN -7 THEN RAISE 'refused'; ELSE NEW.v := NEW.v + 1; END CASE; RETURN NEW; END $$;
= CREATE FUNCTION
CREATE TRIGGER before_row BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION before_row();
= CREATE TRIGGER
INSERT INTO t (id, v, up) SELECT i, i % 7 - 1, 1100 FROM generate_series(1, 1100) i;
= INSERT 0 943
SELECT count(*), sum(n), sum(v), sum(twice) FROM t;
: count bigint | sum bigint | sum bigint | sum bigint
| 943 | 518729 | 3298 | 6596
TRUNCATE t;
= TRUNCATE TABLE
-- One row in the middle makes the trigger look at the earlier ones.
CREATE FUNCTION fill(special int, tenth int DEFAULT 10) RETURNS text LANGUAGE sql AS $$ DELETE FROM t; INSERT INTO t (id, v)
  SELECT CASE i WHEN 10 THEN tenth ELSE i END, CASE i WHEN 40 THEN special ELSE 0 END FROM generate_series(1, 50) i; SELECT
  concat_ws(' ', count(*), sum(v), max(n) - min(n)) FROM t $$;
= CREATE FUNCTION
SELECT fill(-1), fill(-2), fill(-3), fill(-4), fill(-6);
: fill text | fill text | fill text | fill text | fill text
| 49 49 49 | 50 88 49 | 50 88 49 | 50 50 49 | 11 4 10
SELECT fill(-5);
! 22012
SELECT fill(-7);
! P0001
SELECT fill(9000);
! 23514
-- The first bad row decides the error.
SELECT fill(-5, 9);
! 23505
SELECT fill(-7, 9);
! 23505
SELECT fill(9000, 9);
! 23505
SELECT fill(9000, NULL);
! 23502
INSERT INTO t (id, up) SELECT i, i + 1 FROM generate_series(101, 150) i;
! 23503
INSERT INTO t (id, v) SELECT i, CASE WHEN i % 20 = 0 THEN i ELSE -1 END FROM generate_series(101, 150) i RETURNING id, twice;
: id integer | twice integer
| 120 | 242
| 140 | 282
= INSERT 0 2
-- AFTER triggers see all rows, and what their earlier calls have done.
CREATE TABLE log (id int PRIMARY KEY, line text);
= CREATE TABLE
CREATE FUNCTION label() RETURNS text LANGUAGE sql AS $$ SELECT 'first' $$;
= CREATE FUNCTION
CREATE FUNCTION after_row() RETURNS trigger LANGUAGE plpgsql AS $$ DECLARE own text := label(); BEGIN ASSERT NOT FOUND; INSERT
  INTO log VALUES (NEW.id, concat_ws(' ', own, current_setting('app.mark'), pg_trigger_depth(), (SELECT count(*) FROM t),
  NEW.id - (SELECT count(*) FROM log))); IF NEW.id = 25 THEN PERFORM set_config('app.mark', 'b', true); ELSIF NEW.id = 50 THEN
  CREATE OR REPLACE FUNCTION label() RETURNS text LANGUAGE sql AS 'SELECT ''second'''; END IF; RETURN NULL; END $$;
= CREATE FUNCTION
CREATE TRIGGER after_row AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION after_row();
= CREATE TRIGGER
SET app.mark = 'a';
= SET
TRUNCATE t;
= TRUNCATE TABLE
INSERT INTO t (id) SELECT generate_series(1, 75);
= INSERT 0 75
SELECT line, min(id), count(*) FROM log GROUP BY 1 ORDER BY 2;
: line text | min integer | count bigint
| first a 1 75 1 | 1 | 25
| first b 1 75 1 | 26 | 25
| second b 1 75 1 | 51 | 25
TRUNCATE t, log;
= TRUNCATE TABLE
ALTER FUNCTION after_row SET app.mark = 'own';
= ALTER FUNCTION
CREATE OR REPLACE TRIGGER after_row AFTER INSERT ON t FOR EACH ROW WHEN (pg_trigger_depth() = 0) EXECUTE FUNCTION after_row();
= CREATE TRIGGER
INSERT INTO t (id) SELECT generate_series(1, 40);
= INSERT 0 40
SELECT line, min(id), count(*) FROM log GROUP BY 1 ORDER BY 2;
: line text | min integer | count bigint
| second own 1 40 1 | 1 | 40
DROP TRIGGER before_row ON t;
= DROP TRIGGER
TRUNCATE t, log;
= TRUNCATE TABLE
INSERT INTO log VALUES (24);
= INSERT 0 1
INSERT INTO t (id) SELECT generate_series(1, 40);
! 23505
INSERT INTO t (id) SELECT generate_series(101, 140);
= INSERT 0 40
SELECT line, min(id), count(*) FROM log GROUP BY 1 ORDER BY 2;
: line text | min integer | count bigint
| NULL | 24 | 1
| second own 1 40 100 | 101 | 40
-- A change that a loop repeats follows new definitions, transactions and settings.
CREATE TABLE kept (id int PRIMARY KEY, v int DEFAULT 0);
= CREATE TABLE
CREATE FUNCTION negate() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.v := -NEW.v; RETURN NEW; END $$;
= CREATE FUNCTION
DO $$ BEGIN FOR i IN 1..130 LOOP BEGIN INSERT INTO kept (id) VALUES (CASE i WHEN 22 THEN 1 ELSE i END); EXCEPTION
  WHEN unique_violation THEN NULL; END; CASE i WHEN 25 THEN ALTER TABLE kept ALTER v SET DEFAULT 1; WHEN 50 THEN COMMIT; WHEN 75
  THEN ROLLBACK; WHEN 100 THEN CREATE TRIGGER negate BEFORE INSERT ON kept FOR EACH ROW EXECUTE FUNCTION negate(); ELSE
  END CASE; END LOOP; END $$;
= DO
SELECT v, count(*), sum(id) FROM kept GROUP BY 1 ORDER BY 1;
: v integer | count bigint | sum bigint
| -1 | 30 | 3465
| 0 | 24 | 303
| 1 | 50 | 3150
DO $$ BEGIN FOR i IN 1..40 LOOP UPDATE log SET line = i WHERE id = i; ASSERT FOUND = (i = 24); IF i = 30 THEN
  SET LOCAL transaction_read_only = on; END IF; END LOOP; END $$;
! 25006
