-- What MERGE has gained since PostgreSQL 15.
CREATE TABLE t (id int PRIMARY KEY, v int);
= CREATE TABLE
CREATE TABLE s (id int, v int);
= CREATE TABLE
INSERT INTO t VALUES (1, 10), (2, 20), (3, 30), (4, 40);
= INSERT 0 4
INSERT INTO s VALUES (1, 11), (2, NULL), (5, 50), (NULL, NULL);
= INSERT 0 4

-- NOT MATCHED BY SOURCE and BY TARGET.
BEGIN;
= BEGIN
MERGE INTO t USING s ON t.id = s.id
  WHEN MATCHED AND s.v IS NULL THEN DELETE
  WHEN MATCHED THEN UPDATE SET v = s.v
  WHEN NOT MATCHED BY TARGET THEN INSERT VALUES (coalesce(s.id, 0), s.v)
  WHEN NOT MATCHED BY SOURCE AND v > 30 THEN DELETE
  WHEN NOT MATCHED BY SOURCE THEN UPDATE SET v = -v
  RETURNING merge_action(), *, old.*, new.*, s::text, t::text;
: merge_action text | id integer | v integer | id integer | v integer | id integer | v integer | id integer | v integer | s text | t text
| UPDATE | 1 | 11 | 1 | 11 | 1 | 10 | 1 | 11 | (1,11) | (1,11)
| DELETE | 2 | NULL | 2 | 20 | 2 | 20 | NULL | NULL | (2,) | (2,20)
| INSERT | 5 | 50 | 5 | 50 | NULL | NULL | 5 | 50 | (5,50) | (5,50)
| INSERT | NULL | NULL | 0 | NULL | NULL | NULL | 0 | NULL | (,) | (0,)
| DELETE | NULL | NULL | 4 | 40 | 4 | 40 | NULL | NULL | NULL | (4,40)
| UPDATE | NULL | NULL | 3 | -30 | 3 | 30 | 3 | -30 | NULL | (3,-30)
= MERGE 6
SELECT * FROM t;
: id integer | v integer
| 1 | 11
| 5 | 50
| 0 | NULL
| 3 | -30
ROLLBACK;
= ROLLBACK
BEGIN;
= BEGIN
MERGE INTO t USING s ON t.id = s.id WHEN NOT MATCHED BY SOURCE THEN DELETE;
= MERGE 2
MERGE INTO t USING (SELECT NULL::int AS a) n ON false WHEN NOT MATCHED BY SOURCE THEN UPDATE SET v = 0 WHEN NOT MATCHED THEN DO NOTHING RETURNING n::text, t.*;
: n text | id integer | v integer
| NULL | 1 | 0
| NULL | 2 | 0
= MERGE 2
MERGE INTO t USING (SELECT NULL::int AS a) n ON t.id = 1 WHEN NOT MATCHED BY SOURCE THEN UPDATE SET v = 1 WHEN MATCHED THEN UPDATE SET v = 2 RETURNING n::text, t.*;
: n text | id integer | v integer
| () | 1 | 2
| NULL | 2 | 1
= MERGE 2
MERGE INTO t USING (SELECT 1 AS a WHERE false) n ON a = id WHEN NOT MATCHED BY SOURCE THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (a) RETURNING *;
: a integer | id integer | v integer
| NULL | 1 | 2
| NULL | 2 | 1
= MERGE 2
MERGE INTO t USING generate_series(1, 2) g ON g = id WHEN NOT MATCHED BY SOURCE THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (g) RETURNING *;
: g integer | id integer | v integer
| 2 | 2 | NULL
| 1 | 1 | NULL
= MERGE 2
ROLLBACK;
= ROLLBACK
BEGIN;
= BEGIN
MERGE INTO t USING s JOIN (VALUES (1, 'a'), (5, 'b')) w (id, word) USING (id) ON t.id = s.id AND t.v > 0
  WHEN NOT MATCHED BY SOURCE AND t.id IN (SELECT id + 1 FROM s) THEN UPDATE SET v = DEFAULT
  WHEN NOT MATCHED THEN INSERT (id) VALUES (s.id)
  WHEN MATCHED THEN UPDATE SET v = length(word)
  RETURNING WITH (OLD AS o) merge_action(), *, s::text, o.v;
