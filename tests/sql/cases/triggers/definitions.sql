-- The statements on triggers, their dependencies, and the catalog.
CREATE TABLE log (n serial PRIMARY KEY, line text);
= CREATE TABLE
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  INSERT INTO log (line) VALUES (concat_ws(' ', TG_NAME, TG_WHEN, TG_OP, TG_LEVEL, TG_TABLE_NAME, OLD::text, NEW::text)); IF
  TG_OP = 'DELETE' THEN RETURN OLD; END IF; RETURN NEW; END $$;
= CREATE FUNCTION
CREATE FUNCTION seen() RETURNS SETOF log LANGUAGE sql AS 'DELETE FROM log RETURNING *';
= CREATE FUNCTION
CREATE TYPE mood AS ENUM ('sad', 'glad');
= CREATE TYPE
CREATE TABLE t (id int PRIMARY KEY, a int, b text, c int, m mood);
= CREATE TABLE
CREATE TABLE other (id int);
= CREATE TABLE
CREATE VIEW v AS SELECT * FROM other;
= CREATE VIEW
CREATE TRIGGER "One" BEFORE UPDATE OF b, a OR INSERT ON t FOR ROW EXECUTE FUNCTION note('it''s', 2, word);
= CREATE TRIGGER
CREATE TRIGGER two AFTER UPDATE ON t FOR EACH ROW WHEN (OLD.c IS DISTINCT FROM NEW.c) EXECUTE FUNCTION note();
= CREATE TRIGGER
CREATE TRIGGER three AFTER DELETE ON t REFERENCING OLD TABLE AS gone EXECUTE FUNCTION note();
= CREATE TRIGGER
CREATE CONSTRAINT TRIGGER four AFTER UPDATE ON t FROM other FOR EACH ROW EXECUTE FUNCTION note();
= CREATE TRIGGER
COMMENT ON TRIGGER two ON t IS 'watches c';
= COMMENT
SELECT pg_get_triggerdef(oid), pg_get_triggerdef(oid, true) FROM pg_trigger;
: pg_get_triggerdef text | pg_get_triggerdef text
| CREATE TRIGGER "One" BEFORE INSERT OR UPDATE OF b, a ON public.t FOR EACH ROW EXECUTE FUNCTION note('it''s', '2', 'word') | CREATE TRIGGER "One" BEFORE INSERT OR UPDATE OF b, a ON t FOR EACH ROW EXECUTE FUNCTION note('it''s', '2', 'word')
| CREATE TRIGGER two AFTER UPDATE ON public.t FOR EACH ROW WHEN ((old.c IS DISTINCT FROM new.c)) EXECUTE FUNCTION note() | CREATE TRIGGER two AFTER UPDATE ON t FOR EACH ROW WHEN (old.c IS DISTINCT FROM new.c) EXECUTE FUNCTION note()
| CREATE TRIGGER three AFTER DELETE ON public.t REFERENCING OLD TABLE AS gone FOR EACH STATEMENT EXECUTE FUNCTION note() | CREATE TRIGGER three AFTER DELETE ON t REFERENCING OLD TABLE AS gone FOR EACH STATEMENT EXECUTE FUNCTION note()
| CREATE CONSTRAINT TRIGGER four AFTER UPDATE ON public.t FROM other NOT DEFERRABLE INITIALLY IMMEDIATE FOR EACH ROW EXECUTE FUNCTION note() | CREATE CONSTRAINT TRIGGER four AFTER UPDATE ON t FROM other NOT DEFERRABLE INITIALLY IMMEDIATE FOR EACH ROW EXECUTE FUNCTION note()
SELECT tgname, tgfoid::regproc, tgtype, tgnargs, tgattr, tgargs, tgoldtable, tgconstrrelid::regclass, obj_description(oid, 'pg_trigger') FROM pg_trigger;
: tgname name | tgfoid regproc | tgtype smallint | tgnargs smallint | tgattr int2vector | tgargs bytea | tgoldtable name | tgconstrrelid regclass | obj_description text
| One | note | 23 | 3 | 3 2 | \x69742773003200776f726400 | NULL | - | NULL
| two | note | 17 | 0 | "" | \x | NULL | - | watches c
| three | note | 8 | 0 | "" | \x | gone | - | NULL
| four | note | 17 | 0 | "" | \x | NULL | other | NULL
SELECT concat_ws('|', trigger_name, event_manipulation, action_order, action_condition, action_statement, action_orientation, action_timing) FROM information_schema.triggers;
: concat_ws text
| "One|INSERT|1|EXECUTE FUNCTION note('it''s', '2', 'word')|ROW|BEFORE"
| "three|DELETE|1|EXECUTE FUNCTION note()|STATEMENT|AFTER"
| "four|UPDATE|1|EXECUTE FUNCTION note()|ROW|AFTER"
| "two|UPDATE|2|(old.c IS DISTINCT FROM new.c)|EXECUTE FUNCTION note()|ROW|AFTER"
| "One|UPDATE|1|EXECUTE FUNCTION note('it''s', '2', 'word')|ROW|BEFORE"
SELECT event_object_column::text FROM information_schema.triggered_update_columns;
: event_object_column text
| b
| a
SELECT relname, relhastriggers FROM pg_class WHERE relname IN ('t', 't_pkey', 'v');
: relname name | relhastriggers boolean
| t_pkey | f
| v | f
| t | t
SELECT proname, prorettype::regtype FROM pg_proc WHERE oid = 1291;
: proname name | prorettype regtype
| suppress_redundant_updates_trigger | trigger

