-- The operators of users.
CREATE SCHEMA ops;
= CREATE SCHEMA
CREATE FUNCTION changed(new jsonb, old jsonb) RETURNS jsonb IMMUTABLE LANGUAGE sql AS 'SELECT jsonb_object_agg(key, value) FROM jsonb_each(new) WHERE old -> key IS DISTINCT FROM value';
= CREATE FUNCTION
DROP OPERATOR IF EXISTS - (jsonb, jsonb);
= DROP OPERATOR
CREATE VIEW earlier AS SELECT '{"a": 1}'::jsonb - 'a' AS rest;
= CREATE VIEW
CREATE OPERATOR - (LEFTARG = jsonb, RIGHTARG = jsonb, PROCEDURE = changed);
= CREATE OPERATOR
CREATE OPERATOR - (LEFTARG = jsonb, RIGHTARG = jsonb, PROCEDURE = changed);
! 42723
CREATE OPERATOR - (LEFTARG = json, RIGHTARG = json, PROCEDURE = changed);
! 42883
CREATE OPERATOR - (LEFTARG = jsonb, PROCEDURE = changed);
! 42P13
SELECT '{"a": 1, "b": 2}'::jsonb - '{"a": 1}', '{"a": 1, "b": 2}'::jsonb - 'b'::text, 3 - 1, 2.5 - '1', -(1 + 1), date '2020-01-02' - 1;
: ?column? jsonb | ?column? jsonb | ?column? integer | ?column? numeric | ?column? integer | ?column? date
| {"b": 2} | {"a": 1} | 2 | 1.5 | -2 | 2020-01-01
SELECT true - 1;
! 42883
SELECT * FROM earlier;
: rest jsonb
| {}
CREATE FUNCTION distance(a int, b int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN abs(a - b); END';
= CREATE FUNCTION
CREATE FUNCTION same(a anyelement, b anyelement) RETURNS bool IMMUTABLE LANGUAGE sql AS 'SELECT a IS NOT DISTINCT FROM b';
= CREATE FUNCTION
CREATE FUNCTION backward(t text) RETURNS text IMMUTABLE RETURN reverse(t);
= CREATE FUNCTION
CREATE FUNCTION is_flag(b bool, n int) RETURNS bool IMMUTABLE RETURN b::int = n;
= CREATE FUNCTION
CREATE OPERATOR ops.<-> (LEFTARG = int, RIGHTARG = int, FUNCTION = distance, COMMUTATOR = OPERATOR(ops.<->));
= CREATE OPERATOR
CREATE OPERATOR === (LEFTARG = anyelement, RIGHTARG = anyelement, FUNCTION = same);
= CREATE OPERATOR
CREATE OPERATOR - (RIGHTARG = text, FUNCTION = backward);
= CREATE OPERATOR
CREATE OPERATOR = (LEFTARG = bool, RIGHTARG = int, FUNCTION = is_flag);
= CREATE OPERATOR
SELECT 1 === NULL, NULL::text === NULL, - 'abc'::text, true = 1, true = 't', 1 OPERATOR(ops.<->) 4;
: ?column? boolean | ?column? boolean | ?column? text | ?column? boolean | ?column? boolean | ?column? integer
| f | t | cba | t | t | 3
SELECT 1 <-> 4;
! 42883
-- Stored definitions keep their operators under any search path.
SET search_path = public, ops;
= SET
CREATE TABLE t (a int DEFAULT 1 <-> 3, b int, gap int GENERATED ALWAYS AS (a <-> b) STORED, CONSTRAINT near CHECK (a <-> b < 9));
= CREATE TABLE
CREATE UNIQUE INDEX t_spread ON t ((a <-> b));
= CREATE INDEX
CREATE VIEW v AS SELECT a <-> b <-> 1 AS n, count(*) FROM t GROUP BY a <-> b <-> 1 ORDER BY a <-> b <-> 1;
= CREATE VIEW
CREATE FUNCTION from_ten(n int) RETURNS int RETURN n <-> 10;
= CREATE FUNCTION
RESET search_path;
= RESET
INSERT INTO t (b) VALUES (7) RETURNING *;
: a integer | b integer | gap integer
| 2 | 7 | 5
= INSERT 0 1
INSERT INTO t VALUES (1, 6);
! 23505
INSERT INTO t VALUES (1, 60);
! 23514
SELECT *, from_ten(n) FROM v;
: n integer | count bigint | from_ten integer
| 4 | 1 | 6
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname = 'near';
: pg_get_constraintdef text
| CHECK (((a OPERATOR(ops.<->) b) < 9))
CREATE FUNCTION is_palindrome(t text) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN t === (- t); END';
= CREATE FUNCTION
CREATE TABLE words (word text CHECK (is_palindrome(word)));
= CREATE TABLE
INSERT INTO words VALUES ('noon');
= INSERT 0 1
INSERT INTO words VALUES ('moon');
! 23514
COMMENT ON OPERATOR - (NONE, text) IS 'reverses';
= COMMENT
SELECT oid::regoperator::text, oprkind, oprcode::text, oprresult::regtype::text, obj_description(oid, 'pg_operator'), pg_operator_is_visible(oid) FROM pg_operator WHERE oprnamespace <> 11 ORDER BY oid;
: oid text | oprkind "char" | oprcode text | oprresult text | obj_description text | pg_operator_is_visible boolean
| -(NONE,text) | l | backward | text | reverses | t
| -(jsonb,jsonb) | b | changed | jsonb | NULL | t
| =(boolean,integer) | b | is_flag | boolean | NULL | t
| ===(anyelement,anyelement) | b | same | boolean | NULL | t
| ops.<->(integer,integer) | b | distance | integer | NULL | f
SELECT count(*) FROM pg_proc WHERE pronamespace = 'ops'::regnamespace;
: count bigint
| 0
DROP FUNCTION distance;
! 2BP01
DROP OPERATOR ops.<-> (int, int);
! 2BP01
ALTER OPERATOR ops.<-> (int, int) SET SCHEMA public;
= ALTER OPERATOR
ALTER FUNCTION distance RENAME TO apart;
= ALTER FUNCTION
SELECT n <-> 9 FROM v;
: ?column? integer
| 5
DROP FUNCTION apart CASCADE;
= DROP FUNCTION
SELECT * FROM v;
! 42P01
INSERT INTO t (b) VALUES (70) RETURNING *;
: a integer | b integer
| NULL | 70
= INSERT 0 1
DROP OPERATOR - (NONE, text), - (jsonb, jsonb);
= DROP OPERATOR
DROP OPERATOR - (NONE, text);
! 42883