: merge_action text | id integer | v integer | word text | id integer | v integer | s text | v integer
| UPDATE | 1 | 11 | a | 1 | 1 | (1,11) | 10
| UPDATE | NULL | NULL | NULL | 2 | NULL | NULL | 20
| UPDATE | NULL | NULL | NULL | 3 | NULL | NULL | 30
| INSERT | 5 | 50 | b | 5 | NULL | (5,50) | NULL
= MERGE 4
MERGE INTO t USING s ON t.id < s.id - 2 WHEN NOT MATCHED BY SOURCE THEN DELETE RETURNING t.id;
: id integer
| 4
| 3
| 5
= MERGE 3
ROLLBACK;
= ROLLBACK
MERGE INTO t USING s ON t.id = s.id WHEN NOT MATCHED BY SOURCE THEN DO NOTHING WHEN NOT MATCHED BY TARGET THEN DO NOTHING RETURNING *;
: id integer | v integer | id integer | v integer
= MERGE 0
MERGE INTO t USING s ON t.id = s.id WHEN NOT MATCHED BY SOURCE THEN UPDATE SET v = s.v;
! 42P01
MERGE INTO t USING s ON t.id = s.id WHEN NOT MATCHED BY SOURCE AND s.v = 1 THEN DELETE;
! 42P01
MERGE INTO t USING s ON t.id = s.id WHEN NOT MATCHED BY TARGET AND t.v = 1 THEN DO NOTHING;
! 42P01
MERGE INTO t USING s ON t.id = s.id WHEN NOT MATCHED BY SOURCE THEN INSERT VALUES (9);
! 42601
MERGE INTO t USING s ON t.id = s.id WHEN NOT MATCHED BY TARGET THEN DELETE;
! 42601
MERGE INTO t USING s ON t.id = s.id WHEN NOT MATCHED BY SOURCE THEN DO NOTHING WHEN NOT MATCHED BY SOURCE THEN DELETE;
! 42601
MERGE INTO t USING s ON t.id = s.id WHEN NOT MATCHED THEN DO NOTHING WHEN NOT MATCHED BY TARGET THEN DO NOTHING;
! 42601
MERGE INTO t USING (VALUES (1), (1)) d (id) ON t.id = d.id WHEN MATCHED THEN DELETE WHEN NOT MATCHED BY SOURCE THEN DELETE;
! 21000

-- merge_action().
MERGE INTO t USING s ON t.id = s.id AND s.id = 1 WHEN MATCHED THEN UPDATE SET v = t.v + 1
  RETURNING MERGE_ACTION(), lower(merge_action()) AS verb, (SELECT merge_action() || count(*) FROM s), CASE merge_action() WHEN 'UPDATE' THEN old.v END;
: merge_action text | verb text | ?column? text | case integer
| UPDATE | update | UPDATE4 | 10
= MERGE 1
@ ["7", "70"]
MERGE INTO t USING (SELECT $1::int AS id) n ON t.id = n.id WHEN NOT MATCHED THEN INSERT VALUES (n.id, $2) RETURNING t.v, t.tableoid::regclass;
: v integer | tableoid regclass
| 70 | t
= MERGE 1
SELECT merge_action();
! 42601
UPDATE t SET v = 0 RETURNING merge_action();
! 42601
MERGE INTO t USING s ON t.id = s.id WHEN MATCHED AND merge_action() = 'UPDATE' THEN DELETE;
! 42601
MERGE INTO t USING s ON t.id = s.id WHEN MATCHED THEN DELETE RETURNING merge_action(1);
! 42601
MERGE INTO t USING s ON t.id = s.id WHEN MATCHED THEN DELETE RETURNING pg_catalog.merge_action();
! 42883
MERGE INTO t USING s ON t.id = s.id WHEN MATCHED THEN DELETE RETURNING id;
! 42702
MERGE INTO t USING s ON t.id = s.id WHEN MATCHED THEN DELETE RETURNING count(*);
! 42803