CREATE TRIGGER two AFTER INSERT ON t EXECUTE FUNCTION note();
! 42710
CREATE OR REPLACE TRIGGER four AFTER INSERT ON t EXECUTE FUNCTION note();
! 42710
CREATE TRIGGER bad AFTER INSERT ON nothing EXECUTE FUNCTION note();
! 42P01
CREATE TRIGGER bad AFTER INSERT ON t EXECUTE FUNCTION nothing();
! 42883
CREATE TRIGGER bad AFTER INSERT ON t EXECUTE FUNCTION seen();
! 42P17
CREATE TRIGGER bad AFTER INSERT OR INSERT ON t EXECUTE FUNCTION note();
! 42601
CREATE TRIGGER bad AFTER UPDATE OF a, a ON t EXECUTE FUNCTION note();
! 42701
CREATE TRIGGER bad AFTER UPDATE OF z ON t EXECUTE FUNCTION note();
! 42703
CREATE TRIGGER bad AFTER TRUNCATE ON t FOR EACH ROW EXECUTE FUNCTION note();
! 0A000
CREATE TRIGGER bad INSTEAD OF INSERT ON t FOR EACH ROW EXECUTE FUNCTION note();
! 42809
CREATE TRIGGER bad BEFORE INSERT ON v FOR EACH ROW EXECUTE FUNCTION note();
! 42809
CREATE TRIGGER bad INSTEAD OF INSERT ON v EXECUTE FUNCTION note();
! 0A000
CREATE TRIGGER bad BEFORE INSERT ON t REFERENCING NEW TABLE n EXECUTE FUNCTION note();
! 42P17
CREATE TRIGGER bad AFTER INSERT ON t REFERENCING OLD TABLE n EXECUTE FUNCTION note();
! 42P17
CREATE TRIGGER bad AFTER INSERT ON t WHEN (NEW.a > 0) EXECUTE FUNCTION note();
! 42P17
CREATE TRIGGER bad AFTER INSERT ON t FOR EACH ROW WHEN (OLD.a > 0) EXECUTE FUNCTION note();
! 42P17
CREATE TRIGGER bad AFTER INSERT ON t FOR EACH ROW WHEN (a > 0) EXECUTE FUNCTION note();
! 42702
CREATE TRIGGER bad AFTER INSERT ON t FOR EACH ROW WHEN (NEW.a) EXECUTE FUNCTION note();
! 42804
CREATE TRIGGER bad AFTER INSERT ON t FOR EACH ROW WHEN (EXISTS (SELECT 1)) EXECUTE FUNCTION note();
! 0A000
ALTER TRIGGER two ON t RENAME TO three;
! 42710
ALTER TRIGGER two ON t RENAME TO five;
= ALTER TRIGGER
ALTER TABLE t DISABLE TRIGGER two;
! 42704
DROP TRIGGER two ON t;
! 42704
DROP TRIGGER IF EXISTS two ON t;
= DROP TRIGGER
DROP TRIGGER IF EXISTS two ON nothing;
= DROP TRIGGER

DROP FUNCTION note;
! 2BP01
ALTER TABLE t ALTER c TYPE bigint;
! 0A000
ALTER TABLE t DROP a;
! 2BP01
ALTER TABLE t DROP a CASCADE;
= ALTER TABLE
DROP TABLE other CASCADE;
= DROP TABLE
ALTER TABLE t ALTER id TYPE text;
= ALTER TABLE
ALTER TABLE t RENAME TO renamed;
= ALTER TABLE
CREATE TABLE alike (LIKE renamed INCLUDING ALL);
= CREATE TABLE
SELECT pg_get_triggerdef(oid) FROM pg_trigger;
: pg_get_triggerdef text
| CREATE TRIGGER three AFTER DELETE ON public.renamed REFERENCING OLD TABLE AS gone FOR EACH STATEMENT EXECUTE FUNCTION note()
| CREATE TRIGGER five AFTER UPDATE ON public.renamed FOR EACH ROW WHEN ((old.c IS DISTINCT FROM new.c)) EXECUTE FUNCTION note()
CREATE TRIGGER moody AFTER INSERT ON renamed FOR EACH ROW WHEN (NEW.m = 'glad'::mood AND NEW.b = 'glad') EXECUTE FUNCTION note();
= CREATE TRIGGER
ALTER TYPE mood RENAME TO feeling;
= ALTER TYPE
ALTER TYPE feeling RENAME VALUE 'glad' TO 'happy';
= ALTER TYPE
INSERT INTO renamed VALUES ('1', 'glad', 1, 'happy'), ('2', 'glad', 1, 'sad');
= INSERT 0 2
SELECT line FROM seen() ORDER BY n;
: line text
| moody AFTER INSERT ROW renamed (1,glad,1,happy)
DROP TYPE feeling CASCADE;
= DROP TYPE
SELECT tgname FROM pg_trigger;
: tgname name
| three
| five
DROP TABLE renamed;
= DROP TABLE
DROP FUNCTION note;
= DROP FUNCTION
