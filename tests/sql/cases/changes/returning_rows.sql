-- RETURNING with the old and the new row.
CREATE TABLE t (id int PRIMARY KEY, v int, note varchar(5) DEFAULT 'n', twice int GENERATED ALWAYS AS (v * 2) STORED);
= CREATE TABLE
INSERT INTO t VALUES (1, 10), (2, 20) RETURNING old.*, new.*;
: id integer | v integer | note character varying | twice integer | id integer | v integer | note character varying | twice integer
| NULL | NULL | NULL | NULL | 1 | 10 | n | 20
| NULL | NULL | NULL | NULL | 2 | 20 | n | 40
= INSERT 0 2
INSERT INTO t VALUES (3, NULL) RETURNING old::text, new::text, old IS NULL, to_json(old), to_json(new);
: old text | new text | ?column? boolean | to_json json | to_json json
| NULL | (3,,n,) | t | NULL | {"id":3,"v":null,"note":"n","twice":null}
= INSERT 0 1
INSERT INTO t SELECT g, g FROM generate_series(4, 5) g RETURNING old.id, new.id, id;
: id integer | id integer | id integer
| NULL | 4 | 4
| NULL | 5 | 5
= INSERT 0 2
UPDATE t SET v = v + 1 WHERE id < 3 RETURNING id, old.v, new.v, v, new.twice - old.twice AS gain, old.note;
: id integer | v integer | v integer | v integer | gain integer | note character varying
| 1 | 10 | 11 | 11 | 2 | n
| 2 | 20 | 21 | 21 | 2 | n
= UPDATE 2
UPDATE t SET note = 'x' WHERE id = 1 RETURNING old.*, new.*, *;
: id integer | v integer | note character varying | twice integer | id integer | v integer | note character varying | twice integer | id integer | v integer | note character varying | twice integer
| 1 | 11 | n | 22 | 1 | 11 | x | 22 | 1 | 11 | x | 22
= UPDATE 1
UPDATE t SET id = 6 WHERE id = 5 RETURNING old.id, new.id, old = new, old IS DISTINCT FROM new, (old).v, ROW(old.*)::text;
: id integer | id integer | ?column? boolean | ?column? boolean | v integer | row text
| 5 | 6 | f | t | 5 | (5,5,n,10)
= UPDATE 1
UPDATE t SET v = 0 WHERE id = 4 RETURNING (SELECT old.v), (SELECT count(*) FROM t u WHERE u.v > old.v), EXISTS (SELECT WHERE new.v = 0);
: v integer | count bigint | exists boolean
| 4 | 3 | t
= UPDATE 1
UPDATE t SET v = u.n FROM (VALUES (1, 7), (2, 8)) u (id, n) WHERE u.id = t.id RETURNING *, OLD.v, "new".v;
: id integer | v integer | note character varying | twice integer | id integer | n integer | v integer | v integer
| 1 | 7 | x | 14 | 1 | 7 | 11 | 7
| 2 | 8 | n | 16 | 2 | 8 | 21 | 8
= UPDATE 2
DELETE FROM t WHERE id = 6 RETURNING old.*, new.*, id, new::text, to_jsonb(old.*), to_jsonb(new.*);
: id integer | v integer | note character varying | twice integer | id integer | v integer | note character varying | twice integer | id integer | new text | to_jsonb jsonb | to_jsonb jsonb
| 6 | 5 | n | 10 | NULL | NULL | NULL | NULL | 6 | NULL | {"v": 5, "id": 6, "note": "n", "twice": 10} | NULL
= DELETE 1
DELETE FROM t USING (VALUES (4)) u (id) WHERE u.id = t.id RETURNING old.v, new.v, u.id;
: v integer | v integer | id integer
| 0 | NULL | 4
= DELETE 1
@ ["1", "5"]
UPDATE t SET v = $2 WHERE id = $1 RETURNING old.v + $2, new.v;
: ?column? integer | v integer
| 12 | 5
= UPDATE 1