-- Within WITH.
BEGIN;
= BEGIN
CREATE TABLE log (action text, id int);
= CREATE TABLE
WITH m AS (
  MERGE INTO t USING s ON t.id = s.id WHEN MATCHED THEN UPDATE SET v = 0 WHEN NOT MATCHED BY SOURCE THEN DELETE RETURNING merge_action(), t.id
) INSERT INTO log SELECT * FROM m RETURNING *, (SELECT count(*) FROM t);
: action text | id integer | count bigint
| UPDATE | 1 | 5
| UPDATE | 2 | 5
| DELETE | 7 | 5
| DELETE | 4 | 5
| DELETE | 3 | 5
= INSERT 0 5
WITH m AS (MERGE INTO t USING s ON t.id = s.id WHEN NOT MATCHED AND s.id > 0 THEN INSERT VALUES (s.id, s.v)) SELECT count(*) FROM t;
: count bigint
| 2
WITH gone AS (DELETE FROM log RETURNING id), m AS (
  WITH ids AS (SELECT id FROM gone) MERGE INTO t USING ids ON t.id = ids.id WHEN NOT MATCHED THEN INSERT VALUES (ids.id, 1) RETURNING t.*
) MERGE INTO log USING m ON false WHEN NOT MATCHED THEN INSERT VALUES ('back', m.id) RETURNING log.*;
: action text | id integer
| back | 7
| back | 4
| back | 3
= MERGE 3
SELECT * FROM t;
: id integer | v integer
| 1 | 0
| 2 | 0
| 5 | 50
| 7 | 1
| 4 | 1
| 3 | 1
ROLLBACK;
= ROLLBACK
WITH m AS (MERGE INTO t USING s ON t.id = s.id WHEN MATCHED THEN DELETE) SELECT * FROM m;
! 0A000
WITH m AS (WITH RECURSIVE r AS (SELECT 1 AS id) MERGE INTO t USING r ON t.id = r.id WHEN MATCHED THEN DELETE) SELECT 1;
! 42601
SELECT * FROM (WITH m AS (MERGE INTO t USING s ON t.id = s.id WHEN MATCHED THEN DELETE RETURNING 1) SELECT * FROM m) q;
! 0A000
WITH u AS (UPDATE t SET v = 0 RETURNING id) MERGE INTO t USING u ON t.id = u.id WHEN MATCHED THEN DELETE;
! 21000

-- In routines.
CREATE FUNCTION put(key int, value int) RETURNS text LANGUAGE plpgsql AS $$
DECLARE verb text; before int; n int;
BEGIN
  MERGE INTO t USING (SELECT) one ON t.id = key
    WHEN MATCHED AND t.v <> value THEN UPDATE SET v = value
    WHEN NOT MATCHED THEN INSERT VALUES (key, value)
    RETURNING merge_action(), old.v INTO verb, before;
  GET DIAGNOSTICS n = ROW_COUNT;
  RETURN concat_ws(' ', verb, before, FOUND, n);
END $$;
= CREATE FUNCTION
SELECT put(8, 1), put(8, 2), put(8, 2);
: put text | put text | put text
| INSERT t 1 | UPDATE 1 t 1 | f 0
DO $$DECLARE n int; BEGIN MERGE INTO t USING s ON t.id = s.id WHEN MATCHED THEN DELETE RETURNING t.id INTO n; END$$;
! P0003
DO $$BEGIN MERGE INTO t USING s ON t.id = s.id WHEN MATCHED THEN DELETE RETURNING t.id; END$$;
! 42601
DO $$DECLARE n int; BEGIN MERGE INTO t USING s ON t.id = s.id WHEN MATCHED THEN DELETE INTO n; END$$;
! 42601
CREATE FUNCTION touched() RETURNS SETOF text LANGUAGE plpgsql AS $$
DECLARE r record;
BEGIN
  FOR r IN MERGE INTO t USING s ON t.id = s.id WHEN MATCHED THEN UPDATE SET v = t.v RETURNING t.id LOOP
    RETURN NEXT r.id;
  END LOOP;
  RETURN QUERY MERGE INTO t USING s ON t.id = s.id WHEN NOT MATCHED BY SOURCE AND id = 8 THEN DELETE RETURNING merge_action();
