-- Aggregates that are made from functions.
CREATE TABLE words (id int PRIMARY KEY, topic int, word text);
= CREATE TABLE
INSERT INTO words VALUES (1, 1, 'b'), (2, 1, 'a'), (3, 1, NULL), (4, 2, 'c'), (5, 1, 'b');
= INSERT 0 5
CREATE FUNCTION dashed(text, text) RETURNS text STRICT LANGUAGE plpgsql AS $$BEGIN RETURN $1 || '-' || $2; END$$;
= CREATE FUNCTION
CREATE AGGREGATE chain(text) (SFUNC = dashed, STYPE = text);
= CREATE AGGREGATE
SELECT topic, chain(word ORDER BY id DESC), chain(DISTINCT word ORDER BY word), chain(word) FILTER (WHERE id = 2) FROM words GROUP BY ROLLUP (topic) ORDER BY 1;
: topic integer | chain text | chain text | chain text
| 1 | b-a-b | a-b | a
| 2 | c | c | NULL
| NULL | b-c-a-b | a-b-c | a
SELECT id, chain(word) OVER (ORDER BY id), chain(word) OVER (ORDER BY id ROWS 1 PRECEDING) FROM words ORDER BY id;
: id integer | chain text | chain text
| 1 | b | b
| 2 | b-a | b-a
| 3 | b-a | a
| 4 | b-a-c | c
| 5 | b-a-c-b | c-b
CREATE FUNCTION plus_one(int) RETURNS int RETURN $1 + 1;
= CREATE FUNCTION
CREATE AGGREGATE tally(*) (SFUNC = plus_one, STYPE = int, INITCOND = 0);
= CREATE AGGREGATE
SELECT tally(*), chain(word) FROM words WHERE id > 9;
: tally integer | chain text
| 0 | NULL
SELECT tally(*), chain(max(word)) OVER () FROM words HAVING tally(*) > 1;
: tally integer | chain text
| 5 | c
CREATE FUNCTION middle(anycompatiblearray) RETURNS anycompatible LANGUAGE sql AS 'SELECT x FROM unnest($1) x ORDER BY 1 OFFSET cardinality($1) / 2 LIMIT 1';
= CREATE FUNCTION
CREATE AGGREGATE median(anycompatible) (SFUNC = array_append, STYPE = anycompatiblearray, FINALFUNC = middle, INITCOND = '{}');
= CREATE AGGREGATE
SELECT median(id), median(word) FROM words;
: median integer | median text
| 3 | b
CREATE AGGREGATE product (BASETYPE = int, SFUNC = int4mul, STYPE = int);
= CREATE AGGREGATE
CREATE AGGREGATE max(uuid) (SFUNC = dashed, STYPE = uuid);
! 42883
SELECT product(id) FROM words;
: product integer
| 120
CREATE VIEW chains AS SELECT chain(word ORDER BY id) FROM words;
= CREATE VIEW
ALTER AGGREGATE chain(text) RENAME TO linked;
= ALTER AGGREGATE
SELECT * FROM chains;
: chain text
| b-a-c-b
SELECT 1 FROM words WHERE linked(word) = '';
! 42803
SELECT dashed('a', 'b') OVER ();
! 42809
SELECT aggtransfn, aggfinalfn, aggtranstype::regtype, agginitval FROM pg_aggregate WHERE aggfnoid = 'median'::regproc;
: aggtransfn regproc | aggfinalfn regproc | aggtranstype regtype | agginitval text
| array_append | middle | anycompatiblearray | {}
DROP FUNCTION dashed;
! 2BP01
DROP FUNCTION linked(text);
! 42809
DROP AGGREGATE tally(*);
= DROP AGGREGATE
DROP FUNCTION dashed CASCADE;
= DROP FUNCTION
SELECT * FROM chains;
! 42P01