-- ON CONFLICT has an old row only if it updates.
INSERT INTO t VALUES (1, 100), (9, 90), (2, 200), (10, 1) ON CONFLICT (id) DO UPDATE SET v = excluded.v + t.v RETURNING id, old.v, new.v, old IS NULL AS inserted;
: id integer | v integer | v integer | inserted boolean
| 1 | 5 | 105 | f
| 9 | NULL | 90 | t
| 2 | 8 | 208 | f
| 10 | NULL | 1 | t
= INSERT 0 4
INSERT INTO t VALUES (1, 0), (11, 0) ON CONFLICT DO NOTHING RETURNING old.id, new.id;
: id integer | id integer
| NULL | 11
= INSERT 0 1
INSERT INTO t VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET v = 0 WHERE false RETURNING old.id;
: id integer
= INSERT 0 0
INSERT INTO t AS x VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET v = 3 RETURNING WITH (OLD AS excluded) excluded.v, x.v, new.v;
: v integer | v integer | v integer
| 105 | 3 | 3
= INSERT 0 1

-- System columns.
INSERT INTO t VALUES (12, 0) RETURNING old.tableoid::regclass, new.tableoid::regclass, old.ctid, old.xmin, new.ctid = ctid, new.xmin = xmin, new.xmax;
: tableoid regclass | tableoid regclass | ctid tid | xmin xid | ?column? boolean | ?column? boolean | xmax xid
| NULL | t | NULL | NULL | t | t | 0
= INSERT 0 1
UPDATE t SET v = 1 WHERE id = 12 RETURNING old.tableoid::regclass, old.ctid = new.ctid, old.xmin = new.xmin, new.xmin = xmin, tableoid::regclass;
: tableoid regclass | ?column? boolean | ?column? boolean | ?column? boolean | tableoid regclass
| t | f | f | t | t
= UPDATE 1
DELETE FROM t WHERE id = 12 RETURNING old.ctid = ctid, new.ctid, old.xmin = xmin, new.xmin, new.tableoid;
: ?column? boolean | ctid tid | ?column? boolean | xmin xid | tableoid oid
| t | NULL | t | NULL | NULL
= DELETE 1

-- Names.
UPDATE t SET v = v + 1 WHERE id = 1 RETURNING WITH (OLD AS o, NEW AS "N") o.v, "N".v, o::text, "N".*;
: v integer | v integer | o text | id integer | v integer | note character varying | twice integer
| 3 | 4 | (1,3,x,6) | 1 | 4 | x | 8
= UPDATE 1
UPDATE t SET v = v + 1 WHERE id = 1 RETURNING WITH (NEW AS n) old.v, n.v;
: v integer | v integer
| 4 | 5
= UPDATE 1
UPDATE t SET v = v + 1 WHERE id = 1 RETURNING WITH (OLD AS new, NEW AS old) new.v, old.v;
: v integer | v integer
| 5 | 6
= UPDATE 1
UPDATE t SET v = v + 1 WHERE id = 1 RETURNING WITH (OLD AS new) new.v;
: v integer
| 6
= UPDATE 1
DELETE FROM t WHERE id = 11 RETURNING WITH (OLD AS o) *;
: id integer | v integer | note character varying | twice integer
| 11 | 0 | n | 0
= DELETE 1
UPDATE t old SET v = v + 1 WHERE id = 1 RETURNING old.v, new.v;
: v integer | v integer
| 8 | 8
= UPDATE 1
UPDATE t SET v = v + 1 FROM t new WHERE t.id = 1 AND new.id = 2 RETURNING old.v, new.v;
! 42702
UPDATE t SET v = t.v + 1 FROM t new WHERE t.id = 1 AND new.id = 2 RETURNING old.v, new.v, t.v;
: v integer | v integer | v integer
| 8 | 208 | 9
= UPDATE 1
UPDATE t SET v = v + 1 FROM (SELECT 7 AS old) s WHERE id = 1 RETURNING old, old.v;
: old integer | v integer
| 7 | 9
= UPDATE 1
UPDATE t SET v = v + 1 WHERE id = 1 RETURNING (SELECT old.v FROM t old WHERE old.id = 2), old.v;
: v integer | v integer
| 208 | 10
= UPDATE 1
UPDATE t SET v = 1 RETURNING WITH (OLD AS o) old.v;
! 42P01
UPDATE t SET v = 1 RETURNING WITH (OLD AS o, OLD AS p) 1;
! 42601
UPDATE t SET v = 1 RETURNING WITH (OLD AS o, NEW AS o) 1;
! 42712
UPDATE t SET v = 1 RETURNING WITH (OLD AS t) 1;
! 42712
UPDATE t SET v = 1 RETURNING WITH (OTHER AS o) 1;
! 42601
UPDATE t SET v = 1 RETURNING WITH (OLD o) 1;
! 42601
UPDATE t SET v = 1 RETURNING WITH (OLD AS select) 1;
! 42601
UPDATE t SET v = 1 RETURNING WITH () 1;
! 42601
UPDATE t SET v = 1 RETURNING WITH (OLD AS o);
! 42601
UPDATE t SET v = 1 RETURNING old.missing;
! 42703
UPDATE t SET v = 1 RETURNING public.old.v;
! 42P01
UPDATE t SET v = 1 RETURNING (SELECT max(old.v));
! 42803
UPDATE t SET v = old.v RETURNING old.v;
! 42P01
DELETE FROM t WHERE old.v = 1 RETURNING old.v;
! 42P01