END $$;
= CREATE FUNCTION
SELECT * FROM touched();
: touched text
| 1
| 2
| DELETE
CREATE FUNCTION trim_t(OUT verb text, OUT id int) RETURNS SETOF record LANGUAGE sql BEGIN ATOMIC MERGE INTO t USING s ON t.id = s.id WHEN NOT MATCHED BY SOURCE AND v > 60 THEN DELETE RETURNING WITH (OLD AS o) merge_action(), o.id; END;
= CREATE FUNCTION
ALTER TABLE t RENAME id TO key;
= ALTER TABLE
SELECT * FROM trim_t();
: verb text | id integer
| DELETE | 7
DO $$BEGIN EXECUTE pg_get_functiondef('trim_t'::regproc); END$$;
= DO
ALTER TABLE t RENAME key TO id;
= ALTER TABLE
SELECT put(7, 70), (SELECT id FROM trim_t());
: put text | id integer
| INSERT t 1 | 7

-- Triggers.
CREATE TABLE events (n serial, what text);
= CREATE TABLE
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO events (what) VALUES (concat_ws(' ', TG_WHEN, TG_LEVEL, TG_OP, OLD, NEW));
  IF TG_OP = 'DELETE' THEN RETURN CASE WHEN OLD.id <> 4 THEN OLD END; END IF;
  IF TG_LEVEL = 'ROW' THEN NEW.v := NEW.v + 1000; END IF;
  RETURN NEW;
END $$;
= CREATE FUNCTION
BEGIN;
= BEGIN
CREATE TRIGGER a BEFORE INSERT OR UPDATE OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION note();
= CREATE TRIGGER
CREATE TRIGGER b AFTER INSERT OR UPDATE OR DELETE ON t FOR EACH STATEMENT EXECUTE FUNCTION note();
= CREATE TRIGGER
MERGE INTO t USING s ON t.id = s.id WHEN NOT MATCHED BY SOURCE THEN DELETE WHEN MATCHED AND t.id = 1 THEN UPDATE SET v = 0 RETURNING merge_action(), old.*, new.*;
: merge_action text | id integer | v integer | id integer | v integer
| UPDATE | 1 | 11 | 1 | 1000
| DELETE | 3 | 30 | NULL | NULL
= MERGE 2
SELECT what FROM events;
: what text
| BEFORE ROW UPDATE (1,11) (1,0)
| BEFORE ROW DELETE (4,40)
| BEFORE ROW DELETE (3,30)
| AFTER STATEMENT DELETE
| AFTER STATEMENT UPDATE
ROLLBACK;
= ROLLBACK

-- Partitions.
CREATE TABLE p (id int, v int) PARTITION BY RANGE (id);
= CREATE TABLE
CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (4);
= CREATE TABLE
CREATE TABLE p2 (v int, id int);
= CREATE TABLE
ALTER TABLE p ATTACH PARTITION p2 FOR VALUES FROM (4) TO (99);
= ALTER TABLE
INSERT INTO p VALUES (1, 1), (3, 3), (6, 6), (7, 7);
= INSERT 0 4
MERGE INTO p USING s ON p.id = s.id
  WHEN MATCHED THEN UPDATE SET v = s.v
  WHEN NOT MATCHED AND s.id IS NOT NULL THEN INSERT VALUES (s.id, s.v)
  WHEN NOT MATCHED BY SOURCE AND id = 7 THEN DELETE
  WHEN NOT MATCHED BY SOURCE THEN UPDATE SET id = 9 - id
  RETURNING merge_action(), old.*, new.*, old.tableoid::regclass, new.tableoid::regclass;
: merge_action text | id integer | v integer | id integer | v integer | tableoid regclass | tableoid regclass
| UPDATE | 1 | 1 | 1 | 11 | p1 | p1
| INSERT | NULL | NULL | 2 | NULL | NULL | p1
| UPDATE | 3 | 3 | 6 | 3 | p1 | p2
| INSERT | NULL | NULL | 5 | 50 | NULL | p2
| UPDATE | 6 | 6 | 3 | 6 | p2 | p1
| DELETE | 7 | 7 | NULL | NULL | p2 | NULL
= MERGE 6
SELECT tableoid::regclass, * FROM p;
: tableoid regclass | id integer | v integer
| p1 | 1 | 11
| p1 | 2 | NULL
| p1 | 3 | 6
| p2 | 6 | 3
| p2 | 5 | 50

