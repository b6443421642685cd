-- The names of output columns.
CREATE TABLE t (id int PRIMARY KEY, "Mixed Case" text, tags text[], doc jsonb, day date);
= CREATE TABLE
INSERT INTO t VALUES (1, 'x', '{a,b}', '{"k": 1}', '2020-02-29');
= INSERT 0 1
SELECT 1, 'a', NULL, true, -1, 1 + 1;
: ?column? integer | ?column? text | ?column? text | ?column? boolean | ?column? integer | ?column? integer
| 1 | a | NULL | t | -1 | 2
SELECT id, t.id, (id), +id, ID AS Upper, id "Quoted", id bare, id AS select FROM t;
: id integer | id integer | id integer | ?column? integer | upper integer | Quoted integer | bare integer | select integer
| 1 | 1 | 1 | 1 | 1 | 1 | 1 | 1
SELECT "Mixed Case", id AS "a""b", id AS größe FROM t;
: Mixed Case text | a"b integer | größe integer
| x | 1 | 1
SELECT id::text, CAST(id AS bigint), (id + 1)::text, id::text::int FROM t;
: id text | id bigint | text text | id integer
| 1 | 1 | 2 | 1
SELECT 1::int, 1::smallint, 1::double precision, 1::decimal, 'a'::varchar(3), 'a'::char(2), 't'::boolean;
: int4 integer | int2 smallint | float8 double precision | numeric numeric | varchar character varying | bpchar character | bool boolean
| 1 | 1 | 1 | 1 | a | "a " | t
SELECT date '2020-01-02', interval '1 day', timestamp with time zone '2020-01-02', '{1}'::int[];
: date date | interval interval | timestamptz timestamp with time zone | int4 integer[]
| 2020-01-02 | 1 day | 2020-01-02 00:00:00+00 | {1}
SELECT lower('A'), pg_catalog.upper('a'), lower('A')::varchar, coalesce(1), nullif(1, 2), greatest(1), least(1);
: lower text | upper text | lower character varying | coalesce integer | nullif integer | greatest integer | least integer
| a | A | a | 1 | 1 | 1 | 1
SELECT count(*), max(id), count(*) + 1, row_number() OVER () FROM t;
: count bigint | max integer | ?column? bigint | row_number bigint
| 1 | 1 | 2 | 1
SELECT CASE WHEN id = 1 THEN id END, CASE WHEN id = 1 THEN 0 ELSE id END, CASE id WHEN 1 THEN 2 END::text FROM t;
: case integer | id integer | text text
| 1 | 0 | 2
SELECT (SELECT id FROM t), (SELECT 1), (SELECT max(id) AS m FROM t), EXISTS (SELECT), 1 IN (SELECT 1);
: id integer | ?column? integer | m integer | exists boolean | ?column? boolean
| 1 | 1 | 1 | t | t
SELECT ARRAY[1], ARRAY(SELECT id FROM t), tags[1], tags[1:1], doc -> 'k', id IS NULL FROM t;
: array integer[] | array integer[] | tags text | tags text[] | ?column? jsonb | ?column? boolean
| {1} | {1} | a | {a} | 1 | f
SELECT extract(year FROM day), substring('abc' FROM 2), trim(' a'), position('b' IN 'ab') FROM t;
: extract numeric | substring text | btrim text | position integer
| 2020 | bc | a | 2
SELECT trim(LEADING FROM ' a'), timestamp '2020-01-01' AT TIME ZONE 'UTC', "Mixed Case" COLLATE "C" FROM t;
: ltrim text | timezone timestamp with time zone | Mixed Case text
| a | 2020-01-01 00:00:00+00 | x
SELECT *, t.* FROM (SELECT 1 AS a, 2 AS a) t;
: a integer | a integer | a integer | a integer
| 1 | 2 | 1 | 2
SELECT * FROM (SELECT 1, 2, 3) s (a, b);
: a integer | b integer | ?column? integer
| 1 | 2 | 3
SELECT x, "Mixed Case" FROM t AS u (x);
: x integer | Mixed Case text
| 1 | x
SELECT * FROM (VALUES (1, 'a')) v;
: column1 integer | column2 text
| 1 | a
SELECT 1 AS a UNION SELECT 1 AS b;
: a integer
| 1
SELECT public.t.id FROM public.t;
: id integer
| 1
TABLE t;
: id integer | Mixed Case text | tags text[] | doc jsonb | day date
| 1 | x | {a,b} | {"k": 1} | 2020-02-29
SELECT FROM t;
= SELECT 1
-- Keywords that are not reserved are ordinary names.
SELECT name, value, key, type, year, text FROM (VALUES (1, 2, 3, 4, 5, 6)) v (name, value, key, type, year, text);
: name integer | value integer | key integer | type integer | year integer | text integer
| 1 | 2 | 3 | 4 | 5 | 6
