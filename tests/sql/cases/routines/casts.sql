-- The casts of users.
CREATE TYPE mood AS ENUM ('sad', 'glad');
= CREATE TYPE
CREATE TABLE t (m mood, doc jsonb);
= CREATE TABLE
INSERT INTO t VALUES ('sad'::varchar);
! 42804
CREATE CAST (character varying AS mood) WITH INOUT AS ASSIGNMENT;
= CREATE CAST
CREATE CAST (varchar AS mood) WITH INOUT;
! 42710
CREATE CAST (int AS bigint) WITH INOUT;
! 42710
CREATE CAST (varchar AS jsonb) WITH INOUT AS IMPLICIT;
= CREATE CAST
INSERT INTO t VALUES ('sad'::varchar, '[1]'::varchar);
= INSERT 0 1
INSERT INTO t VALUES ('mad'::varchar);
! 22P02
UPDATE t SET m = 'glad'::varchar WHERE doc = '[ 1 ]'::varchar RETURNING m::text, doc;
: m text | doc jsonb
| glad | [1]
= UPDATE 1
SELECT 1 FROM t WHERE m = 'glad'::varchar;
! 42883
CREATE FUNCTION score(m mood) RETURNS int IMMUTABLE RETURN CASE m WHEN 'glad' THEN 1 ELSE -1 END;
= CREATE FUNCTION
CREATE CAST (mood AS date) WITH FUNCTION score(mood);
! 42P17
CREATE CAST (mood AS int) WITH FUNCTION score(mood);
= CREATE CAST
SELECT m::int, CAST(m AS int) + 1 AS more, '5'::int AS plain FROM t;
: m integer | more integer | plain integer
| 1 | 2 | 5
CREATE TABLE scores (n int);
= CREATE TABLE
INSERT INTO scores SELECT m FROM t;
! 42804
CREATE VIEW v AS SELECT m::int, CAST('sad'::mood AS int) AS least FROM t;
= CREATE VIEW
SELECT * FROM v;
: m integer | least integer
| 1 | -1
SELECT castsource::regtype::text, casttarget::regtype::text, castfunc::regproc::text, castcontext, castmethod FROM pg_cast WHERE oid > 16383 ORDER BY oid;
: castsource text | casttarget text | castfunc text | castcontext "char" | castmethod "char"
| character varying | mood | - | a | i
| character varying | jsonb | - | i | i
| mood | integer | score | e | f
DROP FUNCTION score;
! 2BP01
DROP VIEW v;
= DROP VIEW
DROP CAST (mood AS int);
= DROP CAST
DROP CAST (mood AS int);
! 42704
DROP CAST IF EXISTS (mood AS int);
= DROP CAST
SELECT m::int FROM t;
! 42846
DROP TYPE mood CASCADE;
= DROP TYPE
DROP CAST (varchar AS jsonb);
= DROP CAST
SELECT count(*) FROM pg_cast WHERE oid > 16383;
: count bigint
| 0
-- The type void.
CREATE FUNCTION idle() RETURNS void LANGUAGE plpgsql AS 'BEGIN END';
= CREATE FUNCTION
SELECT pg_typeof(idle())::text, pg_typeof(idle()::text)::text, pg_typeof(n)::text, 'x'::pg_catalog.void::text, NULL::void IS NULL FROM idle() n;
: pg_typeof text | pg_typeof text | pg_typeof text | text text | ?column? boolean
| void | text | void | "" | t
SELECT 1::void;
! 42846