-- Updatable views.
CREATE VIEW small AS SELECT v AS amount, id AS key, v * 2 AS twice FROM t WHERE id < 4 OR id = 5 WITH CHECK OPTION;
= CREATE VIEW
CREATE VIEW smaller WITH (security_barrier) AS SELECT key, amount FROM small WHERE key > 1;
= CREATE VIEW
ALTER VIEW smaller ALTER amount SET DEFAULT 77;
= ALTER VIEW
BEGIN;
= BEGIN
MERGE INTO small USING s ON key = s.id
  WHEN MATCHED AND twice > 30 THEN UPDATE SET amount = twice
  WHEN NOT MATCHED AND s.id IS NOT NULL THEN INSERT VALUES (s.v, s.id)
  WHEN NOT MATCHED BY SOURCE THEN DELETE
  RETURNING merge_action(), *, old.twice, new.twice;
: merge_action text | id integer | v integer | amount integer | key integer | twice integer | twice integer | twice integer
| UPDATE | 2 | NULL | 40 | 2 | 80 | 40 | 80
| INSERT | 5 | 50 | 50 | 5 | 100 | NULL | 100
| DELETE | NULL | NULL | 30 | 3 | 60 | 60 | NULL
= MERGE 3
SELECT * FROM t;
: id integer | v integer
| 4 | 40
| 1 | 11
| 2 | 40
| 5 | 50
ROLLBACK;
= ROLLBACK
BEGIN;
= BEGIN
MERGE INTO smaller x USING (SELECT * FROM small UNION SELECT 0, 5, 0) y ON x.key = y.key AND y.key <> 3
  WHEN NOT MATCHED AND y.key = 5 THEN INSERT (key) VALUES (y.key)
  WHEN NOT MATCHED BY SOURCE THEN UPDATE SET amount = DEFAULT
  RETURNING merge_action(), x.*;
: merge_action text | key integer | amount integer
| INSERT | 5 | 77
| UPDATE | 3 | 77
= MERGE 2
MERGE INTO small USING s ON twice = s.v * 2 WHEN MATCHED THEN DELETE RETURNING key;
: key integer
| 1
= MERGE 1
SELECT * FROM t;
: id integer | v integer
| 4 | 40
| 2 | 20
| 5 | 77
| 3 | 77
ROLLBACK;
= ROLLBACK
MERGE INTO small USING s ON key = s.id WHEN MATCHED THEN UPDATE SET key = key + 50;
! 44000
MERGE INTO smaller USING s ON false WHEN NOT MATCHED AND s.id = 5 THEN INSERT VALUES (50);
! 44000
MERGE INTO small USING s ON key = s.id WHEN MATCHED THEN UPDATE SET twice = 1;
! 0A000
MERGE INTO small USING (VALUES (4)) n (id) ON key = n.id WHEN NOT MATCHED THEN INSERT (key) VALUES (n.id);
! 23505
CREATE VIEW totals AS SELECT id, sum(v)::int AS v FROM t GROUP BY id;
= CREATE VIEW
MERGE INTO totals USING s ON totals.id = s.id WHEN MATCHED THEN DELETE;
! 55000
MERGE INTO totals USING s ON totals.id = s.id WHEN MATCHED THEN DO NOTHING;
= MERGE 0
CREATE MATERIALIZED VIEW frozen AS SELECT * FROM t;
= SELECT 4
MERGE INTO frozen USING s ON frozen.id = s.id WHEN MATCHED THEN DELETE;
! 0A000