-- A table without a key, whose row may have only nulls.
CREATE TABLE bare (a int, b text);
= CREATE TABLE
INSERT INTO bare DEFAULT VALUES RETURNING old::text, new::text;
: old text | new text
| NULL | (,)
= INSERT 0 1
UPDATE bare SET a = 1 RETURNING old::text, new::text;
: old text | new text
| (,) | (1,)
= UPDATE 1
DELETE FROM bare RETURNING old::text, new::text;
: old text | new text
| (1,) | NULL
= DELETE 1

-- Within WITH.
WITH changed AS (UPDATE t SET v = v * 2 WHERE id < 3 RETURNING id, old.v AS before, new.v AS after) INSERT INTO bare SELECT after - before, id::text FROM changed RETURNING new.*;
: a integer | b text
| 11 | 1
| 208 | 2
= INSERT 0 2
WITH new AS (DELETE FROM bare RETURNING WITH (OLD AS gone) gone.*) SELECT * FROM new ORDER BY b;
: a integer | b text
| 11 | 1
| 208 | 2
WITH c AS (UPDATE t SET v = 0 WHERE id = 9 RETURNING old, new) SELECT (old).v, (new).v, to_json(old) FROM c;
: v integer | v integer | to_json json
| 90 | 0 | {"id":9,"v":90,"note":"n","twice":180}

-- Triggers change the new row, or skip it.
CREATE FUNCTION clamp() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF NEW.a = 0 THEN RETURN NULL; END IF;
  NEW.a := least(NEW.a, 50);
  RETURN NEW;
END $$;
= CREATE FUNCTION
CREATE TRIGGER clamp BEFORE INSERT OR UPDATE ON bare FOR EACH ROW EXECUTE FUNCTION clamp();
= CREATE TRIGGER
INSERT INTO bare SELECT g * 20, 'r' FROM generate_series(0, 3) g RETURNING old.a, new.a;
: a integer | a integer
| NULL | 20
| NULL | 40
| NULL | 50
= INSERT 0 3
UPDATE bare SET a = (a - 20) * 2 RETURNING old.a, new.a;
: a integer | a integer
| 40 | 40
| 50 | 50
= UPDATE 2
WITH many AS (INSERT INTO bare SELECT g FROM generate_series(1, 100) g RETURNING old.a AS o, new.a AS n) SELECT count(o), sum(n) FROM many;
: count bigint | sum bigint
| 0 | 3775

