-- A generated column is virtual unless it says STORED.

CREATE TABLE t (a int PRIMARY KEY, b int GENERATED ALWAYS AS (a * 2), c text GENERATED ALWAYS AS (a::text || '!') VIRTUAL NOT NULL, s int GENERATED ALWAYS AS (a + 1) STORED, CHECK (b < 100));
= CREATE TABLE

INSERT INTO t VALUES (1), (2) RETURNING *;
: a integer | b integer | c text | s integer
| 1 | 2 | 1! | 2
| 2 | 4 | 2! | 3
= INSERT 0 2

INSERT INTO t VALUES (3, 4);
! 428C9

INSERT INTO t VALUES (50);
! 23514

UPDATE t SET b = 1;
! 428C9

UPDATE t SET a = a + 10, b = DEFAULT WHERE b = 4 RETURNING old.b, new.b;
: b integer | b integer
| 4 | 24
= UPDATE 1

SELECT attname, attgenerated, atthasdef, pg_get_expr(adbin, adrelid) FROM pg_attribute LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum) WHERE attrelid = 't'::regclass AND attnum > 0 ORDER BY attnum;
: attname name | attgenerated "char" | atthasdef boolean | pg_get_expr text
| a | "" | f | NULL
| b | v | t | (a * 2)
| c | v | t | "((a)::text || '!'::text)"
| s | s | t | (a + 1)

SELECT column_name, is_generated, generation_expression, column_default FROM information_schema.columns WHERE table_name = 't' ORDER BY 1;
: column_name name | is_generated character varying | generation_expression character varying | column_default character varying
| a | NEVER | NULL | NULL
| b | ALWAYS | (a * 2) | NULL
| c | ALWAYS | "((a)::text || '!'::text)" | NULL
| s | ALWAYS | (a + 1) | NULL

CREATE INDEX ON t (b);
! 0A000

CREATE INDEX ON t ((b + 1));
! 0A000

CREATE INDEX ON t (a) WHERE b > 0;
! 0A000

CREATE INDEX ON t (a) INCLUDE (b);
! 0A000

ALTER TABLE t ADD UNIQUE (b);
! 0A000

ALTER TABLE t ADD FOREIGN KEY (b) REFERENCES t;
! 0A000

CREATE STATISTICS st ON a, b FROM t;
! 0A000

CREATE TABLE bad (a int, b int GENERATED ALWAYS AS (a) PRIMARY KEY);
! 0A000

CREATE TABLE bad (a int, b int GENERATED ALWAYS AS (a) UNIQUE);
! 0A000

CREATE TABLE bad (a int, b int GENERATED ALWAYS AS (a) REFERENCES t);
! 0A000

CREATE TABLE bad (a int, b int GENERATED ALWAYS AS (a), c int GENERATED ALWAYS AS (b));
! 42P17

CREATE TABLE bad (a int, b float GENERATED ALWAYS AS (random()));
! 42P17

CREATE TABLE bad (a int, b int GENERATED ALWAYS AS (a)) PARTITION BY LIST (b);
! 42P17

CREATE DOMAIN positive AS int CHECK (VALUE > 0);
= CREATE DOMAIN

CREATE TYPE mood AS ENUM ('good');
= CREATE TYPE

CREATE FUNCTION twice(int) RETURNS int IMMUTABLE LANGUAGE sql RETURN $1 * 2;
= CREATE FUNCTION

CREATE TABLE bad (a int, b positive GENERATED ALWAYS AS (a));
! 0A000

CREATE TABLE bad (a int, b mood GENERATED ALWAYS AS ('good'));
! 0A000

CREATE TABLE bad (a mood, b bool GENERATED ALWAYS AS (a IS NULL));
! 0A000

CREATE TABLE bad (a positive, b int GENERATED ALWAYS AS (a + 1));
! 0A000

CREATE TABLE bad (a int, b int GENERATED ALWAYS AS (a::positive));
! 0A000