-- Views with INSTEAD OF triggers, which each action needs.
CREATE TRIGGER adds INSTEAD OF INSERT ON totals FOR EACH ROW EXECUTE FUNCTION note();
= CREATE TRIGGER
MERGE INTO totals USING s ON totals.id = s.id WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (s.id);
! 55000
MERGE INTO totals USING s ON totals.id = s.id WHEN MATCHED THEN DO NOTHING WHEN NOT MATCHED THEN INSERT VALUES (s.id, 1) RETURNING *;
: id integer | v integer | id integer | v integer
| 5 | 50 | 5 | 1001
| NULL | NULL | NULL | 1001
= MERGE 2
CREATE TRIGGER changes INSTEAD OF UPDATE OR DELETE ON totals FOR EACH ROW EXECUTE FUNCTION note();
= CREATE TRIGGER
CREATE TRIGGER once BEFORE INSERT OR UPDATE OR DELETE ON totals FOR EACH STATEMENT EXECUTE FUNCTION note();
= CREATE TRIGGER
TRUNCATE events;
= TRUNCATE TABLE
MERGE INTO totals USING (TABLE s UNION ALL VALUES (1, 12)) s ON totals.id = s.id
  WHEN MATCHED AND s.v > 0 THEN UPDATE SET v = s.v
  WHEN NOT MATCHED AND s.id > 0 THEN INSERT VALUES (s.id, s.v)
  WHEN NOT MATCHED BY SOURCE THEN DELETE
  RETURNING merge_action(), *, old.v, new.v;
: merge_action text | id integer | v integer | id integer | v integer | v integer | v integer
| UPDATE | 1 | 11 | 1 | 1011 | 11 | 1011
| INSERT | 5 | 50 | 5 | 1050 | NULL | 1050
| UPDATE | 1 | 12 | 1 | 1012 | 11 | 1012
| DELETE | NULL | NULL | 3 | 30 | 30 | NULL
= MERGE 4
SELECT what FROM events;
: what text
| BEFORE STATEMENT INSERT
| BEFORE STATEMENT UPDATE
| BEFORE STATEMENT DELETE
| INSTEAD OF ROW UPDATE (1,11) (1,11)
| INSTEAD OF ROW INSERT (5,50)
| INSTEAD OF ROW UPDATE (1,11) (1,12)
| INSTEAD OF ROW DELETE (4,40)
| INSTEAD OF ROW DELETE (3,30)
CREATE VIEW few_totals AS SELECT v, id FROM totals WHERE id <> 2;
= CREATE VIEW
MERGE INTO few_totals f USING s ON f.id = s.id WHEN NOT MATCHED BY SOURCE THEN DELETE WHEN MATCHED THEN UPDATE SET v = 0 RETURNING merge_action(), f.*;
: merge_action text | v integer | id integer
| UPDATE | 1000 | 1
| DELETE | 30 | 3
= MERGE 2
MERGE INTO few_totals f USING s ON f.id = s.id WHEN NOT MATCHED AND s.id = 2 THEN INSERT VALUES (1, s.id) RETURNING f.*;
: v integer | id integer
| 1001 | 2
= MERGE 1
CREATE VIEW plain AS SELECT * FROM t;
= CREATE VIEW
CREATE TRIGGER adds INSTEAD OF INSERT ON plain FOR EACH ROW EXECUTE FUNCTION note();
= CREATE TRIGGER
MERGE INTO plain USING s ON plain.id = s.id WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (s.id);
! 0A000
MERGE INTO plain USING s ON plain.id = s.id WHEN MATCHED THEN UPDATE SET v = plain.v RETURNING plain.id;
: id integer
| 1
| 2
= MERGE 2