-- A row that moves to another partition, whose columns have another order.
CREATE TABLE parts (k int, v text) PARTITION BY RANGE (k);
= CREATE TABLE
CREATE TABLE low PARTITION OF parts FOR VALUES FROM (0) TO (10);
= CREATE TABLE
CREATE TABLE high (v text, k int);
= CREATE TABLE
ALTER TABLE parts ATTACH PARTITION high FOR VALUES FROM (10) TO (20);
= ALTER TABLE
INSERT INTO parts VALUES (1, 'a'), (11, 'b'), (2, 'c') RETURNING old.*, new.*, old.tableoid::regclass, new.tableoid::regclass;
: k integer | v text | k integer | v text | tableoid regclass | tableoid regclass
| NULL | NULL | 1 | a | NULL | low
| NULL | NULL | 11 | b | NULL | high
| NULL | NULL | 2 | c | NULL | low
= INSERT 0 3
UPDATE parts SET k = CASE k WHEN 1 THEN 12 WHEN 11 THEN 3 ELSE k END, v = upper(v) RETURNING old.*, new.*, old.tableoid::regclass, new.tableoid::regclass;
: k integer | v text | k integer | v text | tableoid regclass | tableoid regclass
| 1 | a | 12 | A | low | high
| 2 | c | 2 | C | low | low
| 11 | b | 3 | B | high | low
= UPDATE 3
DELETE FROM parts WHERE k > 2 RETURNING old::text, new::text, old.tableoid::regclass, new.tableoid::regclass;
: old text | new text | tableoid regclass | tableoid regclass
| (3,B) | NULL | low | NULL
| (12,A) | NULL | high | NULL
= DELETE 2

-- Views. A computed column of a missing row is null too.
CREATE VIEW shown AS SELECT id, v AS amount, coalesce(v, 0) + 1 AS next, 5 AS five, (SELECT count(*) FROM parts WHERE k < t.v) AS below FROM t WHERE id < 100;
= CREATE VIEW
INSERT INTO shown VALUES (20, 1) RETURNING old.*, new.*, old::text;
: id integer | amount integer | next integer | five integer | below bigint | id integer | amount integer | next integer | five integer | below bigint | old text
| NULL | NULL | NULL | NULL | NULL | 20 | 1 | 2 | 5 | 0 | NULL
= INSERT 0 1
UPDATE shown SET amount = 7 WHERE id = 20 RETURNING old.*, new.*;
: id integer | amount integer | next integer | five integer | below bigint | id integer | amount integer | next integer | five integer | below bigint
| 20 | 1 | 2 | 5 | 0 | 20 | 7 | 8 | 5 | 1
= UPDATE 1
INSERT INTO shown VALUES (20, 8), (21, 9) ON CONFLICT (id) DO UPDATE SET amount = excluded.next RETURNING old.next, new.next, old.five;
: next integer | next integer | five integer
| 8 | 10 | 5
| NULL | 10 | NULL
= INSERT 0 2
DELETE FROM shown WHERE id >= 20 RETURNING old.*, new.*, new::text;
: id integer | amount integer | next integer | five integer | below bigint | id integer | amount integer | next integer | five integer | below bigint | new text
| 20 | 9 | 10 | 5 | 1 | NULL | NULL | NULL | NULL | NULL | NULL
| 21 | 9 | 10 | 5 | 1 | NULL | NULL | NULL | NULL | NULL | NULL
= DELETE 2
UPDATE shown SET amount = 7 RETURNING old.ctid;
! 42703
CREATE VIEW sums AS SELECT k, count(*) AS n FROM parts GROUP BY k;
= CREATE VIEW
CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF TG_OP = 'DELETE' THEN RETURN OLD; END IF;
  NEW.n := NEW.n + 100;
  RETURN NEW;
