-- Which overload a call means, and what it gets.
CREATE FUNCTION kind(int) RETURNS text LANGUAGE sql AS $$SELECT 'int'$$;
= CREATE FUNCTION
CREATE FUNCTION kind(double precision) RETURNS text LANGUAGE sql AS $$SELECT 'double'$$;
= CREATE FUNCTION
CREATE FUNCTION kind(value text) RETURNS text LANGUAGE plpgsql AS $$BEGIN RETURN 'text'; END$$;
= CREATE FUNCTION
CREATE DOMAIN age AS int CHECK (VALUE >= 0);
= CREATE DOMAIN
CREATE FUNCTION kind(age) RETURNS text LANGUAGE sql AS $$SELECT 'age'$$;
= CREATE FUNCTION
SELECT kind(1), kind(1.5), kind('a'), kind(NULL), kind(1::age), public.kind('a'::varchar);
: kind text | kind text | kind text | kind text | kind text | kind text
| int | double | text | text | age | text
SELECT kind(now());
! 42883
SELECT kind();
! 42883
CREATE FUNCTION older(a age) RETURNS age LANGUAGE sql AS 'SELECT a + 1';
= CREATE FUNCTION
SELECT older(1), pg_typeof(older(1));
: older integer | pg_typeof regtype
| 2 | age
SELECT older(-1);
! 23514
-- Built-in functions compete.
CREATE FUNCTION length(int) RETURNS int LANGUAGE sql AS 'SELECT length($1::text)';
= CREATE FUNCTION
CREATE FUNCTION lower(text) RETURNS text LANGUAGE sql AS $$SELECT 'mine'$$;
= CREATE FUNCTION
SELECT length(1234), length('ab'), length(length('abc')), lower('A'), public.lower('A');
: length integer | length integer | length integer | lower text | lower text
| 4 | 2 | 1 | a | mine
CREATE SCHEMA s;
= CREATE SCHEMA
CREATE FUNCTION s.kind(int) RETURNS text RETURN 's';
= CREATE FUNCTION
SET search_path = s, public;
= SET
SELECT kind(1), kind('a');
: kind text | kind text
| s | text
RESET search_path;
= RESET
SELECT nowhere.kind(1);
! 3F000
-- Defaults and names.
CREATE FUNCTION join3(a text, b text DEFAULT 'b', c int = 1 + 2) RETURNS text LANGUAGE sql AS 'SELECT a || join3.b || $3';
= CREATE FUNCTION
SELECT join3('x'), join3('x', 'y'), join3('x', c => 9), join3(c := 1, a := 'z');
: join3 text | join3 text | join3 text | join3 text
| xb3 | xy3 | xb9 | zb1
SELECT join3(b => 'x');
! 42883
SELECT join3('x', a => 'x');
! 42883
SELECT join3(a => 'x', 'y');
! 42601
CREATE FUNCTION join3(a text) RETURNS text RETURN a;
= CREATE FUNCTION
SELECT join3('x');
! 42725
CREATE FUNCTION total(base int, VARIADIC more numeric[]) RETURNS numeric LANGUAGE sql AS 'SELECT base + sum(x) FROM unnest(more) x';
= CREATE FUNCTION
SELECT total(1, 2), total(1, 2, 3.5), total(1, VARIADIC ARRAY[4, 5]), total(base => 1, VARIADIC more => '{7}');
: total numeric | total numeric | total numeric | total numeric
| 3 | 6.5 | 10 | 8
SELECT total(1);
! 42883
CREATE FUNCTION twice(anyelement) RETURNS anyarray LANGUAGE sql AS 'SELECT ARRAY[$1, $1]';
= CREATE FUNCTION
CREATE FUNCTION larger(a anycompatible, b anycompatible) RETURNS anycompatible LANGUAGE plpgsql AS 'BEGIN RETURN greatest(a, b); END';
= CREATE FUNCTION
SELECT twice(1), twice('a'::text), larger(1, 2.5), larger('a', 'b');
: twice integer[] | twice text[] | larger numeric | larger text
| {1,1} | {a,a} | 2.5 | b
SELECT twice('a');
! 42804
CREATE FUNCTION or_zero(int) RETURNS int STRICT LANGUAGE sql AS 'SELECT coalesce($1, 0)';
= CREATE FUNCTION
SELECT or_zero(x) FROM (VALUES (1), (NULL)) v (x);
: or_zero integer
| 1
| NULL
-- An argument is computed once.
CREATE SEQUENCE q;
= CREATE SEQUENCE
CREATE FUNCTION square(bigint) RETURNS bigint IMMUTABLE RETURN $1 * $1;
= CREATE FUNCTION
SELECT square(nextval('q')), square(nextval('q'));
: square bigint | square bigint
| 1 | 4
CREATE FUNCTION fact(n int) RETURNS int LANGUAGE sql AS 'SELECT CASE WHEN n < 2 THEN 1 ELSE n * fact(n - 1) END';
= CREATE FUNCTION
SELECT fact(10);
: fact integer
| 3628800
-- Rows and sets.
CREATE TABLE pets (id int PRIMARY KEY, name text);
= CREATE TABLE
CREATE TABLE toys (id int PRIMARY KEY, label text);
= CREATE TABLE
INSERT INTO pets VALUES (1, 'Rex'), (2, 'Tom');
= INSERT 0 2
SELECT square(id), count(*) FROM pets GROUP BY square(id) ORDER BY square(id);
: square bigint | count bigint
| 1 | 1
| 4 | 1
CREATE FUNCTION shown(p pets) RETURNS text LANGUAGE sql AS 'SELECT p.name';
= CREATE FUNCTION
CREATE FUNCTION shown(toys) RETURNS text LANGUAGE sql AS 'SELECT $1.label';
= CREATE FUNCTION
SELECT shown(p), shown(p.*), p.shown FROM pets p;
: shown text | shown text | shown text
| Rex | Rex | Rex
| Tom | Tom | Tom
CREATE FUNCTION pets_from(pets.id%TYPE) RETURNS SETOF pets STABLE LANGUAGE sql AS 'SELECT * FROM pets WHERE id >= $1 ORDER BY id';
= CREATE FUNCTION
SELECT * FROM pets_from(1) WITH ORDINALITY;
: id integer | name text | ordinality bigint
| 1 | Rex | 1
| 2 | Tom | 2
SELECT (pets_from(2)).*, pets_from(2)::text;
: id integer | name text | pets_from text
| 2 | Tom | (2,Tom)
SELECT p.id, f.name FROM pets p LEFT JOIN pets_from(p.id + 1) f ON true;
: id integer | name text
| 1 | Tom
| 2 | NULL
ALTER TABLE pets ADD COLUMN legs int DEFAULT 4;
= ALTER TABLE
SELECT * FROM pets_from(2);
: id integer | name text | legs integer
| 2 | Tom | 4
CREATE FUNCTION halves(n int, OUT low int, OUT int) LANGUAGE sql AS 'SELECT n / 2, n - n / 2';
= CREATE FUNCTION
SELECT *, halves(3), (halves(9)).low FROM halves(5);
: low integer | column2 integer | halves record | low integer
| 2 | 3 | (1,2) | 4
SELECT (h).low FROM (SELECT halves(5) AS h) s;
: low integer
| 2
CREATE FUNCTION upto(n int) RETURNS TABLE (i int) LANGUAGE sql AS 'SELECT generate_series(1, n)';
= CREATE FUNCTION
SELECT *, u FROM upto(2) u;
: i integer | u integer
| 1 | 1
| 2 | 2
SELECT upto(2), upto(upto(2)) + 1;
: upto integer | ?column? integer
| 1 | 2
| 2 | 2
| 2 | 3
SELECT * FROM ROWS FROM (upto(2), halves(3), kind(1));
: i integer | low integer | column2 integer | kind text
| 1 | 1 | 2 | int
| 2 | NULL | NULL | NULL
SELECT 1 WHERE upto(1) = 1;
! 0A000
CREATE FUNCTION pair() RETURNS record LANGUAGE sql AS $$SELECT 1, 'a'::text$$;
= CREATE FUNCTION
SELECT * FROM pair() AS p (n int, t text);
: n integer | t text
| 1 | a
SELECT * FROM pair() AS (n int, t text);
: n integer | t text
| 1 | a
SELECT * FROM pair();
! 42601
SELECT * FROM halves(1) AS h (a int, b int);
! 42601
CREATE FUNCTION pg_temp.scratch(OUT response pets, OUT fault text) RETURNS record LANGUAGE plpgsql AS $$BEGIN SELECT * INTO response FROM pets WHERE id = 1; END$$;
= CREATE FUNCTION
SELECT (s.response).*, s.fault FROM pg_temp.scratch() s;
: id integer | name text | legs integer | fault text
| 1 | Rex | 4 | NULL
SELECT scratch();
! 42883
DROP FUNCTION IF EXISTS pg_temp.scratch();
= DROP FUNCTION
CREATE PROCEDURE split(n int, OUT half int, INOUT calls int DEFAULT 0) LANGUAGE sql AS 'SELECT n / 2, calls + 1';
= CREATE PROCEDURE
CALL split(8, NULL);
: half integer | calls integer
| 4 | 1
= CALL
SELECT split(1, 1);
! 42809
CALL kind(1);
! 42809