-- Privileges.
CREATE ROLE merge_clerk;
= CREATE ROLE
GRANT SELECT (id) ON s TO merge_clerk;
= GRANT
GRANT SELECT (id), UPDATE (v), INSERT ON t TO merge_clerk;
= GRANT
GRANT SELECT (key), UPDATE (amount) ON small TO merge_clerk;
= GRANT
SET ROLE merge_clerk;
= SET
MERGE INTO t USING s ON t.id = s.id WHEN NOT MATCHED BY SOURCE THEN UPDATE SET v = 1 RETURNING t.id, old.id, s.id;
: id integer | id integer | id integer
| 4 | 4 | NULL
| 3 | 3 | NULL
= MERGE 2
MERGE INTO t USING s ON t.id = s.id WHEN NOT MATCHED BY SOURCE THEN DELETE;
! 42501
MERGE INTO t USING s ON t.id = s.id WHEN NOT MATCHED BY SOURCE THEN UPDATE SET id = 1;
! 42501
MERGE INTO t USING s ON t.id = s.id WHEN NOT MATCHED BY SOURCE AND v > 0 THEN UPDATE SET v = 1;
! 42501
MERGE INTO t USING s ON t.id = s.id WHEN MATCHED THEN UPDATE SET v = 1 RETURNING t.v;
! 42501
MERGE INTO t USING s ON t.id = s.id WHEN MATCHED THEN UPDATE SET v = 1 RETURNING old.v;
! 42501
MERGE INTO t USING s ON t.id = s.id WHEN MATCHED THEN UPDATE SET v = 1 RETURNING s.v;
! 42501
MERGE INTO small USING s ON key = s.id WHEN NOT MATCHED BY SOURCE THEN UPDATE SET amount = 2 RETURNING key;
: key integer
| 3
= MERGE 1
MERGE INTO small USING s ON key = s.id WHEN MATCHED THEN UPDATE SET amount = 2 RETURNING twice;
! 42501
MERGE INTO small USING s ON key = s.id WHEN MATCHED THEN UPDATE SET key = 2;
! 42501
MERGE INTO small USING s ON key = s.id WHEN MATCHED THEN DELETE;
! 42501
MERGE INTO small USING s ON key = s.id WHEN NOT MATCHED THEN INSERT VALUES (1, 5);
! 42501
MERGE INTO totals USING s ON totals.id = s.id WHEN MATCHED THEN DELETE;
! 42501
MERGE INTO totals USING s ON totals.id = s.id WHEN MATCHED THEN DO NOTHING;
! 42501
RESET ROLE;
= RESET

-- Row security. A hidden row is neither matched nor NOT MATCHED BY SOURCE, and a returned row must be visible.
GRANT ALL ON t, s TO merge_clerk;
= GRANT
ALTER TABLE t ENABLE ROW LEVEL SECURITY;
= ALTER TABLE
CREATE POLICY sees ON t FOR SELECT USING (id <> 4 AND id < 50);
= CREATE POLICY
CREATE POLICY adds ON t FOR INSERT WITH CHECK (true);
= CREATE POLICY
CREATE POLICY changes ON t FOR UPDATE USING (id <> 2);
= CREATE POLICY
CREATE POLICY removes ON t FOR DELETE USING (id <> 3);
= CREATE POLICY
SET ROLE merge_clerk;
= SET
MERGE INTO t USING s ON t.id = s.id WHEN NOT MATCHED BY SOURCE THEN UPDATE SET v = 3 RETURNING t.*;
: id integer | v integer
| 3 | 3
= MERGE 1
MERGE INTO t USING s ON t.id = s.id WHEN NOT MATCHED BY SOURCE THEN UPDATE SET v = 4 WHEN NOT MATCHED AND s.id = 5 THEN INSERT VALUES (5) RETURNING t.*;
: id integer | v integer
| 5 | NULL
| 3 | 4
= MERGE 2
MERGE INTO t USING s ON t.id = s.id WHEN NOT MATCHED BY SOURCE THEN DELETE;
! 42501
MERGE INTO t USING s ON false WHEN NOT MATCHED BY SOURCE THEN UPDATE SET v = 5;
! 42501
MERGE INTO t USING s ON t.id = s.id WHEN NOT MATCHED BY SOURCE THEN UPDATE SET id = 60;
! 42501
MERGE INTO t USING (VALUES (70)) n (id) ON t.id = n.id WHEN NOT MATCHED THEN INSERT VALUES (n.id) RETURNING t.id;
! 42501
MERGE INTO t USING (VALUES (70)) n (id) ON t.id = n.id WHEN NOT MATCHED THEN INSERT VALUES (n.id);
= MERGE 1
RESET ROLE;
= RESET
SELECT * FROM t;
: id integer | v integer
| 1 | 11
| 2 | 20
| 4 | 1
| 5 | NULL
| 3 | 4
| 70 | NULL
DROP OWNED BY merge_clerk;
= DROP OWNED
DROP ROLE merge_clerk;
= DROP ROLE