END $$;
= CREATE FUNCTION
CREATE TRIGGER pass INSTEAD OF INSERT OR UPDATE OR DELETE ON sums FOR EACH ROW EXECUTE FUNCTION pass();
= CREATE TRIGGER
INSERT INTO sums VALUES (5, 5) RETURNING old.*, new.*, old::text;
: k integer | n bigint | k integer | n bigint | old text
| NULL | NULL | 5 | 105 | NULL
= INSERT 0 1
UPDATE sums SET n = 9 RETURNING old.*, new.*, old::text;
: k integer | n bigint | k integer | n bigint | old text
| 2 | 1 | 2 | 109 | (2,1)
= UPDATE 1
DELETE FROM sums RETURNING old.*, new.*, new::text;
: k integer | n bigint | k integer | n bigint | new text
| 2 | 1 | NULL | NULL | NULL
= DELETE 1

-- Reading either row needs the privilege on its columns, and is subject to the policies for SELECT.
CREATE ROLE rows_clerk;
= CREATE ROLE
CREATE TABLE pay (id int PRIMARY KEY, amount int, secret text);
= CREATE TABLE
INSERT INTO pay VALUES (1, 1, 's'), (2, 2, 's');
= INSERT 0 2
CREATE VIEW pay_view AS SELECT * FROM pay;
= CREATE VIEW
GRANT INSERT, UPDATE, DELETE, SELECT (id, amount) ON pay, pay_view TO rows_clerk;
= GRANT
SET ROLE rows_clerk;
= SET
UPDATE pay SET amount = 3 WHERE id = 1 RETURNING old.amount, new.amount;
: amount integer | amount integer
| 1 | 3
= UPDATE 1
UPDATE pay SET secret = 'x' RETURNING old.secret;
! 42501
UPDATE pay SET amount = 4 RETURNING new.secret;
! 42501
UPDATE pay SET amount = 4 RETURNING old;
! 42501
INSERT INTO pay VALUES (3) RETURNING old.secret;
! 42501
DELETE FROM pay RETURNING (SELECT old.secret);
! 42501
UPDATE pay_view SET amount = 5 WHERE id = 1 RETURNING old.amount;
: amount integer
| 3
= UPDATE 1
UPDATE pay_view SET amount = 5 RETURNING old.secret;
! 42501
RESET ROLE;
= RESET
ALTER TABLE pay ENABLE ROW LEVEL SECURITY;
= ALTER TABLE
CREATE POLICY sees ON pay FOR SELECT USING (id = 1);
= CREATE POLICY
CREATE POLICY changes ON pay FOR UPDATE USING (true);
= CREATE POLICY
SET ROLE rows_clerk;
= SET
UPDATE pay SET amount = 6 RETURNING old.amount;
: amount integer
| 5
= UPDATE 1
UPDATE pay SET amount = 7 RETURNING WITH (OLD AS o) 1;
: ?column? integer
| 1
| 1
= UPDATE 2
RESET ROLE;
= RESET
DROP OWNED BY rows_clerk;
= DROP OWNED
DROP ROLE rows_clerk;
= DROP ROLE

-- In PL/pgSQL, the variables of a trigger have the same names.
CREATE TABLE fired (id int, v int);
= CREATE TABLE
INSERT INTO fired VALUES (1, 0);
= INSERT 0 1
CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  UPDATE t SET v = OLD.v + 500 WHERE id = NEW.id RETURNING WITH (OLD AS o, NEW AS n) n.v - o.v + OLD.v + NEW.v INTO NEW.v;
  RETURN NEW;
END $$;
= CREATE FUNCTION
CREATE TRIGGER fire BEFORE UPDATE ON fired FOR EACH ROW EXECUTE FUNCTION fire();
= CREATE TRIGGER
UPDATE fired SET v = 1 RETURNING old.v, new.v;
: v integer | v integer
| 0 | 479
= UPDATE 1
CREATE OR REPLACE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  UPDATE t SET v = NEW.v WHERE id = OLD.id RETURNING v + 1 INTO NEW.v;
  RETURN NEW;
END $$;
= CREATE FUNCTION
UPDATE fired SET v = 2 RETURNING new.v;
: v integer
| 3
= UPDATE 1
CREATE OR REPLACE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  UPDATE t SET v = 9 WHERE id = 1 RETURNING old.v INTO NEW.v;
  RETURN NEW;