CREATE TABLE bad (a int, b int GENERATED ALWAYS AS (twice(a)));
! 0A000

ALTER TABLE t ALTER b TYPE positive;
! 0A000

ALTER TABLE t ALTER b TYPE bigint;
= ALTER TABLE

ALTER TABLE t ADD d int GENERATED ALWAYS AS (-a);
= ALTER TABLE

ALTER TABLE t ALTER d SET EXPRESSION AS (a * 100), ALTER s SET EXPRESSION AS (a + 2);
! 0A000

ALTER TABLE t ALTER s SET EXPRESSION AS (b);
! 42P17

ALTER TABLE t ALTER a SET EXPRESSION AS (1);
! 55000

ALTER TABLE t ALTER c SET EXPRESSION AS (NULL);
! 0A000

ALTER TABLE t ALTER b SET EXPRESSION AS (a * 1000);
! 0A000

ALTER TABLE t ALTER d DROP EXPRESSION;
! 0A000

ALTER TABLE t ALTER d DROP EXPRESSION IF EXISTS;
! 0A000

ALTER TABLE t ALTER a DROP EXPRESSION;
! 55000

ALTER TABLE t ALTER d SET DEFAULT 1;
! 42601

SELECT * FROM t ORDER BY a;
: a integer | b bigint | c text | s integer | d integer
| 1 | 2 | 1! | 2 | -1
| 12 | 24 | 12! | 13 | -12

CREATE TABLE copy (LIKE t INCLUDING GENERATED);
= CREATE TABLE

SELECT attrelid::regclass::text, attname, attgenerated FROM pg_attribute WHERE attrelid IN ('t'::regclass, 'copy'::regclass) AND attnum > 0 ORDER BY 1, 2;
: attrelid text | attname name | attgenerated "char"
| copy | a | ""
| copy | b | v
| copy | c | v
| copy | d | v
| copy | s | s
| t | a | ""
| t | b | v
| t | c | v
| t | d | v
| t | s | s

COPY t (b) TO STDOUT;
! 42P10

-- Triggers do not see the values.

CREATE TABLE seen (n serial, what text);
= CREATE TABLE

CREATE FUNCTION look() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO seen (what) VALUES (concat(TG_WHEN, ' ', TG_OP, ' ', OLD, ' ', NEW)); IF TG_OP = 'DELETE' THEN RETURN OLD; END IF; NEW.b := 7; RETURN NEW; END $$;
= CREATE FUNCTION

CREATE TRIGGER early BEFORE INSERT OR UPDATE OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION look();
= CREATE TRIGGER

CREATE TRIGGER late AFTER INSERT OR UPDATE OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION look();
= CREATE TRIGGER

CREATE TRIGGER bad BEFORE INSERT ON t FOR EACH ROW WHEN (NEW.b > 0) EXECUTE FUNCTION look();
! 42P17

CREATE TRIGGER tested AFTER UPDATE ON t FOR EACH ROW WHEN (NEW.b = 8 AND OLD.b = 6) EXECUTE FUNCTION look();
= CREATE TRIGGER

CREATE FUNCTION look_at_all() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO seen (what) SELECT 'all ' || added::text FROM added; RETURN NULL; END $$;
= CREATE FUNCTION

CREATE TRIGGER whole AFTER INSERT ON t REFERENCING NEW TABLE AS added EXECUTE FUNCTION look_at_all();
= CREATE TRIGGER

INSERT INTO t VALUES (3) RETURNING *;
: a integer | b bigint | c text | s integer | d integer
| 3 | 6 | 3! | 4 | -3
= INSERT 0 1

UPDATE t SET a = 4 WHERE a = 3 RETURNING *;
: a integer | b bigint | c text | s integer | d integer
| 4 | 8 | 4! | 5 | -4
= UPDATE 1

DELETE FROM t WHERE a = 4 RETURNING *;
: a integer | b bigint | c text | s integer | d integer
| 4 | 8 | 4! | 5 | -4
= DELETE 1

