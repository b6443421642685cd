-- Triggers on views.
CREATE TABLE log (n serial PRIMARY KEY, line text);
= CREATE TABLE
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  INSERT INTO log (line) VALUES (concat_ws(' ', TG_NAME, TG_WHEN, TG_OP, TG_LEVEL, TG_TABLE_NAME, OLD::text, NEW::text)); IF
  TG_OP = 'DELETE' THEN RETURN OLD; END IF; RETURN NEW; END $$;
= CREATE FUNCTION
CREATE FUNCTION seen() RETURNS SETOF log LANGUAGE sql AS 'DELETE FROM log RETURNING *';
= CREATE FUNCTION
CREATE TABLE t (k text, n int);
= CREATE TABLE
INSERT INTO t VALUES ('a', 1), ('a', 2), ('b', 5);
= INSERT 0 3
CREATE VIEW totals AS SELECT k, sum(n)::int AS total FROM t GROUP BY k;
= CREATE VIEW
CREATE FUNCTION book() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN IF TG_OP = 'DELETE' THEN DELETE FROM t WHERE k = OLD.k; RETURN OLD; END IF; IF
  NEW.total IS NULL THEN RETURN NULL; END IF; NEW.k := lower(NEW.k); INSERT INTO t VALUES (NEW.k, NEW.total - coalesce(OLD.total, 0)); RETURN NEW; END $$;
= CREATE FUNCTION
CREATE TRIGGER book INSTEAD OF INSERT OR UPDATE ON totals FOR EACH ROW EXECUTE FUNCTION book();
= CREATE TRIGGER
CREATE TRIGGER note INSTEAD OF INSERT OR UPDATE ON totals FOR EACH ROW EXECUTE FUNCTION note();
= CREATE TRIGGER
CREATE TRIGGER bs BEFORE INSERT OR UPDATE OR DELETE ON totals EXECUTE FUNCTION note();
= CREATE TRIGGER
CREATE TRIGGER as_ AFTER INSERT OR UPDATE OR DELETE ON totals EXECUTE FUNCTION note();
= CREATE TRIGGER
INSERT INTO totals VALUES ('C', 7), ('d', NULL) RETURNING *;
: k text | total integer
| c | 7
= INSERT 0 1
UPDATE totals SET total = total * f FROM (VALUES ('a', 10)) m (name, f) WHERE k = name RETURNING k, total, f;
: k text | total integer | f integer
| a | 30 | 10
= UPDATE 1
SELECT line FROM seen() ORDER BY n;
: line text
| bs BEFORE INSERT STATEMENT totals
| note INSTEAD OF INSERT ROW totals (c,7)
| as_ AFTER INSERT STATEMENT totals
| bs BEFORE UPDATE STATEMENT totals
| note INSTEAD OF UPDATE ROW totals (a,3) (a,30)
| as_ AFTER UPDATE STATEMENT totals
DELETE FROM totals;
! 55000
SELECT is_trigger_updatable::text, is_trigger_deletable::text FROM information_schema.views WHERE table_name = 'totals';
: is_trigger_updatable text | is_trigger_deletable text
| YES | NO
CREATE TRIGGER gone INSTEAD OF DELETE ON totals FOR EACH ROW EXECUTE FUNCTION book();
= CREATE TRIGGER
CREATE OR REPLACE VIEW totals AS SELECT k, sum(n)::int AS total, count(*) FROM t GROUP BY k;
= CREATE VIEW
WITH gone AS (DELETE FROM totals WHERE total = 5 RETURNING *) SELECT * FROM gone;
: k text | total integer | count bigint
| b | 5 | 1
CREATE VIEW large AS SELECT total AS amount, k FROM totals WHERE total > 10;
= CREATE VIEW
UPDATE large SET amount = amount + 1 RETURNING *;
: amount integer | k text
| 31 | a
= UPDATE 1
INSERT INTO large VALUES (1, 'e');
= INSERT 0 1
SELECT line FROM seen() ORDER BY n;
: line text
| bs BEFORE DELETE STATEMENT totals
| as_ AFTER DELETE STATEMENT totals
| bs BEFORE UPDATE STATEMENT totals
| note INSTEAD OF UPDATE ROW totals (a,30,3) (a,31,3)
| as_ AFTER UPDATE STATEMENT totals
| bs BEFORE INSERT STATEMENT totals
| note INSTEAD OF INSERT ROW totals (e,1,)
| as_ AFTER INSERT STATEMENT totals
SELECT * FROM totals;
: k text | total integer | count bigint
| a | 31 | 4
| c | 7 | 1
| e | 1 | 1

-- Without an INSTEAD OF trigger, only those of the table fire.
CREATE VIEW plain AS SELECT * FROM t;
= CREATE VIEW
CREATE TRIGGER on_view BEFORE INSERT ON plain EXECUTE FUNCTION note();
= CREATE TRIGGER
CREATE TRIGGER on_table BEFORE INSERT ON t EXECUTE FUNCTION note();
= CREATE TRIGGER
INSERT INTO plain VALUES ('f', 1);
= INSERT 0 1
SELECT line FROM seen() ORDER BY n;
: line text
| on_table BEFORE INSERT STATEMENT t
DROP FUNCTION book;
! 2BP01
DROP FUNCTION book CASCADE;
= DROP FUNCTION
SELECT tgname FROM pg_trigger WHERE tgrelid = 'totals'::regclass;
: tgname name
| note
| bs
| as_