END $$;
= CREATE FUNCTION
UPDATE fired SET v = 3 RETURNING new.v;
! 42702
CREATE OR REPLACE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE r record;
BEGIN
  UPDATE t SET v = 9 WHERE id = 1 RETURNING new.* INTO r;
  RETURN NEW;
END $$;
= CREATE FUNCTION
UPDATE fired SET v = 3 RETURNING new.v;
! 42702
CREATE OR REPLACE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS $$
#variable_conflict use_variable
BEGIN
  UPDATE t SET note = 'v' WHERE id = 1 RETURNING old.* INTO NEW;
  RETURN NEW;
END $$;
= CREATE FUNCTION
UPDATE fired SET v = 4 RETURNING new.v;
: v integer
| 3
= UPDATE 1
CREATE OR REPLACE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS $$
#variable_conflict use_column
BEGIN
  UPDATE t SET v = 77 WHERE id = 1 RETURNING old.v INTO NEW.v;
  RETURN NEW;
END $$;
= CREATE FUNCTION
UPDATE fired SET v = 5 RETURNING new.v;
: v integer
| 2
= UPDATE 1
CREATE FUNCTION gains() RETURNS SETOF int LANGUAGE plpgsql AS $$
DECLARE r record;
BEGIN
  FOR i IN 1..3 LOOP
    UPDATE t SET v = v + i WHERE id = 1 RETURNING old.v AS before, new.v AS after INTO r;
    RETURN NEXT r.after - r.before;
  END LOOP;
  RETURN QUERY EXECUTE 'DELETE FROM t WHERE id = 10 RETURNING old.id';
END $$;
= CREATE FUNCTION
SELECT * FROM gains();
: gains integer
| 1
| 2
| 3
| 10
DO $$DECLARE old int := 5; BEGIN UPDATE t SET v = 1 WHERE id = 1 RETURNING old INTO old; END$$;
! 42702

-- An unquoted body is stored, printed, and follows a rename.
CREATE TABLE stock (id int PRIMARY KEY, n int);
= CREATE TABLE
INSERT INTO stock VALUES (1, 5);
= INSERT 0 1
CREATE FUNCTION take(amount int, OUT before int, OUT after int) LANGUAGE sql BEGIN ATOMIC UPDATE stock SET n = n - amount RETURNING WITH (OLD AS "O") "O".n, new.n; END;
= CREATE FUNCTION
CREATE FUNCTION empty(OUT id int, OUT n int) LANGUAGE sql BEGIN ATOMIC UPDATE stock SET n = 0 RETURNING old.*; END;
= CREATE FUNCTION
CREATE FUNCTION quoted(old stock) RETURNS int LANGUAGE sql AS 'UPDATE stock SET n = n + 1 RETURNING old.n';
= CREATE FUNCTION
SELECT * FROM take(2);
: before integer | after integer
| 5 | 3
SELECT quoted(ROW(0, 99));
: quoted integer
| 3
SELECT pg_get_function_sqlbody('take'::regproc), pg_get_function_sqlbody('empty'::regproc);
: pg_get_function_sqlbody text | pg_get_function_sqlbody text
| "BEGIN ATOMIC\n UPDATE stock SET n = (stock.n - take.amount)\n   RETURNING WITH (OLD AS \"O\") \"O\".n,\n     new.n;\nEND" | "BEGIN ATOMIC\n UPDATE stock SET n = 0\n   RETURNING old.id,\n     old.n;\nEND"
ALTER TABLE stock RENAME n TO left_over;
= ALTER TABLE
ALTER TABLE stock ADD extra int;
= ALTER TABLE
ALTER TABLE stock RENAME TO store;
= ALTER TABLE
SELECT * FROM take(1);
: before integer | after integer
| 4 | 3
SELECT * FROM empty();
: id integer | n integer
| 1 | 3
SELECT pg_get_function_sqlbody('take'::regproc) LIKE '%WITH (OLD AS "O") "O".left_over%new.left_over%';
: ?column? boolean
| t
ALTER TABLE store DROP left_over;
! 2BP01