SELECT what FROM seen ORDER BY n;
: what text
| BEFORE INSERT  (3,,,,)
| AFTER INSERT  (3,,,4,)
| all (3,,,4,)
| BEFORE UPDATE (3,,,4,) (4,,,,)
| AFTER UPDATE (3,,,4,) (4,,,5,)
| AFTER UPDATE (3,,,4,) (4,,,5,)
| "BEFORE DELETE (4,,,5,) "
| "AFTER DELETE (4,,,5,) "

-- Partitions.

CREATE TABLE p (k int, v int GENERATED ALWAYS AS (k * 2)) PARTITION BY LIST (k);
= CREATE TABLE

CREATE TABLE p1 PARTITION OF p FOR VALUES IN (1);
= CREATE TABLE

CREATE TABLE p2 (k int, v int GENERATED ALWAYS AS (k * 2) STORED);
= CREATE TABLE

ALTER TABLE p ATTACH PARTITION p2 FOR VALUES IN (2);
! 42804

INSERT INTO p VALUES (1);
= INSERT 0 1

ALTER TABLE p ALTER v SET EXPRESSION AS (k * 3);
= ALTER TABLE

ALTER TABLE p ADD w int GENERATED ALWAYS AS (k + 5);
= ALTER TABLE

SELECT * FROM p UNION ALL SELECT * FROM p1;
: k integer | v integer | w integer
| 1 | 3 | 6
| 1 | 3 | 6

SELECT attname, attgenerated FROM pg_attribute WHERE attrelid = 'p1'::regclass AND attnum > 0 ORDER BY 1;
: attname name | attgenerated "char"
| k | ""
| v | v
| w | v

-- A new expression applies to the existing rows.

CREATE TABLE e (a int PRIMARY KEY, v int GENERATED ALWAYS AS (a * 2) NOT NULL, s int GENERATED ALWAYS AS (a + 1) STORED UNIQUE CONSTRAINT small CHECK (s < 50), z int);
= CREATE TABLE
INSERT INTO e (a) VALUES (1), (2);
= INSERT 0 2
CREATE VIEW over_e AS SELECT * FROM e;
= CREATE VIEW
ALTER TABLE e ALTER s SET EXPRESSION AS (a * 100);
! 23514
ALTER TABLE e ALTER s SET EXPRESSION AS (1);
! 23505
ALTER TABLE e ALTER s SET EXPRESSION AS (a * 10);
= ALTER TABLE
ALTER TABLE e DROP CONSTRAINT small;
= ALTER TABLE
ALTER TABLE e ALTER v SET EXPRESSION AS (z);
! 23502
ALTER TABLE e ALTER v SET EXPRESSION AS (random());
! 42P17
ALTER TABLE e ALTER v SET EXPRESSION AS (twice(a));
! 0A000
ALTER TABLE e ALTER missing SET EXPRESSION AS (1);
! 42703
ALTER TABLE e ALTER v SET EXPRESSION AS (a + y), ADD y int DEFAULT 7;
= ALTER TABLE
INSERT INTO e (a) VALUES (3);
= INSERT 0 1
SELECT * FROM over_e ORDER BY a;
: a integer | v integer | s integer | z integer
| 1 | 8 | 10 | NULL
| 2 | 9 | 20 | NULL
| 3 | 10 | 30 | NULL
SELECT a FROM e WHERE s = 20;
: a integer
| 2
ALTER TABLE e ALTER s DROP EXPRESSION;
= ALTER TABLE
ALTER TABLE e DROP y;
! 2BP01
SELECT attname, attgenerated, pg_get_expr(adbin, adrelid) FROM pg_attribute LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum) WHERE attrelid = 'e'::regclass AND attnum > 0 ORDER BY attnum;
: attname name | attgenerated "char" | pg_get_expr text
| a | "" | NULL
| v | v | (a + y)
| s | "" | NULL
| z | "" | NULL
| y | "" | 7
